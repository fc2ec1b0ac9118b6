package diskfile

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"sync"

	"apus/impl/assert"
	"apus/impl/host"
	"apus/impl/perturb"
	"apus/impl/swift"
)

const (
	smallBody  = 64 << 10 // bodies up to this size are verified before they are sent
	copyBuffer = 64 << 10 // chunk size for verifying larger bodies; fits the CPU cache
	sendWindow = 1 << 20  // bytes of a larger body that are verified ahead of sending
	dropWindow = 8 << 20  // pages are dropped from the cache after this many bytes
)

var (
	smallBuffers = sync.Pool{New: func() any { b := make([]byte, smallBody); return &b }}
	copyBuffers  = sync.Pool{New: func() any { b := make([]byte, copyBuffer); return &b }}
)

// BodyOptions describes how a body will be read.
type BodyOptions struct {
	// Verify verifies the body regardless of Config.ValidatePercent.
	Verify bool
	// KeepCache leaves small bodies in the page cache.
	KeepCache bool
}

// Body is the body of an open object. It is a web body that can serve ranges. A corrupt object is
// quarantined when verification finds it:
//
//   - A small body is verified entirely before any of it is read. So is one up to the largest block size
//     whose metadata leaves no room for block checksums.
//   - With block checksums, each block is verified before any of it is read.
//   - Any other body is verified against the ETag if it is read from start to end, also through a
//     range. The last bytes are withheld, so that the client cannot mistake the body for complete.
type Body struct {
	f             *File
	pos           int64
	drop          int64          // position up to which pages were dropped from the cache
	sum           *bodySum       // set if the body is verified against the ETag
	blocks        *blockVerifier // set if it is verified against block checksums
	verifiedFirst bool           // it lacks room for block checksums, and has matched its ETag
	keepCache     bool
	ranged        bool    // ranges have been opened, which drop their own pages
	small         *[]byte // content that was read ahead
	err           error   // sticky
}

var (
	_ io.ReadCloser = (*Body)(nil)
	_ io.WriterTo   = (*Body)(nil)
)

// Body returns the object's body, which takes ownership of f. If it finds the body corrupt, it
// closes f and returns an error, of kind swift.NotFound for a small body and otherwise swift.Corrupt.
func (f *File) Body(opt BodyOptions) (*Body, error) {
	cfg := f.obj.dev.m.cfg
	b := &Body{f: f, keepCache: opt.KeepCache && f.Size < cfg.KeepCacheSize}
	// Writeback may have failed for data that is not checkpointed yet. The write-ahead log
	// then still has it.
	maybeInLog := f.Size <= smallBody && f.obj.dev.log.HasRecords()
	check := opt.Verify || maybeInLog || cfg.ValidatePercent >= 100 || rand.Float64()*100 < cfg.ValidatePercent
	if !check {
		return b, nil
	}
	var err error
	switch {
	case f.Size <= smallBody:
		b.small = smallBuffers.Get().(*[]byte)
		err = f.readChecked((*b.small)[:f.Size])
	case f.Verifying():
		b.sum = f.newSum()
	case f.blockSums() != nil:
		b.blocks = &blockVerifier{b: b, sums: f.blockSums(), headers: f.newHeaderChecker()}
	case cfg.BlockChecksums && f.Size <= maxVerifiedFirst && f.lacksRoom():
		if b.verifiedFirst = true; !f.verified {
			err = (&Body{f: f, sum: f.newSum()}).check(f.Size)
		}
	default:
		b.sum = f.newSum()
	}
	if err != nil {
		_ = b.Close() // only read from
		return nil, wrapError("diskfile.Body", f.obj.Dir, err)
	}
	return b, nil
}

// VerifiesBlocks reports whether each block is verified before it is read.
func (b *Body) VerifiesBlocks() bool { return b.blocks != nil || b.verifiedFirst }

// readChecked reads the entire body into p and quarantines the object if it is corrupt.
func (f *File) readChecked(p []byte) error {
	err := f.readAndVerify(p)
	if errors.Is(err, errBadBody) && f.obj.recoverFromLog() {
		reopened, oerr := f.obj.openFile(f.name)
		if oerr != nil {
			return oerr
		}
		_ = f.file.Close() // only read from
		f.file = reopened
		err = f.readAndVerify(p)
	}
	if !errors.Is(err, errBadBody) {
		return err
	}
	if err := f.quarantine(err); err != nil {
		return swift.E("diskfile.Body", f.obj.Dir, swift.Unavailable, err)
	}
	return swift.E("diskfile.Body", f.obj.Dir, swift.NotFound, &Missing{Quarantined: true})
}

// errBadBody means that a body is unreadable or does not match its checksums.
var errBadBody = errors.New("corrupt body")

func (f *File) readAndVerify(p []byte) error {
	err := f.readFull(p)
	if unreadable(err) {
		return fmt.Errorf("%w: %w", errBadBody, err)
	}
	if err != nil {
		return err
	}
	if sums := f.blockSums(); sums != nil && !f.obj.isEC { // the ETag's check covers fragment headers too
		return sums.check(0, f.Size, crc32.Checksum(p, castagnoli))
	}
	if f.knownCRC == nil {
		return f.checkETag(p)
	}
	crc := crc32.Checksum(p, castagnoli)
	if known := f.knownCRC.Load(); known != nil && *known == crc {
		return nil
	}
	if err = f.checkETag(p); err == nil {
		f.knownCRC.Store(new(crc))
	}
	return err
}

func (f *File) checkETag(body []byte) error {
	sum := f.newSum()
	_, _ = sum.Write(body) // verify reports errors
	return sum.verify(f.Metadata[KeyETag])
}

// unreadable reports whether err means that the body is lost.
func unreadable(err error) bool {
	return errors.Is(err, host.ErrIO) || errors.Is(err, io.ErrUnexpectedEOF)
}

// Close releases the file.
func (b *Body) Close() error {
	if b.small != nil {
		smallBuffers.Put(b.small)
		b.small = nil
	}
	if !b.keepCache && (!b.ranged || b.f.Size <= smallBody) {
		b.f.file.DropCache(0, b.f.Size)
	}
	return b.f.file.Close()
}

// Read implements io.Reader.
func (b *Body) Read(p []byte) (int, error) {
	if b.err != nil || len(p) == 0 {
		return 0, b.err
	}
	if left := b.f.Size - b.pos; int64(len(p)) > left {
		p = p[:left]
	}
	if len(p) == 0 { // an empty object
		b.err = io.EOF
		return 0, io.EOF
	}
	p = p[:perturb.Choose(perturb.BodyShortRead, len(p), (len(p)+1)/2)]
	if b.small != nil {
		n := copy(p, (*b.small)[b.pos:b.f.Size])
		b.advance(n)
		return n, nil
	}
	if b.err = b.fill(p, b.pos); b.err != nil {
		return 0, b.err
	}
	b.advance(len(p))
	return len(p), nil
}

// readAt fills p from the file, after verifying its blocks if they have checksums.
func (b *Body) readAt(p []byte, pos int64) error {
	if b.blocks != nil {
		if err := b.blocks.verify(pos, pos+int64(len(p))); err != nil {
			return err
		}
	}
	if n, err := b.f.file.ReadAt(p, pos); n < len(p) {
		return b.readError(err)
	}
	return nil
}

// fill fills p from the file. If the body is being verified against the ETag, it hashes p and
// checks the sum at the end of the body.
func (b *Body) fill(p []byte, pos int64) error {
	if err := b.readAt(p, pos); err != nil || b.sum == nil {
		return err
	}
	_, _ = b.sum.Write(p) // checkSum reports errors
	if pos+int64(len(p)) < b.f.Size {
		return nil
	}
	return b.checkSum()
}

func (b *Body) advance(n int) {
	b.pos += int64(n)
	assert.That(b.blocks == nil || b.pos <= b.blocks.to, "a block is verified before it is sent")
	assert.That(b.sum == nil || b.sum.matched || b.pos < b.f.Size, "the last bytes of a body are sent only after its ETag has matched")
	if b.pos >= b.f.Size {
		b.err = io.EOF
	}
	if b.pos-b.drop >= dropWindow && !b.keepCache {
		b.f.file.DropCache(b.drop, b.pos-b.drop)
		b.drop = b.pos
	}
}

// readError returns the error for a short read. It quarantines a file that is truncated or
// unreadable.
func (b *Body) readError(err error) error {
	if err == nil || errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	if unreadable(err) {
		_ = b.f.quarantine(fmt.Errorf("%w: reading %d bytes: %w", errBadBody, b.f.Size, err))
		return swift.E("diskfile.Read", b.f.obj.Dir, swift.Corrupt, err)
	}
	return wrapError("diskfile.Read", b.f.obj.Dir, err)
}

// sendError handles an error from copying the file to a writer. Only an I/O error is
// attributed to the file.
func (b *Body) sendError(err error) error {
	if errors.Is(err, host.ErrIO) {
		return b.readError(err)
	}
	return err
}

func (b *Body) checkSum() error {
	if reason := b.sum.verify(b.f.Metadata[KeyETag]); reason != nil {
		return b.corrupt(reason)
	}
	return nil
}

// corrupt quarantines the object and returns the error for the reader.
func (b *Body) corrupt(reason error) error {
	_ = b.f.quarantine(reason) // it was logged
	return swift.E("diskfile.Read", b.f.obj.Dir, swift.Corrupt, reason)
}

// WriteTo implements io.WriterTo. It uses a zero-copy transfer if the file and w support one.
// Bytes to be verified are read separately just before they are sent, which is safe because
// linked files are immutable.
func (b *Body) WriteTo(w io.Writer) (int64, error) {
	if b.err != nil {
		if errors.Is(b.err, io.EOF) {
			return 0, nil
		}
		return 0, b.err
	}
	if b.small != nil {
		n, err := w.Write((*b.small)[b.pos:b.f.Size])
		b.advance(n)
		return int64(n), err
	}
	rw, ok := b.f.file.(host.RangeWriter)
	if !ok || perturb.BodyCopied.Taken() {
		return b.f.copyAll(w, b)
	}
	return b.writeRanges(w, rw)
}

// writeRanges sends the rest of the body. A body that is being verified is sent window by
// window, each after its blocks have matched, or the last one after the ETag has.
func (b *Body) writeRanges(w io.Writer, rw host.RangeWriter) (total int64, err error) {
	for b.err == nil {
		n := b.f.Size - b.pos
		switch {
		case b.blocks != nil:
			n = min(n, sendWindow)
			b.err = b.blocks.verify(b.pos, b.pos+n)
		case b.sum != nil:
			n = min(n, sendWindow)
			b.err = b.check(n)
		}
		if b.err != nil {
			return total, b.err
		}
		sent, err := rw.WriteRangeTo(w, b.pos, n)
		total += sent
		b.advance(int(sent))
		if err != nil {
			b.err = b.sendError(err)
			return total, b.err
		}
	}
	return total, nil
}

// check hashes the next n bytes.
func (b *Body) check(n int64) error {
	pooled := copyBuffers.Get().(*[]byte)
	defer copyBuffers.Put(pooled)
	for pos, end := b.pos, b.pos+n; pos < end; pos += copyBuffer {
		if err := b.fill((*pooled)[:min(end-pos, copyBuffer)], pos); err != nil {
			return err
		}
	}
	return nil
}

func (f *File) copyAll(w io.Writer, r io.Reader) (total int64, err error) {
	pooled := copyBuffers.Get().(*[]byte)
	defer copyBuffers.Put(pooled)
	buf := *pooled
	if want := min(f.obj.dev.m.cfg.DiskChunk, f.Size); want > int64(len(buf)) {
		buf = make([]byte, want)
	}
	for {
		n, rerr := r.Read(buf)
		if n > 0 {
			m, werr := w.Write(buf[:n])
			total += int64(m)
			if werr != nil {
				return total, werr
			}
		}
		if errors.Is(rerr, io.EOF) {
			return total, nil
		}
		if rerr != nil {
			return total, rerr
		}
	}
}
