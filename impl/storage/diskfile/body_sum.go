package diskfile

import (
	"encoding/hex"
	"fmt"
	"hash"

	"apus/impl/assert"
	"apus/impl/lib/ec"
	"apus/impl/lib/md5sum"
	"apus/impl/policy"
)

// bodySum verifies a body that is read from start to end against its ETag. For a fragment
// archive it also verifies each fragment's header.
type bodySum struct {
	hash.Hash
	headers   *ec.Checker // nil for a replicated object
	headerErr error       // first error from headers
	left      int64       // bytes of the body that have not been written yet
	matched   bool        // verify has succeeded
}

func (f *File) newSum() *bodySum {
	return &bodySum{Hash: md5sum.New(), headers: f.newHeaderChecker(), left: f.Size}
}

// newHeaderChecker returns nil for a replicated object.
func (f *File) newHeaderChecker() *ec.Checker {
	if e := f.obj.Policy.EC; e != nil {
		return ec.NewChecker(e.FragmentSizeOf(f.DataMetadata[policy.KeySegment]))
	}
	return nil
}

// Write implements io.Writer.
func (s *bodySum) Write(p []byte) (int, error) {
	if s.headers != nil && s.headerErr == nil {
		_, s.headerErr = s.headers.Write(p)
	}
	s.left -= int64(len(p))
	return s.Hash.Write(p)
}

// verify returns an error if the body is corrupt. Call it after the last Write.
func (s *bodySum) verify(etag string) error {
	assert.That(s.left == 0, "each byte of a body is hashed once before the ETag is compared")
	if sum := hex.EncodeToString(s.Sum(nil)); sum != etag {
		return fmt.Errorf("%w: it has MD5 %s, not %s", errBadBody, sum, etag)
	}
	if s.headers != nil && s.headerErr == nil {
		s.headerErr = s.headers.Close()
	}
	if s.headerErr != nil {
		return fmt.Errorf("%w: %w", errBadBody, s.headerErr)
	}
	s.matched = true
	return nil
}
