package label

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"path"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"apus/impl/host"
	"apus/impl/storage/devices"
)

// This file tells a disk that fails its reads from one that has bad sectors; see the package documentation.

const (
	// minUnreadable is the least number of unreadable files that says anything about their disk.
	minUnreadable = 10
	// goodReads is the number of readable files with which the sample of a device in service ends, if it has found no other.
	goodReads = 4
	// maxBadFiles is the number of unreadable files in a sample with which a device still returns to service.
	maxBadFiles = sampleSize / 8
	// maxExamined bounds a sample of a device whose files are mostly empty.
	maxExamined = 1024
	// probedPartitions bounds the search of ProbeReads for a file.
	probedPartitions = 32
	// cacheUnit is the largest unit in which Linux caches a file. It drops only whole ones.
	cacheUnit = 2 << 20
	// A piece of a file is lost if readAttempts reads of it fail, or all that begin within readPatience.
	pieceSize    = 64 << 10
	readAttempts = 16
	readPatience = 10 * time.Second
)

// RecheckInterval is how long a device may stay out of service after its reads work again.
const RecheckInterval = searchLifetime

// reads counts the files of a sample by the outcome of a read.
type reads struct{ good, failed int }

// mostFail reports whether the cause of the errors is probably not in the files.
func (r reads) mostFail() bool { return r.failed >= minUnreadable && r.failed > r.good }

// stillFail reports whether a device must stay out of service. The limit is far below that of mostFail, because a
// device that returned by the luck of one sample would never be down for long enough for self-repair.
func (r reads) stillFail() bool { return r.failed > maxBadFiles }

// IsReadError reports whether an error comes from the disk or its file system, as opposed to a wrong checksum or a lack of memory.
func IsReadError(err error) bool {
	return errors.Is(err, host.ErrIO) || errors.Is(err, host.ErrCorrupt)
}

// ReadThrough reads a whole file, and repeats the reads that fail. If it returns nil, an earlier read error was
// transient: the file is intact, and a copy from replication would be no better.
func ReadThrough(f io.ReaderAt) error {
	piece := make([]byte, pieceSize)
	for at := int64(0); ; at += pieceSize {
		switch err := readPiece(f, piece, at); {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		}
	}
}

func readPiece(f io.ReaderAt, piece []byte, at int64) (err error) {
	begun := host.StartStopwatch()
	for range readAttempts {
		if _, err = f.ReadAt(piece, at); !IsReadError(err) || begun.Elapsed() >= readPatience {
			break
		}
	}
	return err
}

// add reads one cacheUnit of a file from the medium. A file that is empty, or gone, counts only if it cannot be examined.
func (r *reads) add(d Device, file string) {
	switch n, err := d.readUnit(file); {
	case IsReadError(err):
		r.failed++
	case n > 0:
		r.good++
	}
}

func (d Device) readUnit(file string) (n int, err error) {
	f, err := d.FS.OpenFile(file, host.ReadOnly, 0)
	if err != nil {
		return 0, err
	}
	defer f.Close() // only read
	if d.Data.NeedsAttributes {
		if _, err := f.ListXattr(); IsReadError(err) {
			return 0, err
		}
	}
	info, err := f.Stat()
	if err != nil || info.Size() == 0 {
		return 0, err
	}
	at := rand.Int64N(info.Size()) / cacheUnit * cacheUnit
	f.DropCache(at, cacheUnit)
	return f.ReadAt(make([]byte, min(cacheUnit, info.Size()-at)), at)
}

// sampleReads reads randomly chosen files until the sample is full, or enough accepts it.
func (d Device) sampleReads(enough func(reads) bool) (r reads) {
	seen := map[string]bool{}
	complete := func() bool {
		full := r.good+r.failed >= sampleSize || len(seen) >= maxExamined
		return full || enough(r)
	}
	take := func(dir string, depth, quota int) {
		before := len(seen)
		_, err := d.walk(dir, depth, func(hashDir, file string) bool {
			if !seen[hashDir] {
				seen[hashDir] = true
				r.add(d, file)
			}
			return len(seen) < before+quota && !complete()
		})
		if IsReadError(err) && !seen[dir] { // its directories count as one file
			seen[dir] = true
			r.failed++
		}
	}
	partitions, _ := d.partitions() // what cannot be listed cannot be quarantined either
	for _, quota := range []int{perPartition, maxExamined} {
		for _, partition := range partitions {
			if complete() {
				return r
			}
			take(partition, hashDepth, quota)
		}
	}
	// A disk with only a few files would otherwise quarantine them, get them back from replication, and so on forever.
	if r.good == 0 {
		quarantines, _ := d.dataDirs(path.Join(d.Dir, "quarantined"))
		for _, dir := range quarantines {
			take(dir, 1, maxExamined)
		}
	}
	return r
}

// markFile returns the name of the file that makes every process check the reads of the device.
func (d Device) markFile() string { return path.Join(d.Dir, Dir, d.Data.Server+".unreadable") }

// IsMarked reports whether the reads of the device were failing when they were last checked. It reads no data.
func (d Device) IsMarked() bool {
	_, err := d.FS.Stat(d.markFile())
	return err == nil
}

// mark needs no sync, because the next read error repeats it.
func (d Device) mark() error {
	if err := d.FS.Mkdir(path.Dir(d.markFile()), 0o755); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	f, err := d.FS.OpenFile(d.markFile(), host.ReadWrite|host.Create, 0o644)
	if err != nil {
		return err
	}
	return errors.Join(f.Close(), d.touchLabel())
}

// touchLabel changes the version of the label's file but not its text. A Guard looks for the mark only then.
func (d Device) touchLabel() error {
	f, err := d.FS.OpenFile(d.file(), host.ReadWrite, 0)
	if errors.Is(err, fs.ErrNotExist) { // without a label, it always looks
		return nil
	}
	if err != nil {
		return err
	}
	info, err := f.Stat()
	if err == nil {
		err = f.Truncate(info.Size())
	}
	return errors.Join(err, f.Close())
}

func (d Device) unmark() error {
	if err := d.FS.Remove(d.markFile()); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// checkReads follows a read error. If most files cannot be read, it takes the device out of service and returns the refusal.
// One verdict does both, because a device that stays in service must have its files repaired.
func (d Device) checkReads(now time.Time) *devices.Refusal {
	r := d.sampleReads(func(r reads) bool { return r == reads{good: goodReads} })
	if !r.mostFail() || d.isAccepted(now) {
		return nil
	}
	_ = d.mark() // a disk that cannot be written either fails the probes of its writes
	return d.refuseUnreadable(r)
}

// recheckReads returns a refusal if a marked device still fails.
func (d Device) recheckReads() *devices.Refusal {
	r := d.sampleReads(reads.stillFail)
	if !r.stillFail() {
		return nil
	}
	return d.refuseUnreadable(r)
}

func (d Device) refuseUnreadable(r reads) *devices.Refusal {
	return d.refuse(CauseUnreadable,
		fmt.Sprintf("its disk fails reads (%d of %d sampled %s files gave an I/O error)", r.failed, r.good+r.failed, d.Data.Server),
		"Check the kernel log, the cable and the controller, and replace the disk; if its reads work again, it returns to service by itself",
		"which quarantines what cannot be read")
}

// ProbeReads reads one file, and takes the device out of service if it and most others cannot be read. That finds a
// failed disk which no request touches. The error is that of listing the partitions.
func (d Device) ProbeReads(now time.Time) error {
	partitions, err := d.partitions()
	if err != nil {
		return err
	}
	if d.IsMarked() {
		return nil
	}
	var r reads
	for _, partition := range partitions[:min(len(partitions), probedPartitions)] {
		_, err := d.walk(partition, hashDepth, func(_, file string) bool {
			r.add(d, file)
			return false
		})
		if r.good > 0 {
			break
		}
		if r.failed > 0 || IsReadError(err) {
			d.checkReads(now)
			break
		}
	}
	return nil
}

// ReadErrors decides for one process what a read error means. The zero value is ready for concurrent use.
type ReadErrors struct {
	checking singleflight.Group
	refused  sync.Map // recentRefusal by the mark file of a device
}

type recentRefusal struct {
	refusal *devices.Refusal
	age     host.Stopwatch
}

// Check returns nil if a file of a device that cannot be read may be quarantined, and otherwise a refusal: replication would
// write the file to the same failing disk again, and a disk that recovers would have lost all that was read meanwhile.
func (e *ReadErrors) Check(d Device, now time.Time) error {
	key := d.markFile()
	if last, found := e.refused.Load(key); found && last.(recentRefusal).age.Elapsed() < RecheckInterval {
		return last.(recentRefusal).refusal
	}
	_, err, _ := e.checking.Do(key, func() (any, error) {
		refusal := d.checkReads(now)
		if refusal == nil {
			return nil, nil
		}
		e.refused.Store(key, recentRefusal{refusal, host.StartStopwatch()})
		return nil, refusal
	})
	return err
}
