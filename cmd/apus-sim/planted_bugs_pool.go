package main

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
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
		searches[l.combined.Numbers[m.Name]] = &bugSearch{l: l, m: m, workers: 1, begun: begun, seeds: l.seeds}
	}
	numbers := slices.Sorted(maps.Keys(searches))
	if len(numbers) == 0 {
		return 0, nil
	}
	pool := mutant.NewPool(numbers)
	pool.Conflict = l.combined.Conflict
	reachedFile, err := filepath.Abs(filepath.Join(l.dir, sharedBuild, "reached"))
	if err == nil {
		err = os.WriteFile(reachedFile, make([]byte, l.combined.Marker(slices.Max(numbers))+1), 0o644)
	}
	if err != nil {
		return 0, err
	}
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(max(1, l.jobs))
	for seed := uint64(1); seed <= l.seeds && len(pool.Remaining()) > 0 && ctx.Err() == nil; seed++ {
		group.Go(func() (err error) {
			l.display.show(fmt.Sprintf("planted-bugs: seed %d, %d bugs remain", seed, len(pool.Remaining())))
			var last engine.Result
			pool.Try(seed, func(bugs []uint32) bool {
				if err == nil {
					farm := searches[numbers[0]].farm(l.sharedBinary, argument.All(bugs, slices.Max(numbers)), argument.Reached+reachedFile)
					last, err = farm.One(ctx, engine.Job{Scenario: l.scenario, Seed: seed, Options: l.options})
				}
				err = cmp.Or(err, ctx.Err())
				return err == nil && last.Failed()
			}, func(bug uint32) {
				h := searches[bug]
				h.caught, h.seeds = &last, seed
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
	reached, err := os.ReadFile(reachedFile)
	if err != nil {
		return 0, err
	}
	var unreached []string
	for _, bug := range pool.Remaining() {
		if l.display.suspend(searches[bug].printResult); reached[l.combined.Marker(bug)] == 0 {
			unreached = append(unreached, searches[bug].m.Name)
		}
	}
	l.display.suspend(func() {
		fmt.Fprintf(l.out, "reached: %d of %d; no run executed the changed statements of %v\n", len(mutants)-len(unreached), len(mutants), unreached)
	})
	return len(mutants) - len(pool.Remaining()), nil
}
