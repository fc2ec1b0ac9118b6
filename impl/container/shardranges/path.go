package shardranges

import (
	"cmp"
	"math/big"
	"math/bits"
	"slices"

	"apus/impl/assert"
	"apus/impl/db/broker"
)

// maxTies limits the paths to one bound that are kept because they differ only in their
// timestamps. Finding the path with the fewest distinct timestamps is NP-hard in general.
const maxTies = 32

// path is a sequence of adjacent ranges from the start of the namespace.
type path struct {
	before  *path // without the last range; nil for the empty path
	last    broker.ShardRange
	stalled bool   // a range is neither cleaved nor active
	cleaved string // the lower bound of the first such range
	objects int64
	stamps  *big.Int // bit i is set if a range has the i-th oldest timestamp
}

// BestPath returns the preferred sequence of adjacent ranges that covers the whole namespace, or
// nil if there is none. Shrinking ranges are not used. The preference is Swift's: the most cleaving
// progress, then the most objects, then the fewest distinct timestamps, then the newest timestamp.
func BestPath(ranges []broker.ShardRange) []broker.ShardRange {
	var stamps []string
	for _, r := range ranges {
		stamps = append(stamps, r.Timestamp)
	}
	slices.Sort(stamps)
	stamps = slices.Compact(stamps)

	// Of two paths to the same bound, the one with more progress or objects stays ahead however
	// both continue, so only ties need to be kept.
	var complete []*path
	ending := map[string][]*path{"": {{stamps: new(big.Int)}}}
	for _, r := range byLower(ranges) {
		if r.State == broker.ShardShrinking || !r.Overlaps(r) {
			continue
		}
		stamp, _ := slices.BinarySearch(stamps, r.Timestamp)
		for _, p := range ending[r.Lower] {
			if next := p.extend(r, stamp); r.Upper == "" {
				complete = keepBest(complete, next)
			} else {
				ending[r.Upper] = keepBest(ending[r.Upper], next)
			}
		}
	}
	if len(complete) == 0 {
		return nil
	}
	var best []broker.ShardRange
	for p := complete[0]; p.before != nil; p = p.before {
		best = append(best, p.last)
	}
	slices.Reverse(best)
	assert.That(len(Gaps(best, broker.ShardRange{})) == 0 && len(Overlaps(best, nil)) == 0, "a path covers each name once", best)
	return best
}

// IsCleaved reports whether the rows of the range's namespace have been copied to its shard.
func IsCleaved(r broker.ShardRange) bool {
	return r.State == broker.ShardCleaved || r.State == broker.ShardActive
}

func (p *path) extend(r broker.ShardRange, stamp int) *path {
	next := &path{p, r, p.stalled, p.cleaved, p.objects + r.ObjectCount, new(big.Int).SetBit(p.stamps, stamp, 1)}
	if !p.stalled && !IsCleaved(r) {
		next.stalled, next.cleaved = true, r.Lower
	}
	return next
}

// keepBest adds p to best, the preferred paths to the same bound in order of preference.
func keepBest(best []*path, p *path) []*path {
	if len(best) == 0 || p.compareProgress(best[0]) > 0 {
		return []*path{p}
	}
	if p.compareProgress(best[0]) < 0 || slices.ContainsFunc(best, func(q *path) bool { return q.stamps.Cmp(p.stamps) == 0 }) {
		return best
	}
	best = append(best, p)
	slices.SortStableFunc(best, func(a, b *path) int {
		return cmp.Or(cmp.Compare(a.timestamps(), b.timestamps()), cmp.Compare(b.stamps.BitLen(), a.stamps.BitLen()))
	})
	return best[:min(len(best), maxTies)]
}

func (p *path) compareProgress(q *path) int {
	switch {
	case p.stalled == q.stalled:
		return cmp.Or(cmp.Compare(p.cleaved, q.cleaved), cmp.Compare(p.objects, q.objects))
	case p.stalled:
		return -1
	}
	return 1
}

func (p *path) timestamps() (n int) {
	for _, word := range p.stamps.Bits() {
		n += bits.OnesCount(uint(word))
	}
	return n
}
