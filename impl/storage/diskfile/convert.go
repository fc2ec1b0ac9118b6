package diskfile

import (
	"errors"
	"io"
	"math/rand/v2"
	"path"
	"strconv"

	"apus/impl/host"
	"apus/impl/swift"
)

// Overflowed reports whether a .data, .meta or .ts file stores its metadata after its body, a layout
// that Python Swift quarantines.
func Overflowed(f host.File) (bool, error) {
	_, err := f.GetXattr(overflowXattr)
	if errors.Is(err, host.ErrNoXattr) {
		return false, nil
	}
	return err == nil, err
}

// refuseOverflow fails if the metadata that was just written overflowed and the operator forbids that.
// Replication is exempt: the cluster has already acknowledged that write.
func (w *Writer) refuseOverflow() error {
	if !w.obj.dev.m.cfg.RefuseOverflow || w.obj.Replication {
		return nil
	}
	overflowed, err := Overflowed(w.file)
	if overflowed {
		return swift.E("diskfile.Commit", "", swift.Invalid, errors.New("the metadata does not fit into the extended attributes of the file system"))
	}
	return err
}

// ConvertOverflow replaces the overflowed file f by a copy in Swift's layout, which it builds in tmpDir
// on the same file system. The error is host.ErrXattrSize if the metadata still does not fit. Servers
// may be running: they see the old file or the complete new one.
func ConvertOverflow(hfs host.FS, f host.File, tmpDir string) (err error) {
	raw, s, err := readPickle(f)
	if err != nil || s.tail.length == 0 {
		return err
	}
	size := s.tail.offset
	if n, ok := ParseName(path.Base(f.Name())); ok && n.Ext == ExtTombstone { // see convertToTombstone
		md, err := DecodeMetadata(raw)
		if err == nil {
			raw, err = EncodeMetadata(Metadata{KeyName: md[KeyName], KeyTimestamp: n.Timestamp.Internal()})
		}
		if err != nil {
			return err
		}
		size = 0
	}
	name := path.Join(tmpDir, "tmp"+strconv.FormatUint(rand.Uint64(), 36)+".tmp")
	tmp, err := hfs.OpenFile(name, host.ReadWrite|host.Create|host.Exclusive, filePerm)
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			_ = hfs.Remove(name) // absent if it has been renamed
		}
	}()
	if err := errors.Join(copyConverted(tmp, f, raw, size), tmp.Close()); err != nil {
		return err
	}
	current, err := f.Is(f.Name())
	if err != nil && !notExist(err) {
		return err
	}
	if !current { // deleted or replaced meanwhile
		return hfs.Remove(name)
	}
	if err := hfs.Rename(name, f.Name()); err != nil {
		return err
	}
	return hfs.SyncDir(path.Dir(f.Name()))
}

// copyConverted writes the metadata, the other attributes, the owner and the body of from, and syncs.
func copyConverted(to, from host.File, metadata []byte, size int64) error {
	if err := writeChunks(to, metadata, xattrChunk); err != nil {
		return err
	}
	if err := to.SetXattr(checksumXattr, []byte(md5Hex(metadata))); err != nil {
		return err
	}
	names, err := from.ListXattr()
	if err != nil {
		return err
	}
	for _, name := range names {
		if name == overflowXattr || name == blockSumsXattr || name == checksumXattr {
			continue
		}
		value, err := from.GetXattr(name)
		if err == nil {
			err = to.SetXattr(name, value)
		}
		if err != nil {
			return err
		}
	}
	if md, err := DecodeMetadata(metadata); err == nil {
		if err := copyBlockSums(to, from, size, md[KeyETag]); err != nil {
			return err
		}
	}
	if owned, ok := to.(host.Owned); ok {
		if err := owned.CopyOwner(from); err != nil {
			return err
		}
	}
	if _, err := io.CopyN(to, io.NewSectionReader(from, 0, size), size); err != nil {
		return err
	}
	return to.Sync()
}
