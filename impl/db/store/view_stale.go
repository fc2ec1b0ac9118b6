package store

import (
	"context"
	"errors"
	"time"

	"apus/impl/db/broker"
	"apus/impl/host"
	"apus/impl/perturb"
	"apus/impl/rare"
	"apus/impl/swift"
)

// staleWait is how long ViewStale waits for current data while another process holds a lock.
const staleWait = 100 * time.Millisecond

// errLocked means that another process holds a lock.
var errLocked = errors.New("another process has the database locked")

// ViewStale is like View, but may return stale data instead of waiting for a lock or failing.
// Rows that cannot be merged now, because another process holds a lock or the disk rejects
// writes, are merged in memory. They are omitted if they are unreadable or too many. fn may be
// called again if a read fails because another process has changed the database.
func (c *Container) ViewStale(ctx context.Context, fn func(*broker.ContainerTx) error) error {
	return c.viewStale(ctx, 0, func(t *broker.Tx) error { return fn(t.Container()) })
}

// ViewStale is like View, but may return stale data; see [Container.ViewStale].
func (a *Account) ViewStale(ctx context.Context, fn func(*broker.AccountTx) error) error {
	return a.viewStale(ctx, 0, func(t *broker.Tx) error { return fn(t.Account()) })
}

// ViewLagging is like ViewStale, but may omit the rows of the last maxLag. Frequent calls therefore cause few merges.
func (c *Container) ViewLagging(ctx context.Context, maxLag time.Duration, fn func(*broker.ContainerTx) error) error {
	return c.viewStale(ctx, maxLag, func(t *broker.Tx) error { return fn(t.Container()) })
}

func (d *db) mergedWithin(maxLag time.Duration) bool {
	last := d.lastSharedMerge.Load()
	return last != nil && last.Elapsed() < maxLag
}

func (b *Database) viewStale(ctx context.Context, maxLag time.Duration, fn func(*broker.Tx) error) error {
	d, err := b.pool.acquire(b.kind, b.file)
	if d == nil {
		return err
	}
	defer b.pool.release(d)
	if err != nil || perturb.StaleViewInMemory.Taken() { // after an error, its rows in the write-ahead log cannot be replayed
		return wrap("ViewStale", b.file, d.readCommitted(ctx, fn))
	}
	return wrap("ViewStale", b.file, d.viewStale(ctx, maxLag, fn))
}

func (d *db) viewStale(ctx context.Context, maxLag time.Duration, fn func(*broker.Tx) error) error {
	unmerged, err := d.hasUnmerged()
	if err == nil && unmerged && !d.mergedWithin(maxLag) {
		err = d.awaitMerge(ctx)
	}
	if err == nil {
		err = d.lockUnlessBlocked(ctx, d.sql)
	}
	switch {
	case err == nil:
		err = d.viewAndUnlock(ctx, fn)
		if err != nil && broker.IsDamage(err) {
			return d.confirmDamage(ctx, err, fn)
		}
		if !broker.IsBusy(err) || ctx.Err() != nil {
			return err
		}
	case ctx.Err() != nil || notExist(err) || swift.Is(err, swift.Corrupt):
		return err
	}
	return d.readCommitted(ctx, fn)
}

// viewAndUnlock reads the current file without waiting long for another process, and releases d.sql.
func (d *db) viewAndUnlock(ctx context.Context, fn func(*broker.Tx) error) error {
	defer d.sql.unlock()
	return d.withCurrent(func() error { return d.current.ViewTimeout(ctx, staleWait, fn) })
}

// readCommitted reads the last committed state, plus unmerged rows, on a separate connection.
func (d *db) readCommitted(ctx context.Context, fn func(*broker.Tx) error) error {
	rare.ReadBeside.Hit()
	unmerged := d.unmergedRows()
	return d.readWith(ctx, unmerged[:min(len(unmerged), broker.MaxUnmerged)], fn)
}

// readWith reads the last committed state, with rows merged in memory.
func (d *db) readWith(ctx context.Context, unmerged []broker.Row, fn func(*broker.Tx) error) error {
	return d.readRetrying(func() ([]string, error) {
		files, err := d.dbFiles()
		if err != nil {
			return nil, err
		}
		file := d.file // opening it will report that it is missing
		if len(files) > 0 {
			file = files[len(files)-1]
		}
		x := d.newFile(file)
		x.Present, x.Unmerged = files, unmerged
		defer x.Close()
		return files, x.ViewCommitted(ctx, d.staleReaders, fn)
	})
}

// unmergedRows returns the rows that the database does not have yet, as far as they are
// readable. Rows move from memory and the write-ahead log to the pending file and then to the
// database, so reading in that order misses none. If there are too many to merge quickly, it
// returns none.
func (d *db) unmergedRows() []broker.Row {
	d.queue.Lock()
	waiting := make([]broker.Row, 0, len(d.queue.writing)+len(d.queue.logged))
	for _, rows := range [...][]loggedRow{d.queue.writing, d.queue.logged} {
		for _, r := range rows {
			waiting = append(waiting, r.record)
		}
	}
	d.queue.Unlock()
	waiting = append(waiting, d.unreplayedRows()...)
	info, err := d.pool.host.FS.Stat(d.pendingFile())
	if err != nil {
		return waiting
	}
	if info.Size() > d.pool.caps.stop {
		return nil
	}
	pending, err := d.peekPending()
	if err != nil {
		return waiting
	}
	return append(pending, waiting...)
}

// isBlocked reports whether this process is waiting for another process's lock.
func (d *db) isBlocked() bool { return d.blocked.Load() || d.current.IsBlocked() }

// lockUnlessBlocked takes s, or fails with errLocked if its holder is waiting for another
// process.
func (d *db) lockUnlessBlocked(ctx context.Context, s ctxMutex) error {
	for {
		select {
		case s <- struct{}{}:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(staleWait):
			if d.isBlocked() {
				return errLocked
			}
		}
	}
}

// sharedMerge is a merge that several readers wait for.
type sharedMerge struct {
	done chan struct{}
	err  error // valid once done is closed
}

// awaitMerge returns when all earlier rows are merged, or with an error if they cannot be
// merged now.
func (d *db) awaitMerge(ctx context.Context) error {
	c := d.nextMerge()
	for {
		select {
		case <-c.done:
			return c.err
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(staleWait):
			if d.isBlocked() {
				return errLocked
			}
		}
	}
}

// nextMerge returns the merge that has not begun yet, scheduling one if necessary. There is at
// most one, in addition to a running one.
func (d *db) nextMerge() *sharedMerge {
	d.queue.Lock()
	defer d.queue.Unlock()
	if d.queue.next != nil {
		return d.queue.next
	}
	c := &sharedMerge{done: make(chan struct{})}
	d.queue.next = c
	d.pool.retain(d)
	go func() {
		defer d.pool.release(d)
		defer close(c.done)
		ctx := context.Background() // not tied to any one request
		if c.err = d.lockExclusive(ctx); c.err != nil {
			return
		}
		defer d.unlockExclusive()
		d.queue.Lock()
		d.queue.next = nil // a later reader may have put a row that this merge misses
		d.queue.Unlock()
		begun := host.StartStopwatch()
		c.err = d.catch(func() error { return d.withDirLock(ctx, func() error { return d.mergeLocked(ctx, nil, nil) }) })
		if c.err == nil {
			d.lastSharedMerge.Store(&begun)
		}
	}()
	return c
}
