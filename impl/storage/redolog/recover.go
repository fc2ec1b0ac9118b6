package redolog

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"time"

	"apus/impl/assert"
	"apus/impl/host"
	"apus/impl/rare"
)

const (
	filePerm = 0o600
	// Another process recovers a log in seconds.
	lockTimeout = time.Minute
	// Errors unrelated to the records can make a sync fail.
	syncAttempts = 3
)

// replayResult is the outcome of a replay.
type replayResult struct {
	fatal      error               // even the affected files are unknown
	unreadable bool                // the log could not be read
	absent     bool                // there is no log
	err        error               // why some records remain
	pending    map[string][]string // files that await replay, by directory
}

// replayAll replays, in order, the records that dead writers have left in the log, makes the
// writes durable and removes the records. If several processes try at once, one replays and
// the others wait.
func (l *Log) replayAll() replayResult {
	names, err := segments(l.fs, l.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return replayResult{absent: true}
	}
	if err != nil || len(names) == 0 { // an unwritable device without records is still readable
		return replayResult{fatal: err, unreadable: err != nil}
	}
	held, err := lock(l.fs, l.dir)
	if err != nil {
		return replayResult{fatal: err, unreadable: true}
	}
	if held != nil {
		defer held.Close() // nothing was written to it
	}
	for attempt := 1; ; attempt++ {
		done, retry := l.replayOnce(held != nil)
		if retry && attempt < syncAttempts {
			continue
		}
		if held != nil { // missing segments are only known to be gone if the device stayed mounted throughout
			if same, err := held.Is(held.Name()); err != nil || !same {
				rare.LogVanished.Hit()
				return replayResult{fatal: errVanished, unreadable: true}
			}
		}
		return done
	}
}

// errVanished means that the device disappeared while its log was being read.
var errVanished = errors.New("the device disappeared while its write-ahead log was being read")

// replayOnce makes one attempt at a replay. retry reports whether another attempt may succeed.
// locked means that the caller holds the recovery lock.
func (l *Log) replayOnce(locked bool) (done replayResult, retry bool) {
	left, err := openAbandoned(l.fs, l.dir)
	defer func() {
		for _, f := range left {
			_ = f.Close() // it was only read
		}
	}()
	if err != nil || len(left) == 0 {
		return replayResult{fatal: err, unreadable: err != nil}, false
	}
	if locked { // a crash during compaction leaves the copy beside its segment
		_ = l.fs.Remove(l.dir + copySuffix) // if it cannot be removed, the replay still works
	}
	// This sync consumes earlier writeback errors on the descriptor, so that the sync after
	// the replay reports only new ones.
	durably := errors.Is(left[0].SyncAll(), host.ErrUnsupported)
	var all, failed replayResult // every file, and those that could not be written
	complete := len(left)        // number of leading segments that were fully replayed
	keys, failedKeys := make([][]string, len(left)), map[string]bool{}
	for i, f := range left {
		device, _ := parseName(path.Base(f.Name()))
		err := eachFrame(f, device, func(r frame) error {
			file, err := l.device.Replay(r.payload, durably)
			if errors.Is(err, ErrRecord) {
				return err
			}
			all.addPending(path.Dir(l.dir), file)
			key := l.key(r.payload)
			keys[i] = append(keys[i], key)
			if err != nil {
				failedKeys[key] = true
				failed.err, complete = err, min(complete, i)
				failed.addPending(path.Dir(l.dir), file)
			}
			return nil
		})
		if err != nil {
			return replayResult{fatal: fmt.Errorf("cannot read the write-ahead log %s; the device is unavailable until the file is readable or is moved away: %w", f.Name(), err)}, false
		}
	}
	if !durably {
		if err := left[0].SyncAll(); err != nil {
			all.err = err
			rare.RedoneUnsynced.Hit()
			return all, true
		}
	}
	if err := checkKept(keys[complete:], failedKeys); err != nil {
		return replayResult{fatal: err}, false
	}
	if err := l.remove(left[:complete]); err != nil {
		failed.err = errors.Join(failed.err, err)
	} else if locked {
		failed.err = errors.Join(failed.err, l.compact(left[complete:], keys[complete:], failedKeys))
	}
	return failed, false
}

// checkKept returns an error unless the segments that stay, given by the keys of their records, have every failed key.
func checkKept(kept [][]string, failed map[string]bool) error {
	lost := maps.Clone(failed)
	for _, key := range slices.Concat(kept...) {
		delete(lost, key)
	}
	return assert.Check(len(lost) == 0, "a record that cannot be replayed stays in the log", lost)
}

// remove durably removes segments one by one, oldest first, so that a power cut never leaves
// records without their successors.
func (l *Log) remove(done []host.File) error {
	for _, f := range done {
		err := l.fs.Remove(f.Name())
		if err == nil || errors.Is(err, fs.ErrNotExist) {
			err = l.fs.SyncDir(l.dir)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// segments returns the paths of a log's segments, in order, or fs.ErrNotExist if there is no
// log.
func segments(fsys host.FS, dir string) (names []string, err error) {
	entries, err := fsys.ReadDir(dir)
	for _, e := range entries {
		if _, ok := parseName(e.Name()); ok {
			names = append(names, path.Join(dir, e.Name()))
		}
	}
	return names, err
}

// openAbandoned opens, in order, the segments that no process is writing. It takes shared
// locks, because a segment may also belong to another device that is being recovered
// concurrently. The caller closes the files, even after an error.
func openAbandoned(fsys host.FS, dir string) (left []host.File, err error) {
	names, err := segments(fsys, dir)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		f, err := fsys.OpenFile(name, host.ReadOnly, 0)
		if errors.Is(err, fs.ErrNotExist) { // its writer has checkpointed it
			continue
		}
		if err != nil {
			return left, err
		}
		err = f.TryLock(host.Shared)
		if errors.Is(err, host.ErrWouldBlock) {
			_ = f.Close()
			continue
		}
		if _, err := fsys.Stat(name); errors.Is(err, fs.ErrNotExist) { // its writer has checkpointed it meanwhile, and released the lock
			_ = f.Close()
			continue
		}
		left = append(left, f)
		if err != nil {
			return left, err
		}
	}
	return left, nil
}

// lock takes a log's recovery lock, which is held until the file is closed. If the lock file
// does not exist and cannot be created because the device is unwritable, processes cannot
// interfere with each other, and the file is nil.
func lock(fsys host.FS, dir string) (held host.File, err error) {
	name := path.Join(dir, lockName)
	held, err = host.AwaitLock(context.Background(), lockTimeout, func() (host.File, error) {
		f, err := host.TryLockFile(fsys, name, host.ReadWrite|host.Create, filePerm)
		if errors.Is(err, host.ErrReadOnly) || errors.Is(err, host.ErrNoSpace) {
			if f, err = host.TryLockFile(fsys, name, host.ReadOnly, 0); errors.Is(err, fs.ErrNotExist) {
				return nil, nil
			}
		}
		rare.LogDoneElsewhere.HitIf(errors.Is(err, host.ErrWouldBlock))
		return f, err
	})
	if err != nil {
		return nil, fmt.Errorf("locking %s: %w", name, err)
	}
	return held, nil
}
