package ec

import (
	"fmt"

	"apus/impl/assert"
	"apus/impl/swift"
)

// Decode decodes a segment from its fragments, which may be in any order. It reuses dst if it
// has the capacity.
func (c *Code) Decode(dst []byte, fragments [][]byte) ([]byte, error) {
	return c.decode(dst, fragments, 0, -1)
}

// DecodeRange returns bytes from..to-1 of the segment. Where possible it decodes only those
// bytes.
func (c *Code) DecodeRange(dst []byte, fragments [][]byte, from, to int64) ([]byte, error) {
	if from < 0 || to < from {
		return nil, swift.E("ec.DecodeRange", "", swift.Invalid, fmt.Errorf("invalid range %d..%d", from, to))
	}
	return c.decode(dst, fragments, from, to)
}

func (c *Code) decode(dst []byte, fragments [][]byte, from, to int64) ([]byte, error) {
	s := c.getScratch()
	defer c.putScratch(s)
	g, err := c.gather(s, fragments)
	if err != nil {
		return nil, err
	}
	if to < 0 {
		to = g.segment
	}
	if to > g.segment {
		return nil, swift.E("ec.DecodeRange", "", swift.Invalid, fmt.Errorf("%d..%d is outside the segment of %d bytes", from, to, g.segment))
	}
	dst = resize(dst, int(to-from))
	if from == to {
		return dst, nil
	}
	// Payloads first..last hold the range; low..high of each is enough.
	first, last := int(from/g.payload), int((to-1)/g.payload)
	low, high := int64(0), g.payload
	if first == last {
		low, high = from%g.payload, (to-1)%g.payload+1
	}
	low, high = c.align(low, high)
	if want := span(first, last+1).without(g.have); want.len() > 0 {
		if err := c.rebuild(s, g, want, low, high); err != nil {
			return nil, err
		}
	}
	skip, rest := from%g.payload, dst
	if !g.have.has(first) {
		skip -= low
	}
	for i := first; i <= last; i++ {
		rest = rest[copy(rest, s.byIndex[i][skip:]):]
		skip = 0
	}
	return dst, assert.Check(len(rest) == 0, "decoding fills the entire range")
}

// align expands a range of a payload to unit boundaries.
func (c *Code) align(low, high int64) (int64, int64) {
	unit := int64(c.backend.unit)
	return low / unit * unit, (high + unit - 1) / unit * unit
}

// Reconstruct rebuilds the fragment with the given index. It reuses dst if it has the
// capacity.
func (c *Code) Reconstruct(dst []byte, fragments [][]byte, index int) ([]byte, error) {
	if index < 0 || index >= c.fragments() {
		return nil, swift.E("ec.Reconstruct", c.cfg.String(), swift.Invalid, fmt.Errorf("fragment index %d is out of range", index))
	}
	s := c.getScratch()
	defer c.putScratch(s)
	g, err := c.gather(s, fragments)
	if err != nil {
		return nil, err
	}
	if !g.have.has(index) {
		if err := c.rebuild(s, g, setOf(index), 0, g.payload); err != nil {
			return nil, err
		}
	}
	dst = resize(dst, HeaderSize+int(g.payload))
	copy(dst[HeaderSize:], s.byIndex[index])
	c.putHeader(dst, index, g.segment)
	return dst, nil
}

// rebuild computes bytes low..high-1 of the wanted payloads and stores them in s.byIndex.
func (c *Code) rebuild(s *scratch, g inputs, want set, low, high int64) error {
	if g.incompatible != nil {
		return g.incompatible
	}
	p, err := c.plan(g.have, want)
	if err != nil {
		return err
	}
	size := int(high - low)
	s.rebuilt = resize(s.rebuilt, len(p.want)*size)
	for i, w := range p.want {
		s.byIndex[w] = s.rebuilt[i*size : (i+1)*size]
	}
	s.compute(p, low, high)
	return nil
}
