package pyjson

import (
	"bytes"
	"encoding/binary"
	"math/bits"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

const del = 0x7f

// AppendString appends s as a JSON string. An invalid UTF-8 byte becomes U+FFFD.
func AppendString(b []byte, s string) []byte { return appendString(b, []byte(s), escaping{}) }

// AppendListingString appends a string of an account or container listing. It is like
// AppendString, but does not escape DEL.
func AppendListingString(b, s []byte) []byte { return appendString(b, s, escaping{keepDEL: true}) }

// escaping selects how appendString treats the bytes on which its callers differ.
type escaping struct {
	keepDEL bool
	// surrogates replaces an invalid UTF-8 byte as Python's error handler "surrogateescape" does.
	surrogates bool
}

func appendString(b, s []byte, e escaping) []byte {
	b = append(b, '"')
	for {
		plain := s[:PlainPrefix(s)]
		if !e.keepDEL {
			plain, _, _ = bytes.Cut(plain, []byte{del})
		}
		b, s = append(b, plain...), s[len(plain):]
		if len(s) == 0 {
			return append(b, '"')
		}
		r, size := utf8.DecodeRune(s)
		if e.surrogates && r == utf8.RuneError && size == 1 {
			r = 0xdc00 + rune(s[0])
		}
		b, s = appendEscape(b, r), s[size:]
	}
}

// appendEscape appends the escape sequence for r.
func appendEscape(b []byte, r rune) []byte {
	const special, letters = "\"\\\b\f\n\r\t", `"\bfnrt`
	if r < utf8.RuneSelf {
		if i := strings.IndexByte(special, byte(r)); i >= 0 {
			return append(b, '\\', letters[i])
		}
	}
	if utf16.RuneLen(r) == 2 {
		high, low := utf16.EncodeRune(r)
		return appendCodeUnit(appendCodeUnit(b, high), low)
	}
	return appendCodeUnit(b, r)
}

func appendCodeUnit(b []byte, r rune) []byte {
	const hex = "0123456789abcdef"
	return append(b, '\\', 'u', hex[r>>12&15], hex[r>>8&15], hex[r>>4&15], hex[r&15])
}

const (
	ones  = 0x0101010101010101
	highs = 0x8080808080808080
)

// PlainPrefix returns the length of the longest prefix of text that needs no escaping in an
// ASCII-only JSON string: it has no quotes, backslashes, control characters or non-ASCII
// bytes.
func PlainPrefix(text []byte) int {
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
