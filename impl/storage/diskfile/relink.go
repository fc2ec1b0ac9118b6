package diskfile

import (
	"context"
	"crypto/md5"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"path"
	"strconv"

	"apus/impl/host"
	"apus/impl/swift"
)

// atPartPower returns the object's location in a ring with 1<<power partitions, or nil if
// power is invalid.
func (o *Object) atPartPower(power int) *Object {
	if power < 1 || power > 32 {
		return nil
	}
	part := o.partitionAt(power)
	return &Object{
		Path: o.Path, Policy: o.Policy, NextPartPower: o.NextPartPower, dev: o.dev, isEC: o.isEC, hash: o.hash,
		Dir: path.Join(path.Dir(o.partitionDir()), strconv.FormatUint(uint64(part), 10), o.hash.Suffix(), o.hash.String()),
	}
}

func (o *Object) partitionAt(power int) uint32 {
	return binary.BigEndian.Uint32(o.hash[:4]) >> (32 - power)
}

// linkFile links a file into another location of the object, without syncing. It returns
// fs.ErrExist if another file has the name there.
func (o *Object) linkFile(to *Object, file string) (created bool, err error) {
	d, from, target := o.dev, path.Join(o.Dir, file), path.Join(to.Dir, file)
	err = d.fs.Link(from, target)
	for i := 0; notExist(err) && i < mkdirAttempts; i++ { // another process may be removing empty directories
		if _, err = d.fs.Stat(from); err != nil {
			return false, err
		}
		if _, err = d.makeDir(to.Dir); err == nil {
			err = d.fs.Link(from, target)
		}
	}
	if !errors.Is(err, fs.ErrExist) {
		return err == nil, err
	}
	f, err := d.fs.OpenFile(from, host.ReadOnly, 0)
	if err != nil {
		return false, err
	}
	defer f.Close() // only compared
	if same, err := f.Is(target); same || err != nil {
		return false, err
	}
	return false, fs.ErrExist
}

// verifiedMetadata returns the metadata of a file, or nil if the file is corrupt.
func (o *Object) verifiedMetadata(file string) (Metadata, error) {
	f, err := o.dev.fs.OpenFile(path.Join(o.Dir, file), host.ReadOnly, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close() // only read from
	s, err := readStoredMetadata(f)
	if swift.Is(err, swift.Corrupt) {
		return nil, nil
	}
	if err != nil || path.Ext(file) != ExtData {
		return s.metadata, err
	}
	size, _ := strconv.ParseInt(s.metadata[KeyContentLength], 10, 64) // a wrong size fails the comparison
	sum := md5.New()
	if _, err := io.Copy(sum, io.NewSectionReader(f, 0, size)); err != nil {
		return nil, err
	}
	if hex.EncodeToString(sum.Sum(nil)) != s.metadata[KeyETag] {
		return nil, nil
	}
	return s.metadata, nil
}

// relink links a file written during a partition power increase into the other partition. This
// is best effort; the relinker repairs any failure. The caller holds the object's lock.
func (o *Object) relink(file string) {
	to := o.atPartPower(o.NextPartPower)
	if to == nil || to.Dir == o.Dir {
		return
	}
	if err := o.linkInto(to, file); err != nil {
		o.dev.m.host.Log.LogAttrs(context.Background(), slog.LevelError, "cannot link an object into its next partition",
			slog.String("path", path.Join(o.Dir, file)), slog.String("to", to.Dir), slog.Any("error", err))
	}
}

func (o *Object) linkInto(to *Object, file string) error {
	d, from, target := o.dev, path.Join(o.Dir, file), path.Join(to.Dir, file)
	if _, err := d.makeDir(to.Dir); err != nil {
		return err
	}
	if err := to.invalidate(); err != nil {
		return err
	}
	if err := d.fs.Link(from, target); err != nil && !(errors.Is(err, fs.ErrExist) && o.sameFile(from, target)) {
		return err
	}
	return d.syncDirs(to.Dir)
}

// sameFile reports whether two paths hold the same file, as they do if a relinker linked it
// first. Files are immutable, so comparing size and modification time is enough.
func (o *Object) sameFile(a, b string) bool {
	x, err := o.dev.fs.Stat(a)
	if err != nil {
		return notExist(err)
	}
	y, err := o.dev.fs.Stat(b)
	return err == nil && x.Size() == y.Size() && x.ModTime().Equal(y.ModTime())
}

// cleanupOtherPartition removes obsolete files from the object's other location during a
// partition power increase: the new location before the ring switches, and the old one
// afterwards.
func (o *Object) cleanupOtherPartition() {
	other := o.atPartPower(o.NextPartPower)
	if other != nil && other.Dir == o.Dir {
		other = o.atPartPower(o.NextPartPower - 1)
	}
	if other == nil {
		return
	}
	files, err := other.list()
	if err != nil {
		o.dev.m.host.Log.LogAttrs(context.Background(), slog.LevelWarn, "cannot clean up an object's other partition",
			slog.String("path", other.Dir), slog.Any("error", err))
		return
	}
	if len(files) > 0 {
		other.cleanup(files)
	}
}
