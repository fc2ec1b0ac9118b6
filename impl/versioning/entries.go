package versioning

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"apus/impl/web"
)

// maxListing limits the size of a listing in memory. It allows for ten thousand entries with
// names of maximum length, some of them links.
const maxListing = 64 << 20

// entry is a listing entry. Keys that this filter does not know are preserved.
type entry map[string]any

func (e entry) text(key string) string {
	s, _ := e[key].(string)
	return s
}

// key returns the entry's sort key.
func (e entry) key() string {
	if s, ok := e["subdir"].(string); ok {
		return s
	}
	return e.text("name")
}

func (e entry) number(key string) int64 {
	n, _ := e[key].(json.Number)
	i, _ := n.Int64() // 0 if it is not a number
	return i
}

// decodeListing returns false if text is not a listing.
func decodeListing(text []byte) ([]entry, bool) {
	var items []entry
	dec := json.NewDecoder(bytes.NewReader(text))
	dec.UseNumber()
	if dec.Decode(&items) != nil || slices.ContainsFunc(items, func(e entry) bool { return e == nil }) {
		return nil, false
	}
	return items, true
}

func encodeListing(items []entry) []byte {
	if items == nil {
		items = []entry{}
	}
	var out bytes.Buffer
	enc := json.NewEncoder(&out)
	enc.SetEscapeHTML(false)
	_ = enc.Encode(items) // cannot fail for strings, numbers and booleans
	return bytes.TrimSuffix(out.Bytes(), []byte("\n"))
}

// replaceBody sets text as the body of a response whose original body was consumed.
func replaceBody(resp *web.Response, text []byte) *web.Response {
	resp.Body = web.Slice(text)
	resp.SetLength(int64(len(text)))
	return resp
}

// sortAndLimit sorts a listing and truncates it to limit entries. Entries with the same name
// keep their order.
func sortAndLimit(items []entry, reverse bool, limit int) []entry {
	slices.SortStableFunc(items, func(a, b entry) int {
		if reverse {
			a, b = b, a
		}
		return cmp.Compare(a.key(), b.key())
	})
	return items[:min(limit, len(items))]
}

// parseLimit parses the limit parameter, which the proxy has validated.
func parseLimit(text string, maxLimit int) int {
	if n, err := strconv.ParseUint(text, 10, 31); err == nil && !strings.HasPrefix(text, "+") {
		return min(int(n), maxLimit)
	}
	return maxLimit
}
