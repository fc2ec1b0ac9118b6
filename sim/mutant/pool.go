package mutant

import (
	"math/rand/v2"
	"slices"
	"sync"
)

// Pool searches for many bugs at once. Most seeds find none of the bugs that remain, which one run
// with all of them enabled shows. If that run fails, bisection names the bugs that fail alone.
// A Pool is safe for concurrent use.
type Pool struct {
	// Conflict, if set, reports whether two bugs must not be enabled in the same run.
	Conflict func(a, b uint32) bool

	mu        sync.Mutex
	remaining []uint32
}

// NewPool returns a pool of the bugs with the given numbers.
func NewPool(numbers []uint32) *Pool { return &Pool{remaining: slices.Sorted(slices.Values(numbers))} }

// Remaining returns the bugs that have not been found.
func (p *Pool) Remaining() []uint32 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.remaining)
}

// Trial runs a seed with some bugs enabled. It also returns those whose changed code was executed.
type Trial func(bugs []uint32) (failed bool, reached []uint32)

// Try searches with one seed. found is called, directly after that run, for each bug with which the
// seed fails alone. A seed that fails without any bug finds nothing.
func (p *Pool) Try(seed uint64, run Trial, found func(bug uint32)) {
	bugs := p.Remaining()
	// Two bugs can hide each other, or fail only together. Each seed pairs them differently.
	rand.New(rand.NewPCG(seed, 0)).Shuffle(len(bugs), func(i, j int) { bugs[i], bugs[j] = bugs[j], bugs[i] })
	failsAnyway := sync.OnceValue(func() bool { failed, _ := run(nil); return failed })
	for len(bugs) > 0 {
		var group []uint32
		bugs = slices.DeleteFunc(bugs, func(bug uint32) bool {
			fits := p.Conflict == nil || !slices.ContainsFunc(group, func(other uint32) bool { return p.Conflict(bug, other) })
			if fits {
				group = append(group, bug)
			}
			return fits
		})
		if failed, reached := run(group); failed && !failsAnyway() {
			p.bisect(reached, true, run, found)
		}
	}
}

// bisect reports whether the bugs fail together. If they are suspected to, that is not tested.
func (p *Pool) bisect(bugs []uint32, suspected bool, run Trial, found func(uint32)) bool {
	remaining := p.Remaining()
	bugs = slices.DeleteFunc(slices.Clone(bugs), func(b uint32) bool { return !slices.Contains(remaining, b) })
	if len(bugs) == 0 {
		return false
	}
	if !suspected || len(bugs) == 1 {
		failed, reached := run(bugs)
		if !failed || len(reached) == 0 {
			return false
		}
		if len(bugs) == 1 {
			if p.remove(bugs[0]) {
				found(bugs[0])
			}
			return true
		}
		bugs = reached
	}
	half := len(bugs) / 2
	explained := p.bisect(bugs[:half], false, run, found)
	return p.bisect(bugs[half:], !explained, run, found) || explained || !suspected
}

func (p *Pool) remove(bug uint32) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	i := slices.Index(p.remaining, bug)
	if i >= 0 {
		p.remaining = slices.Delete(p.remaining, i, i+1)
	}
	return i >= 0
}
