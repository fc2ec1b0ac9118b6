package ec

import (
	"encoding/binary"
	"errors"
	"fmt"

	"apus/impl/assert"
	"apus/impl/swift"
)

// HeaderSize is the length of a fragment header in bytes.
const HeaderSize = 80

const (
	metadataSize = 59 // length of the checksummed part of a header
	magic        = 0x0b0c5ecc
	noChecksum   = 1
	crcChecksum  = 2
)

var (
	ownVersion     = version(1, 6, 2) // the liberasurecode version whose output this package matches
	checkedVersion = version(1, 2, 0) // the first version that wrote header checksums
)

// Header is a parsed fragment header.
type Header struct {
	Index          int   // data fragments come first
	Payload        int64 // length of the payload
	Segment        int64 // length of the encoded segment
	HasChecksum    bool  // whether the payload has a checksum
	Checksum       uint32
	Backend        uint8
	BackendVersion uint32
	Library        uint32 // version of liberasurecode
	bigEndian      bool   // byte order of the machine that wrote it
}

// ParseHeader parses the header at the start of b, which need not include the payload. An
// error means that the fragment is corrupt; an object server quarantines it.
func ParseHeader(b []byte) (Header, error) {
	const op = "ec.ParseHeader"
	if len(b) < HeaderSize {
		return Header{}, swift.E(op, "", swift.Corrupt, fmt.Errorf("%d bytes are too short for a header of %d", len(b), HeaderSize))
	}
	var order binary.ByteOrder = binary.LittleEndian
	if binary.BigEndian.Uint32(b[59:]) == magic {
		order = binary.BigEndian
	}
	h := Header{
		Index:          int(order.Uint32(b)),
		Payload:        int64(order.Uint32(b[4:])) + int64(order.Uint32(b[8:])),
		Segment:        int64(order.Uint64(b[12:])),
		HasChecksum:    b[20] == crcChecksum,
		Checksum:       order.Uint32(b[21:]),
		Backend:        b[54],
		BackendVersion: order.Uint32(b[55:]),
		Library:        order.Uint32(b[63:]),
		bigEndian:      order == binary.BigEndian,
	}
	var err error
	switch {
	case order.Uint32(b[59:]) != magic:
		err = errors.New("not a fragment: the magic number is missing")
	case h.Library == 0:
		err = errors.New("the header has no version")
	case h.Library >= checkedVersion && !matches(order.Uint32(b[67:]), b[:metadataSize]):
		err = errors.New("the header's checksum is wrong")
	}
	if err != nil {
		return Header{}, swift.E(op, "", swift.Corrupt, err)
	}
	return h, nil
}

// putHeader writes the header of a fragment whose payload is already filled in.
func (c *Code) putHeader(fragment []byte, index int, segment int64) {
	b, payload := fragment[:HeaderSize], fragment[HeaderSize:]
	clear(b)
	le := binary.LittleEndian
	le.PutUint32(b, uint32(index))
	le.PutUint32(b[4:], uint32(len(payload)))
	le.PutUint64(b[12:], uint64(segment))
	b[20] = noChecksum
	if c.cfg.Checksum {
		b[20] = crcChecksum
		le.PutUint32(b[21:], c.cfg.sum(payload))
	}
	b[54] = c.backend.id
	le.PutUint32(b[55:], c.backend.version)
	le.PutUint32(b[59:], magic)
	le.PutUint32(b[63:], ownVersion)
	le.PutUint32(b[67:], c.cfg.sum(b[:metadataSize]))
	if assert.Thorough() {
		h, err := c.validate(fragment)
		assert.That(err == nil && h.Index == index && h.Segment == segment, "a fragment header is read as it was written")
	}
}
