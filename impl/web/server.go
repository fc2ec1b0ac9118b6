package web

import (
	"cmp"
	"container/list"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"apus/impl/host"
	"apus/impl/web/http1"
)

// Server serves a Handler on listeners. It gives each request a Meta and closes each response
// body exactly once. If a body does not match its declared length, it aborts the connection so
// that the client cannot mistake the body for complete.
type Server struct {
	h        Handler
	cfg      ServerConfig
	lastDate atomic.Pointer[cachedDate]
}

// NewServer returns a Server for h. cfg.Clock is required.
func NewServer(h Handler, cfg ServerConfig) *Server { return &Server{h: h, cfg: cfg.withDefaults()} }

// cachedDate is the formatted Date header for one second.
type cachedDate struct {
	second int64
	text   string
}

// date returns the current value of the Date header.
func (s *Server) date() string {
	now := s.cfg.Clock.Now()
	d := s.lastDate.Load()
	if d == nil || d.second != now.Unix() {
		d = &cachedDate{now.Unix(), FormatDate(now)}
		s.lastDate.Store(d)
	}
	return d.text
}

// Serve accepts connections until ctx is canceled. It then closes idle connections and gives
// running requests DrainTimeout to finish, after which it aborts them and cancels their
// contexts. Serve closes ln and returns when no connection is left. It returns nil after a
// clean drain.
func (s *Server) Serve(ctx context.Context, ln net.Listener) error {
	return s.ServeUntil(ctx, ln, nil)
}

// ServeUntil is like Serve, but shuts down gracefully, without a deadline, when last is
// closed. It stops accepting and lets existing connections end by themselves: the next
// response on each has "Connection: close", and idle ones end after IdleTimeout.
func (s *Server) ServeUntil(ctx context.Context, ln net.Listener, last <-chan struct{}) error {
	r := &serveLoop{
		Server: s, base: context.WithoutCancel(ctx), limits: s.cfg.limits(), connEnded: make(chan struct{}, 1),
		stopped: make(chan struct{}), draining: make(chan struct{}),
	}
	if s.cfg.MaxClients > 0 {
		r.slots = make(chan struct{}, s.cfg.MaxClients)
	}
	served := make(chan error, 1)
	go func() { served <- r.accept(s.listener(ln)) }()
	select {
	case err := <-served:
		close(r.stopped)
		_ = ln.Close()
		r.eachConn((*conn).abort)
		return errors.Join(fmt.Errorf("web.Serve %s: %w", ln.Addr(), err), r.wait(s.cfg.ClientTimeout))
	case <-ctx.Done():
	case <-last:
	}
	close(r.stopped)
	_ = ln.Close()
	<-served
	for r.numConns() > 0 && ctx.Err() == nil {
		select {
		case <-r.connEnded:
		case <-ctx.Done():
		}
	}
	close(r.draining)
	return r.drain()
}

func (s *Server) listener(ln net.Listener) net.Listener {
	hooks := cmp.Or(s.cfg.TLS, new(TLSHooks))
	if hooks.Listener != nil {
		ln = hooks.Listener(ln)
	}
	get := hooks.GetCertificate
	if get == nil && s.cfg.Certificate != nil {
		get = func() *tls.Certificate { return s.cfg.Certificate }
	}
	if get == nil {
		return ln
	}
	return tls.NewListener(ln, &tls.Config{
		MinVersion: tls.VersionTLS12, Time: s.cfg.Clock.Now,
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return get(), nil },
	})
}

// serveLoop is the state of one call to Serve: its connections and shutdown signals.
type serveLoop struct {
	*Server
	base          context.Context // parent of all request contexts; never canceled
	slots         chan struct{}   // semaphore with one slot per connection; nil if unlimited
	limits        http1.Limits
	stopped       chan struct{}  // closed when the server stops accepting
	draining      chan struct{}  // closed when idle connections must close
	connEnded     chan struct{}  // signaled when a connection ends
	sinceEviction host.Stopwatch // since the last eviction pass; used only by accept
	mu            struct {
		sync.Mutex
		conns list.List // of *conn, in arrival order
	}
}

// stopping reports whether connections should close after their next response.
func (r *serveLoop) stopping() bool { return isClosed(r.stopped) }

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// Backoff after a temporary accept error, such as running out of file descriptors.
const (
	minAcceptPause = 5 * time.Millisecond
	maxAcceptPause = time.Second
)

func (r *serveLoop) accept(ln net.Listener) error {
	pause := minAcceptPause
	for {
		r.evictIdle()
		if r.slots != nil {
			select {
			case r.slots <- struct{}{}:
			case <-r.stopped:
				return net.ErrClosed
			}
		}
		nc, err := ln.Accept()
		if err == nil {
			pause = minAcceptPause
			go r.addConn(nc).serve()
			continue
		}
		r.releaseSlot()
		var temporary interface{ Temporary() bool }
		if !errors.As(err, &temporary) || !temporary.Temporary() {
			return err
		}
		r.cfg.Log.Warn("accept failed, retrying", "err", err, "pause", pause)
		select {
		case <-time.After(pause):
		case <-r.stopped:
		}
		pause = min(2*pause, maxAcceptPause)
	}
}

// evictionInterval is the minimum time between eviction passes. An idle connection survives
// for one to two intervals.
const evictionInterval = 2 * time.Second

// evictIdle closes connections that have had no request since its previous pass, once there
// are Crowd or more. This keeps clients that only open connections from using up the file
// descriptors that requests need.
func (r *serveLoop) evictIdle() {
	if r.cfg.Crowd == 0 || r.numConns() < r.cfg.Crowd || r.sinceEviction.Elapsed() < evictionInterval {
		return
	}
	r.sinceEviction = host.StartStopwatch()
	r.eachConn((*conn).evictIfIdle)
}

func (r *serveLoop) releaseSlot() {
	if r.slots != nil {
		<-r.slots
	}
}

func (r *serveLoop) addConn(nc net.Conn) *conn {
	c := newConn(r, nc)
	r.mu.Lock()
	defer r.mu.Unlock()
	c.elem = r.mu.conns.PushBack(c)
	return c
}

func (r *serveLoop) removeConn(c *conn) {
	r.mu.Lock()
	r.mu.conns.Remove(c.elem)
	r.mu.Unlock()
	r.releaseSlot()
	select {
	case r.connEnded <- struct{}{}:
	default:
	}
}

func (r *serveLoop) numConns() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.mu.conns.Len()
}

func (r *serveLoop) eachConn(do func(*conn)) {
	r.mu.Lock()
	conns := make([]*conn, 0, r.mu.conns.Len())
	for e := r.mu.conns.Front(); e != nil; e = e.Next() {
		conns = append(conns, e.Value.(*conn))
	}
	r.mu.Unlock()
	for _, c := range conns {
		do(c)
	}
}

func (r *serveLoop) drain() error {
	grace := min(r.cfg.NewConnGrace, r.cfg.DrainTimeout)
	r.eachConn(func(c *conn) { c.closeIf(stateIdle) })
	if r.wait(grace) == nil {
		return nil
	}
	r.eachConn(func(c *conn) { c.closeIf(stateNew) })
	if r.wait(r.cfg.DrainTimeout-grace) == nil {
		return nil
	}
	r.cfg.Log.Warn("aborting requests that are still running at shutdown", "running", r.numConns(), "after", r.cfg.DrainTimeout)
	r.eachConn((*conn).abort)
	return r.wait(r.cfg.ClientTimeout)
}

// wait returns when no connection is left, or with an error after limit: a request that
// ignores its closed connection and canceled context must not block the exit forever.
func (r *serveLoop) wait(limit time.Duration) error {
	timer := time.NewTimer(limit)
	defer timer.Stop()
	for r.numConns() > 0 {
		select {
		case <-r.connEnded:
		case <-timer.C:
			return fmt.Errorf("HTTP server shutdown: %d requests are still running %v after their connections were closed", r.numConns(), limit)
		}
	}
	return nil
}
