package diskfile

import (
	"cmp"
	"crypto/md5"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"

	"apus/impl/host"
	"apus/impl/storage/ballast"
	"apus/impl/storage/redolog"
)

// Reasons why a file was left as it is.
var (
	// ErrReplaced means that the file has been removed, renamed or replaced since it was opened.
	ErrReplaced = errors.New("the file was removed or replaced")
	// ErrUnconfirmed means that the file is a fragment whose writer may still confirm it.
	ErrUnconfirmed = errors.New("the fragment is still being written")
	// ErrWouldOverflow means that the new metadata does not fit into the file's extended attributes.
	ErrWouldOverflow = errors.New("the new metadata does not fit into extended attributes")
)

// replacementName is the file in the device's tmp directory in which a replacement is built. With
// a fixed name, crashes leave at most one such file.
const replacementName = "replacement.tmp"

// ReplaceMetadata replaces the open .data or .meta file f by one with the same name and body, and
// the metadata md. Servers may be running: they see either file, complete. Suffix hashes do not
// change. If the body must be copied, it is verified, and pace is called for each chunk. Calls of
// ReplaceMetadata and ReplaceUpdate for one device must not overlap, even in different processes.
//
// A file that Python Swift can read stays readable, unless mayOverflow is set and the configuration allows overflow.
func (d *Device) ReplaceMetadata(f host.File, md Metadata, mayOverflow bool, pace func(bytes int) error) error {
	name, _ := ParseName(path.Base(f.Name()))
	if (&Object{Dir: path.Dir(f.Name()), dev: d}).inCommitWindow(name) {
		return ErrUnconfirmed
	}
	_, old, err := readPickle(f)
	if err != nil {
		return err
	}
	info, err := f.Stat()
	if err != nil {
		return err
	}
	size, lateChecksum := info.Size()-old.tail.length, ""
	mayOverflow = mayOverflow && !d.m.cfg.RefuseOverflow || old.tail.length > 0
	build := func(to host.File) error {
		if size > 0 {
			if err := d.copyBody(to, f, size, md[KeyETag], pace); err != nil {
				return err
			}
		}
		raw, err := writeToFit(to, md)
		overflow := errors.Is(err, ErrWouldOverflow) && mayOverflow
		if overflow {
			raw, err = writeMetadata(to, md, size, 0)
		}
		if err == nil {
			err = d.carrySums(to, f, size, md[KeyETag])
		}
		if err != nil || overflow || name.Ext != ExtMeta {
			return err
		}
		// Python Swift reads the attributes of a .meta file by path, one at a time. It would
		// quarantine the object if it got the old metadata and the new checksum.
		lateChecksum = md5Hex(raw)
		return to.RemoveXattr(checksumXattr)
	}
	return d.replace(f, build, func(to host.File) error {
		if lateChecksum == "" {
			return nil
		}
		return errors.Join(to.SetXattr(checksumXattr, []byte(lateChecksum)), to.Sync())
	})
}

// writeToFit stores md in the attributes of a new file, in the compact form if the usual one does not fit,
// and returns its pickle.
func writeToFit(f host.File, md Metadata) ([]byte, error) {
	usual, err := EncodeMetadata(md)
	if err != nil {
		return nil, err
	}
	for _, raw := range [][]byte{usual, encodeCompact(md)} {
		if err := writeAttributes(f, raw, xattrChunk); !errors.Is(err, host.ErrXattrSize) {
			return raw, err
		}
		if err := removeChunks(f, 0); err != nil {
			return nil, err
		}
	}
	return nil, ErrWouldOverflow
}

// carrySums gives the block checksums of from to its replacement.
func (d *Device) carrySums(to, from host.File, size int64, etag string) error {
	s, err := d.readSums(from, from.Name(), size, etag)
	if s == nil {
		return err
	}
	used, err := usedRoom(to)
	if err != nil {
		return err
	}
	return unlessNoRoom(d.storeSums(s, to, from.Name(), etag, used))
}

// ReplaceUpdate replaces the open async pending file f, unless an updater has removed it.
func (d *Device) ReplaceUpdate(f host.File, u *Update) error {
	content, err := u.Encode()
	if err != nil {
		return err
	}
	write := func(to host.File) error { _, err := to.Write(content); return err }
	return d.replace(f, write, func(host.File) error { return nil })
}

// ReadUpdate reads an open async pending file.
func ReadUpdate(f host.File) (*Update, error) {
	b, err := io.ReadAll(io.NewSectionReader(f, 0, maxUpdateSize))
	if err != nil {
		return nil, err
	}
	return DecodeUpdate(b)
}

// replace builds a new file and puts it in the place of f. finish runs once that is durable.
func (d *Device) replace(f host.File, build, finish func(to host.File) error) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	tmp := path.Join(d.Path, "tmp", replacementName)
	if err := cmp.Or(d.checkReserve(0), d.ensureDir(path.Dir(tmp))); err != nil {
		return err
	}
	if err := d.fs.Remove(tmp); err != nil && !notExist(err) {
		return err
	}
	to, err := d.fs.OpenFile(tmp, host.ReadWrite|host.Create|host.Exclusive, info.Mode().Perm())
	if err != nil {
		return err
	}
	defer to.Close()       // it is synced
	defer d.fs.Remove(tmp) //nolint:errcheck // the next call removes it too
	if err := copyForeignAttributes(to, f); err != nil {
		return err
	}
	if err := build(to); err != nil {
		return err
	}
	if err := to.Sync(); err != nil {
		return err
	}
	to.DropCache(0, info.Size())
	if err := d.exchange(tmp, f); err != nil {
		return err
	}
	if err := d.fs.SyncDir(path.Dir(f.Name())); err != nil && !notExist(err) {
		return errors.Join(err, finish(to))
	}
	return finish(to)
}

// exchange swaps tmp with f. A rename could restore a file that another process has just removed.
func (d *Device) exchange(tmp string, f host.File) error {
	x, ok := ballast.Without(d.fs).(host.Exchanger)
	if !ok {
		return fmt.Errorf("cannot exchange files: %w", host.ErrUnsupported)
	}
	same, err := f.Is(f.Name())
	if same {
		err = x.Exchange(tmp, f.Name())
	}
	if notExist(err) || err == nil && !same {
		return ErrReplaced
	}
	if err != nil {
		return err
	}
	if same, err = f.Is(tmp); same || err != nil {
		return nil
	}
	// Another file took the name in the last instant.
	if err := x.Exchange(tmp, f.Name()); err != nil && !notExist(err) {
		return err
	}
	if err := d.fs.SyncDir(path.Dir(f.Name())); err != nil && !notExist(err) {
		return err
	}
	return ErrReplaced
}

// copyForeignAttributes copies the owner, and the extended attributes other than Swift's metadata and
// the block checksums.
func copyForeignAttributes(to, from host.File) error {
	if owned, ok := to.(host.Owned); ok {
		if err := owned.CopyOwner(from); err != nil {
			return err
		}
	}
	names, err := from.ListXattr()
	if err != nil {
		return err
	}
	for _, name := range names {
		if !strings.HasPrefix(name, "user.") || strings.HasPrefix(name, metadataXattr) {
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
	return nil
}

// copyBody gives to the first size bytes of from. A clone shares any corruption with the original,
// and the auditor finds it. A copy is verified, so that a bad read does not destroy a good file.
func (d *Device) copyBody(to, from host.File, size int64, etag string, pace func(int) error) error {
	if c, ok := to.(host.Cloner); ok {
		if err := c.Clone(from); err == nil {
			return to.Truncate(size)
		} else if !errors.Is(err, host.ErrUnsupported) {
			return err
		}
	}
	if err := d.checkReserve(size); err != nil {
		return err
	}
	if err := to.Preallocate(size); err != nil && !errors.Is(err, host.ErrUnsupported) {
		return err
	}
	defer from.DropCache(0, size)
	sum, buf := md5.New(), make([]byte, min(size, copyBuffer))
	for body, left := io.NewSectionReader(from, 0, size), size; left > 0; left -= int64(len(buf)) {
		buf = buf[:min(left, copyBuffer)]
		if _, err := io.ReadFull(body, buf); err != nil {
			return err
		}
		sum.Write(buf)
		if _, err := to.Write(buf); err != nil {
			return err
		}
		if err := pace(len(buf)); err != nil {
			return err
		}
	}
	if got := hex.EncodeToString(sum.Sum(nil)); got != etag {
		return fmt.Errorf("%w: it has MD5 %s, not %s; the object-auditor will quarantine it", errBadBody, got, etag)
	}
	return nil
}

func (d *Device) checkReserve(size int64) error {
	return ballast.Admit(d.fs, d.Path, d.m.cfg.Devices.Reserve, ballast.Upload, size)
}

// EachLogged calls do with the path and metadata of every file that a replay of the write-ahead
// log of any process could restore.
func (d *Device) EachLogged(do func(file string, md Metadata) error) error {
	return redolog.Each(d.fs, d.logDir(), func(record []byte) error {
		r, err := parseRecord(record)
		if err != nil {
			return err
		}
		md, err := DecodeMetadata(r.metadata)
		if err != nil {
			return err
		}
		return do(path.Join(d.Path, r.file), md)
	})
}
