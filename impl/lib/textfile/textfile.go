// Package textfile decodes the files that people save, whichever editor or shell they use: UTF-8
// or UTF-16, with or without a byte-order mark, and with the line endings of Unix, Windows or the
// classic Mac OS.
package textfile

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"strings"
	"unicode/utf16"
)

// ErrDamaged is returned for a file that is not text. Its message follows the file's name.
var ErrDamaged = errors.New("is damaged: it contains NUL bytes, as can happen after a power failure; rewrite it or restore a backup")

// Decode is like Normalize, but fails for a damaged file.
func Decode(raw string) (string, error) {
	text := Normalize(raw)
	if strings.Contains(text, "\x00") {
		return "", ErrDamaged
	}
	return text, nil
}

const byteOrderMark = "\ufeff"

var lineEnds = strings.NewReplacer("\r\n", "\n", "\r", "\n")

// Normalize converts UTF-16 to UTF-8 and line endings to "\n", and removes byte-order marks,
// including those that concatenating files leaves at the start of a line. Other bytes are
// unchanged. It suits formats whose parsers skip what they do not understand, such as PEM.
func Normalize(raw string) string {
	if order := utf16Order(raw); order != nil {
		raw = fromUTF16([]byte(raw), order)
	}
	return strings.ReplaceAll(lineEnds.Replace(strings.TrimPrefix(raw, byteOrderMark)), "\n"+byteOrderMark, "\n")
}

// Stream returns the text of r without a byte-order mark. Only UTF-16 is read to its end first.
func Stream(r io.Reader) (io.Reader, error) {
	in := bufio.NewReader(r)
	start, _ := in.Peek(len(byteOrderMark)) // the caller meets an error in its own read
	if string(start) == byteOrderMark {
		_, _ = in.Discard(len(start)) // buffered
	}
	if !IsUTF16(string(start)) {
		return in, nil
	}
	raw, err := io.ReadAll(in)
	return strings.NewReader(Normalize(string(raw))), err
}

// IsUTF16 reports whether a file is encoded as UTF-16.
func IsUTF16(raw string) bool { return utf16Order(raw) != nil }

// utf16Order returns the byte order of UTF-16 text, or nil for any other. Without a byte-order mark
// it recognizes text that is mostly ASCII.
func utf16Order(raw string) binary.ByteOrder {
	switch {
	case strings.HasPrefix(raw, "\xff\xfe"):
		return binary.LittleEndian
	case strings.HasPrefix(raw, "\xfe\xff"):
		return binary.BigEndian
	case strings.Count(raw, "\x00") <= len(raw)/4 || strings.Contains(raw, "\x00\x00"):
		return nil
	case strings.IndexByte(raw, 0)%2 == 0:
		return binary.BigEndian
	}
	return binary.LittleEndian
}

// fromUTF16 transcodes raw. Half a code unit at the end becomes NUL, which marks the file as damaged.
func fromUTF16(raw []byte, order binary.ByteOrder) string {
	units := make([]uint16, (len(raw)+1)/2)
	for i := range len(raw) / 2 {
		units[i] = order.Uint16(raw[2*i:])
	}
	return string(utf16.Decode(units))
}
