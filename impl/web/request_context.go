package web

import (
	"context"
	"sync"
	"time"
)

// requestContext is the context of a request. It is canceled when the client disconnects,
// which a watcher goroutine detects by reading from the connection. Most small requests never
// call Done or Err, so the watcher starts on the first such call, and not before the request
// body has been read.
type requestContext struct {
	c  *conn
	mu struct {
		sync.Mutex
		ctx         context.Context // created on first use
		cancel      context.CancelFunc
		canceled    bool          // the request has ended or the client has disconnected
		connFree    bool          // nothing else is reading from the connection
		stopping    bool          // the watcher is being stopped
		awaitsFirst bool          // the watcher waits for the first byte after the request
		watcherDone chan struct{} // closed when the watcher exits; nil if there is none
	}
}

var _ context.Context = (*requestContext)(nil)

// begin initializes the context, assuming that the request has no body.
func (l *requestContext) begin(c *conn) {
	l.c = c
	l.mu.connFree = true
}

// Deadline implements context.Context.
func (l *requestContext) Deadline() (time.Time, bool) { return time.Time{}, false }

// Done implements context.Context.
func (l *requestContext) Done() <-chan struct{} { return l.underlying().Done() }

// Err implements context.Context.
func (l *requestContext) Err() error { return l.underlying().Err() }

// Value implements context.Context.
func (l *requestContext) Value(key any) any {
	l.mu.Lock()
	ctx := l.mu.ctx
	l.mu.Unlock()
	if ctx == nil {
		ctx = l.c.serving.base
	}
	return ctx.Value(key)
}

// underlying returns the underlying context, creating it on first use.
func (l *requestContext) underlying() context.Context {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.ctx == nil {
		l.mu.ctx, l.mu.cancel = context.WithCancel(l.c.serving.base)
		if l.mu.canceled {
			l.mu.cancel()
		}
		l.watchLocked()
	}
	return l.mu.ctx
}

// watchLocked starts the watcher if it is needed and the connection is free.
func (l *requestContext) watchLocked() {
	if l.mu.ctx == nil || !l.mu.connFree || l.mu.canceled || l.mu.watcherDone != nil {
		return
	}
	l.c.in.clearDeadline()
	watch := make(chan struct{})
	l.mu.watcherDone, l.mu.awaitsFirst = watch, l.c.br.Buffered() == 0
	go func() {
		defer close(watch)
		l.watchDisconnect()
	}()
}

// watchDisconnect reads ahead until the client disconnects or pipelined requests fill the
// buffer.
func (l *requestContext) watchDisconnect() {
	br := l.c.br
	for br.Buffered() < br.Size() {
		_, err := br.Peek(br.Buffered() + 1)
		l.mu.Lock()
		stopping := l.mu.stopping
		l.mu.awaitsFirst = false
		l.mu.Unlock()
		if stopping {
			return
		}
		if err != nil {
			l.cancel()
			return
		}
	}
}

// releaseConn lets the watcher read from the connection until claimConn or end.
func (l *requestContext) releaseConn() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.connFree = true
	l.watchLocked()
}

// longAgo is a deadline that interrupts a Read immediately.
var longAgo = time.Unix(1, 0)

// claimConn stops the watcher so that the caller can read from the connection.
func (l *requestContext) claimConn() {
	l.mu.Lock()
	l.mu.connFree = false
	watch := l.mu.watcherDone
	l.mu.stopping = watch != nil
	l.mu.Unlock()
	if watch == nil {
		return
	}
	_ = l.c.nc.SetReadDeadline(longAgo)
	<-watch
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.watcherDone, l.mu.stopping = nil, false
}

func (l *requestContext) cancel() {
	l.mu.Lock()
	l.mu.canceled = true
	cancel := l.mu.cancel
	l.mu.Unlock()
	if cancel != nil {
		cancel()
	}
}

// end cancels the context at the end of the request, and stops the watcher. If the connection is kept alive, it does not
// interrupt a watcher that already waits for the next request, but returns a channel that is closed when that read ends.
func (l *requestContext) end(keepAlive bool) (pendingRead <-chan struct{}) {
	defer l.cancel()
	l.mu.Lock()
	if keepAlive && l.mu.awaitsFirst {
		l.mu.stopping, pendingRead = true, l.mu.watcherDone
	}
	l.mu.Unlock()
	if pendingRead == nil {
		l.claimConn()
	}
	return pendingRead
}
