// Package judge runs the mutants of package mutate against detectors. The first detectors are
// the simulator's seeds of the default scenario. The second are the unit tests of the mutated
// package and of the packages that import it.
//
// Only the selected mutants are compiled in. A mutant is tried until a detector fails that passes without any, in its
// baseline run. A baseline run also records which mutants the detector reaches, and only those are tried on it.
//
// The first seed of each kind begins with its baseline run. The cheapest few of these that reach a mutant run with it
// alone, which detects most. Then every seed runs with all survivors at once: first the cheapest of each kind, then the
// second of each, and so on. Most of these runs pass, and only a failure takes a baseline run and a bisection.
package judge

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"apus/sim/engine"
	"apus/sim/engine/overlay"
	"apus/sim/mutate"
)

// The packages that determine what a seed does.
const (
	scenarioPackage = "sim/scenario"
	overlayPackage  = "sim/engine/overlay"
)

// Config configures a mutation testing run.
type Config struct {
	Module string // the directory that contains go.mod
	Dir    string // for binaries and cached results
	Seeds  []uint // of the scenario
	// Select returns the mutants to test, among all possible ones.
	Select func(all []*mutate.Mutant) ([]*mutate.Mutant, error)
	// Kind returns the kind of run that a seed selects.
	Kind func(seed uint64) string
	// Tries is the maximum number of fast seeds, among those that reach a mutant, on which it is
	// tried alone.
	Tries int
	// Tests enables unit tests for mutants that survive the simulator.
	Tests bool
	// Thorough runs unit tests on every mutant, and includes known equivalent mutants.
	Thorough bool
	// Scenario is the scenario that the simulator runs.
	Scenario string
	// Jobs is the number of mutants that are tested in parallel.
	Jobs int
	// Farm returns a worker pool for a simulator binary, with a time limit per run.
	Farm func(binary string, limit time.Duration) *engine.Farm
	// Describe returns a one-line reason why a run failed.
	Describe func(*engine.Result) string
	// Progress receives progress messages. It is called from several goroutines.
	Progress func(string)
}

// Judge tests mutants.
type Judge struct {
	Config
	packages  []string // that are mutated
	source    *mutate.Source
	mutants   []*mutate.Mutant // all possible ones
	selected  []*mutate.Mutant
	overlay   string // JSON file with the rewritten source, for unit tests
	hasher    *sourceHasher
	cache     *resultCache
	simulator []*detector
	tests     map[string]*detector // by package
	// failing lists the detectors that fail without a mutant.
	failing struct {
		sync.Mutex
		names []string
	}
}

// New rewrites the source with the selected mutants. The caller must close the Judge.
func New(ctx context.Context, c Config) (*Judge, error) {
	j := &Judge{Config: c, tests: map[string]*detector{}}
	var err error
	if j.Dir, err = filepath.Abs(c.Dir); err != nil {
		return nil, err
	}
	j.Progress("reading the source")
	if j.source, j.packages, err = Load(ctx, c.Module, j.Dir); err != nil {
		return nil, err
	}
	j.mutants, _ = j.source.Mutants()
	if j.selected, err = c.Select(j.mutants); err != nil {
		return nil, err
	}
	if j.hasher, err = newSourceHasher(ctx, c.Module, j.packages); err != nil {
		return nil, err
	}
	for _, m := range j.selected { // they change the schedule of a seed even while they are disabled
		j.hasher.variant += m.ID
	}
	replace, err := j.source.Write(filepath.Join(j.Dir, "src"), j.source.Rewrite(j.selected))
	if err != nil {
		return nil, err
	}
	if j.overlay, err = writeOverlay(filepath.Join(j.Dir, "tests.json"), replace); err != nil {
		return nil, err
	}
	for _, p := range j.packages {
		if !j.Tests || !j.hasher.hasTests(p) {
			continue
		}
		if j.tests[p], err = j.testDetector(p); err != nil {
			return nil, err
		}
	}
	simOverlay, err := overlay.WriteInstalled(ctx, filepath.Join(j.Dir, "overlay"), replace)
	if err != nil {
		return nil, err
	}
	if j.simulator, err = j.seedDetectors(simOverlay); err != nil {
		return nil, err
	}
	j.cache, err = openResultCache(filepath.Join(j.Dir, "runs.jsonl"))
	return j, err
}

// Load loads the packages of impl that the simulator links, and returns their names too. It writes files below dir.
func Load(ctx context.Context, module, dir string) (*mutate.Source, []string, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, nil, err
	}
	unchanged, err := overlay.WriteInstalled(ctx, filepath.Join(dir, "runtime"), nil)
	if err != nil {
		return nil, nil, err
	}
	flags := overlay.Flags(unchanged) // the build of this program has compiled the packages with them
	packages, err := mutate.Linked(ctx, module, flags...)
	if err != nil {
		return nil, nil, err
	}
	source, err := mutate.LoadWith(ctx, module, packages, flags...)
	return source, packages, err
}

// Close closes the result cache.
func (j *Judge) Close() error { return j.cache.close() }

// Mutants returns all possible mutants.
func (j *Judge) Mutants() []*mutate.Mutant { return j.mutants }

// Selected returns the mutants that Run can test.
func (j *Judge) Selected() []*mutate.Mutant { return j.selected }

// Failing returns the detectors that were skipped because they fail without a mutant.
func (j *Judge) Failing() []string {
	j.failing.Lock()
	defer j.failing.Unlock()
	return slices.Sorted(slices.Values(j.failing.names))
}

// Verdict is the outcome of testing one mutant.
type Verdict struct {
	*mutate.Mutant
	Simulator Finding  `json:"simulator"`
	Tests     *Finding `json:"tests,omitempty"` // nil if unit tests were not run
	// Equal is the reason why the mutant is equivalent to the original, if it is known to be.
	Equal string `json:"equal,omitempty"`
}

// Finding is the result of one kind of detector for a mutant.
type Finding struct {
	// By is the run that detected the mutant, and Why is its failure. Both are empty if no run
	// did.
	By  string `json:"by,omitempty"`
	Why string `json:"why,omitempty"`
	// Reached lists the runs that executed the mutated code, up to the one that detected it.
	Reached []string `json:"reached,omitempty"`
	// Changed is the number of those runs that passed but diverged from their baseline. It is
	// known only for the simulator's runs with a single mutant, on seeds that have had a baseline run.
	Changed int `json:"changed,omitempty"`
}

// Found reports whether the mutant was detected.
func (f *Finding) Found() bool { return f != nil && f.By != "" }

// Run tests mutants and passes each verdict to each, one at a time. It reuses cached results
// unless rerun is set.
func (j *Judge) Run(ctx context.Context, mutants []*mutate.Mutant, rerun bool, each func(Verdict)) error {
	if err := j.runBaselines(ctx); err != nil {
		return err
	}
	fast := slices.DeleteFunc(slices.Clone(j.simulator), func(w *detector) bool { return w.like != nil || w.isSlow() })
	var mu sync.Mutex
	var survivors []*Verdict
	finish := func(ctx context.Context, v *Verdict) error {
		err := j.runTests(ctx, v, rerun)
		if err == nil {
			mu.Lock()
			defer mu.Unlock()
			each(*v)
		}
		return err
	}
	err := forEach(ctx, j.Jobs, mutants, func(ctx context.Context, m *mutate.Mutant) (err error) {
		v := &Verdict{Mutant: m, Equal: mutate.Reason(m)}
		if j.skips(v) {
			return finish(ctx, v)
		}
		if v.Simulator, err = j.detect(ctx, m, fast, j.Tries, rerun); err != nil {
			return err
		} else if v.Simulator.Found() {
			return finish(ctx, v)
		}
		mu.Lock()
		defer mu.Unlock()
		survivors = append(survivors, v)
		return nil
	})
	if err == nil {
		err = j.detectTogether(ctx, survivors, rerun)
	}
	if err == nil {
		err = forEach(ctx, j.Jobs, survivors, finish)
	}
	return err
}

// forEach calls fn for the items in order, with up to jobs calls at a time, until one fails.
func forEach[T any](ctx context.Context, jobs int, items []T, fn func(context.Context, T) error) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(max(1, jobs))
	for _, item := range items {
		group.Go(func() error { return fn(ctx, item) })
	}
	return group.Wait()
}

func (j *Judge) skips(v *Verdict) bool { return v.Equal != "" && !j.Thorough }

// runTests adds the result of the unit tests to a verdict, if it needs one.
func (j *Judge) runTests(ctx context.Context, v *Verdict, rerun bool) error {
	if j.skips(v) || !j.Tests || v.Simulator.Found() && !j.Thorough {
		return nil
	}
	near := j.testsFor(v.Package)
	finding, err := j.detect(ctx, v.Mutant, near, len(near), rerun)
	v.Tests = &finding
	return err
}

// runBaselines runs the first seed of each kind without a mutant. The other detectors get
// their baseline run when it is first needed.
func (j *Judge) runBaselines(ctx context.Context) error {
	var first []*detector
	for _, w := range j.simulator {
		if i := slices.IndexFunc(first, func(other *detector) bool { return other.kind == w.kind }); i >= 0 {
			w.like = first[i]
		} else {
			first = append(first, w)
		}
	}
	err := forEach(ctx, j.Jobs, first, func(ctx context.Context, w *detector) error { return w.prepare(ctx) })
	interleaveByCost(j.simulator)
	return err
}

// interleaveByCost sorts detectors by cost, with the cheapest of each kind before the second
// cheapest of any.
func interleaveByCost(detectors []*detector) {
	slices.SortStableFunc(detectors, func(a, b *detector) int { return cmp.Compare(a.cost(), b.cost()) })
	before, round := map[string]int{}, map[*detector]int{}
	for _, w := range detectors {
		round[w] = before[w.kind]
		before[w.kind]++
	}
	slices.SortStableFunc(detectors, func(a, b *detector) int { return cmp.Compare(round[a], round[b]) })
}

// testsFor returns the unit tests on which a mutant in a package is tried: its own and those
// of its direct importers.
func (j *Judge) testsFor(path string) []*detector {
	out := []*detector{j.tests[path]}
	for _, p := range j.packages {
		if slices.Contains(j.hasher.known["apus/"+p].Imports, "apus/"+path) {
			out = append(out, j.tests[p])
		}
	}
	return slices.DeleteFunc(out, func(w *detector) bool { return w == nil }) // packages without tests
}

// detect tries a mutant on detectors until one detects it or the tries are used up.
func (j *Judge) detect(ctx context.Context, m *mutate.Mutant, detectors []*detector, tries int, rerun bool) (Finding, error) {
	var f Finding
	for _, w := range detectors {
		if err := w.prepare(ctx); err != nil {
			return f, err
		}
		if !w.reaches(m.ID) {
			continue
		}
		if len(f.Reached) == tries {
			break
		}
		j.Progress(fmt.Sprintf("%s on %s", m.ID, w.name))
		r, err := w.try(ctx, m, rerun)
		if err != nil {
			return f, err
		}
		if f.add(w, r); f.Found() {
			break
		}
	}
	return f, nil
}

// add adds the result of a run that has reached the mutant.
func (f *Finding) add(w *detector, r result) {
	if f.Reached = append(f.Reached, w.name); r.Failed != "" {
		f.By, f.Why = w.name, r.Failed
	} else if r.Trace != "" && w.base.Trace != "" && r.Trace != w.base.Trace {
		f.Changed++
	}
}
