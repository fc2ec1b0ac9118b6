package swift

import (
	"bytes"
	"encoding/binary"
	"math/bits"
	"unicode/utf16"
	"unicode/utf8"
)

const (
	ones  = 0x0101010101010101
	highs = 0x8080808080808080
)

// PlainJSON returns the length of the longest prefix of text that needs no escaping in an
// ASCII-only JSON string: it has no quotes, backslashes, control characters or non-ASCII
// bytes.
func PlainJSON(text []byte) int {
	i := 0
	for ; len(text)-i >= 8; i += 8 {
		// The high bit of each byte marks it as special. Borrows can cause false positives,
		// but only after the first special byte.
		x := binary.LittleEndian.Uint64(text[i:])
		quote, backslash := x^ones*'"', x^ones*'\\'
		special := (x | (x - ones*' ') | (quote - ones) | (backslash - ones)) & highs
		if special != 0 {
			return i + bits.TrailingZeros64(special)/8
		}
	}
	for ; i < len(text); i++ {
		if c := text[i]; c < ' ' || c == '"' || c == '\\' || c >= utf8.RuneSelf {
			break
		}
	}
	return i
}

// HasMarker reports whether text contains marker. It searches for marker[at] first, which
// should be a rare byte, because filters call it on multi-megabyte listings that seldom
// contain the marker.
func HasMarker(text []byte, marker string, at int) bool {
	for from := 0; ; {
		i := bytes.IndexByte(text[from:], marker[at])
		if i < 0 {
			return false
		}
		begin := from + i - at
		if begin >= 0 && bytes.HasPrefix(text[begin:], []byte(marker)) {
			return true
		}
		from += i + 1
	}
}

// AppendJSON appends a JSON string in ASCII, as Python's json writes it.
func AppendJSON(b, s []byte) []byte {
	b = append(b, '"')
	for {
		plain := PlainJSON(s)
		b = append(b, s[:plain]...)
		if s = s[plain:]; len(s) == 0 {
			return append(b, '"')
		}
		size := 1
		switch c := s[0]; c {
		case '"', '\\':
			b = append(b, '\\', c)
		case '\n':
			b = append(b, `\n`...)
		case '\r':
			b = append(b, `\r`...)
		case '\t':
			b = append(b, `\t`...)
		case '\b':
			b = append(b, `\b`...)
		case '\f':
			b = append(b, `\f`...)
		default:
			var r rune
			r, size = utf8.DecodeRune(s)
			b = appendUnicodeEscape(b, r)
		}
		s = s[size:]
	}
}

func appendUnicodeEscape(b []byte, r rune) []byte {
	const hexDigits = "0123456789abcdef"
	if hi, lo := utf16.EncodeRune(r); hi != utf8.RuneError {
		return appendUnicodeEscape(appendUnicodeEscape(b, hi), lo)
	}
	return append(b, '\\', 'u', hexDigits[r>>12&15], hexDigits[r>>8&15], hexDigits[r>>4&15], hexDigits[r&15])
}
