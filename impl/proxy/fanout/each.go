package fanout

import (
	"bytes"
	"context"
	"net/http"
	"sync/atomic"
	"time"

	"apus/impl/client/backend"
	"apus/impl/host"
	"apus/impl/rare"
	"apus/impl/swift"
)

// EachRequest is a small request to every replica.
type EachRequest struct {
	Method   string
	Entity   string // "/a/c/o"
	RawQuery string
	// Headers holds one header for every request to make.
	Headers []http.Header
	Body    []byte
	Nodes   *Nodes
	// Count is the number of responses from which the quorum is computed. 0 means the number
	// of replicas.
	Count int
	// Extra is the number of Headers, at the end, that are for the handoffs of write affinity. They are
	// sent after the first response to the others, unless that is 403.
	Extra int
	// Stable, if not nil, replaces the quorum after which the remaining requests get PostQuorumTimeout.
	Stable func([]Result) bool
	TxnID  string
	// stored, if not nil, is set when a node responds with an error although it has stored the write.
	stored *atomic.Bool
}

// maxResultBody limits how much is read of a response that should be small.
const maxResultBody = 1 << 20

// Each sends one request per header, each to the first node that responds to it. It returns
// once a quorum agrees and the remaining requests have had PostQuorumTimeout to finish.
// Missing responses are reported as 503.
//
// Once sent, the requests go on even if ctx ends, as in Swift. Otherwise a write could reach only
// nodes that do not update the container.
func (f *Fanout) Each(ctx context.Context, r EachRequest) []Result {
	r.Nodes.Method = r.Method
	if r.Count == 0 {
		r.Count = r.Nodes.Replicas()
	}
	if ctx.Err() != nil {
		return pad(nil, r.Count)
	}
	shared, cancel := context.WithCancel(f.baseCtx)
	results := make(chan *Result, len(r.Headers))
	pending := len(r.Headers)
	f.background.Add(pending)
	left := newCountdown(pending, cancel)
	var first *firstResponse
	if r.Extra > 0 {
		first = &firstResponse{known: make(chan struct{})}
	}
	for i, h := range r.Headers {
		go func() {
			defer f.background.Done()
			defer left.done()
			results <- first.send(&r, i, func() *Result { return f.tryNodes(shared, &r, h) })
		}()
	}
	responses := make([]Result, 0, r.Count)
	take := func(a *Result) {
		pending--
		if a != nil && conclusive(a.Node.Handoff, a.Status, a.Header) {
			responses = append(responses, *a)
		}
	}
	for pending > 0 && (r.Stable == nil && !HaveQuorum(responses, swift.WriteQuorum(r.Count)) || r.Stable != nil && !r.Stable(responses)) {
		select {
		case a := <-results:
			take(a)
		case <-ctx.Done():
			return pad(responses, r.Count)
		}
	}
	if pending > 0 {
		late := time.NewTimer(f.cfg.PostQuorumTimeout)
		defer late.Stop()
		for open := true; open && pending > 0; {
			select {
			case a := <-results:
				take(a)
			case <-late.C:
				rare.AnswerLate.Hit()
				open = false
			}
		}
	}
	return pad(responses, r.Count)
}

// tryNodes tries nodes in turn until one responds. It returns nil if none does.
func (f *Fanout) tryNodes(ctx context.Context, r *EachRequest, h http.Header) *Result {
	for node, ok := r.Nodes.Next(); ok && ctx.Err() == nil; node, ok = r.Nodes.Next() {
		sw := host.StartStopwatch()
		req := &backend.Request{
			Method: r.Method, Addr: node.addr, Path: r.Nodes.path(node, r.Entity), RawQuery: r.RawQuery, Header: h,
		}
		if len(r.Body) > 0 {
			req.Body, req.ContentLength = bytes.NewReader(r.Body), int64(len(r.Body))
		}
		resp, err := f.client.Do(ctx, req)
		var body []byte
		if err == nil {
			body, err = resp.ReadAll(maxResultBody)
		}
		if err != nil {
			f.recordFailure(node, r.Method, r.Entity, r.TxnID, sw, err)
			continue
		}
		f.recordTiming(node, sw)
		if r.stored != nil && resp.Header.Get(swift.BackendStored) != "" {
			r.stored.Store(true)
		}
		if f.recordResponse(node, r.Method, r.Entity, r.TxnID, sw, resp) {
			return &Result{Status: resp.Status, Header: resp.Header, Body: body, Node: node}
		}
	}
	return nil
}
