package real

import (
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"
)

// streamBuffer is the maximum number of bytes written and not yet read.
const streamBuffer = 256 << 10

var streamBuffers = sync.Pool{New: func() any { return new([streamBuffer]byte) }}

// stream is one direction of an in-process connection. Bytes are copied from the writer's
// slice directly to a waiting reader's, or else buffered. A range of a file stays in the file,
// and its writer blocks until it is read.
type stream struct {
	reader, writer streamEnd

	mu        sync.Mutex
	buf       *[streamBuffer]byte // nil while empty
	from      int                 // buf[from:to] is unread
	to        int
	dst       []byte // the buffer of a waiting reader, or nil
	got       int    // bytes copied to dst
	fileRange *fileRange
	ended     bool  // the writer will write no more
	readErr   error // returned to the reader instead of io.EOF, if set
	writeErr  error // returned to the writer, if set
}

// streamEnd is the reading or the writing end of a stream.
type streamEnd struct {
	opMu     sync.Mutex    // serializes reads or writes, as in package net
	wake     chan struct{} // capacity 1; signals a state change
	deadline time.Time     // guarded by stream.mu
	closed   bool          // this end was closed; guarded by stream.mu
	timer    *time.Timer   // guarded by opMu
}

// fileRange is a range of a file that the reader reads directly.
type fileRange struct {
	file          *os.File // read from its current position
	left          int64
	busy          bool  // the reader is reading it
	writerWaiting bool  // the writer is waiting for that read to end
	err           error // error from reading the file
}

func newStream() *stream {
	s := &stream{}
	s.reader.wake, s.writer.wake = make(chan struct{}, 1), make(chan struct{}, 1)
	return s
}

func (p *streamEnd) notify() {
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// overdue reports whether the deadline has passed. The caller holds stream.mu.
func (p *streamEnd) overdue() bool { return !p.deadline.IsZero() && !time.Now().Before(p.deadline) }

// wait returns when something may have changed, or with an error when the
// deadline has passed.
func (p *streamEnd) wait(deadline time.Time) error {
	if deadline.IsZero() {
		<-p.wake
		return nil
	}
	left := time.Until(deadline)
	if left <= 0 {
		return os.ErrDeadlineExceeded
	}
	if p.timer == nil {
		p.timer = time.NewTimer(left)
	} else {
		p.timer.Reset(left)
	}
	defer p.timer.Stop()
	select {
	case <-p.wake:
		return nil
	case <-p.timer.C:
		return os.ErrDeadlineExceeded
	}
}

// setDeadline sets the deadline of one end and wakes it.
func (s *stream) setDeadline(p *streamEnd, t time.Time) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p.closed {
		return net.ErrClosed
	}
	if !t.Equal(p.deadline) {
		p.deadline = t
		p.notify()
	}
	return nil
}

// mover consumes up to limit bytes from a file's current position.
type mover func(f *os.File, limit int64) (int64, error)

// read reads at least one byte into p. A file range is passed to move instead, if move is not
// nil.
func (s *stream) read(p []byte, move mover) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	if move == nil {
		move = func(f *os.File, limit int64) (int64, error) {
			n, err := f.Read(p[:min(int64(len(p)), limit)])
			return int64(n), err
		}
	}
	s.reader.opMu.Lock()
	defer s.reader.opMu.Unlock()
	for {
		n, l, err := s.tryRead(p)
		if l != nil {
			n, err = s.readFileRange(l, move)
		}
		if n > 0 || err != nil {
			return int(n), err
		}
		s.mu.Lock()
		deadline := s.reader.deadline
		s.mu.Unlock()
		err = s.reader.wait(deadline)
		if n := s.received(); n > 0 || err != nil {
			if n > 0 {
				err = nil
			}
			return n, err
		}
	}
}

// tryRead reads any available data. If there is none, it registers p as the destination for
// the next bytes until received is called.
func (s *stream) tryRead(p []byte) (n int64, l *fileRange, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.reader.closed:
		return 0, nil, net.ErrClosed
	case s.reader.overdue():
		return 0, nil, os.ErrDeadlineExceeded
	case s.from < s.to:
		return int64(s.unbuffer(p)), nil, nil
	case s.fileRange != nil:
		s.fileRange.busy = true
		return 0, s.fileRange, nil
	case s.readErr != nil:
		return 0, nil, s.readErr
	case s.ended:
		return 0, nil, io.EOF
	}
	s.dst, s.got = p, 0
	return 0, nil, nil
}

// unbuffer copies buffered bytes to p. The caller holds s.mu.
func (s *stream) unbuffer(p []byte) int {
	n := copy(p, s.buf[s.from:s.to])
	if s.from += n; s.from == s.to {
		streamBuffers.Put(s.buf)
		s.buf, s.from, s.to = nil, 0, 0
		s.writer.notify()
	}
	return n
}

// received returns the number of bytes copied to the slice that tryRead registered, and
// unregisters it.
func (s *stream) received() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := s.got
	s.dst, s.got = nil, 0
	return n
}

// readFileRange passes part of a file range to move. The caller has set busy.
func (s *stream) readFileRange(l *fileRange, move mover) (int64, error) {
	n, err := move(l.file, l.left)
	s.mu.Lock()
	defer s.mu.Unlock()
	l.busy = false
	l.left -= n
	if err != nil || l.left == 0 {
		// File errors are reported to the writer.
		l.err, s.fileRange = err, nil
	}
	if s.fileRange == nil || l.writerWaiting {
		s.writer.notify()
	}
	return n, nil
}

// write implements Write for the connection at the writing end.
func (s *stream) write(p []byte) (n int, err error) {
	s.writer.opMu.Lock()
	defer s.writer.opMu.Unlock()
	for {
		m, deadline, err := s.tryWrite(p[n:])
		if n += m; err != nil || n == len(p) {
			return n, err
		}
		if err := s.writer.wait(deadline); err != nil {
			return n, err
		}
	}
}

// tryWrite writes as much of p as fits without blocking.
func (s *stream) tryWrite(p []byte) (n int, deadline time.Time, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.checkWritable(); err != nil {
		return 0, time.Time{}, err
	}
	if s.dst != nil && s.got == 0 && len(p) > 0 {
		n = copy(s.dst, p)
		s.got = n
		s.reader.notify()
	}
	if n < len(p) {
		if s.buf == nil {
			s.buf = streamBuffers.Get().(*[streamBuffer]byte)
		}
		m := copy(s.buf[s.to:], p[n:])
		s.to += m
		n += m
	}
	return n, s.writer.deadline, nil
}

func (s *stream) checkWritable() error {
	switch {
	case s.writer.closed:
		return net.ErrClosed
	case s.writer.overdue():
		return os.ErrDeadlineExceeded
	case s.ended:
		return syscall.EPIPE
	}
	return s.writeErr
}

// sendFileRange lets the reader read n bytes from the file's current position. It blocks until
// the reader has consumed them or the write fails, and returns the number consumed.
func (s *stream) sendFileRange(file *os.File, n int64) (int64, error) {
	s.writer.opMu.Lock()
	defer s.writer.opMu.Unlock()
	l := &fileRange{file: file, left: n}
	for offered := false; ; {
		s.mu.Lock()
		err := s.checkWritable()
		if err == nil && !offered && s.from == s.to {
			s.fileRange, offered = l, true
			s.reader.notify()
		}
		done := offered && s.fileRange == nil
		deadline := s.writer.deadline
		s.mu.Unlock()
		if err == nil && !done {
			if err = s.writer.wait(deadline); err == nil {
				continue
			}
		}
		if left, ferr := s.withdrawFileRange(l); err == nil || left == 0 {
			return n - left, ferr
		} else {
			return n - left, err
		}
	}
}

// withdrawFileRange withdraws a file range once the reader is no longer reading it.
func (s *stream) withdrawFileRange(l *fileRange) (left int64, err error) {
	for {
		s.mu.Lock()
		busy := l.busy
		l.writerWaiting = busy
		if !busy && s.fileRange == l {
			s.fileRange = nil
		}
		left, err = l.left, l.err
		s.mu.Unlock()
		if !busy {
			if err == io.EOF { // the file is shorter than the range
				err = nil
			}
			return left, err
		}
		<-s.writer.wake
	}
}
