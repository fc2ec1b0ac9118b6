package redolog

import (
	"bytes"
	"errors"
	"hash/crc32"
	"io/fs"
	"maps"
	"path"
	"slices"

	"apus/impl/assert"
	"apus/impl/host"
	"apus/impl/perturb"
)

// Index finds the records with a given key in the log of a device, including the segments that other
// processes are still writing. Any of these records may be replayed, so whatever supersedes one of
// them must not be removed yet. The index reads each record once, however often it is queried. Its
// methods may be called from several goroutines.
type Index struct {
	fs  host.FS
	dir string
	key func(record []byte) string
	// lock guards segments. It is held during I/O, and waiting for a sync.Mutex would stop simulated time.
	lock     chan struct{}
	segments map[string]*segmentIndex // by file name
}

// segmentIndex indexes the part of a segment that has been read.
type segmentIndex struct {
	salt    []byte
	end     int64
	offsets map[uint32][]int64 // of the device's records, by the checksum of their key
	void    map[int64]bool
}

// NewIndex returns an index of the log in dir. It does no I/O.
func NewIndex(fsys host.FS, dir string, key func(record []byte) string) *Index {
	return &Index{fs: fsys, dir: dir, key: key, lock: make(chan struct{}, 1), segments: map[string]*segmentIndex{}}
}

// Find calls do, in log order, for each record that has the key. do must not keep the record.
func (x *Index) Find(key string, do func(segment string, record []byte)) error {
	_, err := x.FindAfter(key, nil, do)
	return err
}

// Cursor is a position in the log: an offset for each segment, by its salt.
type Cursor map[string]int64

// FindAfter is like Find, but skips the records before a cursor that it has returned for the same key.
func (x *Index) FindAfter(key string, after Cursor, do func(segment string, record []byte)) (Cursor, error) {
	x.lock <- struct{}{}
	defer func() { <-x.lock }()
	names, err := segments(x.fs, x.dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if perturb.LogIndexDropped.Taken() {
		clear(x.segments)
	}
	next := Cursor{}
	maps.DeleteFunc(x.segments, func(name string, _ *segmentIndex) bool { return !slices.Contains(names, name) })
	for _, name := range names {
		err := x.findLocked(name, key, after, next, do)
		if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, errEnd) { // otherwise the segment has been checkpointed
			return nil, err
		}
	}
	return next, nil
}

func (x *Index) findLocked(name, key string, after, next Cursor, do func(segment string, record []byte)) error {
	f, err := x.fs.OpenFile(name, host.ReadOnly, 0)
	if err != nil {
		return err
	}
	defer f.Close() // only read from
	r := reader{file: f}
	if err := r.readHeader(); err != nil {
		return err
	}
	s := x.segments[name]
	if s == nil || !bytes.Equal(s.salt, r.salt) {
		s = &segmentIndex{salt: r.salt, end: r.at, offsets: map[uint32][]int64{}, void: map[int64]bool{}}
		x.segments[name] = s
	}
	device, _ := parseName(path.Base(name))
	if err := s.extend(&r, device, x.key); err != nil {
		return err
	}
	offsets := s.offsets[keySum(key)]
	first, _ := slices.BinarySearch(offsets, after[string(s.salt)])
	for _, r.at = range offsets[first:] {
		found, err := r.next()
		if err != nil {
			return err
		}
		if !s.void[found.at] && x.key(found.payload) == key {
			do(name, found.payload)
		}
	}
	next[string(s.salt)] = s.end
	return nil
}

// extend indexes the records that were appended since the last call.
func (s *segmentIndex) extend(r *reader, device uint16, key func(record []byte) string) error {
	for r.at = s.end; ; s.end = r.at {
		f, err := r.next()
		if errors.Is(err, errEnd) {
			return nil
		}
		if err != nil {
			return err
		}
		if at, ok := f.voids(); ok {
			s.void[at] = true
		} else if f.kind == kindRecord && f.device == device {
			sum := keySum(key(f.payload))
			n := len(s.offsets[sum])
			assert.That(n == 0 || s.offsets[sum][n-1] < f.at, "the index has each record once, in log order")
			s.offsets[sum] = append(s.offsets[sum], f.at)
		}
	}
}

func keySum(key string) uint32 { return crc32.Checksum([]byte(key), castagnoli) }
