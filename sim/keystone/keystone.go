// Package keystone is a Keystone server for simulated networks. It implements the part of the v3
// API that Swift's proxies use, with Keystone's default policy. IDs, tokens and secrets depend
// only on the order of calls. Package keystonetest checks it against the real Keystone.
package keystone

import (
	"context"
	"net/http"
	"sync"
	"time"

	"apus/impl/host"
	"apus/impl/web"
)

// Region is the region of the server's own endpoints.
const Region = "RegionOne"

// Keystone's defaults.
const (
	// DefaultTokenLifetime is the lifetime of tokens until SetTokenLifetime is called.
	DefaultTokenLifetime = time.Hour
	allowExpiredWindow   = 48 * time.Hour
)

// Server keeps its users and tokens while it is stopped.
type Server struct {
	net   host.Net
	clock host.Clock
	addr  string
	ready chan struct{}
	mu    struct {
		sync.Mutex
		directory
		fault    Fault
		counts   Counts
		inFlight int
		stop     func() // nil while stopped
	}
}

// Fault makes the server misbehave. The zero value is a healthy server.
type Fault struct {
	// Delay passes between handling a request and responding, so the response can be out of date.
	Delay time.Duration
	// Status, unless zero, is the response to every request.
	Status int
}

// Counts are the numbers of requests received, whatever their outcome.
type Counts struct {
	Total, Logins, Validations, S3Tokens, EC2Secrets int
	// MaxConcurrent is the largest number of requests that were in progress at once.
	MaxConcurrent int
}

// New returns a server that will listen on addr. Its catalog contains only itself.
func New(n host.Net, clock host.Clock, addr string) *Server {
	s := &Server{net: n, clock: clock, addr: addr, ready: make(chan struct{})}
	s.mu.directory = newDirectory()
	s.AddEndpoint("identity", Region, s.URL())
	return s
}

// URL returns the root of the v3 API.
func (s *Server) URL() string { return "http://" + s.addr + "/v3" }

// Start starts listening. It may be called again after Stop.
func (s *Server) Start() error {
	l, err := s.net.Listen(s.addr)
	if err != nil {
		return err
	}
	running, cancel := context.WithCancel(context.Background())
	handler := web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response { return s.serve(ctx, running, req) })
	var serving sync.WaitGroup
	serving.Go(func() {
		_ = web.NewServer(handler, web.ServerConfig{Clock: s.clock, DrainTimeout: time.Millisecond}).Serve(running, l)
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.stop = func() { cancel(); serving.Wait() }
	return nil
}

// Stop closes all connections and refuses new ones.
func (s *Server) Stop() {
	s.mu.Lock()
	stop := s.mu.stop
	s.mu.stop = nil
	s.mu.Unlock()
	if stop != nil {
		stop()
	}
}

// Run calls Start, waits until ctx is done, and calls Stop. It may be called once.
func (s *Server) Run(ctx context.Context) error {
	if err := s.Start(); err != nil {
		return err
	}
	close(s.ready)
	<-ctx.Done()
	s.Stop()
	return nil
}

// Ready returns a channel that is closed once Run is listening.
func (s *Server) Ready() <-chan struct{} { return s.ready }

// SetFault applies f to the requests that arrive from now on.
func (s *Server) SetFault(f Fault) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.fault = f
}

// Counts returns the numbers of requests so far.
func (s *Server) Counts() Counts {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.counts
}

func (s *Server) serve(ctx, running context.Context, req *web.Request) *web.Response {
	body := readBody(req)
	s.mu.Lock()
	s.mu.counts.Total++
	s.mu.inFlight++
	s.mu.counts.MaxConcurrent = max(s.mu.counts.MaxConcurrent, s.mu.inFlight)
	handle, fault := route(req, &s.mu.counts), s.mu.fault
	r := reply{status: fault.Status}
	if fault.Status == 0 {
		r = handle(&call{&s.mu.directory, req, body, s.clock.Now()})
	}
	s.mu.Unlock()

	if fault.Delay > 0 {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(running, cancel)()
		if host.Sleep(ctx, fault.Delay) != nil {
			r = reply{status: http.StatusServiceUnavailable}
		}
	}
	s.mu.Lock()
	s.mu.inFlight--
	s.mu.Unlock()
	return r.response()
}
