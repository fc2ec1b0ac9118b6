package fanout

import (
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"

	"apus/impl/client/backend"
	"apus/impl/event"
	"apus/impl/host"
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
	prefs := r.Nodes.opts.Preferences
	g := &getter{f: f, r: r, ctx: ctx, selector: newSelector(r.Server, r.Newest, r.Nodes.Replicas(), prefs.Missing())}
	find, hedged := g.find, prefs != nil && prefs.Concurrent && r.Nodes.Replicas() > 1
	switch {
	case r.Newest:
		find = g.findNewest
	case hedged:
		find = g.findHedged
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
		if r.Newest || hedged { // the other nodes have been queried too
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

// request sends the request to one node. It returns nil if there is no response.
func (g *getter) request(ctx context.Context, node *Node, h http.Header) *web.Response {
	return g.f.RequestNode(ctx, &g.r, node, h)
}

// RequestNode sends the request with header h to one node. It returns nil if there is no
// response. The caller owns the response.
func (f *Fanout) RequestNode(ctx context.Context, r *GetRequest, node *Node, h http.Header) *web.Response {
	timeout := f.cfg.NodeTimeout
	if r.Server == ServerObject && !r.Newest {
		timeout = f.cfg.RecoverableNodeTimeout
	}
	sw := host.StartStopwatch()
	resp, err := f.client.Do(ctx, &backend.Request{
		Method: r.Method, Addr: node.addr, Path: r.Nodes.path(node, r.Entity),
		RawQuery: r.RawQuery, Header: h, NodeTimeout: timeout, InFlight: node.load,
	})
	if err != nil {
		f.recordFailure(node, r.Method, r.Entity, r.TxnID, sw, err)
		return nil
	}
	f.recordTiming(node, sw)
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

// find tries nodes in turn until one is a usable source. The caller owns the response.
func (g *getter) find(h http.Header) (*web.Response, *Node) {
	for node, ok := g.r.Nodes.Next(); ok && g.ctx.Err() == nil; node, ok = g.r.Nodes.Next() {
		resp := g.request(g.ctx, node, h)
		if resp == nil {
			continue
		}
		if g.selector.classify(node, resp.Status, resp.Header) == source {
			return resp, node
		}
		resp.Discard()
	}
	return nil, nil
}

// findNewest queries all nodes concurrently. Each response is discarded by the goroutine that
// opened it unless it is the chosen one.
func (g *getter) findNewest(h http.Header) (*web.Response, *Node) {
	var nodes []*Node
	for node, ok := g.r.Nodes.Next(); ok; node, ok = g.r.Nodes.Next() {
		nodes = append(nodes, node)
	}
	responses := make([]*web.Response, len(nodes))
	cancels := make([]context.CancelFunc, len(nodes))
	var responded, finished sync.WaitGroup
	chosen, decided := -1, make(chan struct{})
	for i, node := range nodes {
		responded.Add(1)
		ctx, cancel := context.WithCancel(g.ctx)
		cancels[i] = cancel
		finished.Go(func() {
			responses[i] = g.request(ctx, node, h)
			responded.Done()
			<-decided
			if i == chosen {
				return
			}
			if resp := responses[i]; resp != nil {
				discardUnused(resp)
			}
			cancel()
		})
	}
	responded.Wait()
	chosen = g.choose(nodes, responses)
	close(decided)
	finished.Wait()
	if chosen < 0 {
		return nil, nil
	}
	resp := responses[chosen]
	resp.Body = &cancelBody{resp.Body, cancels[chosen]}
	return resp, nodes[chosen]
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
