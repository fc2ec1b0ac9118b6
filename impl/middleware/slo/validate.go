package slo

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"sort"
	"strconv"
	"strings"

	"apus/impl/web/heartbeat"
)

// clientSegment is a segment as described in a client's manifest.
type clientSegment struct {
	path    string // as given; empty for inline data
	etag    string
	hasEtag bool
	size    int64 // -1 when not given
	rng     *rangeSpec
	data    []byte
}

// rangeSpec is "first-last", "first-" (last is -1) or "-last" (first is -1).
type rangeSpec struct{ first, last int64 }

// object returns the segment's path relative to the account.
func (w *clientSegment) object() string { return "/" + strings.TrimLeft(w.path, "/") }

// validationErrors lists the errors in a manifest, one line per invalid index.
type validationErrors []string

func (p validationErrors) Error() string { return strings.Join(p, "\n") + "\n" }

// tooManySegments is the error for a manifest that exceeds a segment limit.
type tooManySegments string

func (t tooManySegments) Error() string { return string(t) }

const (
	// A manifest can have this many inline segments, or twice max_manifest_segments if that is more.
	maxInline = 10_000
	// maxProblemBytes is the total length of error messages at which validation stops.
	maxProblemBytes = 8 << 10
)

// parseManifest reads a client's manifest, one segment at a time. base is "/v1/account" and
// self the manifest's own path, neither of them encoded.
func parseManifest(body io.Reader, base, self string, maxSegments int64) ([]clientSegment, error) {
	list, err := openList(body)
	if err != nil {
		return nil, err
	}
	var out []clientSegment
	var problems validationErrors
	var inline, reported int64
	for !list.done {
		item, err := list.next()
		if err != nil {
			return nil, err
		}
		var w clientSegment
		if err := w.parse(item, list.done, base, self); err != nil {
			problems = append(problems, fmt.Sprintf("Index %d: %s", len(out), err))
			reported += int64(len(problems[len(problems)-1]))
		}
		if m, ok := item.(map[string]any); ok && has(m, "data") {
			inline++
		}
		out = append(out, w)
		switch inlineLimit := max(maxInline, 2*maxSegments); {
		case reported > maxProblemBytes:
			return nil, problems
		case inline > inlineLimit:
			return nil, tooManySegments(fmt.Sprintf("Number of inline data segments must be <= %d", inlineLimit))
		case int64(len(out)-len(problems))-inline > maxSegments:
			return nil, tooManySegments(fmt.Sprintf("Number of object-backed segments must be <= %d", maxSegments))
		}
	}
	if inline > 0 && inline == int64(len(out)) {
		problems = append(problems, "Inline data segments require at least one object-backed segment.")
	}
	if problems != nil {
		return nil, problems
	}
	return out, nil
}

func has(m map[string]any, key string) bool { _, ok := m[key]; return ok }

var errTooSmall = errors.New("too small; each segment must be at least 1 byte.")

func (w *clientSegment) parse(item any, last bool, base, self string) error {
	m, ok := item.(map[string]any)
	switch {
	case !ok:
		return errors.New("not a JSON object")
	case has(m, "data"):
		if err := onlyKeys(m, "data"); err != nil {
			return err
		}
		text, ok := m["data"].(string)
		if ok {
			w.data, ok = decodeBase64(text)
		}
		if !ok {
			return errors.New("data must be valid base64")
		}
		if len(w.data) == 0 {
			return errTooSmall
		}
		return nil
	case has(m, "path"):
		if err := onlyKeys(m, "path", "etag", "size_bytes", "range"); err != nil {
			return err
		}
		return w.parseObject(m, last, base, self)
	}
	return errors.New("expected keys to include one of 'data' or 'path'")
}

func onlyKeys(m map[string]any, allowed ...string) error {
	var extra []string
next:
	for key := range m {
		for _, a := range allowed {
			if key == a {
				continue next
			}
		}
		extra = append(extra, string(heartbeat.EncodeJSON(key)))
	}
	if extra == nil {
		return nil
	}
	sort.Strings(extra)
	return fmt.Errorf("extraneous keys %s", strings.Join(extra, ", "))
}

func (w *clientSegment) parseObject(m map[string]any, last bool, base, self string) error {
	var ok bool
	if w.path, ok = m["path"].(string); !ok {
		return errors.New(`"path" must be a string`)
	}
	if w.etag, w.hasEtag = m["etag"].(string); !w.hasEtag && m["etag"] != nil {
		return errors.New(`"etag" must be a string or null (if provided)`)
	}
	if !strings.Contains(strings.Trim(w.path, "/"), "/") {
		return errors.New("path does not refer to an object. Path must be of the form /container/object.")
	}
	if w.size, ok = parseSize(m["size_bytes"]); !ok {
		return errors.New("invalid size_bytes")
	}
	if m["size_bytes"] != nil && w.size < 1 && !last {
		return errTooSmall
	}
	if base+w.object() == self {
		return errors.New("manifest must not include itself as a segment")
	}
	return w.parseRange(m["range"])
}

// parseSize accepts the values that Python's int() accepts. It returns -1 for null.
func parseSize(v any) (int64, bool) {
	switch v := v.(type) {
	case nil:
		return -1, true
	case bool:
		if v {
			return 1, true
		}
		return 0, true
	case string:
		n, err := strconv.ParseInt(strings.TrimSpace(v), 10, 64)
		return max(n, 0), err == nil
	case json.Number:
		if n, err := v.Int64(); err == nil {
			return max(n, 0), true
		}
		f, err := v.Float64()
		if err != nil || math.Abs(f) >= 1<<62 {
			return 0, false
		}
		return max(int64(f), 0), true
	}
	return 0, false
}

var errRange = errors.New("invalid range")

func (w *clientSegment) parseRange(v any) error {
	text, ok := v.(string)
	if v == nil || ok && text == "" || v == false {
		return nil
	}
	if !ok {
		return errRange
	}
	parts := strings.Split(strings.ReplaceAll(text, " ", ""), ",")
	for _, part := range parts {
		r, ok := parseOneRange(part)
		if !ok {
			return errRange
		}
		w.rng = &r
	}
	if len(parts) > 1 {
		return errors.New("multiple ranges (only one allowed)")
	}
	if w.size >= 0 {
		// A suffix range of an empty segment passes here; it is checked against the actual
		// object later.
		emptySuffix := w.size == 0 && w.rng.first < 0 && w.rng.last > 0
		if _, _, ok := w.rng.resolve(w.size); !ok && !emptySuffix {
			return errors.New("unsatisfiable range")
		}
	}
	return nil
}

func parseOneRange(s string) (r rangeSpec, ok bool) {
	first, last, dash := strings.Cut(s, "-")
	if !dash || first == "" && last == "" {
		return r, false
	}
	var ok1, ok2 bool
	r.first, ok1 = parseEnd(first)
	r.last, ok2 = parseEnd(last)
	return r, ok1 && ok2 && (first == "" || last == "" || r.first <= r.last)
}

// parseEnd parses one bound of a range. It returns -1 for an open bound.
func parseEnd(s string) (int64, bool) {
	if s == "" {
		return -1, true
	}
	n, err := strconv.ParseUint(s, 10, 62) // accepts only digits
	return int64(n), err == nil
}

// resolve returns the byte range [from, end) within an object of size bytes.
func (r *rangeSpec) resolve(size int64) (from, end int64, ok bool) {
	switch {
	case r.first < 0:
		from, end = max(size-r.last, 0), size
	case r.last < 0:
		from, end = r.first, size
	default:
		from, end = r.first, min(r.last+1, size)
	}
	return from, end, from < end
}
