package ec

import (
	"fmt"
	"sync"

	"apus/impl/assert"
	"apus/impl/swift"
)

// Code encodes and decodes the segments of a policy. It is safe for concurrent
// use.
type Code struct {
	cfg     Config
	backend *backend
	parity  matrix
	encode  *plan
	plans   planCache
	scratch sync.Pool // of *scratch
}

// New builds a code, or returns an error if cfg is invalid.
func New(cfg Config) (*Code, error) {
	b, parity, err := cfg.build()
	if err != nil {
		return nil, err
	}
	c := &Code{cfg: cfg, backend: b, parity: parity}
	c.scratch.New = func() any { return new(scratch) }
	c.encode, err = c.plan(span(0, cfg.Data), span(cfg.Data, c.fragments()))
	return c, err
}

// Config returns the configuration of the code.
func (c *Code) Config() Config { return c.cfg }

// fragments returns the number of fragments per segment.
func (c *Code) fragments() int { return c.cfg.Data + c.cfg.Parity }

// Encode returns the fragments of a segment, data first. It overwrites the buffers in reuse,
// which may be nil, if they are large enough.
func (c *Code) Encode(reuse [][]byte, segment []byte) ([][]byte, error) {
	if int64(len(segment)) > maxSegment {
		return nil, swift.E("ec.Encode", c.cfg.String(), swift.TooLarge, fmt.Errorf("segment of %d bytes exceeds the limit of %d", len(segment), maxSegment))
	}
	fragments := reuse
	if len(fragments) != c.fragments() {
		fragments = make([][]byte, c.fragments())
		copy(fragments, reuse)
	}
	s := c.getScratch()
	defer c.putScratch(s)
	rest, size := segment, int(c.FragmentSize(int64(len(segment))))
	for i := range fragments {
		fragments[i] = resize(fragments[i], size)
		payload := fragments[i][HeaderSize:]
		if i < c.cfg.Data {
			n := copy(payload, rest)
			clear(payload[n:])
			rest = rest[n:]
		}
		s.byIndex[i] = payload
	}
	if err := assert.Check(len(rest) == 0, "the data fragments hold the entire segment"); err != nil {
		return nil, err
	}
	s.compute(c.encode, 0, int64(size-HeaderSize))
	for i := range fragments {
		c.putHeader(fragments[i], i, int64(len(segment)))
	}
	return fragments, nil
}

// resize returns a slice of n bytes, reusing b if it has the capacity.
func resize(b []byte, n int) []byte {
	if cap(b) < n {
		return make([]byte, n)
	}
	return b[:n]
}

// scratch holds the temporary buffers of one call.
type scratch struct {
	payloads [][]byte             // for a kernel
	byIndex  [maxFragments][]byte // payloads by index
	rebuilt  []byte
}

func (c *Code) getScratch() *scratch { return c.scratch.Get().(*scratch) }

// compute fills the plan's output payloads from bytes low..high-1 of its input payloads.
func (s *scratch) compute(p *plan, low, high int64) {
	if low == high {
		return
	}
	for _, i := range p.from {
		s.payloads = append(s.payloads, s.byIndex[i][low:high])
	}
	for _, i := range p.want {
		s.payloads = append(s.payloads, s.byIndex[i])
	}
	p.run(s.payloads)
}

// putScratch drops the references to the caller's buffers and returns s to the pool.
func (c *Code) putScratch(s *scratch) {
	clear(s.payloads)
	s.payloads = s.payloads[:0]
	clear(s.byIndex[:c.fragments()])
	c.scratch.Put(s)
}
