package diskfile

import (
	"context"
	"errors"
	"log/slog"
	"path"

	"apus/impl/host"
	"apus/impl/swift"
)

// nearlyFull is the free space below which a file system may refuse even small attributes. On a
// small device the limit is 1% of its size.
const nearlyFull = 16 << 20

// writeTombstoneMetadata is like writeMetadata, but returns host.ErrNoSpace instead of overflowing
// on a nearly full device, so that Delete deletes in place. setxattr reports a full device and
// oversized attributes with the same error.
func (w *Writer) writeTombstoneMetadata(md Metadata) ([]byte, error) {
	raw, err := EncodeMetadata(md)
	if err != nil {
		return nil, err
	}
	if err := writeAttributes(w.file, raw, chunkSize(len(raw), w.obj.dev.xfsInodeSize.Load())); !errors.Is(err, host.ErrXattrSize) {
		return raw, err
	}
	d := w.obj.dev
	if st, err := d.fs.StatFS(d.Path); err == nil && st.Avail < min(nearlyFull, st.Total/100) {
		return nil, host.ErrNoSpace
	}
	return raw, writeOverflowAndChecksum(w.file, raw, 0)
}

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
	all := o.withPendingReplay(files)
	have := o.classify(all)
	if err != nil || have.Data == nil || !have.Data.Timestamp.Before(ts) || o.checkMeta(o.visible(all)) != nil {
		return false
	}
	if o.syncFile(have.Data.File) != nil { // it may be durable only in the write-ahead log, which would not restore the tombstone
		return false
	}
	if o.Slot != nil {
		_ = o.Slot.file.Sync() // freeing space matters more than a row that a power cut may leave
	}
	l := o.newInvalidation()
	defer l.close()
	if l.ensureOrDropHashes() != nil { // with a stale suffix hash, no replicator would send the tombstone
		return false
	}
	name := FormatName(ts, ExtTombstone, swift.Timestamp{})
	target := path.Join(o.Dir, name)
	if o.dev.fs.Rename(path.Join(o.Dir, have.Data.File), target) != nil {
		return false
	}
	_ = l.ensureOrDropHashes() // a rehash may have consumed the line; an error is handled below

	// With the freed space, a rehash that is still running could write the dropped hashes again.
	defer func() {
		if l.ensureOrDropHashes() != nil {
			o.dev.invalidations.add(o.partitionDir(), queuedInvalidation{suffix: path.Base(o.suffixDir())})
		}
	}()
	if o.dev.syncDirs(o.Dir) != nil {
		o.dev.requireSync() // a repeated request would find the tombstone
		return false
	}
	err = o.convertToTombstone(target, ts)
	if notExist(err) { // the device was remounted before the name was durable
		return false
	}
	if err != nil {
		o.dev.m.host.Log.LogAttrs(context.Background(), slog.LevelError, "cannot finish writing a tombstone on a full device",
			slog.String("path", target), slog.Any("error", err))
	}
	o.cleanup(append(files, name))
	return true
}

// convertToTombstone truncates a former .data file and gives it a tombstone's metadata. The file
// is valid after every step, because its quarantine would undo the deletion.
//
// A file with overflowed metadata is left as it is: truncation would destroy the pickle, and the
// pickle and its mandatory checksum cannot be replaced in one step.
func (o *Object) convertToTombstone(target string, ts swift.Timestamp) error {
	o.assertLocked()
	raw, err := EncodeMetadata(Metadata{KeyName: o.Path.String(), KeyTimestamp: ts.Internal()})
	if err != nil {
		return err
	}
	f, err := o.dev.fs.OpenFile(target, host.ReadWrite, 0)
	if err != nil {
		return err
	}
	defer f.Close() // it is synced
	if overflowed, err := Overflowed(f); overflowed || err != nil {
		return err
	}
	if err := f.Truncate(0); err != nil {
		return err
	}
	_ = f.RemoveXattr(blockSumsXattr) // usually absent, and harmless if it stays
	return errors.Join(overwritePickle(f, raw), f.Sync())
}

// overwritePickle replaces the pickle in a file's attributes by one that fits into a single chunk.
// Unlike writePickle, it never overflows, and leaves the old or the new metadata valid if it fails.
func overwritePickle(f host.File, raw []byte) error {
	// Metadata in attributes is valid without a checksum.
	if err := f.RemoveXattr(checksumXattr); err != nil && !errors.Is(err, host.ErrNoXattr) {
		return err
	}
	if err := f.SetXattr(metadataXattr, raw); err != nil {
		return err
	}
	if err := removeChunks(f, 1); err != nil { // until then, readers ignore what follows the end of the pickle
		return err
	}
	return f.SetXattr(checksumXattr, []byte(md5Hex(raw)))
}
