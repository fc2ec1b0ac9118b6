package judge

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"apus/sim/mutant"
)

// isSlow reports whether a seed takes too long to run it once for each mutant.
func (w *detector) isSlow() bool { return w.cost() > 5*time.Second }

// detectTogether adds the results of the remaining seeds to some verdicts. Each seed runs with all of their mutants
// that remain, but with only one of each function at a time. [mutant.Pool] bisects a failure.
func (j *Judge) detectTogether(ctx context.Context, verdicts []*Verdict, rerun bool) error {
	byNumber := map[uint32]*Verdict{}
	for _, v := range verdicts {
		for _, w := range j.simulator {
			if rerun && !slices.Contains(v.Simulator.Reached, w.name) {
				j.cache.forget(w, v.ID)
			}
		}
		if !j.cachedFinding(v).Found() {
			byNumber[v.Number] = v
		}
	}
	pool := mutant.NewPool(slices.Collect(maps.Keys(byNumber)))
	pool.Conflict = func(a, b uint32) bool { // they can cancel each other
		return byNumber[a].File == byNumber[b].File && byNumber[a].Function == byNumber[b].Function
	}
	err := forEach(ctx, j.Jobs, j.simulator, func(ctx context.Context, w *detector) error {
		j.Progress(fmt.Sprintf("%d survivors on %s", len(pool.Remaining()), w.name))
		if _, cached := j.cache.get(w, ""); cached {
			if err := w.prepare(ctx); err != nil {
				return err
			}
		}
		t := &groupTrial{w: w, verdicts: byNumber}
		pool.Try(uint64(w.number), func(numbers []uint32, maxEvents int64) mutant.Outcome { return t.run(ctx, numbers, maxEvents) }, t.save)
		return t.err
	})
	for _, v := range verdicts {
		v.Simulator = *j.cachedFinding(v)
	}
	return err
}

// cachedFinding returns the simulator's finding in a verdict, with the cached results of the other seeds.
func (j *Judge) cachedFinding(v *Verdict) *Finding {
	f := v.Simulator
	f.Reached = slices.Clone(f.Reached)
	for _, w := range j.simulator {
		if slices.Contains(v.Simulator.Reached, w.name) {
			continue
		}
		if r, ok := j.cache.get(w, v.ID); ok && !r.Missed && !f.Found() {
			f.add(w, r.result)
		}
	}
	return &f
}

// groupTrial runs one seed with groups of mutants, and caches the results for each mutant.
type groupTrial struct {
	w        *detector
	verdicts map[uint32]*Verdict // by the number of their mutant

	last result
	err  error // the first error, which ends the runs
}

// run is a [mutant.Trial]. It leaves out the mutants that the seed does not reach or has already passed with.
func (t *groupTrial) run(ctx context.Context, numbers []uint32, maxEvents int64) mutant.Outcome {
	w := t.w
	numbers = slices.DeleteFunc(slices.Clone(numbers), func(n uint32) bool {
		_, cached := w.j.cache.get(w, t.verdicts[n].ID)
		return cached || !w.reaches(t.verdicts[n].ID)
	})
	if len(numbers) == 0 || t.err != nil { // also the run without a mutant, which has passed after the first failure
		return mutant.Outcome{}
	}
	var reached []byte
	if t.last, reached, t.err = w.execute(ctx, numbers, w.limit(), maxEvents); t.err != nil {
		return mutant.Outcome{}
	}
	if t.last.Failed != "" {
		if t.err = w.prepare(ctx); t.err != nil || w.base.Failed != "" {
			return mutant.Outcome{}
		}
	}
	if len(numbers) > 1 {
		t.last.Trace = "" // any of them may have changed it
	}
	out := mutant.Outcome{Failed: t.last.Failed != "", Events: t.last.events}
	out.Reached = slices.DeleteFunc(slices.Clone(numbers), func(n uint32) bool { return reached[n] == 0 })
	if out.Failed || maxEvents > 0 {
		return out
	}
	for _, n := range numbers {
		if reached[n] != 0 {
			t.save(n)
		} else if w.like != nil || len(out.Reached) == 0 { // nothing suggests that another run would reach it
			t.put(n, true)
		}
	}
	if bypassed := t.run(ctx, numbers, 0); bypassed.Failed { // the others may have kept their code from running
		return bypassed
	}
	return out
}

// save caches the last result for a mutant.
func (t *groupTrial) save(number uint32) { t.put(number, false) }

func (t *groupTrial) put(number uint32, missed bool) {
	if t.err == nil {
		t.err = t.w.j.cache.put(record{Detector: t.w.name, State: t.w.state, Mutant: t.verdicts[number].ID, Missed: missed, result: t.last})
	}
}
