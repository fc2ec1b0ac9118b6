// Package ttlv reads and writes the tag-type-length-value encoding of KMIP messages (OASIS Key
// Management Interoperability Protocol 1.2, section 9.1).
//
// An item is a 3-byte tag, a 1-byte type, a 4-byte length and the value, padded to a multiple
// of 8 bytes. The value of a structure is a sequence of items. Numbers are big-endian.
//
// Messages contain keys and passwords, so errors never quote a value.
package ttlv

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

const (
	// MaxMessage limits the size of a message in bytes.
	MaxMessage = 64 << 10
	// maxDepth limits the nesting of structures.
	maxDepth = 16

	headerSize = 8
)

// The types of item that this package interprets. Values of other types are kept as bytes.
const (
	typeStructure   = 1
	typeInteger     = 2
	typeEnumeration = 5
	typeText        = 7
	typeBytes       = 8
)

// Item is one element of a message. The zero Item stands for an absent one.
type Item struct {
	tag      Tag
	kind     byte
	value    []byte
	children []Item
}

// Structure returns an item that contains others. Absent children are omitted.
func Structure(tag Tag, children ...Item) Item {
	it := Item{tag: tag, kind: typeStructure}
	for _, child := range children {
		if child.Present() {
			it.children = append(it.children, child)
		}
	}
	return it
}

// Integer returns an item of type Integer.
func Integer(tag Tag, n uint32) Item {
	return Item{tag: tag, kind: typeInteger, value: binary.BigEndian.AppendUint32(nil, n)}
}

// Enumeration returns an item of type Enumeration.
func Enumeration(tag Tag, n uint32) Item {
	return Item{tag: tag, kind: typeEnumeration, value: binary.BigEndian.AppendUint32(nil, n)}
}

// Text returns an item of type Text String.
func Text(tag Tag, s string) Item { return Item{tag: tag, kind: typeText, value: []byte(s)} }

// Bytes returns an item of type Byte String.
func Bytes(tag Tag, b []byte) Item { return Item{tag: tag, kind: typeBytes, value: b} }

// Present reports whether the item exists.
func (it Item) Present() bool { return it.kind != 0 }

// Tag returns the item's tag.
func (it Item) Tag() Tag { return it.tag }

// Find descends through nested structures, taking the first child with each tag.
func (it Item) Find(path ...Tag) Item {
	if len(path) == 0 {
		return it
	}
	for _, child := range it.children {
		if child.tag == path[0] {
			return child.Find(path[1:]...)
		}
	}
	return Item{}
}

// Number returns the value of an Integer or an Enumeration, and 0 for any other item.
func (it Item) Number() uint32 {
	if it.kind != typeInteger && it.kind != typeEnumeration {
		return 0
	}
	return binary.BigEndian.Uint32(it.value)
}

// Text returns the value of a Text String, and "" for any other item.
func (it Item) Text() string {
	if it.kind != typeText {
		return ""
	}
	return string(it.value)
}

// Bytes returns the value of a Byte String, and nil for any other item.
func (it Item) Bytes() []byte {
	if it.kind != typeBytes {
		return nil
	}
	return it.value
}

// Append appends the item's encoding to b.
func (it Item) Append(b []byte) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(it.tag)<<8|uint32(it.kind))
	b = append(b, 0, 0, 0, 0)
	start := len(b)
	b = append(b, it.value...)
	for _, child := range it.children {
		b = child.Append(b)
	}
	length := len(b) - start
	binary.BigEndian.PutUint32(b[start-4:], uint32(length))
	return append(b, make([]byte, padded(int64(length))-int64(length))...)
}

// Read reads one message from r.
func Read(r io.Reader) (Item, error) {
	header := make([]byte, headerSize)
	if _, err := io.ReadFull(r, header); err != nil {
		return Item{}, err
	}
	size := headerSize + padded(int64(binary.BigEndian.Uint32(header[4:])))
	if header[3] != typeStructure {
		return Item{}, errors.New("the data is not a KMIP message")
	}
	if size > MaxMessage {
		return Item{}, fmt.Errorf("a KMIP message has %d bytes; the limit is %d", size, MaxMessage)
	}
	message := append(header, make([]byte, size-headerSize)...)
	if _, err := io.ReadFull(r, message[headerSize:]); err != nil {
		return Item{}, err
	}
	it, _, err := parse(message, 1)
	return it, err
}

// parse returns the first item of b and the bytes after it.
func parse(b []byte, depth int) (it Item, rest []byte, err error) {
	if len(b) < headerSize {
		return Item{}, nil, errors.New("a KMIP message ends within an item")
	}
	it = Item{tag: Tag(binary.BigEndian.Uint32(b) >> 8), kind: b[3]}
	length, b := int64(binary.BigEndian.Uint32(b[4:])), b[headerSize:]
	switch {
	case padded(length) > int64(len(b)):
		return Item{}, nil, errors.New("a KMIP item is longer than its structure")
	case !it.Present(), (it.kind == typeInteger || it.kind == typeEnumeration) && length != 4:
		return Item{}, nil, errors.New("a KMIP item has an invalid type or length")
	case depth > maxDepth:
		return Item{}, nil, fmt.Errorf("a KMIP message is nested more than %d levels deep", maxDepth)
	}
	value, rest := b[:length:length], b[padded(length):]
	if it.kind != typeStructure {
		it.value = value
		return it, rest, nil
	}
	for len(value) > 0 {
		var child Item
		if child, value, err = parse(value, depth+1); err != nil {
			return Item{}, nil, err
		}
		it.children = append(it.children, child)
	}
	return it, rest, nil
}

func padded(length int64) int64 { return (length + 7) &^ 7 }
