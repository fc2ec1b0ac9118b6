package main

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"apus/sim/engine"
)

func replayCommand(s *settings) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "replay SEED",
		Short: "Replay a seed and save its events, history and logs",
		Example: `  apus-sim replay 17
  apus-sim replay 17 --scenario random --plan plan.txt`,
		Args: oneSeed,
		RunE: func(cmd *cobra.Command, args []string) error {
			run, err := s.openSeed(cmd, args)
			if err != nil {
				return err
			}
			defer run.unlock()
			result, err := run.replay(cmd.Context())
			if err != nil {
				return err
			}
			return run.print(cmd, &result)
		},
	}
	s.flags(cmd)
	return cmd
}

// singleRun is the job of a command that takes one seed.
type singleRun struct {
	s      *settings
	farm   *engine.Farm
	job    engine.Job
	dir    string // for its files; locked until unlock is called
	unlock func()
}

// openSeed prepares to run the seed in args.
func (s *settings) openSeed(cmd *cobra.Command, args []string) (*singleRun, error) {
	seed, err := seedArg(args)
	if err != nil {
		return nil, err
	}
	r := &singleRun{s: s, job: s.job(seed)}
	if r.farm, err = s.farm(); err != nil {
		return nil, err
	}
	usual := filepath.Join(s.out, seedDirName(seed))
	r.dir = jobDir(usual, r.job)
	if r.unlock, err = s.lockDir(r.dir); err != nil {
		return nil, err
	}
	if saved := otherFailure(usual, r.job); saved != nil {
		line, err := os.ReadFile(filepath.Join(usual, replayName))
		if err != nil {
			line = []byte((&settings{limit: s.limit}).replayLine(saved.Job))
		}
		fmt.Fprintf(safe(cmd.ErrOrStderr()), "apus-sim: %s keeps a failure with another scenario or other options; to reproduce it: %s\n", usual, bytes.TrimSpace(line))
	}
	return r, nil
}

// replay runs the job and saves its files, including its event log. A job that is refused or
// interrupted replaces none of them.
func (r *singleRun) replay(ctx context.Context) (engine.Result, error) {
	job, events := r.job, filepath.Join(r.dir, eventsName)
	job.EventLog = events + ".new"
	defer os.Remove(job.EventLog)
	result, err := r.farm.One(ctx, job)
	if err := cmp.Or(ctx.Err(), err); err != nil {
		return result, err
	}
	if err := os.Rename(job.EventLog, events); err != nil {
		return result, err
	}
	result.EventLog = events
	return result, saveArtifacts(r.dir, r.s.replayLine(job), &result)
}

// eventsName is the name of a run's event log.
const eventsName = "events.log"

// print prints the summary of a run, and its violations in full to standard error.
func (r *singleRun) print(cmd *cobra.Command, result *engine.Result) error {
	sum := summary{coverage: newCoverage(), wall: result.Wall}
	sum.begin()
	sum.add(result)
	var outcome error
	if result.Failed() {
		outcome = errFound
		sum.causes.add(result, r.dir, r.s.replayLine(result.Job))
		printViolations(safe(cmd.ErrOrStderr()), result)
	}
	if result.Report != nil {
		sum.traceHash = result.Report.TraceHash
	}
	sum.note("saved in %s", r.dir)
	return sum.conclude(cmd, cmd.OutOrStdout(), r.dir, outcome)
}

// notFailing says that a job passes. It names the scenario, which a user may have forgotten to give.
func notFailing(job engine.Job) string {
	return fmt.Sprintf("seed %d does not fail in scenario %s", job.Seed, job.Scenario)
}
