package proxy

import (
	"encoding/json"
	"strings"

	"apus/impl/lib/pyjson"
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
	text, err := pyjson.Format{}.Marshal(keys)
	if err != nil {
		return ""
	}
	return string(text)
}
