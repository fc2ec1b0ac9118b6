package listingformats

import (
	"unicode/utf16"
	"unicode/utf8"

	"apus/impl/lib/pyjson"
)

// line is one entry of a listing. Numbers are kept as text. Its slices are valid until the
// next line is read.
type line struct {
	name, count, bytes, hash, contentType, lastModified, policy []byte
	subdir                                                      bool // name is a subdir
	hasPolicy                                                   bool // policy is set
}

// scan parses a listing in the form that container and account servers write, and calls add
// for each entry, reusing the same line. For any other input, even valid JSON, it returns
// false, possibly after some calls to add.
//
// Listings can be very long, so for speed it accepts only a subset of JSON: known keys, each
// at most once, at most one space between tokens, and ASCII text.
func scan(text []byte, add func(*line)) bool {
	s := scanner{text: text}
	if !s.skip('[') {
		return false
	}
	for first := true; !s.skip(']'); first = false {
		if !first && !s.skipComma() || !s.entry() {
			return false
		}
		add(&s.line)
	}
	return s.at == len(text)
}

type scanner struct {
	text []byte
	at   int
	line line
	// plain is the buffer for unescaped strings.
	plain []byte
}

// skip consumes c if it is the next byte.
func (s *scanner) skip(c byte) bool {
	if s.at < len(s.text) && s.text[s.at] == c {
		s.at++
		return true
	}
	return false
}

// skipComma consumes a comma and an optional space.
func (s *scanner) skipComma() bool {
	ok := s.skip(',')
	s.skip(' ')
	return ok
}

// Fields of a line.
const (
	fieldName = 1 << iota
	fieldSubdir
	fieldCount
	fieldBytes
	fieldHash
	fieldContentType
	fieldLastModified
	fieldPolicy
)

func (s *scanner) entry() bool {
	s.line, s.plain = line{}, s.plain[:0]
	if !s.skip('{') {
		return false
	}
	seen := 0
	for !s.skip('}') {
		if seen != 0 && !s.skipComma() {
			return false
		}
		field := s.field()
		if field == 0 || seen&field != 0 {
			return false
		}
		seen |= field
	}
	s.line.subdir, s.line.hasPolicy = seen&fieldSubdir != 0, seen&fieldPolicy != 0
	both := fieldName | fieldSubdir
	return seen&both != 0 && seen&both != both
}

// field reads a key and its value and returns the field's bit, or 0 on failure.
func (s *scanner) field() int {
	key, ok := s.string()
	if !ok || !s.skip(':') {
		return 0
	}
	s.skip(' ')
	field, to, number := s.fieldFor(key)
	if number {
		*to, ok = s.number()
	} else if to != nil {
		*to, ok = s.string()
	}
	if !ok {
		return 0
	}
	return field
}

// fieldFor returns the field bit of a key and the destination of its value.
func (s *scanner) fieldFor(key []byte) (field int, to *[]byte, number bool) {
	l := &s.line
	switch string(key) {
	case "name":
		return fieldName, &l.name, false
	case "bytes":
		return fieldBytes, &l.bytes, true
	case "hash":
		return fieldHash, &l.hash, false
	case "content_type":
		return fieldContentType, &l.contentType, false
	case "last_modified":
		return fieldLastModified, &l.lastModified, false
	case "subdir":
		return fieldSubdir, &l.name, false
	case "count":
		return fieldCount, &l.count, true
	case "storage_policy":
		return fieldPolicy, &l.policy, false
	}
	return 0, nil, false
}

// number reads digits.
func (s *scanner) number() ([]byte, bool) {
	from := s.at
	for s.at < len(s.text) && s.text[s.at]-'0' < 10 {
		s.at++
	}
	n := s.text[from:s.at]
	return n, len(n) == 1 || len(n) > 1 && n[0] != '0'
}

// string reads a string.
func (s *scanner) string() ([]byte, bool) {
	if !s.skip('"') {
		return nil, false
	}
	from := s.at
	s.at += pyjson.PlainPrefix(s.text[from:])
	end := s.at
	if s.skip('"') {
		return s.text[from:end], true
	}
	start := len(s.plain)
	s.plain = append(s.plain, s.text[from:end]...)
	for !s.skip('"') {
		if !s.escape() {
			return nil, false
		}
		from = s.at
		s.at += pyjson.PlainPrefix(s.text[from:])
		s.plain = append(s.plain, s.text[from:s.at]...)
	}
	return s.plain[start:], true
}

// escape decodes one escape sequence into s.plain.
func (s *scanner) escape() bool {
	if !s.skip('\\') || s.at == len(s.text) {
		return false
	}
	c := s.text[s.at]
	s.at++
	switch c {
	case '"', '\\', '/':
	case 'b':
		c = '\b'
	case 'f':
		c = '\f'
	case 'n':
		c = '\n'
	case 'r':
		c = '\r'
	case 't':
		c = '\t'
	case 'u':
		return s.unicodeEscape()
	default:
		return false
	}
	s.plain = append(s.plain, c)
	return true
}

// unicodeEscape decodes the digits of a \u escape, including the second half of a surrogate
// pair.
func (s *scanner) unicodeEscape() bool {
	r, ok := s.hex()
	if ok && utf16.IsSurrogate(r) {
		low := rune(-1)
		if s.skip('\\') && s.skip('u') {
			low, _ = s.hex()
		}
		r = utf16.DecodeRune(r, low)
		ok = r != utf8.RuneError
	}
	s.plain = utf8.AppendRune(s.plain, r)
	return ok
}

func (s *scanner) hex() (r rune, ok bool) {
	if len(s.text)-s.at < 4 {
		return -1, false
	}
	for _, c := range s.text[s.at : s.at+4] {
		switch {
		case c-'0' < 10:
			c -= '0'
		case c-'a' < 6:
			c -= 'a' - 10
		case c-'A' < 6:
			c -= 'A' - 10
		default:
			return -1, false
		}
		r = r<<4 | rune(c)
	}
	s.at += 4
	return r, true
}
