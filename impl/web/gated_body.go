package web

import (
	"io"

	"apus/impl/swift"
)

// GatedBody withholds the last bytes of a body until Gate has succeeded. A PUT cannot commit without them.
type GatedBody struct {
	Reader
	// N counts the bytes that have been read. Length is negative if it is unknown.
	N, Length int64
	// Gate is nil once it has been called, and Err is its result.
	Gate func() error
	Err  error
}

func (b *GatedBody) Read(p []byte) (int, error) {
	n, err := b.Reader.Read(p)
	if b.N += int64(n); (b.N == b.Length || err == io.EOF) && b.Open() != nil {
		return 0, swift.E("web.GatedBody", "", swift.Unavailable, b.Err)
	}
	return n, err
}

// Open calls Gate, unless it has been called. The owner of an empty body must, because nothing reads that.
func (b *GatedBody) Open() error {
	if gate := b.Gate; gate != nil {
		b.Gate, b.Err = nil, gate()
	}
	return b.Err
}
