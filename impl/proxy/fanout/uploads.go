package fanout

import (
	"context"
	"net/http"
	"slices"
	"sync"

	"apus/impl/assert"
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
	copy   int             // an upload shares this number with those that hedge or replace it
	hedged bool            // it has been slow to request the body
	timed  bool            // the time that it has taken for that is recorded
	sent   *host.Stopwatch // since the PUT began to wait for its final response, or nil
}

// late reports whether the PUT has gone on without the node, which has yet to request the body.
func (l *Upload) late() bool { return l.hedged && !l.Continued() }

// Uploads manages the PUTs of one object to several nodes. The engine decides what each node
// receives; node failures and timeouts are handled the same way for all engines. It is used by
// one goroutine, which must call Close.
type Uploads struct {
	f         *Fanout
	nodes     *Nodes
	entity    string // "/a/c/o"
	txn       string
	length    int64
	fed       int64           // bytes of a replicated body that have been queued for the nodes
	ctx       context.Context // of the client request
	shared    context.Context // of the backend requests
	keep      func()
	cancel    context.CancelFunc
	copies    int
	maxNodes  int
	tried     int
	live      []*Upload // in start order
	results   []Result
	answered  []int          // the copies that have a result
	hung      []string       // addresses of the servers that have failed a probe
	losers    sync.WaitGroup // uploads that a hedge has replaced
	hasLosers bool
	events    chan *backend.Put

	quorum    int // nodes that the PUT needs
	primaries int // how many of them must be primaries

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
	u.Require(swift.Majority(copies), false)
	u.shared, u.keep, u.cancel = f.detach(ctx)
	u.live = make([]*Upload, 0, copies)
	u.events = make(chan *backend.Put, 3*u.maxNodes)
	return u
}

// Require sets the number of nodes that the PUT needs, by default a majority, and whether a majority of the
// primaries must be among them. The PUT gives up no node that it may need. Call it before Begin.
func (u *Uploads) Require(quorum int, primaries bool) {
	u.quorum, u.nodes.quorum = quorum, max(quorum, u.nodes.quorum)
	switch {
	case primaries:
		u.primaries = swift.Majority(u.nodes.Replicas())
	case u.nodes.displaced:
		u.primaries = 1
	}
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
	if u.tried >= u.maxNodes {
		return nil
	}
	u.reservePrimary()
	node, ok := u.nodes.Next()
	if !ok {
		return nil
	}
	return u.begin(node, req)
}

func (u *Uploads) begin(node *Node, req backend.Request) *Upload {
	assert.That(!slices.ContainsFunc(u.live, func(l *Upload) bool { return l.Node.ID == node.ID }), "a device receives one upload of an object")
	u.tried++
	l := &Upload{Node: node, header: req.Header, sw: u.f.startRequest(node, http.MethodPut), copy: u.tried}
	if req.Method == "" {
		req.Method = http.MethodPut
	}
	req.Addr, req.Path, req.InFlight = node.addr, u.nodes.path(node, u.entity), node.load
	l.Put = u.f.client.BeginPut(u.shared, &req, u.events)
	u.live = append(u.live, l)
	return l
}

// Await waits until done returns true. Once enough returns true, the remaining uploads get
// PostQuorumTimeout, unless they are late already; enough may be nil. replace, if not nil, is called
// with the header of each node that fails to respond, and to recall a primary if the others are slow. An error
// means that the client has disconnected.
func (u *Uploads) Await(replace func(http.Header), done, enough func() bool) error {
	wait := u.f.newPatience()
	defer wait.stop()
	if enough != nil {
		for _, l := range u.live {
			l.sent = &wait.begun
		}
	}
	for u.reap(replace); !done(); u.reap(replace) {
		state := sufficientIf(enough != nil && enough())
		if state == sufficient && u.all((*Upload).late) {
			break
		}
		select {
		case <-u.events:
		case <-wait.expired(state):
			if state == sufficient {
				return nil
			}
			for _, l := range u.live {
				if replace != nil && u.nodes.hasAvoidedPrimary() {
					replace(l.header)
				}
			}
		case <-wait.graceExpired(state == sufficient && u.onlySlowLeft()):
			return nil
		case <-u.ctx.Done():
			return clientGoneError(u.ctx)
		}
	}
	return nil
}

func (u *Uploads) all(f func(*Upload) bool) bool {
	return !slices.ContainsFunc(u.live, func(l *Upload) bool { return !f(l) })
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

// reap removes finished uploads from the live list and records their responses. replace is
// called for each one without a response, unless it has been hedged.
func (u *Uploads) reap(replace func(http.Header)) {
	var retry []*Upload
	live := u.live[:0]
	for _, l := range u.live {
		switch {
		case !l.Done():
			live = append(live, l)
		case u.collect(l):
			u.answered = append(u.answered, l.copy)
		case replace != nil:
			retry = append(retry, l)
		}
	}
	clear(u.live[len(live):])
	u.live = live
	for _, l := range retry {
		hedged := slices.ContainsFunc(u.live, func(o *Upload) bool { return o.copy == l.copy && !o.late() })
		if !hedged && !slices.Contains(u.answered, l.copy) {
			rare.PutNodeReplaced.Hit()
			u.replace(l, replace)
		}
	}
}

// replace has begin start another upload of the same copy as l.
func (u *Uploads) replace(l *Upload, begin func(http.Header)) {
	n := len(u.live)
	if begin(l.header); len(u.live) > n {
		u.live[n].copy = l.copy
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
	if l.sent != nil {
		u.f.paces.recordWrite(l.Node, l.header, resp.Status, *l.sent)
	}
	if resp.Status == http.StatusInsufficientStorage && u.length >= largeUpload {
		u.f.emitResponse(l.Node, http.MethodPut, u.entity, u.txn, l.sw, resp)
		l.Node.noteOutcome(http.MethodPut, resp)
		l.Node.failures.Add(web.NoSpace)
		return false
	}
	return u.f.recordResponse(l.Node, http.MethodPut, u.entity, u.txn, l.sw, resp)
}

// Feed queues for each node the chunk that piece returns. Nodes whose queue is full share one
// node timeout, after which they are dropped.
func (u *Uploads) Feed(piece func(*Upload) *backend.Chunk) {
	var behind []*Upload
	for _, l := range u.live {
		if ok, _ := l.TrySend(piece(l)); !ok { // send returns the error
			behind = append(behind, l)
		}
	}
	sw := host.StartStopwatch()
	for _, l := range behind {
		if u.sparesSlow(l) {
			u.sendOrLeave(l, piece(l))
		} else if err := u.send(l, piece(l), sw); err != nil {
			u.live = slices.DeleteFunc(u.live, func(o *Upload) bool { return o == l })
			u.drop(l, err)
		}
	}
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
	if letFinish || u.fed == u.length { // a node that has the declared length may commit before it is aborted
		for _, l := range u.live {
			l.Node.noteOutcome(http.MethodPut, nil)
		}
	}
	if !letFinish {
		abortAll(u.live)
		u.live = nil
	}
	u.keep()
	if len(u.live) == 0 && !u.hasLosers {
		u.cancel()
		return
	}
	rare.PutNodeLate.HitIf(len(u.live) > 0)
	u.f.background.Go(func() {
		defer u.cancel()
		defer u.losers.Wait()
		for _, l := range u.live {
			u.recordOutcome(l)
		}
	})
}

// recordOutcome waits for an upload whose result matters only to the limiter.
func (u *Uploads) recordOutcome(l *Upload) {
	resp, err := l.Response(u.f.baseCtx)
	l.Abort()
	if err != nil {
		u.f.recordFailure(l.Node, http.MethodPut, u.entity, u.txn, l.sw, err)
		return
	}
	u.recordResponse(l, resp)
}

func abortAll(uploads []*Upload) {
	for _, l := range uploads {
		l.Abort()
	}
}
