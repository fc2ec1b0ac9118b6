package fanout

import (
	"context"
	"io"
	"maps"
	"net"
	"net/http"
	"strings"

	"apus/impl/client/backend"
	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/swift"
	"apus/impl/web"
)

// GetRequest is a GET or HEAD of a replicated account, container or object.
type GetRequest struct {
	Method   string
	Entity   string // "/a/c/o"
	RawQuery string
	Header   http.Header
	Nodes    *Nodes
	Server   string // ServerObject, …
	// Newest queries all nodes and selects the newest response.
	Newest bool
	// Majority makes an object read a majority read, which returns 503 unless a majority of
	// the primaries respond.
	Majority bool
	// WriteQuorum is the number of nodes that an erasure-coded PUT needs. Where that is less than half, a
	// majority read needs more than a majority to overlap it.
	WriteQuorum int
	// Strong makes an object read strongly consistent. Header must ask for votes; see package quorum.
	Strong bool
	// Rebuilder is set for a strong read of an erasure-coded object.
	Rebuilder Rebuilder
	TxnID     string
}

// Rebuilder supplies the fragments for the write-backs of an erasure-coded object.
type Rebuilder interface {
	// Index returns the fragment index of a primary.
	Index(*Node) int
	// Rebuild inserts a fragment into the response to an export; see quorum.FragmentHeader. It takes
	// ownership of export.
	Rebuild(ctx context.Context, export *web.Response, index int) (*web.Response, error)
}

// Get returns the response of the first node that has the resource, otherwise the response
// that a quorum of nodes agrees on, otherwise 503. An object body resumes on another node if
// its node fails. The caller owns the response.
func (f *Fanout) Get(ctx context.Context, r GetRequest) *web.Response {
	r.Nodes.Method = r.Method
	if r.Strong {
		return f.getStrong(ctx, r)
	}
	if r.Majority {
		return f.getMajority(ctx, r)
	}
	if r.Server == ServerObject && r.Method == http.MethodGet {
		r.Header = WithCopyID(r.Header)
	}
	g := &getter{f: f, r: r, ctx: ctx, selector: newSelector(r.Server, r.Newest, r.Nodes.Replicas(), r.Nodes.opts.Preferences.Missing())}
	find := g.find
	if r.Newest {
		find = g.findNewest
	}
	resp, node := find(r.Header)
	if resp == nil {
		return g.notFound()
	}
	if r.Method == http.MethodHead {
		resp.Discard()
		resp.Body = http.NoBody
		return resp
	}
	if g.selector.object {
		if r.Newest { // the other nodes have been queried too
			g.r.Nodes = r.Nodes.without(node)
		}
		resp.Body = g.resuming(resp, node)
	}
	return resp
}

// getter holds the state of one Get. A resuming body retains it.
type getter struct {
	f        *Fanout
	r        GetRequest
	ctx      context.Context
	selector *selector
}

// notFound returns the response when no node is a usable source.
func (g *getter) notFound() *web.Response {
	a := g.selector.fallback()
	return a.ErrorResponse()
}

// ErrorResponse returns the client response for a read that no node serves. It has the
// standard body for its status and the headers of a.
func (a *Result) ErrorResponse() *web.Response {
	resp := web.NewResponse(a.Status)
	if a.Status == http.StatusPreconditionFailed {
		resp = web.HTML(a.Status, "") // a failed precondition needs no explanation
	}
	for name, values := range a.Header {
		// A failed precondition still reports the object's metadata.
		switch name {
		case "Content-Encoding", "Content-Disposition", "Content-Language":
			resp.Header[name] = values
			continue
		}
		if !strings.HasPrefix(name, "Content-") {
			resp.Header[name] = values
		}
	}
	return resp
}

// RequestNode sends the request with header h to one node. It returns nil if there is no
// response. The caller owns the response.
func (f *Fanout) RequestNode(ctx context.Context, r *GetRequest, node *Node, h http.Header) *web.Response {
	timeout := f.cfg.NodeTimeout
	if r.Server == ServerObject && !r.Newest {
		timeout = f.cfg.RecoverableNodeTimeout
	}
	f.startTrials(r, h)
	sw := f.startRequest(node, r.Method)
	resp, err := f.client.Do(ctx, &backend.Request{
		Method: r.Method, Addr: node.addr, Path: r.Nodes.path(node, r.Entity),
		RawQuery: r.RawQuery, Header: h, NodeTimeout: timeout, InFlight: node.load,
	})
	if err != nil {
		f.recordFailure(node, r.Method, r.Entity, r.TxnID, sw, err)
		return nil
	}
	f.recordTiming(node, sw)
	switch r.Method {
	case http.MethodGet:
		f.paces.record(node, getRequest, resp.Status, sw)
	case http.MethodHead:
		f.paces.record(node, headRequest, resp.Status, sw)
	}
	f.recordResponse(node, r.Method, r.Entity, r.TxnID, sw, resp)
	return resp
}

// RecordBodyError records that a response body ended prematurely. sw was started with the
// response.
func (f *Fanout) RecordBodyError(r *GetRequest, node *Node, sw host.Stopwatch, err error) {
	f.limiter.recordBodyError(event.NodeError{
		Node: node.key, Method: r.Method, Path: r.Entity, TxnID: r.TxnID, Reason: "body: " + err.Error(),
	}, sw)
}

// find asks nodes in turn until one is a usable source. The caller owns the response.
func (g *getter) find(h http.Header) (*web.Response, *Node) {
	s, replicas := g.f.Search(g.ctx, &g.r), g.r.Nodes.Replicas()
	defer s.Close()
	for h = maps.Clone(h); ; {
		if s.Wants(1, replicas-1) {
			if node, ok := g.r.Nodes.Next(); ok {
				s.Begin(node, h)
			}
		}
		node, resp, ok := s.Await(s.Reported() >= swift.Majority(replicas) && !g.selector.resuming)
		switch {
		case !ok:
			return nil, nil
		case resp == nil:
			continue
		case g.selector.classify(node, resp.Status, resp.Header) == source:
			g.r.Nodes.putBack(s.Pending()) // the body may resume there
			return resp, node
		}
		resp.Discard()
	}
}

// findNewest asks all nodes at once, and returns the newest source.
func (g *getter) findNewest(h http.Header) (*web.Response, *Node) {
	r, nodes := g.r, g.r.Nodes.all()
	responses := g.f.readAll(g.ctx, r, maps.Clone(h), nodes, swift.Majority(r.Nodes.Replicas()))
	chosen := g.choose(nodes, responses)
	for i, resp := range responses {
		if resp != nil && i != chosen {
			discardUnused(resp)
		}
	}
	if chosen < 0 {
		return nil, nil
	}
	return responses[chosen], nodes[chosen]
}

// readAll sends r with header h to all nodes, of which it needs some number of primaries. The caller
// owns the responses.
func (f *Fanout) readAll(ctx context.Context, r GetRequest, h http.Header, nodes []*Node, needed int) []*web.Response {
	return gather(ctx, f, phase[web.Response]{
		nodes: nodes, first: len(nodes), method: r.Method,
		request: func(ctx context.Context, node *Node) *web.Response { return f.RequestNode(ctx, &r, node, h) },
		evaluate: func(responses []*web.Response) progress {
			switch source, tombstone := newestData(responses); {
			case countResponding(nodes, responses) < needed:
				return insufficient
			case source < 0 && tombstone.IsZero():
				return r.Nodes.nothingFound()
			}
			return sufficient
		},
	})
}

// discardUnused releases a response that was not chosen. It drains only small bodies.
func discardUnused(resp *web.Response) {
	if resp.ContentLength >= 0 && resp.ContentLength <= maxDrain {
		resp.Discard()
		return
	}
	resp.Abandon()
}

// maxDrain is the largest body that is worth reading in order to reuse its connection.
const maxDrain = 4 << 10

// choose evaluates all responses in node order and returns the index of the newest source, or
// -1.
func (g *getter) choose(nodes []*Node, responses []*web.Response) int {
	good := make([]http.Header, len(nodes))
	for i, resp := range responses {
		if resp == nil {
			continue
		}
		if g.selector.classify(nodes[i], resp.Status, resp.Header) == source {
			good[i] = resp.Header
		}
	}
	return g.selector.newestOf(good)
}

// cancelBody cancels a backend request's context when its body is closed.
type cancelBody struct {
	io.ReadCloser
	cancel context.CancelFunc
}

var _ web.ConnSource = (*cancelBody)(nil)

// Conn implements web.ConnSource if the body does.
func (b *cancelBody) Conn() (net.Conn, int64) {
	if src, ok := b.ReadCloser.(web.ConnSource); ok {
		return src.Conn()
	}
	return nil, 0
}

// Took implements web.ConnSource, after Conn has given a connection.
func (b *cancelBody) Took(n int64, err error) error {
	return b.ReadCloser.(web.ConnSource).Took(n, err)
}

func (b *cancelBody) Close() error {
	defer b.cancel()
	return b.ReadCloser.Close()
}
