package web

import (
	"errors"
	"io"
	"net"
	"strings"
	"sync"

	"apus/impl/host"
	"apus/impl/web/http1"
)

const (
	copyBufferSize = 64 << 10
	// sendfileChunk limits the size of one call, so that the timeout measures a slow client's
	// progress.
	sendfileChunk = 1 << 20
	// maxBufferedBody is the largest body that is buffered and sent in one write with its
	// header.
	maxBufferedBody = 32 << 10
	writeBufferSize = maxBufferedBody + 4<<10
)

var (
	copyBuffers  = sync.Pool{New: func() any { return new([copyBufferSize]byte) }}
	writeBuffers = sync.Pool{New: func() any { return new([writeBufferSize]byte) }}
)

// framing is how the end of a response body is indicated.
type framing byte

const (
	sized          framing = iota // by Content-Length
	chunked                       // by the last chunk
	closeDelimited                // by closing the connection
)

// clientWriter writes a response to the client. It never exceeds the declared length, and
// applies the timeout to each write. A short body is sent together with the header; a body of
// unknown length is streamed unbuffered.
type clientWriter struct {
	c          *conn
	started    bool
	failed     bool // a write to the client failed
	unbuffered bool // each write is sent at once
	mode       framing
	left       int64                  // bytes remaining in a sized body
	buf        *[writeBufferSize]byte // the initial backing array of out
	out        []byte                 // not yet sent
	vector     net.Buffers
	pieces     [3][]byte
}

var (
	_ io.ReaderFrom   = (*clientWriter)(nil)
	_ io.StringWriter = (*clientWriter)(nil)
)

func (w *clientWriter) open(c *conn) {
	w.c, w.started = c, true
	w.buf = writeBuffers.Get().(*[writeBufferSize]byte)
	w.out = w.buf[:0]
}

func (w *clientWriter) free() {
	if w.buf != nil {
		writeBuffers.Put(w.buf)
		w.buf, w.out = nil, nil
	}
}

func (w *clientWriter) extendDeadline() {
	_ = w.c.nc.SetWriteDeadline(host.Deadline(w.c.serving.cfg.ClientTimeout))
}

// flush sends the buffered bytes.
func (w *clientWriter) flush() error {
	if len(w.out) == 0 {
		return nil
	}
	w.extendDeadline()
	_, err := w.c.nc.Write(w.out)
	w.out = w.out[:0]
	w.failed = w.failed || err != nil
	return err
}

// finish ends the body. After an error it still flushes the buffer, because the client may
// resume from that offset.
func (w *clientWriter) finish(err error) error {
	if err == nil && w.mode == chunked {
		w.out = append(w.out, lastChunk...)
	}
	if w.failed {
		return err
	}
	if ferr := w.flush(); err == nil {
		err = ferr
	}
	return err
}

func (w *clientWriter) copyFrom(body io.Reader) error {
	if wt, ok := body.(io.WriterTo); ok {
		_, err := wt.WriteTo(w)
		return err
	}
	_, err := w.ReadFrom(body)
	return err
}

// Write implements io.Writer.
func (w *clientWriter) Write(p []byte) (int, error) {
	excess := w.mode == sized && int64(len(p)) > w.left
	if excess {
		p = p[:w.left]
	}
	n, err := w.write(p)
	if w.mode == sized {
		w.left -= int64(n)
	}
	if err == nil && excess {
		err = errBodyLong
	}
	return n, err
}

// WriteString implements io.StringWriter, which avoids allocating a copy of s.
func (w *clientWriter) WriteString(s string) (int, error) {
	n, err := copyBuffered(w, strings.NewReader(s))
	return int(n), err
}

func (w *clientWriter) write(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	if w.canBufferRest() {
		w.out = append(w.out, p...)
		if int64(len(p)) < w.left {
			return len(p), nil
		}
		return len(p), w.flush()
	}
	var end []byte
	if w.mode == chunked {
		w.out, end = http1.AppendChunkSize(w.out, len(p)), crlf
	}
	if len(w.out)+len(p)+len(end) <= writeBufferSize {
		w.out = append(append(w.out, p...), end...)
		return len(p), w.flush()
	}
	return w.writeVector(p, end)
}

const lastChunk = "0\r\n\r\n"

var crlf = []byte("\r\n")

// canBufferRest reports whether the rest of the body fits in the buffer.
func (w *clientWriter) canBufferRest() bool {
	return w.mode == sized && !w.unbuffered && w.left <= int64(writeBufferSize-len(w.out))
}

// writeVector sends the buffered bytes, p and end in one call, without copying p.
func (w *clientWriter) writeVector(p, end []byte) (n int, err error) {
	w.extendDeadline()
	before := len(w.out)
	if before == 0 && end == nil {
		n, err = w.c.nc.Write(p)
	} else {
		w.vector = append(w.pieces[:0], w.out, p)
		if end != nil {
			w.vector = append(w.vector, end)
		}
		var all int64
		all, err = w.vector.WriteTo(w.c.nc)
		n = min(max(int(all)-before, 0), len(p))
		w.pieces, w.out = [3][]byte{}, w.out[:0]
	}
	w.failed = err != nil
	return n, err
}

// ReadFrom reads a short body directly into the buffer, and passes a file to sendfile one
// chunk at a time.
func (w *clientWriter) ReadFrom(src io.Reader) (n int64, err error) {
	rf, direct := w.c.nc.(io.ReaderFrom)
	switch {
	case w.canBufferRest():
		n, err = w.bufferRest(src)
	case w.mode == sized && direct && isFile(src):
		n, err = w.sendfile(rf, src)
	case w.shouldSplice():
		if cr, ok := src.(spliceableReader); ok {
			n, err = w.splice(cr)
			break
		}
		fallthrough
	default:
		return copyBuffered(writerOnly{w}, src)
	}
	if err == nil && w.left == 0 {
		err = w.checkEnd(src)
	}
	return n, err
}

// shouldSplice reports whether splicing is available and enough of the body remains.
func (w *clientWriter) shouldSplice() bool {
	return w.mode == sized && w.left >= minSpliceSize && w.c.serving.cfg.Splicer != nil
}

// isFile reports whether src is a file, or a LimitedReader of one, so that sendfile applies.
func isFile(src io.Reader) bool {
	if limit, ok := src.(*io.LimitedReader); ok {
		src = limit.R
	}
	_, ok := src.(interface{ Fd() uintptr })
	return ok
}

// bufferRest reads the rest of the body into the buffer, or as much as src has.
func (w *clientWriter) bufferRest(src io.Reader) (total int64, err error) {
	for w.left > 0 && err == nil {
		var n int
		have := len(w.out)
		n, err = src.Read(w.out[have : have+int(w.left)])
		w.out = w.out[:have+n]
		w.left -= int64(n)
		total += int64(n)
	}
	if err == io.EOF {
		err = nil
	}
	if w.left == 0 && err == nil {
		err = w.flush()
	}
	return total, err
}

func (w *clientWriter) sendfile(rf io.ReaderFrom, src io.Reader) (total int64, err error) {
	if err := w.flush(); err != nil {
		return 0, err
	}
	limit, limited := src.(*io.LimitedReader)
	for w.left > 0 {
		chunk := &io.LimitedReader{R: src, N: min(w.left, sendfileChunk)}
		if limited { // sendfile unwraps one LimitedReader, not two
			chunk.R, chunk.N = limit.R, min(chunk.N, limit.N)
		}
		want := chunk.N
		if want <= 0 {
			return total, nil
		}
		w.extendDeadline()
		n, err := rf.ReadFrom(chunk)
		total += n
		w.left -= n
		if limited {
			limit.N -= n
		}
		// A slow client has made progress. Where sendfile is unsupported, more may have been read than sent.
		if failed, ok := errors.AsType[net.Error](err); ok && failed.Timeout() && n > 0 && chunk.N == want-n {
			continue
		}
		if err != nil || n < want {
			return total, err
		}
	}
	return total, nil
}

// checkEnd verifies that src is exhausted after the declared length has been sent.
func (w *clientWriter) checkEnd(src io.Reader) error {
	switch n, err := io.ReadAtLeast(src, w.buf[:1], 1); {
	case n > 0:
		return errBodyLong
	case err == io.EOF:
		return nil
	default:
		return err
	}
}

// writerOnly and readerOnly hide the fast paths of the wrapped value.
type (
	writerOnly struct{ io.Writer }
	readerOnly struct{ io.Reader }
)

// copyBuffered is like io.Copy with a pooled buffer, using only Read and Write.
func copyBuffered(dst io.Writer, src io.Reader) (int64, error) {
	buf := copyBuffers.Get().(*[copyBufferSize]byte)
	defer copyBuffers.Put(buf)
	return io.CopyBuffer(writerOnly{dst}, readerOnly{src}, buf[:])
}
