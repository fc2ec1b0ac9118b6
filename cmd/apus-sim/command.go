package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"apus/cmd/manual"
	"apus/cmd/version"
	"apus/sim/cover"
	"apus/sim/engine"
	"apus/sim/scenario"
	"apus/sim/scenario/general"
)

// settings are the flags that most commands share.
type settings struct {
	scenario string
	virtual  time.Duration
	options  options
	workers  int
	limit    time.Duration
	out      string
	order    engine.Order

	registry     registry
	instrumented *cover.Simulator // if not nil, the workers run this build
}

// defaultLimit is the default of --limit.
const defaultLimit = 2 * time.Minute

// registry maps names to the scenarios that can be run.
type registry map[string]*scenario.Entry

func newCommand(known registry) *cobra.Command {
	root := &cobra.Command{
		Use:     "apus-sim",
		Version: version.String(),
		Short:   "Deterministic simulation testing of apus clusters (" + engine.Engine + " engine)",
		Long: `Run complete apus clusters on simulated disks, networks and clocks, inject faults
and check the results. A seed determines the run. With the exact engine a seed
always replays identically; with the best-effort engine it may not.
This binary has the ` + engine.Engine + ` engine.

Exit codes:
  0  no failure was found
  1  a property was violated, a run crashed or hung, two runs of a seed differed,
     a planted bug was not found, or a required coverage mark was not hit
  2  the command could not finish: wrong usage, a passing seed given to shrink,
     an incomplete campaign given to merge, an I/O error, or an interrupt
explain and shrink exit with 0 once they have written the timeline or the
minimized case.`,
		Example:       "  apus-sim run --seeds 200\n  apus-sim explain 17\n  apus-sim shrink 17",
		SilenceUsage:  true,
		SilenceErrors: true,
		Args:          knownCommand,
		RunE:          func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	root.SetFlagErrorFunc(explainFlags)
	// Each command gets its own settings, so that their flag defaults stay independent.
	one := func(make func(*settings) *cobra.Command) *cobra.Command { return make(&settings{registry: known}) }
	root.AddCommand(manual.Command(root), one(runCommand), mergeCommand(), one(exploreCommand), one(replayCommand), one(shrinkCommand), one(explainCommand), one(determinismCommand),
		one(coverageCommand), one(benchCommand), one(scenariosCommand), faultsCommand(), marksCommand(), plantedBugsCommand(known), mutateCommand(known),
		confinedCommand(), testCommand(), overlayCommand(), one(workerCommand), spinCommand())
	return root
}

func (s *settings) flags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&s.scenario, "scenario", defaultScenario, "scenario to run; see apus-sim scenarios")
	f.DurationVar(&s.virtual, "for", 0, "virtual duration of each run (default: set by the scenario)")
	s.options.flags(f)
	s.workerFlags(cmd)
	cmd.PreRun = func(cmd *cobra.Command, _ []string) {
		if known := s.registry[s.scenario]; s.virtual > 0 && known != nil && known.IgnoresDuration(s.options.values) {
			fmt.Fprintf(cmd.ErrOrStderr(), "apus-sim: --for has no effect on scenario %s; --stop-after limits the time of apus-sim run\n", s.scenario)
		}
		_, hasPlan := s.options.values[general.PlanOption]
		if _, hasProfile := s.options.values[general.ProfileOption]; hasPlan && hasProfile {
			fmt.Fprintln(cmd.ErrOrStderr(), "apus-sim: --profile has no effect, because --plan gives all faults")
		}
	}
}

// workerFlags adds the flags that control the workers and the output directory.
func (s *settings) workerFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.IntVarP(&s.workers, "jobs", "j", runtime.NumCPU(), "number of parallel workers")
	f.DurationVar(&s.limit, "limit", defaultLimit, "report a seed as hung after this time, not counting time spent waiting for a CPU")
	f.StringVar(&s.out, "out", "out/sim", "output directory")
	f.Var(&s.order, "order", "goroutine scheduling: shuffled (switch only when blocked), random or pct (also preempt at synchronization points), or fifo")
	f.BoolFunc("in-order", "shorthand for --order fifo", func(text string) error {
		on, err := strconv.ParseBool(text)
		if on {
			s.order = engine.InOrder
		}
		return err
	})
}

func (s *settings) job(seed uint64) engine.Job {
	return engine.Job{Scenario: s.scenario, Seed: seed, For: s.virtual, Options: s.options.values, Order: s.order}
}

// farm returns a worker pool that runs this binary, or the instrumented one if there is one.
func (s *settings) farm() (*engine.Farm, error) {
	if err := s.validate(); err != nil {
		return nil, err
	}
	if s.instrumented != nil {
		farm := s.registry.farm(s.instrumented.Binary, s.workers, s.limit)
		farm.Cover, farm.Check = s.instrumented.Read, s.checkSelection
		return farm, nil
	}
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	farm := s.registry.farm(self, s.workers, s.limit)
	farm.Check = s.checkSelection
	return farm, nil
}

// checkSelection returns an error if a run has passed because the user's filter left nothing to
// run. In a scenario that picks another for each seed, a filter is meant for only some seeds.
func (s *settings) checkSelection(r *engine.Result) error {
	if r.Failed() || s.registry[s.scenario].Pick != nil {
		return nil
	}
	offered := partNames(string(r.Report.Artifacts[engine.PartsArtifact]))
	if match := s.options.values["match"]; match != "" && len(offered) == 0 {
		return fmt.Errorf("the option match is %q, which selects nothing in scenario %s; %s of a replay without it lists the names", match, s.scenario, engine.PartsArtifact)
	}
	list, given := s.options.values[engine.PartsOption]
	if !given || list != r.Options[engine.PartsOption] { // shrink tries lists of its own
		return nil
	}
	if !slices.ContainsFunc(partNames(list), func(name string) bool { return slices.Contains(offered, name) }) {
		return fmt.Errorf("the option %s selects nothing in seed %d of scenario %s; %s of a replay without it lists the names", engine.PartsOption, r.Seed, s.scenario, engine.PartsArtifact)
	}
	return nil
}

// partNames splits a list of parts.
func partNames(list string) (names []string) {
	for line := range strings.Lines(list) {
		names = append(names, strings.TrimSpace(line))
	}
	return names
}

// validate checks the flags.
func (s *settings) validate() error {
	known, err := s.registry.find(s.scenario)
	if err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(s.options.values)) {
		if !slices.Contains(known.Options, name) {
			return fmt.Errorf("scenario %s has no option %q; it has: %s", s.scenario, name, orNone(strings.Join(known.Options, ", ")))
		}
	}
	switch {
	case s.workers < 1:
		return fmt.Errorf("--jobs %d: must be at least 1", s.workers)
	case s.virtual < 0:
		return fmt.Errorf("--for %v: must be a positive duration, for example 30s", s.virtual)
	case s.limit < 0:
		return fmt.Errorf("--limit %v: must be a positive duration, for example 2m, or 0 for no limit", s.limit)
	}
	return nil
}

func (r registry) find(name string) (*scenario.Entry, error) {
	if found := r[name]; found != nil {
		return found, nil
	}
	return nil, fmt.Errorf("no scenario %q; there are: %s", name, strings.Join(r.names(), ", "))
}

// names returns the sorted names of the scenarios.
func (r registry) names() []string {
	return slices.Sorted(maps.Keys(r))
}

// farm returns a worker pool that runs the given build of this command.
func (r registry) farm(binary string, workers int, limit time.Duration) *engine.Farm {
	return &engine.Farm{
		Command: func(engine.Job) []string { return []string{binary, "worker"} },
		Prepare: r.workerJob, Workers: workers, Limit: limit,
	}
}

// workerJob returns the job that a worker receives. It is the same whether the user has named
// a scenario or another scenario has picked it, so both give the same trace.
func (r registry) workerJob(job engine.Job) (engine.Job, error) {
	if found := r[job.Scenario]; found != nil && found.Pick != nil {
		job = found.Pick(job)
	}
	_, err := r.find(job.Scenario)
	return job, err
}

// replayLine returns the command line that replays a job.
func (s *settings) replayLine(job engine.Job) string {
	line := shellQuote(os.Args[0]) + " replay " + strconv.FormatUint(job.Seed, 10) + " --scenario " + job.Scenario
	if job.For != 0 {
		line += " --for " + job.For.String()
	}
	line += s.options.asFlags(job.Options)
	if job.Order != engine.Shuffled {
		line += " --order " + string(job.Order)
	}
	if s.limit != defaultLimit {
		line += " --limit " + s.limit.String()
	}
	return line
}

// withFiles returns a copy of the settings in which the given options come from files.
func (s *settings) withFiles(files map[string]string) *settings {
	more := *s
	more.options.files = maps.Clone(files)
	for name, file := range s.options.files {
		if more.options.files[name] == "" {
			more.options.files[name] = file
		}
	}
	return &more
}

func scenariosCommand(s *settings) *cobra.Command {
	return &cobra.Command{
		Use:     "scenarios",
		Short:   "List the scenarios",
		Example: "  apus-sim scenarios\n  apus-sim run --scenario conformance --seeds 3",
		Args:    noArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			for _, name := range s.registry.names() {
				known := s.registry[name]
				fmt.Fprintf(cmd.OutOrStdout(), "%-20s %s\n", name, known.Doc)
				if len(known.Options) > 0 {
					fmt.Fprintf(cmd.OutOrStdout(), "%20s options: %s\n", "", strings.Join(known.Options, ", "))
				}
			}
			return nil
		},
	}
}

func workerCommand(s *settings) *cobra.Command {
	return &cobra.Command{
		Use:    "worker < JOB",
		Hidden: true,
		// The job is read from standard input. Arguments only serve to identify the process in
		// ps.
		RunE: func(*cobra.Command, []string) error {
			var job engine.Job
			if err := json.NewDecoder(os.Stdin).Decode(&job); err != nil {
				return fmt.Errorf("reading the job from standard input: %w", err)
			}
			found, err := s.registry.find(job.Scenario)
			if err != nil {
				return err
			}
			engine.Work(job, found.Run)
			return nil
		},
	}
}
