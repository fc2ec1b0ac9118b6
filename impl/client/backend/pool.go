package backend

import (
	"bufio"
	"context"
	"net"
	"sync"
	"time"

	"apus/impl/assert"
	"apus/impl/host"
	"apus/impl/perturb"
)

const (
	readBuffer  = 8 << 10  // fits a head with a small body, or the start of a larger one
	writeBuffer = 20 << 10 // fits a head with a small body; larger buffers are not retained
)

// conn is a connection to a node. One exchange at a time uses it.
type conn struct {
	net.Conn
	addr     string
	br       *bufio.Reader
	out      []byte      // buffer for the next write
	quiet    func() bool // reports that no data is readable; nil if the Net cannot probe
	kill     func()      // closes the connection; for context.AfterFunc
	reused   bool        // an earlier exchange used this connection
	received bool        // a byte of the current response has arrived

	// Used while the connection is idle; guarded by the pool's mutex.
	since        host.Stopwatch
	older, newer *conn
}

func newConn(nc net.Conn, addr string, quiet func() bool) *conn {
	c := &conn{Conn: nc, addr: addr, quiet: quiet}
	c.br = bufio.NewReaderSize(c, readBuffer)
	c.kill = func() { _ = nc.Close() } // interrupts any pending I/O
	return c
}

// Read records that response bytes have arrived.
func (c *conn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 {
		c.received = true
	}
	return n, err
}

// usable reports whether an idle connection can carry another request, as far as is known
// without blocking.
func (c *conn) usable() bool { return c.quiet == nil || c.quiet() }

// readable reports whether the node is known to have sent something.
func (c *conn) readable() bool { return c.quiet != nil && !c.quiet() }

// pool holds idle connections. They are probed when taken; no goroutine reads from them.
type pool struct {
	max int // per address
	ttl time.Duration
	mu  struct {
		sync.Mutex
		idle           map[string][]*conn // by address, oldest first
		oldest, newest *conn              // over all addresses
		timer          *time.Timer
		armed, closed  bool
	}
}

// take returns the most recently used usable connection to addr, or nil.
func (p *pool) take(addr string) *conn {
	for {
		c := p.pop(addr)
		if c == nil || c.usable() && !perturb.BackendConnClosed.Taken() {
			return c
		}
		c.kill()
	}
}

func (p *pool) pop(addr string) *conn {
	p.mu.Lock()
	defer p.mu.Unlock()
	idle := p.mu.idle[addr]
	if len(idle) == 0 {
		return nil
	}
	c := idle[len(idle)-1]
	idle[len(idle)-1] = nil
	p.mu.idle[addr] = idle[:len(idle)-1]
	p.unlinkLocked(c)
	return c
}

// put adds a connection to the pool, or closes it if the pool is full.
func (p *pool) put(c *conn) {
	c.reused = true
	c.since = host.StartStopwatch()
	if !p.push(c) {
		c.kill()
	}
}

func (p *pool) push(c *conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	idle := p.mu.idle[c.addr]
	assert.That(c.newer == nil && c != p.mu.newest, "a connection is in the pool at most once")
	if p.mu.closed || len(idle) >= p.max {
		return false
	}
	if p.mu.idle == nil {
		p.mu.idle = map[string][]*conn{}
	}
	p.mu.idle[c.addr] = append(idle, c)
	c.older = p.mu.newest
	if c.older != nil {
		c.older.newer = c
	} else {
		p.mu.oldest = c
	}
	p.mu.newest = c
	if !p.mu.armed {
		p.armLocked(p.ttl)
	}
	return true
}

func (p *pool) unlinkLocked(c *conn) {
	if c.older != nil {
		c.older.newer = c.newer
	} else {
		p.mu.oldest = c.newer
	}
	if c.newer != nil {
		c.newer.older = c.older
	} else {
		p.mu.newest = c.older
	}
	c.older, c.newer = nil, nil
}

// armLocked sets the pool's single timer, which fires when the oldest connection, or a
// formerly oldest one, expires.
func (p *pool) armLocked(d time.Duration) {
	p.mu.armed = true
	if p.mu.timer == nil {
		p.mu.timer = time.AfterFunc(d, p.sweep)
	} else {
		p.mu.timer.Reset(d)
	}
}

// sweep closes the connections that have been idle for too long.
func (p *pool) sweep() {
	for _, c := range p.expired() {
		c.kill()
	}
}

func (p *pool) expired() (out []*conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.armed = false
	for c := p.mu.oldest; c != nil; c = p.mu.oldest {
		if left := p.ttl - c.since.Elapsed(); left > 0 && !p.mu.closed {
			p.armLocked(left)
			return out
		}
		idle := p.mu.idle[c.addr]
		assert.That(idle[0] == c, "the oldest connection of the pool is the oldest of its address")
		copy(idle, idle[1:])
		idle[len(idle)-1] = nil
		p.mu.idle[c.addr] = idle[:len(idle)-1]
		p.unlinkLocked(c)
		out = append(out, c)
	}
	clear(p.mu.idle) // drop the entries of unused addresses
	return out
}

// close closes the idle connections and stops pooling.
func (p *pool) close() {
	p.mu.Lock()
	p.mu.closed = true
	if p.mu.timer != nil {
		p.mu.timer.Stop()
	}
	p.mu.Unlock()
	p.sweep()
}

// connect returns a pooled connection or dials a new one.
func (c *Client) connect(ctx context.Context, addr string) (*conn, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if cn := c.pool.take(addr); cn != nil {
		return cn, nil
	}
	return c.dial(ctx, addr)
}

func (c *Client) dial(ctx context.Context, addr string) (*conn, error) {
	if err := c.done.Err(); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, c.cfg.ConnTimeout)
	defer cancel()
	defer context.AfterFunc(c.done, cancel)()
	nc, err := c.net.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	var quiet func() bool
	if p, ok := c.net.(host.Prober); ok {
		quiet = p.Probe(nc)
	}
	return newConn(nc, addr, quiet), nil
}
