package real

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"syscall"
	"time"

	"apus/impl/host"
)

// Keeper keeps listening sockets open beyond the life of a process, so that its successor can
// take them over without refusing any connection.
type Keeper interface {
	// Inherited returns the socket that an earlier process left for addr, or nil. The caller
	// owns it.
	Inherited(addr string) *os.File
	// Keep is called for each new listening socket, and Drop when it is closed.
	Keep(addr string, socket syscall.Conn)
	Drop(addr string)
}

// Listen implements host.Net.
func (n *Net) Listen(addr string) (net.Listener, error) {
	return n.ListenOptions(addr, host.ListenOptions{})
}

// ListenOptions implements host.OptionListener.
func (n *Net) ListenOptions(addr string, o host.ListenOptions) (net.Listener, error) {
	if at, ok := n.privateAddr(addr); ok {
		return n.registry.listenPrivate(at)
	}
	l, err := n.open(addr, o)
	if err != nil {
		return nil, err
	}
	if o.Backlog > 0 {
		if err := setBacklog(l.TCPListener, o.Backlog); err != nil {
			_ = l.TCPListener.Close()
			return nil, err
		}
	}
	if n.keeper != nil {
		l.keeper = n.keeper
		n.keeper.Keep(addr, l.TCPListener)
	}
	if n.registry != nil {
		return n.registry.register(l), nil
	}
	return l, nil
}

// wsaAddrInUse is EADDRINUSE on Windows.
const wsaAddrInUse = syscall.Errno(10048)

// open takes over an inherited socket or creates a new one.
func (n *Net) open(addr string, o host.ListenOptions) (*listener, error) {
	if n.keeper != nil {
		if f := n.keeper.Inherited(addr); f != nil {
			defer f.Close()
			l, err := net.FileListener(f)
			if err != nil {
				return nil, err
			}
			return &listener{TCPListener: l.(*net.TCPListener), addr: addr, idle: o.KeepIdle}, nil
		}
	}
	cfg := *n.listener
	if o.KeepIdle > 0 {
		cfg.KeepAliveConfig = net.KeepAliveConfig{Enable: true, Idle: o.KeepIdle}
	}
	l, err := cfg.Listen(context.Background(), "tcp", addr)
	if errors.Is(err, syscall.EADDRINUSE) || errors.Is(err, wsaAddrInUse) {
		err = fmt.Errorf("%w: %w", host.ErrAddrInUse, err)
	}
	if err != nil {
		return nil, err
	}
	return &listener{TCPListener: l.(*net.TCPListener), addr: addr}, nil
}

// listener is a listening socket, possibly inherited from another process.
type listener struct {
	*net.TCPListener
	addr   string
	idle   time.Duration // keepalive idle time to set on each connection; 0 leaves it to package net
	keeper Keeper
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	c, err := l.AcceptTCP()
	if err != nil {
		return nil, err
	}
	if l.idle > 0 {
		_ = c.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true, Idle: l.idle}) // a dead connection reports its error on the first read
	}
	limitUnsent(c)
	return c, nil
}

// Close implements net.Listener.
func (l *listener) Close() error {
	if l.keeper != nil {
		l.keeper.Drop(l.addr)
	}
	return l.TCPListener.Close()
}
