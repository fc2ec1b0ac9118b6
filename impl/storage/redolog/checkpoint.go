package redolog

import (
	"errors"
	"io/fs"
	"path"
	"time"

	"apus/impl/assert"
	"apus/impl/host"
	"apus/impl/rare"
)

// touchLocked records an append and schedules a checkpoint.
func (w *Writer) touchLocked() {
	w.mu.last = host.StartStopwatch()
	if !w.mu.busy {
		w.mu.busy, w.mu.first = true, w.mu.last
		w.armLocked(w.cfg.Idle)
	}
}

// armLocked schedules onTimer to run after d.
func (w *Writer) armLocked(d time.Duration) {
	if w.mu.timer == nil {
		w.mu.timer = time.AfterFunc(d, w.onTimer)
	} else {
		w.mu.timer.Reset(d)
	}
}

// onTimer runs a checkpoint if one is due, and otherwise reschedules itself.
func (w *Writer) onTimer() {
	if w.due() {
		_ = w.checkpoint() // the devices have been notified
	}
}

func (w *Writer) due() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	wait := min(w.cfg.Idle-w.mu.last.Elapsed(), w.cfg.MaxAge-w.mu.first.Elapsed())
	if w.mu.full || wait <= 0 {
		return true
	}
	w.armLocked(wait)
	return false
}

// checkpoint makes the logged writes durable and removes their records. Records appended
// concurrently are kept.
func (w *Writer) checkpoint() error {
	w.checkpointLock <- struct{}{}
	defer func() { <-w.checkpointLock }()
	done := w.sealAll()
	err := waitApplied(done)
	for len(done) > 0 && err == nil {
		if err = done[0].sync(); err == nil {
			err = done[0].remove()
		}
		if err == nil {
			w.popSealed(done[0])
			done[0].close()
			done = done[1:]
		}
	}
	if err != nil {
		w.abandon(done, err)
	}
	return err
}

// errNeedsReplay means that a logged write was not applied.
var errNeedsReplay = errors.New("a logged write was not applied and must be replayed")

// waitApplied returns once the writes of all records in the segments have been applied.
func waitApplied(done []*segment) (err error) {
	for _, s := range done {
		for _, k := range s.links {
			k.log.device.FinishWrites()
		}
		s.unapplied.Wait()
		if s.needsReplay.Load() {
			err = errNeedsReplay
		}
	}
	return err
}

// abandon leaves segments for Log.Ready to replay. Their writes may be lost even though they
// are readable, and a second sync would not report that.
func (w *Writer) abandon(left []*segment, err error) {
	rare.LogUnsettled.Hit()
	for _, s := range left {
		w.popSealed(s)
		_ = s.file.Close() // releases the lock, which would block the replay
	}
	for _, s := range left {
		for _, k := range s.links {
			k.log.recovery.invalidate()
		}
		s.detach() // not earlier, or the log would appear checkpointed
	}
	for _, s := range left {
		for _, k := range s.links {
			k.log.device.CheckpointFailed(err)
		}
	}
}

// popSealed removes s, the oldest segment, from the checkpoint queue.
func (w *Writer) popSealed(s *segment) {
	w.writeLock <- struct{}{}
	assert.That(w.sealed[0] == s, "segments leave the log oldest first")
	w.sealed = w.sealed[1:]
	<-w.writeLock
}

// sealAll seals the current segment and returns all sealed segments.
func (w *Writer) sealAll() []*segment {
	w.writeLock <- struct{}{}
	defer func() { <-w.writeLock }()
	if w.current != nil {
		w.sealed = append(w.sealed, w.current)
		w.current = nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.mu.busy, w.mu.full = false, false
	if w.mu.timer != nil {
		w.mu.timer.Stop()
	}
	return w.sealed
}

// sync syncs the segment's file system. The segment was open before any of its writes, so the
// sync reports a writeback error in any of them.
func (s *segment) sync() error { return s.file.SyncAll() }

// remove durably removes the segment, so that a power cut never leaves records without their
// successors. A path that refers to another file, because something else was mounted there, is
// left alone, and the segment is truncated instead.
func (s *segment) remove() error {
	if err := assert.Check(s.entries.Load() == 0 && !s.needsReplay.Load(), "a segment is removed only once all its writes are applied"); err != nil {
		return err
	}
	hidden := false
	for _, k := range s.links {
		same, err := s.file.Is(k.name)
		if errors.Is(err, fs.ErrNotExist) || err == nil && !same {
			hidden = true
			continue
		}
		if err == nil {
			err = s.fs.Remove(k.name)
		}
		if err == nil {
			err = s.fs.SyncDir(path.Dir(k.name))
		}
		if err != nil {
			return err
		}
	}
	if !hidden {
		return nil
	}
	if err := s.file.Truncate(0); err != nil {
		return err
	}
	return s.file.Sync()
}
