package diskfile

import (
	"bytes"
	"context"
	"errors"
	"io"
	"path"
	"time"

	"apus/impl/assert"
	"apus/impl/host"
	"apus/impl/lib/panics"
	"apus/impl/policy"
)

const (
	invalidFile = "hashes.invalid"
	lockFile    = ".lock"
	lockTimeout = 10 * time.Second
	lockPoll    = 10 * time.Millisecond
)

// lockPartition takes the lock that Swift's daemons take on a partition.
// Processes share it through the lock file, goroutines through a channel, so
// that only the former have to poll.
func (d *Device) lockPartition(dir string) (unlock func(), err error) {
	release := d.parts.lock(pathKey(dir))
	f, err := host.LockFile(context.Background(), d.fs, path.Join(dir, lockFile), filePerm, lockTimeout)
	if err != nil {
		release()
		return nil, err
	}
	return func() { _ = f.Close(); release() }, nil // nothing was written to it
}

// InvalidateSuffixes marks suffixes of a partition as changed, so that the next call to Hashes
// rehashes them. It skips invalid suffixes and does nothing if the partition does not exist.
func (d *Device) InvalidateSuffixes(p *policy.Policy, partition uint32, suffixes []string) error {
	l := &invalidation{dev: d, part: d.partitionDir(p, partition)}
	defer l.close()
	for _, s := range suffixes {
		if validSuffix(s) {
			l.text = append(append(l.text, s...), '\n')
		}
	}
	if len(l.text) == 0 {
		return nil
	}
	return wrapError("diskfile.InvalidateSuffixes", l.part, l.ensure())
}

// invalidate durably marks the hash of the object's suffix as stale.
func (o *Object) invalidate() error {
	return o.dev.invalidateSuffix(o.partitionDir(), path.Base(o.suffixDir()))
}

func (d *Device) invalidateSuffix(part, suffix string) error {
	l := &invalidation{dev: d, part: part, text: []byte(suffix + "\n")}
	defer l.close()
	return l.ensure()
}

// invalidation is an entry in hashes.invalid, the journal of changed suffixes. A writer syncs
// it together with its content and, after linking the file, checks that it is still there: a
// rehash may have consumed it before the file existed.
type invalidation struct {
	dev     *Device
	part    string
	text    []byte    // "<suffix>\n"; there may be several
	file    host.File // nil before the line is written, or in a partition that does not exist
	at      int64     // offset of the line in file
	created bool      // the journal was just created
}

func (o *Object) newInvalidation() *invalidation {
	return &invalidation{dev: o.dev, part: o.partitionDir(), text: []byte(path.Base(o.suffixDir()) + "\n")}
}

func (l *invalidation) close() {
	if l.file != nil {
		_ = l.file.Close() // it has been synced, or does not matter
	}
}

// write appends the line. A partition that does not exist has no hashes yet,
// hence none that could be out of date.
func (l *invalidation) write() error {
	unlock, err := l.dev.lockPartition(l.part)
	if notExist(err) {
		return nil
	}
	if err != nil {
		return err
	}
	defer unlock()
	if l.file == nil {
		if l.file, l.created, err = l.open(); notExist(err) { // the partition has just been reverted
			return nil
		}
		if err != nil {
			return err
		}
	}
	assert.That(bytes.HasSuffix(l.text, []byte("\n")), "hashes.invalid grows by complete lines")
	l.at, err = appendLine(l.file, l.text)
	return err
}

// appendLine appends a line and returns its offset. It first terminates any partial line that
// a power cut has left.
func appendLine(f host.File, line []byte) (at int64, err error) {
	if at, err = f.Seek(0, io.SeekEnd); err != nil {
		return 0, err
	}
	if at > 0 {
		last := make([]byte, 1)
		if _, err := f.ReadAt(last, at-1); err != nil || last[0] != '\n' {
			// An extra newline is also safe if the last byte is unreadable.
			line = append([]byte{'\n'}, line...)
			_, err = f.Write(line)
			return at + 1, err
		}
	}
	_, err = f.Write(line)
	return at, err
}

func (l *invalidation) open() (f host.File, fresh bool, err error) {
	name := path.Join(l.part, invalidFile)
	f, err = l.dev.fs.OpenFile(name, host.ReadWrite|host.Append, filePerm)
	if notExist(err) {
		f, err = l.dev.fs.OpenFile(name, host.ReadWrite|host.Append|host.Create, filePerm)
		return f, err == nil, err
	}
	return f, false, err
}

// sync makes the line durable.
func (l *invalidation) sync() error {
	if l.file == nil {
		return nil
	}
	if err := l.file.Sync(); err != nil {
		return err
	}
	if l.created {
		return l.dev.fs.SyncDir(l.part)
	}
	return nil
}

// checkSynced replaces sync after a sync of the entire file system: it reports writeback
// errors.
func (l *invalidation) checkSynced() error {
	if l.file == nil {
		return nil
	}
	return l.file.Settled()
}

// ensure writes the line again, durably, if it is not in the journal.
func (l *invalidation) ensure() error {
	if l.file != nil {
		found := make([]byte, len(l.text))
		n, _ := l.file.ReadAt(found, l.at)
		same, err := l.file.Is(path.Join(l.part, invalidFile))
		if err == nil && same && n == len(found) && bytes.Equal(found, l.text) {
			return nil
		}
		if !same { // the partition was reverted and recreated
			l.close()
			l.file = nil
		}
	}
	if err := l.write(); err != nil {
		return err
	}
	return l.sync()
}

// concurrently runs two functions concurrently and joins their errors.
func concurrently(a, b func() error) error {
	var first panics.Group
	first.Go(a)
	err := b()
	return errors.Join(first.Wait(), err)
}
