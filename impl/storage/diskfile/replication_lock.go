package diskfile

import (
	"context"
	"errors"
	"fmt"
	"path"
	"strconv"
	"time"

	"apus/impl/host"
	"apus/impl/policy"
	"apus/impl/swift"
)

// ErrBusy means that the wait for a replication lock timed out.
var ErrBusy = errors.New("is locked by another replication")

// LockPartition takes the partition's replication lock, which Swift's daemons hold while they
// receive objects or remove reverted ones. It returns ErrBusy if the lock is not free within
// wait. It creates the partition's directory if necessary.
func (d *Device) LockPartition(ctx context.Context, p *policy.Policy, partition uint32, wait time.Duration) (unlock func(), err error) {
	return d.lockAny(ctx, d.partitionDir(p, partition), lockFile+"-replication", 1, wait)
}

// LockDevice takes one of the device's slots for incoming replication. It waits like
// LockPartition.
func (d *Device) LockDevice(ctx context.Context, slots int, wait time.Duration) (unlock func(), err error) {
	return d.lockAny(ctx, d.Path, lockFile, slots, wait)
}

// lockAny locks one of the files name, name-1, name-2 and so on of dir.
func (d *Device) lockAny(ctx context.Context, dir, name string, slots int, wait time.Duration) (unlock func(), err error) {
	const op = "diskfile.Lock"
	watch := host.StartStopwatch()
	for {
		for i := range slots {
			file := path.Join(dir, name)
			if i > 0 {
				file += "-" + strconv.Itoa(i)
			}
			f, err := d.tryLock(file)
			if err == nil {
				return func() { _ = f.Close() }, nil // nothing was written to it
			}
			if !errors.Is(err, host.ErrWouldBlock) {
				return nil, wrapError(op, file, err)
			}
		}
		if watch.Elapsed() >= wait {
			return nil, swift.E(op, path.Join(dir, name), swift.Unavailable, fmt.Errorf("%w (waited %v)", ErrBusy, wait))
		}
		if err := host.Sleep(ctx, max(lockPoll, wait/100)); err != nil {
			return nil, err
		}
	}
}

// tryLock locks a file, creating it and its directory if necessary.
func (d *Device) tryLock(file string) (host.File, error) {
	for range lockAttempts {
		f, err := host.TryLockFile(d.fs, file, host.ReadWrite|host.Create, filePerm)
		if !notExist(err) {
			return f, err
		}
		if _, err = d.makeDir(path.Dir(file)); err == nil {
			err = d.syncDirs(path.Dir(file)) // other processes rely on a directory that they find
		}
		if err != nil && !notExist(err) {
			return nil, err
		}
	}
	return nil, host.ErrWouldBlock
}

// lockAttempts limits the immediate retries of a lock whose directory disappears.
const lockAttempts = 4
