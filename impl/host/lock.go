package host

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"
)

// TryLockFile opens a file as FS.OpenFile does, and takes its exclusive lock until it is closed. It
// returns ErrWouldBlock if the lock is held elsewhere.
//
// A lock belongs to a file, not to its name, and a lock on a file that has been removed or replaced
// excludes nobody. So the result is always the file that had the name when the lock was taken.
func TryLockFile(fsys FS, name string, flag int, perm fs.FileMode) (File, error) {
	const attempts = 4 // each fails only if the file is replaced between two calls
	for range attempts {
		f, err := fsys.OpenFile(name, flag, perm)
		if err != nil {
			return nil, err
		}
		moved := false
		if err = f.TryLock(Exclusively); err == nil {
			moved, err = Moved(f, name)
		}
		if err == nil && !moved {
			return f, nil
		}
		_ = f.Close() // nothing was written
		if err != nil {
			return nil, err
		}
	}
	return nil, ErrWouldBlock
}

// Moved reports whether name has ceased to refer to f, which was renamed, removed or replaced.
func Moved(f File, name string) (bool, error) {
	same, err := f.Is(name)
	if errors.Is(err, fs.ErrNotExist) {
		return true, nil
	}
	return !same, err
}

// lockPoll is the interval between attempts to take a lock that is held elsewhere.
const lockPoll = 10 * time.Millisecond

// AwaitLock calls try until it returns something other than ErrWouldBlock, or ctx is done. After
// timeout it returns an error that wraps ErrWouldBlock.
func AwaitLock(ctx context.Context, timeout time.Duration, try func() (File, error)) (File, error) {
	for watch := StartStopwatch(); ; {
		f, err := try()
		if !errors.Is(err, ErrWouldBlock) {
			return f, err
		}
		if watch.Elapsed() >= timeout {
			return nil, fmt.Errorf("another process has held the lock for %v: %w", timeout, err)
		}
		if err := Sleep(ctx, lockPoll); err != nil {
			return nil, err
		}
	}
}

// LockFile is like TryLockFile, but waits as AwaitLock does. It creates the file if necessary.
func LockFile(ctx context.Context, fsys FS, name string, perm fs.FileMode, timeout time.Duration) (File, error) {
	return AwaitLock(ctx, timeout, func() (File, error) { return TryLockFile(fsys, name, ReadWrite|Create, perm) })
}
