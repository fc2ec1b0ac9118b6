package store

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"path"

	"apus/impl/assert"
	"apus/impl/db/broker"
	"apus/impl/host"
	"apus/impl/lib/pickle"
	"apus/impl/perturb"
	"apus/impl/rare"
)

// lockPerm is the mode of upstream's .lock, so that it does not matter which implementation
// creates the file.
const lockPerm = 0o755

func (d *db) pendingFile() string { return d.file + ".pending" }

// appender is a row update that waits to be appended in a batch.
type appender struct {
	record broker.Row
	done   chan error // of capacity 1
}

// put durably appends one row update. The first caller to get d.files appends the rows of all
// waiting callers.
func (d *db) put(ctx context.Context, r broker.Row) error {
	w := &appender{record: r, done: make(chan error, 1)}
	d.queue.Lock()
	d.queue.waiting = append(d.queue.waiting, w)
	d.queue.Unlock()
	select {
	case err := <-w.done:
		return err
	case d.files <- struct{}{}:
		d.appendWaiting()
		d.files.unlock()
		return <-w.done
	case <-ctx.Done():
		d.dequeue(w)
		return ctx.Err()
	}
}

// dequeue removes w from the queue, unless it is already being appended.
func (d *db) dequeue(w *appender) {
	d.queue.Lock()
	defer d.queue.Unlock()
	for i, x := range d.queue.waiting {
		if x == w {
			d.queue.waiting = append(d.queue.waiting[:i:i], d.queue.waiting[i+1:]...)
			return
		}
	}
}

// appendWaiting appends all waiting rows. It works for several requests, so no single
// request's context can cancel it.
func (d *db) appendWaiting() {
	d.queue.Lock()
	batch := d.queue.waiting
	d.queue.waiting = nil
	d.queue.Unlock()
	if len(batch) == 0 {
		return
	}
	ctx := context.Background()
	appendBatch := func() error { return d.appendLocked(ctx, batch) }
	err := d.catch(func() error { return d.withSharedDirLock(appendBatch) })
	for _, w := range batch {
		w.done <- err
	}
}

func (d *db) appendLocked(ctx context.Context, batch []*appender) error {
	fsys := d.pool.host.FS
	files, err := d.dbFiles()
	if err != nil {
		return err
	}
	if len(files) == 0 {
		return fs.ErrNotExist
	}
	f, err := d.openPending()
	if err != nil {
		return err
	}
	defer f.Close() // the data is synced below
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if info.Size() > perturb.Choose(perturb.AppendMerges, d.pool.caps.stop, -1) && !d.mergeHoldsLock {
		records := make([]broker.Row, len(batch))
		for i, w := range batch {
			records[i] = w.record
		}
		return d.mergeLocked(ctx, records, nil)
	}
	if info.Size() > d.pool.caps.limit {
		return broker.Unavailable(d.file, fmt.Errorf("%d bytes in %s are waiting for a slow merge", info.Size(), d.pendingFile()))
	}
	var buf []byte
	for _, w := range batch {
		buf = d.encodeRow(buf, w.record)
	}
	buf = append(buf, ':') // an append torn by a crash must not run into the last entry
	if _, err = f.Write(buf); err == nil {
		err = f.Sync()
	}
	if err != nil {
		_ = f.Truncate(info.Size()) // best effort: a failed append may persist without breaking a guarantee
		return err
	}
	if !d.pendingEntry.isCurrent() {
		if err := d.pendingEntry.sync(fsys, d.pendingFile()); err != nil {
			return err
		}
	}
	if info.Size() > d.mergeThreshold() {
		d.startBackgroundMerge()
	}
	return nil
}

// lockName is the file whose lock guards a database's directory against other processes.
const lockName = ".lock"

// withDirLock runs fn while this process holds .lock. The caller holds d.files.
func (d *db) withDirLock(ctx context.Context, fn func() error) error {
	if err := assert.Check(!d.dirLocked.Load(), "a process never waits for a directory lock that it holds"); err != nil {
		return err
	}
	f, err := d.lockDir(ctx)
	if err != nil {
		return err
	}
	defer f.Close() // frees the lock
	d.dirLocked.Store(true)
	defer d.dirLocked.Store(false)
	return fn()
}

// withSharedDirLock is like withDirLock, but uses the lock of a background merge if there is one.
func (d *db) withSharedDirLock(fn func() error) error {
	if d.mergeHoldsLock {
		return fn()
	}
	return d.withDirLock(context.Background(), fn)
}

func (d *db) lockDir(ctx context.Context) (host.File, error) {
	name := path.Join(d.dir, lockName)
	defer d.blocked.Store(false)
	f, err := host.AwaitLock(ctx, d.pool.cfg.LockTimeout, func() (host.File, error) {
		f, err := host.TryLockFile(d.pool.host.FS, name, host.ReadWrite|host.Create, lockPerm)
		if errors.Is(err, host.ErrWouldBlock) {
			rare.DatabaseLocked.Hit()
			d.blocked.Store(true)
		}
		return f, err
	})
	switch {
	case errors.Is(err, host.ErrWouldBlock):
		return nil, broker.Unavailable(d.file, fmt.Errorf("another process has held %s for %v", name, d.pool.cfg.LockTimeout))
	case err != nil && errors.Is(err, ctx.Err()):
		return nil, broker.Unavailable(d.file, err)
	}
	return f, err
}

// mergeLocked merges the pending file, the logged rows and more, runs fn, and commits it all
// in one transaction. It then empties the pending file.
func (d *db) mergeLocked(ctx context.Context, more []broker.Row, fn func(*broker.Tx) error) error {
	return d.mergeRest(ctx, 0, more, fn)
}

// mergeRest is like mergeLocked, when the first done bytes of the pending file are already
// merged.
func (d *db) mergeRest(ctx context.Context, done int64, more []broker.Row, fn func(*broker.Tx) error) error {
	if err := assert.Check(!d.mergeHoldsLock, "only one merge at a time reads the pending file"); err != nil {
		return err
	}
	logged, size := d.takeLogged(), int64(0)
	defer d.returnLogged()
	err := d.transact(ctx, true, func(t *broker.Tx) error {
		merge := func(rows []broker.Row) error { return d.kind.Merge(t, rows) }
		items, end, err := d.readPending(done, merge)
		if size = end; err != nil {
			return err
		}
		for _, r := range logged {
			items = append(items, r.record)
		}
		items = append(items, more...)
		if len(items) > 0 || size > 0 { // their only other copy is about to be removed
			t.RequireDurable()
		}
		if len(items) > 0 {
			if err := merge(items); err != nil {
				return err
			}
		}
		if fn == nil {
			return nil
		}
		return fn(t)
	})
	if err != nil {
		rare.MergeFailed.Hit()
		return d.quarantineIfDamaged(err)
	}
	d.doneLogged()
	d.writebackFailed.Store(false)
	if size == 0 {
		return nil
	}
	return d.emptyPending()
}

// parsePending returns the valid entries, and reports whether all were valid. An entry torn by
// a crash was never acknowledged.
func (d *db) parsePending(text []byte) (items []broker.Row, all bool) {
	items, invalid := d.parseEntries(text)
	for _, err := range invalid {
		rare.PendingTorn.Hit()
		d.pool.host.Log.Warn("Invalid pending entry skipped", "file", d.pendingFile(), "error", err.Error())
	}
	return items, len(invalid) == 0
}

// parseEntries returns the valid entries, and the errors of the others.
func (d *db) parseEntries(text []byte) (items []broker.Row, invalid []error) {
	for entry := range bytes.SplitSeq(text, []byte{':'}) {
		if len(entry) == 0 {
			continue
		}
		r, err := d.parseEntry(entry)
		if err != nil {
			invalid = append(invalid, err)
			continue
		}
		items = append(items, r)
	}
	return items, invalid
}

func (d *db) parseEntry(entry []byte) (broker.Row, error) {
	raw := make([]byte, base64.StdEncoding.DecodedLen(len(entry)))
	n, err := base64.StdEncoding.Decode(raw, entry)
	if err != nil {
		return nil, err
	}
	v, err := pickle.Decode(raw[:n])
	if err != nil {
		return nil, err
	}
	tuple, ok := v.(pickle.Tuple)
	if !ok {
		return nil, fmt.Errorf("is a %T, not a tuple", v)
	}
	fields := make([]any, len(tuple))
	for i, f := range tuple {
		if fields[i], err = plainField(f); err != nil {
			return nil, err
		}
	}
	return d.kind.Parse(fields)
}

// plainField converts a pickled scalar to a string, an int64 or nil.
func plainField(v any) (any, error) {
	switch v := v.(type) {
	case nil, string, int64:
		return v, nil
	case pickle.Bytes:
		return string(v), nil
	case bool:
		if v {
			return int64(1), nil
		}
		return int64(0), nil
	}
	return nil, fmt.Errorf("holds a %T", v)
}

// appendEntry appends one entry of the pending file.
func appendEntry(buf []byte, fields []any) []byte {
	text, err := pickle.Encode(pickle.Tuple(fields), 2)
	if err != nil {
		panic("store: cannot encode a pending entry: " + err.Error())
	}
	return base64.StdEncoding.AppendEncode(append(buf, ':'), text)
}
