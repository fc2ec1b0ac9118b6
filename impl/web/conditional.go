package web

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strconv"
	"strings"
	"time"

	"apus/impl/swift"
)

// Ranger is a Body that can serve byte ranges of itself. OpenRange may be called several times
// until the Ranger is closed, with one range open at a time. The caller closes each range
// before closing the Ranger.
type Ranger interface {
	// OpenRange returns a reader for the bytes in [start, end).
	OpenRange(start, end int64) (io.ReadCloser, error)
}

// ConditionalOptions overrides the validators against which conditions are evaluated.
type ConditionalOptions struct {
	// Etags identify the entity: If-Match must match one of them, If-None-Match none. If
	// empty, the ETag that the request's X-Backend-Etag-Is-At points to is used, or else the
	// Etag header.
	Etags []string
	// LastModified defaults to the Last-Modified header.
	LastModified time.Time
}

// Conditional applies If-Match, If-None-Match, If-Modified-Since, If-Unmodified-Since and
// Range with If-Range to a response that holds the entire entity. It returns resp unchanged,
// 304 or 412 without a body, 206, or 416. Headers such as Etag are kept; a body that is not
// sent is closed unread.
//
// Ranges require Body to be a Ranger; otherwise the entire entity is served. HEAD ignores
// ranges.
func Conditional(req *Request, resp *Response, opt ConditionalOptions) *Response {
	if !hasConditions(req.Header) {
		return resp
	}
	if !resp.OK() && resp.Status != http.StatusNotFound {
		return resp
	}
	etags, modified := opt.Etags, opt.LastModified
	if len(etags) == 0 {
		if e := conditionalEtag(req, resp.Header); e != "" {
			etags = []string{e}
		}
	}
	if modified.IsZero() {
		modified, _ = ParseDate(resp.Header.Get("Last-Modified"))
	}
	if status := preconditionStatus(req.Header, resp.Status, etags, modified); status != 0 {
		resp.Abandon()
		resp.Status, resp.Body = status, http.NoBody
		resp.SetLength(0)
		return resp
	}
	if len(etags) == 0 { // a filter has cleared the ETag that it had stored
		etags = resp.Header["Etag"]
	}
	if !ifRangeMatches(req.Header["If-Range"], etags, modified) {
		return resp
	}
	return serveRanges(req, resp)
}

// ConditionHeaders are the headers that make a request conditional.
var ConditionHeaders = [...]string{"If-Match", "If-None-Match", "If-Modified-Since", "If-Unmodified-Since"}

// hasConditions reports whether h has a conditional or Range header. It lets the common
// request, which has none, skip parsing the response's dates.
func hasConditions(h http.Header) bool {
	for _, name := range ConditionHeaders {
		if len(h[name]) > 0 {
			return true
		}
	}
	return len(h["Range"]) > 0
}

// conditionalEtag returns the entity tag against which conditions are evaluated.
func conditionalEtag(req *Request, h http.Header) string {
	if e, ok := ResolveEtagIsAt(req, h); ok {
		return e
	}
	return h.Get("Etag")
}

// ResolveEtagIsAt returns the ETag that an outer filter has stored for the object.
// X-Backend-Etag-Is-At lists metadata names, outermost filter first, and the first name that
// has a value wins.
func ResolveEtagIsAt(req *Request, metadata http.Header) (string, bool) {
	for name := range strings.SplitSeq(req.Header.Get(swift.BackendEtagIsAt), ",") {
		name = http.CanonicalHeaderKey(strings.TrimSpace(name))
		if vs := metadata[name]; name != "" && len(vs) > 0 && vs[0] != "" {
			return vs[0], true
		}
	}
	return "", false
}

// AddEtagIsAt appends name to the candidates of ResolveEtagIsAt, for a filter that stores its
// own ETag under that name. Names added by outer filters keep precedence.
func AddEtagIsAt(req *Request, name string) {
	if have := req.Header.Get(swift.BackendEtagIsAt); have != "" {
		name = have + "," + name
	}
	req.Header.Set(swift.BackendEtagIsAt, name)
}

// IgnoringRangeFor returns a copy of a GET or HEAD whose Range the object server ignores if the object has the given
// metadata. Without a Range, the copy shares the header of r.
func (r *Request) IgnoringRangeFor(metadata string) *Request {
	own := *r
	if r.Header["Range"] != nil {
		if have := r.Header.Get(swift.BackendIgnoreRangeIfMetadataPresent); have != "" {
			metadata = have + "," + metadata
		}
		own.Header = maps.Clone(r.Header)
		own.Header.Set(swift.BackendIgnoreRangeIfMetadataPresent, metadata)
	}
	return &own
}

// preconditionStatus returns 304, 412, or 0 if the request should proceed.
func preconditionStatus(h http.Header, status int, etags []string, modified time.Time) int {
	if inm := h.Get("If-None-Match"); inm != "" && MatchesAny(inm, etags) {
		return http.StatusNotModified
	}
	if im := h.Get("If-Match"); im != "" {
		if len(etags) > 0 && !MatchesAny(im, etags) {
			return http.StatusPreconditionFailed
		}
		if status == http.StatusNotFound && MatchesAny(im, []string{"*"}) {
			return http.StatusPreconditionFailed
		}
	}
	if modified.IsZero() {
		return 0
	}
	if t, ok := ParseDate(h.Get("If-Modified-Since")); ok && !modified.After(t) {
		return http.StatusNotModified
	}
	if t, ok := ParseDate(h.Get("If-Unmodified-Since")); ok && modified.After(t) {
		return http.StatusPreconditionFailed
	}
	return 0
}

// RangeApplies reports whether the request's Range applies to the entity with the given
// header. It does not if If-Range identifies a different entity.
func RangeApplies(req *Request, entity http.Header) bool {
	modified, _ := ParseDate(entity.Get("Last-Modified"))
	etag := cmp.Or(conditionalEtag(req, entity), entity.Get("Etag"))
	return ifRangeMatches(req.Header["If-Range"], []string{etag}, modified)
}

// ifRangeMatches evaluates If-Range: a range is only useful to a client that has the rest of
// the same entity. Only a single strong entity tag or the exact date matches. Swift sends
// entity tags unquoted, so clients return them unquoted.
func ifRangeMatches(ifRange, etags []string, modified time.Time) bool {
	if ifRange == nil {
		return true
	}
	validator := strings.TrimSpace(strings.Join(ifRange, ","))
	if tag := BareETag(validator); tag != "" && !strings.HasPrefix(tag, "W/") {
		for _, e := range etags {
			if tag == BareETag(e) {
				return true
			}
		}
	}
	date, ok := ParseDate(validator)
	return ok && !modified.IsZero() && date.Equal(modified)
}

// MatchesAny reports whether a list of entity tags, as in If-Match, holds "*"
// or one of etags. Quotes do not matter.
func MatchesAny(list string, etags []string) bool {
	if len(etags) == 0 {
		return false
	}
	for tag := range strings.SplitSeq(list, ",") {
		tag = strings.TrimSpace(tag)
		if tag == "" {
			continue
		}
		if tag = BareETag(tag); tag == "*" {
			return true
		}
		for _, e := range etags {
			if tag == BareETag(e) {
				return true
			}
		}
	}
	return false
}

// BareETag returns etag without its quotes, if it has any.
func BareETag(etag string) string {
	if len(etag) >= 2 && etag[0] == '"' && etag[len(etag)-1] == '"' {
		return etag[1 : len(etag)-1]
	}
	return etag
}

// ContentRange returns the Content-Range value for r in an entity of size bytes.
func ContentRange(r Range, size int64) string {
	return fmt.Sprintf("bytes %d-%d/%d", r.Start, r.End-1, size)
}

// ParseContentRange parses "bytes 0-99/1000" as [0, 100) of 1000. A size of "*" is returned as
// -1.
func ParseContentRange(v string) (r Range, size int64, ok bool) {
	if v, ok = strings.CutPrefix(v, "bytes "); !ok {
		return Range{}, 0, false
	}
	span, total, ok2 := strings.Cut(v, "/")
	from, to, ok3 := strings.Cut(span, "-")
	start, err := strconv.ParseInt(from, 10, 64)
	last, err2 := strconv.ParseInt(to, 10, 64)
	size, err3 := strconv.ParseInt(total, 10, 64)
	if total == "*" {
		size, err3 = -1, nil
	}
	if !ok2 || !ok3 || err != nil || err2 != nil || err3 != nil || start < 0 || last < start || size >= 0 && last >= size {
		return Range{}, 0, false
	}
	return Range{Start: start, End: last + 1}, size, true
}

// RangeHeader returns the Range value that requests ranges.
func RangeHeader(ranges []Range) string {
	b := []byte("bytes=")
	for i, r := range ranges {
		if i > 0 {
			b = append(b, ',')
		}
		b = strconv.AppendInt(b, r.Start, 10)
		b = append(b, '-')
		b = strconv.AppendInt(b, r.End-1, 10)
	}
	return string(b)
}
