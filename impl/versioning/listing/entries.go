package listing

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"apus/impl/swift/versioned"
	"apus/impl/versioning/archive"
	"apus/impl/web"
)

// maxListing limits the size of a listing in memory. It allows for ten thousand entries with
// names of maximum length, some of them links.
const maxListing = 64 << 20

// Entry is a listing entry. Keys that this filter does not know are preserved.
type Entry map[string]any

// Text returns a field of the entry, or "" if that is not a string.
func (e Entry) Text(key string) string {
	s, _ := e[key].(string)
	return s
}

// Key returns the entry's sort key: its name or subdirectory.
func (e Entry) Key() string {
	if s, ok := e["subdir"].(string); ok {
		return s
	}
	return e.Text("name")
}

// IsMarker reports whether the entry is the row of a delete marker.
func (e Entry) IsMarker() bool { return e.Text("content_type") == archive.DeleteMarker }

func (e Entry) number(key string) int64 {
	n, _ := e[key].(json.Number)
	i, _ := n.Int64() // 0 if it is not a number
	return i
}

// Read consumes a response, and returns false unless its body is a listing in JSON.
func Read(resp *web.Response) ([]Entry, bool) {
	text, err := resp.ReadAll(maxListing)
	items, ok := decodeListing(text)
	return items, ok && err == nil
}

// decodeListing returns false if text is not a listing.
func decodeListing(text []byte) ([]Entry, bool) {
	var items []Entry
	dec := json.NewDecoder(bytes.NewReader(text))
	dec.UseNumber()
	if dec.Decode(&items) != nil || slices.ContainsFunc(items, func(e Entry) bool { return e == nil }) {
		return nil, false
	}
	return items, true
}

func encodeListing(items []Entry) []byte {
	if items == nil {
		items = []Entry{}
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
func sortAndLimit(items []Entry, reverse bool, limit int) []Entry {
	slices.SortStableFunc(items, func(a, b Entry) int {
		if reverse {
			a, b = b, a
		}
		return cmp.Compare(a.Key(), b.Key())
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

// TakeNull reports whether the row of the version id marks it as a null version. It also removes that mark,
// versioned.NullParameter, from the row, so a second call returns false.
func (e Entry) TakeNull(id string) (null bool) {
	for _, key := range [...]string{"content_type", "hash"} {
		if rest, is := versioned.CutNull(e.Text(key), id); rest != e.Text(key) {
			e[key], null = rest, null || is
		}
	}
	return null
}
