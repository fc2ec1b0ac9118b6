package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"apus/sim/engine"
	"apus/sim/scenario/harness"
	"apus/sim/shrink"
)

func shrinkCommand(s *settings) *cobra.Command {
	var runs int
	var restart bool
	cmd := &cobra.Command{
		Use:   "shrink SEED",
		Short: "Minimize the faults and requests of a failing seed",
		Long: `Rerun a failing seed with fewer faults and requests, as long as it still violates
the same property. The smallest case so far is saved in the seed's subdirectory
"small". If the search is interrupted or reaches --runs, the same command resumes it.`,
		Example: "  apus-sim shrink 17\n  apus-sim shrink 17 --runs 1000 --scenario linearizability\n  apus-sim shrink 17 --anew",
		Args:    oneSeed,
		RunE: func(cmd *cobra.Command, args []string) error {
			if runs < 1 {
				return fmt.Errorf("--runs %d: must be at least 1", runs)
			}
			original, err := s.openSeed(cmd, args)
			if err != nil {
				return err
			}
			defer original.unlock()
			sh, err := newShrinker(original)
			if err != nil {
				return err
			}
			return sh.run(cmd, runs, restart)
		},
	}
	s.flags(cmd)
	cmd.Flags().IntVar(&runs, "runs", 400, "maximum number of runs")
	cmd.Flags().BoolVar(&restart, "anew", false, "restart from the original seed instead of resuming an earlier search")
	return cmd
}

// shrinker is the search for a minimal failing case of one seed.
type shrinker struct {
	original *singleRun

	s      *settings
	farm   *engine.Farm
	job    engine.Job
	want   []string // the checks that failed; one of them must keep failing
	dir    string   // directory of the smallest case
	passed *passCache

	smallest *engine.Result // result of the smallest failing case
	mu       struct {
		sync.Mutex
		failed map[string]*engine.Result // by case, until a smaller one is found
		cpu    time.Duration             // total for all cases
	}
}

func newShrinker(original *singleRun) (*shrinker, error) {
	dir, err := filepath.Abs(original.dir)
	if err != nil {
		return nil, err
	}
	sh := &shrinker{original: original, s: original.s, farm: original.farm, job: original.job, dir: filepath.Join(dir, "small")}
	sh.mu.failed = map[string]*engine.Result{}
	return sh, nil
}

func (sh *shrinker) run(cmd *cobra.Command, runs int, restart bool) (err error) {
	ctx, out := cmd.Context(), cmd.OutOrStdout()
	first, err := sh.initialCase(cmd, restart)
	if err != nil {
		return err
	}
	if sh.passed, err = openPassCache(filepath.Join(filepath.Dir(sh.dir), "passed.txt"), sh.job); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, sh.passed.Close()) }()
	progress := startProgress(cmd.ErrOrStderr(), "smallest: "+first.Size())
	smallest := first
	best, err := shrink.Minimise(ctx, first, sh.fails, shrink.Options{
		Runs: runs, Workers: sh.s.workers, Fails: true, Passes: sh.passed.has,
		Guesses: func(c shrink.Case) []shrink.Case { return guesses(c, sh.smallest) },
		Smaller: func(c shrink.Case) error { smallest = c; return sh.save(c) },
		Tried: func(run int, c shrink.Case, fails bool) error {
			progress.show(fmt.Sprintf("run %d %s, smallest: %s", run, map[bool]string{true: "fails", false: "passes"}[fails], smallest.Size()))
			if fails {
				return nil
			}
			return sh.passed.add(c.Key())
		},
	})
	progress.stop()
	interrupted := ctx.Err() != nil
	if err != nil && !interrupted {
		return err
	}
	if err := sh.finish(ctx, best.Case); err != nil {
		return err
	}
	sh.printCase(out, best.Case)
	how := "run limit reached; the same command resumes"
	if best.Complete {
		how = "nothing more can be left out"
	} else if interrupted {
		how = "interrupted"
	}
	fmt.Fprintf(out, "shrink: %s, before %s, after %d runs and %v of processor; %s\n", best.Size(), first.Size(), best.Runs, sh.mu.cpu.Round(time.Second), how)
	if interrupted {
		return errors.New("interrupted; run the same command to resume")
	}
	return nil
}

// initialCase returns the case that the search starts from, and records the checks that fail
// in it.
func (sh *shrinker) initialCase(cmd *cobra.Command, restart bool) (c shrink.Case, err error) {
	if !restart {
		if c, found, err := sh.resume(cmd.Context()); found || err != nil {
			if err == nil {
				fmt.Fprintf(cmd.OutOrStdout(), "resuming from %s; --anew restarts from the original seed\n", c.Size())
			}
			return c, err
		}
	}
	result, err := sh.original.replay(cmd.Context())
	if err != nil {
		return c, err
	}
	if !result.Failed() {
		return c, errors.New(notFailing(result.Job))
	}
	sh.want = failedChecks(&result)
	if c, err = sh.originalCase(cmd.Context(), &result); err != nil {
		return c, err
	}
	sh.mu.failed[c.Key()] = &result
	return c, sh.save(c)
}

// resume loads the smallest case of an earlier search for the same seed, if it still fails.
func (sh *shrinker) resume(ctx context.Context) (c shrink.Case, found bool, err error) {
	kept, err := loadResult(filepath.Join(sh.dir, resultName))
	if err != nil || !sameRun(kept.Job, sh.job) {
		return c, false, nil //nolint:nilerr // no saved case, or one of a different run
	}
	c, sh.want = caseOf(kept.Job), failedChecks(kept)
	fails, err := sh.fails(ctx, c)
	if err != nil || !fails {
		return c, false, err
	}
	return c, true, sh.save(c)
}

// sameRun reports whether two jobs are equal except for their parts.
func sameRun(a, b engine.Job) bool {
	others := func(options map[string]string) map[string]string {
		out := maps.Clone(options)
		delete(out, engine.PartsOption)
		return out
	}
	return a.Scenario == b.Scenario && a.Seed == b.Seed && a.For == b.For && a.Order == b.Order &&
		maps.Equal(others(a.Options), others(b.Options))
}

// originalCase returns the inputs of the original run as a case.
func (sh *shrinker) originalCase(ctx context.Context, result *engine.Result) (shrink.Case, error) {
	if _, given := sh.job.Options[engine.PartsOption]; given {
		return caseOf(sh.job), nil
	}
	if result.Report == nil { // it crashed before reporting its parts; get them from a run that executes none
		idle, err := sh.farm.One(ctx, withOptions(sh.job, engine.PartsOption, ""))
		if err != nil {
			return shrink.Case{}, err
		}
		result = &idle
	}
	if result.Report != nil && result.Report.Artifacts[engine.PartsArtifact] != nil {
		return caseOf(withOptions(sh.job, engine.PartsOption, string(result.Report.Artifacts[engine.PartsArtifact]))), nil
	}
	return shrink.Case{}, fmt.Errorf("seed %d of scenario %s cannot be shrunk: it has no optional parts", sh.job.Seed, sh.job.Scenario)
}

// caseOf extracts the case from a job's options.
func caseOf(job engine.Job) shrink.Case {
	return shrink.Case{Seed: job.Seed, Parts: partNames(job.Options[engine.PartsOption])}
}

// jobOf returns the job that runs a case.
func (sh *shrinker) jobOf(c shrink.Case) engine.Job {
	return withOptions(sh.job, engine.PartsOption, strings.Join(c.Parts, "\n")+"\n")
}

// fails runs a case and reports whether it violates a check that the original seed violated.
func (sh *shrinker) fails(ctx context.Context, c shrink.Case) (bool, error) {
	result, err := sh.farm.One(ctx, sh.jobOf(c))
	sh.mu.Lock()
	defer sh.mu.Unlock()
	sh.mu.cpu += result.CPU
	if err = errors.Join(err, ctx.Err()); err != nil || !sh.failsSameCheck(&result) {
		return false, err
	}
	sh.mu.failed[c.Key()] = &result
	return true, nil
}

func (sh *shrinker) failsSameCheck(result *engine.Result) bool {
	return slices.ContainsFunc(failedChecks(result), func(c string) bool { return slices.Contains(sh.want, c) })
}

// save replaces the saved case with a smaller failing one, so that it can be replayed and the
// search can resume from it after an interruption.
func (sh *shrinker) save(c shrink.Case) error {
	sh.mu.Lock()
	sh.smallest = sh.mu.failed[c.Key()]
	clear(sh.mu.failed)
	sh.mu.Unlock()
	job := sh.jobOf(c)
	job.EventLog = sh.smallest.EventLog
	sh.smallest.Job = job
	if err := os.MkdirAll(sh.dir, 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(sh.partsFile(), []byte(job.Options[engine.PartsOption]), 0o644); err != nil {
		return err
	}
	return saveResult(filepath.Join(sh.dir, resultName), sh.smallest)
}

// finish saves all artifacts of the smallest case. It reruns the case to record its event log,
// unless the user has interrupted the command.
func (sh *shrinker) finish(ctx context.Context, c shrink.Case) error {
	result := sh.smallest
	if ctx.Err() == nil {
		job := sh.jobOf(c)
		job.EventLog = filepath.Join(sh.dir, eventsName)
		rerun, err := sh.farm.One(ctx, job)
		switch {
		case err != nil:
			return err
		case ctx.Err() != nil: // interrupted: keep the earlier result
		case !sh.failsSameCheck(&rerun):
			return fmt.Errorf("the smallest case failed but now passes; the %s engine does not reproduce it", engine.Engine)
		default:
			result = &rerun
		}
	}
	sh.smallest = result
	return saveArtifacts(sh.dir, sh.withInputs().replayLine(result.Job), result)
}

// partsFile returns the file that lists the parts of the smallest case.
func (sh *shrinker) partsFile() string { return filepath.Join(sh.dir, engine.PartsArtifact) }

// withInputs returns settings that refer to that file.
func (sh *shrinker) withInputs() *settings {
	return sh.s.withFiles(map[string]string{engine.PartsOption: sh.partsFile()})
}

// maxCaseLines limits how much of a case is printed, since a large case is not worth reading.
const maxCaseLines = 60

// printCase prints the smallest case and the command that replays it.
func (sh *shrinker) printCase(out io.Writer, c shrink.Case) {
	printFinding(out, sh.withInputs(), sh.smallest, sh.dir)
	for _, part := range c.Parts[:min(maxCaseLines, len(c.Parts))] {
		fmt.Fprintln(out, part)
	}
	if more := len(c.Parts) - maxCaseLines; more > 0 {
		fmt.Fprintf(out, "and %d more, see %s\n", more, sh.dir)
	}
	fmt.Fprintln(out, filepath.Join(sh.dir, harness.TimelineArtifact))
}

// withOptions returns job with additional options, given as alternating names and values.
func withOptions(job engine.Job, pairs ...string) engine.Job {
	all := map[string]string{}
	maps.Copy(all, job.Options)
	for i := 0; i < len(pairs); i += 2 {
		all[pairs[i]] = pairs[i+1]
	}
	job.Options = all
	return job
}
