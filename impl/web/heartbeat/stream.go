package heartbeat

import (
	"context"
	"io"
	"strings"
	"time"

	"apus/impl/host"
)

// Stream is the response body of bulk uploads and deletes, for which the client did not
// request heartbeats. It performs the work step by step while it is read, sends whitespace
// only if that takes long, and ends with a report. No work is in progress between steps, so
// closing it needs no cleanup.
type Stream struct {
	ctx  context.Context
	step func() []byte

	every     time.Duration
	watch     host.Stopwatch
	beats     int64 // heartbeat intervals elapsed at the last heartbeat
	beat      string
	separator string
	pending   []byte
	done      bool
}

var _ io.ReadCloser = (*Stream)(nil)

// NewStream returns a body in the given format. step performs one unit of work and returns
// nil, or the encoded report once all work is done. Whitespace is sent whenever another
// interval every has elapsed.
func NewStream(ctx context.Context, format string, every time.Duration, step func() []byte) *Stream {
	s := &Stream{ctx: ctx, step: step, every: every, watch: host.StartStopwatch(), beat: " "}
	if strings.HasSuffix(format, "/xml") {
		s.beat = "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n"
	}
	return s
}

// Read runs steps until there is output to return.
func (s *Stream) Read(p []byte) (int, error) {
	if len(s.pending) == 0 && s.done {
		return 0, io.EOF
	}
	if err := s.Work(); err != nil {
		return 0, err
	}
	n := copy(p, s.pending)
	s.pending = s.pending[n:]
	return n, nil
}

// Work runs steps until there is output, without consuming it. A filter whose steps read the
// request body calls it before responding. It fails only with the context's error.
func (s *Stream) Work() error {
	for len(s.pending) == 0 && !s.done {
		if err := s.ctx.Err(); err != nil {
			return err
		}
		if text := s.step(); text != nil {
			s.pending, s.done = append([]byte(s.separator), text...), true
			return nil
		}
		if s.every > 0 && int64(s.watch.Elapsed()/s.every) > s.beats {
			s.beats = int64(s.watch.Elapsed() / s.every)
			s.pending = []byte(s.beat)
			s.beat, s.separator = " ", "\r\n\r\n"
		}
	}
	return nil
}

// Done reports whether the work is done and only the report remains to be read.
func (s *Stream) Done() bool { return s.done }

// Close stops the work.
func (s *Stream) Close() error {
	s.done, s.pending = true, nil
	return nil
}
