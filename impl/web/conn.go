package web

import (
	"bufio"
	"container/list"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/lib/panics"
	"apus/impl/web/http1"
)

// States of a connection.
const (
	stateNew    int32 = iota // no request received yet
	stateIdle                // between requests
	stateBusy                // serving a request
	stateClosed              // closed by the server while new or idle
)

// readBufferSize fits a request head and a small object's body in one read.
const readBufferSize = 8 << 10

// conn is a client's connection, served by one goroutine.
type conn struct {
	serving    *serveLoop
	nc         net.Conn
	br         *bufio.Reader
	in         deadlineReader // the reader underneath br
	elem       *list.Element
	remote     string // client address
	local      string // server address; "" means the connection's local address
	tls        bool
	version    uint16 // of TLS; see tlsVersion
	secure     bool   // tls, or TLS terminated by a PROXY protocol proxy
	state      atomic.Int32
	evictable  atomic.Bool // no request since the last eviction pass
	hasRequest atomic.Bool // a complete request head has been read
	current    atomic.Pointer[exchange]
	// pendingRead, if not nil, is closed when the last request's watcher has stopped using br.
	pendingRead <-chan struct{}
}

func newConn(r *serveLoop, nc net.Conn) *conn {
	c := &conn{serving: r, nc: nc, remote: nc.RemoteAddr().String()}
	c.in = deadlineReader{nc: nc, cfg: &r.cfg}
	c.br = bufio.NewReaderSize(&c.in, readBufferSize)
	_, c.tls = nc.(*tls.Conn)
	c.secure = c.tls
	return c
}

// tlsVersion returns the version of TLS that the handshake has chosen, or 0.
func (c *conn) tlsVersion() uint16 {
	if secured, ok := c.nc.(*tls.Conn); ok && c.version == 0 {
		c.version = secured.ConnectionState().Version
	}
	return c.version
}

// serve serves requests until the connection ends.
func (c *conn) serve() {
	defer c.serving.removeConn(c)
	defer c.nc.Close() // the error is irrelevant
	if c.tls {
		// The first read also writes, for the TLS handshake.
		_ = c.nc.SetWriteDeadline(host.Deadline(c.serving.cfg.ReadHeaderTimeout))
	}
	if c.serving.cfg.RequireProxyProtocol && !(c.awaitRequest(c.serving.cfg.ReadHeaderTimeout) && c.acceptProxyLine()) {
		return
	}
	for timeout := c.serving.cfg.ReadHeaderTimeout; c.awaitRequest(timeout) && c.serveNext(); timeout = c.serving.cfg.IdleTimeout {
		c.state.Store(stateIdle)
		if isClosed(c.serving.draining) {
			return
		}
	}
}

// awaitRequest waits for the first byte of a request.
func (c *conn) awaitRequest(timeout time.Duration) bool {
	if c.pendingRead != nil {
		_ = c.nc.SetReadDeadline(host.Deadline(timeout))
		if <-c.pendingRead; c.br.Buffered() == 0 {
			return false
		}
	} else if c.br.Buffered() == 0 {
		c.in.setTimeout(timeout)
		if _, err := c.br.Peek(1); err != nil {
			return false
		}
	}
	c.in.beginHead()
	c.evictable.Store(false)
	return c.state.CompareAndSwap(stateIdle, stateBusy) || c.state.CompareAndSwap(stateNew, stateBusy)
}

// closeIf closes the connection if it is in this state.
func (c *conn) closeIf(state int32) {
	if c.state.CompareAndSwap(state, stateClosed) {
		_ = c.nc.Close() // its goroutine sees the error
	}
}

// evictIfIdle closes the connection if it has had no request since the last call.
func (c *conn) evictIfIdle() {
	if !c.evictable.Swap(true) {
		return
	}
	c.closeIf(stateIdle)
	c.closeIf(stateNew)
	if !c.hasRequest.Load() {
		_ = c.nc.Close() // stalled in the middle of a request head
	}
}

// abort closes the connection and cancels its request's context.
func (c *conn) abort() {
	_ = c.nc.Close() // its goroutine sees the error
	if x := c.current.Load(); x != nil {
		x.ctx.cancel()
	}
}

// serveNext reads a request and responds to it. It reports whether the connection can be
// reused.
func (c *conn) serveNext() bool {
	head, err := http1.ReadRequest(c.br, c.serving.limits)
	c.hasRequest.Store(true)
	defer func() {
		c.evictable.Store(false)
		c.hasRequest.Store(false)
	}()
	x := &exchange{c: c, head: head}
	resp := readErrorResponse(err)
	if err != nil && resp == nil {
		return false // the client disconnected or timed out
	}
	if head != nil {
		x.req.Method = head.Method // an error response to HEAD has no body
	}
	return c.serveExchange(x, resp)
}

// serveExchange responds to a request, with resp if it is not nil. It reports whether the
// connection can be reused.
func (c *conn) serveExchange(x *exchange, resp *Response) bool {
	x.ctx.begin(c)
	c.current.Store(x)
	done := x.respond(resp)
	c.pendingRead = x.ctx.end(done && !x.closeAfter)
	c.current.Store(nil)
	if done && x.closeAfter {
		x.linger()
	}
	return done && !x.closeAfter
}

// respond sends resp, or the handler's response if resp is nil, and reports whether it was
// sent completely.
func (x *exchange) respond(resp *Response) bool {
	if resp == nil {
		resp = x.buildRequest()
	}
	if resp != nil {
		x.closeAfter, x.rejected = true, true
	} else if resp = x.callHandler(); resp == nil {
		return false
	}
	addChallenge(&x.req, resp)
	if x.meta.AlwaysContinue && x.head.Expect && x.head.Length == 0 {
		_ = (&requestBody{x: x}).sendContinue(nil) // send reports a broken connection
	}
	err := x.send(resp)
	if err != nil {
		x.c.serving.cfg.Log.Debug("connection aborted", "method", x.req.Method, "path", x.req.Path, "status", resp.Status, "err", err)
		x.countClientTimeout(err)
		x.resetOnClose()
	}
	return err == nil
}

// countClientTimeout counts a proxy client that has stopped reading.
func (x *exchange) countClientTimeout(err error) {
	var ne net.Error
	if !x.out.failed || !errors.As(err, &ne) || !ne.Timeout() {
		return
	}
	if resource := event.SubjectOf(x.req.Path).Resource; resource != "" {
		x.req.Meta.Events.Tick("", resource+".client_timeouts")
	}
}

// callHandler runs the handler and turns a panic into a 500. It returns nil if the handler
// panics with http.ErrAbortHandler.
func (x *exchange) callHandler() (resp *Response) {
	req := &x.req
	defer func() {
		switch p := recover(); p {
		case nil, http.ErrAbortHandler:
		default:
			panics.Log(req.Meta.Log, "handler", p, "method", req.Method, "path", req.Path, "txn", req.Meta.TxnID)
			resp = NewResponse(http.StatusInternalServerError)
		}
	}()
	resp = x.c.serving.h.Serve(&x.ctx, req)
	if resp == nil || resp.Body == nil {
		panic("web: handler returned a nil response or a nil body")
	}
	return resp
}

// resetOnClose lets the client detect a truncated response. If the body is delimited by the
// end of the connection, that takes a TCP reset.
func (x *exchange) resetOnClose() {
	if nc, ok := x.c.nc.(interface{ SetLinger(int) error }); ok && x.out.mode == closeDelimited {
		_ = nc.SetLinger(0) // best effort
	}
}

const (
	// After the last response, a client that is still sending may pause for lingerTimeout and
	// keep sending for maxLinger.
	lingerTimeout = 2 * time.Second
	maxLinger     = 30 * time.Second
)

// linger discards data that the client sends after the last response. Closing a connection
// with unread data makes the kernel reset it, which can lose the response.
func (x *exchange) linger() {
	c := x.c
	if !x.rejected && !x.body.unread() && c.br.Buffered() == 0 {
		return
	}
	nc, ok := c.nc.(interface{ CloseWrite() error })
	if !ok || nc.CloseWrite() != nil {
		return
	}
	for watch := host.StartStopwatch(); watch.Elapsed() < maxLinger; {
		c.in.setTimeout(lingerTimeout)
		if _, err := c.br.Discard(max(c.br.Buffered(), 1)); err != nil {
			return
		}
	}
}

// deadlineReader is the read side of a connection. It applies the deadline that suits the part of
// the request being read.
type deadlineReader struct {
	nc    net.Conn
	cfg   *ServerConfig
	phase readPhase
}

// readPhase is the part of a request that a deadlineReader reads.
type readPhase byte

const (
	fixedDeadline readPhase = iota // keep the current deadline
	inHead                         // the start of the head has arrived
	inBody
)

// setTimeout sets one deadline for all subsequent reads.
func (s *deadlineReader) setTimeout(timeout time.Duration) {
	s.phase = fixedDeadline
	_ = s.nc.SetReadDeadline(host.Deadline(timeout))
}

func (s *deadlineReader) clearDeadline() {
	s.phase = fixedDeadline
	_ = s.nc.SetReadDeadline(time.Time{})
}

// beginHead records that a request head has started to arrive. A deadline is set only if the
// head needs another read.
func (s *deadlineReader) beginHead() { s.phase = inHead }

func (s *deadlineReader) Read(p []byte) (int, error) {
	switch s.phase {
	case inHead:
		s.setTimeout(s.cfg.ReadHeaderTimeout)
	case inBody:
		_ = s.nc.SetReadDeadline(host.Deadline(s.cfg.ClientTimeout))
	}
	return s.nc.Read(p)
}

// readErrorResponse returns the response to a request whose head could not be read, with
// Swift's wording. It returns nil if the client disconnected or timed out.
func readErrorResponse(err error) *Response {
	switch {
	case errors.Is(err, http1.ErrMalformed):
		return NewResponse(http.StatusBadRequest)
	case err == http1.ErrStartTooLong:
		return NewResponse(http.StatusRequestURITooLong)
	case err == http1.ErrLineTooLong:
		return Plain(http.StatusBadRequest, "Header Line Too Long")
	case err == http1.ErrTooLarge:
		return Plain(http.StatusBadRequest, "Headers Too Large")
	case err == http1.ErrTooMany:
		return Plain(http.StatusBadRequest, "Too Many Headers")
	case err == http1.ErrVersion:
		return NewResponse(http.StatusHTTPVersionNotSupported)
	case err == http1.ErrCoding:
		return Plain(http.StatusNotImplemented, "Unsupported Transfer-Coding header value specified in Transfer-Encoding header")
	}
	return nil
}
