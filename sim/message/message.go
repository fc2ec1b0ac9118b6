// Package message injects faults into single sub-requests of a client's request. It counts them
// in two places: between the filters of a proxy, and at the storage servers, where the requests
// to the replicas of one item count as one. Sub-requests belong to a client's request if their
// transaction ID ends with its tag, which the client sends as X-Trans-Id-Extra. All other
// requests, which are those of daemons, are subject to [Noise].
package message

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing/iotest"
	"time"

	"apus/impl/daemon"
	"apus/impl/host"
	"apus/impl/web"
)

// Effect is what a fault does to a sub-request.
type Effect string

// The effects.
const (
	Fail      Effect = "fails"                     // it gets 503 and has no effect
	FailAll   Effect = "fails, as do all after it" // the same for every later sub-request
	FailAgain Effect = "fails, as do its repetitions"
	FailAfter Effect = "takes effect and fails" // its response is replaced by 503
	Lose      Effect = "gets no response"       // it takes effect, and the sender times out
	Truncate  Effect = "gets half of its body"
	Stall     Effect = "is held up after half of its body, and breaks off"
	Miss      Effect = "fails, as do all later ones on that node"
	Spare     Effect = "fails on all nodes but one"
	// SpareFound leaves the responses of the nodes that lack the item, which may then outvote the one that has it.
	// It also hits repetitions.
	SpareFound Effect = "fails on all nodes but one of those that have the item"
	NotFound   Effect = "gets 404"             // without reaching the server
	FailLate   Effect = "fails after its body" // so that no handoff takes over
	SpareLate  Effect = "fails after its body on all nodes but one"
	Unmounted  Effect = "gets 507"
	Empty      Effect = "gets 204"                    // without reaching the server
	NoCommit   Effect = "is stored but not committed" // for erasure-coded writes
	Hold       Effect = "is held up"                  // until Trap.Release, or for at most MaxHold
	Kill       Effect = "kills the proxy"             // before it is sent
	// Observe calls Trap.Observer after each sub-request from the selected one on.
	Observe Effect = "is followed by a read, as are all after it"
	// FailObserved is like FailAfter, but calls Trap.Observer before it replaces the response.
	FailObserved Effect = "takes effect, is followed by a read, and fails"
)

// MaxHold limits how long a sub-request is held up. It is shorter than the proxy's timeouts.
const MaxHold = 2 * time.Second

// LongHold is the limit for Fault.Long. It exceeds the time for which a request waits for a rival.
const LongHold = 7 * time.Second

// DiskHold is the limit for Fault.AtDisk. The server may hold a lock, and the container updates that wait for it must not time out.
const DiskHold = 300 * time.Millisecond

// All is the number of replicas that means all of them, and their handoffs.
const All = 99

// Fault selects a sub-request and says what happens to it.
type Fault struct {
	Index int // from 0
	// Replicas is the number of storage servers at which the sub-request is affected. If it is 0,
	// the fault acts between filters.
	Replicas int
	Effect   Effect
	// Writes counts only the sub-requests that are neither GET nor HEAD.
	Writes bool
	// Unlisted also fails all writes to container servers, which leaves the listings to the updaters.
	Unlisted bool
	// AtCommit counts only erasure-coded writes, and makes Hold act between their two phases.
	AtCommit bool
	// AtDisk, unless it is 0, makes Hold act inside the storage server: before that disk operation on the item's
	// files, counted from 1. It needs Injector.StallDisk.
	AtDisk int
	// Long lets Hold last up to LongHold. It suits faults between filters, where no timeout applies.
	Long bool
	// Server, if set, counts only the sub-requests to that kind of storage server.
	Server daemon.Kind
	// Method, if set, counts only the sub-requests with that method.
	Method string
	// Object, if set, counts only the sub-requests for objects with that name.
	Object string
	// Machine, if set, is that of the replica. Otherwise the fault hits those that the sub-request reaches first.
	Machine string
	// Spared, if set, is a machine that the fault does not hit.
	Spared string
}

// counts reports whether a sub-request counts towards the index of the fault, which may be nil.
func (f *Fault) counts(req *web.Request) bool {
	switch {
	case f == nil:
		return true
	case f.Method != "" && req.Method != f.Method, f.Object != "" && !strings.HasSuffix(req.Path, "/"+f.Object):
		return false
	case f.Effect == Truncate || f.Effect == Stall: // no other response has a body
		return req.Method == http.MethodGet
	case f.Effect == FailLate || f.Effect == SpareLate:
		return req.Method == http.MethodPut
	case f.Effect == NoCommit || f.AtCommit:
		return req.Header.Get("X-Backend-Obj-Multiphase-Commit") != ""
	}
	return !f.Writes || req.Method != http.MethodGet && req.Method != http.MethodHead
}

// Harmless reports whether the fault alone leaves a request a quorum.
func (f Fault) Harmless() bool {
	return f.Effect == Hold || f.Effect == Observe || f.Replicas == 1 && f.Effect != FailAll
}

func (f Fault) String() string {
	where := map[int]string{0: "between filters", 1: "on one replica", All: "on all replicas"}[f.Replicas]
	if where == "" {
		where = fmt.Sprintf("on %d replicas", f.Replicas)
	}
	if f.Machine != "" {
		where = "on " + f.Machine
	} else if f.Spared != "" {
		where += " other than " + f.Spared
	}
	what := map[bool]string{false: "sub-request", true: "writing sub-request"}[f.Writes]
	if what = cmp.Or(f.Method, what); f.AtCommit {
		what = "the commit of erasure-coded write"
	} else if f.Server != "" {
		what = string(f.Server) + " " + what
	}
	if f.Object != "" {
		where = fmt.Sprintf("for %q %s", f.Object, where)
	}
	if f.AtDisk > 0 {
		where += fmt.Sprintf(", at its disk operation %d,", f.AtDisk)
	}
	return fmt.Sprintf("%s %d %s %s", what, f.Index, where, f.Effect) + map[bool]string{true: " for long"}[f.Long] +
		map[bool]string{true: ", and so do all container updates"}[f.Unlisted]
}

// Injector applies faults to the daemons that it is installed in. The zero value has no traps.
type Injector struct {
	// Kill kills the proxy on a machine. It must not block.
	Kill func(machine string)
	// Serving, if set, is called with each request that reaches a storage server. The function that
	// it returns is called with the response, before a fault changes that.
	Serving func(machine string, kind daemon.Kind, req *web.Request) func(*web.Response)
	// IsReadFirst, if set, selects the replica that misses a write when a fault lets one miss it. Otherwise
	// it is the first that the write reaches.
	IsReadFirst func(machine string, kind daemon.Kind, req *web.Request) bool
	// StallDisk stalls the n-th disk operation of a server on the item of a request until resume is called.
	StallDisk func(machine string, kind daemon.Kind, req *web.Request, n int) (stalled <-chan struct{}, resume func())

	mu     sync.Mutex
	traps  map[string]*Trap // by tag
	noises []*Noise
}

// Trap counts the sub-requests of one client's request, and applies a fault to one of them.
type Trap struct {
	// Observer must be set for the effects Observe and FailObserved, before the request is sent.
	Observer func()

	fault    *Fault
	fired    chan struct{}
	fire     func() // closes fired
	released chan struct{}

	mu       sync.Mutex
	target   string   // the sub-request that the fault has hit
	missing  []string // the machines that the effect Miss has hit
	spared   string   // the machine that the effect SpareFound has not
	seen     []*web.Request
	fanOuts  []string       // in order of their first arrival
	arrivals map[string]int // by fan-out, and by machine and request
}

// Set sets a trap for a tag, replacing an earlier one. A trap without a fault only counts.
func (in *Injector) Set(tag string, f *Fault) *Trap {
	t := &Trap{fault: f, fired: make(chan struct{}), released: make(chan struct{}), arrivals: map[string]int{}}
	t.fire = sync.OnceFunc(func() { close(t.fired) })
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.traps == nil {
		in.traps = map[string]*Trap{}
	}
	in.traps[tag] = t
	return t
}

// Clear removes the trap for a tag. Queued container updates keep their transaction ID, and would go on meeting it.
func (in *Injector) Clear(tag string) {
	in.mu.Lock()
	defer in.mu.Unlock()
	delete(in.traps, tag)
}

func (in *Injector) trap(txn string) *Trap {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.traps[Tag(txn)]
}

// Tag returns the tag in a transaction ID.
func Tag(txn string) string { return txn[strings.LastIndex(txn, "-")+1:] }

// Fired returns a channel that is closed when the fault has hit a sub-request.
func (t *Trap) Fired() <-chan struct{} { return t.fired }

// Release lets a sub-request that is held up continue. It must be called at most once.
func (t *Trap) Release() { close(t.released) }

// Target describes the sub-request that the fault has hit, or returns "".
func (t *Trap) Target() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.target
}

// Counts returns the number of sub-requests so far between filters and to storage servers.
func (t *Trap) Counts() (filters, servers int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.seen), len(t.fanOuts)
}

// hitLocked reports whether the fault applies to the sub-request with an index.
func (t *Trap) hitLocked(index int, target string) bool {
	repeats := (t.fault.Effect == FailAgain || t.fault.Effect == SpareFound) && target == t.target
	hit := index == t.fault.Index || index > t.fault.Index && (t.fault.Effect == FailAll || t.fault.Effect == Observe || repeats)
	if hit && t.target == "" {
		if t.target = target; !t.fault.AtCommit && t.fault.AtDisk == 0 {
			t.fire()
		}
	}
	return hit
}

// authProbe is the method of a request with which s3api asks the auth filter for the user. It
// reaches no server, and cannot fail.
const authProbe = "TEST"

// betweenFilters counts a request unless it has passed an outer filter already.
func (t *Trap) betweenFilters(req *web.Request) (hit bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if slices.Contains(t.seen, req) || req.Method == authProbe || !t.fault.counts(req) {
		return false
	}
	t.seen = append(t.seen, req)
	return t.fault != nil && t.fault.Replicas == 0 && t.hitLocked(len(t.seen)-1, req.Method+" "+req.Path)
}

// atServer counts a request. The n-th time that each machine gets a request is one fan-out.
func (t *Trap) atServer(in *Injector, machine string, kind daemon.Kind, req *web.Request) (hit bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.fault.counts(req) || t.fault != nil && (t.fault.Server != "" && t.fault.Server != kind || t.fault.Spared != "" && t.fault.Spared == machine) {
		return false
	}
	names := strings.SplitN(req.Path, "/", 4) // after the device and the partition
	target := fmt.Sprintf("%s %s /%s", kind, req.Method, names[len(names)-1])
	t.arrivals[machine+target]++
	fanOut := fmt.Sprint(t.arrivals[machine+target], target)
	if t.arrivals[fanOut]++; t.arrivals[fanOut] == 1 {
		t.fanOuts = append(t.fanOuts, fanOut)
	}
	if t.target != "" && t.fault.Unlisted && kind == daemon.ContainerServer {
		return true
	}
	if len(t.missing) > 0 && len(t.missing) >= t.fault.Replicas || slices.Contains(t.missing, machine) {
		return slices.Contains(t.missing, machine)
	}
	if t.fault != nil && (t.fault.Effect == Spare || t.fault.Effect == SpareLate) && t.fault.Spared == "" && t.arrivals[fanOut] == 1 {
		return false
	}
	selected := t.fault != nil && t.arrivals[fanOut] <= t.fault.Replicas
	if t.fault != nil && t.fault.Machine != "" {
		selected = machine == t.fault.Machine
	} else if in.IsReadFirst != nil && t.fault != nil && t.fault.Replicas == 1 && (t.fault.Effect == Miss || t.fault.Effect == FailLate) {
		selected = in.IsReadFirst(machine, kind, req)
	}
	hit = selected && t.hitLocked(slices.Index(t.fanOuts, fanOut), target)
	if hit && t.fault.Effect == Miss {
		t.missing = append(t.missing, machine)
	}
	return hit
}

// Install makes the daemons of a group subject to the traps.
func (in *Injector) Install(g *daemon.Group) {
	g.Front = func(h *host.Host, kind daemon.Kind, next web.Handler) web.Handler {
		if kind == daemon.ProxyServer {
			return next
		}
		next = in.observe(h.Name, kind, next)
		return web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
			t := in.trap(req.Header.Get("X-Trans-Id"))
			if t != nil && t.atServer(in, h.Name, kind, req) {
				if t.fault.AtDisk > 0 {
					defer t.holdAtDisk(in.StallDisk(h.Name, kind, req, t.fault.AtDisk))()
					return next.Serve(ctx, req)
				}
				return t.apply(ctx, h.Name, req, next)
			}
			if effect := in.disturbs(t == nil, h.Name, kind, req); effect != "" {
				return (&Trap{fault: &Fault{Effect: effect}}).apply(ctx, h.Name, req, next)
			}
			return next.Serve(ctx, req)
		})
	}
	g.Between = func(h *host.Host, kind daemon.Kind, next web.Handler) web.Handler {
		if kind != daemon.ProxyServer {
			return next
		}
		return web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
			t := in.trap(req.Meta.TxnID)
			if t == nil || !t.betweenFilters(req) {
				return next.Serve(ctx, req)
			}
			if t.fault.Effect == Kill {
				in.Kill(h.Name)
			}
			return t.apply(ctx, h.Name, req, next)
		})
	}
}

func (in *Injector) observe(machine string, kind daemon.Kind, next web.Handler) web.Handler {
	if in.Serving == nil {
		return next
	}
	return web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
		served := in.Serving(machine, kind, req)
		resp := next.Serve(ctx, req)
		served(resp)
		return resp
	})
}

// maxSilence exceeds the time for which a sender waits for a response.
const maxSilence = 8 * time.Second

func (t *Trap) apply(ctx context.Context, machine string, req *web.Request, next web.Handler) *web.Response {
	switch t.fault.Effect {
	case Hold:
		if t.fault.AtCommit {
			req.Phases = heldCommit{req.Phases, t}
		} else {
			t.wait()
		}
		return next.Serve(ctx, req)
	case Observe:
		defer t.Observer()
		return next.Serve(ctx, req)
	case Truncate, Stall:
		resp := next.Serve(ctx, req)
		if req.Method == http.MethodGet && resp.OK() && resp.ContentLength > 1 {
			resp.Body = truncated{io.MultiReader(io.LimitReader(resp.Body, resp.ContentLength/2), breakOff{t}), resp.Body}
		}
		return resp
	case NoCommit:
		req.Phases = uncommitted{req.Phases}
		return next.Serve(ctx, req)
	case Unmounted:
		return web.NewResponse(http.StatusInsufficientStorage)
	case NotFound:
		return web.NewResponse(http.StatusNotFound)
	case SpareFound:
		resp := next.Serve(ctx, req)
		if !resp.OK() || t.spares(machine) {
			return resp
		}
		resp.Discard()
	case Empty:
		return web.NewResponse(http.StatusNoContent)
	case FailLate, SpareLate:
		req.Body = discarded{req.Body}
		next.Serve(ctx, req).Discard()
		if time.Now().Unix()%2 == 0 { // the failures of half of the requests come after the other nodes have stored the body
			_ = host.Sleep(ctx, 100*time.Millisecond)
		}
	case FailAfter:
		next.Serve(ctx, req).Discard()
	case FailObserved:
		next.Serve(ctx, req).Discard()
		t.Observer()
	case Lose:
		next.Serve(ctx, req).Discard()
		_ = host.Sleep(ctx, maxSilence) // it ends early when the sender gives up
	}
	return web.NewResponse(http.StatusServiceUnavailable)
}

// spares reports whether a machine is the first for which it is called.
func (t *Trap) spares(machine string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.spared = cmp.Or(t.spared, machine)
	return t.spared == machine
}

var errTruncated = errors.New("the body was truncated by an injected fault")

type truncated struct {
	io.Reader
	io.Closer
}

// discarded receives a body, and then fails to deliver it.
type discarded struct{ web.Reader }

func (d discarded) Read([]byte) (int, error) {
	_, _ = io.Copy(io.Discard, d.Reader) // it fails either way
	return 0, errTruncated
}

// uncommitted breaks off a request after its first phase.
type uncommitted struct{ web.Phases }

func (u uncommitted) Next(h http.Header) (web.Reader, error) {
	_, err := u.Phases.Next(h)
	return iotest.ErrReader(errTruncated), err
}

// heldCommit delays the second phase of a request.
type heldCommit struct {
	web.Phases
	trap *Trap
}

func (c heldCommit) Next(h http.Header) (web.Reader, error) {
	body, err := c.Phases.Next(h)
	c.trap.fire()
	c.trap.wait()
	return body, err
}

// holdAtDisk resumes a stalled disk operation when the trap is released. The server must call served when it responds.
func (t *Trap) holdAtDisk(stalled <-chan struct{}, resume func()) (served func()) {
	done := make(chan struct{})
	go func() {
		defer resume()
		select {
		case <-stalled:
			t.fire()
			t.wait()
		case <-done:
		}
	}()
	return func() { close(done) }
}

func (t *Trap) wait() {
	limit := MaxHold
	if t.fault.Long {
		limit = LongHold
	} else if t.fault.AtDisk > 0 {
		limit = DiskHold
	}
	select {
	case <-t.released:
	case <-time.After(limit):
	}
}

// breakOff is the missing rest of a body.
type breakOff struct{ trap *Trap }

func (b breakOff) Read([]byte) (int, error) {
	if b.trap.fault.Effect == Stall {
		b.trap.wait()
	}
	return 0, errTruncated
}
