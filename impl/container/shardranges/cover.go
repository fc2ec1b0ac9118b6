package shardranges

import (
	"cmp"
	"slices"

	"apus/impl/db/broker"
)

// Gap is a part of a namespace that no range covers. An empty Upper is unbounded.
type Gap struct{ Lower, Upper string }

// Gaps returns the parts of within that ranges do not cover. Shrinking ranges cover nothing,
// since their acceptors replace them.
func Gaps(ranges []broker.ShardRange, within broker.ShardRange) (gaps []Gap) {
	covered := within.Lower
	for _, r := range byLower(ranges) {
		if r.State == broker.ShardShrinking || !r.Overlaps(within) {
			continue
		}
		if r.Lower > covered {
			gaps = append(gaps, Gap{covered, r.Lower})
		}
		if r.Reaches(within.Upper) {
			return gaps
		}
		covered = max(covered, r.Upper)
	}
	return append(gaps, Gap{covered, within.Upper})
}

// Neighbor returns an active range that can be expanded to fill the gap, if possible the one after it.
func (g Gap) Neighbor(ranges []broker.ShardRange) (found broker.ShardRange, ok bool) {
	for _, r := range slices.Backward(ranges) {
		switch {
		case r.State != broker.ShardActive:
		case g.Upper != "" && r.Lower == g.Upper:
			return r, true
		case g.Lower != "" && r.Upper == g.Lower && !ok:
			found, ok = r, true
		}
	}
	return found, ok
}

// Overlaps returns groups of overlapping ranges: each range that overlaps later ones, followed by
// those. It ignores the pairs for which expected, unless it is nil, returns true.
func Overlaps(ranges []broker.ShardRange, expected func(a, b broker.ShardRange) bool) (groups [][]broker.ShardRange) {
	ranges = byLower(ranges)
	for i, r := range ranges {
		group := []broker.ShardRange{r}
		for _, next := range ranges[i+1:] {
			if r.Upper != "" && next.Lower >= r.Upper {
				break
			}
			if r.Overlaps(next) && (expected == nil || !expected(r, next)) {
				group = append(group, next)
			}
		}
		if len(group) > 1 {
			groups = append(groups, group)
		}
	}
	return groups
}

func byLower(ranges []broker.ShardRange) []broker.ShardRange {
	return slices.SortedStableFunc(slices.Values(ranges), func(a, b broker.ShardRange) int { return cmp.Compare(a.Lower, b.Lower) })
}
