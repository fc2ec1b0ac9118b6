package store

import (
	"container/list"
	"context"
	"errors"
	"io/fs"
	"path"
	"slices"
	"sync"
	"sync/atomic"

	"apus/impl/db/broker"
	"apus/impl/host"
	"apus/impl/lib/panics"
)

// db is one database file in a Pool.
type db struct {
	pool *Pool
	kind *broker.Kind
	file string // …/<hash>/<hash>.db, without an epoch
	dir  string

	// The lock order is merging, files, sql. merging is held by every operation that merges or
	// replaces files, that is, all writes but appends. files guards the pending file and this
	// process's use of .lock.
	merging        ctxMutex
	mergeWaiters   atomic.Int32 // goroutines waiting for merging
	files          ctxMutex
	pendingEntry   syncedEntry // the pending file
	mergeHoldsLock bool        // a background merge holds .lock on behalf of appends too
	mergeStarted   bool        // a background merge is scheduled or running
	// blocked is set while this process waits for another process's .lock.
	blocked atomic.Bool
	// dirLocked is set while this process holds .lock.
	dirLocked atomic.Bool
	queue     struct {
		sync.Mutex
		waiting []*appender
		logged  []loggedRow // not yet written to the files
		writing []loggedRow // being written by the holder of files
		next    *sharedMerge
	}
	lastSharedMerge atomic.Pointer[host.Stopwatch] // since the start of the last successful one

	device       *device     // nil if the database does not use a log
	dbEntry      syncedEntry // a file of the database
	syncingEntry ctxMutex    // held to sync dbEntry, so that concurrent rows do so once
	// pendingSize is the size of the pending file after logged rows were last appended.
	pendingSize atomic.Int64
	// mergedLog holds the redolog.Cursor up to which MergeLogged has merged the rows.
	mergedLog atomic.Value
	// receiving is set while a received file is merged regardless of its request.
	receiving atomic.Bool
	// writebackFailed is set if the pending file may lack rows because a disk write failed.
	writebackFailed atomic.Bool

	// sql guards current, the file of the newest epoch, including its list of existing files.
	sql          ctxMutex
	current      *broker.File
	staleReaders chan struct{} // semaphore for stale reads on their own connections

	// Guarded by the Pool.
	refs int
	age  int
	idle *list.Element
}

// maxStaleReaders limits concurrent reads of a database that another process has locked. Each
// takes up to 10 MB, and more would not be faster.
const maxStaleReaders = 8

func newDB(p *Pool, k *broker.Kind, file string) *db {
	return &db{
		pool: p, kind: k, file: file, dir: path.Dir(file), current: p.sqlite.File(k, file, file),
		merging: newCtxMutex(), files: newCtxMutex(), sql: newCtxMutex(), syncingEntry: newCtxMutex(),
		staleReaders: make(chan struct{}, maxStaleReaders),
	}
}

// newFile returns a separate handle for a file of d, for reading it or for building it before
// it is renamed into place.
func (d *db) newFile(file string) *broker.File { return d.pool.sqlite.File(d.kind, d.file, file) }

// isCold reports whether the unused d caches nothing that would help the next user. That is
// true of a database that does not exist, so repeated requests for one do not keep the pool
// busy.
func (d *db) isCold() bool {
	return !d.current.IsOpen() && !d.pendingEntry.isSet() && !d.dbEntry.isSet()
}

// forgetEntries closes the files that d keeps open to recognize them.
func (d *db) forgetEntries() {
	d.pendingEntry.set(nil)
	d.dbEntry.set(nil)
}

// catch turns a panic in background work on d into an error.
func (d *db) catch(work func() error) error {
	return panics.Catch(d.pool.host.Log, "background work on a database", work, "file", d.file)
}

// closeFile closes the current file. The caller holds d.sql or has the only reference to d.
func (d *db) closeFile() { d.current.Close() }

// transact runs a transaction on the current file.
func (d *db) transact(ctx context.Context, write bool, fn func(*broker.Tx) error) error {
	if err := d.sql.lock(ctx); err != nil {
		return err
	}
	defer d.sql.unlock()
	return d.transactHeld(ctx, write, fn)
}

// transactHeld is like transact, for callers that hold d.sql.
func (d *db) transactHeld(ctx context.Context, write bool, fn func(*broker.Tx) error) error {
	if !write {
		return d.withCurrent(func() error { return d.current.Transact(ctx, false, fn) })
	}
	if err := d.checkLocked(); err != nil {
		return err
	}
	if err := d.selectFile(); err != nil {
		return err
	}
	committing := false
	err := d.current.Transact(ctx, true, func(t *broker.Tx) error {
		err := fn(t)
		committing = err == nil
		return err
	})
	if err != nil && committing {
		d.pool.unsynced.Store(d.dir, true)
	}
	return err
}

// syncFailedWrites makes durable what a failed commit or rename of this process has left visible.
func (d *db) syncFailedWrites(ctx context.Context) error {
	if _, ok := d.pool.unsynced.Load(d.dir); !ok {
		return nil
	}
	if err := d.lockExclusive(ctx); err != nil {
		return err
	}
	defer d.unlockExclusive()
	if _, ok := d.pool.unsynced.Load(d.dir); !ok { // the write was still in progress, and has succeeded
		return nil
	}
	err := d.syncDir()
	if notExist(err) { // the database has been removed or quarantined since
		d.pool.unsynced.Delete(d.dir)
		return nil
	}
	return err
}

// syncDir makes the entries of d.dir durable. The caller holds d.merging.
func (d *db) syncDir() error {
	err := d.pool.host.FS.SyncDir(d.dir)
	if err == nil {
		d.pool.unsynced.Delete(d.dir)
	}
	return err
}

// renameDurably moves a synced file into d.dir. The caller holds d.merging.
func (d *db) renameDurably(tmp, name string) error {
	if err := d.checkLocked(); err != nil {
		return err
	}
	d.pool.unsynced.Store(d.dir, true) // first, because readers see the file at once
	if err := d.pool.host.FS.Rename(tmp, name); err != nil {
		return err
	}
	return d.syncDir()
}

// withCurrent points d.current at the newest file and runs fn, which reads it. The caller holds d.sql.
func (d *db) withCurrent(fn func() error) error {
	return d.readRetrying(func() ([]string, error) {
		if err := d.selectFile(); err != nil {
			return nil, err
		}
		return d.current.Present, fn()
	})
}

// view runs fn in a read transaction, after merging all acknowledged rows.
func (d *db) view(ctx context.Context, fn func(*broker.Tx) error) error {
	unmerged, err := d.statUnmerged()
	if notExist(err) {
		unmerged, err = d.listsPending()
	}
	if err != nil {
		return err
	}
	if unmerged {
		if err := d.update(ctx, nil); err != nil {
			return err
		}
	}
	err = d.transact(ctx, false, fn)
	if err != nil && broker.IsDamage(err) {
		return d.confirmDamage(ctx, err, fn)
	}
	return err
}

// hasUnmerged reports whether there are logged or pending rows.
func (d *db) hasUnmerged() (bool, error) {
	unmerged, err := d.statUnmerged()
	if notExist(err) {
		return false, nil
	}
	return unmerged, err
}

// statUnmerged is like hasUnmerged, but returns the error if it finds no pending file.
func (d *db) statUnmerged() (bool, error) {
	if d.loggedRows() > 0 { // checked first, since rows move from there to the pending file
		return true, nil
	}
	info, err := d.pool.host.FS.Stat(d.pendingFile())
	return err == nil && info.Size() > 0, err
}

// listsPending reports whether the database's directory has a pending file. Unlike a missing file, the listing cannot
// mean that the device was unmounted for a moment, after which the database would be read without its pending rows.
func (d *db) listsPending() (bool, error) {
	entries, err := d.pool.host.FS.ReadDir(d.dir)
	name := path.Base(d.pendingFile())
	return slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() == name }), err
}

// openPendingToRead opens the pending file for reading. It returns nil if the database's directory has none.
func (d *db) openPendingToRead() (host.File, error) {
	f, err := d.pool.host.FS.OpenFile(d.pendingFile(), host.ReadOnly, 0)
	if !errors.Is(err, fs.ErrNotExist) {
		return f, err
	}
	if listed, err := d.listsPending(); !listed {
		return nil, err
	}
	return d.pool.host.FS.OpenFile(d.pendingFile(), host.ReadOnly, 0)
}

// withAllLocks runs fn with all writers blocked, in this process and in others.
func (d *db) withAllLocks(ctx context.Context, fn func() error) error {
	if err := d.lockExclusive(ctx); err != nil {
		return err
	}
	defer d.unlockExclusive()
	return d.withDirLock(ctx, fn)
}

// update merges the pending rows and runs fn in the same transaction.
func (d *db) update(ctx context.Context, fn func(*broker.Tx) error) error {
	return d.withAllLocks(ctx, func() error { return d.mergeLocked(ctx, nil, fn) })
}

// withRowsMerged runs fn with all acknowledged rows merged and other writers blocked.
func (d *db) withRowsMerged(ctx context.Context, fn func() error) error {
	return d.withAllLocks(ctx, func() error {
		if err := d.mergeLocked(ctx, nil, nil); err != nil {
			return err
		}
		return fn()
	})
}
