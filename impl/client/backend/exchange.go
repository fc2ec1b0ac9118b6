package backend

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"apus/impl/assert"
	"apus/impl/host"
	"apus/impl/perturb"
	"apus/impl/swift"
	"apus/impl/web"
	"apus/impl/web/http1"
)

// maxInterim bounds the number of 1xx responses before the final one.
const maxInterim = 8

// limits bounds a response head, to guard against misbehaving nodes. Object metadata is much
// smaller.
var limits = http1.Limits{Start: 8 << 10, Line: 64 << 10, Total: 256 << 10, Count: 2000}

var (
	errTooSlow   = errors.New("node timeout")
	errInterim   = errors.New("too many interim responses from node")
	errSwitched  = errors.New("unexpected 101 Switching Protocols from node")
	errShortBody = errors.New("body is shorter than its declared length")
	errLongBody  = errors.New("body is longer than its declared length")
	errClosed    = errors.New("read of a closed body")
)

// exchange is one request and its response on one connection. It is also the response body,
// and owns the connection until the body ends.
type exchange struct {
	c       *Client
	req     *Request
	ctx     context.Context
	timeout time.Duration // node timeout for each step
	cn      *conn
	stop    func() bool // stops watching ctx; nil if ctx cannot be canceled
	began   bool        // some of the request was written
	sentAll bool        // the entire request was written
	bodyErr error       // error from the caller's body
	keep    bool        // the connection is reusable once the response is read
	body    http1.Body
	// A read of a chunked body may block even if bytes are buffered.
	chunked   bool
	multipart bool          // the body has several ranges
	piece     int64         // bytes received since the last complete minPiece
	waited    time.Duration // time spent waiting for them
	err       error         // sticky error returned by Read
}

// minPiece is how much of a body must arrive within the node timeout, as in Swift, so that a
// node that trickles bytes cannot hold a request forever.
const minPiece = 64 << 10

func (c *Client) newExchange(ctx context.Context, req *Request) *exchange {
	x := &exchange{c: c, req: req, ctx: ctx, timeout: c.cfg.NodeTimeout}
	if req.NodeTimeout > 0 {
		x.timeout = req.NodeTimeout
	}
	return x
}

// begin takes ownership of a connection. The connection is closed when ctx ends, which
// interrupts any blocked I/O.
func (x *exchange) begin(cn *conn) {
	cn.received, x.cn = false, cn
	x.began, x.sentAll = false, false
	if x.req.InFlight != nil {
		x.req.InFlight.Add(1)
	}
	if x.ctx.Done() != nil {
		x.stop = context.AfterFunc(x.ctx, cn.kill)
	}
}

// end releases the connection, returning it to the pool if it is reusable.
func (x *exchange) end(reusable bool) {
	if x.req.InFlight != nil {
		left := x.req.InFlight.Add(-1)
		assert.That(left >= 0, "an exchange releases its connection once")
	}
	watched := x.stop == nil || x.stop() // otherwise ctx is already closing it
	if reusable && watched && x.cn.br.Buffered() == 0 {
		x.c.pool.put(x.cn)
	} else {
		x.cn.kill()
	}
	x.stop = nil
}

// run sends the request and returns the response head. If a pooled connection turns out to be
// dead, it retries once on a new connection.
func (x *exchange) run() (*http1.Response, error) {
	cn, err := x.c.connect(x.ctx, x.req.Addr)
	if err != nil {
		return nil, err
	}
	head, err := x.attempt(cn)
	mayHaveActed := x.began && !x.repeatable()
	if err == nil || !x.staleConn(err) || mayHaveActed && !x.idempotent() {
		return head, err
	}
	stale := err
	if cn, err = x.c.dial(x.ctx, x.req.Addr); err != nil {
		return nil, err
	}
	head, err = x.attempt(cn)
	if err == nil && mayHaveActed && head.Status/100 != 2 && head.Header[swift.BackendNewTombstone] == nil { // the first attempt may be the reason
		x.end(false)
		return nil, stale
	}
	return head, err
}

// idempotent reports whether the request is a write that has the same effect if it is sent twice.
func (x *exchange) idempotent() bool {
	return (x.req.Method == http.MethodDelete || x.req.Method == http.MethodPost) && x.req.Body == nil && x.req.Header.Get("X-Timestamp") != ""
}

// staleConn reports whether err is the failure of a reused connection on which no response
// bytes had arrived.
func (x *exchange) staleConn(err error) bool {
	return x.cn.reused && !x.cn.received && x.bodyErr == nil && x.ctx.Err() == nil && err != errTooSlow
}

// repeatable reports whether the request is safe to send twice.
func (x *exchange) repeatable() bool {
	if x.req.Method != http.MethodGet && x.req.Method != http.MethodHead {
		return false
	}
	return x.req.Body == nil || x.req.rereadableBody() != nil
}

func (x *exchange) attempt(cn *conn) (*http1.Response, error) {
	x.begin(cn)
	head, err := x.roundTrip()
	if err != nil {
		x.end(false)
	}
	return head, err
}

// roundTrip sends the request and reads the response head. A node may respond without reading
// the entire body and then reset the connection; its response is still returned.
func (x *exchange) roundTrip() (*http1.Response, error) {
	sendErr := x.send()
	switch {
	case x.bodyErr != nil:
		return nil, x.bodyErr
	case timedOut(sendErr) && !x.cn.readable():
		return nil, errTooSlow
	}
	head, err := x.receive(http.StatusOK)
	if err != nil && sendErr != nil {
		err = sendErr
	}
	return head, err
}

// setReadDeadline gives the node one timeout to send more.
func (x *exchange) setReadDeadline() { _ = x.cn.SetReadDeadline(host.Deadline(x.timeout)) }

// receive reads response heads until one has the given status or is final.
func (x *exchange) receive(until int) (*http1.Response, error) {
	for range maxInterim {
		head, err := http1.ReadResponse(x.cn.br, limits, x.req.Method)
		switch {
		case timedOut(err):
			return nil, errTooSlow
		case err != nil:
			return nil, err
		case head.Status == http.StatusSwitchingProtocols:
			return nil, errSwitched
		case head.Status >= 200, head.Status == until:
			return head, nil
		}
	}
	return nil, errInterim
}

// timedOut reports whether err is a connection deadline error.
func timedOut(err error) bool {
	if err == nil {
		return false
	}
	var ne net.Error
	return errors.As(err, &ne) && ne.Timeout()
}

// contentLength returns the length of the body, or the Content-Length of a HEAD response, or
// -1 if it is unknown.
func contentLength(head *http1.Response, method string) int64 {
	if method != http.MethodHead {
		return max(head.Length, -1)
	}
	n, err := strconv.ParseInt(head.Header.Get("Content-Length"), 10, 64)
	if err != nil {
		return -1
	}
	return n
}

// response builds the response for the caller.
func (x *exchange) response(head *http1.Response) *web.Response {
	out := &web.Response{Status: head.Status, Header: head.Header, ContentLength: contentLength(head, x.req.Method)}
	x.keep = head.KeepAlive && x.sentAll
	if head.Length == 0 {
		x.end(x.keep)
		out.Body = http.NoBody
		return out
	}
	x.body.Reset(x.cn.br, head.Length)
	x.multipart = web.HasSeveralRanges(head.Status, head.Header)
	x.chunked = head.Length == http1.Chunked
	out.Body = web.Track("backend "+x.req.Method+" "+x.req.Addr, x)
	return out
}

// Read reads the response body, applying the node timeout to each piece.
func (x *exchange) Read(p []byte) (int, error) {
	if x.err != nil {
		return 0, x.err
	}
	p = perturb.Choose(perturb.BackendShortRead, p, p[:min(len(p), 1)])
	if !x.chunked && x.cn.br.Buffered() > 0 { // this read does not block
		n, err := x.body.Read(p)
		x.piece += int64(n)
		return n, x.afterRead(err)
	}
	x.setReadDeadline()
	watch := host.StartStopwatch()
	n, err := x.body.Read(p)
	x.piece, x.waited = x.piece+int64(n), x.waited+watch.Elapsed()
	if x.piece >= minPiece {
		x.piece, x.waited = 0, 0
	} else if err == nil && x.waited/time.Duration(x.ranges()) > x.timeout {
		err = errTooSlow
	}
	return n, x.afterRead(err)
}

// ranges returns the number of ranges in the response, or 1. A node may read a large block for each, however short it is.
func (x *exchange) ranges() int {
	if !x.multipart {
		return 1
	}
	return min(1+strings.Count(x.req.Header.Get("Range"), ","), web.MaxRanges)
}

var _ web.ConnSource = (*exchange)(nil)

// Conn implements web.ConnSource.
func (x *exchange) Conn() (net.Conn, int64) {
	n := x.body.Direct()
	if x.err != nil || n == 0 {
		return nil, 0
	}
	x.setReadDeadline()
	return x.cn.Conn, n
}

// Took implements web.ConnSource.
func (x *exchange) Took(n int64, err error) error {
	if x.err != nil {
		return x.err
	}
	return x.afterRead(x.body.Took(n, err))
}

// afterRead handles the error of a body read, releasing the connection on EOF or failure.
func (x *exchange) afterRead(err error) error {
	switch err {
	case nil:
		return nil
	case io.EOF:
		x.err = err
	default:
		if timedOut(err) {
			err = errTooSlow
		}
		x.err = x.req.wrapError(x.ctx, err)
	}
	x.end(x.keep && err == io.EOF)
	return x.err
}

// Close closes the connection unless the body was read to its end.
func (x *exchange) Close() error {
	if x.err == nil {
		x.err = errClosed
		x.end(false)
	}
	return nil
}
