package redolog

import (
	"errors"
	"io/fs"
	"path"
	"sync"
	"time"

	"apus/impl/assert"
	"apus/impl/host"
	"apus/impl/perturb"
)

// A failed replay is retried in the background with exponential backoff.
const (
	minRetryDelay = time.Second
	maxRetryDelay = 30 * time.Second
	// maxUnavailableDelay replaces maxRetryDelay while the failure makes the entire device unavailable.
	maxUnavailableDelay = 10 * time.Second
)

// rescanInterval is how long the result of a scan of the log stays valid. The directory's
// modification time reveals neither the death of a writing process nor two nearly simultaneous
// changes.
const rescanInterval = 10 * time.Second

// ReplayObserver is implemented by a Device that keeps state about records whose replay has failed.
type ReplayObserver interface {
	// ReplayComplete is called when a scan leaves no records to replay, whichever process replayed them.
	ReplayComplete()
}

// recovery tracks the records that a Log must replay.
type recovery struct {
	replayLock chan struct{} // held during a replay

	mu struct {
		sync.Mutex
		scanned    bool           // the following fields are valid
		changed    time.Time      // the directory's modification time; zero if it does not exist
		at         host.Stopwatch // time since the scan
		err        error          // why the device must not be used
		pending    map[string][]string
		generation int // incremented whenever more records may need a replay

		timer   *time.Timer // runs while a replay is failing
		pause   time.Duration
		failing bool // a replay is failing, and the device has been notified
	}
}

// Ready replays the log as far as possible if its writers have died, a checkpoint has failed,
// or the device was remounted and lost its unsynced data. Call it before every use of the
// device. It usually costs only two cheap checks of the log, so the death of another process
// may go unnoticed for some seconds.
//
// Records that cannot be replayed, as on a full or read-only device, are retried in the
// background and block nothing: Ready returns nil, and PendingFiles lists their files. An
// error means that even the affected files are unknown, and the device must not be used.
func (l *Log) Ready() error {
	if perturb.LogRescan.Taken() {
		return l.Recover()
	}
	if known, err := l.upToDate(); known {
		return err
	}
	l.recovery.replayLock <- struct{}{}
	defer func() { <-l.recovery.replayLock }()
	if known, err := l.upToDate(); known { // another goroutine has just replayed the log
		return err
	}
	return l.recover()
}

// Recover is like Ready, but immediately retries records whose replay has failed.
func (l *Log) Recover() error {
	l.recovery.replayLock <- struct{}{}
	defer func() { <-l.recovery.replayLock }()
	return l.recover()
}

// PendingFiles returns the files in directory dir whose records could not be replayed yet.
// Their content on disk may be stale or corrupt.
func (l *Log) PendingFiles(dir string) []string {
	l.recovery.mu.Lock()
	defer l.recovery.mu.Unlock()
	return l.recovery.mu.pending[dir]
}

// ReplayPending reports whether any records could not be replayed yet.
func (l *Log) ReplayPending() bool {
	l.recovery.mu.Lock()
	defer l.recovery.mu.Unlock()
	return l.recovery.mu.failing
}

// upToDate reports whether nothing has changed since the last scan of the log.
func (l *Log) upToDate() (known bool, err error) {
	l.recovery.mu.Lock()
	scanned, changed, err := l.recovery.mu.scanned, l.recovery.mu.changed, l.recovery.mu.err
	old := !l.recovery.mu.failing && l.recovery.mu.at.Elapsed() > rescanInterval // while failing, the retry timer rescans
	l.recovery.mu.Unlock()
	if !scanned {
		return false, nil
	}
	if open := l.open.Load(); open != nil {
		same, ierr := open.file.Is(open.name)
		return same && ierr == nil, err
	}
	now, serr := l.dirModTime()
	return serr == nil && now.Equal(changed) && !old, err
}

// dirModTime returns when a segment was last added or removed, or zero if there never was one.
func (l *Log) dirModTime() (time.Time, error) {
	info, err := l.fs.Stat(l.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return time.Time{}, nil
	}
	if err != nil {
		return time.Time{}, err
	}
	return info.ModTime(), nil
}

// recover replays the remaining records and stores the outcome. The caller holds replayLock.
func (l *Log) recover() error {
	r := &l.recovery
	assert.That(len(r.replayLock) > 0, "a log is replayed only under its lock")
	r.mu.Lock()
	generation := r.mu.generation
	r.mu.Unlock()
	open := l.open.Load()
	if open != nil { // an error proves nothing, and the next remount shows only in the open segment
		if same, err := open.file.Is(open.name); same || err != nil && !errors.Is(err, fs.ErrNotExist) {
			open = nil
		}
	}
	changed, err := l.dirModTime()
	if err != nil {
		r.mu.Lock()
		defer r.mu.Unlock()
		if r.mu.failing { // nothing else would trigger a retry
			l.retryLocked(err)
		}
		return err
	}
	done := l.replayAll()
	if done.absent && !changed.IsZero() {
		done = replayResult{fatal: errVanished, unreadable: true}
	}
	if open != nil { // it belongs to a file system that is gone; its Writer will notice
		l.open.CompareAndSwap(open, nil)
	}
	r.mu.Lock()
	r.mu.scanned, r.mu.changed = r.mu.generation == generation && !done.unreadable, changed
	r.mu.at = host.StartStopwatch()
	r.mu.err, r.mu.pending = done.fatal, done.pending
	why := errors.Join(done.fatal, done.err)
	first := l.retryLocked(why)
	assert.That(r.mu.failing || len(r.mu.pending) == 0, "a replay is retried while files await it")
	r.mu.Unlock()
	if first {
		l.device.CheckpointFailed(why)
	}
	if o, ok := l.device.(ReplayObserver); ok && why == nil {
		o.ReplayComplete()
	}
	return done.fatal
}

// retryLocked schedules a retry if err is not nil. It reports whether this is the first
// failure, of which the device has yet to be notified.
func (l *Log) retryLocked(err error) (first bool) {
	r := &l.recovery
	if err == nil {
		r.mu.pause, r.mu.failing = 0, false
		return false
	}
	first, r.mu.failing = !r.mu.failing, true
	r.mu.pause = min(max(2*r.mu.pause, minRetryDelay), maxRetryDelay)
	if r.mu.err != nil {
		r.mu.pause = min(r.mu.pause, maxUnavailableDelay)
	}
	if r.mu.timer == nil {
		r.mu.timer = time.AfterFunc(r.mu.pause, func() { _ = l.Recover() }) // the device has been notified
	} else {
		r.mu.timer.Reset(r.mu.pause)
	}
	return first
}

// invalidate forces a rescan, because records may need a replay.
func (r *recovery) invalidate() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.scanned = false
	r.mu.generation++
}

// stopRetries stops retrying until the log is used again.
func (r *recovery) stopRetries() {
	r.replayLock <- struct{}{}
	defer func() { <-r.replayLock }()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.mu.timer != nil {
		r.mu.timer.Stop()
	}
}

// addPending records that a file, given relative to the device, awaits replay.
func (d *replayResult) addPending(root, file string) {
	if file == "" {
		return
	}
	if d.pending == nil {
		d.pending = map[string][]string{}
	}
	dir := path.Join(root, path.Dir(file))
	d.pending[dir] = append(d.pending[dir], path.Base(file))
}
