// Package shrink minimizes a failing run. A run consists of parts, such as requests and faults, which are known only by
// name (engine.World.Part). The search leaves out as many as it can while the run still fails. It does not know how a
// case is run. A [Predicate] does that, usually in a worker process, and reports whether the failure is the same.
//
// The method is delta debugging: it tries to remove large groups of parts first, and then ever smaller ones.
//
// Several candidates may run in parallel. The first failing one in search order is taken, so
// the result does not depend on the number of workers.
package shrink

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
)

// Predicate runs a case and reports whether it fails as the original did. An
// error ends the search. It is called from several goroutines.
type Predicate func(ctx context.Context, c Case) (fails bool, err error)

// Options limit the search, and let it resume an earlier one. Functions may be nil.
type Options struct {
	Runs    int // maximum number of counted runs; 0 means 500
	Workers int // number of parallel runs; 0 means 1
	// Fails is true if the initial case is known to fail.
	Fails bool
	// Guesses returns cases that are smaller than the given one, the smallest failing case so
	// far. They are tried before any others, for as long as one of them fails.
	Guesses func(Case) []Case
	// Passes reports whether an earlier search saw the case with this [Case.Key] pass.
	Passes func(key string) bool
	// Tried is called after each counted run. Smaller is called with each failing case, before
	// any smaller one is tried. An error ends the search.
	Tried   func(run int, c Case, fails bool) error
	Smaller func(c Case) error
}

// ErrPasses means that the initial case does not fail.
var ErrPasses = errors.New("shrink: the case does not fail when it is run again")

// Result is the smallest failing case found.
type Result struct {
	Case
	Runs     int
	Complete bool // true if nothing more could be removed, false if the search stopped early
}

// Minimise searches for a smaller case that fails. If ctx is done or the predicate returns an
// error, it returns the best case so far with the error.
func Minimise(ctx context.Context, c Case, fails Predicate, opt Options) (Result, error) {
	if opt.Runs == 0 {
		opt.Runs = 500
	}
	s := &search{ctx: ctx, predicate: fails, opt: opt, best: c, seen: map[string]bool{}, passed: map[string]bool{}}
	if !opt.Fails && s.firstFailing([]Case{c}) < 0 {
		return s.result(), errors.Join(s.err, ErrPasses)
	}
	s.seen[c.Key()] = true
	for opt.Guesses != nil && s.firstFailing(opt.Guesses(s.best)) >= 0 {
	}
	for !s.stopped() {
		before := s.best.Key()
		s.reduce()
		if s.best.Key() == before {
			s.complete = !s.stopped()
			break
		}
	}
	return s.result(), s.err
}

// search is a search in progress.
type search struct {
	ctx       context.Context
	predicate Predicate
	opt       Options
	best      Case
	seen      map[string]bool // keys of the cases that were tried
	passed    map[string]bool // keys of cases that passed when run speculatively, and may still be tried
	runs      int
	err       error
	complete  bool
}

func (s *search) result() Result { return Result{s.best, s.runs, s.complete} }

func (s *search) stopped() bool {
	if s.err == nil {
		s.err = s.ctx.Err()
	}
	return s.err != nil || s.runs >= s.opt.Runs
}

// trial is a candidate and its result.
type trial struct {
	Case
	key   string
	index int // index among the candidates
	done  chan struct{}
	fails bool
	err   error
}

// firstFailing tries candidates until one fails, makes it the best case and returns its index,
// or -1 if none fails. Later candidates run speculatively on idle workers.
func (s *search) firstFailing(candidates []Case) int {
	if s.stopped() {
		return -1
	}
	trials := s.trials(candidates)
	ctx, cancel := context.WithCancel(s.ctx)
	var running sync.WaitGroup
	running.Go(func() { s.run(ctx, trials) })
	defer func() {
		cancel()
		running.Wait()
		for _, t := range trials {
			if t.finished() && t.err == nil && !t.fails {
				s.passed[t.key] = true
			}
		}
	}()
	for _, t := range trials {
		<-t.done
		if s.runs++; t.err != nil {
			if s.err = s.ctx.Err(); s.err == nil {
				s.err = fmt.Errorf("shrink: run %d: %w", s.runs, t.err)
			}
			return -1
		}
		s.seen[t.key] = true
		if t.fails {
			s.best = t.Case
			s.notify(s.opt.Smaller, t)
		}
		if s.opt.Tried != nil && s.err == nil {
			s.err = s.opt.Tried(s.runs, t.Case, t.fails)
		}
		switch {
		case t.fails:
			return t.index
		case s.err != nil:
			return -1
		}
	}
	return -1
}

func (s *search) notify(fn func(Case) error, t *trial) {
	if fn != nil {
		s.err = fn(t.Case)
	}
}

// trials returns the candidates that still need to be run, up to the remaining number of runs.
func (s *search) trials(candidates []Case) (out []*trial) {
	listed := map[string]bool{}
	for i, c := range candidates {
		key := c.Key()
		if s.seen[key] || listed[key] || s.opt.Passes != nil && s.opt.Passes(key) {
			continue
		}
		if len(out) == s.opt.Runs-s.runs {
			break
		}
		listed[key] = true
		out = append(out, &trial{Case: c, key: key, index: i, done: make(chan struct{})})
	}
	return out
}

// run runs trials in order, several in parallel, until ctx is done.
func (s *search) run(ctx context.Context, trials []*trial) {
	var running sync.WaitGroup
	defer running.Wait()
	slots := make(chan struct{}, max(1, s.opt.Workers))
	for _, t := range trials {
		if s.passed[t.key] {
			close(t.done)
			continue
		}
		slots <- struct{}{}
		running.Go(func() {
			if t.err = ctx.Err(); t.err == nil {
				t.fails, t.err = s.predicate(ctx, t.Case)
			}
			close(t.done)
			<-slots
		})
	}
}

func (t *trial) finished() bool {
	select {
	case <-t.done:
		return true
	default:
		return false
	}
}

// reduce tries to remove parts: all of them, then halves, then ever smaller chunks down to single parts.
func (s *search) reduce() {
	parts := s.best.Parts
	with := func(keep []string) Case { return Case{Seed: s.best.Seed, Parts: keep} }
	if len(parts) == 0 {
		return
	}
	size := (len(parts) + 1) / 2
	candidates := []Case{with(nil)}
	for from := 0; ; {
		var rests [][]string
		for at := from; at < len(parts); at += size {
			rest := slices.Concat(parts[:at], parts[min(at+size, len(parts)):])
			rests = append(rests, rest)
			candidates = append(candidates, with(rest))
		}
		all := len(candidates) - len(rests) // 1 if the first candidate removes everything
		found := s.firstFailing(candidates)
		candidates = nil
		switch {
		case found >= 0 && found < all:
			return
		case found >= 0:
			parts, from = rests[found-all], from+(found-all)*size
		case size == 1:
			return
		default:
			size, from = (size+1)/2, 0
		}
		if len(parts) == 0 {
			return
		}
		size = min(size, (len(parts)+1)/2)
	}
}
