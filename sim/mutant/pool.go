package mutant

import (
	"cmp"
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
	passes    map[uint32]int // by bug, the runs that have executed it without a failure
}

// NewPool returns a pool of the bugs with the given numbers.
func NewPool(numbers []uint32) *Pool {
	return &Pool{remaining: slices.Sorted(slices.Values(numbers)), passes: map[uint32]int{}}
}

// Remaining returns the bugs that have not been found.
func (p *Pool) Remaining() []uint32 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.remaining)
}

// Outcome is the result of a run with some bugs enabled.
type Outcome struct {
	Failed  bool
	Reached []uint32 // the enabled bugs whose changed code was executed
	Events  int64    // the length of the run, or 0 if it is unknown
}

// Trial runs a seed with some bugs enabled. If maxEvents is not 0, it may end the run there and
// report no failure.
type Trial func(bugs []uint32, maxEvents int64) Outcome

// Try searches with one seed. found is called, directly after that run, for each bug with which the
// seed fails alone. A seed that fails without any bug finds nothing.
func (p *Pool) Try(seed uint64, run Trial, found func(bug uint32)) {
	bugs := p.Remaining()
	// Two bugs can hide each other, or fail only together. Each seed pairs them differently.
	rand.New(rand.NewPCG(seed, 0)).Shuffle(len(bugs), func(i, j int) { bugs[i], bugs[j] = bugs[j], bugs[i] })
	s := &seedSearch{Pool: p, run: run, found: found, failsAnyway: sync.OnceValue(func() bool { return run(nil, 0).Failed })}
	for len(bugs) > 0 {
		var group []uint32
		bugs = slices.DeleteFunc(bugs, func(bug uint32) bool {
			fits := p.Conflict == nil || !slices.ContainsFunc(group, func(other uint32) bool { return p.Conflict(bug, other) })
			if fits {
				group = append(group, bug)
			}
			return fits
		})
		s.search(group)
	}
}

// seedSearch is the search with one seed.
type seedSearch struct {
	*Pool
	run   Trial
	found func(uint32)
	// failsAnyway runs the seed once without any bug.
	failsAnyway func() bool
}

// search removes culprits from a group of bugs until the rest passes.
func (s *seedSearch) search(group []uint32) {
	for group = s.stillMissing(group); len(group) > 0; group = s.stillMissing(group) {
		out := s.run(group, 0)
		if !out.Failed {
			s.notePassed(out.Reached)
			return
		}
		if s.failsAnyway() {
			return
		}
		if !s.bisect(out) { // the bugs fail only together
			if len(group) > 1 {
				s.search(group[:len(group)/2])
				s.search(group[len(group)/2:])
			}
			return
		}
	}
}

// horizon returns after how many events a run with fewer bugs would have had the same failure.
func horizon(failure Outcome) int64 { return failure.Events + failure.Events/5 }

// bisect looks for one bug that explains a failure, and reports whether it has found one.
func (s *seedSearch) bisect(failure Outcome) bool {
	for suspects := s.stillMissing(failure.Reached); len(suspects) > 0; {
		likely, others := s.split(suspects)
		limit := horizon(failure)
		if len(likely) == 1 && len(others) == 0 {
			limit = 0
		}
		switch out := s.run(likely, limit); {
		case !out.Failed || len(out.Reached) == 0:
			suspects = others
		case len(likely) > 1:
			failure, suspects = out, out.Reached
		default:
			if s.remove(likely[0]) {
				s.found(likely[0])
			}
			return true
		}
	}
	return false
}

// split divides suspects into two parts that are about as likely to hold the culprit. A bug is
// the less suspect, the more runs have executed it and passed.
func (p *Pool) split(suspects []uint32) (likely, others []uint32) {
	p.mu.Lock()
	defer p.mu.Unlock()
	suspects = slices.Clone(suspects)
	slices.SortStableFunc(suspects, func(a, b uint32) int { return cmp.Compare(p.passes[a], p.passes[b]) })
	weight := func(bug uint32) float64 { return 1 / float64(1+p.passes[bug]) }
	var rest float64
	for _, bug := range suspects {
		rest += weight(bug)
	}
	n := 1
	for taken := weight(suspects[0]); n < len(suspects)-1 && 2*taken+weight(suspects[n]) <= rest; n++ {
		taken += weight(suspects[n])
	}
	return suspects[:n], suspects[n:]
}

func (p *Pool) notePassed(reached []uint32) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, bug := range reached {
		p.passes[bug]++
	}
}

// stillMissing returns the bugs that no seed has found meanwhile.
func (p *Pool) stillMissing(bugs []uint32) []uint32 {
	remaining := p.Remaining()
	return slices.DeleteFunc(slices.Clone(bugs), func(bug uint32) bool { return !slices.Contains(remaining, bug) })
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
