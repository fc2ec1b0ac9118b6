package cluster

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"sync"

	"apus/sim/engine"
)

// logLimit is the maximum size of a machine's retained log, in bytes.
const logLimit = 256 << 10

// logBuffer keeps the tail of a machine's log, stamped with the machine's wall clock. Each
// record begins with the virtual time in seconds.
type logBuffer struct {
	clock   *engine.Clock
	inner   slog.Handler
	storage *logStorage
}

type logStorage struct {
	world      *engine.World
	machine    string
	encryption *Encryption       // nil unless the cluster encrypts
	observe    func(line []byte) // may be nil
	mu         struct {
		sync.Mutex
		text []byte
	}
}

func newLogBuffer(w *engine.World, machine string, clock *engine.Clock) *logBuffer {
	s := &logStorage{world: w, machine: machine}
	return &logBuffer{clock: clock, storage: s, inner: slog.NewTextHandler(s, nil)}
}

// Write appends a record, dropping the older half of the log when it is full.
func (s *logStorage) Write(p []byte) (int, error) {
	s.world.Note(NoteLog, s.machine, string(p))
	s.encryption.inspectLog(s.machine, p)
	if s.observe != nil {
		s.observe(p)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.mu.text)+len(p) > logLimit {
		keep := s.mu.text[len(s.mu.text)/2:]
		if i := bytes.IndexByte(keep, '\n'); i >= 0 {
			keep = keep[i+1:]
		}
		s.mu.text = append(s.mu.text[:0], keep...)
	}
	s.mu.text = append(fmt.Appendf(s.mu.text, "%.6f ", s.world.Now().Seconds()), p...)
	return len(p), nil
}

func (b *logBuffer) tail() []byte {
	b.storage.mu.Lock()
	defer b.storage.mu.Unlock()
	return bytes.Clone(b.storage.mu.text)
}

func (b *logBuffer) Enabled(_ context.Context, l slog.Level) bool { return l >= slog.LevelInfo }

func (b *logBuffer) Handle(ctx context.Context, r slog.Record) error {
	r.Time = b.clock.Now()
	return b.inner.Handle(ctx, r)
}

func (b *logBuffer) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &logBuffer{b.clock, b.inner.WithAttrs(attrs), b.storage}
}

func (b *logBuffer) WithGroup(name string) slog.Handler {
	return &logBuffer{b.clock, b.inner.WithGroup(name), b.storage}
}
