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
	"slices"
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

// linkInto durably links a file into another location of the object.
func (o *Object) linkInto(to *Object, file string) error {
	l := to.newInvalidation()
	defer l.close()
	if _, err := o.dev.makeDir(to.Dir); err != nil {
		return err
	}
	if err := l.ensure(); err != nil {
		return err
	}
	if _, err := o.linkFile(to, file); err != nil {
		return err
	}
	return errors.Join(l.ensure(), o.dev.syncDirs(to.Dir)) // a rehash may have consumed the line too early
}

// cleanupOtherPartitions removes obsolete files from the object's other location during a
// partition power increase: the new location before the ring switches, the old one afterwards, and
// the new one again after a cancellation. files are those of this location.
func (o *Object) cleanupOtherPartitions(files []string) {
	if o.NextPartPower == 0 {
		return
	}
	powers := []int{o.NextPartPower}
	if to := o.atPartPower(o.NextPartPower); to != nil && to.Dir == o.Dir {
		powers = []int{o.NextPartPower - 1, o.NextPartPower + 1}
	}
	for _, power := range powers {
		other := o.atPartPower(power)
		if other == nil || other.Dir == o.Dir {
			continue
		}
		if err := other.cleanupAfter(o.classify(o.visible(files)).Tombstone); err != nil {
			o.dev.m.host.Log.LogAttrs(context.Background(), slog.LevelWarn, "cannot clean up an object's other partition",
				slog.String("path", other.Dir), slog.Any("error", err))
		}
	}
}

// cleanupAfter is cleanup that also removes what a tombstone in another location supersedes, if
// there is one. The relinker would restore those files once the tombstone has been reclaimed.
func (o *Object) cleanupAfter(tombstone *Name) error {
	files, err := o.list()
	if err != nil || len(files) == 0 {
		return err
	}
	if tombstone == nil || slices.Contains(files, tombstone.File) {
		o.cleanup(files)
		return nil
	}
	l := o.newInvalidation()
	defer l.close()
	if err := l.ensureOrDropHashes(); err != nil {
		return err
	}
	for _, n := range o.classify(append(files, tombstone.File)).Obsolete {
		o.removeFile(n.File)
	}
	o.dev.removeDir(o.Dir)
	return l.ensureOrDropHashes()
}
