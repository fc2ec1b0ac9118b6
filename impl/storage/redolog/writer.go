package redolog

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"apus/impl/assert"
	"apus/impl/host"
	"apus/impl/perturb"
)

// Config holds the tunables of a Writer.
type Config struct {
	// SegmentSize is the size in bytes at which a segment is checkpointed.
	SegmentSize int64
	// A checkpoint runs Idle after the last record, and at the latest MaxAge after the first.
	Idle, MaxAge time.Duration
}

// maxSealed is the maximum number of segments that await a checkpoint.
const maxSealed = 2

// Writer writes the logs of one file system, and syncs them together. Its methods
// may be called from several goroutines.
type Writer struct {
	fs  host.FS
	cfg Config
	id  uint64 // the first half of the names of segments

	// writeLock serializes writes and guards the fields below. It is a channel because it is
	// held across I/O, which a mutex may not be.
	writeLock chan struct{}
	current   *segment   // nil until there is a record
	sealed    []*segment // closed to new records, oldest first
	count     uint64

	// checkpointLock serializes checkpoints, so that segments are removed in order.
	checkpointLock chan struct{}

	mu struct {
		sync.Mutex
		next        *batch // records waiting to be written, or nil
		spare       []byte
		busy        bool           // records were appended since the last checkpoint
		first, last host.Stopwatch // since the first and the last of them
		full        bool           // there are sealed segments
		timer       *time.Timer
	}
}

// batch is a group of records that become durable together.
type batch struct {
	buf     []byte
	owners  []*Log        // of each record
	entries int           // the number of records that are not optional
	done    chan struct{} // closed when the fields below are valid
	seg     *segment
	base    int64
	err     error
}

// NewWriter returns a Writer. It does no I/O.
func NewWriter(fsys host.FS, cfg Config) *Writer {
	return &Writer{fs: fsys, cfg: cfg, id: rand.Uint64(), writeLock: make(chan struct{}, 1), checkpointLock: make(chan struct{}, 1)}
}

func (w *Writer) append(l *Log, optional []byte, parts [][]byte) (*Entry, error) {
	b, at := w.enqueue(l, optional, parts)
	select {
	case <-b.done:
	case w.writeLock <- struct{}{}:
		select {
		case <-b.done: // another goroutine has written the batch
		default:
			w.commitBatch(b)
		}
		<-w.writeLock
	}
	if b.err != nil {
		return nil, b.err
	}
	return &Entry{writer: w, seg: b.seg, at: b.base + int64(at)}, nil
}

// enqueue adds a record to the next batch and returns its offset in the batch's buffer.
func (w *Writer) enqueue(l *Log, optional []byte, parts [][]byte) (b *batch, at int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.mu.next == nil {
		w.mu.next = &batch{buf: w.mu.spare[:0], done: make(chan struct{})}
		w.mu.spare = nil
	}
	b = w.mu.next
	if optional != nil {
		b.buf, b.owners = appendFrame(b.buf, kindOptional, optional), append(b.owners, l)
	}
	b.entries++
	at = len(b.buf)
	b.buf = appendFrame(b.buf, kindRecord, parts...)
	b.owners = append(b.owners, l)
	return b, at
}

// commitBatch writes a batch and wakes its waiters. The caller holds writeLock.
func (w *Writer) commitBatch(b *batch) {
	w.mu.Lock()
	assert.That(w.mu.next == b, "a batch is written once")
	w.mu.next = nil // closes the batch to new records
	w.mu.Unlock()
	b.seg, b.base, b.err = w.write(b)
	close(b.done)
	w.mu.Lock()
	defer w.mu.Unlock()
	if cap(b.buf) <= MaxRecord {
		w.mu.spare = b.buf
	}
	if b.err == nil {
		w.touchLocked()
	}
}

// write appends the batch to the current segment. The caller holds writeLock.
func (w *Writer) write(b *batch) (s *segment, base int64, err error) {
	s, err = w.segment(b.owners)
	if err != nil {
		return nil, 0, err
	}
	assert.That(!slices.Contains(w.sealed, s), "a sealed segment gets no records")
	base = s.size
	if err := s.append(b.buf, b.owners); err != nil {
		// Records after a partial one would not be found, and a complete one must not be
		// replayed, because its writer gets an error.
		_ = s.file.Truncate(base)
		w.seal()
		return nil, 0, err
	}
	s.unapplied.Add(b.entries)
	s.entries.Add(int64(b.entries))
	assert.That(s.size == base+int64(len(b.buf)), "records follow each other without gaps")
	if s.size >= w.cfg.SegmentSize || perturb.LogCheckpointEarly.Taken() {
		w.seal()
	}
	return s, base, nil
}

// segment returns the segment to write to, linked into the logs of all owners. The caller
// holds writeLock.
func (w *Writer) segment(owners []*Log) (*segment, error) {
	err := w.ensureSegment(owners)
	if errors.Is(err, errRemounted) {
		w.seal()
		err = w.ensureSegment(owners)
	}
	if errors.Is(err, host.ErrCrossDevice) {
		return nil, errUnshared
	}
	if err != nil {
		if w.current != nil {
			w.seal()
		}
		return nil, err
	}
	return w.current, nil
}

// ensureSegment creates the current segment if necessary and links it into the logs of all
// owners.
func (w *Writer) ensureSegment(owners []*Log) error {
	if w.current == nil {
		if len(w.sealed) >= maxSealed {
			return ErrFull
		}
		w.count++
		s, err := createSegment(w.fs, fmt.Sprintf("%016x%016x", w.id, w.count), owners[0])
		if err != nil {
			return err
		}
		w.current = s
	}
	checked := make([]*Log, 0, 8)
	for _, l := range owners {
		if slices.Contains(checked, l) {
			continue
		}
		if err := w.current.ensureLinked(l); err != nil {
			if errors.Is(err, host.ErrCrossDevice) {
				// Links do not cross mounts, not even of one file system.
				l.unshared.Store(true)
			}
			return err
		}
		checked = append(checked, l)
	}
	return nil
}

// seal closes the current segment to new records and schedules a checkpoint. The caller holds
// writeLock.
func (w *Writer) seal() {
	assert.That(len(w.writeLock) > 0, "a segment is sealed under the write lock")
	assert.That(len(w.sealed) < maxSealed, "at most maxSealed segments await a checkpoint")
	w.sealed = append(w.sealed, w.current)
	w.current = nil
	w.mu.Lock()
	defer w.mu.Unlock()
	w.mu.full = true
	w.armLocked(0)
}
