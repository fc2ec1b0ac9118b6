// Package service accepts the connections of a simulated outside service, and injects the
// faults that all such services share.
package service

import (
	"context"
	"net"
	"slices"
	"sync"
	"time"

	"apus/impl/host"
)

// Handler serves one connection. ctx ends and c is closed when the service stops or goes down.
type Handler func(ctx context.Context, c net.Conn)

// Server runs a Handler for each connection.
type Server struct {
	net    host.Net
	addr   string
	handle Handler
	ready  chan struct{}
	mu     struct {
		sync.Mutex
		conns         []*conn
		down, failing bool
		delay         time.Duration
	}
}

type conn struct{ cancel context.CancelFunc }

// New returns a server that will listen on addr.
func New(n host.Net, addr string, handle Handler) *Server {
	return &Server{net: n, addr: addr, handle: handle, ready: make(chan struct{})}
}

// Ready returns a channel that is closed once the server is listening.
func (s *Server) Ready() <-chan struct{} { return s.ready }

// Run serves connections until ctx is done.
func (s *Server) Run(ctx context.Context) error {
	l, err := s.net.Listen(s.addr)
	if err != nil {
		return err
	}
	close(s.ready)
	var serving sync.WaitGroup
	defer serving.Wait()
	running, stop := context.WithCancel(ctx)
	defer stop() // also when Accept fails
	context.AfterFunc(running, func() { _ = l.Close() })
	for {
		c, err := l.Accept()
		if ctx.Err() != nil && err != nil {
			return nil
		}
		if err != nil {
			return err
		}
		serving.Go(func() { s.serve(running, c) })
	}
}

// Start runs the server in the background. It returns once the server is listening; stop ends
// the server and waits for it.
func (s *Server) Start() (stop func(), err error) {
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- s.Run(ctx) }()
	select {
	case <-s.ready:
		return func() { cancel(); <-ended }, nil
	case err := <-ended:
		cancel()
		return nil, err
	}
}

func (s *Server) serve(ctx context.Context, c net.Conn) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	hangUp := sync.OnceFunc(func() { _ = c.Close() })
	defer hangUp()
	defer context.AfterFunc(ctx, hangUp)()
	own := &conn{cancel}
	s.mu.Lock()
	down := s.mu.down
	s.mu.conns = append(s.mu.conns, own)
	s.mu.Unlock()
	if !down {
		s.handle(ctx, c)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.conns = slices.DeleteFunc(s.mu.conns, func(other *conn) bool { return other == own })
}

// Connections returns the number of open connections.
func (s *Server) Connections() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.mu.conns)
}

// SetDown closes all connections, and new ones at once, until it is called with false. The
// service keeps its data.
func (s *Server) SetDown(down bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.down = down
	if down {
		for _, c := range s.mu.conns {
			c.cancel()
		}
	}
}

// SetDelay makes the service wait before it handles a request.
func (s *Server) SetDelay(d time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.delay = d
}

// SetFailing makes the service respond to requests with its protocol's internal error.
func (s *Server) SetFailing(failing bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.failing = failing
}

// Admit is called by a Handler before each request. It waits for the delay, and reports whether
// the request may succeed.
func (s *Server) Admit(ctx context.Context) bool {
	s.mu.Lock()
	delay, failing := s.mu.delay, s.mu.failing
	s.mu.Unlock()
	if delay > 0 && host.Sleep(ctx, delay) != nil {
		return false
	}
	return !failing
}
