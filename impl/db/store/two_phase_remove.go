package store

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"path"
	"slices"
	"strings"
	"uuid"

	"apus/impl/db/broker"
	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/rare"
	"apus/impl/swift"
)

// A replica that was reverted to its primaries is removed in two phases. First its file is
// hidden by appending hiddenSuffix: it accepts no more rows, and peers no longer see a replica
// here. Only then are the peers queried one last time for whether they have all its contents.
// So if two nodes each rely on the other's replica, as happens while their rings differ, at
// most one removes its own. Unhide restores a replica that a crash left hidden.
const hiddenSuffix = ".leaving"

// RemoveIf hides the database and removes it if confirm returns true. Otherwise, or if ctx
// ends, it restores the database.
func (b *Database) RemoveIf(ctx context.Context, confirm func(now *broker.ReplicationInfo) bool) (removed bool, err error) {
	err = b.with("RemoveIf", func(d *db) (err error) { removed, err = d.removeIf(ctx, confirm); return err })
	return removed, err
}

// Unhide restores a database that an interrupted RemoveIf left hidden, if there is one. A
// database created in the meantime is merged with it, unless the hidden file is corrupt: then
// that file is quarantined.
func (b *Database) Unhide(ctx context.Context) error {
	return b.with("Unhide", func(d *db) error { return d.unhide(ctx) })
}

// RemoveLeftovers removes the directory if it holds no database, visible or hidden, and no
// pending rows.
func (b *Database) RemoveLeftovers(ctx context.Context) error {
	return b.with("RemoveLeftovers", func(d *db) error {
		return d.withAllLocks(ctx, func() error {
			files, err := d.dbFiles()
			if err != nil || len(files) > 0 {
				return err
			}
			hidden, err := d.hiddenFile()
			if err != nil || hidden != "" {
				return err
			}
			if info, err := d.pool.host.FS.Stat(d.pendingFile()); err == nil && info.Size() > 0 {
				return nil
			}
			return d.removeDir()
		})
	})
}

// Missing reports whether the device has no replica, neither a visible one nor one that RemoveIf has hidden. It reads
// the directory only once, because a replica can be hidden or restored between two reads.
func (b *Database) Missing(context.Context) (bool, error) {
	missing := false
	err := b.with("Missing", func(d *db) error {
		entries, err := d.pool.host.FS.ReadDir(d.dir)
		if err != nil && !notExist(err) {
			return err
		}
		want, _, _ := broker.SplitName(d.file)
		missing = true
		for _, e := range entries {
			if hash, _, ok := broker.SplitName(strings.TrimSuffix(e.Name(), hiddenSuffix)); ok && hash == want {
				missing = false
			}
		}
		return nil
	})
	return missing && err == nil, err
}

// IsHidden reports whether name is a hidden database file, which Unhide would restore.
func IsHidden(name string) bool { return strings.HasSuffix(name, ".db"+hiddenSuffix) }

// hiddenFile returns the path of the hidden file, or "" if there is none.
func (d *db) hiddenFile() (string, error) {
	entries, err := d.pool.host.FS.ReadDir(d.dir)
	if err != nil && !notExist(err) {
		return "", err
	}
	for _, e := range entries {
		if IsHidden(e.Name()) {
			return path.Join(d.dir, e.Name()), nil
		}
	}
	return "", nil
}

// checkNoneHidden returns a Conflict error if there is a hidden file, which a removal would
// overwrite or delete. It may be the only copy of its rows until Unhide has merged it.
func (d *db) checkNoneHidden() error {
	hidden, err := d.hiddenFile()
	if err != nil || hidden == "" {
		return err
	}
	return swift.E("broker.remove", hidden, swift.Conflict, errors.New("an earlier removal is unfinished"))
}

func (d *db) removeIf(ctx context.Context, confirm func(*broker.ReplicationInfo) bool) (bool, error) {
	return d.removeTwoPhase(ctx, func(*broker.Tx) (bool, error) { return true, nil }, confirm)
}

// removeTwoPhase hides the database if precheck returns true. It then removes it if confirm
// returns true and no further acknowledged row has appeared.
func (d *db) removeTwoPhase(ctx context.Context, precheck func(*broker.Tx) (bool, error), confirm func(*broker.ReplicationInfo) bool) (bool, error) {
	info, hidden, err := d.hide(ctx, precheck)
	if err != nil || hidden == "" {
		return false, err
	}
	late, err := d.hasLateRows(ctx, hidden, info)
	if err == nil && !late && confirm(info) && ctx.Err() == nil {
		return d.removeHidden(ctx, hidden)
	}
	return false, errors.Join(err, d.unhide(context.WithoutCancel(ctx)))
}

// hide renames the file if precheck returns true, with all other writers blocked as in
// finishMerge.
func (d *db) hide(ctx context.Context, precheck func(*broker.Tx) (bool, error)) (info *broker.ReplicationInfo, hidden string, err error) {
	err = d.withAllLocks(ctx, func() error {
		if err := d.checkNoneHidden(); err != nil {
			return err
		}
		if err := d.mergeLocked(ctx, nil, nil); err != nil {
			return err
		}
		err := d.transact(ctx, true, func(t *broker.Tx) (err error) {
			if len(d.current.Present) > 1 {
				return swift.E("broker.hide", d.file, swift.Conflict, fmt.Errorf("the container is being sharded"))
			}
			if ok, err := precheck(t); err != nil || !ok {
				return err
			}
			if info, err = t.ReplicationInfo(); err != nil {
				return err
			}
			name, _ := t.File()
			hidden = name + hiddenSuffix
			return d.pool.host.FS.Rename(name, hidden)
		})
		d.invalidate(ctx)
		return err
	})
	return info, hidden, err
}

// invalidate drops the cached state after the entries of d.dir have changed.
func (d *db) invalidate(ctx context.Context) {
	if d.sql.lock(context.WithoutCancel(ctx)) == nil {
		d.closeFile()
		d.sql.unlock()
	}
	d.forgetEntries()
}

// hasLateRows reports whether there are acknowledged rows that the hidden file lacks. They are
// in the write-ahead logs of any process, or have moved from there to the pending file.
func (d *db) hasLateRows(ctx context.Context, hidden string, info *broker.ReplicationInfo) (bool, error) {
	rows, err := d.readLogRows(math.MaxInt64)
	if err != nil {
		return false, err
	}
	late := false
	check := func(rows []broker.Row) (err error) {
		for batch := range slices.Chunk(rows, broker.MaxUnmerged) {
			if late, err = d.wouldChange(ctx, hidden, info, batch); late || err != nil {
				return cmp.Or(err, errLateRows)
			}
		}
		return nil
	}
	pending, _, err := d.readPending(0, check)
	if err == nil {
		err = check(append(rows, pending...))
	}
	if errors.Is(err, errLateRows) {
		err = nil
	}
	return late, err
}

// errLateRows ends the search for late rows.
var errLateRows = errors.New("the hidden file lacks rows")

// wouldChange reports whether merging rows would change the hidden file that info describes.
func (d *db) wouldChange(ctx context.Context, hidden string, info *broker.ReplicationInfo, rows []broker.Row) (changed bool, err error) {
	x := d.newFile(hidden)
	x.Unmerged = rows
	defer x.Close()
	err = x.Transact(ctx, false, func(t *broker.Tx) error {
		now, err := t.ReplicationInfo()
		changed = err != nil || now.Hash != info.Hash || now.MaxRow != info.MaxRow
		rare.RowWhileLeaving.HitIf(changed)
		return err
	})
	return changed, err
}

func (d *db) removeHidden(ctx context.Context, hidden string) (removed bool, err error) {
	if err := d.lockExclusive(ctx); err != nil {
		return false, errors.Join(err, d.unhide(context.WithoutCancel(ctx)))
	}
	defer d.unlockExclusive()
	err = d.withDirLock(context.WithoutCancel(ctx), func() error {
		fsys := d.pool.host.FS
		if err := fsys.Remove(hidden); err != nil {
			return err
		}
		removed = true
		if err := fsys.SyncDir(d.dir); err != nil {
			return err
		}
		files, err := d.dbFiles()
		if err != nil || len(files) > 0 { // a new database was created meanwhile
			return err
		}
		return d.removeDir()
	})
	return removed, err
}

// unhide renames the hidden file back, or merges it with a database created meanwhile.
func (d *db) unhide(ctx context.Context) error {
	hidden, err := d.hiddenFile()
	if err != nil || hidden == "" {
		return err
	}
	taken := false
	err = d.withAllLocks(ctx, func() error {
		defer d.invalidate(ctx)
		files, err := d.dbFiles()
		if taken = len(files) > 0; err != nil || taken {
			return err
		}
		return d.install(hidden, strings.TrimSuffix(hidden, hiddenSuffix))
	})
	if err != nil || !taken {
		return err
	}
	rare.MadeWhileLeaving.Hit()
	x := d.newFile(hidden)
	_, err = checkFile(ctx, func(fn func(*broker.Tx) error) error { return x.Transact(ctx, false, fn) })
	x.Close()
	if broker.IsCorrupt(err) {
		err = d.quarantineHidden(hidden, err)
	} else {
		err = d.mergeWithHidden(ctx, hidden)
	}
	if errors.Is(err, fs.ErrNotExist) { // another process was faster
		return nil
	}
	return err
}

// quarantineHidden quarantines the hidden file and leaves the database beside it in place.
func (d *db) quarantineHidden(hidden string, reason error) error {
	if d.pool.cfg.KeepDamaged {
		return reason
	}
	fsys, device := d.pool.host.FS, broker.DeviceOf(d.file)
	target := path.Join(device, "quarantined", d.kind.Datadir, path.Base(d.dir)+"-"+uuid.New().String())
	if err := discardVoter(fsys, device, d.kind.Datadir, d.dir); err != nil {
		return err
	}
	if err := fsys.MkdirAll(target, 0o755); err != nil {
		return err
	}
	if err := fsys.Rename(hidden, path.Join(target, path.Base(hidden))); err != nil {
		_ = fsys.Remove(target) // the first error matters
		return err
	}
	d.pool.host.Log.Error("Quarantined database", "from", hidden, "to", target, "reason", reason.Error())
	d.pool.events.EmitQuarantine(event.Quarantine{Path: hidden, Reason: reason.Error()})
	return nil
}

// mergeWithHidden merges the hidden file with the database that was created meanwhile. The
// hidden file is left untouched until the result is durable, since it may be the only copy of
// its rows.
func (d *db) mergeWithHidden(ctx context.Context, hidden string) error {
	var sharding error
	var visible, info *broker.ReplicationInfo
	err := d.view(ctx, func(t *broker.Tx) (err error) {
		sharding = t.CheckUnsharded()
		visible, err = t.ReplicationInfo()
		return err
	})
	if err != nil {
		return err
	}
	x := d.newFile(hidden)
	err = x.Transact(ctx, false, func(t *broker.Tx) (err error) { info, err = t.ReplicationInfo(); return err })
	x.Close()
	switch {
	case err != nil:
	case swift.Is(sharding, swift.Conflict), info.DeleteTimestamp > info.PutTimestamp && info.Count == 0, hasBetterPolicy(visible, info):
		err = d.mergeHiddenRows(ctx, hidden)
	default:
		// The database's policy may still win once its rows are counted, or it may have begun to shard.
		if err = d.mergeIntoHiddenCopy(ctx, hidden, info.ID); swift.Is(err, swift.Conflict) {
			err = d.mergeHiddenRows(ctx, hidden)
		}
	}
	if err != nil {
		return err
	}
	fsys := d.pool.host.FS
	if err := fsys.Remove(hidden); err != nil {
		return err
	}
	return fsys.SyncDir(d.dir)
}

// hasBetterPolicy reports whether a is a container whose storage policy would replace that of b in replication.
func hasBetterPolicy(a, b *broker.ReplicationInfo) bool {
	return a.ContainerReplication != nil && a.Policy != b.Policy && broker.ComparePolicy(a.PolicyState(), b.PolicyState()) < 0
}

// mergeHiddenRows merges the hidden file into the database, row by row. The opposite direction
// is faster, but a container that is being sharded would lose its sharding progress, and one that
// has been created again would lose its storage policy.
func (d *db) mergeHiddenRows(ctx context.Context, hidden string) error {
	x, point := d.newFile(hidden), int64(-1)
	defer x.Close()
	for {
		var items []broker.Item
		err := x.Transact(ctx, false, func(t *broker.Tx) (err error) { items, err = t.ItemsSince(point, broker.MergeBatch); return err })
		if err != nil {
			return err
		}
		if err := d.update(ctx, func(t *broker.Tx) error { return t.MergeItems(items, "") }); err != nil {
			return err
		}
		if len(items) > 0 {
			point = items[len(items)-1].RowID
		}
		if len(items) < broker.MergeBatch {
			break
		}
	}
	return d.update(ctx, func(t *broker.Tx) error {
		return x.Transact(ctx, false, func(from *broker.Tx) error { return from.MergeInto(t, point) })
	})
}

// mergeIntoHiddenCopy merges the database into a copy of the hidden file, which then replaces
// it.
func (d *db) mergeIntoHiddenCopy(ctx context.Context, hidden, hiddenID string) (err error) {
	fsys, tmp := d.pool.host.FS, path.Join(d.dir, rand.Text()+".tmp")
	if err = d.copyFile(hidden, tmp); err == nil {
		_, err = d.mergeFrom(ctx, tmp, hiddenID)
	}
	if err != nil {
		_ = fsys.Remove(tmp) // the first error matters
	}
	return err
}

func (d *db) copyFile(from, to string) (err error) {
	src, err := d.pool.host.FS.OpenFile(from, host.ReadOnly, 0)
	if err != nil {
		return err
	}
	defer src.Close() // opened read-only
	dst, err := d.pool.host.FS.OpenFile(to, host.ReadWrite|host.Create|host.Exclusive, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(dst, src)
	return errors.Join(err, dst.Sync(), dst.Close())
}
