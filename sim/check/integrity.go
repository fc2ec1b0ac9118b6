package check

import (
	"net/http"
	"slices"
	"strconv"
	"strings"

	"apus/impl/swift"
	"apus/sim/model"
)

// Integrity checks every response to an object GET or HEAD, under any faults. The violation
// kinds and their guarantees are:
//
//   - "unnamed", "foreign", "future": a successful response identifies exactly one value,
//     written under this name by a write that had already begun;
//   - "rejected": that write was not refused or aborted;
//   - "torn": every byte received, until the client or the connection aborted, matches the
//     value at that offset, unless a disk corrupted it;
//   - "short", "long": a body that ends cleanly at the HTTP level has exactly the announced
//     range, or else the entire value. A visibly truncated body is not a violation here
//     (see Liveness);
//   - "length", "range": Content-Length and Content-Range are correct, and the ranges are
//     the requested ones;
//   - "mixed": all parts of a multi-range response belong to one value;
//   - "etag", "metadata": the Etag and X-Object-Meta headers belong to that value. The
//     metadata comes from its PUT, or from a POST that may be newer. A copy has the ETag
//     and content of a value that may have been at its source;
//   - "expired", "expiry": an expired object is returned only if explicitly requested.
//     X-Delete-At is the one set by the PUT or POST whose metadata is returned;
//   - "version": a version has the value of the PUT that created it;
//   - "timestamp": the X-Timestamp of a value lies within the time of its write, allowing
//     for clock error, and never changes.
//
// Swift's design permits a stale value, so staleness is not checked here.
func Integrity(h *model.History) []Violation {
	c := newIntegrity(h)
	for _, o := range h.Ops {
		if o.Kind.ReadsObject() && o.Resp.Success() {
			c.read(o)
		}
	}
	for _, o := range h.Ops {
		c.timestamp(o)
	}
	return c.found
}

type integrity struct {
	h       *model.History
	order   *order
	writers map[model.ValueID]*model.Op
	copies  *copies
	found   []Violation
}

func newIntegrity(h *model.History) *integrity {
	return &integrity{h: h, order: newOrder(h, nil), writers: writers(h), copies: newCopies(h)}
}

// writers finds the operation that wrote each value.
func writers(h *model.History) map[model.ValueID]*model.Op {
	w := map[model.ValueID]*model.Op{}
	for _, o := range h.Ops {
		if o.Req.Value != 0 && o.Kind.WritesObject() {
			w[o.Req.Value] = o
		}
	}
	return w
}

func (c *integrity) fail(kind string, o *model.Op, others []*model.Op, format string, args ...any) {
	c.found = append(c.found, violation("integrity", kind, o, others, format, args...))
}

func (c *integrity) read(o *model.Op) {
	if o.Kind == model.ObjectGet && o.Resp.Body == nil {
		return // no body was recorded: the history is not of this workload
	}
	id := o.Resp.Value()
	if id == 0 && o.Resp.Body != nil && len(o.Resp.Body.Spans) == 0 {
		return // truncated before the first part of a multi-range response
	}
	if !c.origin(o, id) || c.incompleteDLO(o, id) {
		return
	}
	v, ok := c.copies.value(id, o.Resp.Header.Get("Etag"))
	if !ok {
		c.fail("etag", o, []*model.Op{c.writers[id]}, "Etag is %s, which matches no value at the source of copy %s", o.Resp.Header.Get("Etag"), id)
		return
	}
	if etag := strings.Trim(o.Resp.Header.Get("Etag"), `"`); etag != v.ETag {
		c.fail("etag", o, nil, "Etag is %s, but value %s has %s", etag, id, v.ETag)
	}
	if !o.Req.Signed { // TempURL responses have no metadata
		c.metadata(o, id)
	}
	c.expiry(o, id)
	if w := c.writers[id]; o.Kind == model.VersionGet && w.Resp.Version() != "" && w.Resp.Version() != o.Req.Version {
		c.fail("version", o, []*model.Op{w}, "version %s returned the value of version %s", o.Req.Version, w.Resp.Version())
	}
	if o.Kind == model.ObjectHead {
		if n := o.Resp.Header.Get("Content-Length"); n != itoa(v.Size) {
			c.fail("length", o, nil, "Content-Length is %q, but value %s has %d bytes", n, id, v.Size)
		}
		return
	}
	for _, s := range o.Resp.Body.Spans {
		if s.Value != id {
			c.fail("mixed", o, nil, "one range is from value %s, another from %s", id, s.Value)
			return
		}
		c.span(o, s, v)
	}
	c.ranges(o, v)
}

// origin checks that the value was written under this name.
func (c *integrity) origin(o *model.Op, id model.ValueID) bool {
	if id == 0 {
		c.fail("unnamed", o, nil, "Content-Type is %q, which identifies no value", o.Resp.Header.Get("Content-Type"))
		return false
	}
	w := c.writers[id]
	switch {
	case w == nil:
		c.fail("foreign", o, nil, "value %s was never written", id)
		return false
	case w.Path() != o.Path():
		c.fail("foreign", o, []*model.Op{w}, "value %s was written under another name", id)
		return false
	case w.Start > o.End:
		c.fail("future", o, []*model.Op{w}, "value %s had not been written yet", id)
	case w.Outcome == model.Failed:
		c.fail("rejected", o, []*model.Op{w}, "the write of value %s was refused or aborted", id)
	}
	return true
}

// incompleteDLO reports whether the response is a dynamic large object that legitimately lacks
// some segments. A DLO follows the container listing, and a container replica lacks the row of
// a segment whose object server could not reach it: until the updater delivers the row, or
// permanently if a disk was destroyed or a database quarantined, and nothing replicates databases. The response
// must still consist of a subset of the segments, in order.
func (c *integrity) incompleteDLO(o *model.Op, id model.ValueID) bool {
	w, v := c.writers[id], c.h.Values[id]
	etag := strings.Trim(o.Resp.Header.Get("Etag"), `"`)
	if w.Req.Header.Get("X-Object-Manifest") == "" || etag == v.ETag {
		return false
	}
	from := w.Start
	for _, p := range v.Parts {
		if part := c.writers[p.Value]; part != nil {
			from = min(from, part.Start)
		}
	}
	quarantined := slices.ContainsFunc(c.h.Facts.Lacking, func(i model.Impairment) bool { return i.From <= o.End })
	if len(c.h.Facts.Destroyed) == 0 && !quarantined && c.h.Facts.Quiet(from, w.Until()) {
		return false
	}
	return matchesSubset(v.Parts, nil, etag, announcedLength(o))
}

// announcedLength returns the total object length stated in a response, or -1.
func announcedLength(o *model.Op) int64 {
	if o.Kind == model.ObjectHead {
		if n, err := strconv.ParseInt(o.Resp.Header.Get("Content-Length"), 10, 64); err == nil {
			return n
		}
		return -1
	}
	if len(o.Resp.Body.Spans) == 0 {
		return -1
	}
	return o.Resp.Body.Spans[0].Total
}

// matchesSubset reports whether chosen, followed by some subset of parts, forms a large object
// with this ETag and, unless length is -1, this length.
func matchesSubset(parts, chosen []model.Part, etag string, length int64) bool {
	if len(parts) == 0 {
		v := model.NewLarge(0, chosen)
		return v.ETag == etag && (length < 0 || length == v.Size)
	}
	with := append(slices.Clip(chosen), parts[0])
	return matchesSubset(parts[1:], chosen, etag, length) || matchesSubset(parts[1:], with, etag, length)
}

func (c *integrity) span(o *model.Op, s model.Span, v model.Value) {
	b := o.Resp.Body
	want := s.End - s.Start
	if s.End < 0 { // chunked
		want = v.Size
	}
	switch {
	case s.Bad >= 0 && c.corrupted(o, v):
	case s.Bad >= 0:
		c.fail("torn", o, nil, "byte %d does not match value %s: %s", s.Bad, v.ID, s.Found)
	case s.Total >= 0 && s.Total != v.Size:
		c.fail("length", o, nil, "the total length is given as %d, but value %s has %d bytes", s.Total, v.ID, v.Size)
	case s.Got > want:
		c.fail("long", o, nil, "received %d bytes instead of %d", s.Got, want)
	case s.Got < want && b.Clean:
		c.fail("short", o, nil, "received %d bytes instead of %d, but the body ended cleanly", s.Got, want)
	}
}

// corrupted reports whether a copy of the object, or of one of its segments, was corrupted on
// a disk. Swift sends the bytes as it reads them and detects corruption only at the end.
func (c *integrity) corrupted(o *model.Op, v model.Value) bool {
	isCorrupted := func(p swift.Path) bool { return slices.Contains(c.h.Facts.Rotten, p.String()) }
	return isCorrupted(o.Path()) || slices.ContainsFunc(v.Parts, func(p model.Part) bool {
		w := c.writers[p.Value]
		return w != nil && isCorrupted(w.Path())
	})
}

// ranges compares the received ranges with the requested ones. A multi-range response that was
// truncated or abandoned has only a prefix of them.
func (c *integrity) ranges(o *model.Op, v model.Value) {
	want, ok := parseRange(o.Req.Header.Get("Range"), v.Size)
	got := o.Resp.Body.Spans
	if o.Resp.Status == http.StatusOK {
		if ok && v.Size > 0 {
			c.fail("range", o, nil, "received the entire value although a range was requested")
		}
		return
	}
	if !ok || len(want) < len(got) || len(want) > len(got) && o.Resp.Body.Clean {
		c.fail("range", o, nil, "received %d ranges, but %d are satisfiable", len(got), len(want))
		return
	}
	for i, s := range got {
		if s.Start != want[i].start || s.End != want[i].end {
			c.fail("range", o, nil, "range %d is [%d,%d), but [%d,%d) was requested", i, s.Start, s.End, want[i].start, want[i].end)
		}
	}
}

// metadata checks that X-Object-Meta headers are those of one write.
func (c *integrity) metadata(o *model.Op, id model.ValueID) {
	put, post := metaID(o.Resp.Header, "X-Object-Meta-Put"), metaID(o.Resp.Header, "X-Object-Meta-Post")
	p := c.writers[post]
	w := c.writers[id]
	switch {
	case post == 0 && put != id:
		c.fail("metadata", o, []*model.Op{w}, "X-Object-Meta-Put is %q, but the value is %s", o.Resp.Header.Get("X-Object-Meta-Put"), id)
	case post == 0:
	case put != 0:
		c.fail("metadata", o, nil, "the response mixes metadata from a PUT and a POST")
	case p == nil || p.Path() != o.Path() || p.Kind != model.ObjectPost || p.Start > o.End || p.Outcome == model.Failed:
		c.fail("metadata", o, nil, "no POST to this name wrote X-Object-Meta-Post %s", post)
	case c.order.bounds(p).Before(c.order.bounds(w)):
		c.fail("metadata", o, []*model.Op{p, w}, "the metadata is older than the value")
	}
}

// timestamp checks the observed timestamps of a write.
func (c *integrity) timestamp(o *model.Op) {
	ts, ok := c.order.exact[o.Req.Value]
	if !ok || o.Req.Value == 0 {
		return
	}
	if d := c.order.requestBounds(o); ts.Before(d.Low) || ts.After(d.High) {
		c.fail("timestamp", o, nil, "X-Timestamp %s is not between %s and %s", ts, d.Low, d.High)
	}
	if second, ok := c.order.conflicting[o.Req.Value]; ok {
		c.fail("timestamp", o, nil, "the write was seen with both X-Timestamp %s and %s", ts, second)
	}
}

// byPath returns the operations grouped by object.
func byPath(h *model.History) map[swift.Path][]*model.Op {
	_, by := h.ByObject()
	return by
}
