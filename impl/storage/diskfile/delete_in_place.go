package diskfile

import (
	"context"
	"errors"
	"log/slog"
	"path"

	"apus/impl/host"
	"apus/impl/swift"
)

// deleteInPlace deletes the object when the device has no space for a tombstone, not even for
// an empty file with metadata. It renames the .data file to the tombstone's name, which
// commits the deletion, and then truncates it, which frees space. Concurrent readers see a
// truncated body. It reports whether the object is durably deleted.
func (o *Object) deleteInPlace(ts swift.Timestamp) bool {
	if o.NextPartPower != 0 { // the file is also linked as an object in the other partition
		return false
	}
	defer o.lock()()
	files, err := o.list()
	have := o.classify(o.withPendingReplay(files))
	if err != nil || have.Data == nil || !have.Data.Timestamp.Before(ts) {
		return false
	}
	l := o.newInvalidation()
	defer l.close()
	invalidateErr := l.ensure() // may fit into the journal's last block; otherwise retried below
	name := FormatName(ts, ExtTombstone, swift.Timestamp{})
	target := path.Join(o.Dir, name)
	if o.dev.fs.Rename(path.Join(o.Dir, have.Data.File), target) != nil || o.dev.syncDirs(o.Dir) != nil {
		return false
	}
	err = o.convertToTombstone(target, ts)
	if notExist(err) { // the device was remounted before the name was durable
		return false
	}
	if invalidateErr != nil {
		err = errors.Join(err, l.ensure())
	}
	if err != nil {
		o.dev.m.host.Log.LogAttrs(context.Background(), slog.LevelError, "cannot finish writing a tombstone on a full device",
			slog.String("path", target), slog.Any("error", err))
	}
	o.cleanup(append(files, name))
	return true
}

// convertToTombstone truncates a former .data file and gives it a tombstone's metadata.
func (o *Object) convertToTombstone(target string, ts swift.Timestamp) error {
	f, err := o.dev.fs.OpenFile(target, host.ReadWrite, 0)
	if err != nil {
		return err
	}
	defer f.Close() // it is synced
	if err := f.Truncate(0); err != nil {
		return err
	}
	_ = f.RemoveXattr(blockSumsXattr) // usually absent, and harmless if it stays
	// Metadata without a checksum is valid. With the old checksum, a failure below would get the tombstone quarantined.
	if err := f.RemoveXattr(checksumXattr); err != nil && !errors.Is(err, host.ErrNoXattr) {
		return err
	}
	if _, err := writeMetadata(f, Metadata{KeyName: o.Path.String(), KeyTimestamp: ts.Internal()}, 0); err != nil {
		return err
	}
	return f.Sync()
}
