package main

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"apus/sim/engine"
	"apus/sim/mutant"
	"apus/sim/mutate/argument"
)

// searchPooled searches with one scenario for all bugs of the shared binary at once.
func (l *bugSuite) searchPooled(ctx context.Context, mutants []mutant.Mutant) (found int, err error) {
	searches, begun := map[uint32]*bugSearch{}, time.Now()
	for _, m := range mutants {
		searches[l.combined.Numbers[m.Name]] = &bugSearch{l: l, m: m, workers: 1, begun: begun}
	}
	numbers := slices.Sorted(maps.Keys(searches))
	if len(numbers) == 0 {
		return 0, nil
	}
	pool := mutant.NewPool(numbers)
	pool.Conflict = l.combined.Conflict
	var everReached sync.Map
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(max(1, l.jobs))
	var tried uint64
	for ; l.permits(tried+1, begun) && len(pool.Remaining()) > 0 && ctx.Err() == nil; tried++ {
		seed := l.skipped + tried + 1
		group.Go(func() (err error) {
			l.display.show(fmt.Sprintf("planted-bugs: seed %d, %d bugs remain", seed, len(pool.Remaining())))
			var last engine.Result
			pool.Try(seed, func(bugs []uint32, maxEvents int64) (out mutant.Outcome) {
				if err == nil {
					job := engine.Job{Scenario: l.scenario, Seed: seed, Options: l.options, MaxEvents: maxEvents}
					last, out.Reached, err = searches[numbers[0]].runPooled(ctx, job, bugs, slices.Max(numbers))
				}
				for _, bug := range out.Reached {
					everReached.Store(bug, true)
				}
				if err = cmp.Or(err, ctx.Err()); last.Report != nil {
					out.Events = last.Report.Events
				}
				out.Failed = err == nil && last.Failed()
				return out
			}, func(bug uint32) {
				h := searches[bug]
				h.caught, h.seeds = &last, seed-l.skipped
				l.display.suspend(h.printResult)
				err = saveArtifacts(filepath.Join(l.dir, h.m.Name), "", &last)
				h.caught = nil // megabytes
			})
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return 0, err
	}
	var unreached []string
	for _, bug := range pool.Remaining() {
		searches[bug].seeds = tried
		l.display.suspend(searches[bug].printResult)
		if _, ok := everReached.Load(bug); !ok {
			unreached = append(unreached, searches[bug].m.Name)
		}
	}
	l.display.suspend(func() {
		fmt.Fprintf(l.out, "reached: %d of %d; no run executed the changed statements of %v\n", len(mutants)-len(unreached), len(mutants), unreached)
	})
	return len(mutants) - len(pool.Remaining()), nil
}

// runPooled runs a job with some of the bugs up to the number last, and returns those that it has reached.
func (h *bugSearch) runPooled(ctx context.Context, job engine.Job, bugs []uint32, last uint32) (r engine.Result, reached []uint32, err error) {
	l := h.l
	file, err := filepath.Abs(filepath.Join(l.dir, sharedBuild, fmt.Sprintf("reached-%020d", job.Seed)))
	if err == nil {
		err = os.WriteFile(file, make([]byte, l.combined.Marker(last)+1), 0o644)
	}
	if err != nil {
		return r, nil, err
	}
	defer os.Remove(file)
	farm := h.farm(l.sharedBinary, argument.All(bugs, last), argument.Reached+file)
	if r, err = farm.One(ctx, job); err != nil {
		return r, nil, err
	}
	marks, err := os.ReadFile(file)
	if err != nil {
		return r, nil, err
	}
	return r, slices.DeleteFunc(slices.Clone(bugs), func(bug uint32) bool { return marks[l.combined.Marker(bug)] == 0 }), nil
}
