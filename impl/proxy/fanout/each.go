package fanout

import (
	"bytes"
	"context"
	"net/http"
	"sync/atomic"

	"apus/impl/client/backend"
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
	// Overrides is that of Best, with which the caller evaluates the results.
	Overrides map[int]int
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
	e := &each{f: f, r: &r, arrivals: make(chan eachArrival, len(r.Headers)+r.Nodes.Replicas()), placed: make([]bool, len(r.Headers))}
	var first *firstResponse
	if r.Extra > 0 {
		first = &firstResponse{known: make(chan struct{})}
	} else {
		r.Headers = r.Nodes.pair(r.Headers)
	}
	for i, h := range r.Headers {
		var node *Node
		if r.Extra == 0 && r.Nodes.pairs() { // the goroutines would take their nodes in any order
			node, _ = r.Nodes.Next()
		}
		e.start(i, func() *Result { return first.send(&r, i, func() *Result { return f.tryNodes(&r, node, h) }) })
	}
	e.await(ctx)
	checkDistinct(e.results)
	return pad(e.results, r.Count)
}

// each is the state of one call of Each.
type each struct {
	f        *Fanout
	r        *EachRequest
	arrivals chan eachArrival
	pending  int
	placed   []bool // by header: a primary has responded to it, or has been recalled for it
	results  []Result
}

type eachArrival struct {
	header int
	result *Result // nil if no node has responded
}

func (e *each) start(header int, request func() *Result) {
	e.pending++
	e.f.background.Go(func() {
		a := eachArrival{header: header}
		e.f.confine(func() { a.result = request() })
		e.arrivals <- a
	})
}

func (e *each) await(ctx context.Context) {
	wait := e.f.newPatience()
	defer wait.stop()
	for enough := false; e.pending > 0 || !enough && e.recall(); {
		select {
		case a := <-e.arrivals:
			if e.pending--; a.result != nil && conclusive(a.result.Node.Handoff, a.result.Status, a.result.Header) {
				e.results = append(e.results, *a.result)
				e.placed[a.header] = e.placed[a.header] || !a.result.Node.Handoff
			}
			enough = enough || e.enough()
		case <-wait.expired(sufficientIf(enough)):
			if enough {
				rare.AnswerLate.Hit()
				return
			}
			e.recall()
		case <-wait.graceExpired(enough && e.onlySlowLeft()):
			return
		case <-ctx.Done():
			return
		}
	}
}

func (e *each) enough() bool {
	if e.r.Stable != nil {
		return e.r.Stable(e.results)
	}
	return Best(e.results, swift.WriteQuorum(e.r.Count), e.r.Overrides).Status != http.StatusServiceUnavailable
}

// recall sends the request to the primaries that it has passed over, and reports whether there were any.
// Handoffs would not help: they lack what the request changes.
func (e *each) recall() (recalled bool) {
	for i, h := range e.r.Headers {
		if e.placed[i] {
			continue
		}
		node := e.r.Nodes.recall()
		if node == nil {
			break
		}
		e.placed[i], recalled = true, true
		e.start(i, func() *Result { return e.f.tryNode(e.r, node, h) })
	}
	return recalled
}

// tryNodes tries nodes in turn until one responds, beginning with node unless that is nil. It returns nil if none does.
func (f *Fanout) tryNodes(r *EachRequest, node *Node, h http.Header) *Result {
	if node == nil {
		node, _ = r.Nodes.Next()
	}
	for ; node != nil && f.baseCtx.Err() == nil; node, _ = r.Nodes.Next() {
		if a := f.tryNode(r, node, h); a != nil {
			return a
		}
	}
	return nil
}

// tryNode returns nil if the node fails.
func (f *Fanout) tryNode(r *EachRequest, node *Node, h http.Header) *Result {
	sw := f.startRequest(node, r.Method)
	req := &backend.Request{
		Method: r.Method, Addr: node.addr, Path: r.Nodes.path(node, r.Entity), RawQuery: r.RawQuery, Header: h,
	}
	if len(r.Body) > 0 {
		req.Body, req.ContentLength = bytes.NewReader(r.Body), int64(len(r.Body))
	}
	resp, err := f.client.Do(f.baseCtx, req)
	var body []byte
	if err == nil {
		body, err = resp.ReadAll(maxResultBody)
	}
	if err != nil {
		f.recordFailure(node, r.Method, r.Entity, r.TxnID, sw, err)
		return nil
	}
	f.recordTiming(node, sw)
	f.paces.recordWrite(node, h, resp.Status, sw)
	if r.stored != nil && resp.Header.Get(swift.BackendStored) != "" {
		r.stored.Store(true)
	}
	if f.recordResponse(node, r.Method, r.Entity, r.TxnID, sw, resp) {
		return &Result{Status: resp.Status, Header: resp.Header, Body: body, Node: node}
	}
	return nil
}
