// Package message decides what happens to each request inside a simulated cluster: it is delivered,
// delayed or failed, or its response is lost.
//
// A [Scheduler] sees the sub-requests between the filters of a proxy, and all requests to storage
// servers. They belong to a client's request if their transaction ID ends with its tag, which the client
// sends as X-Trans-Id-Extra. All others are those of daemons.
//
//   - A [Fault] fails a chosen sub-request of one client's request.
//   - [Noise] fails random requests of the daemons.
//   - [Scheduler.FailLookups] fails random lookups of the proxies' own work.
//   - A [Race] delays the requests of some clients and of the daemons, and so chooses their order.
//
// In a race the scheduler gives the clients priorities, and lowers them at a few random places: in
// a body, before a request, inside a server, or before a commit.
package message

import (
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"

	"apus/impl/daemon"
	"apus/impl/host"
	"apus/impl/middleware"
	"apus/impl/web"
)

// Scheduler controls the requests of the daemons that it is installed in. The zero value delivers all of them at once.
type Scheduler struct {
	// Kill kills the proxy on a machine. It must not block.
	Kill func(machine string)
	// Serving, if set, is called with each request that reaches a storage server. The function that
	// it returns is called with the response, before a fault changes that.
	Serving func(machine string, kind daemon.Kind, req *web.Request) func(*web.Response)
	// Decide, if set, chooses the effect on each request to a storage server that no fault or noise hits.
	Decide func(machine string, kind daemon.Kind, req *web.Request) Effect
	// Owner, if set, may return the tag of the client's request that waits for a request to a storage server, whatever its transaction ID.
	Owner func(kind daemon.Kind, req *web.Request) string
	// IsReadFirst, if set, selects the replica that misses a write when a fault lets one miss it. Otherwise
	// it is the first that the write reaches.
	IsReadFirst func(machine string, kind daemon.Kind, req *web.Request) bool
	// StallDisk, if set, stalls the n-th disk operation of a server on the item of a request until resume is called.
	StallDisk func(machine string, kind daemon.Kind, req *web.Request, n int) (stalled <-chan struct{}, resume func())

	mu       sync.Mutex
	requests map[string]*Request // by tag
	noises   []*Noise
	lookups  map[string]*rand.Rand // by the container whose lookups fail
	races    []*Race               // in progress
}

// Request is a client's request, with the faults that its sub-requests are to meet.
type Request struct {
	// Disconnect closes the client's connection. The effects Disconnect and Abandon need it.
	Disconnect func()

	mu       sync.Mutex
	client   *Client    // nil outside of a race
	counters []*counter // the first has a fault that never hits
	delays   Delays
}

// Add registers the request with a tag, replacing an earlier one.
func (s *Scheduler) Add(tag string, faults ...Fault) *Request {
	r := new(Request)
	for _, f := range append([]Fault{{Replicas: All, Index: -1}}, faults...) {
		r.counters = append(r.counters, &counter{Fault: f, arrivals: map[string]int{}})
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.requests == nil {
		s.requests = map[string]*Request{}
	}
	s.requests[tag] = r
	return r
}

// Remove forgets the request with a tag. Queued container updates keep their transaction ID, and would go on meeting its faults.
func (s *Scheduler) Remove(tag string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.requests, tag)
}

// Tag returns the tag in a transaction ID.
func Tag(txn string) string { return txn[strings.LastIndex(txn, "-")+1:] }

// owner returns the client's request with a transaction ID. Otherwise the sender is a daemon, which takes part in
// the oldest race in progress, if there is one.
func (s *Scheduler) owner(txn string) (r *Request, ofDaemon bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r = s.requests[Tag(txn)]; r != nil {
		return r, false
	}
	if r = new(Request); len(s.races) > 0 {
		r.client = s.races[0].daemons
	}
	return r, true
}

// Hit is a fault that has taken effect.
type Hit struct {
	Fault
	Target string // the first sub-request that it has hit
}

// Hits returns the faults that have taken effect so far.
func (r *Request) Hits() (hits []Hit) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range r.counters {
		if c.target != "" {
			hits = append(hits, Hit{c.Fault, c.target})
		}
	}
	return hits
}

// FanOuts returns the number of sub-requests to storage servers so far. Those to the replicas of one item count as one.
func (r *Request) FanOuts() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.counters[0].fanOuts)
}

// decide counts a sub-request for every fault, and returns the effect of the first that hits it.
func (r *Request) decide(hits func(*counter) bool) (effect Effect) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range slices.Backward(r.counters) {
		if hits(c) {
			effect = c.Effect
		}
	}
	return effect
}

// Install makes the daemons of a group subject to the scheduler.
func (s *Scheduler) Install(g *daemon.Group) {
	g.Front = func(h *host.Host, kind daemon.Kind, next web.Handler) web.Handler {
		if kind == daemon.ProxyServer {
			return next
		}
		return server{s, h.Name, kind, next}
	}
	g.Between = func(h *host.Host, kind daemon.Kind, next web.Handler) web.Handler {
		if kind != daemon.ProxyServer {
			return next
		} else if auth, ok := next.(middleware.Authenticator); ok {
			return authFilter{filter{s, h.Name, next}, auth}
		}
		return filter{s, h.Name, next}
	}
}

// server is the scheduler in front of a storage server.
type server struct {
	*Scheduler
	machine string
	kind    daemon.Kind
	next    web.Handler
}

func (s server) Serve(ctx context.Context, req *web.Request) *web.Response {
	r, ofDaemon := s.owner(req.Header.Get("X-Trans-Id"))
	if ofDaemon && s.Owner != nil {
		r, ofDaemon = s.owner(s.Owner(s.kind, req))
	}
	effect := r.decide(func(c *counter) bool { return c.atServer(s, req) })
	if effect == Deliver {
		effect = s.disturbs(ofDaemon, s.machine, s.kind, req)
	}
	if effect == Deliver && s.Decide != nil {
		effect = s.Decide(s.machine, s.kind, req)
	}
	at := place{machine: s.machine, server: s.kind, request: s.describe(req), writes: writes(req)}
	r.yield(at.during(arrival))
	if req.Header.Get(multiphaseCommit) != "" && req.Phases != nil {
		req.Phases = yieldingCommit{req.Phases, func() { r.yield(at.during(commit)) }}
	}
	if n := r.diskOperation(); n > 0 && at.writes && s.StallDisk != nil {
		stalled, resume := s.StallDisk(s.machine, s.kind, req, n)
		defer onStall(stalled, func() { r.yield(at.during(diskOperation)) }, resume)()
	}
	resp := effect.apply(ctx, r, req, web.HandlerFunc(s.deliver))
	r.yield(at.during(response))
	return resp
}

func (s server) deliver(ctx context.Context, req *web.Request) *web.Response {
	if s.Serving == nil {
		return s.next.Serve(ctx, req)
	}
	served := s.Serving(s.machine, s.kind, req)
	resp := s.next.Serve(ctx, req)
	served(resp)
	return resp
}

// describe returns a text that is equal for the requests to all replicas of an item.
func (s server) describe(req *web.Request) string {
	names := strings.SplitN(req.Path, "/", 4) // after the device and the partition
	return string(s.kind) + " " + req.Method + " /" + names[len(names)-1]
}

// onStall calls wait if the disk stalls before done is called, and then resume in any case.
func onStall(stalled <-chan struct{}, wait, resume func()) (done func()) {
	served := make(chan struct{})
	go func() {
		defer resume()
		select {
		case <-stalled:
			wait()
		case <-served:
		}
	}()
	return func() { close(served) }
}

// filter is the scheduler between two filters of a proxy.
type filter struct {
	*Scheduler
	machine string
	next    web.Handler
}

// authFilter lets s3api call an auth filter directly, as it does without the scheduler.
type authFilter struct {
	filter
	middleware.Authenticator
}

// authProbe is the method of a request with which s3api asks the auth filter for the user. It
// reaches no server, and cannot fail.
const authProbe = "TEST"

func (f filter) Serve(ctx context.Context, req *web.Request) *web.Response {
	r, ofDaemon := f.owner(req.Meta.TxnID)
	ctx, fails := f.screenLookup(ctx, req)
	if fails {
		return Fail.apply(ctx, r, req, f.next)
	}
	if ofDaemon || req.Method == authProbe {
		return f.next.Serve(ctx, req)
	}
	effect := r.decide(func(c *counter) bool { return c.betweenFilters(req) })
	if effect == Kill {
		f.Kill(f.machine)
	}
	r.yield(place{stage: betweenFilters, request: req.Method + " " + req.Path, writes: writes(req)})
	return effect.apply(ctx, r, req, f.next)
}
