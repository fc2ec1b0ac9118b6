package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"apus/sim/engine/overlay"
	"apus/sim/gotest"
)

// Defaults of apus-sim test.
const (
	defaultTestSeeds        = 100
	defaultDeterminismSeeds = 5
	defaultDeterminismRuns  = 10
)

func testCommand() *cobra.Command { return new(tester).command() }

func (t *tester) command() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "test [flags] [packages] [-args ...]",
		Short: "Run the tests of any Go package with a seeded scheduler",
		Long: `Run the tests of any Go package on a Go runtime whose scheduler is driven by a seed.
The seed determines everything inside a testing/synctest bubble, so a failure can be
replayed exactly. If a test of package apus/sim/experiment fails, the command also shrinks
the failure to the faults that it needs, and writes its timeline.

Package patterns and the flags -run, -skip, -short, -count, -failfast, -timeout, -v,
-tags, -race and -args work as in go test, with one dash or two.`,
		Example: `  apus-sim test ./raft -run TestElection --seeds 1000
  apus-sim test ./raft -run TestElection --seed 417
  apus-sim test ./... --stop-after 10m -race
  apus-sim test ./raft --check-exact`,
		// Go's flags have one dash, which pflag would parse as a group of shorthands.
		DisableFlagParsing: true,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := t.parse(cmd, args); err != nil {
				return err
			}
			if help, err := cmd.Flags().GetBool("help"); err == nil && help {
				return cmd.Help()
			}
			t.stdout, t.stderr = cmd.OutOrStdout(), cmd.ErrOrStderr()
			return t.test(cmd.Context())
		},
	}
	t.flags(cmd)
	return cmd
}

// tester is one invocation of test.
type tester struct {
	patterns, args  []string
	build           gotest.Build
	selection       gotest.Selection
	order           string
	seeds, first    uint64 // if seeds is 0, run until stopAfter
	seed            uint64
	singleSeed      bool // whether --seed was given
	determinismRuns int  // runs per seed for --check-exact; 0 disables the check
	count           int
	short           bool
	failfast        bool
	verbose         bool
	stopAfter       time.Duration
	limit           time.Duration
	workers         int
	outDir          string
	decisionsFile   string
	faults          string // IDs of the faults to which experiments are limited; empty for all
	shrinkRuns      int
	json            bool
	junit           string

	stdout, stderr io.Writer
	runner         *gotest.Runner
	binaries       []*gotest.Binary
}

func (t *tester) flags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&t.selection.Run, "run", "", "run only tests that match, as go test -run")
	f.StringVar(&t.selection.Skip, "skip", "", "skip tests that match, as go test -skip")
	f.StringVar(&t.build.Tags, "tags", "", "build tags, as go test -tags")
	f.BoolVar(&t.build.Race, "race", false, "build with the race detector")
	f.BoolVar(&t.short, "short", false, "run tests in short mode, as go test -short")
	f.BoolVar(&t.failfast, "failfast", false, "stop a run at its first failing test")
	f.IntVar(&t.count, "count", 1, "repetitions of each test within a run")
	f.BoolVar(&t.verbose, "v", false, "show the output of all runs, not only of failures")
	f.Uint64Var(&t.seeds, "seeds", 0, fmt.Sprintf("number of seeds (default %d, or as many as --stop-after allows)", defaultTestSeeds))
	f.Uint64Var(&t.first, "first", 1, "the first seed")
	f.Uint64Var(&t.seed, "seed", 0, "run only this seed and show its output")
	f.StringVar(&t.order, "order", string(gotest.Mixed), "goroutine scheduling: random, pct (priority-based), fifo, or mixed (chosen by the seed)")
	f.IntVar(&t.determinismRuns, "check-exact", 0, fmt.Sprintf("check determinism: run each seed this many times and compare the scheduling decisions (%d seeds unless --seeds is given)", defaultDeterminismSeeds))
	f.Lookup("check-exact").NoOptDefVal = strconv.Itoa(defaultDeterminismRuns)
	f.StringVar(&t.decisionsFile, "decisions", "", "with --seed: write every scheduling decision to this file")
	f.StringVar(&t.faults, "faults", "", "with --seed: inject only these faults into an experiment, by the IDs in its timeline, or none")
	f.IntVar(&t.shrinkRuns, "shrink-runs", defaultShrinkRuns, "most runs to spend on shrinking a failed experiment; 0 disables it")
	f.DurationVar(&t.stopAfter, "stop-after", 0, "start no new seeds after this wall-clock time, for example 2m")
	f.DurationVar(&t.limit, "limit", 2*time.Minute, "report a run as hung after this time, not counting time spent waiting for a CPU; 0 disables the limit")
	f.DurationVar(&t.limit, "timeout", 2*time.Minute, "alias of --limit")
	f.IntVarP(&t.workers, "jobs", "j", runtime.NumCPU(), "number of parallel runs")
	f.StringVar(&t.outDir, "out", "out/test", "directory for the output of failing seeds")
	f.BoolVar(&t.json, "json", false, "print each run as a line of JSON instead of the summary")
	f.StringVar(&t.junit, "junit", "", "write a JUnit report to this file")
}

// parse parses and validates the command line.
func (t *tester) parse(cmd *cobra.Command, args []string) error {
	own, tests, err := translateTestArgs(args, cmd.Flags())
	if err != nil {
		return err
	}
	cmd.DisableFlagParsing = false
	if err := cmd.ParseFlags(own); err != nil {
		return cmd.FlagErrorFunc()(cmd, err)
	}
	t.patterns, t.args = cmd.Flags().Args(), tests
	if len(t.patterns) == 0 {
		t.patterns = []string{"."}
	}
	changed := cmd.Flags().Changed
	t.singleSeed = changed("seed")
	if !changed("seeds") && t.stopAfter == 0 {
		t.seeds = defaultTestSeeds
		if t.determinismRuns != 0 {
			t.seeds = defaultDeterminismSeeds
		}
	}
	if t.singleSeed {
		t.seeds, t.first = 1, t.seed
	}
	if _, err := gotest.ParseOrder(t.order); err != nil {
		return fmt.Errorf("--order: %w", err)
	}
	if err := errors.Join(checkPattern("run", t.selection.Run), checkPattern("skip", t.selection.Skip)); err != nil {
		return err
	}
	switch {
	case t.singleSeed && (changed("seeds") || changed("first") || changed("stop-after")):
		return errors.New("--seed cannot be combined with --seeds, --first or --stop-after")
	case changed("seeds") && t.seeds == 0:
		return errors.New("--seeds must be at least 1")
	case changed("stop-after") && t.stopAfter <= 0:
		return fmt.Errorf("--stop-after %v: must be a positive duration, for example 2m", t.stopAfter)
	case changed("check-exact") && t.stopAfter > 0:
		return errors.New("--check-exact cannot be combined with --stop-after; limit it with --seeds")
	case changed("check-exact") && t.determinismRuns < 2:
		return fmt.Errorf("--check-exact %d: a comparison needs at least 2 runs", t.determinismRuns)
	case t.decisionsFile != "" && (!t.singleSeed || t.determinismRuns > 0):
		return errors.New("--decisions requires --seed and applies to a single run")
	case changed("faults") && (!t.singleSeed || t.determinismRuns > 0):
		return errors.New("--faults requires --seed and applies to a single run")
	case changed("faults") && !validFaultIDs.MatchString(t.faults):
		return fmt.Errorf("--faults %q: must be IDs from a timeline, such as 3fa2c1,09be77, or none; give rules to Lab.Inject", t.faults)
	case t.shrinkRuns < 0:
		return fmt.Errorf("--shrink-runs %d: must be at least 0", t.shrinkRuns)
	case t.count < 1:
		return fmt.Errorf("-count %d: must be at least 1", t.count)
	case t.workers < 1:
		return fmt.Errorf("--jobs %d: must be at least 1", t.workers)
	case t.limit < 0:
		return fmt.Errorf("--limit %v: must be a positive duration, for example 2m, or 0 for no limit", t.limit)
	case strings.Contains(os.Getenv("GOFLAGS"), "-overlay"):
		return errors.New("GOFLAGS has -overlay: " + unsupportedFlags["overlay"])
	}
	return nil
}

// checkPattern validates a pattern up front; otherwise every seed would report the error.
func checkPattern(flag, pattern string) error {
	if _, err := regexp.Compile(pattern); err != nil {
		return fmt.Errorf("-%s %s: %w", flag, pattern, err)
	}
	return nil
}

func (t *tester) test(ctx context.Context) (err error) {
	reserveProcs(t.workers)
	scratch := gotest.NewScratch(os.TempDir())
	defer scratch.Close()
	claims, err := t.prepare(ctx, scratch)
	defer func() { err = errors.Join(err, claims.Release()) }()
	if err != nil {
		if goErr, ok := errors.AsType[*gotest.GoError](err); ok {
			fmt.Fprint(t.stderr, goErr.Output)
		}
		return err
	}
	switch {
	case t.determinismRuns > 0:
		return t.checkDeterminism(ctx)
	case t.singleSeed:
		return t.runOne(ctx)
	}
	return t.runMany(ctx)
}

// prepare compiles the tests and creates the runner.
func (t *tester) prepare(ctx context.Context, scratch *gotest.Scratch) (gotest.Claims, error) {
	changed, goroot, err := t.writeRuntimeOverlay(ctx)
	if err != nil {
		return nil, err
	}
	found, err := gotest.List(ctx, t.build, t.patterns)
	if err != nil {
		return nil, err
	}
	packages, err := t.selectPackages(found)
	if err != nil {
		return nil, err
	}
	t.runner = &gotest.Runner{Scratch: scratch, Environ: userEnviron(), Goroot: goroot, Flags: t.testFlags(), Args: t.args, Limit: t.limit}
	compiled := 0
	state := func() string {
		return fmt.Sprintf("compiling the simulator and the tests, which takes minutes the first time; packages done: %d of %d",
			compiled, len(packages))
	}
	progress := startProgress(t.stderr, state())
	defer progress.stop()
	builder := gotest.Builder{Build: t.build, Overlay: changed, Scratch: scratch, Workers: t.workers}
	binaries, claims, err := builder.Compile(ctx, packages, func(*gotest.Package) {
		compiled++
		progress.show(state())
	})
	t.binaries = binaries
	return claims, err
}

// selectPackages returns the packages that use testing/synctest, and reports the skipped ones.
func (t *tester) selectPackages(found *gotest.Found) (chosen []*gotest.Package, err error) {
	var without []string
	for _, p := range found.Packages {
		if p.UsesSynctest {
			chosen = append(chosen, p)
		} else {
			without = append(without, p.ImportPath)
		}
	}
	if len(found.Untested) > 0 {
		fmt.Fprintf(t.stderr, "no tests: %s\n", abbreviate(found.Untested))
	}
	if len(without) > 0 {
		fmt.Fprintf(t.stderr, "skipped because no test uses testing/synctest: %s\n", abbreviate(without))
	}
	if len(chosen) == 0 {
		return nil, fmt.Errorf("%s: no test uses a testing/synctest bubble, and the seed controls nothing else", strings.Join(t.patterns, " "))
	}
	return chosen, nil
}

// maxNames is the number of names printed on one line.
const maxNames = 5

// abbreviate formats the first names and the number of remaining ones.
func abbreviate(names []string) string {
	if len(names) <= maxNames+1 {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:maxNames], ", "), len(names)-maxNames)
}

// testFlags returns the flags of package testing that are passed to every run.
func (t *tester) testFlags() (flags []string) {
	if t.short {
		flags = append(flags, "-test.short")
	}
	if t.failfast {
		flags = append(flags, "-test.failfast")
	}
	if t.count != 1 {
		flags = append(flags, "-test.count="+strconv.Itoa(t.count))
	}
	return flags
}

// writeRuntimeOverlay writes the overlay for the Go toolchain that the go command selects in
// this directory. It returns the overlay's path and the toolchain's GOROOT.
func (t *tester) writeRuntimeOverlay(ctx context.Context) (overlayFile, goroot string, err error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", "", fmt.Errorf("no cache directory for the modified Go runtime: %w", err)
	}
	written, err := overlay.WriteForTests(ctx, ".", filepath.Join(cache, "apus-sim"))
	if err != nil {
		return "", "", err
	}
	t.build.Go, t.build.Env = written.Go, written.Env
	goEnv := exec.CommandContext(ctx, written.Go, "env", "GOROOT")
	goEnv.Env = append(os.Environ(), written.Env...)
	output, err := goEnv.Output()
	return written.JSON, strings.TrimSpace(string(output)), err
}

// replayLine returns the command line that replays one seed of a package. faults is the value of --faults, or empty.
func (t *tester) replayLine(importPath string, selection gotest.Selection, failure gotest.Failure, faults string) string {
	words := []string{os.Args[0], "test", importPath}
	add := func(name, value string) {
		if value != "" {
			words = append(words, name, value)
		}
	}
	add("-run", selection.Run)
	add("-skip", selection.Skip)
	add("--seed", strconv.FormatUint(failure.Seed, 10))
	add("--order", string(failure.Order))
	add("--faults", faults)
	add("-tags", t.build.Tags)
	for _, flag := range []struct {
		name string
		set  bool
	}{{"-race", t.build.Race}, {"-short", t.short}, {"-failfast", t.failfast}} {
		if flag.set {
			words = append(words, flag.name)
		}
	}
	if t.count != 1 {
		add("-count", strconv.Itoa(t.count))
	}
	if len(t.args) > 0 {
		words = append(append(words, "-args"), t.args...)
	}
	for i := range words {
		words[i] = shellQuote(words[i])
	}
	return strings.Join(words, " ")
}
