package web

import (
	"io"
	"sync"
)

// CheckAtEnd returns a reader that delivers the end of a body only if check, which runs once, succeeds then.
// Object servers commit a PUT when they have its last byte. length is negative if it is unknown.
func CheckAtEnd(body io.Reader, length int64, check func() error) io.Reader {
	return &checkedReader{body, length, sync.OnceValue(check)}
}

type checkedReader struct {
	body  io.Reader
	left  int64
	check func() error
}

func (r *checkedReader) Read(p []byte) (int, error) {
	n, err := r.body.Read(p)
	if r.left -= int64(n); r.left == 0 || err == io.EOF {
		if err := r.check(); err != nil {
			return 0, err
		}
	}
	return n, err
}
