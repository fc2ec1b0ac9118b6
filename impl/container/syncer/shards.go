package syncer

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"

	"apus/impl/client/backend"
	"apus/impl/client/internalclient"
	"apus/impl/container/syncstore"
	"apus/impl/db/broker"
	"apus/impl/lib/panics"
	"apus/impl/perturb"
	"apus/impl/swift"
)

// enrollShards stores the destination of a root in its shards.
func (j *job) enrollShards(ctx context.Context) error {
	isRoot := j.source == swift.Path{Account: j.info.Account, Container: j.info.Container}
	if !isRoot || len(j.shards) == 0 || j.targetIsStale(ctx) {
		return nil
	}
	client := backend.New(j.host.NodeNet(), backend.Config{ConnTimeout: j.connTimeout, NodeTimeout: shardTimeout})
	defer client.Close()
	var g panics.Group
	g.SetLimit(j.concurrency)
	for _, i := range rand.Perm(len(j.shards)) { // so that passes that run out of time reach all shards
		if j.outOfTime(j.budget) {
			break
		}
		if r := j.shards[i]; r.State != broker.ShardFound { // which has no container yet
			g.Go(func() error { return j.enroll(ctx, client, r.Path()) })
		}
	}
	return g.Wait()
}

// enroll stores the destination in all replicas of a shard, unless those that respond have it. One
// success is enough: that replica sends all its rows, and replication enrolls the others.
func (j *job) enroll(ctx context.Context, client *backend.Client, shard swift.Path) error {
	have, err := j.sendToShard(ctx, client, http.MethodHead, shard, http.Header{})
	if err != nil || !slices.ContainsFunc(have, func(h http.Header) bool {
		return h.Get(syncstore.ToHeader) != j.destination || h.Get(syncstore.InheritedHeader) != ""
	}) {
		return err
	}
	_, err = j.sendToShard(ctx, client, http.MethodPost, shard, http.Header{
		syncstore.ToHeader: {j.destination}, syncstore.InheritedHeader: {""}, swift.BackendNoTimestampUpdate: {"true"},
		"X-Timestamp": {swift.TimestampOf(j.host.Clock.Now()).Internal()},
	})
	return err
}

// sendToShard sends a request to each primary of a shard, and returns the headers of the successful
// responses. It fails if there are none.
func (j *job) sendToShard(ctx context.Context, client *backend.Client, method string, shard swift.Path, h http.Header) (good []http.Header, err error) {
	r, err := j.rings.Ring("container")
	if err != nil {
		return nil, err
	}
	h.Set("User-Agent", Agent)
	h.Set(swift.BackendAllowReservedNames, "true")
	part := r.Partition(j.swift.Hasher.Hash(shard))
	var errs []error
	for _, node := range r.Primaries(part) {
		resp, err := client.Do(ctx, &backend.Request{
			Method: method, Addr: node.ReplicationAddr(), Header: h,
			Path: "/" + node.Device + "/" + strconv.FormatUint(uint64(part), 10) + shard.String(),
		})
		if err == nil {
			if resp.Discard(); resp.OK() {
				good = append(good, resp.Header)
				continue
			}
			err = fmt.Errorf("%s responded with status %d", node.ReplicationAddr(), resp.Status)
		}
		errs = append(errs, err)
	}
	if len(good) == 0 {
		return nil, fmt.Errorf("%s %s: %w", method, swift.QuotePath(shard.String()), errors.Join(errs...))
	}
	return good, nil
}

// useRootSettings replaces the settings of a shard with those of its root. The key stays empty if
// the shard has another destination than the root, because its sync points do not apply then.
func (j *job) useRootSettings(ctx context.Context) error {
	j.key, j.checked = "", true
	h, err := j.headSource(ctx, true)
	if err == nil && h.Get(syncstore.ToHeader) == "" || internalclient.Status(err) == http.StatusNotFound {
		return j.withdraw(ctx)
	}
	if err != nil { // see targetIsStale
		if h, err = j.headSource(ctx, false); err != nil {
			return fmt.Errorf("cannot read the settings of the root container: %w", err)
		}
	}
	if h.Get(syncstore.ToHeader) == j.destination {
		j.key, j.versioned = h.Get(syncstore.KeyHeader), h.Get(versionsHeader) != ""
	}
	if index, err := strconv.Atoi(h.Get(swift.BackendStoragePolicyIndex)); err == nil {
		j.policy = index
	}
	return nil
}

// withdraw removes the destination from a shard whose root is no longer synced.
func (j *job) withdraw(ctx context.Context) error {
	none := broker.Metadata{}
	none.Set(syncstore.ToHeader, "", swift.TimestampOf(j.host.Clock.Now()))
	err := j.db.Update(ctx, func(x *broker.ContainerTx) error {
		return errors.Join(x.UpdateMetadata(none, j.swift.Limits), x.SetSyncPoints(-1, -1))
	})
	if err != nil {
		return err
	}
	return j.store.Update(ctx, j.db)
}

// runRetiring sends the rows of the retiring file, so that they need not wait until they are cleaved.
func (j *job) runRetiring(ctx context.Context) (err error) {
	if j.info.DBState != broker.DBSharding || j.outOfTime(j.budget) {
		return nil
	}
	if j.file, err = j.db.RetiringFile(); err == nil {
		err = j.db.UpdateFile(ctx, j.file, j.loadRetiring)
	}
	switch {
	case isReplaced(err):
		return nil
	case err != nil:
		return err
	}
	return j.run(ctx)
}

// loadRetiring reads the sync points of the retiring file. The container server records a new
// destination only in the fresh file, so they are reset here.
func (j *job) loadRetiring(x *broker.ContainerTx) error {
	meta, err := x.Metadata()
	if old := meta[syncstore.ToHeader]; err == nil && old.Value != j.destination {
		at, _ := swift.ParseTimestamp(old.Timestamp) // zero if there was no destination
		meta = broker.Metadata{}
		meta.Set(syncstore.ToHeader, j.destination, swift.NewTimestamp(at.Ticks()+1, 0))
		err = errors.Join(x.UpdateMetadata(meta, j.swift.Limits), x.SetSyncPoints(-1, -1))
	}
	if err == nil {
		j.info, err = x.Info()
	}
	return err
}

// isReplaced reports whether err means that the database file was replaced or removed.
func isReplaced(err error) bool {
	return swift.Is(err, swift.Conflict) || swift.Is(err, swift.NotFound)
}

// rowsAfter reads a batch of rows from the file that is being synced.
func (j *job) rowsAfter(ctx context.Context, point int64) (items []broker.Item, err error) {
	limit := perturb.Choose(perturb.SyncBatchOfOne, batch, 1)
	if j.file == "" {
		return j.db.ItemsSince(ctx, point, limit)
	}
	err = j.db.ViewFile(ctx, j.file, j.ifSameFile(func(x *broker.ContainerTx) (err error) {
		items, err = x.Tx().ItemsSince(point, limit)
		return err
	}))
	return items, err
}

// update runs fn in a write transaction on the file that is being synced.
func (j *job) update(ctx context.Context, fn func(*broker.ContainerTx) error) error {
	if j.file == "" {
		return j.db.Update(ctx, fn)
	}
	return j.db.UpdateFile(ctx, j.file, j.ifSameFile(fn))
}

// ifSameFile does for the retiring file what RequireID does for the newest one.
func (j *job) ifSameFile(fn func(*broker.ContainerTx) error) func(*broker.ContainerTx) error {
	return func(x *broker.ContainerTx) error {
		id, err := x.Tx().ID()
		switch {
		case err != nil:
			return err
		case id != j.info.ID:
			return errChanged
		}
		return fn(x)
	}
}
