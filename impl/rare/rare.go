// Package rare implements coverage marks: counters for code paths that are hard to reach, such
// as an error in the middle of an operation, a lost race or replicas that disagree. Bugs hide
// in such paths, and a test that never reaches one proves nothing about it.
//
// A mark is declared by one line in places.go and hit by one line in the code:
//
//	rare.HandoffWritten.Hit()
//
// A hit costs one atomic addition and needs no reader. The simulator reads the counters to
// report which marks its runs have reached and which they have not.
//
// make nightly requires that some seed hits each mark. If none does, extend the workload or the
// faults. unreached in sim/scenario/coverage_marks.go lists the marks that are exempt.
package rare

import (
	"slices"
	"sync/atomic"
)

// Place is a coverage mark. It is safe for concurrent use.
type Place struct {
	Name string // unique
	Doc  string // describes the event that the mark counts
	hits atomic.Int64
}

// all holds every mark, in the order of places.go.
var all []*Place

func place(name, doc string) *Place {
	p := &Place{Name: name, Doc: doc}
	all = append(all, p)
	return p
}

// All returns every coverage mark.
func All() []*Place { return slices.Clone(all) }

// Hit records that the mark was reached.
func (p *Place) Hit() { p.hits.Add(1) }

// HitIf calls Hit if cond is true. It is for a mark that has no branch of its own.
func (p *Place) HitIf(cond bool) {
	if cond {
		p.hits.Add(1)
	}
}

// Hits returns how often this process has reached the mark.
func (p *Place) Hits() int64 { return p.hits.Load() }
