package sharder

import (
	"context"
	"net/http"
	"slices"
	"strconv"

	"apus/impl/assert"
	"apus/impl/container/shardranges"
	"apus/impl/db/broker"
	"apus/impl/event"
	"apus/impl/rare"
	"apus/impl/swift"
)

// quotedRootHeader names the root of a shard.
const quotedRootHeader = "X-Container-Sysmeta-Shard-Quoted-Root"

// createShards creates the containers of the ranges that are in the state found. It stops at the
// first failure, because cleaving could not go past that range.
func (v *visit) createShards(ctx context.Context) (bool, error) {
	var created []broker.ShardRange
	for _, r := range v.shards(broker.ShardFound) {
		r.Advance(broker.ShardCreated)
		if !v.createShard(ctx, r) {
			break
		}
		created = append(created, r)
	}
	if err := v.merge(ctx, created...); err != nil || len(created) == 0 {
		return false, err
	}
	if !v.isRoot {
		v.notify(ctx, v.root, append(created, v.own)...) // without it, a lagging root would take them for its own
	}
	v.log.Info("Created shard containers", "count", len(created))
	return true, nil
}

// createShard creates the container of a range, and reports whether a quorum of its primaries has it.
func (v *visit) createShard(ctx context.Context, r broker.ShardRange) bool {
	if assert.Check(!shardranges.IsCleaved(r), "a shard does not count as cleaved when it is created", r) != nil {
		return false
	}
	h := http.Header{
		swift.BackendStoragePolicyIndex: {strconv.Itoa(v.info.Policy)}, swift.BackendAutoCreate: {"true"},
		quotedRootHeader: {swift.QuotePath(v.rootName())}, shardingHeader: {"True"},
	}
	v.tally.count("created", "attempted", 1)
	err := v.putRanges(ctx, r.Path(), h, r)
	if v.tally.outcome("created", err == nil); err != nil {
		v.log.Warn("Failed to create shard container", "error", err.Error())
	}
	return err == nil
}

// cleave copies the next cleave_batch_size ranges of the retiring file to their shards, and
// removes the file after the last one.
func (v *visit) cleave(ctx context.Context) error {
	from, c, err := v.readProgress(ctx)
	if err != nil {
		return err
	}
	if !c.MisplacedDone {
		if c.MisplacedDone, err = v.moveRows(ctx, v.fileRows(from.file), outside(v.own)); err != nil {
			return err
		}
	}
	if !c.CleavingDone {
		if err := v.cleaveRanges(ctx, from, c); err != nil {
			return err
		}
		if c.CleavingDone {
			v.emitCleaving(true, c.RangesDone)
		}
	}
	switch {
	case c.done():
		return v.finish(ctx, c)
	case c.CleavingDone && c.MisplacedDone:
		v.log.Warn("The retiring database has gained rows; cleaving again")
		c = &cleavingContext{Ref: c.Ref, MaxRow: c.MaxRow, CleaveToRow: c.CleaveToRow, LastCleaveToRow: c.CleaveToRow}
	}
	return v.saveContext(ctx, c)
}

func (v *visit) cleaveRanges(ctx context.Context, from source, c *cleavingContext) error {
	if c.Cursor == "" {
		c.Cursor, c.CleaveToRow, c.RangesDone = v.own.Lower, c.MaxRow, 0
	}
	todo := slices.DeleteFunc(v.shards(), func(r broker.ShardRange) bool {
		return r.State == broker.ShardShrinking || r.Upper != "" && r.Upper <= c.Cursor
	})
	if c.RangesTodo = len(todo); c.RangesDone == 0 {
		v.emitCleaving(false, c.RangesTodo)
	}
	for batch := 0; len(todo) > 0 && batch < v.cleaveBatch && !c.CleavingDone; todo = todo[1:] {
		r := todo[0]
		if r.Lower > c.Cursor || r.State < broker.ShardCreated || r.State > broker.ShardActive {
			v.log.Info("Stopped cleaving at a gap or at a range that is not ready", "cursor", c.Cursor, "state", broker.ShardStateName(r.State))
			return nil
		}
		if v.leavesToLeader(todo) {
			return nil
		}
		job := &cleaving{visit: v, from: from, progress: c, shard: r, usage: &broker.ReplicationInfo{}}
		v.tally.count("cleaved", "attempted", 1)
		if err := job.run(ctx); err != nil {
			if v.tally.outcome("cleaved", false); ctx.Err() == nil {
				v.log.Warn("Failed to cleave shard range", "shard", swift.QuotePath(r.Name), "error", err.Error())
			}
			return ctx.Err()
		}
		if err := job.commit(ctx); err != nil {
			return err
		}
		if job.local != nil { // empty ranges do not count
			batch++
		}
	}
	return nil
}

func (v *visit) emitCleaving(done bool, ranges int) {
	elapsed := v.host.Clock.Now().Sub(v.own.EpochTime().Time())
	v.events.EmitCleaving(event.Cleaving{Account: v.info.Account, Container: v.info.Container, Done: done, Ranges: ranges, Elapsed: elapsed})
}

// leavesToLeader reports whether this replica should wait for an earlier primary to cleave the first
// of the ranges. Replicas that fill a shard at the same time each send all its rows to the others,
// whereas one that follows adds only the rows that it alone has. A replica that has waited long
// enough cleaves the later ranges too. Safety does not depend on this.
func (v *visit) leavesToLeader(ranges []broker.ShardRange) bool {
	if !v.autoShard || !v.continuous || v.own.IsShrinking() || ranges[0].State != broker.ShardCreated {
		return false
	}
	key := func(r broker.ShardRange) string { return v.replica.File + " " + r.Name }
	if !v.leads(key(ranges[0])) {
		return true
	}
	for _, r := range ranges[1:] {
		v.stillWaiting[key(r)] = v.stillWaiting[key(ranges[0])]
	}
	return false
}

// finishedRanges returns the ranges to store when the retiring file has been cleaved: the shards become
// active, and the own range is retired. It returns none if a later decision has arrived during the
// cleaving, which must not be recorded as carried out.
func (s state) finishedRanges(now swift.Timestamp) (changed []broker.ShardRange) {
	own := s.own
	incomplete := len(s.shards(broker.ShardFound, broker.ShardCreated)) > 0 || len(shardranges.Gaps(s.shards(), own)) > 0
	if !own.IsCleaving() || incomplete && s.fileEpoch() != own.EpochTime().Normal() {
		return nil
	}
	own.SetUsage(0, 0, own.Tombstones, now)
	if own.IsShrinking() {
		own.Advance(broker.ShardShrunk)
	} else {
		rare.RootSharded.HitIf(s.isRoot)
		rare.ShardSplit.HitIf(!s.isRoot)
		own.Advance(broker.ShardSharded)
		changed = slices.DeleteFunc(s.shards(broker.ShardCleaved), s.isGrandchild)
		for i := range changed {
			changed[i].Advance(broker.ShardActive)
		}
	}
	if !s.isRoot {
		own.MarkDeleted(now)
	}
	return append(changed, own)
}

// finish records that cleaving is complete, and removes the retiring file.
func (v *visit) finish(ctx context.Context, c *cleavingContext) error {
	if err := v.saveContext(ctx, c, v.finishedRanges(v.now())...); err != nil {
		return err
	}
	if err := v.db.FinishSharding(ctx, c.Ref, *c.CleaveToRow); err != nil {
		return err
	}
	v.tally.emit("visited", "completed", 1)
	v.events.EmitTiming(event.Timing{Name: "sharder.sharding.completed", Duration: v.host.Clock.Now().Sub(v.own.EpochTime().Time())})
	v.log.Info("Completed cleaving, DB set to sharded state")
	return v.load(ctx)
}

// absorbRetiring merges the retiring file into the fresh one. That is where its rows belong if the
// container has shrunk back to a single database before this replica finished cleaving.
func (v *visit) absorbRetiring(ctx context.Context) error {
	from, err := v.readSource(ctx)
	if err != nil {
		return err
	}
	err = eachPage(ctx, broker.RowRange{Since: -1, Limit: v.rowBatch}, v.fileRows(from.file).read, func(items []broker.Item) error {
		return v.db.MergeItems(ctx, items, "")
	})
	if err == nil {
		err = v.db.FinishSharding(ctx, from.info.ID, from.info.MaxRow)
	}
	if err != nil {
		return err
	}
	return v.load(ctx)
}
