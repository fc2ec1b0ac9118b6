package broker

import (
	"fmt"

	"apus/impl/assert"
	"apus/impl/swift"
)

// MergeBatch is the number of rows that are merged into a received file at once.
const MergeBatch = 10000

// CheckUnsharded returns an error if the container has begun to shard, after which replicas
// must not exchange entire files.
func (t *Tx) CheckUnsharded() error {
	if t.f.kind != Containers {
		return nil
	}
	begun, err := t.Container().ShardingInitiated()
	if err == nil && begun {
		err = swift.E("broker.mergeFrom", t.f.base, swift.Conflict, fmt.Errorf("the container has begun to shard"))
	}
	return err
}

// MergeIntoReceived merges the contents of t, except rows up to point, into r, a file received
// from another replica, and gives r its own replica ID.
func (t *Tx) MergeIntoReceived(r *Tx, point int64, from SyncPoint) error {
	if err := t.mergeRowsInto(r, point); err != nil {
		return err
	}
	if err := r.ResetID(from.RemoteID, from.SyncPoint); err != nil {
		return err
	}
	if err := t.mergeMetadataInto(r); err != nil {
		return err
	}
	if err := t.keepRecreatedAccount(r); err != nil || !assert.Thorough() {
		return err
	}
	return t.checkMergedInto(r)
}

// keepRecreatedAccount removes the status of an earlier deletion from r, a received file, if t is
// the account that was created since. The account-reaper would otherwise destroy that account.
func (t *Tx) keepRecreatedAccount(r *Tx) error {
	if t.f.kind != Accounts {
		return nil
	}
	own, err := t.Account().Info()
	if err != nil || own.Status == StatusDeleted {
		return err
	}
	return r.exec("UPDATE account_stat SET status = ?, status_changed_at = ? WHERE status = ? AND put_timestamp > delete_timestamp",
		own.Status, own.StatusChangedAt.Internal(), StatusDeleted)
}

// MergeInto merges the contents of t, except rows up to point, into r, another replica that
// keeps its ID.
func (t *Tx) MergeInto(r *Tx, point int64) error {
	if err := t.mergeRowsInto(r, point); err != nil {
		return err
	}
	return t.mergeMetadataInto(r)
}

// mergeRowsInto merges the rows after point, the incoming sync points and the shard ranges
// into r.
func (t *Tx) mergeRowsInto(r *Tx, point int64) error {
	for {
		items, err := t.ItemsSince(point, MergeBatch)
		if err != nil {
			return err
		}
		if len(items) == 0 {
			break
		}
		if err := r.MergeItems(items, ""); err != nil {
			return err
		}
		point = items[len(items)-1].RowID
	}
	syncs, err := t.Syncs(true)
	if err != nil {
		return err
	}
	if err := r.MergeSyncs(syncs, true); err != nil {
		return err
	}
	if t.f.kind != Containers {
		return nil
	}
	ranges, err := t.Container().ShardRanges(ShardFilter{IncludeDeleted: true, IncludeOwn: true})
	if err != nil {
		return err
	}
	return r.Container().MergeRemoteShardRanges(ranges, "rsync")
}

func (t *Tx) mergeMetadataInto(r *Tx) error {
	meta, err := t.metadata()
	if err != nil {
		return err
	}
	if err := r.MergeMetadata(meta, nil); err != nil {
		return err
	}
	return t.mergeTimestampsInto(r)
}

// mergeTimestampsInto merges the timestamps into r, which preserves a deletion that the other
// replica has missed.
func (t *Tx) mergeTimestampsInto(r *Tx) error {
	i := &ReplicationInfo{}
	if _, found, err := t.statRow(i); err != nil || !found {
		return err
	}
	return r.mergeTimes(i.CreatedAt, i.PutTimestamp, i.DeleteTimestamp)
}
