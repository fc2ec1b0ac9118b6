// Package heartbeat implements responses whose status is sent before the work is done. Spaces
// keep the connection alive in the meantime, and the body ends with a [Report] of the outcome.
// Clients request this with heartbeat=on.
//
// A report is encoded in the format that the client accepts: "key: value" lines followed by
// "Errors:" and "name, status" lines; a JSON object whose Errors are pairs; or XML with the
// keys as elements, in lower case with underscores.
package heartbeat

import (
	"context"
	"io"
	"time"

	"apus/impl/lib/panics"
)

// Body is the body of a heartbeat response. The work starts on the first Read.
type Body struct {
	ctx    context.Context
	cancel context.CancelFunc
	every  time.Duration
	work   func(context.Context) []byte
	done   chan result // nil before the first Read
	rest   []byte      // unread part of the report
	ended  bool
}

// result holds the return value or the panic value of work.
type result struct {
	report   []byte
	panicked any
}

var _ io.ReadCloser = (*Body)(nil)

// NewBody returns a body that yields one space immediately, another after each interval every
// while work runs, and then the result of work. work runs once, in its own goroutine. Close
// cancels its context and waits for it. ctx must live as long as the body.
func NewBody(ctx context.Context, every time.Duration, work func(context.Context) []byte) *Body {
	ctx, cancel := context.WithCancel(ctx)
	return &Body{ctx: ctx, cancel: cancel, every: every, work: work}
}

func (b *Body) Read(p []byte) (int, error) {
	switch {
	case len(p) == 0:
		return 0, nil
	case b.ended:
		n := copy(p, b.rest)
		if b.rest = b.rest[n:]; n == 0 {
			return 0, io.EOF
		}
		return n, nil
	case b.done == nil: // send the first space immediately, to flush the status
		b.done = make(chan result, 1)
		go b.run()
		return copy(p, " "), nil
	}
	var beat <-chan time.Time
	if b.every > 0 {
		timer := time.NewTimer(b.every)
		defer timer.Stop()
		beat = timer.C
	}
	select {
	case r := <-b.done:
		b.rest, b.ended = r.report, true
		if r.panicked != nil {
			panic(r.panicked) // re-panic in the request's goroutine, which recovers panics
		}
		return b.Read(p)
	case <-beat:
		return copy(p, " "), nil
	}
}

func (b *Body) run() {
	var r result
	defer func() {
		r.panicked = panics.WithStack(recover())
		b.done <- r
	}()
	r.report = b.work(b.ctx)
}

// Close stops the work.
func (b *Body) Close() error {
	b.cancel()
	if b.done != nil && !b.ended {
		<-b.done
	}
	b.ended, b.rest = true, nil
	return nil
}
