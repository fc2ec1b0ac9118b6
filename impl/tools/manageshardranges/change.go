package manageshardranges

import (
	"slices"

	"apus/impl/container/shardranges"
	"apus/impl/db/broker"
)

const replicateAdvice = "Run container-replicator to replicate the changes to other nodes."

func (t *tool) merge() error {
	if err := t.checkOwn(); err != nil {
		return err
	}
	ranges, err := t.load(t.operand, storedKeys, (*record).stored)
	if err != nil {
		return err
	}
	existing, err := t.list(broker.ShardFilter{IncludeDeleted: true})
	if err != nil {
		return err
	}
	outcome := without(broker.CombineShardRanges(existing, ranges), func(r broker.ShardRange) bool { return r.Deleted != 0 })
	if t.verbose > 0 {
		const heading = "This change will result in the following shard ranges in the affected namespace:\n"
		if err := t.printJSON(heading, append([]broker.ShardRange{}, outcome...)); err != nil {
			return err
		}
	}
	if len(shardranges.Overlaps(outcome, nil)) > 0 {
		t.linef("WARNING: this change will result in shard ranges overlaps!")
	}
	if n := len(existing); n > 0 && len(shardranges.Gaps(outcome, broker.ShardRange{Lower: existing[0].Lower, Upper: existing[n-1].Upper})) > 0 {
		t.linef("WARNING: this change will result in shard ranges gaps!")
	}
	if err := t.apply(ranges); err != nil {
		return err
	}
	t.printInjected(ranges)
	return nil
}

func (t *tool) requireRoot(action string) error {
	if !t.isRoot {
		t.linef("WARNING: Shard containers cannot be %s.\nThis command should be used on a root container.", action)
		return errFailed
	}
	return nil
}

func isShrinking(r broker.ShardRange) bool { return r.State == broker.ShardShrinking }

func (t *tool) compact() error {
	if err := t.requireRoot("compacted"); err != nil {
		return err
	}
	if t.stat.DBState != broker.DBSharded {
		t.linef("WARNING: Container is not yet sharded so cannot be compacted.")
		return errFailed
	}
	if len(shardranges.Overlaps(without(t.shards, isShrinking), nil)) > 0 {
		t.linef("WARNING: Container has overlapping shard ranges so cannot be compacted.")
		return errFailed
	}
	found := slices.DeleteFunc(t.sizes.Compactions(t.own, t.shards), shardranges.Compaction.Begun)
	if len(found) == 0 {
		t.linef("No shards identified for compaction.")
		return nil
	}
	var changed []broker.ShardRange
	now := t.now()
	for _, c := range found {
		t.linef("Donor shard range(s) with total of %d rows:", sum(c.Donors, broker.ShardRange.Rows))
		t.printRanges(1, c.Donors...)
		t.linef("can be compacted into acceptor shard range:")
		t.printRanges(1, c.Acceptor)
		changed = append(changed, c.Ranges(now)...)
	}
	t.linef("Total of %d shard sequences identified for compaction.", len(found))
	t.linef("Once applied to the broker these changes will result in shard range compaction the next time the sharder runs.")
	if err := t.apply(changed); err != nil {
		return err
	}
	t.linef("Updated %d shard sequences for compaction.\n%s\nRun container-sharder on all nodes to compact shards.", len(found), replicateAdvice)
	return nil
}

func sum(ranges []broker.ShardRange, count func(broker.ShardRange) int64) (total int64) {
	for _, r := range ranges {
		total += count(r)
	}
	return total
}
