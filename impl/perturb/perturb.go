// Package perturb lets a simulation choose behaviour that is legal but rare: a cache miss, an eviction,
// an early timeout, a batch of one. Code that depends on the usual case then fails in a short run.
//
// A point is declared by one line in this package and used by one condition:
//
//	if cached && !perturb.InfoCacheMiss.Taken() {
//
// Both branches must be ones that production can take by itself. In production no point is taken,
// and asking costs one atomic load.
package perturb

import (
	"slices"
	"sync/atomic"
)

// Point is a place with a rare alternative. It is safe for concurrent use.
type Point struct {
	Name string // unique
	Doc  string // describes the alternative
}

var (
	all     []*Point
	chooser atomic.Pointer[func(*Point) bool]
)

func point(name, doc string) *Point {
	p := &Point{name, doc}
	all = append(all, p)
	return p
}

// All returns every point.
func All() []*Point { return slices.Clone(all) }

// Taken reports whether to take the rare alternative this time.
func (p *Point) Taken() bool {
	choose := chooser.Load()
	return choose != nil && (*choose)(p)
}

// Choose returns rare if the point is taken, and otherwise usual.
func Choose[T any](p *Point, usual, rare T) T {
	if p.Taken() {
		return rare
	}
	return usual
}

// Use lets choose decide for all points of the process until restore is called. choose may be called
// concurrently and with locks held.
func Use(choose func(*Point) bool) (restore func()) {
	previous := chooser.Swap(&choose)
	return func() { chooser.Store(previous) }
}
