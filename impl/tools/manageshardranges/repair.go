package manageshardranges

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"apus/impl/container/shardranges"
	"apus/impl/db/broker"
	"apus/impl/swift"
	"apus/impl/tools"
)

func (t *tool) repair() error {
	if err := t.requireRoot("repaired"); err != nil {
		return err
	}
	if t.gaps {
		return t.repairGaps()
	}
	if len(t.shards) == 0 {
		t.linef("No shards found, nothing to do.")
		return nil
	}
	donors, err := t.findDonors(t.shards)
	if err != nil || len(donors) == 0 {
		return err
	}
	now := t.now()
	for i := range donors {
		donors[i].Restart(broker.ShardShrinking, now)
	}
	if err := t.apply(donors); err != nil {
		return err
	}
	t.linef("Updated %d donor shard ranges.\n%s\nRun container-sharder on all nodes to repair shards.", len(donors), replicateAdvice)
	return nil
}

func (t *tool) analyze() error {
	if len(t.shards) == 0 {
		t.linef("No shards found, nothing to do.")
		return nil
	}
	_, err := t.findDonors(t.shards)
	return err
}

// analyzeJSON is like analyze, for the output of show instead of a database.
func (t *tool) analyzeJSON() error {
	ranges, err := t.load(t.file, storedKeys, (*record).stored)
	if err != nil {
		return err
	}
	t.shards = broker.CombineShardRanges(ranges)
	return t.analyze()
}

// findDonors chooses the ranges that remain, and prints and returns those that must shrink into them.
func (t *tool) findDonors(ranges []broker.ShardRange) ([]broker.ShardRange, error) {
	for _, state := range []int{broker.ShardSharding, broker.ShardShrinking} { // their overlaps are temporary
		if slices.ContainsFunc(ranges, func(r broker.ShardRange) bool { return r.State == state }) {
			t.linef("WARNING: Found shard ranges in %s state\nNo repairs performed.", broker.ShardStateName(state))
			return nil, errFailed
		}
	}
	acceptors := shardranges.BestPath(ranges)
	if acceptors == nil {
		t.linef("Found no complete sequence of shard ranges.\nRepairs necessary to fill gaps.")
		t.linef("Gap filling not supported by this tool. No repairs performed.")
		t.statusf("Run the sub-command repair --gaps on the root container first.")
		return nil, errFailed
	}
	chosen := map[string]bool{}
	for _, r := range acceptors {
		chosen[r.Name] = true
	}
	donors := without(ranges, func(r broker.ShardRange) bool { return chosen[r.Name] })
	if where := isolatedRanges(acceptors, donors); where != "" {
		t.linef("ERROR: Isolated cleaved and/or active shard ranges in %s", where)
		t.printSolution(acceptors, donors)
		t.linef("No repairs performed.")
		return nil, errFailed
	}
	if donors = t.eligibleDonors(acceptors, donors); len(donors) == 0 {
		t.linef("Found one complete sequence of %d shard ranges and no overlapping shard ranges.\nNo repairs necessary.", len(acceptors))
		return nil, nil
	}
	objects := func(r broker.ShardRange) int64 { return r.ObjectCount }
	t.linef("Repairs necessary to remove overlapping shard ranges.")
	t.linef("Chosen a complete sequence of %d shard ranges with current total of %d object records "+
		"to accept object records from %d overlapping donor shard ranges.", len(acceptors), sum(acceptors, objects), len(donors))
	if t.verbose > 0 {
		t.printSolution(acceptors, donors)
	}
	t.linef("Once applied to the broker these changes will result in:\n    %d shard ranges being removed.", len(donors))
	t.linef("    %d object records being moved to the chosen shard ranges.", sum(donors, objects))
	return donors, nil
}

// isolatedRanges names the list that has cleaved ranges after the first acceptor that is not
// cleaved, or returns "". Cleaving proceeds in order, so there should be none.
func isolatedRanges(acceptors, donors []broker.ShardRange) string {
	i := slices.IndexFunc(acceptors, func(r broker.ShardRange) bool { return !shardranges.IsCleaved(r) })
	if i < 0 {
		return ""
	}
	isolated := func(r broker.ShardRange) bool {
		return shardranges.IsCleaved(r) && r.Overlaps(broker.ShardRange{Lower: acceptors[i].Lower})
	}
	switch {
	case slices.ContainsFunc(acceptors, isolated):
		return "acceptor path"
	case slices.ContainsFunc(donors, isolated):
		return "donor ranges"
	}
	return ""
}

// eligibleDonors omits the donors whose overlap may resolve itself: while a shard is split, the
// root can learn of its children before it learns of the shard's new state.
func (t *tool) eligibleDonors(acceptors, donors []broker.ShardRange) []broker.ShardRange {
	ignore := func(reason string, match func(broker.ShardRange) bool) {
		before := len(donors)
		if donors = without(donors, match); len(donors) < before {
			t.linef("%d %s", before-len(donors), reason)
		}
	}
	ignore("donor shards ignored due to parent-child relationship checks", shardranges.RelatedTo(acceptors))
	if t.minShardAge == 0 {
		return donors
	}
	cutoff := swift.TimestampOf(t.host.Clock.Now().Add(-time.Duration(t.minShardAge) * time.Second)).Normal()
	isOld := func(r broker.ShardRange) bool { return r.Timestamp < cutoff }
	ignore("overlapping donor shards ignored due to minimum age limit", func(r broker.ShardRange) bool { return !isOld(r) })
	young := without(acceptors, isOld)
	ignore("donor shards ignored due to existence of overlapping young acceptors",
		func(r broker.ShardRange) bool { return slices.ContainsFunc(young, r.Overlaps) })
	return donors
}

func (t *tool) printSolution(acceptors, donors []broker.ShardRange) {
	t.linef("Donors:")
	t.printRanges(1, donors...)
	t.linef("Acceptors:")
	t.printRanges(1, acceptors...)
}

func (t *tool) repairGaps() error {
	gaps := shardranges.Gaps(t.shards, broker.ShardRange{})
	if len(gaps) == 0 {
		t.linef("Found one complete sequence of %d shard ranges with no gaps.\nNo repairs necessary.", len(t.shards))
		return nil
	}
	t.linef("Found %d gaps:", len(gaps))
	expanded, filled, now := map[string]broker.ShardRange{}, 0, t.now()
	for _, gap := range gaps {
		contents, err := t.list(broker.ShardFilter{Marker: gap.Lower, EndMarker: gap.Upper, IncludeDeleted: true})
		if err != nil {
			return err
		}
		t.linef("  gap: %s - %s\n    apparent gap contents:", boundText(gap.Lower, "MinBound"), boundText(gap.Upper, "MaxBound"))
		t.printRanges(3, contents...)
		r, ok := gap.Neighbor(t.shards)
		if !ok {
			t.linef("WARNING: cannot fix gap: non-ACTIVE neighbors")
			continue
		}
		t.linef("    gap can be fixed by expanding neighbor range:")
		t.printRanges(3, r)
		if filled++; t.sizes.MaxExpanding < 0 || filled <= t.sizes.MaxExpanding {
			r = cmp.Or(expanded[r.Name], r) // it may have filled the gap on its other side
			r.Expand(broker.ShardRange{Lower: gap.Lower, Upper: gap.Upper}, now)
			expanded[r.Name] = r
		}
	}
	changed := broker.CombineShardRanges(slices.Collect(maps.Values(expanded)))
	t.linef("\nRepairs necessary to fill gaps.\nThe following expanded shard range(s) will be applied to the DB:")
	t.printRanges(2, changed...)
	t.linef("\nIt is recommended that no other concurrent changes are made to the \n" +
		"shard ranges while fixing gaps. If necessary, abort this change \n" +
		"and stop any auto-sharding processes before repeating this command.\n")
	if err := t.apply(changed); err != nil {
		return err
	}
	t.linef("%s\nRun container-sharder on all nodes to fill gaps.", replicateAdvice)
	return nil
}

func boundText(bound, unbounded string) string {
	if bound == "" {
		return unbounded
	}
	return tools.Repr(bound)
}
