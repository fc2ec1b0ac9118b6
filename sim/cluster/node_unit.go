package cluster

import (
	"context"
	"log/slog"
	"net"
	"sync"

	"apus/impl/group"
	"apus/impl/host"
	simnet "apus/sim/net"
)

// nodeProgram is "apus node --follow". It stands in for the manager process of package service: on a reload, a new
// worker takes over the listening sockets, and the old one then finishes its requests.
type nodeProgram struct {
	machine *machine
	host    host.Host
	ready   chan struct{}
	reloads chan struct{}
	running sync.WaitGroup
}

// worker is one group of daemons.
type worker struct {
	finish func()
	exited chan error
}

func newNodeProgram(m *machine, h *host.Host) *nodeProgram {
	p := &nodeProgram{machine: m, host: *h, ready: make(chan struct{}), reloads: make(chan struct{}, 1)}
	p.host.Net = &socketKeeper{Process: h.Net.(*simnet.Process), sockets: map[string]*socket{}}
	return p
}

func (p *nodeProgram) Ready() <-chan struct{} { return p.ready }

// Host implements group.Machine.
func (p *nodeProgram) Host(string, *slog.Logger) *host.Host { return new(p.host) }

func (p *nodeProgram) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer p.running.Wait()
	defer cancel()
	current, err := p.startWorker(ctx)
	if current == nil {
		return err
	}
	close(p.ready)
	for {
		select {
		case err := <-current.exited:
			return err
		case <-p.reloads:
		}
		if next, err := p.startWorker(ctx); next != nil {
			p.machine.cluster.world.Milestone("reload", p.machine.name)
			current.finish()
			current = next
		} else if ctx.Err() == nil {
			p.host.Log.Error("reload failed; the old process keeps running", "error", err)
		}
	}
}

// startWorker returns a worker once that is ready, or nil if it has exited before.
func (p *nodeProgram) startWorker(ctx context.Context) (*worker, error) {
	g := group.New(p.host.Log, p)
	g.Events = p.machine.sink()
	if change := p.machine.cluster.cfg.Group; change != nil {
		change(g.Shared)
	}
	if err := g.Follow(ctx, g.Host(p.machine.name, ""), swiftDir); err != nil || ctx.Err() != nil {
		return nil, err
	}
	if g.Start(ctx); !g.AwaitReady() {
		return nil, g.Wait()
	}
	p.machine.daemons.Store(g)
	whileReady, stop := context.WithCancel(ctx)
	w := &worker{finish: func() { stop(); g.Finish() }, exited: make(chan error, 1)}
	p.running.Go(func() { g.WhileReady(whileReady, p.reload) })
	p.running.Go(func() { w.exited <- g.Wait() })
	return w, nil
}

func (p *nodeProgram) reload() {
	select {
	case p.reloads <- struct{}{}:
	default:
	}
}

// finishBackground ends the daemons other than servers that run in a machine's NodeUnit.
func (m *machine) finishBackground() {
	if g := m.daemons.Load(); g != nil {
		for _, d := range g.Daemons {
			if !d.Kind.IsServer() {
				d.Finish()
			}
		}
	}
}

// socketKeeper lets several workers listen on one address.
type socketKeeper struct {
	*simnet.Process
	mu      sync.Mutex
	sockets map[string]*socket
}

// socket passes each of its connections to one of the listeners that share it.
type socket struct {
	net.Listener
	users    int // guarded by socketKeeper.mu
	accepted chan net.Conn
	closed   chan struct{}
	failed   chan struct{} // closed once err is set
	err      error
}

func (k *socketKeeper) Listen(addr string) (net.Listener, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	s := k.sockets[addr]
	if s == nil {
		ln, err := k.Process.Listen(addr)
		if err != nil {
			return nil, err
		}
		s = &socket{Listener: ln, accepted: make(chan net.Conn), closed: make(chan struct{}), failed: make(chan struct{})}
		k.sockets[addr] = s
		go s.pump()
	}
	s.users++
	l := &sharedListener{socket: s, done: make(chan struct{})}
	l.close = sync.OnceValue(func() error {
		close(l.done)
		return k.release(addr)
	})
	return l, nil
}

func (k *socketKeeper) release(addr string) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	s := k.sockets[addr]
	if s.users--; s.users > 0 {
		return nil
	}
	delete(k.sockets, addr)
	close(s.closed)
	return s.Close()
}

func (s *socket) pump() {
	defer close(s.failed)
	for {
		var conn net.Conn
		if conn, s.err = s.Accept(); s.err != nil {
			return
		}
		select {
		case s.accepted <- conn:
		case <-s.closed:
			_ = conn.Close() // nothing was written
		}
	}
}

// sharedListener is one worker's copy of a socket.
type sharedListener struct {
	*socket
	done  chan struct{}
	close func() error
}

func (l *sharedListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.accepted:
		return conn, nil
	case <-l.failed:
		return nil, l.err
	case <-l.done:
		return nil, net.ErrClosed
	}
}

func (l *sharedListener) Close() error { return l.close() }
