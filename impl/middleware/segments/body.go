package segments

import (
	"io"
	"net"

	"apus/impl/assert"
	"apus/impl/web"
)

// Body is the body of a large object. It opens no segment before Open, Read or OpenRange is
// called.
type Body struct {
	f      *Fetcher
	pieces func(start, end int64) Source
	size   int64
	full   *stream // nil until opened
}

var (
	_ io.ReadCloser  = (*Body)(nil)
	_ web.Ranger     = (*Body)(nil)
	_ web.ConnSource = (*Body)(nil)
)

// NewBody returns a body of size bytes, or -1 if the size is unknown. pieces yields the pieces
// of a range; end is -1 for an entire body of unknown size.
func NewBody(f *Fetcher, size int64, pieces func(start, end int64) Source) *Body {
	return &Body{f: f, pieces: pieces, size: size}
}

// Open opens the first segment.
func (b *Body) Open() (err error) {
	if b.full == nil {
		b.full, err = b.open(0, b.size)
	}
	return err
}

// open opens the first segment of a range, as pieces takes it.
func (b *Body) open(start, end int64) (*stream, error) {
	if b.f.isS3() && b.f.req.Authorize != nil && start != end {
		if err := b.f.checkAccess(b.pieces(start, end)); err != nil {
			return nil, err
		}
	}
	return b.f.stream(b.pieces(start, end), end-start)
}

func (b *Body) Read(p []byte) (int, error) {
	if err := b.Open(); err != nil {
		return 0, err
	}
	return b.full.Read(p)
}

// Conn implements web.ConnSource.
func (b *Body) Conn() (net.Conn, int64) {
	if b.full == nil {
		return nil, 0
	}
	return b.full.Conn()
}

// Took implements web.ConnSource.
func (b *Body) Took(n int64, err error) error { return b.full.Took(n, err) }

// Close closes the stream of the full body. Range readers must be closed separately.
func (b *Body) Close() error {
	if b.full == nil {
		return nil
	}
	return b.full.Close()
}

// OpenRange opens the first segment of a range.
func (b *Body) OpenRange(start, end int64) (io.ReadCloser, error) {
	if err := assert.Check(0 <= start && start <= end && end <= b.size, "a range lies within its large object", start, end, b.size); err != nil {
		return nil, err
	}
	s, err := b.open(start, end)
	if err != nil {
		return nil, err
	}
	return s, nil
}
