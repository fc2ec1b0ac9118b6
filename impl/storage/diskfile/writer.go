package diskfile

import (
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"hash/crc32"
	"math"
	"math/rand/v2"
	"path"
	"strconv"

	"apus/impl/assert"
	"apus/impl/host"
	"apus/impl/lib/md5sum"
	"apus/impl/perturb"
	"apus/impl/storage/ballast"
	"apus/impl/swift"
)

// Writer writes one file of an object, which takes effect on Commit. The caller must call
// Close. A Writer is not safe for concurrent use.
type Writer struct {
	obj    *Object
	ext    string
	file   host.File
	tmp    string // the file's temporary name, if any
	size   int64
	synced int64
	// reserveCheckedTo is the size up to which the reserve has been checked. It is unbounded
	// if the space was reserved.
	reserveCheckedTo int64
	sum              hash.Hash  // MD5 of the body; nil for tombstones and .meta files
	blocks           *blockSums // of the body; nil if none are stored
	body             []byte     // copy of the body for the write-ahead log
	buffering        bool       // body holds everything written so far
	done             bool       // the file is closed or linked

	// Used only after SkipMD5.

	skipsMD5 bool
	crc      uint32 // CRC32C of the body, unless blocks has it
	etag     string // set by AcceptETag

	// Promise, if set before Commit, must still hold for the write to succeed.
	Promise *Promise

	// Set by Commit.

	metadata      Metadata
	pickle        []byte        // of metadata
	logged        bool          // the write goes through the write-ahead log
	contentSynced bool          // the file is durable without the log
	invalidation  *invalidation // the suffix's entry in hashes.invalid
	cleanupDone   chan struct{} // closed once obsolete files are removed; nil if there is nothing to wait for

	// Used only for fragments of erasure-coded objects.

	isEC       bool
	name       Name   // current or future name
	linkedPath string // the file's path while it awaits Confirm
}

// Create starts a new body. size is the number of bytes to reserve, or -1 if unknown. An error
// of kind swift.NoDevice means that the device is full.
func (o *Object) Create(size int64) (*Writer, error) {
	const op = "diskfile.Create"
	if err := o.Admit(size); err != nil {
		return nil, err
	}
	w, err := o.create(ExtData)
	if err != nil {
		return nil, wrapError(op, o.Dir, asRefusal(err))
	}
	w.sum = md5sum.New()
	if o.dev.m.cfg.BlockChecksums && (size <= 0 || size > maxUnsummed) {
		w.blocks = newBlockSums()
	}
	if w.buffering = !o.dev.log.Disabled() && size <= maxLogged; w.buffering {
		w.body = make([]byte, 0, max(size, 0))
	}
	if err := w.preallocate(size); err != nil {
		w.Close()
		return nil, wrapError(op, o.Dir, asRefusal(err))
	}
	return w, nil
}

// Delete writes a tombstone, even if the device is full.
func (o *Object) Delete(ts swift.Timestamp) error {
	w, err := o.create(ExtTombstone)
	if err == nil {
		defer w.Close()
		err = w.Commit(ts, Metadata{})
	}
	if noRoom(err) && o.deleteInPlace(ts) {
		return nil
	}
	return wrapError("diskfile.Delete", o.Dir, err)
}

// DeletePromised is like Delete, but fails unless the promise still holds.
func (o *Object) DeletePromised(ts swift.Timestamp, p *Promise) error {
	w, err := o.create(ExtTombstone)
	if err == nil {
		defer w.Close()
		w.Promise = p
		err = w.Commit(ts, Metadata{})
	}
	return wrapError("diskfile.Delete", o.Dir, err)
}

// WriteMetadata writes a .meta file, which replaces the object's metadata. It returns an error
// of kind swift.NotFound if the object has been deleted meanwhile.
func (o *Object) WriteMetadata(ts swift.Timestamp, md Metadata) error {
	if err := o.Admit(0); err != nil {
		return err
	}
	w, err := o.create(ExtMeta)
	if err != nil {
		return wrapError("diskfile.WriteMetadata", o.Dir, err)
	}
	defer w.Close()
	return w.Commit(ts, md)
}

func (o *Object) create(ext string) (*Writer, error) {
	w := &Writer{obj: o, ext: ext}
	d := o.dev
	dir := o.partitionDir()
	f, err := d.fs.CreateUnnamed(dir, filePerm)
	if notExist(err) {
		if _, err = d.makeDir(dir); err != nil {
			return nil, err
		}
		f, err = d.fs.CreateUnnamed(dir, filePerm)
	}
	if errors.Is(err, host.ErrUnsupported) {
		f, w.tmp, err = d.createTemp(path.Join(d.Path, o.Policy.TmpDir()))
	}
	if err != nil {
		return nil, err
	}
	w.file = f
	return w, nil
}

// tempName returns a random name for a temporary file in dir.
func tempName(dir string) string {
	return path.Join(dir, "tmp"+strconv.FormatUint(rand.Uint64(), 36)+".tmp")
}

// createTemp makes a file with a temporary name in dir.
func (d *Device) createTemp(dir string) (host.File, string, error) {
	name := tempName(dir)
	const flags = host.ReadWrite | host.Create | host.Exclusive
	f, err := d.fs.OpenFile(name, flags, filePerm)
	if notExist(err) {
		if _, err = d.makeDir(dir); err != nil {
			return nil, "", err
		}
		f, err = d.fs.OpenFile(name, flags, filePerm)
	}
	return f, name, err
}

// Admit returns an error of kind swift.NoDevice unless the device has room for size bytes at the object's priority.
func (o *Object) Admit(size int64) error {
	d := o.dev
	reserve := d.m.cfg.Devices.Reserve
	if size > 0 && !d.m.cfg.Preallocate { // as in Swift
		reserve.Value = 0
	}
	if reserve.Value == 0 && !ballast.Enabled(d.fs) {
		return nil
	}
	return wrapError("diskfile.Admit", o.Dir, ballast.Admit(d.fs, d.Path, reserve, o.Priority, max(size, 0)))
}

// preallocate reserves the space for a body. If its size is unknown, Write repeats the admission every reserveStep bytes.
func (w *Writer) preallocate(size int64) error {
	if w.reserveCheckedTo = reserveStep; size <= 0 {
		return nil
	}
	if w.reserveCheckedTo = math.MaxInt64; !w.obj.dev.m.cfg.Preallocate {
		return nil
	}
	if err := w.bodyFile().Preallocate(size); !errors.Is(err, host.ErrUnsupported) {
		return err
	}
	return nil
}

// bodyFile returns the file for writing the body, which in an upload must not draw on the ballast.
func (w *Writer) bodyFile() host.File {
	if w.obj.Priority == ballast.Upload {
		return ballast.FileWithout(w.file)
	}
	return w.file
}

// reserveStep is the number of bytes between reserve checks for a body of unknown size.
const reserveStep = 16 << 20

// Write appends to the body.
func (w *Writer) Write(p []byte) (int, error) {
	n, err := w.bodyFile().Write(p)
	if w.blocks != nil {
		w.blocks.add(p[:n])
	} else if w.skipsMD5 {
		w.crc = crc32.Update(w.crc, castagnoli, p[:n])
	}
	if !w.skipsMD5 {
		w.sum.Write(p[:n])
	}
	w.size += int64(n)
	if w.buffering = w.buffering && w.size <= maxLogged; w.buffering {
		w.body = append(w.body, p[:n]...)
	}
	if err == nil && w.size > w.reserveCheckedTo {
		w.reserveCheckedTo = w.size + reserveStep
		err = w.obj.Admit(0)
	}
	if err == nil && w.size-w.synced >= perturb.Choose(perturb.BodySyncedEarly, w.obj.dev.m.cfg.BytesPerSync, 0) {
		if err = w.file.Sync(); err == nil {
			w.file.DropCache(w.synced, w.size-w.synced)
			w.synced = w.size
		}
	}
	return n, wrapError("diskfile.Write", w.obj.Dir, asRefusal(err))
}

// Size returns the number of bytes written.
func (w *Writer) Size() int64 { return w.size }

// ETag returns the hexadecimal MD5 of the bytes written.
func (w *Writer) ETag() string {
	if w.skipsMD5 {
		assert.That(w.etag != "", "a body has the sender's ETag only after its CRC32C has matched")
		return w.etag
	}
	return hex.EncodeToString(w.sum.Sum(nil))
}

// SkipMD5 leaves the MD5 to the sender of the body. Call it before the first Write, and AcceptETag after the last.
func (w *Writer) SkipMD5() { w.skipsMD5 = true }

// AcceptETag takes the MD5 and CRC32C that the sender has computed over the same bytes. It returns an error of kind
// swift.Corrupt if the bytes written have another CRC32C.
func (w *Writer) AcceptETag(etag string, crc uint32) error {
	if w.blocks != nil {
		w.crc = w.blocks.upTo(w.size)
	}
	if w.crc != crc {
		return swift.E("diskfile.AcceptETag", w.obj.Dir, swift.Corrupt, fmt.Errorf("the body was corrupted in transit: it has CRC32C %08x, not %08x", w.crc, crc))
	}
	w.etag = etag
	return nil
}

// Close discards an uncommitted file. After a commit, it waits until the obsolete files are
// removed.
func (w *Writer) Close() {
	if w.cleanupDone != nil {
		<-w.cleanupDone
	}
	w.release()
}

// release releases the writer's resources.
func (w *Writer) release() {
	if w.invalidation != nil {
		w.invalidation.close()
		w.invalidation = nil
	}
	w.abort()
}

func (w *Writer) abort() {
	if w.done {
		return
	}
	w.done = true
	_ = w.file.Close() // the content is being discarded
	if w.tmp != "" {
		_ = w.obj.dev.fs.Remove(w.tmp)
	}
}
