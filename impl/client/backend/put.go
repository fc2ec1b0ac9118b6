package backend

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"sync/atomic"
	"time"

	"apus/impl/assert"
	"apus/impl/lib/panics"
	"apus/impl/swift"
	"apus/impl/web"
	"apus/impl/web/http1"
)

const (
	putQueue     = 8        // default of Request.Queue
	putBodyLimit = 64 << 10 // maximum size of a PUT's response body
	// putInline is how much of a body the caller's goroutine writes itself. It fits the empty
	// buffers of any connection, so the write does not block.
	putInline = 16 << 10
)

// Put is a request whose body is either streamed by the caller after "Expect: 100-continue",
// or sent inline. It is used by one goroutine. Abort ends it and is safe to call at any time,
// even after Response.
//
// An inline Put is sent in one piece at Finish, without waiting for 100 Continue. Continued
// then reports that the connection is established.
//
// A Put is done before Finish only if it has failed or the node rejects the rest of the body.
// A node that was sent a Content-Length may respond as soon as it has that many bytes. Such a
// response is reported only after Finish, so that it is not mistaken for a rejection.
//
// A two-phase Put (Request.TwoPhase) is not done when the node has the body. It is Ready when
// the node has stored the body as non-durable. Confirm then commits it, and Abort leaves it
// uncommitted.
//
// One goroutine (exchange) reads the node's responses. The caller writes the start of the
// body, and another goroutine (sender) writes the rest.
type Put struct {
	x          *exchange
	inlineBody rereadable // the inline body; nil if the body is streamed
	cancel     context.CancelCauseFunc
	events     chan<- *Put
	queue      chan *Chunk
	ended      bool          // Finish was called
	finish     chan struct{} // closed by Finish

	// Body write state. The caller owns these fields until there is a sender.
	sink    sink
	inline  int           // bytes written by the caller
	sender  chan struct{} // closed when the sender exits; nil if there is none
	last    atomic.Bool   // the end of the body is being written
	sentAll bool          // the entire body was sent
	quit    bool          // no more of the body will be sent
	wrote   chan struct{} // closed when writing has ended; guards sentAll

	continued    chan struct{} // closed when the node sends 100 Continue
	ready        chan struct{} // closed when the node is waiting for the confirmation
	confirmation chan []byte   // the confirmation body
	done         chan struct{} // closed when exchange exits; guards the fields below
	head         *http1.Response
	body         []byte
	err          error
}

// BeginPut sends the headers of req and adds Expect to them. A ContentLength of -1 or 0
// selects chunked encoding. If Body is constant (a *bytes.Reader of ContentLength bytes),
// BeginPut only connects and everything is sent at Finish; any other Body is ignored. The Put
// is sent to events when the node requests the body ([Put.Continued]), when it waits for the
// confirmation ([Put.Ready]) and when the exchange ends ([Put.Done]). events must have
// capacity for all of these.
func (c *Client) BeginPut(ctx context.Context, req *Request, events chan<- *Put) *Put {
	p := &Put{
		events: events, queue: make(chan *Chunk, cmp.Or(req.Queue, putQueue)), wrote: make(chan struct{}),
		finish: make(chan struct{}), continued: make(chan struct{}), done: make(chan struct{}),
		ready: make(chan struct{}), confirmation: make(chan []byte, 1),
	}
	ctx, p.cancel = context.WithCancelCause(ctx)
	p.x = c.newExchange(ctx, req)
	switch p.inlineBody = req.rereadableBody(); {
	case p.inlineBody != nil:
		p.quit, p.sentAll = true, true
		close(p.wrote)
	case req.Header.Get("Expect") == "":
		req.Header.Set("Expect", "100-continue")
	}
	go p.exchange()
	return p
}

// StartPut is like BeginPut, but waits for the node's first response. If that is a final
// response instead of 100 Continue, StartPut returns it with a buffered Body and closes the
// connection.
func (c *Client) StartPut(ctx context.Context, req *Request) (*Put, *web.Response, error) {
	p := c.BeginPut(ctx, req, make(chan *Put, 3))
	if p.AwaitContinue() {
		return p, nil, nil
	}
	p.Abort()
	if p.err != nil {
		return nil, nil, p.err
	}
	return nil, p.bufferedResponse(), nil
}

// exchange is the goroutine of a Put.
func (p *Put) exchange() {
	defer func() { p.events <- p }()
	defer close(p.done)
	err := p.confine(func() error {
		if err := p.begin(); err != nil || p.head != nil {
			return err
		}
		return p.conclude(p.finalHead())
	})
	if p.x.stop != nil { // a panic has left the connection in use
		p.x.end(false)
	}
	if err != nil {
		p.err = p.x.req.wrapError(p.x.ctx, err)
	}
}

// confine returns a panic in one of the Put's goroutines as an error.
func (p *Put) confine(fn func() error) error {
	return panics.Catch(p.x.c.cfg.Log, "an upload to a node", fn, "node", p.x.req.Addr)
}

// begin connects and waits for the node's first response.
func (p *Put) begin() error {
	cn, err := p.x.c.connect(p.x.ctx, p.x.req.Addr)
	if err != nil {
		return err
	}
	if p.inlineBody != nil {
		p.signalContinued()
		select {
		case <-p.finish:
		case <-p.x.ctx.Done():
			cn.kill()
			return p.x.ctx.Err()
		}
	}
	if err = p.sendHead(cn); err == nil || !p.x.staleConn(err) {
		return err
	}
	if cn, err = p.x.c.dial(p.x.ctx, p.x.req.Addr); err != nil {
		return err
	}
	return p.sendHead(cn)
}

// sendHead sends the request head and handles the node's first response: 100 Continue or a
// final status.
func (p *Put) sendHead(cn *conn) error {
	p.x.begin(cn)
	head, err := p.firstHead(cn)
	switch {
	case err != nil:
		p.x.end(false)
		return err
	case p.inlineBody != nil:
		return p.conclude(head, nil)
	case head.Status >= 200:
		p.head = head
		p.x.end(false)
		return nil
	}
	if err := p.x.req.checkSupport(head.Header); err != nil {
		p.x.end(false)
		return err
	}
	_ = cn.SetDeadline(time.Time{}) // no deadline while waiting for the caller
	p.sink = newSink(cn, p.length())
	p.signalContinued()
	return nil
}

func (p *Put) signalContinued() {
	close(p.continued)
	p.events <- p
}

// length returns the Content-Length to send, or -1 for chunked encoding.
func (p *Put) length() int64 {
	if p.x.req.ContentLength > 0 {
		return p.x.req.ContentLength
	}
	return -1
}

func (p *Put) firstHead(cn *conn) (*http1.Response, error) {
	length, until := p.length(), http.StatusContinue
	if p.inlineBody != nil {
		length, until = p.inlineBody.Size(), http.StatusOK
	}
	out, err := p.x.appendHead(cn.out[:0], length, false)
	if err != nil {
		return nil, err
	}
	if p.inlineBody != nil {
		if out, err = appendBody(out, p.inlineBody); err != nil {
			return nil, err
		}
	}
	sendErr := p.x.write(out)
	if timedOut(sendErr) {
		return nil, errTooSlow
	}
	head, err := p.x.receive(until)
	switch {
	case sendErr != nil && err != nil:
		err = sendErr
	case sendErr != nil: // the response is valid, but the connection is not reusable
		head.KeepAlive = false
	}
	return head, err
}

// conclude reads the rest of the response, which may arrive before the request body is
// complete.
func (p *Put) conclude(head *http1.Response, err error) error {
	if err != nil {
		p.x.end(false)
		return err
	}
	p.head = head
	if !p.complete() {
		// The node rejected the rest of the body. Do not wait for its response body, because
		// the node may first be waiting to drain the request.
		p.x.end(false)
		return nil
	}
	p.x.body.Reset(p.x.cn.br, head.Length)
	p.x.setReadDeadline()
	p.body, err = io.ReadAll(io.LimitReader(&p.x.body, putBodyLimit))
	if timedOut(err) {
		err = errTooSlow
	}
	p.x.end(head.KeepAlive && !p.x.req.TwoPhase && p.x.body.Err() == io.EOF)
	if err != nil {
		return err
	}
	select {
	case <-p.finish:
	case <-p.x.ctx.Done():
	}
	return nil
}

// complete reports whether the entire body was sent. If the node reports success, the sender
// is at most still returning from its last write.
func (p *Put) complete() bool {
	if p.last.Load() && p.head.Status/100 == 2 {
		select {
		case <-p.wrote:
		case <-p.x.ctx.Done():
		}
	}
	return closed(p.wrote) && p.sentAll
}

// AwaitContinue waits for the node's first response or a failure, and returns Continued.
func (p *Put) AwaitContinue() bool {
	select {
	case <-p.continued:
	case <-p.done:
	}
	return p.Continued()
}

// Continued reports whether the node has requested the body with 100 Continue.
func (p *Put) Continued() bool { return closed(p.continued) }

// Done reports whether the exchange has ended, with or without a response.
func (p *Put) Done() bool { return closed(p.done) }

func closed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

func (p *Put) bufferedResponse() *web.Response {
	return &web.Response{
		Status: p.head.Status, Header: p.head.Header,
		Body: io.NopCloser(bytes.NewReader(p.body)), ContentLength: int64(len(p.body)),
	}
}

var (
	errQueueFull = errors.New("node reads the body too slowly")
	errTooEarly  = errors.New("node responded before the end of the body")
)

// TrySend sends or queues a chunk of the body, retaining a reference to it. It returns false
// if the queue is full.
func (p *Put) TrySend(c *Chunk) (ok bool, err error) {
	assert.That(!p.ended, "no chunk follows the end of a body")
	if p.Done() {
		return false, p.sendError(errTooEarly)
	}
	if p.sender == nil && p.Continued() && p.inline+len(c.Bytes()) <= putInline {
		p.inline += len(c.Bytes())
		p.write(c)
		return true, nil
	}
	p.startSender()
	c.Retain()
	select {
	case p.queue <- c:
		return true, nil
	default:
		c.Release()
		return false, nil
	}
}

// Send is like TrySend, but waits for queue space until deadline is closed.
func (p *Put) Send(c *Chunk, deadline <-chan struct{}) error {
	if ok, err := p.TrySend(c); ok || err != nil {
		return err
	}
	c.Retain()
	select {
	case p.queue <- c:
		return nil
	case <-p.done:
		c.Release()
		return p.sendError(errTooEarly)
	case <-deadline:
		c.Release()
		return p.sendError(errQueueFull)
	}
}

func (p *Put) sendError(err error) error {
	if p.Done() && p.err != nil {
		return p.err
	}
	return swift.E("backend.PUT", p.x.req.Addr+p.x.req.Path, swift.Unavailable, err)
}

// Finish marks the end of the body.
func (p *Put) Finish() {
	if p.ended {
		return
	}
	p.ended = true
	defer close(p.finish) // after the caller's own writes
	close(p.queue)
	switch {
	case p.sender != nil, p.inlineBody != nil:
	case p.Continued():
		p.writeEnd()
	default:
		p.startSender()
	}
}

// Response waits for the response. Call it after Finish or after Send has failed. It returns
// immediately if the Put is Done. The response body is buffered. A response to an incomplete
// body is returned like any other.
func (p *Put) Response(ctx context.Context) (*web.Response, error) {
	select {
	case <-p.done:
	case <-ctx.Done():
		p.Abort()
		return nil, swift.E("backend.PUT", p.x.req.Addr+p.x.req.Path, swift.Other, context.Cause(ctx))
	}
	if p.err != nil {
		return nil, p.err
	}
	return p.bufferedResponse(), nil
}

var errAborted = errors.New("aborted")

// Abort closes the connection unless the exchange has ended, and waits for the Put's
// goroutines.
func (p *Put) Abort() {
	p.cancel(errAborted)
	<-p.done
	if p.sender != nil {
		<-p.sender
	}
	for {
		select {
		case c, ok := <-p.queue:
			if !ok {
				return
			}
			c.Release()
		default:
			return
		}
	}
}
