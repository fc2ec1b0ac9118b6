// Package judge asks who would have found the bugs of package mutate. The first
// witness is the simulator: seeds of the scenario that everybody runs.
// The second are the unit tests of the package that has the bug, and of those
// that import it.
//
// Every witness first runs without a bug, which must go well, and notes which
// bugs it could have seen. Only those are tried on it, until one fails: the
// cheapest run of each kind first, then the next of each.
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

// What decides what a seed does.
const (
	simulated      = "sim/scenario"
	changedRuntime = "sim/engine/overlay"
)

// Config says what to judge, and with what.
type Config struct {
	Module string // the directory with its go.mod
	Dir    string // for what is built and kept
	Seeds  []uint // of the scenario
	// Kind says what a seed looks for.
	Kind func(seed uint64) string
	// Tries is on how many of them a bug is tried that reaches them.
	Tries int
	// Tests says whether unit tests are asked for what the simulator has missed.
	Tests bool
	// Thorough asks them for everything, and tries what is known to be no bug.
	Thorough bool
	// Scenario is what the simulator runs.
	Scenario string
	// Jobs is how many bugs are tried at a time.
	Jobs int
	// Farm starts a simulator that ends after a limit.
	Farm func(binary string, limit time.Duration) *engine.Farm
	// Describe says in a line why a run failed.
	Describe func(*engine.Result) string
	// Progress hears what happens, from several goroutines.
	Progress func(string)
}

// Judge tries bugs.
type Judge struct {
	Config
	source    *mutate.Source
	mutants   []*mutate.Mutant
	overlay   string // JSON file with the rewritten source, for unit tests
	states    *states
	kept      *kept
	simulator []*witness
	tests     map[string]*witness // by package
	// healthless are the witnesses that fail without a bug.
	healthless struct {
		sync.Mutex
		names []string
	}
}

// New rewrites the source. The caller closes the Judge.
func New(ctx context.Context, c Config) (*Judge, error) {
	j := &Judge{Config: c, tests: map[string]*witness{}}
	var err error
	if j.Dir, err = filepath.Abs(c.Dir); err != nil {
		return nil, err
	}
	j.Progress("reading the source")
	if j.source, err = mutate.Load(ctx, c.Module, mutate.Packages); err != nil {
		return nil, err
	}
	if j.states, err = newStates(ctx, c.Module, mutate.Packages); err != nil {
		return nil, err
	}
	mutants, files := j.source.Mutants()
	j.mutants = mutants
	replace, err := j.source.Write(filepath.Join(j.Dir, "src"), files)
	if err != nil {
		return nil, err
	}
	if j.overlay, err = writeOverlay(filepath.Join(j.Dir, "tests.json"), replace); err != nil {
		return nil, err
	}
	for _, p := range mutate.Packages {
		if j.tests[p], err = j.testsOf(p); err != nil {
			return nil, err
		}
	}
	exact, err := overlay.WriteInstalled(ctx, filepath.Join(j.Dir, "overlay"), replace)
	if err != nil {
		return nil, err
	}
	if j.simulator, err = j.seeds(exact); err != nil {
		return nil, err
	}
	j.kept, err = openKept(filepath.Join(j.Dir, "runs.jsonl"))
	return j, err
}

// Close ends the keeping of results.
func (j *Judge) Close() error { return j.kept.close() }

// Mutants are all that can be made.
func (j *Judge) Mutants() []*mutate.Mutant { return j.mutants }

// Simulated reports whether a bug makes a difference in any seed. It is known
// once Run has begun with the bugs.
func (j *Judge) Simulated(id string) bool {
	return slices.ContainsFunc(j.simulator, func(w *witness) bool { return w.reaches(id) })
}

// Failing names the witnesses that fail without a bug, and were not asked.
func (j *Judge) Failing() []string {
	j.healthless.Lock()
	defer j.healthless.Unlock()
	return slices.Sorted(slices.Values(j.healthless.names))
}

// Verdict is what became of a bug.
type Verdict struct {
	*mutate.Mutant
	Simulator Finding  `json:"simulator"`
	Tests     *Finding `json:"tests,omitempty"` // nil: not asked
	// Equal is why nobody can find it, if that is known.
	Equal string `json:"equal,omitempty"`
}

// Finding is what one kind of witness says of a bug.
type Finding struct {
	// By is the run that found it, and Why what failed there; empty if none did.
	By  string `json:"by,omitempty"`
	Why string `json:"why,omitempty"`
	// Reached are the runs that came to where the bug makes a difference, up to
	// the one that found it.
	Reached []string `json:"reached,omitempty"`
	// Changed is how many of them went another way than without the bug, though
	// nothing failed. That is known of the simulator only.
	Changed int `json:"changed,omitempty"`
}

// Found reports whether somebody noticed.
func (f *Finding) Found() bool { return f != nil && f.By != "" }

// Run tries mutants and tells each verdict as it comes, one at a time. What was
// tried before is remembered, unless it is to be done anew.
func (j *Judge) Run(ctx context.Context, mutants []*mutate.Mutant, anew bool, each func(Verdict)) error {
	if err := j.healthy(ctx); err != nil {
		return err
	}
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(max(1, j.Jobs))
	var mu sync.Mutex
	for _, m := range mutants {
		group.Go(func() error {
			v, err := j.verdict(ctx, m, anew)
			if err != nil {
				return err
			}
			mu.Lock()
			defer mu.Unlock()
			each(v)
			return nil
		})
	}
	return group.Wait()
}

func (j *Judge) verdict(ctx context.Context, m *mutate.Mutant, anew bool) (v Verdict, err error) {
	v = Verdict{Mutant: m, Equal: mutate.Reason(m)}
	if v.Equal != "" && !j.Thorough {
		return v, nil
	}
	v.Simulator, err = j.ask(ctx, m, j.simulator, j.Tries, anew)
	if err != nil || !j.Tests || v.Simulator.Found() && !j.Thorough {
		return v, err
	}
	near := j.near(m.Package)
	said, err := j.ask(ctx, m, near, len(near), anew)
	v.Tests = &said
	return v, err
}

// healthy runs the simulator's seeds without a bug. Unit tests are compiled and
// run so when they are first needed.
func (j *Judge) healthy(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(max(1, j.Jobs))
	for _, w := range j.simulator {
		group.Go(func() error { return w.prepare(ctx) })
	}
	if err := group.Wait(); err != nil {
		return err
	}
	inTurn(j.simulator)
	return nil
}

// inTurn sorts witnesses by what they cost, the first of each kind before the second of any.
func inTurn(witnesses []*witness) {
	slices.SortStableFunc(witnesses, func(a, b *witness) int { return cmp.Compare(a.base.CPU, b.base.CPU) })
	before, round := map[string]int{}, map[*witness]int{}
	for _, w := range witnesses {
		round[w] = before[w.kind]
		before[w.kind]++
	}
	slices.SortStableFunc(witnesses, func(a, b *witness) int { return cmp.Compare(round[a], round[b]) })
}

// near are the unit tests that a bug in a package is tried on.
func (j *Judge) near(path string) []*witness {
	out := []*witness{j.tests[path]}
	for _, p := range mutate.Packages {
		if slices.Contains(j.states.known["apus/"+p].Imports, "apus/"+path) {
			out = append(out, j.tests[p])
		}
	}
	return out
}

// ask tries a bug on witnesses until one notices it, or it had its tries.
func (j *Judge) ask(ctx context.Context, m *mutate.Mutant, witnesses []*witness, tries int, anew bool) (Finding, error) {
	var f Finding
	for _, w := range witnesses {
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
		r, err := w.try(ctx, m, anew)
		if err != nil {
			return f, err
		}
		f.Reached = append(f.Reached, w.name)
		if r.Failed != "" {
			f.By, f.Why = w.name, r.Failed
			return f, nil
		}
		if r.Trace != w.base.Trace {
			f.Changed++
		}
	}
	return f, nil
}
