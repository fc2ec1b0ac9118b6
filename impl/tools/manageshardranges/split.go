package manageshardranges

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"apus/impl/container/shardranges"
	"apus/impl/db/broker"
	"apus/impl/swift"
	"apus/impl/tools"
)

// search finds the ranges of new shards, and reports its progress to status. It finds none if the
// container is too small for two shards.
func (t *tool) search(status io.Writer) (found []shardranges.Found, err error) {
	if t.stat.ObjectCount < t.sizes.RowsPerShard+t.sizes.MinimumShardSize {
		return nil, nil
	}
	// One transaction per bound, so that the container server can write in between.
	nth := func(after string, n int64) (name string, err error) {
		err = t.view(func(x *broker.ContainerTx) error {
			return x.ViewSource(func(x *broker.ContainerTx) (err error) { name, err = x.NthName(after, n); return err })
		})
		return name, err
	}
	start := t.host.Clock.Now()
	reported := start
	for s := (shardranges.Search{Own: t.own, Objects: t.stat.ObjectCount, Limit: 5}); !s.Complete(); {
		if now := t.host.Clock.Now(); now.Sub(reported) > 10*time.Second {
			fmt.Fprintf(status, "Found %d ranges in %.6gs; looking for more...\n", len(found), now.Sub(start).Seconds())
			reported = now
		}
		more, err := t.sizes.Find(s, nth)
		if err != nil {
			return nil, err
		}
		for _, f := range more {
			s.Existing = append(s.Existing, broker.ShardRange{Lower: f.Lower, Upper: f.Upper, ObjectCount: f.Objects, State: broker.ShardFound})
		}
		found = append(found, more...)
	}
	return found, nil
}

func (t *tool) find() error {
	start := t.host.Clock.Now()
	found, err := t.search(t.std.Err)
	if err != nil {
		return err
	}
	var objects int64
	err = t.printJSON("", each(found, func(f shardranges.Found) map[string]any {
		objects += f.Objects
		return map[string]any{"index": f.Index, "lower": f.Lower, "upper": f.Upper, "object_count": f.Objects}
	}))
	t.statusf("Found %d ranges in %.6gs (total object count %d)", len(found), t.host.Clock.Now().Sub(start).Seconds(), objects)
	return err
}

func (t *tool) childName(at swift.Timestamp, index int) string {
	name := shardranges.ChildName(t.root, t.own.Path().Container, at, index)
	name.Account = t.accountPrefix + t.root.Account
	return name.String()
}

func (t *tool) findAndReplace() error {
	found, err := t.search(t.std.Out)
	if err != nil {
		return err
	}
	now := t.now()
	return t.replace(each(found, func(f shardranges.Found) broker.ShardRange {
		r := broker.NewShardRange(t.childName(now, f.Index), f.Lower, f.Upper, now)
		r.ObjectCount = f.Objects
		return r
	}))
}

func (t *tool) replaceFromFile() error {
	now, seen := t.now(), map[int64]bool{}
	ranges, err := t.load(t.operand, []string{"index"}, func(c *record) broker.ShardRange {
		index := c.number("index", 0)
		c.require(!seen[index], "index", "unique") // it is part of the name
		seen[index] = true
		return c.named(t.childName(now, int(index)), now.Normal())
	})
	if err != nil {
		return err
	}
	return t.replace(ranges)
}

func (t *tool) replace(ranges []broker.ShardRange) error {
	if err := t.checkCover(ranges); err != nil {
		return err
	}
	if t.verbose > 0 {
		if err := t.printJSON("New shard ranges to be injected:\n", each(ranges, fields)); err != nil {
			return err
		}
	}
	if err := t.deleteAndMerge(ranges); err != nil {
		return err
	}
	t.printInjected(ranges)
	if t.shards = ranges; t.thenEnable {
		return t.enable()
	}
	t.linef("Use the enable sub-command to enable sharding.")
	return nil
}

func (t *tool) printInjected(ranges []broker.ShardRange) {
	t.linef("Injected %d shard ranges.\nRun container-replicator to replicate them to other nodes.", len(ranges))
}

// checkOwn refuses to give a shard the default own range, which is the whole namespace.
func (t *tool) checkOwn() error {
	if !t.hasOwn && strings.HasPrefix(t.own.Name, t.accountPrefix) {
		t.linef("WARNING: shard container missing own shard range.\nAborting.")
		return errInvalid
	}
	return nil
}

// checkCover checks that ranges, in their order, cover exactly the container's namespace.
func (t *tool) checkCover(ranges []broker.ShardRange) error {
	if err := t.checkOwn(); err != nil {
		return err
	}
	var reasons []string
	require := func(ok bool, a, b string) {
		if !ok {
			reasons = append(reasons, a+" != "+b)
		}
	}
	if len(ranges) == 0 {
		reasons = append(reasons, "No shard ranges.")
	} else {
		lower, upper := ranges[0].Lower, ranges[len(ranges)-1].Upper
		require(t.own.Lower == lower, t.own.Lower, lower)
		require(t.own.Upper == upper, t.own.Upper, upper)
		for i, r := range ranges[1:] {
			require(ranges[i].Upper == r.Lower && r.Lower != "", ranges[i].Upper, r.Lower)
		}
	}
	if len(reasons) > 0 {
		t.linef("WARNING: invalid shard ranges: [%s].\nAborting.", strings.Join(each(reasons, tools.Repr), ", "))
		return errFailed
	}
	return nil
}

func (t *tool) delete() error { return t.deleteAndMerge(nil) }

// deleteAndMerge deletes the shard ranges if the user agrees, and adds others in the same transaction.
func (t *tool) deleteAndMerge(added []broker.ShardRange) error {
	if len(t.shards) == 0 {
		t.linef("No shard ranges found to delete.")
	} else if err := t.confirmDelete(); err != nil {
		return err
	}
	deleted, now := slices.Clone(t.shards), t.now()
	for i := range deleted {
		deleted[i].MarkDeleted(now)
	}
	err := t.db.MergeShardRanges(t.ctx, slices.Concat(deleted, added))
	if err == nil && len(deleted) > 0 {
		t.linef("Deleted %d existing shard ranges.", len(deleted))
	}
	return err
}

func (t *tool) confirmDelete() error {
	for !t.force {
		t.linef("This will delete existing %d shard ranges.", len(t.shards))
		if t.stat.DBState != broker.DBUnsharded {
			t.linef("WARNING: Be very cautious about deleting existing shard ranges. " +
				"Deleting all ranges in this db does not guarantee deletion of all ranges on all replicas of the db.")
			t.linef("  - this db is in state %s", t.stat.DBState)
			t.linef("  - %d existing shard ranges have started sharding",
				len(without(t.shards, func(r broker.ShardRange) bool { return r.State == broker.ShardFound })))
		}
		switch t.ask("Do you want to show the existing ranges [s], delete the existing ranges [yes] or quit without deleting [q]? ", "q") {
		case "s":
			if err := t.show(); err != nil {
				return err
			}
		case "q":
			return errDeclined
		case "yes":
			return nil
		default:
			t.linef("Please make a valid choice.\n")
		}
	}
	return nil
}

func without(ranges []broker.ShardRange, omit func(broker.ShardRange) bool) []broker.ShardRange {
	return slices.DeleteFunc(slices.Clone(ranges), omit)
}

func (t *tool) enable() error {
	if err := t.checkCover(t.shards); err != nil {
		return err
	}
	// The state is read again, because the search or the prompt may have taken a long time.
	var was, own broker.ShardRange
	err := t.db.Update(t.ctx, func(x *broker.ContainerTx) error {
		var s snapshot
		err := s.read(x)
		was, own = s.own, s.own
		if err != nil || own.State != broker.ShardActive && (own.State != broker.ShardSharding || own.Epoch != nil) {
			return err
		}
		now := t.now()
		own.Restart(broker.ShardSharding, now)
		own.SetUsage(s.stat.ObjectCount, s.stat.BytesUsed, own.Tombstones, now)
		if err := x.MergeShardRanges([]broker.ShardRange{own}); err != nil {
			return err
		}
		return x.Tx().MergeMetadata(broker.Metadata{shardingHeader: {Value: "True", Timestamp: *own.Epoch}}, nil)
	})
	switch {
	case err != nil:
		return err
	case own.State != broker.ShardSharding:
		t.linef("WARNING: container in state %s (should be active or sharding).\nAborting.", broker.ShardStateName(own.State))
		return errFailed
	case was.State == broker.ShardActive:
		t.linef("Container moved to state 'sharding' with epoch %s.", *own.Epoch)
	case was.Epoch == nil:
		t.linef("Container already in state 'sharding' but missing epoch.\nContainer in state 'sharding' given epoch %s.", *own.Epoch)
	default:
		t.linef("Container already in state 'sharding' with epoch %s.\nNo action required.", *own.Epoch)
	}
	t.linef("Run container-sharder on all nodes to shard the container.")
	return nil
}
