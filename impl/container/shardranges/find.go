package shardranges

import (
	"apus/impl/assert"
	"apus/impl/db/broker"
)

// Found is the namespace for a new shard.
type Found struct {
	Index        int
	Lower, Upper string
	Objects      int64 // an estimate for the last range of a resumed search
}

// Search describes a search for the bounds of new shards.
type Search struct {
	Own broker.ShardRange // the namespace to divide
	// Existing holds the ranges found earlier. The search resumes after the last one.
	Existing []broker.ShardRange
	Objects  int64 // in the container
	Limit    int   // of the ranges returned; not positive is unlimited
}

// NthName returns the n-th name after the one given, or "" if there are fewer.
type NthName func(after string, n int64) (string, error)

// Complete reports whether the existing ranges reach the end of the namespace.
func (s Search) Complete() bool {
	return len(s.Existing) > 0 && s.Existing[len(s.Existing)-1].Reaches(s.Own.Upper)
}

// Find returns the next ranges of RowsPerShard objects each. The last range of the namespace takes
// what is left, so a small container yields a single range.
func (l Limits) Find(s Search, nth NthName) ([]Found, error) {
	found, err := l.find(s, nth)
	lower := s.Own.Lower
	if n := len(s.Existing); n > 0 {
		lower = s.Existing[n-1].Upper
	}
	for _, f := range found {
		assert.That(f.Lower == lower, "a new shard begins where the previous one ends", lower, f)
		lower = f.Upper
	}
	if len(found) > 0 && len(found) != s.Limit {
		assert.That(lower == s.Own.Upper, "a search stops only at its limit or at the end of the namespace", lower, s.Own)
	}
	return found, err
}

func (l Limits) find(s Search, nth NthName) ([]Found, error) {
	if s.Complete() {
		return nil, nil
	}
	// Once a shard exists its count is no longer that of the search.
	lower, passed, exact := s.Own.Lower, int64(0), true
	for _, r := range s.Existing {
		lower, passed, exact = r.Upper, passed+r.ObjectCount, exact && r.State == broker.ShardFound
	}
	var found []Found
	for s.Limit <= 0 || len(found) < s.Limit {
		next := Found{Index: len(s.Existing) + len(found), Lower: lower, Upper: s.Own.Upper, Objects: l.RowsPerShard}
		upper, err := l.nextUpper(lower, s.Own, nth)
		if err != nil {
			return nil, err
		}
		if upper == "" {
			if exact {
				next.Objects = max(s.Objects-passed, 0)
			}
			return append(found, next), nil
		}
		next.Upper, lower, passed = upper, upper, passed+l.RowsPerShard
		found = append(found, next)
	}
	return found, nil
}

// nextUpper returns the upper bound of the shard after lower, or "" if that is the last shard.
func (l Limits) nextUpper(lower string, own broker.ShardRange, nth NthName) (string, error) {
	upper, err := nth(lower, l.RowsPerShard)
	if err != nil || upper == "" {
		return "", err
	}
	beyond, err := nth(upper, max(l.MinimumShardSize, 1))
	if err != nil || beyond == "" || !own.Reaches(beyond) {
		return "", err
	}
	return upper, nil
}
