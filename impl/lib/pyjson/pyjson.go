// Package pyjson writes JSON as Python's json.dumps does: in ASCII, and with floats that Python
// reads back as floats. The output is stored, compared by checksum and hashed into ETags, so its
// exact bytes are part of several formats.
//
// There are three ways to write a document:
//
//   - [AppendString] and [AppendFloat] write single values, for callers that write the rest.
//   - [Format.Marshal] writes a Go value, and keeps the order of a struct's fields.
//   - [MarshalSorted] writes a Go value with sorted keys and Python's floats.
package pyjson

import (
	"bytes"
	"encoding/json"
	"math"
	"strconv"
	"strings"
	"unicode/utf8"
)

// FormatFloat formats a finite float as Python does: 100 is "100.0", and 0.00001 is "1e-05".
// Other floats are "NaN", "+Inf" and "-Inf", which are not JSON.
func FormatFloat(f float64) string {
	const smallest, largest = 1e-4, 1e16 // outside this range Python uses an exponent
	if a := math.Abs(f); a != 0 && (a < smallest || a >= largest) {
		return strconv.FormatFloat(f, 'e', -1, 64)
	}
	s := strconv.FormatFloat(f, 'f', -1, 64)
	if f == math.Trunc(f) {
		s += ".0"
	}
	return s
}

// AppendFloat appends the result of FormatFloat.
func AppendFloat(b []byte, f float64) []byte { return append(b, FormatFloat(f)...) }

// Format is a layout of JSON. The zero value is that of json.dumps with separators=(",", ":").
type Format struct {
	// Spaces puts a space after commas and colons, as json.dumps does by default.
	Spaces bool
	// Indent puts each element on its own line with this indentation. It excludes Spaces.
	Indent string

	// KeepDEL leaves DEL unescaped, and EscapeHTML escapes <, > and &. Both differ from Python.
	// They preserve the bytes of formats that apus stores.
	KeepDEL, EscapeHTML bool
}

// Marshal encodes v with encoding/json, and converts the result to ASCII in format f. Numbers
// keep the text that encoding/json gives them.
func (f Format) Marshal(v any) ([]byte, error) {
	var text bytes.Buffer
	e := json.NewEncoder(&text)
	e.SetEscapeHTML(f.EscapeHTML)
	e.SetIndent("", f.Indent)
	if err := e.Encode(v); err != nil {
		return nil, err
	}
	return f.convert(strings.TrimSuffix(text.String(), "\n")), nil
}

// convert adds the escapes and spaces that encoding/json does not write.
func (f Format) convert(text string) []byte {
	out := make([]byte, 0, len(text))
	inString, afterBackslash := false, false
	for _, r := range text {
		if r >= utf8.RuneSelf || r == del && !f.KeepDEL {
			out = appendEscape(out, r)
			continue
		}
		out = append(out, byte(r))
		switch {
		case afterBackslash:
			afterBackslash = false
		case r == '\\':
			afterBackslash = true
		case r == '"':
			inString = !inString
		case r == ',' || r == ':':
			if f.Spaces && !inString {
				out = append(out, ' ')
			}
		}
	}
	return out
}
