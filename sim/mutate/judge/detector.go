package judge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"time"

	"apus/sim/mutate"
	"apus/sim/mutate/argument"
)

// detector is a simulator seed or a test binary that may detect a mutant.
type detector struct {
	j      *Judge
	name   string
	kind   string // the kind of run, for interleaving
	number int    // unique among detectors
	state  string // hash of its sources
	// compile builds the binary on first use.
	compile func(context.Context) error
	// run runs the binary in its own directory, with additional arguments. It may end without a failure after maxEvents, unless that is 0.
	run func(ctx context.Context, dir string, arguments []string, limit time.Duration, maxEvents int64) (result, error)

	// extraTime is the time that a run with a mutant may take in addition to a multiple of the
	// baseline's.
	extraTime time.Duration

	once    sync.Once
	err     error // from the baseline run
	base    record
	reached map[string]bool // by mutant ID
	// like is the first seed of the same kind, until this one has had its baseline run.
	like *detector
}

// result is the outcome of a run.
type result struct {
	Failed string        `json:"failed,omitempty"` // the reason; empty if the run passed
	Trace  string        `json:"trace,omitempty"`  // hash that distinguishes runs
	CPU    time.Duration `json:"cpu"`
	events int64         // 0 if unknown
}

// compileOnce returns a function that runs a go command to build a binary the first time that
// it is called.
func (j *Judge) compileOnce(what string, command func(context.Context) *exec.Cmd) func(context.Context) error {
	var once sync.Once
	var err error
	return func(ctx context.Context) error {
		once.Do(func() {
			j.Progress("compiling " + what)
			cmd := command(ctx)
			cmd.Dir = j.Module
			if output, failed := cmd.CombinedOutput(); failed != nil {
				err = fmt.Errorf("compiling %s: %w\n%s", what, failed, output)
			}
		})
		return err
	}
}

// baseLimit is the time limit of a baseline run.
const baseLimit = 5 * time.Minute

// limit returns the time after which a run with a mutant counts as hung.
func (w *detector) limit() time.Duration {
	if w.like != nil { // seeds of one kind differ; a failure is repeated with the exact limit
		return w.extraTime + 8*w.cost()
	}
	return w.extraTime + 4*w.cost()
}

// cost returns the CPU time of the baseline run, or an estimate.
func (w *detector) cost() time.Duration { return cmp.Or(w.like, w).base.CPU }

// prepare performs the baseline run, once.
func (w *detector) prepare(ctx context.Context) error {
	w.once.Do(func() { w.like, w.err = nil, w.runBaseline(ctx) })
	return w.err
}

func (w *detector) runBaseline(ctx context.Context) error {
	var ok bool
	if w.base, ok = w.j.cache.get(w, ""); !ok {
		w.j.Progress(w.name + " without a bug")
		r, reached, err := w.execute(ctx, nil, baseLimit, 0)
		if err != nil {
			return err
		}
		w.base = record{Detector: w.name, State: w.state, result: r}
		for _, m := range w.j.mutants {
			if reached[m.Number] != 0 {
				w.base.Reached = append(w.base.Reached, m.ID)
			}
		}
	}
	if w.base.Failed != "" { // not cached, because the cause may be fixed without a source change
		w.j.failing.Lock()
		defer w.j.failing.Unlock()
		w.j.failing.names = append(w.j.failing.names, w.name+": "+w.base.Failed)
		return nil
	}
	if !ok {
		if err := w.j.cache.put(w.base); err != nil {
			return err
		}
	}
	w.reached = map[string]bool{}
	for _, id := range w.base.Reached {
		w.reached[id] = true
	}
	return nil
}

// execute runs the binary with the mutants that have the given numbers. reached has a byte for each number, which is
// not 0 if the run has reached that mutant. Concurrent calls must not have a mutant in common.
func (w *detector) execute(ctx context.Context, numbers []uint32, limit time.Duration, maxEvents int64) (r result, reached []byte, err error) {
	if err := w.compile(ctx); err != nil {
		return r, nil, err
	}
	dir := filepath.Join(w.j.Dir, "run", fmt.Sprintf("%05d-%06d", w.number, cmp.Or(numbers...))) // all names have the same length
	if err := errors.Join(os.RemoveAll(dir), os.MkdirAll(dir, 0o755)); err != nil {
		return r, nil, err
	}
	defer os.RemoveAll(dir)
	file, highest := filepath.Join(dir, "reached"), uint32(len(w.j.mutants))
	if err := os.WriteFile(file, make([]byte, highest+1), 0o644); err != nil {
		return r, nil, err
	}
	r, err = w.run(ctx, dir, []string{argument.All(numbers, highest), argument.Reached + file}, limit, maxEvents)
	if err = errors.Join(err, ctx.Err()); err != nil {
		return r, nil, err
	}
	reached, err = os.ReadFile(file)
	return r, reached, err
}

// reaches reports whether the detector may execute the code that a mutant changes.
func (w *detector) reaches(id string) bool { return w.like != nil || w.reached[id] }

// try runs the detector with a mutant.
func (w *detector) try(ctx context.Context, m *mutate.Mutant, rerun bool) (result, error) {
	if r, ok := w.j.cache.get(w, m.ID); ok && !rerun {
		return r.result, nil
	}
	r, _, err := w.execute(ctx, []uint32{m.Number}, w.limit(), 0)
	if err != nil {
		return r, err
	}
	return r, w.j.cache.put(record{Detector: w.name, State: w.state, Mutant: m.ID, result: r})
}
