package model

import (
	"crypto/md5"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"io"
	"strconv"
	"strings"
)

// ValueID identifies a written value. 0 is none.
type ValueID uint64

// NewValueID derives an ID from a seed, a client and the number of its write. It does not
// depend on other operations, so removing some from a workload does not change the IDs of the
// rest.
func NewValueID(seed uint64, client, n int) ValueID {
	x := mix(seed + 0x9e3779b97f4a7c15*uint64(client+1))
	if id := ValueID(mix(x + uint64(n))); id != 0 {
		return id
	}
	return 1
}

// mix is the finalizer of splitmix64.
func mix(x uint64) uint64 {
	x ^= x >> 30
	x *= 0xbf58476d1ce4e5b9
	x ^= x >> 27
	x *= 0x94d049bb133111eb
	return x ^ x>>31
}

func (id ValueID) String() string { return fmt.Sprintf("%016x", uint64(id)) }

// MarshalText implements encoding.TextMarshaler.
func (id ValueID) MarshalText() ([]byte, error) { return []byte(id.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (id *ValueID) UnmarshalText(b []byte) error {
	n, err := strconv.ParseUint(string(b), 16, 64)
	*id = ValueID(n)
	return err
}

const typePrefix = "application/vnd.apus.v"

// ContentType returns the content type that carries the ID with the object.
func (id ValueID) ContentType() string { return typePrefix + id.String() }

// ValueOfType returns the ID in a Content-Type, with or without parameters, or 0 if there is
// none.
func ValueOfType(contentType string) ValueID {
	rest, ok := strings.CutPrefix(contentType, typePrefix)
	if !ok || len(rest) < 16 {
		return 0
	}
	n, err := strconv.ParseUint(rest[:16], 16, 64)
	if err != nil || len(rest) > 16 && rest[16] != ';' && rest[16] != ' ' {
		return 0
	}
	return ValueID(n)
}

// Value is the content that one PUT wrote or tried to write.
type Value struct {
	ID   ValueID
	Size int64
	ETag string // the MD5 of the content, without quotes
}

// NewValue returns a value of the given size.
func NewValue(id ValueID, size int64) Value {
	h := md5.New()
	_, _ = io.Copy(h, io.NewSectionReader(Content(id), 0, size))
	return Value{ID: id, Size: size, ETag: hex.EncodeToString(h.Sum(nil))}
}

// Reader reads the content of the value.
func (v Value) Reader() io.Reader { return io.NewSectionReader(Content(v.ID), 0, v.Size) }

// Content is the endless content of a value. It consists of 16-byte blocks, each with the ID
// and a word derived from the ID and the block number, so that a stray piece can be identified
// ([Recognize]).
type Content ValueID

const blockSize = 16

func (c Content) block(b *[blockSize]byte, n int64) {
	binary.BigEndian.PutUint64(b[:8], uint64(c))
	binary.BigEndian.PutUint64(b[8:], blockWord(ValueID(c), n))
}

func blockWord(id ValueID, n int64) uint64 { return mix(uint64(id)) + uint64(n) }

// ReadAt implements io.ReaderAt; it never ends.
func (c Content) ReadAt(p []byte, off int64) (int, error) {
	var b [blockSize]byte
	for i := 0; i < len(p); {
		at := off + int64(i)
		c.block(&b, at/blockSize)
		i += copy(p[i:], b[at%blockSize:])
	}
	return len(p), nil
}

// Recognize returns the value and offset from which a piece of content comes. It needs two
// complete blocks, that is, at most 47 bytes.
func Recognize(p []byte) (id ValueID, offset int64, ok bool) {
	for i := 0; i+2*blockSize <= len(p) && i < blockSize; i++ {
		id := ValueID(binary.BigEndian.Uint64(p[i:]))
		n := int64(binary.BigEndian.Uint64(p[i+8:]) - mix(uint64(id)))
		if id == 0 || n < 0 || n > 1<<50 {
			continue
		}
		if ValueID(binary.BigEndian.Uint64(p[i+blockSize:])) == id &&
			binary.BigEndian.Uint64(p[i+blockSize+8:]) == blockWord(id, n+1) {
			return id, n*blockSize - int64(i), true
		}
	}
	return 0, 0, false
}

// Describe returns a short description of a piece of content.
func Describe(p []byte) string {
	if id, off, ok := Recognize(p); ok {
		return fmt.Sprintf("value %s at %d", id, off)
	}
	zero := true
	for _, b := range p {
		zero = zero && b == 0
	}
	if zero && len(p) > 0 {
		return fmt.Sprintf("%d zero bytes", len(p))
	}
	return fmt.Sprintf("unknown bytes %x", p[:min(len(p), 16)])
}

// Comparison is the result of comparing a body with a value.
type Comparison struct {
	Got int64 // bytes received
	// Bad is the offset of the first byte that differs, or -1 if none does. Found describes the bytes at that offset.
	Bad   int64
	Found string
}

// Compare reads r to its end and compares it with the content of v. The error is any read error other than io.EOF.
func (v Value) Compare(r io.Reader) (Comparison, error) {
	body, err := io.ReadAll(r)
	want, _ := io.ReadAll(v.Reader()) // it cannot fail
	c := Comparison{Got: int64(len(body)), Bad: int64(firstDiff(body, want))}
	if c.Bad >= 0 {
		c.Found = Describe(body[c.Bad:min(c.Got, c.Bad+64)])
	}
	return c, err
}

// firstDiff returns the first index at which a differs from b, or -1 if b starts with a.
func firstDiff(a, b []byte) int {
	for i := range a {
		if i >= len(b) || a[i] != b[i] {
			return i
		}
	}
	return -1
}
