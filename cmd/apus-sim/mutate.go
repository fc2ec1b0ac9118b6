package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"apus/sim/engine"
	"apus/sim/mutate"
	"apus/sim/mutate/judge"
	"apus/sim/scenario"
)

// mutateSeeds returns seeds of the default scenario that include every kind of run.
func mutateSeeds() (seeds []uint) {
	for _, seed := range scenario.DefaultSeeds() {
		seeds = append(seeds, uint(seed))
	}
	return seeds
}

// Defaults of the mutate command.
const (
	// After mutateTries seeds, few survivors fail on the next, so running them together is cheaper despite the bisections.
	mutateTries   = 2
	mutateMutants = 100
)

// mutation is one invocation of mutate.
type mutation struct {
	registry registry
	mutants  int
	seed     uint64
	seeds    []uint
	tries    int
	tests    bool
	thorough bool
	jobs     int
	dir      string
	only     []string
	show     string
	scenario string
	json     bool

	out      io.Writer
	progress *progress
	verdicts []judge.Verdict
}

func mutateCommand(known registry) *cobra.Command {
	m := &mutation{registry: known}
	cmd := &cobra.Command{
		Use:   "mutate",
		Short: "Run mutation testing with the simulator and the unit tests",
		Long: `Generate small mutations in all packages of impl that the simulator links.
Each mutant runs against simulator seeds and, if it survives them, against unit
tests. The report lists the surviving mutants, and the share that the simulator
detects with its 95 % interval, for each package and in total.

Run this command in the root of the source tree. Results are cached in --out, so an
interrupted run resumes.`,
		Example: "  apus-sim mutate\n  apus-sim mutate --mutants 300 --seed 2\n  apus-sim mutate --only 0123456789\n  apus-sim mutate --show 0123456789",
		Args:    noArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if m.mutants < 1 || len(m.seeds) == 0 || m.tries < 1 || m.jobs < 1 {
				return errors.New("--mutants, --tries and --jobs must be at least 1, and --seeds must not be empty")
			}
			if _, err := known.find(m.scenario); err != nil {
				return err
			}
			m.out = cmd.OutOrStdout()
			if m.show != "" {
				return m.printMutant(cmd.Context())
			}
			reserveProcs(m.jobs)
			m.progress = startProgress(cmd.ErrOrStderr(), "mutate")
			defer m.progress.stop()
			return m.run(cmd)
		},
	}
	f := cmd.Flags()
	f.IntVar(&m.mutants, "mutants", mutateMutants, "number of mutants, sampled uniformly by line")
	f.Uint64Var(&m.seed, "seed", 1, "seed for choosing the mutants")
	f.UintSliceVar(&m.seeds, "seeds", mutateSeeds(), "simulator seeds to test the mutants with")
	f.Lookup("seeds").DefValue = "some of each kind"
	f.IntVar(&m.tries, "tries", mutateTries, "number of fast seeds that run with one mutant at a time; the others run with all survivors at once")
	f.BoolVar(&m.tests, "tests", true, "run unit tests on mutants that survive the simulator; --tests=false avoids compiling them")
	f.BoolVar(&m.thorough, "thorough", false, "run unit tests on every mutant, and include known equivalent mutants")
	f.IntVarP(&m.jobs, "jobs", "j", runtime.NumCPU(), "number of mutants to test in parallel")
	f.StringVar(&m.dir, "out", "out/mutate", "directory for binaries and cached results")
	f.StringSliceVar(&m.only, "only", nil, "rerun only the mutants with these IDs")
	f.StringVar(&m.show, "show", "", "print the mutant with this ID and exit")
	f.StringVar(&m.scenario, "scenario", defaultScenario, "scenario to run; see apus-sim scenarios")
	f.BoolVar(&m.json, "json", false, "print the report as JSON")
	return cmd
}

func (m *mutation) run(cmd *cobra.Command) error {
	j, err := judge.New(cmd.Context(), judge.Config{
		Module: ".", Dir: m.dir, Select: m.selectMutants, Seeds: m.seeds, Kind: m.kind(), Tries: m.tries, Scenario: m.scenario, Jobs: m.jobs,
		Tests: m.tests, Thorough: m.thorough || len(m.only) == 1,
		Farm: func(binary string, limit time.Duration) *engine.Farm { return m.registry.farm(binary, 1, limit) },
		Describe: func(r *engine.Result) string {
			if r.Crash != nil {
				return r.Crash.Kind + ": " + headline(r.Crash.Output)
			}
			return describe(r, "")
		},
		Progress: func(text string) { m.progress.show(fmt.Sprintf("%d done, %s", len(m.verdicts), text)) },
	})
	if err != nil {
		return err
	}
	defer j.Close()
	selected := j.Selected()
	err = j.Run(cmd.Context(), selected, len(m.only) > 0, m.record)
	if cmd.Context().Err() != nil { // the survivors are decided last, so any rate would be too high
		return fmt.Errorf("interrupted after %d of %d mutants; run the same command to resume", len(m.verdicts), len(selected))
	} else if err != nil {
		return err
	}
	m.progress.suspend(func() { err = m.printReport(j) })
	return err
}

// kind returns a function that maps a seed to the scenario that it runs.
func (m *mutation) kind() func(uint64) string {
	if m.scenario == scenario.Default {
		return scenario.DefaultKind
	}
	if m.scenario == scenario.Mix {
		return scenario.Kind
	}
	if m.scenario == scenario.Targeted {
		return func(seed uint64) string { return scenario.Kind(seed * scenario.Stride) }
	}
	return func(uint64) string { return m.scenario }
}

// selectMutants selects the mutants to test.
func (m *mutation) selectMutants(all []*mutate.Mutant) ([]*mutate.Mutant, error) {
	if m.only == nil {
		return mutate.Sample(all, m.mutants, m.seed), nil
	}
	var named []*mutate.Mutant
	for _, id := range m.only {
		one, err := byID(all, id)
		if err != nil {
			return nil, fmt.Errorf("--only %w", err)
		}
		named = append(named, one)
	}
	return named, nil
}

// printMutant prints the mutant named by --show.
func (m *mutation) printMutant(ctx context.Context) error {
	source, _, err := judge.Load(ctx, ".", m.dir)
	if err != nil {
		return err
	}
	all, _ := source.Mutants()
	one, err := byID(all, m.show)
	if err != nil {
		return fmt.Errorf("--show %w", err)
	}
	_, err = fmt.Fprintf(m.out, "%s\n%s", one, one.Diff)
	return err
}

func byID(all []*mutate.Mutant, id string) (*mutate.Mutant, error) {
	i := slices.IndexFunc(all, func(m *mutate.Mutant) bool { return m.ID == id })
	if i < 0 {
		return nil, fmt.Errorf("%s: no such mutant in this source tree; IDs are printed by apus-sim mutate", id)
	}
	return all[i], nil
}

func (m *mutation) record(v judge.Verdict) { m.verdicts = append(m.verdicts, v) }

// printReport prints the surviving mutants and the detection rates.
func (m *mutation) printReport(j *judge.Judge) error {
	slices.SortFunc(m.verdicts, func(a, b judge.Verdict) int {
		if c := strings.Compare(a.File, b.File); c != 0 {
			return c
		}
		return a.Line - b.Line
	})
	shares, failing := judge.Count(m.verdicts, j.Mutants()), j.Failing()
	if m.json {
		e := json.NewEncoder(m.out)
		e.SetIndent("", "  ")
		return e.Encode(map[string]any{"shares": shares, "mutants": m.verdicts, "failing": failing})
	}
	for _, v := range m.verdicts {
		if m.only != nil || !v.Found() && v.Equal == "" {
			v.Print(m.out)
		}
	}
	if len(m.only) == 1 {
		return nil
	}
	for _, name := range failing {
		fmt.Fprintf(m.out, "skipped because it fails without a mutation: %s\n", name)
	}
	return judge.PrintTable(m.out, shares)
}

// confinedCommand runs a mutated program in a sandbox.
func confinedCommand() *cobra.Command {
	return &cobra.Command{
		Use: "confined DIR PROGRAM [ARGUMENT…]", Hidden: true, DisableFlagParsing: true, Args: cobra.MinimumNArgs(2),
		RunE: func(_ *cobra.Command, args []string) error { return judge.Confine(args[0], args[1:]) },
	}
}
