package redolog

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"apus/impl/assert"
	"apus/impl/host"
	"apus/impl/perturb"
	"apus/impl/storage/ballast"
)

// Device is the interface through which a Log acts on its device.
type Device interface {
	// MakeLogDir durably creates the log's directory if it does not exist.
	MakeLogDir() error
	// Replay applies a record, even if it appears to be applied already, since readable data
	// need not be on disk. It syncs only if durably is set. After an error the record is kept,
	// and file, if not empty, is the path relative to the device that must not be read until
	// Replay succeeds; see Log.PendingFiles. It returns ErrRecord for a record that it cannot
	// parse.
	Replay(record []byte, durably bool) (file string, err error)
	// FinishWrites is called before a checkpoint. The device must finish any deferred parts of its
	// writes, without waiting for the log.
	FinishWrites()
	// CheckpointFailed reports why records could not be checkpointed or replayed. The records
	// are kept, and Log.Ready replays them.
	CheckpointFailed(error)
}

// Log is the log of one device. Its methods may be called from several
// goroutines.
type Log struct {
	fs     host.FS
	dir    string
	device Device
	cfg    Config

	shared      func() (*Writer, error)
	unshared    atomic.Bool // the device cannot share segments and has its own Writer
	unsupported atomic.Bool // the system does not report writeback errors
	own         func() *Writer
	open        atomic.Pointer[link] // the log's latest segment, while it is open
	names       sync.Map             // the paths of all its open segments

	recovery recovery
}

// Checkpoint timing for logs created by Open. An idle device soon looks as if it had no log,
// as under Python Swift, and can be unmounted.
const (
	idle   = 2 * time.Second
	maxAge = 30 * time.Second
)

// Open returns the Log in directory dir, which must be directly below the device's root, with
// segments of size bytes. Size 0 disables the log. If fsys is a host.Committer, all logs on
// one file system share a Writer, regardless of who opened them. Open does no I/O.
func Open(fsys host.FS, dir string, device Device, size int64) *Log {
	cfg := Config{SegmentSize: size, Idle: idle, MaxAge: maxAge}
	fsys = ballast.Without(fsys) // a full device does without the log
	c, ok := fsys.(host.Committer)
	if !ok {
		w := NewWriter(fsys, cfg)
		return NewLog(fsys, dir, device, cfg, func() (*Writer, error) { return w, nil })
	}
	return NewLog(fsys, dir, device, cfg, func() (*Writer, error) {
		w, err := c.Shared(path.Dir(dir), func() any { return NewWriter(fsys, cfg) })
		if err != nil {
			return nil, err
		}
		return w.(*Writer), nil
	})
}

// NewLog returns the Log in directory dir. It does no I/O. shared is called for each record
// and returns the Writer for dir's file system.
func NewLog(fsys host.FS, dir string, device Device, cfg Config, shared func() (*Writer, error)) *Log {
	return &Log{
		fs: fsys, dir: dir, device: device, cfg: cfg, shared: shared,
		own:      sync.OnceValue(func() *Writer { return NewWriter(fsys, cfg) }),
		recovery: recovery{replayLock: make(chan struct{}, 1)},
	}
}

// Disabled reports whether the log is known to accept no records.
func (l *Log) Disabled() bool { return l.cfg.SegmentSize == 0 || l.unsupported.Load() }

// Errors from Append. Nothing was written.
var (
	// ErrFull means that checkpoints are not keeping up with writes.
	ErrFull = errors.New("the write-ahead log is full and has not been checkpointed yet")
	// ErrDisabled means that the log accepts no records.
	ErrDisabled = errors.New("the write-ahead log is disabled")
)

// Append writes the concatenation of parts as one record and returns once it is durable. The
// caller must then apply the write, at the latest by the time its Device.FinishWrites returns, and
// call the Entry's Done, or Void if that fails. After an error the record may or may not be
// replayed later.
func (l *Log) Append(parts ...[]byte) (*Entry, error) { return l.AppendWith(nil, parts...) }

// AppendWith is like Append, but puts an optional record before the record, unless that is nil. The caller
// has already applied its write. Only Device.Replay sees optional records, and Void does not cancel them.
func (l *Log) AppendWith(optional []byte, parts ...[]byte) (*Entry, error) {
	size := len(optional)
	for _, p := range parts {
		size += len(p)
	}
	if size > MaxRecord {
		return nil, fmt.Errorf("a record of %d bytes is longer than %d", size, MaxRecord)
	}
	if l.Disabled() {
		return nil, ErrDisabled
	}
	if perturb.LogFull.Taken() {
		return nil, ErrFull
	}
	for {
		w, err := l.writer()
		if errors.Is(err, host.ErrUnsupported) {
			l.unsupported.Store(true)
		}
		if err != nil {
			return nil, err
		}
		if e, err := w.append(l, optional, parts); !errors.Is(err, errUnshared) {
			return e, err
		}
	}
}

// errUnshared means that a device in the batch has switched to its own Writer, so all records
// of the batch must be appended again.
var errUnshared = errors.New("a device cannot share the write-ahead log")

func (l *Log) writer() (*Writer, error) {
	if l.unshared.Load() {
		return l.own(), nil
	}
	return l.shared()
}

// Checkpoint makes the logged writes durable and removes their records. Records appended
// concurrently are kept.
func (l *Log) Checkpoint() error {
	if l.Disabled() {
		return nil
	}
	w, err := l.shared()
	if errors.Is(err, host.ErrUnsupported) && !l.HasRecords() {
		return nil // nothing can have been appended on this file system
	}
	if err == nil {
		err = w.checkpoint()
	}
	if l.unshared.Load() {
		err = errors.Join(err, l.own().checkpoint())
	}
	return err
}

// HasRecords reports whether the log may hold records that have not been checkpointed.
func (l *Log) HasRecords() bool { return l.open.Load() != nil }

// HasOtherWriter reports whether the directory has a segment that this Log is not writing, such as
// one of the other process during a reload.
func (l *Log) HasOtherWriter() (bool, error) {
	names, err := segments(l.fs, l.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return slices.ContainsFunc(names, func(name string) bool { _, own := l.names.Load(name); return !own }), err
}

// Close checkpoints the log and stops its background work until it is used again. Records that
// cannot be checkpointed remain for the next process.
func (l *Log) Close() error {
	l.recovery.stopRetries()
	return l.Checkpoint()
}

// Entry is a record whose write has yet to be applied. The caller must call Done,
// LeaveForReplay or Void.
type Entry struct {
	writer *Writer
	seg    *segment
	at     int64
	done   bool
}

// Done reports that the write has been applied. It need not be durable.
func (e *Entry) Done() {
	if assert.Check(!e.done, "a log entry is finished once") == nil {
		e.done = true
		e.seg.entries.Add(-1)
		e.seg.unapplied.Done()
	}
}

// LeaveForReplay reports that the write was not applied and must be replayed from the log.
func (e *Entry) LeaveForReplay() {
	e.seg.needsReplay.Store(true)
	e.Done()
}

// Void reports that the write was not applied and cancels the record. It returns once the
// cancellation is durable.
func (e *Entry) Void() error {
	defer e.Done()
	e.writer.writeLock <- struct{}{}
	defer func() { <-e.writer.writeLock }()
	return e.seg.append(voidFrame(e.at), nil)
}
