package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"apus/sim/cover"
	"apus/sim/engine"
	"apus/sim/explore"
)

func exploreCommand(s *settings) *cobra.Command {
	e := &exploration{s: s}
	var first uint64
	var corpus string
	cmd := &cobra.Command{
		Use:   "explore",
		Short: "Run a coverage-guided search",
		Long: `Search for runs that cover new blocks of code in impl or hit new coverage marks (see
apus-sim marks). They are saved in a corpus and mutated, most often those with the
rarest coverage. A mutation regenerates one part of the workload or the faults.
Every run is checked as in apus-sim run.

In the root of the source tree, the command compiles a simulator with Go's coverage
instrumentation. Elsewhere, or without Go, only the marks guide the search.

A run stays in the corpus while it has a block or mark that fewer than two other runs
have. The next search runs the corpus first, so the corpus is also a regression test.`,
		Example: "  apus-sim explore --scenario general --stop-after 10m\n  apus-sim explore --scenario heal --runs 200 --corpus nightly",
		Args:    noArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if cmd.Flags().Changed("runs") == cmd.Flags().Changed("stop-after") {
				return errors.New("give exactly one of --runs and --stop-after to limit the search")
			}
			if cmd.Flags().Changed("stop-after") && e.stopAfter <= 0 || cmd.Flags().Changed("runs") && e.runs < 1 {
				return errors.New("--runs and --stop-after must be positive, for example 100 or 10m")
			}
			found, err := s.registry.find(s.scenario)
			if err != nil {
				return err
			}
			if e.search, err = explore.New(corpus, s.scenario, found, first); err != nil {
				return err
			}
			switch remove, err := s.instrument(cmd); {
			case errors.Is(err, cover.ErrUnavailable):
				fmt.Fprintf(cmd.ErrOrStderr(), "only coverage marks guide this search: %v\n", err)
			case err != nil:
				return err
			default:
				defer remove()
			}
			return e.run(cmd)
		},
	}
	f := cmd.Flags()
	f.StringVar(&s.scenario, "scenario", "random", "scenario to run: general, or one of its presets")
	f.StringVar(&corpus, "corpus", "out/corpus", "directory of saved runs")
	f.IntVar(&e.runs, "runs", 0, "number of runs")
	f.DurationVar(&e.stopAfter, "stop-after", 0, "stop after this wall-clock time, not counting compilation, for example 10m")
	seedFlag(f, &first, "first", 0, "the first new seed (default: after the seeds in the corpus)")
	s.workerFlags(cmd)
	return cmd
}

// exploration is one invocation of explore.
type exploration struct {
	s         *settings
	search    *explore.Search
	runs      int // 0 means run until stopAfter
	stopAfter time.Duration

	findings
	newMarks  int // coverage marks hit for the first time
	newBlocks int // blocks covered for the first time
}

// roundSize is the number of runs in a batch, after which the next batch is generated. It is
// independent of the number of CPUs, which would otherwise change the results.
const roundSize = 16

func (e *exploration) run(cmd *cobra.Command) error {
	farm, err := e.s.farm()
	if err != nil {
		return err
	}
	unlock, err := e.s.lockDir(e.s.out)
	if err != nil {
		return err
	}
	defer unlock()
	e.open(cmd, e.s, e.status)
	ctx, cancel := withOptionalTimeout(cmd.Context(), e.stopAfter)
	defer cancel()
	for err == nil && ctx.Err() == nil && (e.runs == 0 || e.sum.seeds < e.runs) {
		err = e.round(ctx, farm)
	}
	if err := e.close(err); err != nil {
		return err
	}
	e.sum.note("%s; resume with --first %d and a new --out", e.status(), e.search.Next)
	return e.conclude(cmd, e.outcome(cmd.Context().Err() != nil))
}

// outcome returns the error with which the command ends.
func (e *exploration) outcome(interrupted bool) error {
	switch {
	case interrupted:
		return fmt.Errorf("%w after %d runs", errInterrupted, e.sum.seeds)
	case e.sum.seeds == 0:
		return fmt.Errorf("no run finished within %v; increase --stop-after", e.stopAfter)
	case e.sum.failed > 0:
		return errFound
	}
	return nil
}

// round executes a batch of runs in parallel and feeds the results to the search in the
// batch's order.
func (e *exploration) round(ctx context.Context, farm *engine.Farm) error {
	size := roundSize
	if e.runs > 0 {
		size = min(size, e.runs-e.sum.seeds)
	}
	runs := e.search.Round(size)
	type features struct{ marks, blocks []string }
	reached := map[explore.Run]features{}
	jobs := func(yield func(engine.Job) bool) {
		for _, r := range runs {
			if !yield(e.job(r)) {
				return
			}
		}
	}
	err := farm.Run(ctx, jobs, func(result engine.Result) {
		e.record(result)
		r := explore.Run{Seed: result.Seed, Vary: result.Options[explore.VaryOption]}
		reached[r] = features{e.coverageMarks(&result), result.Blocks}
	})
	if err != nil {
		return err
	}
	for _, r := range runs {
		got, done := reached[r]
		if !done {
			continue // the time limit was reached
		}
		news, blocks, err := e.search.LearnBlocks(r, got.marks, got.blocks)
		if err != nil {
			return err
		}
		e.newMarks += len(news)
		e.newBlocks += blocks
		if blocks > 0 {
			news = append(news, fmt.Sprint(blocks, " new blocks"))
		}
		if len(news) > 0 {
			e.sum.corpus = append(e.sum.corpus, e.search.File(r)+": "+strings.Join(news, ", "))
		}
	}
	return nil
}

// job returns the job that executes a run.
func (e *exploration) job(r explore.Run) engine.Job {
	job := e.s.job(r.Seed)
	if r.Vary == "" {
		return job
	}
	return withOptions(job, explore.VaryOption, r.Vary)
}

// record saves a failed run in a directory named after its run number, since several runs may
// share a seed.
func (e *exploration) record(result engine.Result) {
	dir := jobDir(filepath.Join(e.dir, fmt.Sprintf("explored-%d", e.sum.seeds+1)), result.Job)
	e.findings.record(e.s, dir, result)
}

// coverageMarks returns the coverage marks that a run hit.
func (e *exploration) coverageMarks(result *engine.Result) (names []string) {
	if result.Report == nil {
		return nil
	}
	for mark := range result.Report.Marks {
		if _, rare := e.sum.coverage.runs[mark]; rare {
			names = append(names, mark)
		}
	}
	slices.Sort(names)
	return names
}

func (e *exploration) status() string {
	status := fmt.Sprintf("%d runs, %d failed, %d marks hit, %d runs in the corpus", e.sum.seeds, e.sum.failed, e.newMarks, e.search.CorpusSize())
	if e.s.instrumented != nil {
		status += fmt.Sprintf(", %d blocks covered", e.newBlocks)
	}
	return status
}
