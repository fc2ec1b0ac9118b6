package diskfile

import (
	"fmt"
	"hash/crc32"
	"path"

	"apus/impl/lib/ec"
)

// blockVerifier verifies the blocks of a Body before any of their bytes are sent.
type blockVerifier struct {
	b        *Body
	sums     *blockSums
	from, to int64 // the blocks that were verified last
	// headers checks the fragment headers of an archive while it is read from its start, and is
	// nil otherwise.
	headers *ec.Checker
}

// verify verifies the blocks that overlap [start, end). It quarantines a corrupt file.
func (v *blockVerifier) verify(start, end int64) error {
	if start < v.from || start > v.to {
		v.from, _ = v.sums.blockAt(start)
		v.to, v.headers = v.from, nil
	}
	if v.to >= end {
		return nil
	}
	pooled := copyBuffers.Get().(*[]byte)
	defer copyBuffers.Put(pooled)
	for v.to < end {
		if err := v.verifyNext(*pooled); err != nil {
			return err
		}
	}
	return nil
}

// verifyNext verifies the block at v.to.
func (v *blockVerifier) verifyNext(buf []byte) error {
	start, end := v.sums.blockAt(v.to)
	crc := v.sums.upTo(start)
	var headerErr error
	for pos := start; pos < end; pos += int64(len(buf)) {
		p := buf[:min(int64(len(buf)), end-pos)]
		if n, err := v.b.f.file.ReadAt(p, pos); n < len(p) {
			return v.b.readError(err)
		}
		crc = crc32.Update(crc, castagnoli, p)
		if v.headers != nil && headerErr == nil {
			_, headerErr = v.headers.Write(p)
		}
	}
	if err := v.sums.check(start, end, crc); err != nil {
		return v.b.corrupt(err)
	}
	if v.headers != nil && headerErr == nil && end == v.sums.size {
		headerErr = v.headers.Close()
	}
	if headerErr != nil {
		return v.b.corrupt(fmt.Errorf("%w: %w", errBadBody, headerErr))
	}
	v.to = end
	return nil
}

// check returns errBadBody unless crc is the checksum at the end of the block [start, end).
func (s *blockSums) check(start, end int64, crc uint32) error {
	if want := s.upTo(end); crc != want {
		return fmt.Errorf("%w: bytes %d to %d give CRC32C %08x, not %08x", errBadBody, start, end-1, crc, want)
	}
	return nil
}

// blockSums returns the file's block checksums, or nil if it has no usable ones. If they cannot be
// read, the ETag serves instead.
func (f *File) blockSums() *blockSums {
	if !f.sumsRead {
		f.sums, _ = f.obj.dev.readSums(f.file, path.Join(f.obj.Dir, f.name), f.Size, f.Metadata[KeyETag])
		f.sumsRead = true
	}
	return f.sums
}

// HasBlockChecksums reports whether ranges of the body can be verified.
func (f *File) HasBlockChecksums() bool { return f.blockSums() != nil }
