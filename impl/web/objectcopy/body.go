package objectcopy

import (
	"errors"
	"io"

	"apus/impl/swift"
	"apus/impl/web"
)

// Body adapts the source's body for the PUT. If the source is truncated, the error must
// look like neither a complete copy nor a client disconnect.
type Body struct {
	body io.Reader
	name string // path of the destination
	left int64
}

var errShort = errors.New("copy source is shorter than its Content-Length")

// NewBody returns the body of the PUT that stores src at a path. It does not close src.
func NewBody(src *web.Response, path string) *Body {
	return &Body{body: src.Body, name: path, left: src.ContentLength}
}

// Complete reports whether all bytes of the source have been read.
func (b *Body) Complete() bool { return b.left == 0 }

// Read implements io.Reader.
func (b *Body) Read(p []byte) (int, error) {
	if b.left == 0 {
		return 0, io.EOF
	}
	n, err := b.body.Read(p[:min(int64(len(p)), b.left)])
	b.left -= int64(n)
	switch {
	case err == nil, err == io.EOF && b.left == 0:
		return n, nil
	case err == io.EOF:
		err = errShort
	}
	return n, swift.E("copy.Read", b.name, swift.Unavailable, err)
}
