package slo

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"unicode/utf8"

	"apus/impl/lib/textfile"
)

// Limits on one item of a manifest. Both are checked before the item is decoded.
const (
	maxItemSyntax  = 512      // bytes outside strings, which bounds the number of values
	maxItemStrings = 16 << 10 // bytes in strings, unless the item is inline data
)

var (
	errNotJSON  = errors.New("Manifest must be valid JSON.\n")
	errEncoding = errors.New("Manifest must be valid JSON.\n" +
		"It contains NUL bytes. Send UTF-8, or UTF-16 with a byte-order mark.\n")
	errNotList     = errors.New("Manifest must be a list.\n")
	errItemTooLong = errors.New("Manifest has an entry that is too long.\n")
)

// listReader decodes a JSON list one item at a time.
type listReader struct {
	in   *bufio.Reader
	item bytes.Buffer
	done bool // the last item has been returned, and nothing follows the list
}

func openList(body io.Reader) (*listReader, error) {
	l := &listReader{in: bufio.NewReader(textfile.NewReader(body))}
	if first, err := l.peek(); err != nil || first != '[' {
		_, err := l.scan()
		if err == errItemTooLong || err == io.EOF && json.Valid(l.item.Bytes()) {
			return nil, errNotList
		}
		return nil, notJSON(err)
	}
	_, _ = l.in.Discard(1) // cannot fail: already buffered
	if next, _ := l.peek(); next == ']' {
		_, _ = l.in.Discard(1)
		return l, l.finish()
	}
	return l, nil
}

func (l *listReader) next() (item any, err error) {
	end, err := l.scan()
	if err == errItemTooLong {
		return nil, err
	}
	text := l.item.Bytes()
	if err != nil || !utf8.Valid(text) || !json.Valid(text) {
		return nil, notJSON(err)
	}
	dec := json.NewDecoder(bytes.NewReader(text))
	dec.UseNumber()
	if dec.Decode(&item) != nil {
		return nil, errNotJSON
	}
	if end == ']' {
		err = l.finish()
	}
	return item, err
}

// notJSON returns the error for an invalid manifest. readErr is what ended the read, or nil.
func notJSON(readErr error) error {
	if errors.Is(readErr, textfile.ErrNUL) {
		return errEncoding
	}
	return errNotJSON
}

func (l *listReader) finish() error {
	l.done = true
	if _, err := l.peek(); err != io.EOF {
		return errNotJSON
	}
	return nil
}

// peek skips white space and returns the next byte without consuming it.
func (l *listReader) peek() (byte, error) {
	for {
		c, err := l.in.ReadByte()
		if err != nil {
			return 0, err
		}
		if !isSpace(c) {
			return c, l.in.UnreadByte()
		}
	}
}

func isSpace(c byte) bool { return c == ' ' || c == '\t' || c == '\r' || c == '\n' }

// scan copies the text up to the next comma or closing bracket of the list into item, with
// each run of white space reduced to one byte. It returns that delimiter.
func (l *listReader) scan() (end byte, err error) {
	l.item.Reset()
	for depth, syntax := 0, 0; syntax <= maxItemSyntax; syntax++ {
		c, err := l.in.ReadByte()
		if err != nil || depth == 0 && (c == ',' || c == ']') {
			return c, err
		}
		l.item.WriteByte(c)
		switch {
		case c == '{' || c == '[':
			depth++
		case c == '}' || c == ']':
			depth--
		case c == '"':
			err = l.scanString()
		case isSpace(c):
			_, err = l.peek()
		}
		if err != nil {
			return 0, err
		}
	}
	return 0, errItemTooLong
}

// scanString copies the rest of a string into item.
func (l *listReader) scanString() error {
	before := l.item.Bytes()
	inline := len(before) < maxItemSyntax && string(bytes.Trim(before, "{:\" \t\r\n")) == "data"
	for escaped := false; inline || l.item.Len() <= maxItemStrings; {
		c, err := l.in.ReadByte()
		if err != nil {
			return err
		}
		l.item.WriteByte(c)
		if c == '"' && !escaped {
			return nil
		}
		escaped = c == '\\' && !escaped
	}
	return errItemTooLong
}
