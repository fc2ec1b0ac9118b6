// Package replication gives the general simulation a second cluster to replicate buckets to, and checks that against the clients' history.
//
// # Violations
//
//   - replication/early: The destination lacks a version that the source still has, although the progress says that everything before
//     its acknowledgement is complete, or its status is COMPLETED.
//   - replication/differs: After the repair, the backlog does not drain, or a selected version is missing at the destination, out of order,
//     or has another content, metadata, tags or legal hold. Or the destination has a key outside the rule.
//   - replication/diverged: Two sites that replicate to each other differ in the tags, the retention or the legal hold of a version.
//   - replication/lost: They agree on tags that neither has written last, or have lost a retention or a legal hold that no client has
//     knowingly released.
//   - replication/deleted: A version has disappeared from the destination, or that has a delete marker which the source never had.
//
// # What is not checked
//
//   - Buckets with suspended versioning, large objects of the Swift API or symlinks get no rule. A bucket has one rule without tags,
//     which never changes. No run fails over.
//   - Only one bucket is replicated both ways (two_way.go). Its clients shorten no retention, and meet no faults of the first site's nodes.
//   - No lifecycle pass meets a version that is pending.
//   - In other buckets, retentions are not compared, nor the metadata of a key that has had a Swift POST.
//   - In a destination with its own IDs, only a key's newest delete marker is compared.
//   - In an eventual policy, a write that was not acknowledged need not be replicated.
package replication

import (
	"bytes"
	"context"
	"errors"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"apus/faults/plan"
	"apus/impl/host"
	"apus/impl/tools/layout"
	"apus/sim/cluster"
	"apus/sim/driver"
	"apus/sim/engine"
)

// Fault is how the second site or the link to it fails. The zero value is none.
type Fault string

// The faults. The last three last for some seconds, and begin during one write in three.
const (
	Unavailable    Fault = "responds with 503"
	FailsWrites    Fault = "responds to some writes with 503"
	Hangs          Fault = "never responds"
	LosesResponses Fault = "loses the responses to some writes"
	DelaysWrites   Fault = "gets some writes after their connections have broken"
	Refuses        Fault = "refuses connections"
	Cut            Fault = "is cut off"
	Killed         Fault = "is killed during writes"
	LosesPower     Fault = "loses power during writes"
	Pauses         Fault = "pauses during writes"
)

// Faults returns all faults.
func Faults() []Fault {
	return []Fault{Unavailable, FailsWrites, Hangs, LosesResponses, DelaysWrites, Refuses, Cut, Killed, LosesPower, Pauses}
}

// Site is a single node whose only daemons are the updaters, behind a gateway that injects the faults of the link.
type Site struct {
	// Endpoint bypasses the gateway, whose address is Addr.
	Endpoint *driver.Endpoint
	Addr     string

	// first is the other site. returnGateway passes this site's requests on to it, and listens at returnAddr.
	first         *driver.Endpoint
	returnGateway *http.Server
	returnAddr    string
	returnIsDown  atomic.Bool

	cluster  *cluster.Cluster
	gateway  *http.Server
	requests sync.WaitGroup // that the gateway serves
	reopen   func(context.Context) error

	mu    sync.Mutex // guards the rest
	rng   *rand.Rand
	fault Fault
	down  bool
	err   error
}

// StartSite starts the second site beside a cluster, whose clients use first. It has their clock.
func StartSite(ctx context.Context, w *engine.World, beside *cluster.Cluster, first *driver.Endpoint) (_ *Site, err error) {
	s, clock := &Site{first: first, rng: w.Stream("second site")}, beside.Host(0).Clock
	s.cluster, err = cluster.New(w, cluster.Config{
		Beside: beside, Nodes: 1, Replicas: 1, Clients: 2, UpdaterInterval: 15 * time.Second,
		Clocks: func(string, host.Clock) host.Clock { return clock },
		Tune: func(l *layout.Cluster) {
			layout.AllInOne{Nodes: 1, Strong: true}.Configure(l)
			l.Policies = append(l.Policies, layout.Policy{Name: "silver", Replicas: 1})
			l.Default, l.PartPower, l.Daemons = []string{"log_level = WARNING"}, 1, nil
			l.IAMSecret = l.FernetKey
		},
	})
	if err != nil {
		return nil, err
	}
	dial := func(ctx context.Context, _, addr string) (net.Conn, error) {
		return s.cluster.Client(1).Dial(ctx, addr)
	}
	s.Endpoint = &driver.Endpoint{Proxies: s.cluster.ProxyAddrs(), Now: clock.Now, Client: &http.Client{
		Timeout: time.Minute, Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true, DisableCompression: true},
	}}
	ln, err := s.cluster.Client(0).Listen(":9000")
	if err != nil {
		return nil, err
	}
	s.Addr, s.gateway = ln.Addr().String(), &http.Server{Handler: s}
	go func() { _ = s.gateway.Serve(ln) }() // Close ends it
	back, err := s.cluster.Client(1).Listen(":9001")
	if err != nil {
		return nil, err
	}
	s.returnAddr, s.returnGateway = back.Addr().String(), &http.Server{Handler: http.HandlerFunc(s.serveReturn)}
	go func() { _ = s.returnGateway.Serve(back) }() // likewise
	return s, s.cluster.Start(ctx)
}

// SetReturnLink decides whether the second site's requests reach the first, or get 503.
func (s *Site) SetReturnLink(works bool) { s.returnIsDown.Store(!works) }

func (s *Site) serveReturn(w http.ResponseWriter, r *http.Request) {
	s.requests.Add(1)
	defer s.requests.Done()
	out := redirected(r, s.first)
	if s.returnIsDown.Load() {
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	resp, body, err := forward(out, s.first)
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	respond(w, resp, body)
}

// redirected reads a request to a gateway, and returns the same for a site.
func redirected(r *http.Request, to *driver.Endpoint) *http.Request {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	out := r.Clone(context.WithoutCancel(r.Context()))
	out.Header.Del("Expect")
	out.RequestURI, out.URL.Scheme, out.URL.Host, out.Body = "", "http", to.Proxies[0], http.NoBody
	if len(body) > 0 {
		out.Body = io.NopCloser(bytes.NewReader(body))
	}
	return out
}

func respond(w http.ResponseWriter, resp *http.Response, body []byte) {
	maps.Copy(w.Header(), resp.Header)
	w.WriteHeader(resp.StatusCode)
	_, _ = w.Write(body) // the source repeats the request
}

// Set replaces the fault. Requests that hang already go on doing so.
func (s *Site) Set(ctx context.Context, f Fault) (err error) {
	s.mu.Lock()
	s.fault = f
	s.mu.Unlock()
	if s.reopen != nil {
		err, s.reopen = s.reopen(ctx), nil
	}
	if kind := map[Fault]string{Refuses: "net-refuse", Cut: "net-blackhole"}[f]; kind != "" && err == nil {
		s.reopen, err = s.cluster.Apply(ctx, plan.Event{Kind: kind, Target: s.cluster.ClientName(0)})
	}
	return err
}

// Close stops the gateway, and returns the cluster for its shutdown.
func (s *Site) Close() (*cluster.Cluster, error) {
	err := errors.Join(s.gateway.Close(), s.returnGateway.Close())
	s.requests.Wait()
	return s.cluster, errors.Join(err, s.err)
}

// draw returns the fault that a request meets, and a number for its timing.
func (s *Site) draw(r *http.Request) (Fault, time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n, reads := time.Duration(s.rng.IntN(30)), r.Method == http.MethodGet || r.Method == http.MethodHead
	switch s.fault {
	case Unavailable, Hangs:
	case Killed, LosesPower, Pauses:
		if reads || s.down || s.rng.IntN(3) > 0 {
			return "", 0
		}
		s.down = true
	default:
		if reads || s.rng.IntN(3) == 0 {
			return "", 0
		}
	}
	return s.fault, n
}

// ServeHTTP implements http.Handler for the gateway.
func (s *Site) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.requests.Add(1)
	defer s.requests.Done()
	out := redirected(r, s.Endpoint)
	fault, n := s.draw(r)
	switch fault {
	case Unavailable, FailsWrites:
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	case Hangs:
		_ = host.Sleep(r.Context(), time.Minute) // a proxy that has lost power never gives up
		panic(http.ErrAbortHandler)
	case DelaysWrites:
		s.requests.Go(func() { time.Sleep(n * time.Second / 5); _, _, _ = forward(out, s.Endpoint) }) // nobody waits for the response
		panic(http.ErrAbortHandler)
	case Killed, LosesPower, Pauses:
		s.requests.Go(func() { time.Sleep(n * 100 * time.Microsecond); s.stopFor(out.Context(), fault, (1+n)*time.Second/2) })
	}
	resp, body, err := forward(out, s.Endpoint)
	if err != nil || fault == LosesResponses {
		panic(http.ErrAbortHandler)
	}
	respond(w, resp, body)
}

func forward(req *http.Request, to *driver.Endpoint) (*http.Response, []byte, error) {
	resp, err := to.Client.Do(req)
	if err != nil {
		return nil, nil, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	return resp, body, err
}

// stopFor stops the node and the proxy for some time.
func (s *Site) stopFor(ctx context.Context, f Fault, d time.Duration) {
	kind := map[Fault]string{Killed: "kill", LosesPower: "power-cut", Pauses: "pause"}[f]
	startNode, errNode := s.cluster.Apply(ctx, plan.Event{Kind: kind, Target: "far-node1", For: d})
	startProxy, errProxy := s.cluster.Apply(ctx, plan.Event{Kind: kind, Target: "far-proxy1", For: d})
	err := errors.Join(errNode, errProxy)
	if time.Sleep(d); err == nil {
		err = errors.Join(startNode(ctx), startProxy(ctx), s.cluster.AwaitReady(ctx, time.Minute))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.down, s.err = false, errors.Join(s.err, err)
}
