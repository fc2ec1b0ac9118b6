package diskfile

import (
	"fmt"
	"io"

	"apus/impl/assert"
	"apus/impl/host"
	"apus/impl/swift"
)

// OpenRange returns a reader for the bytes in [start, end). Closing it leaves the Body open.
func (b *Body) OpenRange(start, end int64) (io.ReadCloser, error) {
	if start < 0 || end < start || end > b.f.Size {
		return nil, swift.E("diskfile.OpenRange", b.f.obj.Dir, swift.Invalid,
			fmt.Errorf("range %d-%d is invalid for a body of %d bytes", start, end, b.f.Size))
	}
	if b.sum != nil && b.pos == 0 && start == 0 && end == b.f.Size {
		return fullRange{b}, nil
	}
	if b.f.Verifying() {
		return &verifyingRange{part: bodyRange{b: b, pos: start, end: end, drop: start}, hashed: b.f.verification}, nil
	}
	b.ranged = true
	return &bodyRange{b: b, pos: start, end: end, drop: start}, nil
}

// fullRange is a range that covers an entire Body and is verified in the same way.
type fullRange struct{ *Body }

func (fullRange) Close() error { return nil }

// bodyRange is a range of a Body.
type bodyRange struct {
	b        *Body
	pos, end int64
	drop     int64 // position up to which pages were dropped from the cache
}

var _ io.WriterTo = (*bodyRange)(nil)

func (p *bodyRange) Close() error {
	p.dropCache()
	return nil
}

func (p *bodyRange) advance(n int64) {
	assert.That(p.pos+n <= p.end, "a read stays within its range")
	assert.That(p.b.blocks == nil || p.pos+n <= p.b.blocks.to, "a range is verified before it is sent")
	if p.pos += n; p.pos-p.drop >= dropWindow {
		p.dropCache()
	}
}

// dropCache drops only the pages that were sent, because parallel requests may be reading others.
func (p *bodyRange) dropCache() {
	if !p.b.keepCache && p.pos > p.drop {
		p.b.f.file.DropCache(p.drop, p.pos-p.drop)
		p.drop = p.pos
	}
}

func (p *bodyRange) Read(buf []byte) (int, error) {
	if p.pos >= p.end {
		return 0, io.EOF
	}
	if p.b.small != nil {
		n := copy(buf, (*p.b.small)[p.pos:p.end])
		p.pos += int64(n)
		return n, nil
	}
	buf = buf[:min(int64(len(buf)), p.end-p.pos)]
	if err := p.b.readAt(buf, p.pos); err != nil {
		return 0, err
	}
	p.advance(int64(len(buf)))
	return len(buf), nil
}

// WriteTo implements io.WriterTo.
func (p *bodyRange) WriteTo(w io.Writer) (int64, error) {
	if p.b.small != nil {
		n, err := w.Write((*p.b.small)[p.pos:p.end])
		p.pos += int64(n)
		return int64(n), err
	}
	rw, ok := p.b.f.file.(host.RangeWriter)
	if !ok {
		return p.b.f.copyAll(w, p)
	}
	start := p.pos
	for p.pos < p.end {
		n := p.end - p.pos
		if p.b.blocks != nil {
			n = min(n, sendWindow)
			if err := p.b.blocks.verify(p.pos, p.pos+n); err != nil {
				return p.pos - start, err
			}
		}
		sent, err := rw.WriteRangeTo(w, p.pos, n)
		if p.advance(sent); err != nil {
			return p.pos - start, p.b.sendError(err)
		}
	}
	return p.pos - start, nil
}
