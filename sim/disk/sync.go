package disk

import (
	"cmp"
	"slices"
	"time"

	"apus/impl/host"
)

var _ host.Writeback = (*File)(nil)

// failWriteback records a failed writeback of pages lo up to hi of ino. Each file that is open
// on the inode or the disk reports the error once, at its next sync.
func (d *Disk) failWriteback(ino *inode, lo, hi int64, err error) {
	if !ino.lose(lo, hi) {
		return
	}
	ino.wbErr.set(err)
	d.wbErr.set(err)
	d.lossy[ino] = struct{}{}
}

// Sync implements host.File. After an error the dirty content is marked clean, so the next
// Sync succeeds, but a power cut loses the content.
func (f *File) Sync() error {
	c, v, err := f.begin(OpSync, "sync", 0, 0)
	if err != nil {
		return err
	}
	d := f.mt.d
	defer d.mu.Unlock()
	d.stats.Syncs++
	switch {
	case v.err != nil:
		d.failWriteback(f.ino, 0, maxPage, v.err)
	case !v.lie:
		f.ino.flush()
		delete(d.dirty, f.ino)
	}
	return c.fail(cmp.Or(d.report(&f.ino.wbErr, &f.fileErrMark), v.err))
}

// Settled implements host.File.
func (f *File) Settled() error {
	c, _, err := f.begin(OpStat, "settled", 0, 0)
	if err != nil {
		return err
	}
	defer f.mt.d.mu.Unlock()
	return c.fail(f.mt.d.report(&f.ino.wbErr, &f.fileErrMark))
}

// SyncAll implements host.File.
func (f *File) SyncAll() error {
	c, v, err := f.begin(OpSyncAll, "syncall", 0, 0)
	if err != nil {
		return err
	}
	defer f.mt.d.mu.Unlock()
	return f.mt.d.syncAll(c, v, &f.diskErrMark)
}

// SyncAll implements host.FS. It behaves like SyncAll on a newly opened file.
func (p *Process) SyncAll(name string) error {
	c, v, err := p.begin(OpSyncAll, "syncall", name)
	if err != nil {
		return err
	}
	d := c.mt.d
	defer d.mu.Unlock()
	if _, err := d.walk(c.rel); err != nil {
		return c.fail(err)
	}
	since := d.wbErr.sample()
	return d.syncAll(c, v, &since)
}

// syncAll performs an admitted SyncAll. After an error the dirty content is lost, as after a
// failed File.Sync; names stay pending. The disk must be locked.
func (d *Disk) syncAll(c *call, v verdict, since *mark) error {
	d.stats.Syncs++
	switch {
	case v.err != nil:
		for ino := range d.dirty {
			d.failWriteback(ino, 0, maxPage, v.err)
		}
	case !v.lie:
		for ino := range d.dirty {
			ino.flush()
		}
		clear(d.dirty)
		d.commitAll()
	}
	return c.fail(cmp.Or(d.report(&d.wbErr, since), v.err))
}

// report returns the writeback error that was recorded after since, if any, and advances since. The disk must be locked.
func (d *Disk) report(errors *errseq, since *mark) error {
	err := errors.checkAndAdvance(since)
	if err != nil {
		d.reported = new(host.StartStopwatch())
	}
	return err
}

// ReportedErrorWithin reports whether a call has returned a writeback error in the last period. That can happen
// long after the writeback has failed.
func (d *Disk) ReportedErrorWithin(period time.Duration) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.reported != nil && d.reported.Elapsed() <= period
}

// SyncDir implements host.FS. After an error the names are still pending.
func (p *Process) SyncDir(name string) error {
	c, v, err := p.begin(OpSyncDir, "syncdir", name)
	if err != nil {
		return err
	}
	d := c.mt.d
	defer d.mu.Unlock()
	ino, err := d.walkDir(c.rel)
	if err != nil {
		return c.fail(err)
	}
	d.stats.Syncs++
	if v.err != nil || v.lie {
		return c.fail(v.err)
	}
	d.commitDir(ino)
	return nil
}

// StartWriteback implements host.Writeback. It makes nothing durable, but content whose
// writeback fails is lost from now on.
func (f *File) StartWriteback(offset, length int64) {
	d := f.mt.d
	d.mu.Lock()
	defer d.mu.Unlock()
	c := &call{kind: OpWriteback, rel: f.rel, p: f.p, mt: f.mt, ino: f.ino, off: offset, n: length}
	if f.gone || f.p.exempt || d.alive(c) != nil {
		return
	}
	end := pagesOf(offset + length)
	if length == 0 {
		end = maxPage
	}
	if v := d.faults.evaluate(c); v.err != nil {
		d.failWriteback(f.ino, offset/pageSize, end, v.err)
	}
}

// writeBack performs the kernel's background writeback up to now: content older than
// Config.Writeback is written, or the write fails and the error is recorded. Attributes and
// sizes go through the file system's journal, so they survive a failed writeback of the
// content. The disk must be locked.
func (d *Disk) writeBack() {
	if d.cfg.Writeback == 0 || len(d.dirty) == 0 || d.dead {
		return
	}
	now := d.age()
	if now < d.due {
		return
	}
	var aged []*inode
	oldest := now
	for ino := range d.dirty {
		if ino.touched <= now-d.cfg.Writeback {
			aged = append(aged, ino)
		} else {
			oldest = min(oldest, ino.touched)
		}
	}
	d.due = oldest + d.cfg.Writeback
	slices.SortFunc(aged, func(a, b *inode) int { return cmp.Compare(a.id, b.id) }) // fixed order, because rules consume random numbers
	for _, ino := range aged {
		if ino.unwritten() {
			if v := d.faults.evaluate(&call{kind: OpWriteback, rel: ino.rel, ino: ino}); v.err != nil {
				d.failWriteback(ino, 0, maxPage, v.err)
			}
		}
		ino.flush()
		delete(d.dirty, ino)
	}
}

// SetWriteback replaces Config.Writeback from now on. A short age models the kernel under
// memory pressure.
func (d *Disk) SetWriteback(age time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.writeBack()
	d.commitAged()
	d.cfg.Writeback, d.due = age, 0
}

// DropCaches models the kernel under memory pressure. Content whose writeback failed reverts
// to what is on the medium, and the errors of files that are not open are discarded, reported
// or not. The disk's error counts as already reported to another program that synced the file
// system, so files opened later do not get it.
func (d *Disk) DropCaches() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.writeBack()
	d.wbErr.markReported()
	d.dropCaches()
}

func (d *Disk) dropCaches() {
	for ino := range d.lossy {
		ino.evict(0, maxPage)
		if ino.opens == 0 && !ino.unwritten() {
			ino.wbErr = errseq{}
			delete(d.lossy, ino)
		}
	}
}
