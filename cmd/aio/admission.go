package aio

import (
	"context"
	"io"
	"net/http"
	"sync"
	"time"

	"apus/impl/web"
)

// A client request causes dozens of requests between the servers, all with timeouts, and all on the
// same processors. Without a limit they time out while they wait for each other, so excess client
// requests wait in front of the proxy, where no timeout runs.
const (
	slotsPerCPU = 8
	// slotLease is how long a request, such as a large copy, can keep others waiting.
	slotLease = 5 * time.Second
	// uploadPatience is how long a request can keep its slot while it waits for the client's body.
	uploadPatience = 10 * time.Millisecond
)

// limitConcurrency lets n requests into next at a time, in order of arrival. Sending a response's
// body takes no slot, and neither does a health check.
func limitConcurrency(n int, next web.Handler) web.Handler {
	slots := make(chan struct{}, n)
	return web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
		if req.Path == "/healthcheck" && !req.ForS3() {
			return next.Serve(ctx, req)
		}
		select {
		case slots <- struct{}{}:
		case <-ctx.Done():
			return web.NewResponse(http.StatusServiceUnavailable) // the connection is closed
		}
		release := sync.OnceFunc(func() { <-slots })
		defer release()
		defer time.AfterFunc(slotLease, release).Stop()
		if req.ContentLength != 0 {
			req.Body = &admittedBody{req.Body, uploadPatience, release}
		}
		return next.Serve(ctx, req)
	})
}

// admittedBody releases a request's slot once its reads have taken too long in total.
type admittedBody struct {
	from     io.Reader
	patience time.Duration // what is left of uploadPatience
	release  func()
}

func (b *admittedBody) Read(p []byte) (int, error) {
	if b.patience <= 0 {
		b.release()
		return b.from.Read(p)
	}
	start, timer := time.Now(), time.AfterFunc(b.patience, b.release)
	defer timer.Stop()
	n, err := b.from.Read(p)
	b.patience -= time.Since(start)
	return n, err
}
