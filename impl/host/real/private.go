package real

import (
	"context"
	"net"
	"net/netip"

	"apus/impl/host"
)

// privateAddr parses addr and reports whether it is a port of Machine.Private.
func (n *Net) privateAddr(addr string) (netip.AddrPort, bool) {
	at, err := netip.ParseAddrPort(addr)
	return at, err == nil && at.Addr() == n.private
}

func (e *listenerRegistry) listenPrivate(at netip.AddrPort) (net.Listener, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.listeners[at] != nil {
		return nil, host.ErrAddrInUse
	}
	return privateListener{e.addLocked(at, nil)}, nil
}

func (e *listenerRegistry) dialPrivate(ctx context.Context, to netip.AddrPort) (net.Conn, error) {
	e.mu.Lock()
	l := e.listeners[to]
	e.mu.Unlock()
	if l == nil {
		return nil, connectionRefused(to)
	}
	return l.dial(ctx, to, false)
}

// privateListener accepts only in-process connections.
type privateListener struct{ queue *inprocListener }

// Accept implements net.Listener.
func (l privateListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.queue.pending:
		return c, nil
	case <-l.queue.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (l privateListener) Close() error {
	l.queue.unregister()
	return nil
}

// Addr implements net.Listener.
func (l privateListener) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.queue.addrPort) }
