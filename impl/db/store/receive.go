package store

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"path"

	"apus/impl/assert"
	"apus/impl/db/broker"
	"apus/impl/rare"
	"apus/impl/swift"
)

// openReceived opens a file that was received from another replica. Losing it is harmless
// until it is renamed into place.
func (d *db) openReceived(tmp string) (*broker.File, error) {
	r := d.newFile(tmp)
	return r, r.OpenPrivate()
}

// claimReceived renames a received file to a private name, because its sender may time out and
// send another file under the old one.
func (d *db) claimReceived(tmp string) (own string, err error) {
	own = path.Join(path.Dir(tmp), rand.Text()+".tmp")
	if err = d.pool.host.FS.Rename(tmp, own); notExist(err) {
		err = swift.E("broker.receive", tmp, swift.NotFound, err)
	}
	return own, err
}

func (d *db) statReceived(tmp string) error {
	_, err := d.pool.host.FS.Stat(tmp)
	if notExist(err) {
		return swift.E("broker.receive", tmp, swift.NotFound, err)
	}
	return err
}

func (d *db) replace(ctx context.Context, tmp, remoteID, name string) error {
	target := d.file
	if name != "" {
		hash, _, ok := broker.SplitName(name)
		want, _, _ := broker.SplitName(d.file)
		if !ok || hash != want || path.Base(name) != name {
			return swift.E("broker", d.file, swift.Invalid, fmt.Errorf("%q is not a name for a file of this database", name))
		}
		target = path.Join(d.dir, name)
	}
	if err := d.statReceived(tmp); err != nil {
		return err
	}
	return d.withDir(func() error { return d.replaceInDir(ctx, tmp, remoteID, target) })
}

func (d *db) replaceInDir(ctx context.Context, tmp, remoteID, target string) error {
	return d.withAllLocks(ctx, func() error {
		if _, err := d.pool.host.FS.Stat(target); !notExist(err) {
			if err == nil {
				rare.SentTwice.Hit()
				err = swift.E("broker.replace", target, swift.Conflict, fs.ErrExist)
			}
			return err
		}
		own, err := d.claimReceived(tmp)
		if err != nil {
			return err
		}
		if err = errors.Join(d.adopt(ctx, own, remoteID), d.dropStaleReports()); err == nil {
			err = d.install(own, target)
		}
		if err != nil {
			_ = d.pool.host.FS.Remove(own) // the first error matters
			return err
		}
		// As with Swift, a new replica's directory holds only the database. Waiters notice the removal.
		if entries, err := d.pool.host.FS.ReadDir(d.dir); err == nil && len(entries) == 2 {
			_ = d.pool.host.FS.Remove(path.Join(d.dir, lockName)) // it does no harm if it stays
		}
		return nil
	})
}

// dropStaleReports empties the pending file of an account whose database was lost. Its counts have no timestamp. They
// would replace the newer ones of the received database, and list a deleted container forever.
func (d *db) dropStaleReports() error {
	if d.kind == broker.Containers {
		return nil
	}
	if err := d.emptyPending(); !notExist(err) {
		return err
	}
	return nil
}

// adopt durably gives the copy of another replica in file its own ID.
func (d *db) adopt(ctx context.Context, file, remoteID string) error {
	r, err := d.openReceived(file)
	if err != nil {
		return err
	}
	defer r.Close()
	err = r.Transact(ctx, true, func(t *broker.Tx) error {
		last, err := t.LastRow()
		if err != nil {
			return err
		}
		return t.ResetID(remoteID, last)
	})
	if err != nil {
		return err
	}
	return r.Sync()
}

// mergeFrom merges most rows into the received file while writes continue, and the remainder
// under the lock. One merge at a time outlasts its request: a sender's timeout could otherwise end
// every attempt to repair a large replica.
func (d *db) mergeFrom(ctx context.Context, tmp, remoteID string) (id string, err error) {
	if d.receiving.CompareAndSwap(false, true) {
		defer d.receiving.Store(false)
		ctx = d.pool.open
	}
	if err := d.statReceived(tmp); err != nil {
		return "", err
	}
	files, err := d.dbFiles()
	if err != nil {
		return "", err
	}
	if len(files) == 0 {
		return "", swift.E("broker.mergeFrom", d.file, swift.NotFound, fs.ErrNotExist)
	}
	own, err := d.claimReceived(tmp)
	if err != nil {
		return "", err
	}
	r, err := d.openReceived(own)
	if err == nil {
		id, err = d.mergeWith(ctx, r, own, remoteID)
	}
	if err != nil {
		_ = d.pool.host.FS.Remove(own) // the first error matters
	}
	return id, err
}

// mergeWith merges d into the private file r at the path own, closes that, and makes it the database.
func (d *db) mergeWith(ctx context.Context, r *broker.File, own, remoteID string) (id string, err error) {
	defer r.Close()
	// Rows merged into the file follow those of the other replica, and must not count toward
	// its sync point.
	theirs := int64(-1)
	if err := r.Transact(ctx, false, func(t *broker.Tx) (err error) { theirs, err = t.LastRow(); return err }); err != nil {
		return "", err
	}
	var at mergeProgress
	for {
		if err := d.copyRows(ctx, r, &at); err != nil {
			return "", err
		}
		err := d.withAllLocks(ctx, func() (err error) {
			id, err = d.finishMerge(ctx, r, at, own, broker.SyncPoint{RemoteID: remoteID, SyncPoint: theirs})
			return err
		})
		if !errors.Is(err, errReplaced) {
			return id, err
		}
	}
}

// mergeProgress is the ROWID up to which the database with the given ID has been merged into
// another file. A database that replaces it has different ROWIDs.
type mergeProgress struct {
	id    string
	point int64
}

// errReplaced means that another replica's file has replaced the database.
var errReplaced = errors.New("the database was replaced")

// copyRows merges the rows of d after at into r. It starts over if the database was replaced.
func (d *db) copyRows(ctx context.Context, r *broker.File, at *mergeProgress) error {
	for {
		var items []broker.Item
		if err := d.view(ctx, func(t *broker.Tx) error {
			id, err := t.ID()
			if err != nil {
				return err
			}
			if id != at.id {
				*at = mergeProgress{id, -1}
			}
			if items, err = t.ItemsSince(at.point, broker.MergeBatch); err != nil {
				return err
			}
			return t.CheckUnsharded()
		}); err != nil {
			return err
		}
		if err := r.Transact(ctx, true, func(t *broker.Tx) error { return t.MergeItems(items, "") }); err != nil {
			return err
		}
		if len(items) > 0 {
			at.point = items[len(items)-1].RowID
		}
		if len(items) < broker.MergeBatch {
			return nil
		}
	}
}

// checkPolicy returns a Conflict error if a received file would replace the storage policy of a container that
// has been re-created since the replicas were compared. Their next comparison gives the sender that policy.
func (d *db) checkPolicy(own, received *broker.Tx) error {
	a, errA := own.ReplicationInfo()
	b, errB := received.ReplicationInfo()
	if err := errors.Join(errA, errB); err != nil || !hasBetterPolicy(a, b) {
		return err
	}
	return swift.E("broker.mergeFrom", d.file, swift.Conflict, errors.New("the received file has an outdated storage policy"))
}

// finishMerge blocks all other writers with .lock and a transaction that writes nothing. A
// transaction that wrote would leave a journal next to the new file.
func (d *db) finishMerge(ctx context.Context, r *broker.File, at mergeProgress, tmp string, from broker.SyncPoint) (newID string, err error) {
	if err := d.mergeLocked(ctx, nil, nil); err != nil {
		return "", err
	}
	err = d.transact(ctx, true, func(t *broker.Tx) error {
		if id, err := t.ID(); err != nil || id != at.id {
			return cmp.Or(err, errReplaced)
		}
		if err := t.CheckUnsharded(); err != nil {
			return err
		}
		if err := r.Transact(ctx, true, func(rt *broker.Tx) (err error) {
			if err = d.checkPolicy(t, rt); err != nil {
				return err
			}
			if err = t.MergeIntoReceived(rt, at.point, from); err == nil {
				newID, err = rt.ID()
			}
			return err
		}); err != nil {
			return err
		}
		if err := assert.Check(newID != at.id && newID != from.RemoteID, "a merged database has an ID of its own", newID); err != nil {
			return err
		}
		if err := r.Sync(); err != nil {
			return err
		}
		r.Close()
		// There is no hot journal: any was rolled back when this transaction began.
		name, _ := t.File()
		return d.renameDurably(tmp, name)
	})
	if lerr := d.sql.lock(context.WithoutCancel(ctx)); lerr == nil {
		d.closeFile() // the open file was replaced
		d.sql.unlock()
	}
	return newID, err
}
