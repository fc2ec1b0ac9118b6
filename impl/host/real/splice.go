//go:build linux && !portable

package real

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"

	"golang.org/x/sys/unix"

	"apus/impl/host"
)

// pipeSize is the capacity of a Splice, if the system allows pipes that large.
const pipeSize = 256 << 10

// maxPipes is the number of idle pipes kept for reuse.
const maxPipes = 64

// pipe is a pipe(2). It is empty while idle.
type pipe struct{ r, w int }

func newPipe() (*pipe, error) {
	var fds [2]int
	if err := unix.Pipe2(fds[:], unix.O_CLOEXEC|unix.O_NONBLOCK); err != nil {
		return nil, err
	}
	_, _ = unix.FcntlInt(uintptr(fds[1]), unix.F_SETPIPE_SZ, pipeSize) // a smaller pipe works too
	return &pipe{fds[0], fds[1]}, nil
}

func (p *pipe) close() {
	_ = unix.Close(p.r)
	_ = unix.Close(p.w)
}

// splice moves bytes by splice(2) through a pipe.
type splice struct {
	pipes    chan *pipe // the pool to return the pipe to
	p        *pipe
	src, dst syscall.RawConn
	held     int64 // bytes in the pipe
	want     int64
	n        int64
	err      error
	// fill and drain are stored to avoid allocating a closure per call.
	fill, drain func(fd uintptr) bool
}

var _ host.Splicer = (*Net)(nil)

// Splice implements host.Splicer for connections of this Net.
func (n *Net) Splice(dst, src net.Conn) host.Splice {
	if from, ok := src.(*inprocConn); ok {
		return n.spliceInproc(dst, from)
	}
	to, ok1 := dst.(*net.TCPConn)
	from, ok2 := src.(*net.TCPConn)
	if !ok1 || !ok2 {
		return nil
	}
	raw, err := from.SyscallConn()
	if err != nil {
		return nil
	}
	s := n.newSplice(to)
	if s == nil {
		return nil
	}
	s.src = raw
	s.fill = func(fd uintptr) bool { return s.move(int(fd), s.p.w, s.want) }
	return s
}

// newSplice returns a splice without a source, or nil on failure.
func (n *Net) newSplice(to *net.TCPConn) *splice {
	raw, err := to.SyscallConn()
	if err != nil {
		return nil
	}
	s := &splice{pipes: n.pipes, dst: raw}
	select {
	case s.p = <-n.pipes:
	default:
		if s.p, err = newPipe(); err != nil {
			return nil // out of descriptors; the caller copies instead
		}
	}
	s.drain = func(fd uintptr) bool { return s.move(s.p.r, int(fd), s.held) }
	return s
}

// move calls splice(2) and reports false if it would block.
func (s *splice) move(from, to int, limit int64) bool {
	for {
		s.n, s.err = unix.Splice(from, nil, to, nil, int(min(limit, pipeSize)), unix.SPLICE_F_MOVE|unix.SPLICE_F_NONBLOCK)
		switch s.err {
		case unix.EINTR:
		case unix.EAGAIN:
			return false
		default:
			return true
		}
	}
}

// Take implements host.Splice.
func (s *splice) Take(n int64) (int64, error) {
	if s.held > 0 || n <= 0 {
		return 0, errors.New("splice: cannot take bytes before the previous ones are written")
	}
	s.want = n
	err := s.src.Read(s.fill)
	switch {
	case err != nil:
		return 0, err
	case s.err != nil:
		return 0, os.NewSyscallError("splice", s.err)
	case s.n == 0:
		return 0, io.EOF
	}
	s.held = s.n
	return s.n, nil
}

// Give implements host.Splice.
func (s *splice) Give() (int64, error) {
	if s.held == 0 {
		return 0, errors.New("splice: no bytes to write")
	}
	err := s.dst.Write(s.drain)
	switch {
	case err != nil:
		return 0, err
	case s.err != nil:
		return 0, os.NewSyscallError("splice", s.err)
	}
	s.held -= s.n
	return s.n, nil
}

// Close implements host.Splice.
func (s *splice) Close() {
	if s.held > 0 {
		s.p.close()
		return
	}
	select {
	case s.pipes <- s.p:
	default:
		s.p.close()
	}
}

// load moves up to n bytes from the file's current position into the pipe. It returns io.EOF
// at the end of the file.
func (s *splice) load(f *os.File, n int64) error {
	raw, err := f.SyscallConn()
	if err != nil {
		return err
	}
	if cerr := raw.Control(func(fd uintptr) { s.move(int(fd), s.p.w, n) }); cerr != nil {
		return cerr
	}
	if s.err != nil {
		return os.NewSyscallError("splice", s.err)
	}
	if s.n == 0 {
		return io.EOF
	}
	s.held = s.n
	return nil
}
