package http1

import (
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
)

// AppendRequestLine appends a request's first line. The target must already be encoded.
func AppendRequestLine(dst []byte, method, target string) []byte {
	dst = append(dst, method...)
	dst = append(dst, ' ')
	dst = append(dst, target...)
	return append(dst, " HTTP/1.1\r\n"...)
}

// AppendStatusLine appends a response's first line.
func AppendStatusLine(dst []byte, status int, reason string) []byte {
	dst = append(dst, "HTTP/1.1 "...)
	dst = strconv.AppendInt(dst, int64(status), 10)
	dst = append(dst, ' ')
	dst = append(dst, reason...)
	return append(dst, "\r\n"...)
}

// AppendField appends a field. Control characters of the value become spaces.
func AppendField(dst []byte, name, value string) []byte {
	dst = append(dst, name...)
	dst = append(dst, ": "...)
	value = trim(value)
	from := len(dst)
	dst = append(dst, value...)
	if !ValidValue(value) {
		for i, c := range dst[from:] {
			if class[c] == control {
				dst[from+i] = ' '
			}
		}
	}
	return append(dst, "\r\n"...)
}

// AppendHeader appends the fields of h sorted by name, omitting invalid names and those for
// which skip, if not nil, returns true. Non-ASCII names come last, because Python's
// http.client treats the first of them as the end of the header. The framing fields must
// already be in dst.
func AppendHeader(dst []byte, h http.Header, skip func(name string) bool) []byte {
	var few [32]string
	names := few[:0]
	var nonASCII []string
	for name := range h {
		union, all := classesOf(name)
		switch {
		case !all || union&control != 0 || name == "" || skip != nil && skip(name):
		case union&high != 0:
			nonASCII = append(nonASCII, name)
		default:
			names = append(names, name)
		}
	}
	slices.Sort(names)
	slices.Sort(nonASCII)
	for _, name := range append(names, nonASCII...) {
		for _, value := range h[name] {
			dst = AppendField(dst, name, value)
		}
	}
	return dst
}

const (
	crlf      = "\r\n"
	lastChunk = "0\r\n\r\n"
)

// ChunkWriter writes a chunked body, one unbuffered chunk per Write. Close writes the end of
// the body and leaves w open.
type ChunkWriter struct {
	w      io.Writer
	size   [18]byte
	pieces [3][]byte
	vector net.Buffers
}

// framedWriter is a connection that net.Buffers cannot write to in one call, such as one with TLS.
type framedWriter interface {
	WriteFramed(head, p, tail []byte) (int, error)
}

// NewChunkWriter returns a ChunkWriter on w. If w is a connection, each chunk is sent in one
// call.
func NewChunkWriter(w io.Writer) *ChunkWriter { return &ChunkWriter{w: w} }

// Write writes one chunk; none for an empty p, which would end the body.
func (c *ChunkWriter) Write(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	head := AppendChunkSize(c.size[:0], len(p))
	c.pieces = [3][]byte{head, p, []byte(crlf)}
	n, err := c.writePieces()
	c.pieces[1] = nil
	return min(max(n-len(head), 0), len(p)), err
}

func (c *ChunkWriter) writePieces() (int, error) {
	if w, ok := c.w.(framedWriter); ok {
		return w.WriteFramed(c.pieces[0], c.pieces[1], c.pieces[2])
	}
	c.vector = c.pieces[:]
	n, err := c.vector.WriteTo(c.w)
	return int(n), err
}

// Close writes the end of the body.
func (c *ChunkWriter) Close() error {
	_, err := io.WriteString(c.w, lastChunk)
	return err
}

// AppendChunkSize appends a chunk's size line.
func AppendChunkSize(dst []byte, size int) []byte {
	dst = strconv.AppendInt(dst, int64(size), 16)
	return append(dst, crlf...)
}
