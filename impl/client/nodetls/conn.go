package nodetls

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"apus/impl/host"
)

// Net returns a network on which all connections that leave the process use TLS.
func (id *Identity) Net() host.Net { return secureNet{id} }

type secureNet struct{ id *Identity }

var _ host.Prober = secureNet{}

// Dial leaves the handshake to the first write. A node that hangs or is busy then meets the same timeout as without TLS.
func (n secureNet) Dial(ctx context.Context, addr string) (net.Conn, error) {
	if n.id.local != nil && n.id.isMember() {
		if c, err := n.id.local.DialLocal(ctx, addr); !errors.Is(err, host.ErrNotLocal) {
			return c, err
		}
	}
	raw, err := n.id.host.Net.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	below := &batcher{Conn: raw}
	return &conn{Conn: tls.Client(below, n.id.client), below: below, id: n.id}, nil
}

func (n secureNet) Listen(addr string) (net.Listener, error) {
	ln, err := n.id.host.Net.Listen(addr)
	if err != nil {
		return nil, err
	}
	return n.id.Listener(ln, false), nil
}

func (n secureNet) Probe(c net.Conn) (quiet func() bool) {
	p, ok := n.id.host.Net.(host.Prober)
	if !ok {
		return nil
	} else if secure, ok := c.(*conn); ok {
		return p.Probe(secure.below.Conn)
	}
	isQuiet := p.Probe(c)
	return func() bool { return n.id.isMember() && isQuiet() } // a node that is locked out must not use its own servers either
}

// conn is a TLS connection that ends when its peer is no longer a member.
type conn struct {
	*tls.Conn
	below   *batcher
	writing sync.Mutex
	id      *Identity
	// peer is the fingerprint of the other end's key. It is nil until the handshake is complete.
	peer atomic.Pointer[string]
}

func (c *conn) checkPeer() error {
	key := c.peer.Load()
	if key == nil {
		if err := c.Handshake(); err != nil {
			return err
		}
		key = new(Fingerprint(c.ConnectionState().PeerCertificates[0].RawSubjectPublicKeyInfo))
		c.peer.Store(key)
	}
	err := c.id.admit(*key)
	if err != nil {
		_ = c.Close() // Read may drop bytes now, so the stream must not resume if the key returns
	}
	return err
}

func (c *conn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 {
		if err := c.checkPeer(); err != nil {
			return 0, err
		}
	}
	return n, err
}

func (c *conn) Write(p []byte) (int, error) { return c.WriteFramed(nil, p, nil) }

// WriteFramed writes three pieces with few system calls, and returns their total length.
func (c *conn) WriteFramed(head, p, tail []byte) (n int, err error) {
	if err := c.checkPeer(); err != nil {
		return 0, err
	}
	if len(tail) == 0 { // the last record sends the held ones
		last := (len(p) - 1) / maxRecord * maxRecord
		p, tail = p[:last], p[last:]
	}
	c.writing.Lock()
	defer c.writing.Unlock()
	total := len(head) + len(p) + len(tail)
	c.below.more.Store(poolFor(total))
	defer c.below.more.Store(nil)
	for _, piece := range [...][]byte{head, p, tail} {
		if len(piece) > 0 && err == nil {
			if n+len(piece) == total {
				c.below.more.Store(nil)
			}
			var m int
			m, err = c.Conn.Write(piece)
			n += m
		}
	}
	return n, err
}

// SetWriteDeadline also covers the reads of a handshake that the next write makes.
func (c *conn) SetWriteDeadline(t time.Time) error {
	if c.peer.Load() == nil {
		return c.SetDeadline(t)
	}
	return c.Conn.SetWriteDeadline(t)
}

// Close sends no alert, which could block. HTTP's framing shows whether a message is complete.
func (c *conn) Close() error { return c.NetConn().Close() }

// Listener returns a listener that accepts only members, or with alsoPlain any client without TLS too.
func (id *Identity) Listener(ln net.Listener, alsoPlain bool) net.Listener {
	return &listener{Listener: ln, id: id, alsoPlain: alsoPlain}
}

type listener struct {
	net.Listener
	id        *Identity
	alsoPlain bool
	// logged runs since the last refusal was logged.
	logged atomic.Pointer[host.Stopwatch]
}

func (l *listener) Accept() (net.Conn, error) {
	raw, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	} else if l.id.local != nil && l.id.local.DialedLocally(raw) {
		return raw, nil
	}
	return &serverConn{Conn: raw, listener: l}, nil
}

// logInterval limits the log lines that strangers can cause.
const logInterval = 10 * time.Second

func (l *listener) logRefusal(from net.Addr, why error) {
	if last := l.logged.Load(); (last == nil || last.Elapsed() > logInterval) && l.logged.CompareAndSwap(last, new(host.StartStopwatch())) {
		l.id.host.Log.Warn("refusing a connection that does not come from a node of the cluster", "from", from.String(), "error", why)
	}
}

// serverConn is an accepted connection. Its first byte shows whether it uses TLS.
type serverConn struct {
	net.Conn
	listener *listener
	once     sync.Once
	stream   net.Conn
	err      error
}

// handshakeRecord is the first byte of a TLS connection, and begins no HTTP method.
const handshakeRecord = 0x16

var errPlain = errors.New("the client does not use TLS")

func (c *serverConn) open() {
	first := &peeked{Conn: c.Conn, byte: make([]byte, 1)}
	if _, c.err = io.ReadFull(c.Conn, first.byte); c.err != nil {
		return
	}
	switch id := c.listener.id; {
	case first.byte[0] == handshakeRecord:
		below := &batcher{Conn: first}
		secure := &conn{Conn: tls.Server(below, id.server), below: below, id: id}
		c.stream, c.err = secure, secure.checkPeer()
	case c.listener.alsoPlain:
		c.stream = first
	default:
		c.err = errPlain
	}
	if isIO := errors.As(c.err, new(net.Error)) || errors.Is(c.err, io.EOF); c.err != nil && !isIO {
		c.listener.logRefusal(c.RemoteAddr(), c.err)
	}
}

func (c *serverConn) Read(p []byte) (int, error) {
	if c.once.Do(c.open); c.err != nil {
		return 0, c.err
	}
	return c.stream.Read(p)
}

func (c *serverConn) Write(p []byte) (int, error) {
	if c.once.Do(c.open); c.err != nil {
		return 0, c.err
	}
	return c.stream.Write(p)
}

// CloseWrite lets a server respond before it has read a request's body.
func (c *serverConn) CloseWrite() error {
	if raw, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return raw.CloseWrite()
	}
	return errors.ErrUnsupported
}

// peeked is a connection whose first byte has been read.
type peeked struct {
	net.Conn
	byte []byte
}

func (c *peeked) Read(p []byte) (int, error) {
	if len(c.byte) == 0 {
		return c.Conn.Read(p)
	}
	n := copy(p, c.byte)
	c.byte = c.byte[n:]
	return n, nil
}
