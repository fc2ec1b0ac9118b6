package store

import (
	"context"
	"errors"
	"io/fs"
	"path"
	"time"

	"apus/impl/db/broker"
	"apus/impl/swift"
)

// Database holds the operations common to account and container databases, mostly for
// replication. Its methods fail with kind NotFound if the database does not exist, and with
// kind Corrupt if it was found to be damaged and was quarantined.
type Database struct {
	pool       *Pool
	kind       *broker.Kind
	file       string
	requiredID string // see RequireID
}

// File returns the path of the database file. A container that is or was sharded has other
// files in the same directory, whose names carry an epoch.
func (b *Database) File() string { return b.file }

// Kind returns the datadir: AccountsDir or ContainersDir.
func (b *Database) Kind() string { return b.kind.Datadir }

func (b *Database) with(op string, fn func(d *db) error) error {
	d, err := b.pool.acquire(b.kind, b.file)
	if d == nil {
		return err
	}
	defer b.pool.release(d)
	if err != nil {
		return err
	}
	return wrap(op, b.file, fn(d))
}

// withDurable is like with, for an operation whose result the caller relies on. That result may
// reflect an earlier write that failed to sync.
func (b *Database) withDurable(ctx context.Context, op string, fn func(d *db) error) error {
	return b.with(op, func(d *db) error {
		if err := fn(d); err != nil {
			return err
		}
		return d.syncFailedWrites(ctx)
	})
}

// SyncFailedWrites makes durable what failed writes of this process have left visible. It usually has nothing to do.
func (b *Database) SyncFailedWrites(ctx context.Context) error {
	if _, failed := b.pool.unsynced.Load(path.Dir(b.file)); !failed {
		return nil
	}
	return b.with("SyncFailedWrites", func(d *db) error { return d.syncFailedWrites(ctx) })
}

func (b *Database) view(ctx context.Context, op string, fn func(*broker.Tx) error) error {
	return b.with(op, func(d *db) error { return d.view(ctx, b.withIDCheck(fn)) })
}

func (b *Database) update(ctx context.Context, op string, fn func(*broker.Tx) error) error {
	return b.withDurable(ctx, op, func(d *db) error { return d.update(ctx, b.withIDCheck(fn)) })
}

// updateDurably is like update, but the changes are durable even if an earlier, failed attempt has already made them.
func (b *Database) updateDurably(ctx context.Context, op string, fn func(*broker.Tx) error) error {
	return b.update(ctx, op, func(t *broker.Tx) error {
		t.RequireDurable()
		return fn(t)
	})
}

// RequireID makes later reads and writes through b fail with kind Conflict unless the database
// has this ID. It is for callers that track their progress by ROWID, which becomes meaningless
// if another replica's file replaces the database. b must not be shared while an ID is
// required.
func (b *Database) RequireID(id string) { b.requiredID = id }

func (b *Database) withIDCheck(fn func(*broker.Tx) error) func(*broker.Tx) error {
	if b.requiredID == "" {
		return fn
	}
	return func(t *broker.Tx) error {
		id, err := t.ID()
		if err != nil {
			return err
		}
		if id != b.requiredID {
			return swift.E("broker", b.file, swift.Conflict, errReplaced)
		}
		return fn(t)
	}
}

// Exists reports whether there is a file. It opens nothing.
func (b *Database) Exists(context.Context) (bool, error) {
	exists := false
	err := b.with("Exists", func(d *db) error {
		files, err := d.dbFiles()
		exists = len(files) > 0
		return err
	})
	return exists, err
}

// Sync returns the sync point for a replica, or -1 if there is none. It also syncs what failed
// writes of this process have left visible, so that the replica can rely on everything read so far.
func (b *Database) Sync(ctx context.Context, remoteID string, incoming bool) (int64, error) {
	point := int64(-1)
	read := b.withIDCheck(func(t *broker.Tx) (err error) { point, err = t.Sync(remoteID, incoming); return err })
	err := b.withDurable(ctx, "Sync", func(d *db) error { return d.view(ctx, read) })
	return point, err
}

// Syncs lists the sync points in the order in which they were first recorded.
func (b *Database) Syncs(ctx context.Context, incoming bool) ([]broker.SyncPoint, error) {
	var points []broker.SyncPoint
	err := b.view(ctx, "Syncs", func(t *broker.Tx) (err error) { points, err = t.Syncs(incoming); return err })
	return points, err
}

// MergeSyncs advances sync points; it never moves them back.
func (b *Database) MergeSyncs(ctx context.Context, points []broker.SyncPoint, incoming bool) error {
	return b.update(ctx, "MergeSyncs", func(t *broker.Tx) error {
		return t.Bookkeep(func() error { return t.MergeSyncs(points, incoming) })
	})
}

// NewID gives a database that was copied from the replica remoteID its own ID, and records
// that it has all rows of that replica.
func (b *Database) NewID(ctx context.Context, remoteID string) error {
	return b.update(ctx, "NewID", func(t *broker.Tx) error {
		last, err := t.LastRow()
		if err != nil {
			return err
		}
		return t.ResetID(remoteID, last)
	})
}

// MergeTimestamps keeps the earliest creation time and the latest put and delete timestamps.
// If that changes whether the database is deleted, status_changed_at is set to the current
// time.
func (b *Database) MergeTimestamps(ctx context.Context, created, put, del swift.Timestamp) error {
	return b.update(ctx, "MergeTimestamps", func(t *broker.Tx) error {
		return t.MergeTimestamps(created, put, del)
	})
}

// UpdateMetadata merges stored headers by their timestamps. If limits is not nil and the
// result exceeds them, it fails with kind Invalid. Replication passes nil.
func (b *Database) UpdateMetadata(ctx context.Context, updates broker.Metadata, limits *swift.Limits) error {
	return b.update(ctx, "UpdateMetadata", func(t *broker.Tx) error { return t.MergeMetadata(updates, limits) })
}

// UpdateStatusChangedAt advances status_changed_at; it never moves it back.
func (b *Database) UpdateStatusChangedAt(ctx context.Context, at swift.Timestamp) error {
	return b.update(ctx, "UpdateStatusChangedAt", func(t *broker.Tx) error { return t.SetStatusChangedAt(at) })
}

// IsDeleted reports whether the database is marked deleted or does not exist.
func (b *Database) IsDeleted(ctx context.Context) (bool, error) {
	deleted := true
	err := b.view(ctx, "IsDeleted", func(t *broker.Tx) (err error) { deleted, err = t.Deleted(); return err })
	if swift.Is(err, swift.NotFound) {
		return true, nil
	}
	return deleted, err
}

// Quarantine moves the directory of the database to quarantined/<datadir> on
// its device, for reason. It returns an error of kind Corrupt if that worked.
func (b *Database) Quarantine(ctx context.Context, reason error) error {
	return b.with("Quarantine", func(d *db) error { return d.withAllLocks(ctx, func() error { return d.quarantine(reason) }) })
}

// Reclaimable reports whether the database is no longer needed: it is empty, and was deleted
// after its last PUT and more than reclaimAge before now.
func (b *Database) Reclaimable(ctx context.Context, now time.Time, reclaimAge time.Duration) (bool, error) {
	ok := false
	err := b.view(ctx, "Reclaimable", func(t *broker.Tx) (err error) {
		ok, err = t.Reclaimable(swift.TimestampOf(now.Add(-reclaimAge)))
		return err
	})
	return ok, err
}

func notExist(err error) bool { return errors.Is(err, fs.ErrNotExist) }
