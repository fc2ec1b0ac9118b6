// Package logline formats the lines that servers log for requests. It implements the subset of
// Python's format syntax that Swift's log options use, and helpers that format values.
package logline

import (
	"crypto/md5"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/hex"
	"fmt"
	"hash"
	"strings"
)

// missing is the placeholder for an empty value.
const missing = "-"

// Template formats records of type R as lines. It is immutable.
type Template[R any] []part[R]

// part is literal text, or a field if value is not nil.
type part[R any] struct {
	text  string
	value func(R) string
}

// Parse parses a template with {name}, {name.attribute}, {name:format}, {{ and }}. field
// returns the function that formats the specification between a pair of braces.
func Parse[R any](t string, field func(spec string) (func(R) string, error)) (Template[R], error) {
	var f Template[R]
	var text strings.Builder
	for t != "" {
		i := strings.IndexAny(t, "{}")
		if i < 0 {
			text.WriteString(t)
			break
		}
		text.WriteString(t[:i])
		t = t[i:]
		if strings.HasPrefix(t, "{{") || strings.HasPrefix(t, "}}") {
			text.WriteByte(t[0])
			t = t[2:]
			continue
		}
		end := strings.IndexByte(t, '}')
		if t[0] == '}' || end < 0 {
			return nil, fmt.Errorf("has a single %q", t[0])
		}
		value, err := field(t[1:end])
		if err != nil {
			return nil, err
		}
		f = append(f, part[R]{text: text.String()}, part[R]{value: value})
		text.Reset()
		t = t[end+1:]
	}
	return append(f, part[R]{text: text.String()}), nil
}

// Line formats a record. An empty value becomes "-". Other values are passed through escape,
// if it is not nil.
func (f Template[R]) Line(r R, escape func(string) string) string {
	const typicalLength = 320
	var b strings.Builder
	b.Grow(typicalLength)
	for _, p := range f {
		if p.value == nil {
			b.WriteString(p.text)
			continue
		}
		v := p.value(r)
		switch {
		case v == "":
			v = missing
		case escape != nil:
			v = escape(v)
		}
		b.WriteString(v)
	}
	return b.String()
}

// Anonymiser returns a function that hashes text to "{MD5}…", or "{SMD5}…" with a salt. It
// returns false if method is not MD5 or one of the SHA variants.
func Anonymiser(method, salt string) (func(string) string, bool) {
	construct, ok := map[string]func() hash.Hash{
		"md5": md5.New, "sha1": sha1.New, "sha224": sha256.New224, "sha256": sha256.New,
		"sha384": sha512.New384, "sha512": sha512.New,
	}[strings.ToLower(method)]
	label := "{" + strings.ToUpper(method) + "}"
	if salt != "" {
		label = "{S" + strings.ToUpper(method) + "}"
	}
	return func(s string) string {
		if s == "" {
			return ""
		}
		h := construct()
		h.Write([]byte(salt + s)) // hashes do not fail
		return label + hex.EncodeToString(h.Sum(nil))
	}, ok
}
