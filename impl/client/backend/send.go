package backend

import (
	"errors"
	"io"
	"net/http"
	"strconv"
	"strings"

	"apus/impl/host"
	"apus/impl/swift"
	"apus/impl/web/http1"
)

// pieceSize is the write size for a body that is streamed from a reader.
const pieceSize = 32 << 10

var errTarget = errors.New("query string contains characters that are invalid in a request line")

// rereadable is a body that can be read more than once.
type rereadable interface {
	io.ReaderAt
	Size() int64
}

// rereadableBody returns the body if it is rereadable and exactly ContentLength bytes long,
// and nil otherwise.
func (req *Request) rereadableBody() rereadable {
	if b, ok := req.Body.(rereadable); ok && b.Size() == req.ContentLength {
		return b
	}
	return nil
}

// appendBody appends all of body to dst.
func appendBody(dst []byte, body rereadable) ([]byte, error) {
	head := len(dst)
	dst = append(dst, make([]byte, body.Size())...)
	_, err := io.ReadFull(io.NewSectionReader(body, 0, body.Size()), dst[head:])
	return dst, err
}

// appendHead appends the request head. length is the body's length; noBody is set if there is
// no body.
func (x *exchange) appendHead(dst []byte, length int64, noBody bool) ([]byte, error) {
	req := x.req
	target := swift.QuotePath(req.Path)
	if req.RawQuery != "" {
		if !http1.ValidValue(req.RawQuery) || strings.ContainsAny(req.RawQuery, " \t") {
			return dst, errTarget
		}
		target += "?" + req.RawQuery
	}
	dst = http1.AppendRequestLine(dst, req.Method, target)
	dst = http1.AppendField(dst, "Host", req.Addr)
	switch {
	case noBody && req.Method != http.MethodPut && req.Method != http.MethodPost:
	case length < 0:
		dst = http1.AppendField(dst, "Transfer-Encoding", "chunked")
	default:
		dst = append(dst, "Content-Length: "...)
		dst = append(strconv.AppendInt(dst, length, 10), "\r\n"...)
	}
	if fingerprint := x.c.cfg.Fingerprint; fingerprint != "" {
		dst = http1.AppendField(dst, swift.BackendHash, fingerprint)
	}
	dst = http1.AppendHeader(dst, req.Header, isGenerated)
	return append(dst, "\r\n"...), nil
}

// isGenerated reports whether the Client generates a header field itself.
func isGenerated(name string) bool {
	switch name {
	case "Host", "Content-Length", "Transfer-Encoding", "Trailer", swift.BackendHash:
		return true
	}
	return false
}

// send writes the request: the head, together with a small rereadable body, and then the rest.
// It returns connection errors and stores body errors in x.bodyErr. The node timeout applies
// to each write; without a body, the same deadline also covers the response.
func (x *exchange) send() error {
	req, length := x.req, x.req.ContentLength
	if req.Body == nil {
		length = 0
	}
	out, err := x.appendHead(x.cn.out[:0], length, req.Body == nil)
	if err != nil {
		x.bodyErr = err
		return nil
	}
	body := req.Body
	if c := req.rereadableBody(); c != nil {
		body = io.NewSectionReader(c, 0, length)
		if length <= writeBuffer/2 {
			if out, x.bodyErr = appendBody(out, c); x.bodyErr != nil {
				return nil
			}
			length = 0
		}
	}
	if err := x.write(out); err != nil {
		return err
	}
	if length != 0 {
		return x.stream(body, length)
	}
	x.sentAll = true
	return nil
}

// write writes out, which starts with the request head, and keeps it as the connection's
// buffer.
func (x *exchange) write(out []byte) error {
	if cap(out) <= writeBuffer {
		x.cn.out = out
	}
	_ = x.cn.SetDeadline(host.Deadline(x.timeout))
	n, err := x.cn.Write(out)
	x.began = n > 0
	return err
}

// stream copies the body until it ends or the node responds.
func (x *exchange) stream(body io.Reader, length int64) error {
	defer x.setReadDeadline()
	piece := x.c.pieces.Get()
	defer piece.Release()
	s := newSink(x.cn, length)
	for s.left != 0 {
		p := s.fit(piece.Space())
		n, err := body.Read(p)
		if n > 0 {
			if x.cn.readable() {
				return nil
			}
			if err := s.write(p[:n], x.timeout); err != nil {
				return err
			}
		}
		if err == io.EOF {
			break
		}
		if err != nil {
			x.bodyErr = err
			return nil
		}
	}
	if s.left > 0 {
		x.bodyErr = errShortBody
		return nil
	}
	err := s.end(x.timeout)
	x.sentAll = err == nil
	return err
}
