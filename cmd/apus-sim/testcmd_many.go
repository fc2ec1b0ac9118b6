package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"time"

	"apus/sim/gotest"
)

// manySeeds is the state of apus-sim test when it runs more than a single --seed.
type manySeeds struct {
	*tester
	campaign *gotest.Campaign
	tally    gotest.Tally
	done     map[uint64]int // number of runs by seed
	progress *progress
	begun    time.Time
	err      error // first error from printing results
	saveErr  error // first error from saving the output of failing runs
}

func (t *tester) runMany(ctx context.Context) error {
	m := &manySeeds{tester: t, done: map[uint64]int{}, begun: time.Now()}
	m.campaign = &gotest.Campaign{Runner: t.runner, Binaries: t.binaries, Workers: t.workers,
		First: t.first, Seeds: t.seeds, Order: gotest.Order(t.order), Select: t.selection}
	if t.seeds == 0 {
		m.campaign.Seeds = math.MaxUint64 - t.first
	}
	limited := ctx
	if t.stopAfter > 0 {
		var cancel context.CancelFunc
		limited, cancel = context.WithTimeout(ctx, t.stopAfter)
		defer cancel()
	}
	m.progress = startProgress(t.stderr, m.status())
	err := m.campaign.Run(limited, m.record)
	m.progress.stop()
	if err = errors.Join(err, m.err); err != nil {
		return err
	}
	return m.report(ctx, limited.Err() != nil)
}

// status returns the progress line.
func (m *manySeeds) status() string {
	return fmt.Sprintf("%s, %d runs, %d failed", m.seedCount(), m.tally.Runs, m.tally.Failed)
}

// seedCount formats the number of seeds run, with the total if it is known.
func (m *manySeeds) seedCount() string {
	if m.seeds == 0 {
		return fmt.Sprintf("%d seeds", len(m.done))
	}
	return fmt.Sprintf("%d of %d seeds", len(m.done), m.seeds)
}

// next returns the first seed that not every package has run.
func (m *manySeeds) next() uint64 {
	most := 0 // runs per seed, ignoring the first seed, which has more
	for seed, runs := range m.done {
		if seed != m.first {
			most = max(most, runs)
		}
	}
	seed := m.first
	for m.done[seed] > 0 && m.done[seed] >= most {
		seed++
	}
	return seed
}

func (m *manySeeds) record(r *gotest.Result) {
	m.done[r.Seed]++
	attachPanic(r)
	fresh := m.tally.Add(r)
	if len(r.Failures()) > 0 {
		err := m.saveOutput(r)
		if m.saveErr == nil { // not fatal: the failures can still be reported
			m.saveErr = err
		}
	}
	switch {
	case m.json:
		m.recordError(printJSON(m.stdout, r))
	case m.verbose:
		m.progress.suspend(func() {
			fmt.Fprint(m.stdout, r.Output)
			m.recordError(m.printRun(r))
		})
	case len(fresh) > 0:
		m.progress.suspend(func() {
			for _, test := range fresh {
				fmt.Fprintf(m.stderr, "%s fails with seed %d\n", nameOf(test.Package, test.Test), r.Seed)
			}
		})
	}
	m.progress.show(m.status())
}

func (m *manySeeds) recordError(err error) {
	if m.err == nil {
		m.err = err
	}
}

// outputFile returns the file for the output of a failing run.
func (t *tester) outputFile(importPath string, seed uint64) string {
	return filepath.Join(t.outDir, filepath.FromSlash(importPath), fmt.Sprintf("seed-%d.txt", seed))
}

// saveOutput saves the output of a failing run. The parents of --out get no .gitignore, which
// would hide files that the user adds to them later.
func (t *tester) saveOutput(r *gotest.Result) error {
	if err := os.MkdirAll(filepath.Dir(filepath.Clean(t.outDir)), 0o755); err != nil {
		return err
	}
	file := t.outputFile(r.Package, r.Seed)
	if err := mkdirIgnored(filepath.Dir(file)); err != nil {
		return err
	}
	return os.WriteFile(file, []byte(r.Output), 0o644)
}

// mkdirIgnored is like os.MkdirAll, but hides the directories that it creates from Git with a
// .gitignore in each. It adds nothing to directories that already exist.
func mkdirIgnored(dir string) error {
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if parent := filepath.Dir(dir); parent != dir {
		if err := mkdirIgnored(parent); err != nil {
			return err
		}
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, ".gitignore"), []byte("*\n"), 0o644)
}

// report prints the findings. ctx is the context of the entire command. stopped is true if the
// campaign ended before all seeds had run.
func (m *manySeeds) report(ctx context.Context, stopped bool) error {
	findings := m.tally.Findings()
	replays := make(map[*gotest.TestStats]replay, len(findings))
	for _, finding := range findings {
		replays[finding] = m.findReplay(ctx, finding)
		if !m.json {
			m.printFailure(finding, replays[finding])
		}
	}
	if err := m.writeJUnit(&m.tally, func(test *gotest.TestStats) string { return replays[test].line }); err != nil {
		return err
	}
	if !m.json {
		printUncontrolled(m.stdout, &m.tally)
		if stopped {
			fmt.Fprintf(m.stdout, "stopped after %v; resume with --first %d\n", time.Since(m.begun).Round(time.Second), m.next())
		}
		m.printSummary(len(findings))
	}
	switch {
	case ctx.Err() != nil:
		return fmt.Errorf("interrupted after %s", m.seedCount())
	case m.tally.Runs == 0:
		return fmt.Errorf("no run finished within %v; increase --stop-after", m.stopAfter)
	case len(m.tally.Tests()) == 0:
		return fmt.Errorf("no test ran: none matches -run %s -skip %s", shellQuote(m.selection.Run), shellQuote(m.selection.Skip))
	case len(findings) > 0:
		return errFound
	}
	return nil
}

// replay is the command line that reproduces a finding.
type replay struct {
	line string
	note string // a remark on reproducibility
}

// findReplay looks for the narrowest command line that reproduces a finding.
func (m *manySeeds) findReplay(ctx context.Context, finding *gotest.TestStats) replay {
	first := finding.Failures[0]
	full := replay{line: m.replayLine(finding.Package, m.selection, first)}
	if finding.Test == "" {
		return full
	}
	alone := replay{line: m.replayLine(finding.Package, gotest.Only(finding.Test), first)}
	if first.Hung || ctx.Err() != nil {
		return alone
	}
	job := gotest.Job{Seed: first.Seed, Order: first.Order, Select: gotest.Only(finding.Test)}
	for _, binary := range m.binaries {
		if binary.ImportPath == finding.Package {
			job.Binary = binary
		}
	}
	if !m.failsAgain(ctx, job, finding) {
		job.Select = m.selection
		if m.failsAgain(ctx, job, finding) {
			full.note = "it fails only after the tests before it"
			return full
		}
		full.note = "the failure did not reproduce: the test depends on something that the seed does not control"
		return full
	}
	if len(finding.Failures) == finding.Runs {
		job.Unseeded = true
		alone.note = "it fails with every seed, but not without one"
		if m.failsAgain(ctx, job, finding) {
			alone.note = "it fails with every seed, and without one too"
		}
	}
	return alone
}

func (m *manySeeds) failsAgain(ctx context.Context, job gotest.Job, finding *gotest.TestStats) bool {
	result, err := m.runner.Run(ctx, job, nil)
	if err != nil {
		return false
	}
	for _, test := range result.Failures() {
		if test.Name == finding.Test {
			return true
		}
	}
	return false
}
