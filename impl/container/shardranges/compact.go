package shardranges

import (
	"slices"

	"apus/impl/assert"
	"apus/impl/db/broker"
	"apus/impl/swift"
)

// Compaction is a sequence of adjacent shards that can become one.
type Compaction struct {
	Donors   []broker.ShardRange
	Acceptor broker.ShardRange // the root's own range if no shard is left
}

// Begun reports whether a donor is already shrinking.
func (c Compaction) Begun() bool { return slices.ContainsFunc(c.Donors, broker.ShardRange.IsShrinking) }

// Ranges returns the shard ranges that start the compaction when they are merged into the root: the
// shrinking donors, and last the acceptor, which covers them.
func (c Compaction) Ranges(now swift.Timestamp) []broker.ShardRange {
	donors, acceptor := slices.Clone(c.Donors), c.Acceptor
	for i := range donors {
		if acceptor.Expand(donors[i], now); donors[i].State != broker.ShardShrinking {
			donors[i].Restart(broker.ShardShrinking, now)
		}
	}
	if acceptor.State != broker.ShardActive {
		acceptor.Restart(broker.ShardActive, now)
	}
	for _, donor := range donors {
		assert.That(acceptor.Includes(donor), "an acceptor covers its donors", acceptor, donor)
	}
	return append(donors, acceptor)
}

// Compactions finds the compactions among the undeleted shards of a root, including those that
// have begun. Each counts toward MaxExpanding.
func (l Limits) Compactions(root broker.ShardRange, shards []broker.ShardRange) (found []Compaction) {
	for rest := shards; len(rest) > 0 && (l.MaxExpanding < 0 || len(found) < l.MaxExpanding); {
		if !l.isDonor(rest[0]) {
			rest = rest[1:]
			continue
		}
		n, open := l.sequence(rest)
		run := rest[:n:n]
		rest = rest[n:]
		switch {
		case n == len(shards) && open && run[0].Lower <= root.Lower && run[n-1].Reaches(root.Upper):
			if root.State == broker.ShardActive || root.State == broker.ShardSharded {
				found = append(found, Compaction{run, root})
			}
		case n > 1 && run[n-1].State == broker.ShardActive:
			found = append(found, Compaction{run[:n-1], run[n-1]})
		}
	}
	for _, c := range found {
		splitting := c.Acceptor.State == broker.ShardSharding || slices.ContainsFunc(c.Donors, broker.ShardRange.IsSharding)
		assert.That(!splitting, "a range that is being split takes no part in a compaction", c)
	}
	return found
}

func (l Limits) isDonor(r broker.ShardRange) bool {
	return (r.State == broker.ShardActive || r.State == broker.ShardShrinking) && r.Rows() < l.ShrinkThreshold && r.Rows() <= l.ExpansionLimit
}

// sequence returns how many of shards, the first of which is a donor, fit in one. open means that
// the last of them could be a donor too.
func (l Limits) sequence(shards []broker.ShardRange) (n int, open bool) {
	rows := shards[0].Rows()
	isOpen := func() bool {
		return l.isDonor(shards[n-1]) && (l.MaxShrinking <= 0 || n <= l.MaxShrinking) && rows < l.ExpansionLimit
	}
	for n = 1; n < len(shards); {
		last, next := shards[n-1], shards[n]
		shrinking := next.State == broker.ShardShrinking // it must join, whatever its size
		if !last.Reaches(next.Lower) && next.Lower != "" ||
			!shrinking && (next.State != broker.ShardActive || rows+next.Rows() > l.ExpansionLimit) {
			break
		}
		if n, rows = n+1, rows+next.Rows(); !shrinking && !isOpen() {
			break
		}
	}
	return n, isOpen()
}
