package real

import (
	"context"
	"io"
	"net"
	"net/netip"

	"apus/impl/host"
)

// Net implements host.Net with the operating system's TCP, using TCP_NODELAY and keepalive
// probes, and UDP for datagrams.
type Net struct {
	dialer   *net.Dialer
	listener *net.ListenConfig
	pipes    idlePipes         // for Splice
	registry *listenerRegistry // nil disables in-process connections
	keeper   Keeper            // nil: sockets close with the process
	private  netip.Addr        // see Machine.Private
}

var (
	_ host.Net       = (*Net)(nil)
	_ host.Datagrams = (*Net)(nil)
	_ host.Resolver  = (*Net)(nil)

	_ host.OptionListener = (*Net)(nil)
	_ host.AddressLister  = (*Net)(nil)
	_ host.LocalDialer    = (*Net)(nil)
)

// NewNet returns a Net.
func NewNet() *Net { return newNet(nil, nil) }

func newNet(e *listenerRegistry, k Keeper) *Net {
	n := &Net{dialer: &net.Dialer{}, listener: &net.ListenConfig{}, pipes: newIdlePipes(), registry: e, keeper: k}
	// Multipath TCP has no benefit between storage nodes and slows down sendfile and socket
	// options.
	n.dialer.SetMultipathTCP(false)
	n.listener.SetMultipathTCP(false)
	return n
}

// Dial implements host.Net.
func (n *Net) Dial(ctx context.Context, addr string) (net.Conn, error) {
	if to, ok := n.privateAddr(addr); ok {
		return n.registry.dialPrivate(ctx, to)
	}
	if n.registry != nil {
		if l, to := n.registry.find(addr); l != nil {
			return l.dial(ctx, to, false)
		}
	}
	return n.dialer.DialContext(ctx, "tcp", addr)
}

// DialLocal implements host.LocalDialer.
func (n *Net) DialLocal(ctx context.Context, addr string) (net.Conn, error) {
	if n.registry != nil {
		if l, to := n.registry.find(addr); l != nil {
			return l.dial(ctx, to, true)
		}
	}
	return nil, host.ErrNotLocal
}

// DialedLocally implements host.LocalDialer.
func (n *Net) DialedLocally(c net.Conn) bool {
	inner, ok := c.(*inprocConn)
	return ok && inner.dialedLocally
}

// LookupHost implements host.Resolver.
func (n *Net) LookupHost(ctx context.Context, name string) ([]string, error) {
	return n.dialer.Resolver.LookupHost(ctx, name)
}

// Datagrams implements host.Datagrams. A name is resolved once, here.
func (n *Net) Datagrams(addr string) (io.WriteCloser, error) {
	return n.dialer.DialContext(context.Background(), "udp", addr)
}

// Addresses lists the IP addresses of this machine, including loopback.
func (n *Net) Addresses() ([]string, error) {
	all, err := net.InterfaceAddrs()
	if err != nil {
		return nil, err
	}
	var out []string
	for _, a := range all {
		if ip, ok := a.(*net.IPNet); ok {
			out = append(out, ip.IP.String())
		}
	}
	return out, nil
}
