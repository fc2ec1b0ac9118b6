package fragments

import (
	"context"
	"math"
	"net/http"
	"strconv"
	"strings"

	"apus/impl/assert"
	"apus/impl/proxy/fanout"
	"apus/impl/swift"
	"apus/impl/web"
)

// Get serves a GET or HEAD. It returns the object, a range of it, or an error response. The
// caller owns the response.
func (e *Engine) Get(ctx context.Context, r fanout.GetRequest) *web.Response {
	if r.Strong {
		r.Rebuilder = &rebuilder{e, r}
	}
	if r.Method == http.MethodHead {
		return e.head(ctx, r)
	}
	if r.Strong {
		return e.getStrong(ctx, r)
	}
	if r.Majority || r.Newest { // stale nodes may have enough fragments of an older write
		return e.getNewest(ctx, r)
	}
	return e.get(ctx, r, nil)
}

// getNewest finds the newest write with a HEAD of a majority or of all nodes, and serves that write or a later one.
func (e *Engine) getNewest(ctx context.Context, r fanout.GetRequest) *web.Response {
	head := r
	head.Method, head.Header, head.Nodes = http.MethodHead, archiveHeader(r.Header), r.Nodes.Restart()
	head.WriteQuorum = e.policy.Quorum()
	newest := e.fan.Get(ctx, head)
	if !newest.OK() {
		return fanout.ApplyConditions(r.Header, newest)
	}
	newest.Discard()
	r.Header = r.Header.Clone()
	r.Header.Set(swift.BackendOpenExpired, "true") // expiry was already checked on the merged metadata
	return e.get(ctx, r, newest.Header)
}

// get decodes an object. If newest is not nil, writes older than the one it describes are ignored.
func (e *Engine) get(ctx context.Context, r fanout.GetRequest, newest http.Header) *web.Response {
	g := e.newGetter(ctx, r)
	known := fanout.TimestampOf(newest, swift.BackendDataTimestamp)
	w, found := g.findWrite(known)
	if w == nil && newest != nil && !found.deleted.After(known) {
		return web.NewResponse(http.StatusServiceUnavailable) // the object exists, but too few fragments are reachable
	}
	if w == nil {
		prefs := r.Nodes.Preferences()
		a := found.fallback(min(prefs.Missing(), r.Nodes.Replicas()-1))
		resp := a.ErrorResponse()
		objectHeader(resp.Header)
		return resp
	}
	if newest != nil {
		w.header = w.header.Clone()
		fanout.MergePost(w.header, newest)
	}
	return g.respond(w)
}

// maxSearches limits the searches of one read.
const maxSearches = 3

// findWrite returns the write to serve, or nil, and the responses that led to it. It ignores writes
// before since. If a write became durable during the search, the nodes that responded earlier
// have it by now, so they are queried again.
func (g *getter) findWrite(since swift.Timestamp) (*write, *responseSet) {
	var sought swift.Timestamp
	var previous *responseSet
	for n := 1; ; n++ {
		found := newResponseSet(g.scheme)
		found.deleted = since
		g.findFirst(found)
		best, w := found.best(), found.chooseWrite()
		switch lost := best == nil || !best.durable; {
		case w == nil && lost && previous != nil && !found.deleted.After(sought):
			return nil, previous // the object exists, although its nodes no longer respond
		case w != nil || n == maxSearches || !found.overtakenBy(best) || !best.at.After(sought):
			return w, found
		}
		previous, sought = found, best.at
		g.r.Nodes, g.queried, g.deferred = g.r.Nodes.Restart(), 0, nil
	}
}

// getter holds the state of one Get. The object's body retains it.
type getter struct {
	*Engine
	scheme
	r        fanout.GetRequest
	ctx      context.Context
	queried  int            // number of nodes taken in iteration order
	deferred []*fanout.Node // nodes to query after the other primaries
}

func (e *Engine) newGetter(ctx context.Context, r fanout.GetRequest) *getter {
	r.Nodes.Method, r.Newest = r.Method, false // the search itself compares writes across nodes
	return &getter{
		Engine: e, r: r, ctx: ctx,
		scheme: scheme{data: e.policy.Data, parity: e.policy.Parity, nodes: r.Nodes.Replicas(), decodes: e.decodes},
	}
}

// findFirst finds the fragments that hold the first range of the request.
func (g *getter) findFirst(found *responseSet) {
	h := archiveHeader(g.r.Header)
	if span := g.firstSpan(g.r.Header.Get("Range")); span != "" {
		h.Set("Range", span)
	}
	prefs, extra := g.r.Nodes.Preferences(), 0
	if prefs.Concurrent {
		extra = prefs.ExtraFragments
	}
	g.find(found, h, extra)
}

// head queries the nodes sequentially, since each has all of the metadata.
func (e *Engine) head(ctx context.Context, r fanout.GetRequest) *web.Response {
	req := web.Request{Header: r.Header.Clone()}
	web.AddEtagIsAt(&req, metaETag)
	r.Header, r.WriteQuorum = req.Header, e.policy.Quorum()
	resp := e.fan.Get(ctx, r)
	if n := objectHeader(resp.Header); resp.OK() {
		resp.SetLength(n)
	}
	return resp
}

// objectHeader converts an archive's header to the object's in place, and returns the object's
// length.
func objectHeader(h http.Header) int64 {
	length, err := strconv.ParseInt(h.Get(metaLength), 10, 64)
	if err != nil {
		length = 0
	}
	delete(h, "Etag")
	if v := h.Get(metaETag); v != "" {
		h.Set("Etag", v)
	}
	dropMeta(h)
	return length
}

// archiveHeader returns the client's header without conditions and ranges, which apply to the
// decoded object.
func archiveHeader(h http.Header) http.Header {
	h = fanout.WithCopyID(h)
	for _, name := range web.ConditionHeaders {
		delete(h, name)
	}
	delete(h, "Range")
	delete(h, "If-Range")
	return h
}

// firstSpan returns the Range to request before the object's size is known. It covers the
// fragments that hold the client's first range.
func (e *Engine) firstSpan(header string) string {
	const unbounded = math.MaxInt64 / 2 // an object length that satisfies every range
	ranges, verdict := web.ParseRange(header, unbounded)
	if verdict != web.RangePartial {
		return ""
	}
	r, size := ranges[0], e.policy.FragmentSize()
	first, end := r.Start/e.policy.Segment, (r.End-1)/e.policy.Segment+1
	switch {
	case r.End == unbounded && r.Start > unbounded/2: // a suffix range, which may start within a segment
		return "bytes=-" + strconv.FormatInt(((r.Len()-1)/e.policy.Segment+2)*size, 10)
	case r.End == unbounded:
		return "bytes=" + strconv.FormatInt(first*size, 10) + "-"
	}
	return web.RangeHeader([]web.Range{{Start: first * size, End: end * size}})
}

// decodes reports whether the object can be decoded from these fragments.
func (e *Engine) decodes(indexes []int) bool {
	var lost, absent []int
	at := 0
	for i := range e.policy.Unique() {
		switch {
		case at < len(indexes) && indexes[at] == i:
			at++
		case i < e.policy.Data:
			lost = append(lost, i)
		default:
			absent = append(absent, i)
		}
	}
	if len(lost) == 0 {
		return true
	}
	_, err := e.code.Needed(lost, absent)
	return err == nil
}

// indexOf returns the fragment index that a node should have, or -1 for a handoff.
func (g *getter) indexOf(node *fanout.Node) int {
	if node.Handoff {
		return -1
	}
	return g.policy.Index(node.Index)
}

// next returns the next node in order of preference. Primaries whose fragment is already
// expected from another node are deferred until after the other primaries.
func (g *getter) next(expected func(index int) bool) *fanout.Node {
	for {
		node, ok := g.r.Nodes.Next()
		switch {
		case ok && !node.Handoff && expected(g.indexOf(node)):
			g.deferred = append(g.deferred, node)
			continue
		case ok && (!node.Handoff || len(g.deferred) == 0):
			return node
		case ok:
			g.deferred = append(g.deferred, node)
		case len(g.deferred) == 0:
			return nil
		}
		node, g.deferred = g.deferred[0], g.deferred[1:]
		return node
	}
}

// chooseWrite returns the write to serve, or nil if there is none, and closes the sources that
// are not needed.
func (a *responseSet) chooseWrite() *write {
	chosen := a.best()
	if a.requestsNeeded() > 0 {
		chosen = nil
	}
	for _, w := range a.writes {
		if w != chosen {
			for _, s := range w.sources {
				s.close()
			}
		}
	}
	if chosen != nil {
		for _, s := range a.spare(chosen) {
			chosen.putBack(s)
		}
		assert.That(chosen.durable && a.missing(chosen) == 0, "the served write is durable and can be decoded")
		assert.That(chosen == a.only || !chosen.at.Before(a.deleted), "no tombstone hides the served write")
	}
	return chosen
}

// putBack closes a source whose node still has the fragment.
func (w *write) putBack(s *source) {
	s.close()
	delete(w.sources, s.index)
	w.others[s.index] = append(w.others[s.index], s.node)
}

// open returns the object of a write, which owns the write's sources, and the object's header.
func (g *getter) open(w *write) (*object, http.Header) {
	h := w.header.Clone()
	o := &object{g: g, write: w, segment: g.policy.Segment}
	if n, err := strconv.ParseInt(h.Get(metaSegment), 10, 64); err == nil && n > 0 {
		o.segment = n
	}
	o.size = objectHeader(h)
	o.layout = g.code.Layout(o.size, o.segment)
	delete(h, "Content-Range")
	delete(h, "Content-Length")
	delete(h, swift.VerifiedHeader) // it vouches for one fragment, not for the decoded object
	return o, h
}

// respond applies the client's conditions and ranges to the object.
func (g *getter) respond(w *write) *web.Response {
	o, h := g.open(w)
	conditions := &web.Request{Method: g.r.Method, Header: g.r.Header}
	if ignoresRange(g.r.Header, h) {
		conditions.Header = g.r.Header.Clone()
		delete(conditions.Header, "Range")
	}
	resp := &web.Response{Status: http.StatusOK, Header: h, Body: web.Track("fragments "+g.r.Entity, o), ContentLength: o.size}
	resp = web.Conditional(conditions, resp, web.ConditionalOptions{})
	switch resp.Status {
	case http.StatusOK:
		if err := o.open(); err != nil {
			resp.Abandon()
			return web.FromError(err)
		}
	case http.StatusPreconditionFailed:
		a := fanout.Result{Status: resp.Status, Header: resp.Header}
		return a.ErrorResponse()
	}
	return resp
}

// ignoresRange reports whether the object has metadata for which the request's Range must be
// ignored.
func ignoresRange(request, object http.Header) bool {
	for name := range strings.SplitSeq(request.Get(swift.BackendIgnoreRangeIfMetadataPresent), ",") {
		if name = http.CanonicalHeaderKey(strings.TrimSpace(name)); name != "" && len(object[name]) > 0 {
			return true
		}
	}
	return false
}
