package memcache

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"

	"apus/impl/host"
	"apus/impl/perturb"
)

// conn is a connection to a server. One exchange at a time uses it.
type conn struct {
	net.Conn
	rd       *bufio.Reader
	quiet    func() bool // reports that the server has not closed it; nil if the Net cannot probe
	failures int64       // of its server, when it was dialed
	received bool        // a byte has arrived in the current exchange
}

// Read records that bytes have arrived.
func (cn *conn) Read(p []byte) (int, error) {
	n, err := cn.Conn.Read(p)
	cn.received = cn.received || n > 0
	return n, err
}

// errStale marks a failure that says nothing about the server's present state.
var errStale = errors.New("a pooled connection was closed")

// exchange runs f on a connection to n. If a pooled connection turns out to be closed, as after a restart of
// the server, and f is repeatable, it runs f again on a new one.
func (c *Client) exchange(ctx context.Context, n *node, repeatable bool, f func(*conn) error) error {
	cn, err := acquire(ctx, n.slots, c.cfg.PoolTimeout)
	if err != nil {
		return err
	}
	defer func() { n.slots <- cn }() // a nil connection after a failure
	if cn != nil && (!cn.usable(n) || perturb.MemcacheConnClosed.Taken()) {
		_ = cn.Close()
		cn = nil
	}
	for {
		pooled := cn != nil
		if !pooled {
			if cn, err = c.dial(ctx, n); err != nil {
				return err
			}
		}
		cn.received = false
		if err = cn.SetDeadline(host.Deadline(c.cfg.IOTimeout)); err == nil {
			err = f(cn)
		}
		if err == nil {
			return nil
		}
		stale := pooled && !cn.received && !timedOut(err)
		n.failures.Add(1)
		_ = cn.Close()
		switch cn = nil; {
		case !stale:
			return err
		case !repeatable:
			return fmt.Errorf("%w: %w", errStale, err)
		}
	}
}

// usable reports whether an idle connection to n is likely to work.
func (cn *conn) usable(n *node) bool {
	return cn.failures == n.failures.Load() && (cn.quiet == nil || cn.quiet())
}

func timedOut(err error) bool {
	var ne net.Error
	return errors.As(err, &ne) && ne.Timeout()
}

func (c *Client) dial(ctx context.Context, n *node) (*conn, error) {
	cn := &conn{failures: n.failures.Load()}
	nc, err := c.connect(ctx, n.addr)
	if err != nil {
		return nil, err
	}
	if p, ok := c.net.(host.Prober); ok {
		cn.quiet = p.Probe(nc)
	}
	if c.cfg.TLS != nil {
		server, _, _ := net.SplitHostPort(n.addr) // withPort guarantees host:port
		if nc, err = c.secure(ctx, nc, server); err != nil {
			return nil, err
		}
	}
	cn.Conn, cn.rd = nc, bufio.NewReader(cn)
	return cn, nil
}

func (c *Client) connect(ctx context.Context, addr string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, c.cfg.ConnectTimeout)
	defer cancel()
	return c.net.Dial(ctx, addr)
}
