package fanout

import (
	"context"
	"net/http"
	"slices"
	"time"

	"apus/impl/assert"
	"apus/impl/host"
	"apus/impl/lib/panics"
	"apus/impl/perturb"
	"apus/impl/web"
)

// This file decides how long a request waits for a node; see the package documentation.

// progress is what a request makes of the responses so far.
type progress int

const (
	insufficient progress = iota // wait until the other nodes respond or time out
	doubtful                     // there is a result, but any node may overturn it, even an avoided one
	sufficient                   // there is a result, but late responses may improve it
	finished
)

// minHedgeDelay keeps a PostQuorumTimeout near zero from making every request look slow.
const minHedgeDelay = 100 * time.Millisecond

// hedgeDelay returns the time after which a request counts as slow.
func (f *Fanout) hedgeDelay() time.Duration { return max(f.cfg.PostQuorumTimeout, minHedgeDelay) }

// patience is the timer of one phase of a request. If it expires while the responses are
// insufficient, it is time to hedge. Otherwise the phase is over.
type patience struct {
	f      *Fanout
	timer  *time.Timer // nil until it is needed
	enough bool
	begun  host.Stopwatch
	grace  <-chan time.Time // nil until only slow devices are left
}

func (f *Fanout) newPatience() patience { return patience{f: f, begun: host.StartStopwatch()} }

// graceExpired returns a channel that ends the phase if it has enough responses and lacks only those of slow devices, and
// otherwise nil. They get as long again as the others have taken, so that one which has recovered is not left out.
func (p *patience) graceExpired(onlySlowLeft bool) <-chan time.Time {
	switch {
	case !onlySlowLeft:
		p.grace = nil
	case p.grace == nil:
		p.grace = time.After(max(p.begun.Elapsed(), minGrace))
	}
	return p.grace
}

// expired returns the timer's channel. The timer starts with the first call, and again when the
// responses become enough or cease to be.
func (p *patience) expired(state progress) <-chan time.Time {
	if enough := state != insufficient; p.timer == nil || enough != p.enough {
		delay := p.f.hedgeDelay()
		if state == sufficient {
			delay = p.f.cfg.PostQuorumTimeout
		}
		p.stop()
		p.timer, p.enough = time.NewTimer(delay), enough
	}
	return p.timer.C
}

// stop stops the timer until the next call of expired.
func (p *patience) stop() {
	if p.timer != nil {
		p.timer.Stop()
		p.timer = nil
	}
}

func sufficientIf(enough bool) progress {
	if enough {
		return sufficient
	}
	return insufficient
}

// nothingFound returns the progress of a read in which enough primaries have responded, but no node has the resource.
func (n *Nodes) nothingFound() progress {
	if n.opts.AwaitSlow {
		return insufficient
	}
	return doubtful
}

// attempt is a request to one node.
type attempt[T any] struct {
	node    *Node
	avoided bool // the node was avoided when the request started
	overdue bool // a Search no longer expects a response
	sw      host.Stopwatch
	keep    func() // lets the request outlive the client's
	cancel  context.CancelFunc
	result  *T // nil if there was no response
}

// attempts holds the requests of one phase that are in flight. One goroutine uses it, and must
// call end.
type attempts[T any] struct {
	f        *Fanout
	ctx      context.Context
	method   string
	open     []*attempt[T]
	arrivals chan *attempt[T]
}

func newAttempts[T any](ctx context.Context, f *Fanout, method string) attempts[T] {
	return attempts[T]{f: f, ctx: ctx, method: method, arrivals: make(chan *attempt[T])}
}

// start calls request in a goroutine, which may outlive the phase.
func (s *attempts[T]) start(node *Node, request func(context.Context, *Node) *T) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(s.ctx))
	stop := context.AfterFunc(s.ctx, cancel)
	a := &attempt[T]{
		node: node, avoided: s.f.limiter.avoids(node, s.method), sw: host.StartStopwatch(),
		keep: func() { stop() }, cancel: func() { stop(); cancel() },
	}
	s.open = append(s.open, a)
	go func() {
		s.f.confine(func() { a.result = request(ctx, node) })
		s.arrivals <- a
	}()
}

// confine runs a request to a node in a goroutine that may outlive the client's request. If it
// panics, the node counts as not having responded.
func (f *Fanout) confine(request func()) { panics.Run(f.cfg.Log, "a request to a node", request) }

// take returns the result of an attempt that has arrived. The caller owns it.
func (s *attempts[T]) take(a *attempt[T]) *T {
	s.open = slices.DeleteFunc(s.open, func(o *attempt[T]) bool { return o == a })
	if resp, _ := any(a.result).(*web.Response); resp != nil && resp.Body != http.NoBody {
		resp.Body = &cancelBody{resp.Body, a.cancel}
	} else {
		a.cancel()
	}
	return a.result
}

// end gives up the requests in flight. Writes become stragglers. So do slow reads, because only
// their outcome tells the limiter whether the node is hung.
func (s *attempts[T]) end(writes bool) {
	var stragglers []*attempt[T]
	for _, a := range s.open {
		if s.ctx.Err() == nil && (writes || !a.avoided && a.sw.Elapsed() >= s.f.hedgeDelay()) {
			a.keep()
			stragglers = append(stragglers, a)
		} else {
			a.cancel()
		}
	}
	s.discardWhile(func(a *attempt[T]) bool { return !slices.Contains(stragglers, a) })
	if len(s.open) == 0 {
		return
	}
	s.f.background.Go(func() {
		for _, a := range stragglers {
			defer context.AfterFunc(s.f.baseCtx, a.cancel)()
		}
		s.discardWhile(func(*attempt[T]) bool { return true })
	})
}

// discardWhile discards arrivals until no awaited request is in flight.
func (s *attempts[T]) discardWhile(awaited func(*attempt[T]) bool) {
	for slices.ContainsFunc(s.open, awaited) {
		if resp, _ := any(s.take(<-s.arrivals)).(*web.Response); resp != nil {
			resp.Abandon()
		}
	}
}

// phase is a request to several nodes whose responses are evaluated together.
type phase[T any] struct {
	nodes   []*Node
	first   int      // how many of the nodes are asked at once
	method  string   // for error limiting
	writes  bool     // requests that are too late must still take effect
	all     bool     // avoided nodes are asked and awaited like others
	initial progress // before any response
	// request returns nil if the node does not respond. It may still run after gather has returned.
	request  func(context.Context, *Node) *T
	evaluate func([]*T) progress
	// sparesSlow, if not nil, reports whether sufficient results are as good as any that slow devices could add.
	sparesSlow func() bool
}

func (p *phase[T]) maySpareSlow() bool { return p.sparesSlow != nil && p.sparesSlow() }

// gather asks the first nodes, and the rest as soon as one of those fails or is slow, or their
// results do not finish the phase. It asks avoided nodes only if it needs them. Results are in
// node order, with nil for a node that has not responded. The caller owns them.
func gather[T any](ctx context.Context, f *Fanout, p phase[T]) []*T {
	assert.That(distinct(p.nodes, func(n *Node) *Node { return n }), "a phase asks each device once")
	results, asked := make([]*T, len(p.nodes)), make([]bool, len(p.nodes))
	s, wait := newAttempts[T](ctx, f, p.method), f.newPatience()
	defer s.end(p.writes)
	defer wait.stop()
	avoided := func(node *Node) bool { return !p.all && f.limiter.avoids(node, p.method) }
	ask := func(n int, avoidedToo bool) {
		for i, node := range p.nodes[:min(n, len(p.nodes))] {
			canAsk := !asked[i] && ctx.Err() == nil
			if canAsk && (avoidedToo || !avoided(node)) {
				asked[i] = true
				s.start(node, p.request)
			}
		}
	}
	state, more := p.initial, perturb.PhaseAsksAll.Taken()
	for ask(p.first, state == doubtful); state != finished; {
		if more || len(s.open) == 0 {
			ask(len(p.nodes), state == doubtful)
		}
		if len(s.open) == 0 && state == insufficient {
			ask(len(p.nodes), true)
		}
		if !slices.ContainsFunc(s.open, func(a *attempt[T]) bool { return !a.avoided || p.all || state != sufficient }) {
			break
		}
		select {
		case a := <-s.arrivals:
			results[slices.Index(p.nodes, a.node)] = s.take(a)
			state = p.evaluate(results)
			more = a.result == nil || state != insufficient
		case <-wait.expired(state):
			if state != insufficient {
				return results
			}
			ask(len(p.nodes), true)
		case <-wait.graceExpired(state == sufficient && p.maySpareSlow() && s.onlySlowLeft()):
			return results
		}
	}
	gaveUp := state == insufficient && ctx.Err() == nil
	assert.That(!gaveUp || !slices.Contains(asked, false), "a phase fails only after it has asked every node")
	return results
}

// Search is a read that asks nodes in turn until it has what it needs, and does not wait for a
// slow one before it asks the next. One goroutine uses it, and must call Close.
type Search struct {
	attempts[web.Response]
	r       *GetRequest
	delay   time.Duration // after which a request is overdue
	slowest time.Duration // of the responses
	enough  *host.Stopwatch
	// reported holds the IDs of the primaries that have reported their state. A node may be asked twice.
	reported []int
}

// Search starts a search for r.
func (f *Fanout) Search(ctx context.Context, r *GetRequest) *Search {
	s := &Search{attempts: newAttempts[web.Response](ctx, f, r.Method), r: r, delay: f.hedgeDelay()}
	if prefs := r.Nodes.opts.Preferences; prefs != nil && prefs.Concurrent {
		s.delay = min(s.delay, prefs.ConcurrencyTimeout)
	}
	return s
}

// Begin sends the request with header h to a node. The caller must not modify h afterwards.
func (s *Search) Begin(node *Node, h http.Header) {
	r := *s.r
	s.start(node, func(ctx context.Context, node *Node) *web.Response { return s.f.RequestNode(ctx, &r, node, h) })
}

// Wants reports whether a search that needs n responses should ask another node. It replaces up to
// spare overdue requests.
func (s *Search) Wants(n, spare int) bool {
	overdue := 0
	for _, a := range s.open {
		if a.overdue {
			overdue++
		}
	}
	return s.ctx.Err() == nil && len(s.open) < n+min(overdue, spare)
}

// Pending returns the nodes that have yet to respond.
func (s *Search) Pending() (nodes []*Node) {
	for _, a := range s.open {
		nodes = append(nodes, a.node)
	}
	return nodes
}

// Reported returns how many primaries have reported their state, including stale ones.
func (s *Search) Reported() int { return len(s.reported) }

// Await returns the next response, which the caller owns, or nil if a request has failed or become
// overdue. absent means that enough primaries lack the resource to do without the pending nodes. ok is false if there
// is nothing left to wait for.
func (s *Search) Await(absent bool) (node *Node, resp *web.Response, ok bool) {
	if len(s.open) == 0 {
		return nil, nil, false
	}
	enough := absent && s.r.Nodes.nothingFound() != insufficient
	if !enough {
		s.enough = nil
	} else if s.enough == nil {
		s.enough = new(host.StartStopwatch())
	}
	var expired <-chan time.Time
	next := slices.IndexFunc(s.open, func(a *attempt[web.Response]) bool { return !a.overdue })
	switch {
	case next >= 0:
		expired = time.After(s.delay - s.open[next].sw.Elapsed())
	case enough: // a node that was asked late gets as long as the others have taken
		expired = time.After(s.f.hedgeDelay() - min(s.enough.Elapsed(), s.open[len(s.open)-1].sw.Elapsed()-s.slowest))
	}
	select {
	case a := <-s.arrivals:
		if a.result != nil {
			s.slowest = max(s.slowest, a.sw.Elapsed())
			if !a.node.Handoff && a.result.Status < http.StatusInternalServerError && !slices.Contains(s.reported, a.node.ID) {
				s.reported = append(s.reported, a.node.ID)
			}
		}
		return a.node, s.take(a), true
	case <-expired:
		if next >= 0 {
			s.open[next].overdue = true
		}
		return nil, nil, next >= 0
	}
}

// Close gives up the pending requests.
func (s *Search) Close() { s.end(false) }
