package fanout

import (
	"errors"
	"io"
	"math"
	"net"
	"net/http"
	"slices"

	"apus/impl/assert"
	"apus/impl/host"
	"apus/impl/rare"
	"apus/impl/swift"
	"apus/impl/web"
)

// resumer is an object body that resumes on another replica when its source fails. Ranges are
// relative to the object, so repeated failures are all handled alike. A multi-range body is
// parsed and reframed, because each replica uses its own MIME boundary.
type resumer struct {
	g      *getter
	node   *Node
	sw     host.Stopwatch // since node responded
	cur    io.ReadCloser  // nil between a failure and the resumption
	frames *rangeReader   // parses cur; nil if cur is a single range without framing
	// ranges holds the ranges still to send. The first starts at the client's next byte.
	ranges     []web.Range
	sent       int64    // bytes of the first range that the client has received
	separators []string // the first is sent when the next range starts
	pending    string   // rest of a separator
	copy       Copy     // the file behind cur
	entire     bool     // the client requested the whole object
	verified   bool     // the caller relies on swift.VerifiedHeader, so every source must verify bytes before it sends them
	started    bool     // the separator of ranges[0] has been sent
	err        error    // the latest failure
}

// resuming wraps the body of resp in a resumer. A body that cannot be resumed is returned
// unchanged.
func (g *getter) resuming(resp *web.Response, node *Node) io.ReadCloser {
	r := &resumer{g: g, node: node, sw: host.StartStopwatch(), cur: resp.Body, copy: CopyOf(resp)}
	r.entire = r.copy.Entire()
	if r.verified = r.copy.verified && g.r.Header[swift.VerifiedHeader] != nil; !r.verified {
		delete(resp.Header, swift.VerifiedHeader)
	}
	if isMultipart(resp) {
		if !r.parseMultipart(resp) {
			return r.cur
		}
	} else {
		rng, ok := bodyRange(resp)
		if !ok {
			return resp.Body
		}
		r.ranges, r.started = []web.Range{rng}, true
	}
	g.selector = newSelector(g.r.Server, false, 1, 0)
	g.selector.resuming, g.selector.etag, g.selector.stamp = true, normalEtag(resp.Header), sourceTimestamp(resp.Header)
	return r
}

// bodyRange returns the range of the object that a non-multipart body holds.
func bodyRange(resp *web.Response) (web.Range, bool) {
	rng, ok := web.Range{End: resp.ContentLength}, resp.Status == http.StatusOK
	if resp.Status == http.StatusPartialContent {
		rng, _, ok = web.ParseContentRange(resp.Header.Get("Content-Range"))
	}
	return rng, ok && rng.Len() > 0 && rng.Len() == resp.ContentLength
}

func (r *resumer) Read(p []byte) (int, error) {
	for {
		switch {
		case r.pending != "":
			n := copy(p, r.pending)
			r.pending = r.pending[n:]
			return n, nil
		case len(r.ranges) == 0:
			return 0, r.finish(p)
		case !r.started:
			r.started, r.pending, r.separators = true, r.separators[0], r.separators[1:]
			continue
		}
		if n, err := r.readRange(p); n > 0 || err != nil {
			return n, err
		}
	}
}

// readRange reads from the first range. It returns 0, nil if it must be called again.
func (r *resumer) readRange(p []byte) (int, error) {
	if r.cur == nil && !r.resume() {
		return 0, r.err
	}
	if r.frames != nil {
		if err := r.frames.begin(r.ranges[0]); err != nil {
			r.fail(err)
			return 0, nil
		}
	}
	n, err := r.source().Read(p[:min(int64(len(p)), r.ranges[0].Len())])
	return n, r.advance(int64(n), err)
}

// advance accounts for n bytes read from the first range and for the read's error. It returns
// io.EOF if nothing follows them.
func (r *resumer) advance(n int64, err error) error {
	assert.That(n <= r.ranges[0].Len(), "a source is not read beyond the client's range")
	r.ranges[0].Start += n
	r.sent += n
	if r.ranges[0].Len() == 0 {
		r.endRange()
		if err == io.EOF && r.separators == nil {
			return io.EOF
		}
		return nil
	}
	if err != nil {
		r.fail(err)
	}
	return nil
}

var _ web.ConnSource = (*resumer)(nil)

// Conn implements web.ConnSource while the source is streaming a single range without framing.
func (r *resumer) Conn() (net.Conn, int64) {
	src, ok := r.cur.(web.ConnSource)
	if !ok || r.frames != nil || r.pending != "" || len(r.ranges) == 0 || !r.started {
		return nil, 0
	}
	c, n := src.Conn()
	return c, min(n, r.ranges[0].Len())
}

// Took implements web.ConnSource. After a failure Read looks for another source.
func (r *resumer) Took(n int64, err error) error {
	return r.advance(n, r.cur.(web.ConnSource).Took(n, err))
}

func (r *resumer) source() io.Reader {
	if r.frames != nil {
		return r.frames
	}
	return r.cur
}

func (r *resumer) endRange() {
	r.ranges, r.started, r.sent = r.ranges[1:], false, 0
	if r.frames != nil {
		r.frames.end()
	}
	if len(r.ranges) == 0 && len(r.separators) > 0 {
		r.pending, r.separators = r.separators[0], r.separators[1:]
	}
}

// finish drains and discards the rest of the source, which is EOF or the closing separator, so
// that its connection can be reused. All bytes for the client have already been read.
func (r *resumer) finish(scratch []byte) error {
	const maxReads = 8 // give up on a source that sends more
	for i := 0; i < maxReads && r.cur != nil && len(scratch) > 0; i++ {
		if _, err := r.source().Read(scratch); err != nil {
			break
		}
	}
	return io.EOF
}

func (r *resumer) fail(err error) {
	if err == io.EOF {
		err = swift.E("fanout.Get", r.g.r.Entity, swift.Unavailable, io.ErrUnexpectedEOF)
	}
	r.err = err
	if r.g.ctx.Err() == nil {
		r.g.f.RecordBodyError(&r.g.r, r.node, r.sw, err)
	}
	_ = r.cur.Close()
	r.cur, r.frames = nil, nil
}

// resume finds another source for the rest.
func (r *resumer) resume() bool {
	if err := r.g.f.CheckSent(r.g.ctx, r.g.r, r.node, r.copy, r.ranges[0], r.err); err != nil {
		r.err = err
	}
	if r.copy = (Copy{}); errors.Is(r.err, ErrCorruptSent) {
		return false
	}
	h := r.g.r.Header.Clone()
	for _, name := range web.ConditionHeaders {
		h.Del(name)
	}
	h.Del(swift.BackendIgnoreRangeIfMetadataPresent)
	if r.verified || r.entire && r.ranges[0].Start > 0 {
		r.g.f.RequestVerification(h)
	}
	requested := r.rangesToRequest()
	h.Set("Range", web.RangeHeader(requested))
	for {
		resp, node := r.g.find(h)
		if resp == nil {
			rare.DownloadStranded.HitIf(r.g.ctx.Err() == nil)
			return false
		}
		assert.That(r.g.selector.resuming && r.g.selector.sameVersion(resp.Header), "a body resumes with the same object", node.key)
		r.cur, r.node, r.sw, r.frames = resp.Body, node, host.StartStopwatch(), nil
		if r.matchesRemaining(resp) && (!r.verified || verifiedBeforeSending(resp)) && r.skipSent(requested[0]) {
			r.copy = CopyOf(resp)
			rare.DownloadResumed.Hit()
			return true
		}
		r.cur = nil
		resp.Abandon()
	}
}

// rangesToRequest returns the remaining ranges. The first is included entirely if a node would refuse the list
// with only its rest, which can be out of order or overlap other ranges.
func (r *resumer) rangesToRequest() []web.Range {
	ranges := slices.Clone(r.ranges)
	if _, verdict := web.ParseRange(web.RangeHeader(ranges), math.MaxInt64); verdict == web.RangeUnsatisfiable {
		ranges[0].Start -= r.sent
	}
	return ranges
}

// skipSent discards the bytes of a new source's first range that the client already has, and reports whether it could.
func (r *resumer) skipSent(first web.Range) bool {
	if first == r.ranges[0] {
		return true
	}
	err := r.frames.begin(first)
	if err == nil {
		_, err = io.CopyN(io.Discard, r.frames, r.sent)
	}
	return err == nil
}

// matchesRemaining reports whether a response holds the ranges still to send.
func (r *resumer) matchesRemaining(resp *web.Response) bool {
	if resp.Status != http.StatusPartialContent {
		return false
	}
	if len(r.ranges) == 1 {
		have, ok := bodyRange(resp)
		return ok && have == r.ranges[0]
	}
	r.frames = newRangeReader(resp)
	rare.RangesResumed.HitIf(r.frames != nil)
	return r.frames != nil
}

// Close closes the source in use.
func (r *resumer) Close() error {
	if r.cur == nil {
		return nil
	}
	return r.cur.Close()
}
