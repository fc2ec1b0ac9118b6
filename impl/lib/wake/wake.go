// Package wake lets any number of goroutines tell one other that it has work.
package wake

import (
	"context"
	"time"
)

// Signal wakes one goroutine. Calls of Wake that it has not yet seen count as one.
type Signal chan struct{}

// New returns a signal that has not been given.
func New() Signal { return make(Signal, 1) }

// Wake ends the current or the next call of Wait. It does not block.
func (s Signal) Wake() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// Wait returns after a call of Wake, a timeout or the end of ctx. Its result is ctx's error.
func (s Signal) Wait(ctx context.Context, timeout time.Duration) error {
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	select {
	case <-s:
	case <-timer.C:
	case <-ctx.Done():
	}
	return ctx.Err()
}
