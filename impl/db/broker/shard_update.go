package broker

import (
	"slices"

	"apus/impl/assert"
	"apus/impl/swift"
)

// ShardStateName returns Swift's name for the state of a shard range, such as "cleaved".
func ShardStateName(state int) string {
	names := [...]string{"found", "created", "cleaved", "active", "shrinking", "sharding", "sharded", "shrunk"}
	if state%10 != 0 || state < ShardFound || state > ShardShrunk {
		return "invalid"
	}
	return names[state/10-1]
}

// NewShardRange returns a range in the state found.
func NewShardRange(name, lower, upper string, now swift.Timestamp) ShardRange {
	at := now.Normal()
	return ShardRange{
		Name: name, Lower: lower, Upper: upper, State: ShardFound, Tombstones: -1,
		Timestamp: at, MetaTimestamp: at, StateTimestamp: at,
	}
}

// CombineShardRanges merges lists of ranges as a database would, and sorts the result like
// [ContainerTx.ShardRanges]. It includes deleted ranges.
func CombineShardRanges(lists ...[]ShardRange) []ShardRange {
	ranges := siftShards(slices.Concat(lists...), nil)
	sortShards(ranges)
	return ranges
}

// Supersedes reports whether merging r would change the stored range old.
func (r ShardRange) Supersedes(old ShardRange) bool {
	r.Reported, old.Reported = 0, 0
	return mergeShard(&r, &old)
}

// Path returns the container that the range names.
func (r ShardRange) Path() swift.Path {
	p, _ := swift.ParsePath("/" + r.Name) // the zero path names no container
	return p
}

// Reaches reports whether the upper bound of r is at least the upper bound given.
func (r ShardRange) Reaches(upper string) bool { return compareUpper(r.Upper, upper) >= 0 }

// Includes reports whether r includes every name of other.
func (r ShardRange) Includes(other ShardRange) bool {
	return r.Lower <= other.Lower && r.Reaches(other.Upper)
}

// Overlaps reports whether a name is in both ranges.
func (r ShardRange) Overlaps(other ShardRange) bool {
	lower := max(r.Lower, other.Lower)
	return (r.Upper == "" || lower < r.Upper) && (other.Upper == "" || lower < other.Upper)
}

// Rows returns the number of objects and known tombstones.
func (r ShardRange) Rows() int64 { return r.ObjectCount + max(r.Tombstones, 0) }

// IsShrinking reports whether the range is shrinking or shrunk.
func (r ShardRange) IsShrinking() bool { return r.State == ShardShrinking || r.State == ShardShrunk }

// IsSharding reports whether the range is sharding or sharded.
func (r ShardRange) IsSharding() bool { return r.State == ShardSharding || r.State == ShardSharded }

// IsCleaving reports whether the rows of the range are or were moved to other ranges.
func (r ShardRange) IsCleaving() bool { return r.IsShrinking() || r.IsSharding() }

// EpochTime returns the epoch, or the zero timestamp if there is none.
func (r ShardRange) EpochTime() swift.Timestamp {
	if r.Epoch == nil {
		return swift.Timestamp{}
	}
	return timestampOrZero(*r.Epoch)
}

// The following methods take the current time. If the clock is behind they use the next tick
// after the timestamp that they replace, so that the update wins a merge.

// Advance moves the range to a later state of the same sequence. The state timestamp stays, so
// that replicas which advance independently agree, and a new sequence wins over all of them.
func (r *ShardRange) Advance(state int) {
	assert.That(state >= r.State, "the state of a shard range never goes back within a sequence", r.Name, r.State, state)
	r.State, r.Reported = state, 0
}

// Restart begins a new sequence of states. Sharding and shrinking get a new epoch.
func (r *ShardRange) Restart(state int, now swift.Timestamp) {
	r.State, r.Reported = state, 0
	r.StateTimestamp = laterThan(now, r.StateTimestamp, r.EpochTime().Normal())
	if epoch := r.StateTimestamp; r.IsCleaving() {
		r.Epoch = &epoch
	}
}

// SetUsage records the usage of the shard.
func (r *ShardRange) SetUsage(objects, bytes, tombstones int64, now swift.Timestamp) {
	if r.ObjectCount != objects || r.BytesUsed != bytes || r.Tombstones != tombstones {
		r.Reported = 0
	}
	r.ObjectCount, r.BytesUsed, r.Tombstones = objects, bytes, tombstones
	r.MetaTimestamp = laterThan(now, r.MetaTimestamp)
}

// Expand widens the range to include other.
func (r *ShardRange) Expand(other ShardRange, now swift.Timestamp) {
	if r.Includes(other) {
		return
	}
	if r.Lower = min(r.Lower, other.Lower); !r.Reaches(other.Upper) {
		r.Upper = other.Upper
	}
	r.Timestamp = laterThan(now, r.Timestamp)
}

// MarkDeleted marks the range as deleted, unless it already is.
func (r *ShardRange) MarkDeleted(now swift.Timestamp) {
	if r.Deleted == 0 {
		r.Deleted, r.Timestamp = 1, laterThan(now, r.Timestamp)
	}
}

// laterThan returns now in normal form, or the tick after the latest of earlier if that is later.
func laterThan(now swift.Timestamp, earlier ...string) string {
	ticks := now.Ticks()
	for _, text := range earlier {
		ticks = max(ticks, timestampOrZero(text).Ticks()+1)
	}
	return swift.NewTimestamp(ticks, 0).Normal()
}
