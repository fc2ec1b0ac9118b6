package engine

import (
	"math/rand/v2"
	"sync"

	"apus/impl/assert"
	"apus/impl/perturb"
)

// PerturbedMark begins the names of the marks that count how often a perturbation point was taken.
const PerturbedMark = "perturbed: "

// Perturb turns on about a quarter of the points of package perturb, each with a rate of its own, until
// the returned function is called. A few points at a time reach further than all of them, which would
// keep each other from mattering. Each point is a part of the run; name tells those of several calls apart.
func (w *World) Perturb(name string) (end func()) {
	type choice struct {
		rng   *rand.Rand
		oneIn int
	}
	chosen := map[*perturb.Point]choice{}
	for _, p := range perturb.All() {
		rng := w.Stream("perturb " + p.Name + " in " + name)
		if rng.IntN(4) == 0 && w.Part("perturbation "+p.Name+" in "+name) {
			chosen[p] = choice{rng, 2 << rng.IntN(4)}
		}
	}
	var mu sync.Mutex
	return perturb.Use(func(p *perturb.Point) bool {
		mu.Lock()
		defer mu.Unlock()
		c, on := chosen[p]
		if !on || c.rng.IntN(c.oneIn) > 0 {
			return false
		}
		w.Mark(PerturbedMark + p.Name)
		w.Trace("perturbed", p.Name)
		return true
	})
}

// AssertionFailed names the violation of an assertion of package assert.
const AssertionFailed = "assertion/failed"

// noteAssertion records the first failed assertion of a run. Later ones are likely to be its consequences.
func (w *World) noteAssertion(f *assert.Failure) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.mu.assertion == nil {
		w.mu.assertion = &Violation{Check: AssertionFailed, At: w.Now(), Message: f.Claim + f.Values, Detail: string(f.Stack)}
	}
}

// FailedAssertion returns the first assertion of package assert that has failed, or nil. The engine
// adds it to the report; a scenario asks only in order to stop early.
func (w *World) FailedAssertion() *Violation {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.mu.assertion
}
