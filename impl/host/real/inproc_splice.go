//go:build linux && !portable

package real

import (
	"errors"
	"net"
	"os"
	"sync"

	"apus/impl/host"
)

// spliceBuffer is the chunk size for copying bytes that are not in a file. It is small because
// every slow client holds one buffer.
const spliceBuffer = 32 << 10

var spliceBuffers = sync.Pool{New: func() any { return new([spliceBuffer]byte) }}

// inprocSplice is a Splice whose source is an in-process connection. File ranges are spliced
// from the file to the destination; other bytes are copied.
type inprocSplice struct {
	src   *inprocConn
	dst   net.Conn
	buf   *[spliceBuffer]byte
	bytes []byte  // taken and not yet written
	pipe  *splice // for file ranges; nil if dst is not a TCP connection
}

func (n *Net) spliceInproc(dst net.Conn, src *inprocConn) host.Splice {
	var pipe *splice
	switch dst := dst.(type) {
	case *net.TCPConn:
		pipe = n.newSplice(dst)
	case *inprocConn:
	default:
		return nil
	}
	return &inprocSplice{src: src, dst: dst, pipe: pipe, buf: spliceBuffers.Get().(*[spliceBuffer]byte)}
}

// Take implements host.Splice.
func (s *inprocSplice) Take(n int64) (int64, error) {
	if len(s.bytes) > 0 || s.pipe != nil && s.pipe.held > 0 || n <= 0 {
		return 0, errors.New("splice: cannot take bytes before the previous ones are written")
	}
	var move mover
	if s.pipe != nil {
		move = func(f *os.File, limit int64) (int64, error) {
			err := s.pipe.load(f, min(n, limit))
			return s.pipe.held, err
		}
	}
	m, err := s.src.in.read(s.buf[:min(n, spliceBuffer)], move)
	if err != nil {
		return 0, s.src.wrap("read", err)
	}
	if s.pipe == nil || s.pipe.held == 0 {
		s.bytes = s.buf[:m]
	}
	return int64(m), nil
}

// Give implements host.Splice.
func (s *inprocSplice) Give() (int64, error) {
	if len(s.bytes) == 0 {
		if s.pipe != nil {
			return s.pipe.Give()
		}
		return 0, errors.New("splice: no bytes to write")
	}
	n, err := s.dst.Write(s.bytes)
	s.bytes = s.bytes[n:]
	if n > 0 {
		err = nil // the next call reports it
	}
	return int64(n), err
}

// Close implements host.Splice.
func (s *inprocSplice) Close() {
	spliceBuffers.Put(s.buf)
	if s.pipe != nil {
		s.pipe.Close()
	}
}
