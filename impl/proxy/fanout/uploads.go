package fanout

import (
	"context"
	"net/http"
	"time"

	"apus/impl/client/backend"
	"apus/impl/host"
	"apus/impl/lib/quorum"
	"apus/impl/rare"
	"apus/impl/swift"
	"apus/impl/web"
)

// Upload is the PUT of an object to one node.
type Upload struct {
	*backend.Put
	Node   *Node
	header http.Header
	sw     host.Stopwatch
}

// Uploads manages the PUTs of one object to several nodes. The engine decides what each node
// receives; node failures and timeouts are handled the same way for all engines. It is used by
// one goroutine, which must call Close.
type Uploads struct {
	f        *Fanout
	nodes    *Nodes
	entity   string // "/a/c/o"
	txn      string
	length   int64
	ctx      context.Context // of the client request
	shared   context.Context // of the backend requests
	keep     func()
	cancel   context.CancelFunc
	copies   int
	maxNodes int
	tried    []*Node
	live     []*Upload // in start order
	results  []Result
	events   chan *backend.Put

	// CountConflicts records a 409 as a 202, which counts toward a quorum: the node has this write
	// or a newer one.
	CountConflicts bool
	// PrimariesOnly restricts CountConflicts to primaries, and treats a handoff's 409 as a failure.
	// With erasure coding, the fragment on a handoff may duplicate that of another node.
	PrimariesOnly bool
	upToDate      []*Node
}

// maxReplacements is the number of extra nodes a PUT may try in place of nodes that fail
// before the body is sent.
const maxReplacements = 16

// largeUpload is the size from which a 507 does not error-limit the node, since it may still
// have space for smaller objects. A wasted request costs little compared with such an upload.
const largeUpload = 1 << 20

// Uploads prepares a PUT of length bytes (-1 if unknown) to copies nodes.
func (f *Fanout) Uploads(ctx context.Context, nodes *Nodes, entity, txn string, length int64, copies int) *Uploads {
	nodes.Method = http.MethodPut
	u := &Uploads{f: f, nodes: nodes, entity: entity, txn: txn, length: length, ctx: ctx, copies: copies, maxNodes: copies + maxReplacements}
	u.shared, u.keep, u.cancel = f.detach(ctx)
	u.live = make([]*Upload, 0, copies)
	u.events = make(chan *backend.Put, 3*u.maxNodes)
	return u
}

// Live returns the uploads in progress, in start order.
func (u *Uploads) Live() []*Upload { return u.live }

// Results returns the responses of the finished uploads.
func (u *Uploads) Results() []Result { return u.results }

// UpToDate returns the nodes whose 409 was counted as a success.
func (u *Uploads) UpToDate() []*Node { return u.upToDate }

// Copies returns the number of nodes that are up to date or still receive the object.
func (u *Uploads) Copies() int { return len(u.upToDate) + len(u.live) }

// EarlyResult is EarlyPutResult for these uploads to n nodes.
func (u *Uploads) EarlyResult(n, quorum int, ifNoneMatch bool) (a Result, done bool) {
	if a, done = u.refusal(); done {
		return a, true
	}
	if a, done = EarlyPutResult(u.results, u.Copies(), n, quorum, ifNoneMatch); !done && len(u.live) == 0 {
		return Result{Status: http.StatusAccepted}, true
	}
	return a, done
}

// Begin starts an upload to the next node, or returns nil if there is none. req supplies the
// header and determines how the body is sent.
func (u *Uploads) Begin(req backend.Request) *Upload {
	if len(u.tried) >= u.maxNodes {
		return nil
	}
	u.reservePrimary()
	node, ok := u.nodes.Next()
	if !ok {
		return nil
	}
	return u.begin(node, req)
}

// BeginLimited is like Begin for the next primary that has been skipped because it is error-limited.
func (u *Uploads) BeginLimited(req backend.Request) *Upload {
	if all := u.nodes.withLimited(u.tried); len(all) > len(u.tried) && len(u.tried) < u.maxNodes {
		return u.begin(all[len(u.tried)], req)
	}
	return nil
}

func (u *Uploads) begin(node *Node, req backend.Request) *Upload {
	u.tried = append(u.tried, node)
	l := &Upload{Node: node, header: req.Header, sw: host.StartStopwatch()}
	if req.Method == "" {
		req.Method = http.MethodPut
	}
	req.Addr, req.Path, req.InFlight = node.addr, u.nodes.path(node, u.entity), node.load
	l.Put = u.f.client.BeginPut(u.shared, &req, u.events)
	u.live = append(u.live, l)
	return l
}

// Await waits until done returns true. Once enough returns true, the remaining uploads get
// PostQuorumTimeout; enough may be nil. replace, if not nil, is called with the header of each
// node that fails to respond. An error means that the client has disconnected.
func (u *Uploads) Await(replace func(http.Header), done, enough func() bool) error {
	var late <-chan time.Time
	for u.reap(replace); !done(); u.reap(replace) {
		if late == nil && enough != nil && enough() {
			t := time.NewTimer(u.f.cfg.PostQuorumTimeout)
			defer t.Stop()
			late = t.C
		}
		select {
		case <-u.events:
			continue
		case <-late:
		case <-u.ctx.Done():
			return clientGoneError(u.ctx)
		}
		break
	}
	return nil
}

// Left returns an error if the client has disconnected.
func (u *Uploads) Left() error {
	if u.ctx.Err() == nil {
		return nil
	}
	return clientGoneError(u.ctx)
}

func clientGoneError(ctx context.Context) error {
	return swift.E("fanout.Put", "", swift.ClientGone, context.Cause(ctx))
}

// AwaitContinue waits until every node has either requested the body or responded.
func (u *Uploads) AwaitContinue(replace func(http.Header)) error {
	return u.Await(replace, func() bool {
		for _, l := range u.live {
			if !l.Continued() {
				return false
			}
		}
		return true
	}, nil)
}

// reap removes finished uploads from the live list and records their responses. replace is
// called for each one without a response.
func (u *Uploads) reap(replace func(http.Header)) {
	var retry []http.Header
	live := u.live[:0]
	for _, l := range u.live {
		switch {
		case !l.Done():
			live = append(live, l)
		case !u.collect(l) && replace != nil:
			retry = append(retry, l.header)
		}
	}
	clear(u.live[len(live):])
	u.live = live
	for _, h := range retry {
		rare.PutNodeReplaced.Hit()
		replace(h)
	}
}

// collect records the response of a finished upload and reports whether it is usable.
func (u *Uploads) collect(l *Upload) (ok bool) {
	resp, err := l.Response(u.ctx)
	l.Abort()
	if err != nil {
		u.f.recordFailure(l.Node, http.MethodPut, u.entity, u.txn, l.sw, err)
		return false
	}
	body, _ := resp.ReadAll(maxResultBody) // constant
	if !u.recordResponse(l, resp) {
		return false
	}
	if u.CountConflicts && resp.Status == http.StatusConflict {
		if u.PrimariesOnly && l.Node.Handoff {
			return false
		}
		u.upToDate = append(u.upToDate, l.Node)
		a := Result{Status: http.StatusAccepted, Node: l.Node}
		if resp.Header[quorum.Header] != nil {
			a.Header = resp.Header
		}
		u.results = append(u.results, a)
		return true
	}
	u.results = append(u.results, Result{Status: resp.Status, Header: resp.Header, Body: body, Node: l.Node})
	rare.HandoffWritten.HitIf(l.Node.Handoff && resp.Status == http.StatusCreated)
	return true
}

// recordResponse is like Fanout.recordResponse, but a 507 to a large upload does not
// error-limit the node. Otherwise one client could block all uploads to a node by declaring
// more than its free space.
func (u *Uploads) recordResponse(l *Upload, resp *web.Response) bool {
	if resp.Status == http.StatusInsufficientStorage && u.length >= largeUpload {
		u.f.emitResponse(l.Node, http.MethodPut, u.entity, u.txn, l.sw, resp)
		return false
	}
	return u.f.recordResponse(l.Node, http.MethodPut, u.entity, u.txn, l.sw, resp)
}

// Feed queues for each node the chunk that piece returns. Nodes whose queue is full share one
// node timeout, after which they are dropped.
func (u *Uploads) Feed(piece func(*Upload) *backend.Chunk) {
	var deadline chan struct{}
	live := u.live[:0]
	for _, l := range u.live {
		c := piece(l)
		ok, err := l.TrySend(c)
		if !ok && err == nil {
			if deadline == nil {
				deadline = make(chan struct{})
				defer time.AfterFunc(u.f.cfg.NodeTimeout, func() { close(deadline) }).Stop()
			}
			err = l.Send(c, deadline)
		}
		if err == nil {
			live = append(live, l)
			continue
		}
		u.drop(l, err)
	}
	clear(u.live[len(live):])
	u.live = live
}

// drop ends the upload to a node that does not accept the body. If the node responded instead,
// its response is recorded.
func (u *Uploads) drop(l *Upload, err error) {
	over := l.Done()
	rare.PutNodeLost.HitIf(!over || !u.collect(l))
	if over {
		return
	}
	l.Abort()
	u.f.recordFailure(l.Node, http.MethodPut, u.entity, u.txn, l.sw, err)
}

// Close ends the remaining uploads. If letFinish is set, nodes that have everything they need
// to store the object may finish in the background.
func (u *Uploads) Close(letFinish bool) {
	if !letFinish {
		abortAll(u.live)
		u.live = nil
	}
	u.keep()
	if len(u.live) == 0 {
		u.cancel()
		return
	}
	rare.PutNodeLate.Hit()
	u.f.background.Go(func() {
		defer u.cancel()
		for _, l := range u.live {
			resp, err := l.Response(u.f.baseCtx)
			l.Abort()
			if err != nil {
				u.f.recordFailure(l.Node, http.MethodPut, u.entity, u.txn, l.sw, err)
				continue
			}
			u.recordResponse(l, resp)
		}
	})
}

func abortAll(uploads []*Upload) {
	for _, l := range uploads {
		l.Abort()
	}
}
