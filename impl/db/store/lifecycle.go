package store

import (
	"context"
	"errors"
	"io/fs"
	"path"

	"apus/impl/db/broker"
	"apus/impl/host"
	"apus/impl/swift"
)

func (d *db) reclaim(ctx context.Context, age, syncAge swift.Timestamp) (Reclaimed, error) {
	var r Reclaimed
	rowAge, err := d.replayHorizon(age)
	if err != nil {
		return r, err
	}
	marker := ""
	for done := false; !done && err == nil; {
		err = d.update(ctx, func(t *broker.Tx) error {
			next, n, err := t.ReclaimRows(marker, rowAge)
			marker, done = next, next == ""
			if r.Rows += n; done && err == nil {
				r.Remaining, err = t.ReclaimOther(age, syncAge)
			}
			return err
		})
	}
	return r, err
}

// replayHorizon returns the earlier of age and the timestamp of the oldest live row that any process has
// in its write-ahead log. Replay would restore that row if the tombstone that supersedes it were reclaimed.
func (d *db) replayHorizon(age swift.Timestamp) (swift.Timestamp, error) {
	if d.device == nil {
		return age, nil
	}
	err := d.device.index.Find(d.file, func(_ string, record []byte) {
		_, text, _ := cutRecord(record) // every indexed record is well-formed
		rows, _ := d.parsePending(text) // replay skips the same entries
		for _, row := range rows {
			if o, ok := row.(*broker.Object); ok && !o.Deleted {
				if at, _, _, err := o.Times(); err == nil && at.Before(age) {
					age = at
				}
			}
		}
	})
	return age, err
}

// databaseOf returns the database file that a log record writes to.
func (d *device) databaseOf(record []byte) string {
	name, _, err := cutRecord(record)
	if err != nil {
		return ""
	}
	return broker.BaseFile(path.Join(d.path, name))
}

// removeIfReclaimed hides the database first, because other processes may have acknowledged a
// row that is only in their log. A container that is being sharded has two files, which are
// removed together without hiding.
func (d *db) removeIfReclaimed(ctx context.Context, before swift.Timestamp) (bool, error) {
	removable := func(t *broker.Tx) (bool, error) {
		ok, err := t.Reclaimable(before)
		if err != nil || !ok {
			return false, err
		}
		return t.Reported()
	}
	files, err := d.dbFiles()
	if err != nil {
		return false, err
	}
	if len(files) > 1 {
		return d.removeFilesIf(ctx, removable)
	}
	return d.removeTwoPhase(ctx, removable, func(info *broker.ReplicationInfo) bool { return checkReclaimed(info, before) == nil })
}

func (d *db) removeFilesIf(ctx context.Context, removable func(*broker.Tx) (bool, error)) (removed bool, err error) {
	err = d.withAllLocks(ctx, func() error {
		ok := false
		err := d.mergeLocked(ctx, nil, func(t *broker.Tx) (err error) { ok, err = removable(t); return err })
		if err == nil && ok {
			removed, err = true, d.removeLocked(ctx)
		}
		return err
	})
	return removed && err == nil, err
}

// lockAndRemove removes the database. An empty pending file that survives it after a power failure
// does not harm one created later.
func (d *db) lockAndRemove(ctx context.Context) error {
	return d.withRowsMerged(ctx, func() error { return d.removeLocked(ctx) })
}

// removeLocked removes the directory and its empty parents. It removes the database before its
// auxiliary files, and the newest file of a sharded container last, since an older file left
// alone would become the current one. The caller holds d.files and .lock, and has merged the
// pending file.
func (d *db) removeLocked(ctx context.Context) error {
	if err := d.checkNoneHidden(); err != nil {
		return err
	}
	if err := d.sql.lock(ctx); err != nil {
		return err
	}
	d.closeFile()
	d.sql.unlock()
	d.forgetEntries()
	fsys := d.pool.host.FS
	files, err := d.dbFiles()
	if err != nil {
		return err
	}
	for _, f := range files {
		if err := fsys.Remove(f); err != nil {
			return err
		}
		if err := fsys.SyncDir(d.dir); err != nil {
			return err
		}
	}
	return d.removeDir()
}

// removeDir removes the remaining files once the removal of the database files is durable, and
// then the directories that are empty.
func (d *db) removeDir() error {
	if err := d.checkLocked(); err != nil {
		return err
	}
	fsys := d.pool.host.FS
	entries, err := fsys.ReadDir(d.dir)
	if err != nil {
		return err
	}
	var names []string
	for _, e := range entries {
		if e.Name() != lockName {
			names = append(names, e.Name())
		}
	}
	// Once the lock file is gone, another process can create a database and acknowledge rows in its pending file.
	for _, name := range append(names, lockName) {
		if err := fsys.Remove(path.Join(d.dir, name)); err != nil && !notExist(err) {
			return err
		}
	}
	suffix := path.Dir(d.dir)
	for _, dir := range []string{d.dir, suffix, path.Dir(suffix)} {
		if err := fsys.Remove(dir); err != nil {
			if dir == d.dir && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, host.ErrNotEmpty) {
				return err
			}
			break // it holds other databases
		}
	}
	return nil
}
