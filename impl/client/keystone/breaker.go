package keystone

import (
	"errors"
	"sync"
	"time"

	"apus/impl/host"
)

// breaker is a circuit breaker. It opens when a request times out and no other request has had a
// response meanwhile. It then admits one request at a time and fails the others at once, so that
// an unresponsive server does not hold up every client for the whole timeout. It closes with the
// next response, or when no request has timed out for period.
type breaker struct {
	period time.Duration
	mu     struct {
		sync.Mutex
		responses uint64
		open      bool
		opened    host.Stopwatch
		probing   bool
	}
}

var errUnresponsive = errors.New("not sent, because recent requests timed out")

// admit returns an error, or a function that must be called with the outcome of the request.
func (b *breaker) admit() (done func(responded, timedOut bool), err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	probe := b.mu.open && b.mu.opened.Elapsed() < b.period
	if probe && b.mu.probing {
		return nil, errUnresponsive
	}
	b.mu.probing = b.mu.probing || probe
	before := b.mu.responses
	return func(responded, timedOut bool) {
		b.mu.Lock()
		defer b.mu.Unlock()
		if probe {
			b.mu.probing = false
		}
		switch {
		case responded:
			b.mu.responses++
			b.mu.open = false
		case timedOut && b.mu.responses == before:
			b.mu.open, b.mu.opened = true, host.StartStopwatch()
		}
	}, nil
}
