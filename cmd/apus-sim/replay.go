package main

import (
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
  apus-sim replay 17 --scenario random --plan plan.txt --script script.json`,
		Args: oneSeed,
		RunE: func(cmd *cobra.Command, args []string) error {
			result, _, err := s.replay(cmd, args)
			if err != nil {
				return err
			}
			return s.printReplay(cmd, &result)
		},
	}
	s.flags(cmd)
	return cmd
}

// replay runs the seed in args and saves its event log.
func (s *settings) replay(cmd *cobra.Command, args []string) (result engine.Result, dir string, err error) {
	seed, err := seedArg(args)
	if err != nil {
		return result, "", err
	}
	farm, err := s.farm()
	if err != nil {
		return result, "", err
	}
	if dir, err = s.seedDir(seed); err != nil {
		return result, "", err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return result, "", err
	}
	job := s.job(seed)
	job.EventLog = filepath.Join(dir, eventsName)
	result, err = farm.One(cmd.Context(), job)
	if err != nil {
		return result, "", err
	}
	if err := cmd.Context().Err(); err != nil {
		return result, "", err
	}
	return result, dir, saveArtifacts(dir, s.replayLine(job), &result)
}

// eventsName is the name of a run's event log.
const eventsName = "events.log"

// seedDir returns the output directory of a seed.
func (s *settings) seedDir(seed uint64) (string, error) {
	return filepath.Abs(filepath.Join(s.out, fmt.Sprintf("seed-%d", seed)))
}

// printReplay prints the violations of a run in full, and then its summary.
func (s *settings) printReplay(cmd *cobra.Command, result *engine.Result) error {
	w, dir := cmd.OutOrStdout(), filepath.Join(s.out, seedDirName(result.Seed))
	sum := summary{coverage: newCoverage(), wall: result.Wall}
	sum.begin()
	sum.add(result)
	var outcome error
	if result.Failed() {
		outcome = errFound
		sum.causes.add(result, dir, s.replayLine(result.Job))
		printViolations(w, result)
	}
	fmt.Fprintf(w, "saved in %s\n", dir)
	if result.Report != nil {
		fmt.Fprintf(w, "trace hash: %s\n", result.Report.TraceHash)
	}
	fmt.Fprintln(w)
	return sum.conclude(cmd, w, dir, outcome)
}
