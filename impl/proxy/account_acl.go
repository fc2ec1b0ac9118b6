package proxy

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"unicode/utf16"
)

// formatAccountACL formats a stored account ACL for clients: without whitespace, with sorted
// keys, and in ASCII, which every client can read in a header. It returns "" if the ACL has no
// keys or is not a JSON object.
func formatAccountACL(list string) string {
	d := json.NewDecoder(strings.NewReader(list))
	d.UseNumber() // preserve the text of numbers
	var keys map[string]any
	if !json.Valid([]byte(list)) || d.Decode(&keys) != nil || len(keys) == 0 {
		return ""
	}
	var text bytes.Buffer
	e := json.NewEncoder(&text)
	e.SetEscapeHTML(false)
	if e.Encode(keys) != nil {
		return ""
	}
	return ascii(strings.TrimSuffix(text.String(), "\n"))
}

// ascii escapes DEL and non-ASCII characters in a JSON text, where they can occur only within
// strings.
func ascii(text string) string {
	var out strings.Builder
	for _, r := range text {
		switch {
		case r < 0x7f:
			out.WriteRune(r)
		case utf16.RuneLen(r) == 2:
			high, low := utf16.EncodeRune(r)
			fmt.Fprintf(&out, `\u%04x\u%04x`, high, low)
		default:
			fmt.Fprintf(&out, `\u%04x`, r)
		}
	}
	return out.String()
}
