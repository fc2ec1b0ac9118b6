package store

import (
	"context"
	"time"

	"apus/impl/db/broker"
	"apus/impl/swift"
)

// ReplicationInfo reads the summary that replicas exchange, including all acknowledged rows.
func (b *Database) ReplicationInfo(ctx context.Context) (*broker.ReplicationInfo, error) {
	var i *broker.ReplicationInfo
	err := b.view(ctx, "ReplicationInfo", func(t *broker.Tx) (err error) { i, err = t.ReplicationInfo(); return err })
	return i, err
}

// ItemsSince reads up to count rows after the ROWID start, including tombstones, in ROWID
// order.
func (b *Database) ItemsSince(ctx context.Context, start int64, count int) ([]broker.Item, error) {
	var items []broker.Item
	err := b.view(ctx, "ItemsSince", func(t *broker.Tx) (err error) { items, err = t.ItemsSince(start, count); return err })
	return items, err
}

// MergeItems merges rows of another replica in one transaction. If source is not empty, its
// sync point advances to the largest ROWID of items.
func (b *Database) MergeItems(ctx context.Context, items []broker.Item, source string) error {
	return b.updateDurably(ctx, "MergeItems", func(t *broker.Tx) error { return t.MergeItems(items, source) })
}

// Reclaimed is the result of Reclaim.
type Reclaimed struct {
	Rows      int64 // tombstones removed
	Remaining int64 // tombstones that are too young
}

// Reclaim removes tombstones and deleted headers older than age, and sync points not updated
// since syncAge. It works in transactions of 10,000 tombstones.
func (b *Database) Reclaim(ctx context.Context, age, syncAge swift.Timestamp) (Reclaimed, error) {
	var r Reclaimed
	err := b.with("Reclaim", func(d *db) (err error) { r, err = d.reclaim(ctx, age, syncAge); return err })
	return r, err
}

// RemoveIfReclaimed removes the database, its directory and any empty parent directories, if
// it is Reclaimable and, for a container, its last state was reported to the account.
func (b *Database) RemoveIfReclaimed(ctx context.Context, now time.Time, reclaimAge time.Duration) (bool, error) {
	removed := false
	err := b.with("RemoveIfReclaimed", func(d *db) (err error) {
		removed, err = d.removeIfReclaimed(ctx, swift.TimestampOf(now.Add(-reclaimAge)))
		return err
	})
	return removed, err
}

// Remove removes the database regardless of its contents, for a replica that was moved
// elsewhere.
func (b *Database) Remove(ctx context.Context) error {
	return b.with("Remove", func(d *db) error { return d.lockAndRemove(ctx) })
}

// Replace installs the file tmp, received from the replica remoteID, as this database. It
// fails with kind Conflict if the database exists, and NotFound if tmp does not. name is the
// file's base name if it differs from that of File, as with the epoch of a sharded container.
// tmp must be on the same device.
func (b *Database) Replace(ctx context.Context, tmp, remoteID, name string) error {
	return b.with("Replace", func(d *db) error { return d.replace(ctx, tmp, remoteID, name) })
}

// MergeFrom merges this database into the file tmp, received from the replica remoteID, and
// replaces the database with the result. Rows, sync points, shard ranges and metadata of both
// are kept, the newer ones winning. It fails with kind NotFound if either file is missing, and
// Conflict if the container has begun to shard. It returns the database's new ID. The rows of tmp
// keep their ROWIDs.
func (b *Database) MergeFrom(ctx context.Context, tmp, remoteID string) (id string, err error) {
	err = b.with("MergeFrom", func(d *db) (err error) { id, err = d.mergeFrom(ctx, tmp, remoteID); return err })
	return id, err
}
