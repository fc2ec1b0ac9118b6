// Package ballast keeps a full device able to delete.
//
// Deleting takes space before it frees any: for tombstones, rows, journals and the records of versioned keys.
// fallocate_reserve keeps uploads from taking that space, but not other programs. So each device holds a ballast:
//
//	<device>/ballast/bytes    a file whose content means nothing
//	<device>/ballast/<n>      empty files, for their inodes, numbered from 0
//
// Three rules govern it:
//
//  1. A call to the file system that fails for lack of space releases a part of the ballast and is repeated ([FS]).
//  2. Space that is left over or freed goes back into the ballast at once, before another program can take it.
//  3. A write that adds something is admitted only if it leaves enough of the ballast for its [Priority] ([Admit]).
//
// The files are the only state, and all processes share them under the lock of the first. They are never
// synced, because whatever a power cut leaves of them is valid.
package ballast

import (
	"errors"
	"io/fs"
	"math/rand/v2"
	"path"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"apus/impl/host"
	"apus/impl/storage/devices"
)

// Dir is the name of the ballast's directory on a device.
const Dir = "ballast"

// TombstonesDir is the directory of packed tombstones, for which the ballast keeps its last inodes.
const TombstonesDir = "tombstones"

const (
	// checkInterval is how long a process assumes that no other has drawn on a complete ballast.
	checkInterval = time.Second
	// The lock is held for a few system calls, so it is polled more often than host.AwaitLock would.
	lockPoll    = time.Millisecond
	lockTimeout = 5 * time.Second
	// firstStep is the least number of bytes that are released at once.
	firstStep = 16 << 10
	// xfsNameBytes is about what XFS wants free before it creates a file. Each of its refusals is slow.
	xfsNameBytes = 320 << 10
)

// device is the ballast of one device.
type device struct {
	fs    host.FS
	cfg   devices.Config
	dir   string // of the ballast
	limit int64
	turn  chan struct{} // held with the file's lock, so that only one goroutine polls that
	// settled runs since the process last found nothing to refill. It is nil while the ballast is short.
	settled atomic.Pointer[host.Stopwatch]
	// overQuota is set while a quota, which StatFS does not show, keeps the ballast short.
	overQuota atomic.Bool
}

func (d *device) bytesFile() string        { return d.dir + "/bytes" }
func (d *device) inodeFile(n int64) string { return d.dir + "/" + strconv.FormatInt(n, 10) }

func (d *device) isSettled() bool {
	since := d.settled.Load()
	return since != nil && since.Elapsed() < checkInterval
}

func (d *device) setSettled() {
	now := host.StartStopwatch()
	d.settled.Store(&now)
	d.overQuota.Store(false)
}

// inodes returns the numbers of the empty files in ascending order.
func (d *device) inodes() (numbers []int64) {
	entries, _ := d.fs.ReadDir(d.dir) // files that cannot be listed cannot be released either
	for _, e := range entries {
		if n, err := strconv.ParseInt(e.Name(), 10, 64); err == nil {
			numbers = append(numbers, n)
		}
	}
	slices.Sort(numbers)
	return numbers
}

// measure returns what the ballast holds. The highest inode is the first to go and the last to return.
func (d *device) measure(want amount) (held amount) {
	info, err := d.fs.Stat(d.bytesFile())
	if err != nil {
		return held
	}
	if _, err := d.fs.Stat(d.inodeFile(want.inodes - 1)); err == nil {
		return amount{info.Size(), want.inodes}
	}
	return amount{info.Size(), int64(len(d.inodes()))}
}

// create makes an empty ballast if there is none.
func (d *device) create() {
	if _, err := d.fs.Stat(d.bytesFile()); !errors.Is(err, fs.ErrNotExist) {
		return
	}
	if d.cfg.Present(d.fs, path.Base(path.Dir(d.dir))) != nil { // it has been unmounted during a request
		return
	}
	_ = d.fs.Mkdir(d.dir, 0o755) // it may exist
	_ = d.touch(d.bytesFile())   // a later admission tries again
}

func (d *device) touch(name string) error {
	f, err := d.fs.OpenFile(name, host.ReadWrite|host.Create, 0o600)
	if err != nil {
		return err
	}
	return f.Close()
}

// locked calls do with the file of bytes, while no other goroutine or process changes the ballast.
func (d *device) locked(do func(bytes host.File)) error {
	waited := host.StartStopwatch()
	d.turn <- struct{}{}
	defer func() { <-d.turn }()
	for {
		f, err := host.TryLockFile(d.fs, d.bytesFile(), host.ReadWrite, 0)
		if err == nil {
			defer f.Close() // its content does not matter
			do(f)
			return nil
		}
		if !errors.Is(err, host.ErrWouldBlock) || waited.Elapsed() >= lockTimeout {
			return err
		}
		time.Sleep(lockPoll)
	}
}

// refill moves free space into the ballast until that is complete.
func (d *device) refill() {
	if len(d.turn) > 0 { // the holder ends with a refill
		return
	}
	st, err := d.fs.StatFS(d.dir)
	if want := target(st, d.limit); err != nil || d.measure(want).covers(want) || d.locked(d.refillLocked) != nil {
		d.setSettled()
	}
}

func (d *device) refillLocked(bytes host.File) {
	st, err := d.fs.StatFS(d.dir)
	if err == nil {
		want := target(st, d.limit)
		err = errors.Join(d.takeInodes(want, st), grow(bytes, want.bytes, st))
	}
	if errors.Is(err, host.ErrNoSpace) {
		d.settled.Store(nil)
		d.overQuota.Store(errors.Is(err, host.ErrQuota))
	} else { // freed space does not help with any other error
		d.setSettled()
	}
}

func (d *device) takeInodes(want amount, st host.StatFS) error {
	if _, err := d.fs.Stat(d.inodeFile(want.inodes - 1)); err == nil {
		return nil
	}
	if lacksInodes(st) {
		return host.ErrNoSpace
	}
	have := d.inodes()
	for n := range want.inodes {
		if _, found := slices.BinarySearch(have, n); found {
			continue
		}
		if err := d.touch(d.inodeFile(n)); err != nil {
			return err
		}
	}
	return nil
}

// padding returns bytes that a file system cannot compress.
var padding = sync.OnceValue(func() []byte {
	b := make([]byte, 256<<10)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b) // never fails
	return b
})

// grow brings a file as close to a size as there is space, and leaves no holes.
func grow(f host.File, size int64, st host.StatFS) error {
	info, err := f.Stat()
	if err != nil || info.Size() >= size {
		return err
	}
	// Preallocation is for an empty file only, because XFS needs free space even for the part that is allocated.
	if info.Size() == 0 && available(st).bytes >= size && f.Preallocate(size) == nil {
		return f.Truncate(size)
	}
	for at := info.Size(); at < size && err == nil; at += int64(len(padding())) {
		_, err = f.WriteAt(padding()[:min(size-at, int64(len(padding())))], at)
	}
	return err
}

// releaseInode reports whether it has freed an inode.
func (d *device) releaseInode(leave int) bool {
	have := d.inodes()
	if len(have) <= leave || d.fs.Remove(d.inodeFile(have[len(have)-1])) != nil {
		return false
	}
	d.awaitInode()
	return true
}

func (d *device) isXFS() bool {
	x, ok := d.fs.(host.XFS)
	return ok && x.XFSInodeSize(d.dir) != 0
}

// awaitInode briefly waits until an inode is free. XFS frees a removed file in the background, which StatFS hastens.
func (d *device) awaitInode() {
	if !d.isXFS() {
		return
	}
	for pause := 50 * time.Microsecond; pause < 10*time.Millisecond; pause *= 2 {
		if st, err := d.fs.StatFS(d.dir); err != nil || !lacksInodes(st) {
			return
		}
		time.Sleep(pause)
	}
}

// shrink frees up to step bytes of a file, and reports whether it has freed any.
func shrink(f host.File, step int64) bool {
	info, err := f.Stat()
	return err == nil && info.Size() > 0 && f.Truncate(max(info.Size()-step, 0)) == nil
}

// draw repeats a call that has failed for lack of space. Before each further attempt it releases what the device
// lacks: an inode, or twice as many bytes as before. The lock keeps other processes from refilling in between.
func (d *device) draw(need demand, failure error, call func() error) error {
	_ = d.locked(func(bytes host.File) { // without a ballast the failure stands
		defer d.refillLocked(bytes)
		step := need.bytes + firstStep
		if need.name && d.isXFS() {
			step = xfsNameBytes
		}
		failure = call() // space may have been freed meanwhile
		for attempt := 1; need.unmet(failure, attempt); attempt++ {
			st, err := d.fs.StatFS(d.dir)
			if err != nil {
				return
			}
			if errors.Is(failure, host.ErrQuota) { // either may have run out
				st.Avail, st.FilesFree = 0, 0
			}
			gotInode := need.lacksInode(st) && d.releaseInode(need.inodesToLeave(target(st, d.limit)))
			if need.lacksBytes(st) && shrink(bytes, step) {
				step *= 2
			} else if !gotInode {
				failure = call() // another call may have freed space just before StatFS
				return
			}
			failure = call()
		}
	})
	return failure
}
