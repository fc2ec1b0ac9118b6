package sharder

import (
	"slices"

	"apus/impl/container/shardranges"
	"apus/impl/db/broker"
	"apus/impl/swift"
)

// plan is a decision that a layout calls for.
type plan struct {
	ranges []broker.ShardRange
	// search, if not nil, is the search for new shards, which the decision must include.
	search *shardranges.Search
}

func (p plan) isEmpty() bool { return len(p.ranges) == 0 && p.search == nil }

// decisionTime returns now, or a later time if another clock has stamped a range with that.
func (l layout) decisionTime(now swift.Timestamp) swift.Timestamp {
	ticks := max(now.Ticks(), l.own.EpochTime().Ticks())
	for _, r := range l.others {
		if at, err := swift.ParseTimestamp(r.Timestamp); err == nil {
			ticks = max(ticks, at.Ticks()+1)
		}
	}
	return swift.NewTimestamp(ticks, 0)
}

// planSplit plans the splitting of the container itself. A root begins at the threshold, and a
// shard when its root has decided so. A container that is deleted meanwhile finishes its search.
func (v *visit) planSplit(l layout) (p plan) {
	if v.info.DBState == broker.DBSharded {
		return p // the replica has no rows to search
	}
	if v.isRoot && v.info.DBState != broker.DBSharding && l.own.State == broker.ShardActive &&
		v.info.ObjectCount >= v.limits.Threshold && len(l.shards()) == len(l.shards(broker.ShardFound)) {
		now := l.decisionTime(v.now())
		l.own.SetUsage(v.info.ObjectCount, v.info.BytesUsed, l.own.Tombstones, now)
		l.own.Restart(broker.ShardSharding, now)
		p.ranges = append(p.ranges, l.own)
	}
	search := shardranges.Search{Own: l.own, Existing: l.searched(), Objects: v.info.ObjectCount, Limit: v.scanBatch}
	if l.own.State == broker.ShardSharding && l.own.Deleted == 0 && !search.Complete() {
		p.search = &search
	}
	return p
}

// searched returns the ranges that the search of the present epoch has found. They include children
// that have been replaced since.
func (l layout) searched() []broker.ShardRange {
	return slices.DeleteFunc(slices.Clone(l.others), func(r broker.ShardRange) bool {
		name, _ := shardranges.ParseName(r.Name)
		return r.Deleted != 0 && (!shardranges.IsChild(r, l.own) || name.Timestamp.Before(l.own.EpochTime()))
	})
}

// planShards plans which shards of a root to compact and which to split. It leaves alone any shard
// that overlaps another, as it does while an earlier decision is being carried out.
func (v *visit) planShards(l layout) (p plan) {
	if l.own.State != broker.ShardSharded {
		return p
	}
	shards, now := l.shards(), l.decisionTime(v.now())
	busy := map[string]bool{}
	for _, group := range shardranges.Overlaps(shards, nil) {
		for _, r := range group {
			busy[r.Name] = true
		}
	}
	isBusy := func(r broker.ShardRange) bool { return busy[r.Name] }
	for _, c := range v.limits.Compactions(l.own, shards) {
		if !c.Begun() && !isBusy(c.Acceptor) && !slices.ContainsFunc(c.Donors, isBusy) {
			p.ranges = append(p.ranges, c.Ranges(now)...)
		}
	}
	for _, r := range shards {
		if r.State == broker.ShardActive && r.ObjectCount >= v.limits.Threshold && !isBusy(r) {
			r.Restart(broker.ShardSharding, now)
			p.ranges = append(p.ranges, r)
		}
	}
	return p
}
