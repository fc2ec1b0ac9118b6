package s3api

import (
	"context"
	"encoding/xml"
	"io"
	"net/http"
	"strings"
	"time"

	"apus/impl/lib/panics"
	"apus/impl/s3/s3err"
	"apus/impl/web"
)

const (
	// keepAliveDelay is how long a slow operation may run before the response starts. The
	// client then gets a 200 header and periodic whitespace. As in S3, a later error is
	// reported in the body of that 200.
	keepAliveDelay = 10 * time.Second
	// keepAliveInterval is how often whitespace is sent.
	keepAliveInterval = 5 * time.Second
	// maxDeferredResponse limits the size of a document that follows the early 200.
	maxDeferredResponse = 1 << 20
)

// keepAliveBody is the body of a response whose result is not yet known.
type keepAliveBody struct {
	responder *responder
	cancel    context.CancelFunc
	detach    func() bool // keeps a disconnect from canceling the work
	limit     *time.Timer
	result    chan workResult
	pending   []byte       // to be sent
	done      bool         // pending is the end of the body
	timeout   *s3err.Error // set if the body has ended before the work
}

// workResult holds the return values or the panic of the work function.
type workResult struct {
	resp     *web.Response
	err      error
	panicked any
}

var _ io.ReadCloser = (*keepAliveBody)(nil)

// withKeepAlive runs work that may be slow, with a call that is canceled when the client disconnects. If work takes
// longer than keepAliveDelay, withKeepAlive returns a 200 whose body is whitespace until the result is known. After limit
// the client gets a retryable error and the work continues, so that a retry can find it finished.
func (rs *responder) withKeepAlive(limit time.Duration, work func(*call) (*web.Response, error)) (*web.Response, error) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(rs.call.ctx))
	own := *rs.call
	own.ctx = ctx
	w := &keepAliveBody{responder: rs, cancel: cancel, result: make(chan workResult, 1)}
	w.detach, w.limit = context.AfterFunc(rs.call.ctx, cancel), time.NewTimer(limit)
	go w.run(&own, work)
	timer := time.NewTimer(keepAliveDelay)
	defer timer.Stop()
	select {
	case e := <-w.result:
		w.stop()
		if e.panicked != nil {
			panic(e.panicked) // re-panic on the request's goroutine, where panics are handled
		}
		return e.resp, e.err
	case <-timer.C:
	}
	w.pending = []byte(xml.Header)
	// Close may keep the connection busy after the response, so a retry must use another one.
	header := http.Header{"Content-Type": {"application/xml"}, "Connection": {"close"}}
	return &web.Response{Status: http.StatusOK, Header: header, Body: w, ContentLength: -1}, nil
}

// stop cancels the work and releases the timer.
func (w *keepAliveBody) stop() {
	w.detach()
	w.limit.Stop()
	w.cancel()
}

// run calls work, and sends its result or its panic to w.result.
func (w *keepAliveBody) run(c *call, work func(*call) (*web.Response, error)) {
	var e workResult
	defer func() {
		e.panicked = panics.WithStack(recover())
		w.result <- e
	}()
	e.resp, e.err = work(c)
}

// Read returns whitespace until the work has finished, and then its result.
func (w *keepAliveBody) Read(p []byte) (int, error) {
	if len(w.pending) == 0 && w.done {
		return 0, io.EOF
	}
	if len(w.pending) == 0 {
		timer := time.NewTimer(keepAliveInterval)
		defer timer.Stop()
		select {
		case e := <-w.result:
			w.done = true
			if e.panicked != nil {
				panic(e.panicked)
			}
			w.pending = w.document(e)
		case <-w.limit.C:
			w.detach()
			w.done, w.timeout = true, s3err.ServiceUnavailable.WithReason("timeout")
			w.timeout.ExplainUnavailable(w.responder.call.client.Meta.Failures.Load())
			w.pending = w.document(workResult{resp: w.timeout.Response(w.responder.call.client.Meta.TxnID)})
		case <-timer.C:
			w.pending = []byte(" ")
		}
	}
	n := copy(p, w.pending)
	w.pending = w.pending[n:]
	return n, nil
}

// document returns the result without the XML declaration, which was already sent.
func (w *keepAliveBody) document(e workResult) []byte {
	if e.err != nil {
		e.resp = w.responder.errorResponse(e.err)
	}
	text, _ := e.resp.ReadAll(maxDeferredResponse) // it is in memory
	return append([]byte("\n"), strings.TrimPrefix(string(text), xml.Header)...)
}

// Close waits for the work to finish, and cancels it first if the client has not read the entire
// response. The server calls Close after it has sent the end of the body.
func (w *keepAliveBody) Close() error {
	defer w.stop()
	if !w.done {
		w.cancel()
	}
	if !w.done || w.timeout != nil {
		if e := <-w.result; e.resp != nil {
			e.resp.Abandon()
		}
	}
	if w.timeout != nil {
		w.responder.logError(w.timeout) // only now, because the work also adds to the log line
	}
	w.done, w.timeout = true, nil
	return nil
}
