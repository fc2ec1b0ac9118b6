package diskfile

import (
	"fmt"
	"hash/crc32"
	"sync"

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
	pooled := verifyBuffers.Get().(*[verifyBuffer]byte)
	defer verifyBuffers.Put(pooled)
	_, end = v.sums.blockAt(end - 1)
	for in := (readAhead{buf: pooled[:], end: end}); v.to < end; {
		if err := v.verifyNext(&in); err != nil {
			return err
		}
	}
	return nil
}

// verifyBuffer fits the CPU cache, and lets small blocks share a system call.
const verifyBuffer = 256 << 10

var verifyBuffers = sync.Pool{New: func() any { return new([verifyBuffer]byte) }}

// readAhead holds the bytes that have been read for the next blocks, up to position end.
type readAhead struct {
	buf, unread []byte
	end         int64
}

// verifyNext verifies the block at v.to.
func (v *blockVerifier) verifyNext(in *readAhead) error {
	start, end := v.sums.blockAt(v.to)
	crc := v.sums.upTo(start)
	var headerErr error
	for pos := start; pos < end; {
		if len(in.unread) == 0 {
			in.unread = in.buf[:min(int64(len(in.buf)), in.end-pos)]
			if n, err := v.b.f.file.ReadAt(in.unread, pos); n < len(in.unread) {
				return v.b.readError(err)
			}
		}
		p := in.unread[:min(int64(len(in.unread)), end-pos)]
		in.unread, pos = in.unread[len(p):], pos+int64(len(p))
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
		f.sums, _ = readBlockSums(f.file, f.Size, f.Metadata[KeyETag])
		f.sumsRead = true
	}
	return f.sums
}

// HasBlockChecksums reports whether ranges of the body can be verified.
func (f *File) HasBlockChecksums() bool { return f.blockSums() != nil }
