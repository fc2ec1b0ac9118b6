package real

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"apus/impl/host"
)

// listenerRegistry lets the hosts of a Machine find each other's listeners for in-process
// connections. The zero value is ready to use.
type listenerRegistry struct {
	mu        sync.Mutex
	listeners map[netip.AddrPort]*inprocListener
	ports     atomic.Uint32 // source port counter for dialers
}

// find returns this process's listener for addr, or nil. A wildcard listener matches only
// loopback addresses, because other addresses may move between machines.
func (e *listenerRegistry) find(addr string) (l *inprocListener, to netip.AddrPort) {
	to, err := netip.ParseAddrPort(addr)
	if err != nil {
		return nil, to // a host name, which only the system can resolve
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if l := e.listeners[to]; l != nil || !to.Addr().IsLoopback() {
		return l, to
	}
	if l := e.listeners[netip.AddrPortFrom(netip.IPv6Unspecified(), to.Port())]; l != nil {
		return l, to
	}
	return e.listeners[netip.AddrPortFrom(netip.IPv4Unspecified(), to.Port())], to
}

// inprocListener accepts both TCP and in-process connections. TCP connections stay in the
// kernel's queue until Accept is called, because another process may take over the socket.
type inprocListener struct {
	*listener // nil within a privateListener
	registry  *listenerRegistry
	addrPort  netip.AddrPort
	pending   chan *inprocConn
	closed    chan struct{}
	once      sync.Once
}

// inprocBacklog is the number of in-process connections that may wait to be accepted.
const inprocBacklog = 128

// register makes l reachable by in-process connections.
func (e *listenerRegistry) register(l *listener) net.Listener {
	at := l.Addr().(*net.TCPAddr).AddrPort()
	at = netip.AddrPortFrom(at.Addr().Unmap(), at.Port())
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.addLocked(at, l)
}

func (e *listenerRegistry) addLocked(at netip.AddrPort, socket *listener) *inprocListener {
	l := &inprocListener{listener: socket, registry: e, addrPort: at, pending: make(chan *inprocConn, inprocBacklog), closed: make(chan struct{})}
	if e.listeners == nil {
		e.listeners = map[netip.AddrPort]*inprocListener{}
	}
	e.listeners[at] = l
	return l
}

// Accept implements net.Listener. An in-process dialer interrupts the wait for a TCP
// connection by setting a deadline.
func (l *inprocListener) Accept() (net.Conn, error) {
	for {
		_ = l.SetDeadline(time.Time{}) // if the listener is closed, Accept reports it
		select {
		case c := <-l.pending:
			return c, nil
		default:
		}
		c, err := l.listener.Accept()
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			return c, err
		}
	}
}

// Close implements net.Listener.
func (l *inprocListener) Close() error {
	l.unregister()
	return l.listener.Close()
}

// unregister refuses waiting and future in-process connections.
func (l *inprocListener) unregister() {
	l.once.Do(func() {
		l.registry.mu.Lock()
		if l.registry.listeners[l.addrPort] == l {
			delete(l.registry.listeners, l.addrPort)
		}
		l.registry.mu.Unlock()
		close(l.closed)
		l.refuseWaiting()
	})
}

// refuseWaiting resets the connections that will never be accepted.
func (l *inprocListener) refuseWaiting() {
	for {
		select {
		case c := <-l.pending:
			refuse(c)
		default:
			return
		}
	}
}

// refuse resets a connection, as the kernel does when its listener closes.
func refuse(c interface {
	net.Conn
	SetLinger(sec int) error
}) {
	_ = c.SetLinger(0)
	_ = c.Close() // nothing was written
}

// dial opens an in-process connection to l, using to as its address.
func (l *inprocListener) dial(ctx context.Context, to netip.AddrPort, locally bool) (net.Conn, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	there := net.TCPAddrFromAddrPort(to)
	here := &net.TCPAddr{IP: there.IP, Port: int(l.registry.ports.Add(1)%0xffff) + 1}
	if to.Addr().Is4() && to.Addr().IsLoopback() {
		here.IP = net.IPv4(127, 0, 0, 1) // the source address that the kernel would use
	}
	up, down := newStream(), newStream()
	select {
	case l.pending <- &inprocConn{in: up, out: down, local: there, remote: here, dialedLocally: locally}:
		if l.listener != nil {
			_ = l.SetDeadline(time.Unix(1, 0)) // wakes Accept; on a closed listener there is none to wake
		}
		select {
		case <-l.closed: // Close may have drained the queue already
			l.refuseWaiting()
		default:
		}
		return &inprocConn{in: down, out: up, local: here, remote: there}, nil
	case <-l.closed:
		return nil, connectionRefused(to)
	case <-ctx.Done():
		return nil, &net.OpError{Op: "dial", Net: "tcp", Addr: there, Err: ctx.Err()}
	}
}

func connectionRefused(to netip.AddrPort) error {
	return &net.OpError{Op: "dial", Net: "tcp", Addr: net.TCPAddrFromAddrPort(to), Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}
}

// inprocConn is a connection between hosts of one process. It behaves like a TCP connection,
// but no data passes through the kernel.
type inprocConn struct {
	in, out       *stream
	local, remote net.Addr
	abort         atomic.Bool // Close resets the connection
	dialedLocally bool        // it has been accepted from DialLocal
}

var (
	_ net.Conn      = (*inprocConn)(nil)
	_ io.ReaderFrom = (*inprocConn)(nil)
)

func (c *inprocConn) LocalAddr() net.Addr  { return c.local }
func (c *inprocConn) RemoteAddr() net.Addr { return c.remote }

func (c *inprocConn) wrap(op string, err error) error {
	if err == nil || err == io.EOF {
		return err
	}
	return &net.OpError{Op: op, Net: "tcp", Source: c.local, Addr: c.remote, Err: err}
}

func (c *inprocConn) Read(p []byte) (int, error) {
	n, err := c.in.read(p, nil)
	return n, c.wrap("read", err)
}

func (c *inprocConn) Write(p []byte) (int, error) {
	n, err := c.out.write(p)
	return n, c.wrap("write", err)
}

// ReadFrom implements io.ReaderFrom. A range of a file is not copied; the connection's reader
// reads it directly from the file.
func (c *inprocConn) ReadFrom(r io.Reader) (int64, error) {
	if limit, ok := r.(*io.LimitedReader); ok {
		if f, ok := limit.R.(*os.File); ok {
			n, err := c.out.sendFileRange(f, limit.N)
			limit.N -= n
			return n, c.wrap("write", err)
		}
	}
	return io.Copy(struct{ io.Writer }{c}, r)
}

// SetLinger works as for a TCP connection: after SetLinger(0), Close discards unread data and
// resets the connection.
func (c *inprocConn) SetLinger(sec int) error {
	c.abort.Store(sec == 0)
	return nil
}

// CloseWrite signals EOF to the peer.
func (c *inprocConn) CloseWrite() error {
	s := c.out
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.writer.closed {
		return c.wrap("close", net.ErrClosed)
	}
	s.ended = true
	s.reader.notify()
	return nil
}

func (c *inprocConn) Close() error {
	unread, err := c.in.closeReader()
	if err != nil {
		return c.wrap("close", err)
	}
	c.out.closeWriter(unread || c.abort.Load())
	return nil
}

// closeReader closes the reading end and reports whether there was unread data.
func (s *stream) closeReader() (unread bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.reader.closed {
		return false, net.ErrClosed
	}
	unread = s.from < s.to || s.fileRange != nil || s.got > 0
	s.reader.closed, s.writeErr = true, syscall.ECONNRESET
	s.dst = nil
	if s.buf != nil {
		streamBuffers.Put(s.buf)
		s.buf, s.from, s.to = nil, 0, 0
	}
	s.reader.notify()
	s.writer.notify()
	return unread, nil
}

func (s *stream) closeWriter(reset bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.writer.closed, s.ended = true, true
	if reset {
		s.readErr = syscall.ECONNRESET
	}
	s.writer.notify()
	s.reader.notify()
}

func (c *inprocConn) SetReadDeadline(t time.Time) error {
	return c.wrap("set", c.in.setDeadline(&c.in.reader, t))
}

func (c *inprocConn) SetWriteDeadline(t time.Time) error {
	return c.wrap("set", c.out.setDeadline(&c.out.writer, t))
}

func (c *inprocConn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

// quiet reports whether there is no data, EOF or error to read.
func (c *inprocConn) quiet() bool {
	s := c.in
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.reader.closed && s.from == s.to && s.got == 0 && s.fileRange == nil && !s.ended && s.writeErr == nil
}

var _ host.Net = (*Net)(nil)
