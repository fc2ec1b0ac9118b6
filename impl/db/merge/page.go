package merge

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"apus/impl/assert"
	"apus/impl/swift"
)

// PageRequest asks a replica for what it knows about the first names of a span.
type PageRequest struct {
	Span
	Limit             int // of the objects, and separately of the tombstones, of each file
	Prefix, Delimiter string
	Path              *string
	Reverse           bool
}

// Headers of a PageRequest, whose values are percent-encoded. Together they could exceed max_request_line.
const (
	pageFromHeader      = "X-Backend-Page-From"
	pageToHeader        = "X-Backend-Page-To"
	pagePrefixHeader    = "X-Backend-Page-Prefix"
	pageDelimiterHeader = "X-Backend-Page-Delimiter"
	pagePathHeader      = "X-Backend-Page-Path"
)

// SetHeaders adds the request to h, except for its limit and direction, which are in the query.
func (r *PageRequest) SetHeaders(h http.Header) {
	h.Set(pageFromHeader, url.QueryEscape(r.From))
	h.Set(pageToHeader, url.QueryEscape(r.To))
	h.Set(pagePrefixHeader, url.QueryEscape(r.Prefix))
	h.Set(pageDelimiterHeader, url.QueryEscape(r.Delimiter))
	if r.Path != nil {
		h.Set(pagePathHeader, url.QueryEscape(*r.Path))
	}
}

// maxQuery leaves room for the path within the default max_request_line.
const maxQuery = 6300

// Values returns the query of the request. A server that has no pages understands it as a plain listing of
// at least the span.
func (r *PageRequest) Values() url.Values {
	v := url.Values{"format": {"json"}, "limit": {strconv.Itoa(r.Limit)}, "prefix": {r.Prefix}, "reverse": {strconv.FormatBool(r.Reverse)}}
	low, high := "marker", "end_marker"
	if r.Reverse {
		low, high = high, low
	}
	if v.Set(low, markerBefore(r.From)); utf8.ValidString(r.To) { // otherwise it is the end of the prefix
		if v.Set(high, r.To); len(v.Encode()) > maxQuery {
			v.Del("prefix") // the span lies within it
		}
	}
	return v
}

// markerBefore returns valid UTF-8 that sorts closely before from.
func markerBefore(from string) string {
	n := len(from) - 1
	if n < 0 || from[n] == 0 {
		return from[:max(n, 0)]
	}
	before := from[:n] + string([]byte{from[n] - 1})
	if utf8.ValidString(before) {
		return before + lastRune
	}
	return strings.ToValidUTF8(before, "")
}

// ParsePageRequest is the inverse of SetHeaders.
func ParsePageRequest(h http.Header, limit int, reverse bool) PageRequest {
	get := func(name string) string {
		text, _ := url.QueryUnescape(h.Get(name)) // proxies send valid values
		return text
	}
	r := PageRequest{
		Span: Span{get(pageFromHeader), get(pageToHeader)}, Limit: limit, Reverse: reverse,
		Prefix: get(pagePrefixHeader), Delimiter: get(pageDelimiterHeader),
	}
	if _, ok := h[pagePathHeader]; ok {
		r.Path = new(get(pagePathHeader))
	}
	return r
}

// First returns a name that is in the same shard ranges as the first name of the span, in the direction of the
// listing. It is empty at either end of the namespace.
func (r *PageRequest) First() string {
	if r.Reverse {
		return strings.TrimSuffix(r.To, "\x00")
	}
	return r.From
}

// StopAfter ends the span with name, unless it ends earlier.
func (r *PageRequest) StopAfter(name string) {
	if r.Reverse {
		r.Span = r.Intersect(Span{From: name})
	} else {
		r.Span = r.Intersect(Span{To: After(name)})
	}
}

// Select ends the span at the first bound of any range, and returns the ranges that include all of it.
func (r *PageRequest) Select(ranges []Range) []Range {
	for _, shard := range ranges {
		r.stopAtBound(shard.Lower)
		r.stopAtBound(shard.Upper)
	}
	ranges = slices.DeleteFunc(slices.Clone(ranges), func(shard Range) bool { return r.Intersect(shard.Span()).IsEmpty() })
	for _, shard := range ranges {
		assert.That(shard.Span().includes(r.Span), "a page never crosses the bound of a shard range")
	}
	return ranges
}

// stopAtBound ends the span at the bound of a shard range, if that lies within it.
func (r *PageRequest) stopAtBound(bound string) {
	switch at := After(bound); {
	case bound == "" || at == r.From || !r.Has(at):
	case r.Reverse:
		r.From = at
	default:
		r.To = at
	}
}

// Record is an object or a tombstone.
type Record struct {
	Name, Hash, ContentType []byte
	Bytes                   int64
	Data, Type, Meta        swift.Timestamp
}

// Run holds rows of one database file, in the order of the listing. With a delimiter, a subdirectory may be
// represented by its first object alone.
type Run struct{ Objects, Tombstones []Record }

// Page is a replica's response to a PageRequest. On the wire it is a line of JSON and then the lists of
// records, in a binary format because a proxy reads several pages for each one that it sends.
type Page struct {
	Ranges []Range `json:"ranges"` // that include the first name of the span
	Next   string  `json:"next"`   // the bound at which the next range begins; empty without one
	Runs   []Run   `json:"-"`
}

// PageWriter encodes a Page.
type PageWriter struct{ b []byte }

// NewPageWriter begins a page in the empty buffer b, and shortens r to the span that the page describes.
func NewPageWriter(b []byte, ranges []Range, next string, r *PageRequest) *PageWriter {
	r.stopAtBound(next)
	r.Select(ranges)
	line, _ := json.Marshal(Page{Ranges: ranges, Next: next}) // strings and numbers cannot fail
	return &PageWriter{append(append(b, line...), '\n')}
}

// Tags of the binary format.
const (
	endOfList       = 0
	oneTimestamp    = 1
	threeTimestamps = 3
)

// Add appends a record to the current list.
func (w *PageWriter) Add(r *Record) {
	times := []swift.Timestamp{r.Data, r.Type, r.Meta}
	if r.Type == r.Data && r.Meta == r.Data {
		times = times[:oneTimestamp]
	}
	b := append(w.b, byte(len(times)))
	for _, t := range times {
		b = binary.AppendUvarint(binary.AppendUvarint(b, uint64(t.Ticks())), t.Offset())
	}
	for _, text := range [...][]byte{r.Name, r.Hash, r.ContentType} {
		b = append(binary.AppendUvarint(b, uint64(len(text))), text...)
	}
	w.b = binary.AppendUvarint(b, uint64(r.Bytes))
}

// EndList ends the objects or the tombstones of a run, which alternate.
func (w *PageWriter) EndList() { w.b = append(w.b, endOfList) }

// Bytes returns the encoded page.
func (w *PageWriter) Bytes() []byte { return w.b }

var errBadPage = errors.New("the page of rows is truncated or malformed")

// SameRows reports whether two encoded pages have the same runs.
func SameRows(a, b []byte) bool {
	return bytes.Equal(a[bytes.IndexByte(a, '\n')+1:], b[bytes.IndexByte(b, '\n')+1:])
}

// ParsePage decodes a page, with or without its runs. They refer to body.
func ParsePage(body []byte, runs bool) (p Page, err error) {
	line, rest, _ := bytes.Cut(body, []byte{'\n'})
	if err := json.Unmarshal(line, &p); err != nil || !runs {
		return p, err
	}
	for d := (decoder{rest: rest}); len(d.rest) > 0; {
		if p.Runs = append(p.Runs, Run{d.list(), d.list()}); d.failed {
			return p, errBadPage
		}
	}
	return p, nil
}

type decoder struct {
	rest   []byte
	failed bool
}

func (d *decoder) list() (records []Record) {
	for tag := d.number(); tag != endOfList && !d.failed; tag = d.number() {
		if records == nil {
			const typicalSize = 64
			records = make([]Record, 0, min(len(d.rest)/typicalSize+1, 10000))
		}
		r := Record{Data: d.timestamp()}
		if r.Type, r.Meta = r.Data, r.Data; tag == threeTimestamps {
			r.Type, r.Meta = d.timestamp(), d.timestamp()
		}
		r.Name, r.Hash, r.ContentType, r.Bytes = d.text(), d.text(), d.text(), int64(d.number())
		records = append(records, r)
	}
	return records
}

func (d *decoder) number() uint64 {
	v, n := binary.Uvarint(d.rest)
	if n <= 0 {
		d.failed = true
		return 0
	}
	d.rest = d.rest[n:]
	return v
}

func (d *decoder) timestamp() swift.Timestamp {
	return swift.NewTimestamp(int64(d.number()), d.number())
}

func (d *decoder) text() (text []byte) {
	n := d.number()
	if n > uint64(len(d.rest)) {
		d.failed = true
		return nil
	}
	text, d.rest = d.rest[:n], d.rest[n:]
	return text
}
