package store

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"

	"apus/impl/db/broker"
	"apus/impl/host"
	"apus/impl/perturb"
)

// pendingCaps holds size thresholds of the pending file, in bytes.
type pendingCaps struct {
	merge   int64 // above it a background merge starts
	backlog int64 // a larger backlog is merged with appends blocked
	stop    int64 // above it appends wait for a merge, and fail if it does
	limit   int64 // above it appends fail even during a background merge
	batch   int64 // the file is read in batches of about this size
	rounds  int   // maximum background merges before the file is emptied
}

// defaultCaps returns thresholds that start a merge at the same size as upstream.
func defaultCaps() pendingCaps {
	return pendingCaps{merge: 128 << 10, backlog: 512 << 10, stop: 1 << 20, limit: 16 << 20, batch: 2 << 20, rounds: 8}
}

// mergeThreshold returns the size of the pending file above which it is merged in the background.
func (d *db) mergeThreshold() int64 {
	return perturb.Choose(perturb.EarlyBackgroundMerge, d.pool.caps.merge, 0)
}

// lockExclusive takes d.merging and d.files, in order to merge or replace files with appends
// blocked. A background merge yields to it.
func (d *db) lockExclusive(ctx context.Context) error {
	d.mergeWaiters.Add(1)
	err := d.merging.lock(ctx)
	d.mergeWaiters.Add(-1)
	if err != nil {
		return err
	}
	if err = d.files.lock(ctx); err != nil {
		d.merging.unlock()
	}
	return err
}

func (d *db) unlockExclusive() {
	d.files.unlock()
	d.merging.unlock()
}

// startBackgroundMerge starts a merge that does not block appends, unless one is running. The
// caller holds d.files and has d pinned.
func (d *db) startBackgroundMerge() {
	if d.mergeStarted {
		return
	}
	d.mergeStarted = true
	d.pool.retain(d)
	go func() {
		defer d.pool.release(d)
		ctx := context.Background() // not tied to any one request
		err := d.catch(func() error { return d.backgroundMerge(ctx) })
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			d.pool.host.Log.Warn("Pending rows could not be merged; they stay pending", "file", d.pendingFile(), "error", err.Error())
		}
	}()
}

// backgroundMerge merges the pending file while rows are appended to it. It keeps .lock, and
// leaves merged rows in the file, until all rows are merged and the file is emptied. After a
// crash the entire file is merged again in order, which is harmless because no row is replayed
// without the later ones.
func (d *db) backgroundMerge(ctx context.Context) error {
	if err := d.merging.lock(ctx); err != nil {
		return err
	}
	defer d.merging.unlock()
	if err := d.files.lock(ctx); err != nil {
		return err
	}
	defer func() {
		d.mergeStarted = false
		d.files.unlock()
	}()
	return d.withDirLock(ctx, func() error {
		done := int64(0)
		for range d.pool.caps.rounds {
			records, end, err := d.readPending(done, refuseBatch)
			if errors.Is(err, errTooManyRows) {
				break
			}
			if err != nil {
				return err
			}
			if d.mergeWaiters.Load() > 0 || end-done <= d.mergeThreshold()/2 || end-done > d.pool.caps.backlog {
				break
			}
			if err := d.mergeBesideAppends(ctx, records); err != nil {
				return d.quarantineIfDamaged(err)
			}
			done = end
		}
		return d.mergeRest(ctx, done, nil, nil)
	})
}

// mergeBesideAppends merges rows without blocking appends. The caller holds d.files and .lock.
func (d *db) mergeBesideAppends(ctx context.Context, rows []broker.Row) error {
	d.mergeHoldsLock = true
	d.files.unlock()
	defer func() {
		d.files <- struct{}{}
		d.mergeHoldsLock = false
	}()
	return d.transact(ctx, true, func(t *broker.Tx) error { return d.kind.Merge(t, rows) })
}

// readPending reads the entries from an offset on. The file may have any size, so it passes each
// full batch to flush, and returns only the rest. A missing pending file is not an error. If
// writeback has failed, the page cache may have dropped rows, so it also reads the write-ahead
// log, which has them until they are merged or it is checkpointed. Callers that
// race with appends and merges use peekPending.
func (d *db) readPending(from int64, flush func([]broker.Row) error) (rest []broker.Row, end int64, err error) {
	f, err := d.openPendingToRead()
	if err != nil {
		return nil, 0, err
	}
	if f == nil {
		return nil, from, nil
	}
	defer f.Close()
	for end = from; ; {
		text, last, err := readBatch(f, end, d.pool.caps.batch)
		if err != nil {
			return nil, 0, err
		}
		end += int64(len(text))
		rows, all := d.parsePending(text)
		if !all || f.Settled() != nil { // the kernel reports the error only once
			d.writebackFailed.Store(true)
		}
		if last {
			rest = rows
			break
		}
		if err := flush(rows); err != nil {
			return nil, 0, err
		}
	}
	if d.writebackFailed.Load() {
		logged, _ := d.readLogRows(d.pool.caps.stop) // the rest is replayed at the next checkpoint
		rest = append(logged, rest...)
	}
	return rest, end, nil
}

// readBatch returns the whole entries among the size bytes at an offset, and whether the file ends
// with them. No valid entry is as long as a batch.
func readBatch(f host.File, at, size int64) (text []byte, last bool, err error) {
	text, err = io.ReadAll(io.NewSectionReader(f, at, size))
	last = int64(len(text)) < size
	if i := bytes.LastIndexByte(text, ':'); !last && i > 0 {
		text = text[:i]
	}
	return text, last, err
}

// refuseBatch is the flush function of callers that need at most one batch of pending rows.
func refuseBatch([]broker.Row) error { return errTooManyRows }

func (d *db) quarantineIfDamaged(err error) error {
	if broker.IsDamage(err) {
		return d.quarantine(err)
	}
	return err
}

// emptyPending durably truncates the pending file once all of it is merged. Entries that
// reappeared after later ones were merged could revert an account's counts.
func (d *db) emptyPending() error {
	if err := d.checkLocked(); err != nil {
		return err
	}
	f, err := d.pool.host.FS.OpenFile(d.pendingFile(), host.ReadWrite, 0)
	if err != nil {
		return err
	}
	defer f.Close() // the data is synced below
	if err := f.Truncate(0); err != nil {
		return err
	}
	d.pendingSize.Store(0)
	return f.Sync()
}
