package sharder

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"apus/impl/assert"
	"apus/impl/container/syncstore"
	"apus/impl/db/broker"
	"apus/impl/db/replicator"
	"apus/impl/db/replicatorrpc"
	"apus/impl/db/store"
	"apus/impl/host"
	"apus/impl/rare"
	"apus/impl/ring"
	"apus/impl/swift"
)

// cleaving copies the rows of one range into a local replica of its shard, and replicates that.
type cleaving struct {
	*visit
	from     source
	progress *cleavingContext
	shard    broker.ShardRange

	local        *store.Container // nil while the range is empty and there is no local replica
	localReplica replicator.Replica
	localID      string
	synced       []*ring.Device          // the primaries of the shard that have the rows of local
	usage        *broker.ReplicationInfo // of local with this replica's rows; an estimate until the shard reports
}

// switchesListings reports whether listings will use the shard instead of this container because of
// this cleaving. Otherwise another replica has cleaved the range already, or its parent will.
func (c *cleaving) switchesListings() bool {
	if c.own.IsShrinking() {
		return c.own.Deleted == 0
	}
	return c.shard.State == broker.ShardCreated && !c.isGrandchild(c.shard)
}

// run returns nil when a quorum of the shard's primaries has the rows.
func (c *cleaving) run(ctx context.Context) error {
	watch := host.StartStopwatch()
	err := c.openLocal(ctx, false)
	if err == nil {
		err = c.copyOwnRows(ctx)
	}
	if err == nil && c.local != nil {
		c.usage, err = c.local.ReplicationInfo(ctx)
	}
	if err != nil {
		return err
	}
	var incomplete error
	if (c.fromMajority || c.isStrong()) && c.switchesListings() {
		incomplete = c.copyPeerRows(ctx)
	}
	if c.local == nil {
		return incomplete
	}
	if err := errors.Join(incomplete, c.replicate(ctx)); err != nil {
		return err
	}
	c.tally.outcome("cleaved", true)
	c.tally.time("cleaved", watch.Elapsed())
	c.log.Info("Cleaved shard range", "shard", swift.QuotePath(c.shard.Name), "seconds", watch.Elapsed().Seconds())
	return nil
}

// localDB returns the local replica of the shard, which need not exist.
func (c *cleaving) localDB() (db *store.Container, err error) {
	p := c.shard.Path()
	if c.localReplica.Device == nil {
		c.localReplica.Partition, _ = c.nodesOf(p)
		if c.localReplica.Device, err = c.session.LocalDevice(c.localReplica.Partition); err != nil {
			return nil, err
		}
	}
	return c.pool.Container(c.localReplica.Device.Device, fmt.Sprint(c.localReplica.Partition), p.Account, p.Container), nil
}

// openLocal sets c.local if there is a local replica of the shard, or if create is set.
func (c *cleaving) openLocal(ctx context.Context, create bool) error {
	db, err := c.localDB()
	if err != nil {
		return err
	}
	exists, err := db.Exists(ctx)
	if err != nil || !exists && !create {
		return err
	}
	if !exists {
		if err := c.createLocal(ctx, db); err != nil && !swift.Is(err, swift.Conflict) {
			return err
		}
	} else if c.local == nil {
		c.tally.emit("cleaved", "db_exists", 1)
	}
	err = db.Update(ctx, func(x *broker.ContainerTx) (err error) {
		if c.localID, err = x.Tx().ID(); err != nil {
			return err
		}
		return errors.Join(x.MergeShardRanges([]broker.ShardRange{c.shard}), c.inheritSyncDestination(x))
	})
	if err == nil {
		// The replicator may remove or replace the replica, and with it the rows copied so far.
		db.RequireID(c.localID)
		c.local, c.localReplica.File = db, db.File()
	}
	return err
}

// inheritSyncDestination makes a shard keep the tombstones that container sync has not sent, until container sync
// stores the destination itself. Whatever it has stored is newer.
func (c *cleaving) inheritSyncDestination(x *broker.ContainerTx) error {
	to, keyless := c.metadata[syncstore.ToHeader].Value, c.own.Name == c.rootName() && c.metadata[syncstore.KeyHeader].Value == ""
	if to == "" || keyless || c.shard.Name == c.rootName() {
		return nil
	}
	m, oldest := broker.Metadata{}, swift.NewTimestamp(1, 0)
	m.Set(syncstore.ToHeader, to, oldest)
	m.Set(syncstore.InheritedHeader, "True", oldest)
	return x.UpdateMetadata(m, c.swift.Limits)
}

// initialState is that of a replica as of the time of the shard range. With the current time, its
// replication would undo a later deletion of the container, which may be the root.
func (c *cleaving) initialState() (broker.ContainerInit, error) {
	at, err := swift.ParseTimestamp(c.shard.Timestamp)
	init := broker.ContainerInit{PutTimestamp: at, Policy: c.info.Policy, Metadata: broker.Metadata{}, Limits: c.swift.Limits}
	init.Metadata.Set(quotedRootHeader, swift.QuotePath(c.rootName()), at)
	if c.shard.Name != c.rootName() {
		init.Metadata.Set(shardingHeader, "True", at)
	}
	return init, err
}

func (c *cleaving) createLocal(ctx context.Context, db *store.Container) error {
	init, err := c.initialState()
	if err != nil {
		return err
	}
	epoch := ""
	if c.shard.Epoch != nil {
		epoch = c.shard.EpochTime().Normal()
	}
	c.tally.emit("cleaved", "db_created", 1)
	return db.CreateAt(ctx, epoch, init)
}

// add merges rows into the local replica.
func (c *cleaving) add(ctx context.Context, items []broker.Item) error {
	if c.local == nil {
		if err := c.openLocal(ctx, true); err != nil {
			return err
		}
	}
	return c.local.MergeItems(ctx, items, "")
}

// copyOwnRows copies the rows of the retiring file that the local replica does not have yet,
// according to its sync point.
func (c *cleaving) copyOwnRows(ctx context.Context) (err error) {
	rows := broker.RowRange{Lower: c.shard.Lower, Upper: c.shard.Upper, Since: -1, Limit: c.rowBatch}
	if c.local != nil {
		if rows.Since, err = c.local.Sync(ctx, c.from.info.ID, true); err != nil {
			return err
		}
	}
	if last := c.progress.LastCleaveToRow; last != nil {
		rows.Since = max(rows.Since, *last)
	}
	if rows.Since >= c.from.info.MaxRow {
		return nil
	}
	copyTo := func(add func([]broker.Item) error) error {
		return eachPageAhead(ctx, rows, c.fileRows(c.from.file).read, add)
	}
	bulk, err := c.suitsBulkLoad(ctx, rows)
	switch {
	case err != nil:
	case bulk:
		err = c.bulkLoad(ctx, copyTo)
	default:
		err = copyTo(func(items []broker.Item) error { return c.add(ctx, items) })
	}
	if err != nil || c.local == nil {
		return err
	}
	// The sync points of a donor hold for its namespace only, and not for that of its acceptor.
	points := []broker.SyncPoint{{RemoteID: c.from.info.ID, SyncPoint: c.from.info.MaxRow}}
	if c.own.Includes(c.shard) && !c.own.IsShrinking() {
		points = append(points, c.from.points...)
	}
	return c.local.MergeSyncs(ctx, points, true)
}

// suitsBulkLoad reports whether all rows of a new shard are to be copied, and are expected to be more
// than a page and to far outnumber those of the local replica.
func (c *cleaving) suitsBulkLoad(ctx context.Context, rows broker.RowRange) (bool, error) {
	if rows.Since >= 0 || c.own.IsShrinking() || c.shard.State != broker.ShardCreated || c.shard.ObjectCount <= int64(rows.Limit) {
		return false, nil
	}
	if c.local == nil {
		return true, nil
	}
	info, err := c.local.ReplicationInfo(ctx)
	if err != nil {
		return false, err
	}
	begun, err := c.local.ShardingInitiated(ctx)
	return !begun && info.Policy == c.info.Policy && 2*info.MaxRow < c.shard.ObjectCount, err
}

// bulkLoad adds rows to the local replica all at once. That also keeps the replicator from sending
// a partial file, after which the rest would have to follow row by row.
func (c *cleaving) bulkLoad(ctx context.Context, copyTo func(add func([]broker.Item) error) error) error {
	init, err := c.initialState()
	if err != nil {
		return err
	}
	db, err := c.localDB()
	if err != nil {
		return err
	}
	c.localID, err = db.Load(ctx, init, func(add func([]broker.Item) error) error {
		if err := copyTo(add); err != nil {
			return err
		}
		// The replica is opened last, because the replicator may remove a handoff during the copy.
		return c.openLocal(ctx, true)
	})
	if err == nil {
		c.local.RequireID(c.localID)
	}
	return err
}

// copyPeerRows copies the rows that only other replicas have. It fails unless that covers a majority.
func (c *cleaving) copyPeerRows(ctx context.Context) error {
	rows := broker.RowRange{Lower: max(c.shard.Lower, c.own.Lower), Upper: c.shard.Upper, Limit: min(c.rowBatch, replicatorrpc.MaxRowsPage)}
	if c.shard.Reaches(c.own.Upper) {
		rows.Upper = c.own.Upper
	}
	var errs []error
	read := slices.Clone(c.primaries)
	if c.index >= 0 && c.fileEpoch() != c.own.EpochTime().Normal() {
		errs, read = append(errs, errors.New("the local retiring file is from an earlier epoch")), slices.Delete(read, c.index, c.index+1)
	}
	// A peer that learned of this epoch without the deletions would take earlier shards for its ranges.
	news := append(slices.DeleteFunc(slices.Clone(c.others), func(r broker.ShardRange) bool { return r.Deleted == 0 }), c.own, c.shard)
	for _, node := range c.peers() {
		call := replicatorrpc.GetRows{Ranges: news}
		fetch := func(ctx context.Context, page broker.RowRange) ([]broker.Item, error) {
			call.RowQuery = replicatorrpc.RowQuery{RowRange: page, Hash: c.from.info.Hash, Points: c.from.points}
			items, err := c.session.FetchRows(ctx, c.home(), node, call)
			rare.PeerRowsCleaved.HitIf(len(items) > 0)
			call.Ranges = nil // the peer has them now
			return items, err
		}
		if err := eachPage(ctx, rows, fetch, func(items []broker.Item) error { return c.add(ctx, items) }); err != nil {
			errs, read = append(errs, err), slices.DeleteFunc(read, func(d *ring.Device) bool { return d == node })
		}
	}
	if len(c.primaries)-len(errs) < swift.Majority(len(c.primaries)) {
		return fmt.Errorf("cannot read the rows of a majority of replicas: %w", errors.Join(errs...))
	} else if len(errs) > 0 && c.isStrong() { // primaries that do not vote may lack rows
		own := swift.Path{Account: c.info.Account, Container: c.info.Container}
		return c.send(ctx, request{method: http.MethodHead, to: own, only: read, vote: true}).quorumOfVoters()
	}
	return nil
}

// replicate sends the local replica to the shard's primaries, and removes it if it is a handoff.
func (c *cleaving) replicate(ctx context.Context) error {
	watch := host.StartStopwatch()
	synced, err := c.session.Replicate(ctx, c.localReplica, c.localID)
	c.synced = synced
	c.replicationTime[c.replica.File] += watch.Elapsed().Seconds()
	_, nodes := c.nodesOf(c.shard.Path())
	if need := c.quorum(len(nodes), c.shard.State != broker.ShardCreated); err == nil && len(synced) < need {
		err = fmt.Errorf("%d primaries have the rows of the shard, %d are required", len(synced), need)
	}
	if err == nil && c.isStrong() && len(synced) < len(nodes) {
		err = c.send(ctx, request{method: http.MethodHead, to: c.shard.Path(), only: synced, vote: true}).quorumOfVoters()
	}
	return err
}

// commit records that the range is cleaved, and tells the shard. Any replica that knows the new
// state can pass it on to the root, so none may know it before run has succeeded.
func (c *cleaving) commit(ctx context.Context) error {
	if err := c.checkCleaved(); err != nil {
		return err
	}
	var changed []broker.ShardRange
	switch own, shard := c.own, c.shard; {
	case !c.switchesListings():
	case !own.IsShrinking():
		shard.SetUsage(c.usage.Count, c.usage.BytesUsed, shard.Tombstones, c.now())
		shard.Advance(broker.ShardCleaved)
		changed = append(changed, shard)
	case shard.Includes(own):
		// The acceptor reports the deletion together with its new usage.
		rare.ShardShrunk.HitIf(shard.Name != c.rootName())
		rare.RootCollapsed.HitIf(shard.Name == c.rootName())
		own.Advance(broker.ShardShrunk)
		own.MarkDeleted(c.now())
		changed = append(changed, own)
	}
	p := c.progress
	p.Cursor, p.RangesDone, p.RangesTodo, p.CleavingDone = c.shard.Upper, p.RangesDone+1, p.RangesTodo-1, c.shard.Reaches(c.own.Upper)
	if err := c.saveContext(ctx, p, changed...); err != nil || len(changed) == 0 {
		return err
	}
	c.notify(ctx, c.shard.Path(), changed...)
	return nil
}

// checkCleaved verifies that the cursor may advance past the range.
func (c *cleaving) checkCleaved() error {
	_, nodes := c.nodesOf(c.shard.Path())
	lacking := slices.DeleteFunc(slices.Clone(nodes), func(node *ring.Device) bool { return slices.Contains(c.synced, node) })
	need, cursor := c.quorum(len(nodes), c.shard.State > broker.ShardCreated), c.progress.Cursor
	return errors.Join(
		assert.Check(c.local == nil || len(nodes)-len(lacking) >= need, "a range is cleaved only when a quorum of its primaries has the rows", c.shard),
		assert.Check(c.shard.Lower <= cursor && (cursor == "" || c.shard.Reaches(cursor)), "the cleaving cursor advances without a gap", cursor, c.shard),
	)
}
