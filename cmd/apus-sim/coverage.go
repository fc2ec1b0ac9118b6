package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"apus/sim/cover"
	"apus/sim/scenario"
)

// defaultCoverageSeeds is the number of seeds when neither --seeds nor --stop-after is given.
const defaultCoverageSeeds = 50

func coverageCommand(s *settings) *cobra.Command {
	r := &seedRun{s: s, shard: shard{1, 1}}
	cmd := &cobra.Command{
		Use:   "coverage",
		Short: "Report the code that a scenario never reaches",
		Long: `Compile the simulator with Go's coverage instrumentation, run seeds as apus-sim run
does, and print the percentage of covered statements for each package of impl.
Packages that the simulator does not link are not counted.

Two files are written to --out, even if seeds fail: unreached.txt lists the functions
never entered and the lines never reached, and cover.out is for go tool cover.

Run this command in the root of the source tree.`,
		Example: "  apus-sim coverage\n  apus-sim coverage --scenario mix --stop-after 10m",
		Args:    noArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if cmd.Flags().Changed("seeds") && r.seeds == 0 || cmd.Flags().Changed("stop-after") && r.stopAfter <= 0 {
				return errors.New("--seeds and --stop-after must be positive, for example 100 or 10m")
			}
			if r.seeds == 0 && r.stopAfter == 0 {
				r.seeds = defaultCoverageSeeds
			}
			remove, err := s.instrument(cmd)
			if err != nil {
				return err
			}
			defer remove()
			if err = r.run(cmd); r.sum.seeds == 0 {
				return err
			}
			return cmp.Or(reportCoverage(cmd.OutOrStdout(), s.instrumented, s.out), err)
		},
	}
	s.flags(cmd)
	f := cmd.Flags()
	s.scenario, f.Lookup("scenario").DefValue = scenario.General, scenario.General
	s.out, f.Lookup("out").DefValue = "out/coverage", "out/coverage"
	f.Uint64Var(&r.seeds, "seeds", 0, fmt.Sprintf("number of seeds (default %d, or as many as --stop-after allows)", defaultCoverageSeeds))
	seedFlag(f, &r.first, "first", 1, "the first seed")
	f.DurationVar(&r.stopAfter, "stop-after", 0, "stop after this wall-clock time, not counting compilation, for example 10m")
	return cmd
}

// instrument compiles a simulator with coverage instrumentation, which [settings.farm] uses from
// then on. remove deletes it.
func (s *settings) instrument(cmd *cobra.Command) (remove func(), err error) {
	if err := s.validate(); err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "apus-sim-")
	if err != nil {
		return nil, err
	}
	remove = func() { _ = os.RemoveAll(dir) }
	reserveProcs(s.workers)
	defer startProgress(cmd.ErrOrStderr(), "compiling with coverage instrumentation").stop()
	if s.instrumented, err = cover.Build(cmd.Context(), dir); err != nil {
		remove()
		return nil, cmp.Or(cmd.Context().Err(), err)
	}
	return remove, nil
}

// reportCoverage prints the coverage of each package, and writes the details to dir.
func reportCoverage(w io.Writer, sim *cover.Simulator, dir string) error {
	unreached, err := sim.Profile.Unreached(os.DirFS("."), sim.Packages)
	if err != nil {
		return err
	}
	report, profile := filepath.Join(dir, "unreached.txt"), filepath.Join(dir, "cover.out")
	err = errors.Join(os.WriteFile(report, []byte(unreached), 0o644), os.WriteFile(profile, []byte(sim.Profile.String()), 0o644))
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(w, "\n%s\nunreached code: %s\nannotated source: go tool cover -html %s\n", sim.Profile.Summary(), report, profile)
	return err
}
