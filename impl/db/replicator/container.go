package replicator

import (
	"context"

	"apus/impl/db/broker"
	"apus/impl/db/misplaced"
	"apus/impl/db/replicatorrpc"
	"apus/impl/storage/health"
	"apus/impl/swift"
)

// compareShards exchanges all shard ranges with a peer, as upstream does each time. If done is
// true, rows must not be exchanged: the container has begun to shard, and the sharder moves
// them.
func (x *peer) compareShards(ctx context.Context, a *syncResponse) (done, ok bool) {
	c := x.db.container
	if a.ShardMaxRow == nil {
		x.host.Log.Warn("unable to replicate shard ranges to peer; peer may need upgrading", "node", x.addr(), "device", x.node.Device, "db", x.file)
	} else if !x.exchangeShards(ctx, *a.ShardMaxRow >= 0) {
		return true, false
	}
	begun, err := c.ShardingInitiated(ctx)
	if err != nil {
		return true, false
	}
	if begun {
		x.tally.add("", func(s *Stats) *int64 { return &s.Deferred })
		x.host.Log.Debug("able to shard -- refusing to replicate objects to peer; have shard ranges and will wait for cleaving",
			"node", x.addr(), "device", x.node.Device, "db", x.file)
		return true, a.ShardMaxRow != nil
	}
	return false, true
}

// exchangeShards fetches and merges the peer's shard ranges if it has any, and sends the local
// ones unless the peer has them all.
func (x *peer) exchangeShards(ctx context.Context, peerHasRanges bool) bool {
	c := x.db.container
	var theirs []broker.ShardRange
	if peerHasRanges {
		resp, text, err := x.rpcLimit(ctx, 0, maxRangesSize, "get_shard_ranges")
		if err != nil {
			return false
		}
		if resp.OK() {
			if theirs, err = replicatorrpc.ParseShardRanges(text); err == nil {
				err = c.MergeRemoteShardRanges(ctx, theirs, x.addr())
			}
			if err != nil {
				x.logError(ctx, "Cannot merge shard ranges", "node", x.addr(), "device", x.node.Device, "db", x.file, "error", err.Error())
				return false
			}
		}
	}
	var (
		ranges []broker.ShardRange
		info   *broker.ReplicationInfo
	)
	err := c.View(ctx, func(t *broker.ContainerTx) (err error) {
		if info, err = t.Tx().ReplicationInfo(); err == nil {
			ranges, err = t.ShardRanges(broker.ShardFilter{IncludeDeleted: true, IncludeOwn: true})
		}
		return err
	})
	if err != nil || broker.AddsShardRanges(ranges, theirs) && !x.send(ctx, 0, "merge_shard_ranges", ranges, x.info.ID) {
		return false
	}
	x.sentShardRow = info.ShardMaxRow
	return true
}

// mustKeep reports whether a container must stay on this device although it does not belong
// here: it has yet to be sharded, or it is a reconciler queue, which is deferred to the end of
// the pass.
func (s *dbTask) mustKeep(ctx context.Context) (bool, error) {
	if s.db.container == nil {
		return false, nil
	}
	if s.info.Account == misplaced.Account && !s.last {
		s.queues.add(s.job)
		return true, nil
	}
	keep := false
	err := s.db.container.View(ctx, func(x *broker.ContainerTx) (err error) {
		keep, err = x.ShardingRequired()
		return err
	})
	if keep { // until the sharder has cleaved it, it may have the only copy of some rows
		s.part.markUnreadable()
	}
	return keep, err
}

// reportStuckSharding tells the observer about a container that should have been cleaved by now. Its
// replicas seem to be in sync, because they exchange no rows.
func (s *dbTask) reportStuckSharding(ctx context.Context) error {
	if s.ShardingTimeout == 0 || s.info.ShardMaxRow < 0 {
		return nil
	}
	return ignoreAbsent(s.db.container.View(ctx, func(x *broker.ContainerTx) error {
		required, err := x.ShardingRequired()
		if err != nil || !required {
			return err
		}
		own, err := x.OwnShardRange(false)
		if err == nil && s.host.Clock.Now().Sub(own.EpochTime().Time()) > s.ShardingTimeout {
			s.part.markStuck(health.Failure{
				Device: s.device.ID, Cause: health.CauseSharding, Path: s.file,
				Detail: swift.QuotePath(own.Name) + " began sharding at " + own.EpochTime().ISO(),
			})
		}
		return err
	}))
}

// afterContainer does the container-specific work that follows replication.
func (s *dbTask) afterContainer(ctx context.Context, results []*peer) {
	if _, err := s.db.Syncs(ctx, true); swift.Is(err, swift.Conflict) {
		s.fingerprint = nil // the sharder or a peer has replaced the file, which the next pass handles
		return
	}
	if err := s.maintainShards(ctx); err != nil {
		s.fingerprint = nil // the next pass must not skip this database
		s.logError(ctx, "Failed to update shards or root", "db", s.file, "error", err.Error())
	}
	if err := s.reportStuckSharding(ctx); err != nil {
		s.logError(ctx, "Cannot read the sharding state", "db", s.file, "error", err.Error())
	}
	if s.info.Account == misplaced.Account {
		return
	}
	if s.SyncStore != nil {
		if err := s.SyncStore.Update(ctx, s.db.container); err != nil {
			s.fingerprint = nil
			s.logError(ctx, "Failed to update sync_store", "db", s.file, "error", err.Error())
		}
	}
	if err := s.followRootPolicy(ctx); err != nil {
		s.fingerprint = nil
		s.logError(ctx, "Cannot compare the storage policy of a shard with that of its root", "db", s.file, "error", err.Error())
	}
	if err := s.queueMisplaced(ctx, results); err != nil {
		s.fingerprint = nil
		s.logError(ctx, "UNHANDLED EXCEPTION: in post replicate hook", "db", s.file, "error", err.Error())
	}
}
