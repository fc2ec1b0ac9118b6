package main

import (
	"errors"
	"fmt"
	"iter"
	"math"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"apus/sim/engine"
	"apus/sim/scenario"
)

// defaultSeeds is the number of seeds to run when neither --seeds nor --stop-after is given.
const defaultSeeds = 200

func runCommand(s *settings) *cobra.Command {
	r := &seedRun{s: s, shard: shard{1, 1}}
	cmd := &cobra.Command{
		Use:   "run",
		Short: "Run many seeds and check each run",
		Long: `Run many seeds and check each run. Each failing seed gets a directory with its
violations, fault plan, workload, history, logs and timeline.

The summary has at most five lines and begins with PASS, FAIL or INTERRUPTED. summary.txt
in --out has the rest: every failing seed, grouped by cause, the faults, the counters, and
the coverage marks and perturbation points. With --reach-all, a missed mark fails the command.

With --fail-fast, no new seed starts after a failure, which suits git bisect run.

With --stop-after, seeds run until the time is up or --seeds is reached. An
interrupt stops the run immediately. The summary is printed in both cases.

With --shard K/N, only the K-th of N disjoint parts of the seeds runs. Give every
shard the same flags and its own --out, then combine them with apus-sim merge.`,
		Example: `  apus-sim run --seeds 200
  apus-sim run --stop-after 10m --first 1000
  apus-sim run --seeds 10000 --shard 2/8 --out out/shard-2
  apus-sim run --scenario random --profile crashes --first 1000 --seeds 50
  apus-sim run --scenario random --plan my-plan.txt --seeds 10
  apus-sim run --scenario linearizability --json | jq .report.requests`,
		Args: noArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !cmd.Flags().Changed("seeds") && r.stopAfter == 0 {
				r.seeds = defaultSeeds
			}
			switch {
			case cmd.Flags().Changed("seeds") && r.seeds == 0:
				return errors.New("--seeds must be at least 1")
			case cmd.Flags().Changed("stop-after") && r.stopAfter <= 0:
				return fmt.Errorf("--stop-after %v: must be a positive duration, for example 2m", r.stopAfter)
			case r.sharded() && r.seeds > math.MaxUint64-r.first:
				return seedRangeError(r.first, r.seeds)
			case r.sharded() && r.reachAll:
				return fmt.Errorf("--reach-all cannot be combined with --shard %s; use apus-sim merge --reach-all on shards of --scenario mix", r.shard)
			}
			if r.reachAll && (s.scenario == scenario.Default || s.scenario == scenario.Mix) {
				s.scenario = scenario.Targeted // it hits the rarest marks in fewer seeds
			} else if r.reachAll && s.scenario != scenario.Targeted {
				return fmt.Errorf("--reach-all requires scenario %s; %s alone cannot hit all coverage marks", scenario.Targeted, s.scenario)
			}
			return r.run(cmd)
		},
	}
	s.flags(cmd)
	f := cmd.Flags()
	f.Uint64Var(&r.seeds, "seeds", 0, fmt.Sprintf("number of seeds (default %d, or as many as --stop-after allows)", defaultSeeds))
	seedFlag(f, &r.first, "first", 1, "the first seed")
	f.Var(&r.shard, "shard", "run only the K-th of N parts of the seeds, counted from 1; see apus-sim merge")
	f.DurationVar(&r.stopAfter, "stop-after", 0, "stop after this wall-clock time, for example 2m")
	f.BoolVar(&r.failFast, "fail-fast", false, "start no new seeds after a failure")
	f.BoolVar(&r.reachAll, "reach-all", false, "run scenario targeted, and fail if a coverage mark is never hit; two marks need general, see apus-sim marks")
	f.BoolVar(&r.json, "json", false, "print each result as a line of JSON instead of the summary")
	return cmd
}

// seedRun is one invocation of run.
type seedRun struct {
	s            *settings
	seeds, first uint64 // if seeds is 0, run until stopAfter
	shard        shard
	stopAfter    time.Duration
	reachAll     bool
	failFast     bool
	stopped      atomic.Bool // set when --fail-fast has seen a failure

	findings
	done  seedSet
	total uint64 // seeds of this shard, if seeds is not 0
}

func (r *seedRun) sharded() bool { return r.shard.count > 1 }

func (r *seedRun) run(cmd *cobra.Command) error {
	farm, err := r.s.farm()
	if err != nil {
		return err
	}
	if err := checkSeedRange(r.first, r.seeds); err != nil {
		return err
	}
	unlock, err := r.s.lockDir(r.s.out)
	if err != nil {
		return err
	}
	defer unlock()
	r.done, r.total = seedSet{}, r.shard.seedsBelow(r.first+r.seeds)-r.shard.seedsBelow(r.first)
	r.open(cmd, r.s, r.status)
	ctx, cancel := withOptionalTimeout(cmd.Context(), r.stopAfter)
	defer cancel()
	if err := r.close(farm.Run(ctx, r.jobs(), r.record)); err != nil {
		return err
	}
	if err := r.saveManifest(r.endState(cmd.Context().Err() != nil)); err != nil {
		return err
	}
	if ctx.Err() != nil && !r.finished() {
		r.sum.note("stopped after %v; resume with %s", r.sum.wallTime().Round(time.Second), r.resumeFlags())
	}
	return r.conclude(cmd, r.outcome(cmd.Context().Err() != nil))
}

// outcome returns the error with which the command ends.
func (r *seedRun) outcome(interrupted bool) error {
	switch {
	case interrupted:
		return fmt.Errorf("%w after %s", errInterrupted, r.seedCount())
	case r.sum.seeds == 0 && !r.finished(): // a shard of a small campaign may have no seeds
		return fmt.Errorf("no seed finished within %v; increase --stop-after", r.stopAfter)
	case r.sum.failed > 0:
		return errFound
	case r.reachAll:
		return r.sum.coverage.check()
	}
	return nil
}

func (r *seedRun) jobs() iter.Seq[engine.Job] {
	return func(yield func(engine.Job) bool) {
		for i := uint64(0); (r.seeds == 0 || i < r.seeds) && i <= math.MaxUint64-r.first && !r.stopped.Load(); i++ {
			if r.shard.owns(r.first+i) && !yield(r.s.job(r.first+i)) {
				return
			}
		}
	}
}

// finished reports whether all seeds of the shard have run.
func (r *seedRun) finished() bool { return r.seeds != 0 && uint64(r.sum.seeds) == r.total }

func (r *seedRun) endState(interrupted bool) runState {
	switch {
	case r.finished():
		return stateFinished
	case interrupted:
		return stateInterrupted
	}
	return stateStopped
}

// resumeFlags returns the flags that continue at the first seed that has not finished.
func (r *seedRun) resumeFlags() string {
	next := r.shard.next(r.first, r.done)
	if r.seeds == 0 {
		return r.shard.resumeFlags(next, 0)
	}
	return r.shard.resumeFlags(next, r.first+r.seeds)
}

// seedCount formats the number of finished seeds, with the total if it is known.
func (r *seedRun) seedCount() string {
	if r.seeds == 0 {
		return fmt.Sprintf("%d seeds", r.sum.seeds)
	}
	return fmt.Sprintf("%d of %d seeds", r.sum.seeds, r.total)
}

// status returns the progress line.
func (r *seedRun) status() string {
	if r.sum.seeds == 0 {
		return r.seedCount()
	}
	return fmt.Sprintf("%s, %d failed, %s", r.seedCount(), r.sum.failed, r.sum.rate())
}

func (r *seedRun) record(result engine.Result) {
	if r.sum.seeds == 0 {
		r.recordError(r.saveManifest(stateRunning))
	}
	r.done.add(result.Seed)
	r.findings.record(r.s, jobDir(filepath.Join(r.dir, seedDirName(result.Seed)), result.Job), result)
	r.stopped.Store(r.failFast && r.sum.failed > 0)
}
