package panics

import (
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"
)

// WaitGroup is like sync.WaitGroup, but a panic in one of its goroutines continues in Wait. The
// goroutines must not wait for each other, nor the caller for them other than in Wait, unless a
// deferred call ends that wait.
type WaitGroup struct {
	group sync.WaitGroup
	first firstPanic
}

// Go calls fn in a new goroutine.
func (g *WaitGroup) Go(fn func()) {
	g.group.Go(func() {
		defer g.first.record()
		fn()
	})
}

// Wait waits for all goroutines, and panics if one of them has.
func (g *WaitGroup) Wait() {
	g.group.Wait()
	g.first.raise()
}

// Group is to errgroup.Group what WaitGroup is to sync.WaitGroup.
type Group struct {
	group errgroup.Group
	first firstPanic
}

// SetLimit makes Go wait while n goroutines are running.
func (g *Group) SetLimit(n int) { g.group.SetLimit(n) }

// Go calls fn in a new goroutine.
func (g *Group) Go(fn func() error) {
	g.group.Go(func() error {
		defer g.first.record()
		return fn()
	})
}

// Wait waits for all goroutines and returns the first error. It panics if one of them has.
func (g *Group) Wait() error {
	err := g.group.Wait()
	g.first.raise()
	return err
}

// firstPanic keeps the first panic of several goroutines.
type firstPanic struct{ value atomic.Pointer[any] }

// record must be deferred.
func (f *firstPanic) record() {
	if p := recover(); p != nil {
		failTest(p)
		value := WithStack(p)
		f.value.CompareAndSwap(nil, &value)
	}
}

func (f *firstPanic) raise() {
	if p := f.value.Swap(nil); p != nil {
		panic(*p)
	}
}
