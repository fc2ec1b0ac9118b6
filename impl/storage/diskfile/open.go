package diskfile

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"path"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"apus/impl/assert"
	"apus/impl/host"
	"apus/impl/rare"
	"apus/impl/swift"
)

// OpenOptions controls Object.Open.
type OpenOptions struct {
	// Now is the time of the request, against which X-Delete-At is checked.
	Now swift.Timestamp
	// Expired opens objects past their X-Delete-At as well.
	Expired bool
	// Modernize adds the metadata checksum to files from early Swift versions, which lack it.
	Modernize bool
	// Prefs selects the fragment of an erasure-coded object to open.
	Prefs FragmentPrefs
}

// File is an open object. The caller must close it or transfer ownership with Body.
type File struct {
	// Metadata is the current metadata: that of the .data file merged with that of a later
	// .meta file.
	Metadata Metadata
	// DataMetadata and MetaMetadata are the metadata of the individual files. MetaMetadata is
	// nil if there is no .meta file.
	DataMetadata, MetaMetadata Metadata
	DataTimestamp              swift.Timestamp
	Size                       int64
	// Fragments lists all of the device's fragments of an erasure-coded object.
	Fragments []FragmentSet

	obj  *Object
	file host.File // nil after OpenCached without the body
	name string    // of the .data file
	tail overflow  // location of metadata stored after the body

	listing []string // of the directory; nil if that has further files, such as those of writes in progress

	sums     *blockSums // valid if sumsRead
	sumsRead bool
	// knownCRC, which only cached files have, holds the CRC32C of a small body once that has matched its ETag.
	knownCRC *atomic.Pointer[uint32]

	modified     time.Time // of the .data file
	verification *Body     // progress of Verify, if it ran out of time
	verified     bool      // Verify has succeeded
}

// Timestamp returns the time of the last write of the object or its metadata.
func (f *File) Timestamp() swift.Timestamp { return f.Metadata.Timestamp() }

// ContentTypeTimestamp returns the time at which the content type was set.
func (f *File) ContentTypeTimestamp() swift.Timestamp {
	if ts, err := swift.ParseTimestamp(f.Metadata[KeyContentTime]); err == nil {
		return ts
	}
	return f.DataTimestamp
}

// Durable returns the timestamp of the newest confirmed write, or zero if there is none.
// Writes of replicated objects are always confirmed.
func (f *File) Durable() swift.Timestamp {
	if f.Fragments == nil {
		return f.DataTimestamp
	}
	if s := confirmedSet(f.Fragments); s != nil {
		return s.Timestamp
	}
	return swift.Timestamp{}
}

// Close releases the file.
func (f *File) Close() {
	if f.file != nil {
		_ = f.file.Close() // only read from
	}
}

// openAttempts is how often opening is tried while files are being replaced.
const openAttempts = 8

// errChanged means that a file disappeared between listing and opening.
var errChanged = errors.New("files keep being replaced")

// Open opens the object. If it does not exist, the error is of kind swift.NotFound and wraps
// *Missing. Kind swift.Unavailable means that concurrent writes prevented a consistent view. A
// corrupt object is quarantined.
func (o *Object) Open(opt OpenOptions) (*File, error) {
	const op = "diskfile.Open"
	o, err := o.readLocation()
	if err != nil {
		return nil, wrapError(op, o.Dir, err)
	}
	for range openAttempts {
		f, err := o.tryOpen(opt)
		if errors.Is(err, errChanged) {
			continue
		}
		if swift.Is(err, swift.Corrupt) {
			o.recoverFromLog()
			f, err = o.reopenOrQuarantine(opt)
			if errors.Is(err, errChanged) {
				continue
			}
		}
		return f, err
	}
	return nil, swift.E(op, o.Dir, swift.Unavailable, errChanged)
}

// reopenOrQuarantine retries the open under the object's lock and quarantines the object if it
// is still corrupt.
func (o *Object) reopenOrQuarantine(opt OpenOptions) (*File, error) {
	defer o.lock()()
	files, _ := o.list() // empty if the directory itself is corrupt
	f, err := o.tryOpen(opt)
	if !swift.Is(err, swift.Corrupt) {
		rare.ObjectRecovered.Hit()
		return f, err
	}
	qerr := o.checkNotLogged(files...)
	if qerr == nil {
		qerr = o.moveToQuarantine(err, o.visible(files))
	}
	if qerr != nil {
		return nil, wrapError("diskfile.Quarantine", o.Dir, qerr)
	}
	return nil, swift.E("diskfile.Open", o.Dir, swift.NotFound, &Missing{Quarantined: true})
}

func (o *Object) tryOpen(opt OpenOptions) (*File, error) {
	const op = "diskfile.Open"
	missing := func(m *Missing) (*File, error) { return nil, swift.E(op, o.Dir, swift.NotFound, m) }
	_ = o.syncFailedWrites() // on error, the files of failed writes stay hidden
	files, err := o.list()
	if unlistable(err) {
		return nil, swift.E(op, o.Dir, swift.Corrupt, fmt.Errorf("%w: %w", errUnlistable, err))
	}
	if err != nil {
		return nil, wrapError(op, o.Dir, err)
	}
	files = o.withPendingReplay(files)
	o.absent.Store(files == nil)
	have := o.classifyWith(o.visible(files), opt.Prefs)
	if m, err := o.checkPendingReplay(&have); err != nil {
		return nil, err
	} else if m != nil {
		return missing(m)
	}
	if have.Data == nil {
		m, err := o.readTombstone(have.Tombstone)
		if err != nil {
			return nil, err
		}
		m.Posted = have.postedWithoutData()
		return missing(m)
	}
	f := &File{obj: o, name: have.Data.File, DataTimestamp: have.Data.Timestamp, Fragments: have.Fragments}
	if len(files) == 1 || len(files) == 2 && have.Meta != nil {
		f.listing = files
	}
	if err := f.open(have, opt); err != nil {
		return nil, err
	}
	if m, err := f.verify(opt); err != nil || m != nil {
		f.Close()
		if m != nil {
			return missing(m)
		}
		return nil, err
	}
	return f, nil
}

// readTombstone describes a missing object from its tombstone, which may be nil. A corrupt
// tombstone is an error of kind swift.Corrupt.
func (o *Object) readTombstone(tombstone *Name) (*Missing, error) {
	if tombstone == nil {
		at, err := o.packed()
		return &Missing{Timestamp: at}, wrapError("diskfile.Open", o.Dir, err)
	}
	s, err := o.readMetadataByName(tombstone.File, OpenOptions{})
	if errors.Is(err, errChanged) || swift.Is(err, swift.Corrupt) {
		return nil, err
	}
	if err == nil && !o.Path.IsObject() {
		_ = o.verifyName(s.metadata[KeyName]) // a name that does not match the hash is ignored
	}
	return &Missing{Timestamp: tombstone.Timestamp}, nil // the file name is enough
}

// open opens the .data file and reads the metadata of all current files.
func (f *File) open(have OnDisk, opt OpenOptions) error {
	file, err := f.obj.openFile(have.Data.File)
	if err != nil {
		return err
	}
	f.file = file
	s, err := f.obj.readFileMetadata(file, opt)
	if err == nil {
		f.DataMetadata, f.Metadata, f.tail = s.metadata, s.metadata, s.tail
		if have.Meta != nil {
			err = f.readMeta(have, opt)
		}
	}
	if err != nil {
		f.Close()
	}
	return err
}

func (o *Object) openFile(name string) (host.File, error) {
	file := path.Join(o.Dir, name)
	f, err := o.dev.fs.OpenFile(file, host.ReadOnly, 0)
	switch {
	case err == nil:
		return f, nil
	case notExist(err):
		rare.ReplacedUnderRead.Hit()
		return nil, errChanged
	case errors.Is(err, host.ErrNoXattr), errors.Is(err, host.ErrCorrupt):
		return nil, swift.E("diskfile.Open", file, swift.Corrupt, err)
	}
	return nil, wrapError("diskfile.Open", file, err)
}

func (o *Object) readMetadataByName(name string, opt OpenOptions) (storedMetadata, error) {
	f, err := o.openFile(name)
	if err != nil {
		return storedMetadata{}, err
	}
	defer f.Close() // only read from
	return o.readFileMetadata(f, opt)
}

func (o *Object) readFileMetadata(f host.File, opt OpenOptions) (storedMetadata, error) {
	s, err := readStoredMetadata(f)
	if err != nil || s.hasChecksum || !opt.Modernize {
		return s, err
	}
	if err := f.SetXattr(checksumXattr, []byte(s.sum)); err != nil {
		o.dev.m.host.Log.LogAttrs(context.Background(), slog.LevelWarn, "cannot add a checksum to metadata",
			slog.String("path", o.Dir), slog.Any("error", err))
	}
	return s, nil
}

// readMeta reads the newest .meta file, takes the content type from the other
// one if there are two, and merges.
func (f *File) readMeta(have OnDisk, opt OpenOptions) error {
	s, err := f.obj.readMetadataByName(have.Meta.File, opt)
	if err != nil {
		return err
	}
	m := s.metadata
	if have.ContentType != nil && have.ContentType.File != have.Meta.File {
		rare.TwoMetas.Hit()
		c, err := f.obj.readMetadataByName(have.ContentType.File, opt)
		if err != nil {
			return err
		}
		set, _ := swift.ParseTimestamp(c.metadata[KeyContentTime])
		had, _ := swift.ParseTimestamp(m[KeyContentTime])
		if c.metadata[KeyContentType] != "" && set.After(had) && set.After(f.DataTimestamp) {
			m[KeyContentType], m[KeyContentTime] = c.metadata[KeyContentType], c.metadata[KeyContentTime]
		}
	}
	f.MetaMetadata = m
	f.merge()
	for _, key := range [...]string{KeyETag, KeyContentLength} {
		value, ok := f.DataMetadata[key]
		assert.That(!ok || f.Metadata[key] == value, "a POST changes neither the ETag nor the length")
	}
	return nil
}

// persistent reports whether key is one that a POST cannot change.
func persistent(key string) bool {
	switch key = strings.ToLower(key); key {
	case "content-length", "deleted", "etag", "x-static-large-object":
		return true
	}
	return strings.HasPrefix(key, "x-object-sysmeta-")
}

func (f *File) merge() {
	f.Metadata = f.MetaMetadata.Clone()
	for k, v := range f.DataMetadata {
		if persistent(k) {
			f.Metadata[k] = v
		}
	}
	delete(f.MetaMetadata, KeyName)
	set, err := swift.ParseTimestamp(f.MetaMetadata[KeyContentTime])
	if ct, ok := f.DataMetadata[KeyContentType]; ok && (err != nil || f.DataTimestamp.After(set)) {
		f.Metadata[KeyContentType] = ct
		delete(f.Metadata, KeyContentTime)
	}
}

// verify checks the metadata against the directory, the clock and the file.
func (f *File) verify(opt OpenOptions) (*Missing, error) {
	corrupt := func(format string, args ...any) error {
		return swift.E("diskfile.Open", path.Join(f.obj.Dir, f.name), swift.Corrupt, fmt.Errorf(format, args...))
	}
	name, ok := f.Metadata[KeyName]
	if !ok {
		return nil, corrupt("metadata has no name")
	}
	if err := f.obj.verifyName(name); err != nil {
		return nil, err
	}
	if at, ok := f.Metadata[KeyDeleteAt]; ok {
		if _, ok := parseDeleteAt(at); !ok {
			return nil, corrupt("X-Delete-At %q is not a number", at)
		}
		if opt.hasExpired(f.Metadata) {
			return &Missing{Expired: true, Timestamp: f.Timestamp(), Metadata: f.Metadata}, nil
		}
	}
	size, err := strconv.ParseInt(f.Metadata[KeyContentLength], 10, 64)
	if err != nil {
		return nil, corrupt("Content-Length %q is not a number", f.Metadata[KeyContentLength])
	}
	info, err := f.file.Stat()
	if err != nil {
		return nil, wrapError("diskfile.Open", path.Join(f.obj.Dir, f.name), err)
	}
	if f.tail.length > 0 && f.tail.offset != size || info.Size() != size+f.tail.length {
		return nil, corrupt("the file has %d bytes, but its Content-Length is %d", info.Size()-f.tail.length, size)
	}
	f.Size, f.modified = size, info.ModTime()
	return nil, nil
}

// verifyName checks the object name stored in a file's metadata. It sets Path if that was
// unknown.
func (o *Object) verifyName(name string) error {
	if !o.Path.IsObject() {
		p, err := swift.ParsePath(name)
		if err != nil || !p.IsObject() || o.dev.m.hasher.Hash(p) != o.hash {
			misplaced := fmt.Errorf("the name %q does not belong in this directory", name)
			if o.KeepMisplaced {
				return swift.E("diskfile.Open", o.Dir, swift.Other, fmt.Errorf("%w; compare the hash prefix and suffix in swift.conf", misplaced))
			}
			return swift.E("diskfile.Open", o.Dir, swift.Corrupt, misplaced)
		}
		o.Path = p
		return nil
	}
	if name != o.Path.String() {
		return swift.E("diskfile.Open", o.Dir, swift.Other, fmt.Errorf("hash collision: the directory holds %q, expected %q", name, o.Path))
	}
	return nil
}

// readFull reads the whole file into p.
func (f *File) readFull(p []byte) error {
	n, err := f.file.ReadAt(p, 0)
	if n == len(p) {
		return nil
	}
	if err == nil || errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return err
}
