package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"apus/sim/engine"
	"apus/sim/engine/overlay"
	"apus/sim/mutant"
	"apus/sim/mutate/argument"
)

// defaultSeedsPerBug is the default maximum number of seeds per planted bug.
const defaultSeedsPerBug = 500

func plantedBugsCommand(known registry) *cobra.Command {
	var match []string
	var list bool
	var first, seeds uint64
	var jobs int
	var limit, stopAfter time.Duration
	var out, only, file string
	var opts options
	cmd := &cobra.Command{
		Use:   "planted-bugs",
		Short: "Check that the simulator finds every planted bug",
		Long: `Compile known bugs into the simulator and enable them one at a time. A bug is found
when a seed violates the bug's property and the same seed does not violate it
without the bug. For some bugs, a Go test runs the seeds in place of a scenario.
The last line counts the bugs found.

With --scenario, that scenario alone must find every bug. Any failure then counts
if the same seed passes without the bug. Each seed first runs with all remaining bugs
enabled; if it fails, bisection finds the bugs with which it fails alone. The line
"reached" counts the bugs whose changed statement was executed. With --bugs,
the bugs come from a JSON file: an array of {"Name", "Bug", "Edits": [{"File", "Old", "New"}]}.

Run this command in the root of the source tree.`,
		Example: "  apus-sim planted-bugs\n  apus-sim planted-bugs --match 'slo-*'\n  apus-sim planted-bugs --list",
		Args:    noArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			l := &bugSuite{
				out: cmd.OutOrStdout(), progress: cmd.ErrOrStderr(), dir: out,
				match: match, skipped: max(first, 1) - 1, seeds: seeds, jobs: jobs, limit: limit, stopAfter: stopAfter,
				registry: known, scenario: only, file: file, options: opts.values,
			}
			if stopAfter < 0 {
				return errors.New("--stop-after must be positive, for example 2m")
			}
			if list {
				return l.list()
			}
			reserveProcs(jobs)
			return l.run(cmd.Context())
		},
	}
	cmd.Flags().StringSliceVar(&match, "match", []string{"*"}, "run only the bugs whose names match these comma-separated globs")
	cmd.Flags().StringVar(&only, "scenario", "", "search with this scenario instead of each bug's own")
	cmd.Flags().VarP(&opts, "option", "o", "option of --scenario, name=value or name=@file; may be repeated")
	cmd.Flags().StringVar(&file, "bugs", "", "JSON file of bugs to search for instead of the planted ones; needs --scenario")
	cmd.Flags().BoolVar(&list, "list", false, "list the planted bugs and exit")
	cmd.Flags().Uint64Var(&first, "first", 1, "the first seed, to go on with a search that has missed some bugs")
	cmd.Flags().Uint64Var(&seeds, "seeds", defaultSeedsPerBug, "maximum number of seeds per bug")
	cmd.Flags().DurationVar(&stopAfter, "stop-after", 0, "start no new seeds for a bug after this wall-clock time, for example 2m")
	cmd.Flags().IntVarP(&jobs, "jobs", "j", runtime.NumCPU(), "number of parallel workers")
	cmd.Flags().DurationVar(&limit, "limit", 2*time.Minute, "report a seed as hung after this time, not counting time spent waiting for a CPU")
	cmd.Flags().StringVar(&out, "out", "out/planted-bugs", "output directory")
	return cmd
}

func (l *bugSuite) list() error {
	mutants, err := l.selected()
	if err != nil {
		return err
	}
	for _, m := range mutants {
		if _, err := fmt.Fprintf(l.out, "%-24s %-20s %-20s %s\n", m.Name, detector(m), cmp.Or(m.Property, "any"), m.Bug); err != nil {
			return err
		}
	}
	return nil
}

// detector returns the name of the scenario or the test function that must find a bug.
func detector(m mutant.Mutant) string {
	function, _, _ := strings.Cut(m.Test, "/")
	return cmp.Or(function, m.Scenario)
}

// bugSuite is one run of the planted-bug suite.
type bugSuite struct {
	out, progress io.Writer
	dir           string
	match         []string
	skipped       uint64 // the seeds before the first
	seeds         uint64
	jobs          int
	limit         time.Duration
	stopAfter     time.Duration // 0 for no limit
	registry      registry
	scenario      string            // replaces the scenario and the property of every bug
	options       map[string]string // of that scenario
	file          string

	module       string
	display      *progress
	combined     *mutant.Together
	sharedBinary string            // the binary that contains the combined bugs
	testBinaries map[string]string // the same for Go tests, by package
	baselines    sync.Map          // by job, a function that runs it once without a planted bug
}

// sharedBuild is the directory in which the bugs that can share a binary are compiled. No bug
// has this name.
const sharedBuild = "_all"

// table returns all bugs, each with the scenario that must find it.
func (l *bugSuite) table() ([]mutant.Mutant, error) {
	all := mutant.Table()
	if l.scenario == "" && (l.file != "" || len(l.options) > 0) {
		return nil, errors.New("--bugs and --option need --scenario, for example --scenario general")
	} else if l.scenario == "" {
		return all, nil
	}
	_, err := l.registry.find(l.scenario)
	if err == nil && l.file != "" {
		all, err = mutant.Load(l.file)
	}
	for i := range all {
		all[i].Scenario, all[i].Options, all[i].Property = l.scenario, l.options, ""
		all[i].Package, all[i].Test = "", ""
	}
	return all, err
}

// selected returns the planted bugs that --match selects.
func (l *bugSuite) selected() ([]mutant.Mutant, error) {
	all, err := l.table()
	if err != nil {
		return nil, err
	}
	wanted := map[string]bool{}
	if len(l.match) == 0 {
		return nil, errors.New("--match is empty; use a glob such as 'slo-*'")
	}
	for _, pattern := range l.match {
		var some bool
		for _, m := range all {
			ok, err := path.Match(pattern, m.Name)
			if err != nil {
				return nil, fmt.Errorf("--match %q: %w; use a glob such as 'slo-*'", pattern, err)
			}
			some, wanted[m.Name] = some || ok, wanted[m.Name] || ok
		}
		if !some {
			return nil, fmt.Errorf("--match %q matches no planted bug; see apus-sim planted-bugs --list", pattern)
		}
	}
	return slices.DeleteFunc(all, func(m mutant.Mutant) bool { return !wanted[m.Name] }), nil
}

func (l *bugSuite) run(ctx context.Context) error {
	mutants, err := l.selected()
	if err != nil {
		return err
	}
	if _, err := os.Stat(mutants[0].Edits[0].File); err != nil {
		return errors.New("no apus sources in this directory; run planted-bugs in the root of the source tree")
	}
	if l.module, err = os.Getwd(); err != nil {
		return err
	}
	l.display = startProgress(l.progress, "planted-bugs: compiling")
	defer l.display.stop()
	if l.combined, err = mutant.Join(l.module, mutants); err != nil {
		return err
	}
	if len(l.combined.Numbers) > 0 {
		if l.sharedBinary, err = l.build(ctx, sharedBuild, l.combined.Write); err != nil {
			return err
		}
		defer os.Remove(l.sharedBinary) // tens of megabytes
	}
	defer func() {
		for _, binary := range l.testBinaries {
			_ = os.Remove(binary)
		}
	}()
	if err := l.buildTests(ctx, mutants); err != nil {
		return err
	}
	var pooled, single []mutant.Mutant
	for _, m := range mutants {
		if _, joined := l.combined.Numbers[m.Name]; joined && l.scenario != "" {
			pooled = append(pooled, m)
		} else {
			single = append(single, m)
		}
	}
	together, err := l.searchPooled(ctx, pooled)
	if err != nil {
		return err
	}
	found, err := l.searchAll(ctx, single)
	if found += together; err != nil {
		return err
	}
	l.display.suspend(func() { fmt.Fprintf(l.out, "planted-bugs: %d of %d found\n", found, len(mutants)) })
	if found < len(mutants) {
		return errFound
	}
	return nil
}

// searchAll searches for several bugs in parallel, because most are found by their first seed.
func (l *bugSuite) searchAll(ctx context.Context, mutants []mutant.Mutant) (found int, err error) {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(max(1, l.jobs))
	var mu sync.Mutex
	for _, m := range mutants {
		group.Go(func() error {
			h := &bugSearch{l: l, m: m, workers: max(1, l.jobs/len(mutants)), begun: time.Now()}
			if err := h.run(ctx); err != nil {
				return fmt.Errorf("planted bug %s: %w", m.Name, err)
			}
			mu.Lock()
			defer mu.Unlock()
			if h.caught != nil {
				found++
			}
			l.display.suspend(h.printResult)
			return nil
		})
	}
	err = group.Wait()
	return found, err
}

// describe returns a one-line reason why a run failed: the violation of the given property if
// there is one, or else the first failure.
func describe(r *engine.Result, property string) string {
	text := r.Error
	switch {
	case r.Crash != nil:
		text = r.Crash.Kind + ": " + r.Crash.Status
	case r.Report != nil && len(r.Report.Violations) > 0:
		v := r.Report.Violations[max(0, violationIndex(r, property))]
		text = v.Check + ": " + strings.TrimPrefix(v.Message, v.Check+" ")
	}
	text, _, _ = strings.Cut(text, "\n")
	return fmt.Sprintf("%.200s", text)
}

// violationIndex returns the index of the first violation of a property, or -1.
func violationIndex(r *engine.Result, property string) int {
	if r.Report == nil {
		return -1
	}
	return slices.IndexFunc(r.Report.Violations, func(v engine.Violation) bool { return v.Check == property })
}

// bugSearch is the search for one planted bug.
type bugSearch struct {
	l       *bugSuite
	m       mutant.Mutant
	workers int
	begun   time.Time

	seeds        uint64         // number of seeds run
	caught       *engine.Result // the first run that violates the property because of the bug
	otherFailure *engine.Result // the first run that fails for another reason
}

// run runs seeds until one violates the bug's property. The same seed must not violate it
// without the bug.
func (h *bugSearch) run(ctx context.Context) (err error) {
	if h.m.Test != "" {
		return h.searchWithTest(ctx)
	}
	binary := h.l.sharedBinary
	number, joined := h.l.combined.Numbers[h.m.Name]
	if !joined {
		h.l.display.show(h.m.Name + ": compiling")
		binary, err = h.l.build(ctx, h.m.Name, h.write)
		if err != nil {
			return err
		}
		defer os.Remove(binary)
	}
	searchCtx, stop := context.WithCancel(ctx)
	defer stop()
	var failed error
	err = h.farm(binary, argument.On(number)).Run(searchCtx, h.jobs(searchCtx), func(r engine.Result) {
		if h.caught != nil || failed != nil {
			return
		}
		h.seeds++
		h.l.display.show(fmt.Sprintf("%s: %d seeds", h.m.Name, h.seeds))
		switch {
		case h.shows(&r):
			var baseline engine.Result
			baseline, failed = h.baseline(ctx, r.Job)
			if baseline.Report != nil && !h.shows(&baseline) {
				h.caught = &r
				stop()
				return
			}
			fallthrough
		case r.Failed() && h.otherFailure == nil:
			h.otherFailure = &r
		}
	})
	if err = errors.Join(err, failed); err != nil || h.caught == nil {
		return errors.Join(err, ctx.Err())
	}
	return saveArtifacts(filepath.Join(h.l.dir, h.m.Name), "", h.caught)
}

// write writes the source files with only this bug.
func (h *bugSearch) write(dir string) (map[string]string, error) { return h.m.Write(h.l.module, dir) }

// shows reports whether a run violates the bug's property, or an assertion before that. Without a property, any failure counts.
func (h *bugSearch) shows(r *engine.Result) bool {
	return h.m.Property == "" && r.Failed() || violationIndex(r, h.m.Property) >= 0 || violationIndex(r, engine.AssertionFailed) >= 0
}

// baseline returns the result of a job without a planted bug. Many bugs are found by the same
// job, so the result is cached.
func (h *bugSearch) baseline(ctx context.Context, job engine.Job) (engine.Result, error) {
	run, _ := h.l.baselines.LoadOrStore(fmt.Sprint(job.Scenario, " ", job.Seed, job.Options), sync.OnceValues(func() (engine.Result, error) {
		self, err := os.Executable()
		if err != nil {
			return engine.Result{}, err
		}
		r, err := h.farm(self).One(ctx, job)
		if r.Report != nil {
			r.Report.Artifacts = nil // megabytes of unused data
		}
		return r, err
	}))
	return run.(func() (engine.Result, error))()
}

func (h *bugSearch) jobs(ctx context.Context) iter.Seq[engine.Job] {
	begun := time.Now()
	return func(yield func(engine.Job) bool) {
		for n := uint64(1); h.l.permits(n, begun) && ctx.Err() == nil; n++ {
			if !yield(engine.Job{Scenario: h.m.Scenario, Seed: h.l.skipped + n, Options: h.m.Options}) {
				return
			}
		}
	}
}

// permits reports whether a search that began at a time may go on with its n-th seed.
func (l *bugSuite) permits(n uint64, begun time.Time) bool {
	return n <= l.seeds && (l.stopAfter <= 0 || time.Since(begun) < l.stopAfter)
}

// printResult prints the outcome of the search.
func (h *bugSearch) printResult() {
	took := time.Since(h.begun).Round(time.Second)
	if h.caught != nil {
		fmt.Fprintf(h.l.out, "found  %-24s by seed %d, %d seeds of %s, %v: %s\n",
			h.m.Name, h.caught.Seed, h.seeds, detector(h.m), took, describe(h.caught, h.m.Property))
		return
	}
	fmt.Fprintf(h.l.out, "MISSED %-24s %d seeds of %s, %v, without %q: %s\n",
		h.m.Name, h.seeds, detector(h.m), took, cmp.Or(h.m.Property, "a failure"), h.m.Bug)
	if h.otherFailure != nil {
		fmt.Fprintf(h.l.out, "       seed %d failed for another reason: %s\n", h.otherFailure.Seed, describe(h.otherFailure, h.m.Property))
	}
}

// farm returns a worker pool that runs the given build of this command with additional
// arguments.
func (h *bugSearch) farm(binary string, arguments ...string) *engine.Farm {
	farm := h.l.registry.farm(binary, h.workers, h.l.limit)
	command := farm.Command
	farm.Command = func(job engine.Job) []string { return slices.Concat(command(job), arguments) }
	return farm
}

// build compiles a simulator with the replacement source files that write creates.
func (l *bugSuite) build(ctx context.Context, name string, write func(dir string) (map[string]string, error)) (string, error) {
	json, dir, err := l.writeOverlay(ctx, name, write)
	if err != nil {
		return "", err
	}
	binary := filepath.Join(dir, "apus-sim")
	if out, err := overlay.Compile(ctx, json, binary, "./cmd/apus-sim").CombinedOutput(); err != nil {
		return "", fmt.Errorf("compiling the simulator with the planted bug: %w\n%s", err, out)
	}
	return binary, nil
}

// writeOverlay prepares a build with the files that write creates. It returns the overlay file
// and the absolute path of the build's directory.
func (l *bugSuite) writeOverlay(ctx context.Context, name string, write func(dir string) (map[string]string, error)) (json, dir string, err error) {
	if dir, err = filepath.Abs(filepath.Join(l.dir, name)); err != nil {
		return "", "", err
	}
	replace, err := write(filepath.Join(dir, "src"))
	if err != nil {
		return "", "", err
	}
	json, err = overlay.WriteInstalled(ctx, filepath.Join(dir, "overlay"), replace)
	return json, dir, err
}
