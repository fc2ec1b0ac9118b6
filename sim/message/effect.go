package message

import (
	"context"
	"errors"
	"io"
	"net/http"
	"testing/iotest"
	"time"

	"apus/impl/host"
	"apus/impl/web"
)

// Effect is what happens to a request.
type Effect string

// The effects.
const (
	Deliver   Effect = ""
	Fail      Effect = "fails"                  // it gets 503 without reaching the server
	Unmounted Effect = "gets 507"               // likewise
	NotFound  Effect = "gets 404"               // likewise
	Empty     Effect = "gets 204"               // likewise
	FailLate  Effect = "fails after its body"   // so that no handoff takes over
	FailAfter Effect = "takes effect and fails" // its response is replaced by 503
	Lose      Effect = "gets no response"       // it takes effect, and the sender times out
	Truncate  Effect = "gets half of its body"
	NoCommit  Effect = "is stored but not committed" // for erasure-coded writes
	Kill      Effect = "kills the proxy"             // between filters
	// Disconnect delivers it once the proxy has lost the client.
	Disconnect Effect = "arrives as the client disconnects"
	Abandon    Effect = "hangs after half of its body, and the client disconnects"
)

const (
	// maxSilence exceeds the time for which a sender waits for a response.
	maxSilence = 8 * time.Second
	// noticeTime is how long a proxy needs to notice that its client has gone.
	noticeTime = 10 * time.Millisecond
)

func (e Effect) apply(ctx context.Context, r *Request, req *web.Request, next web.Handler) *web.Response {
	switch e {
	case Deliver:
		return next.Serve(ctx, req)
	case Disconnect:
		r.Disconnect()
		time.Sleep(noticeTime)
		return next.Serve(ctx, req)
	case Truncate:
		return truncate(next.Serve(ctx, req), r.Yield)
	case Abandon:
		return truncate(next.Serve(ctx, req), func() { r.Disconnect(); time.Sleep(noticeTime) })
	case NoCommit:
		req.Phases = uncommitted{req.Phases}
		return next.Serve(ctx, req)
	case Unmounted:
		return web.NewResponse(http.StatusInsufficientStorage)
	case NotFound:
		return web.NewResponse(http.StatusNotFound)
	case Empty:
		return web.NewResponse(http.StatusNoContent)
	case FailLate:
		req.Body = discarded{req.Body}
		next.Serve(ctx, req).Discard()
		if time.Now().Unix()%2 == 0 { // the failures of half of the requests come after the other nodes have stored the body
			_ = host.Sleep(ctx, 100*time.Millisecond)
		}
	case FailAfter:
		next.Serve(ctx, req).Discard()
	case Lose:
		next.Serve(ctx, req).Discard()
		_ = host.Sleep(ctx, maxSilence) // it ends early when the sender gives up
	}
	return web.NewResponse(http.StatusServiceUnavailable)
}

var errTruncated = errors.New("the body was truncated by an injected fault")

// truncate makes a body break off after its first half, once atBreak has returned.
func truncate(resp *web.Response, atBreak func()) *web.Response {
	if resp.OK() && resp.ContentLength > 1 && resp.Body != http.NoBody {
		resp.Body = truncated{io.MultiReader(io.LimitReader(resp.Body, resp.ContentLength/2), breakOff(atBreak)), resp.Body}
	}
	return resp
}

type truncated struct {
	io.Reader
	io.Closer
}

// breakOff is the missing rest of a body.
type breakOff func()

func (wait breakOff) Read([]byte) (int, error) {
	wait()
	return 0, errTruncated
}

// discarded receives a body, and then fails to deliver it.
type discarded struct{ web.Reader }

func (d discarded) Read([]byte) (int, error) {
	_, _ = io.Copy(io.Discard, d.Reader) // it fails either way
	return 0, errTruncated
}

// uncommitted breaks off a request after its first phase.
type uncommitted struct{ web.Phases }

func (u uncommitted) Next(h http.Header) (web.Reader, error) {
	_, err := u.Phases.Next(h)
	return iotest.ErrReader(errTruncated), err
}

// yieldingCommit lets other requests run before the second phase of a request.
type yieldingCommit struct {
	web.Phases
	yield func()
}

func (c yieldingCommit) Next(h http.Header) (web.Reader, error) {
	body, err := c.Phases.Next(h)
	c.yield()
	return body, err
}
