package reconstructor

import (
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"io"

	"apus/impl/assert"
	"apus/impl/lib/ec"
	"apus/impl/lib/panics"
)

// archive is a fragment archive that is rebuilt from other archives as it is read, one segment
// at a time. The last segment is withheld until the sources have been verified against their
// ETags.
type archive struct {
	code          *ec.Code
	index         int
	segment       int64 // fragment size of a full segment
	sources       []*source
	left          int64          // bytes left to read from each source
	onSourceError func(*archive) // called when a source fails after begin

	rebuilt []byte // the most recently rebuilt fragment
	unread  []byte // the unread part of rebuilt
	err     error
}

var _ io.ReadCloser = (*archive)(nil)

// begin rebuilds the first fragment.
func (a *archive) begin() error {
	if a.left > 0 {
		a.err = a.next()
	}
	return a.err
}

// Read implements io.Reader.
func (a *archive) Read(p []byte) (int, error) {
	if len(a.unread) == 0 && a.err == nil {
		if a.left == 0 {
			return 0, io.EOF
		}
		if a.err = a.next(); a.err != nil {
			a.onSourceError(a)
		}
	}
	if a.err != nil {
		return 0, a.err
	}
	n := copy(p, a.unread)
	a.unread = a.unread[n:]
	return n, nil
}

// next rebuilds the next fragment.
func (a *archive) next() (err error) {
	n := min(a.segment, a.left)
	a.left -= n
	fragments := make([][]byte, len(a.sources))
	var wg panics.WaitGroup
	for i, s := range a.sources {
		wg.Go(func() { fragments[i] = s.read(n, a.left == 0) })
	}
	wg.Wait()
	for _, s := range a.sources {
		if s.err != nil {
			return fmt.Errorf("reading fragment %d: %w", s.index, s.err)
		}
	}
	a.rebuilt, err = a.code.Reconstruct(a.rebuilt, fragments, a.index)
	if err == nil {
		h, _ := ec.ParseHeader(a.rebuilt) // zero after an error
		err = assert.Check(h.Index == a.index && ec.HeaderSize+h.Payload == n, "a rebuilt fragment has the target's index and its sources' length", h)
	}
	a.unread = a.rebuilt
	return err
}

// read reads the next fragment, which is n bytes long. If it is the last, read verifies the
// archive's ETag.
func (s *source) read(n int64, last bool) []byte {
	if int64(cap(s.buf)) < n {
		s.buf = make([]byte, n)
	}
	b := s.buf[:n]
	if _, s.err = io.ReadFull(s.body, b); s.err != nil {
		return nil
	}
	if h, err := ec.ParseHeader(b); err != nil || h.Index != s.index {
		s.err = cmp.Or(err, errIndexMismatch)
		return nil
	}
	_, _ = s.sum.Write(b) // writing to a hash never fails
	if sum := hex.EncodeToString(s.sum.Sum(nil)); last && sum != s.etag {
		s.err = fmt.Errorf("MD5 is %s, but the ETag is %s", sum, s.etag)
	}
	return b
}

var errIndexMismatch = errors.New("the index in the fragment header differs from the metadata")

// Close closes the sources.
func (a *archive) Close() error {
	for _, s := range a.sources {
		_ = s.body.Close() // read-only, so the error does not matter
	}
	return nil
}
