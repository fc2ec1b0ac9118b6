package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"apus/sim/engine"
	"apus/sim/scenario"
	"apus/sim/scenario/harness"

	"github.com/stretchr/testify/require"
)

// TestMain lets the test binary act as its own worker and as the CPU load process.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && (os.Args[1] == "worker" || os.Args[1] == "spin") {
		if err := newCommand(testScenarios).Execute(); err != nil {
			panic(err)
		}
		return
	}
	os.Exit(m.Run())
}

var testScenarios = func() registry {
	all := registry{}
	for name, run := range testRuns {
		all[name] = &scenario.Entry{Doc: "a test", Run: run}
	}
	all["violates"].Options = []string{engine.PartsOption, "plan"}
	all["parts"].Options = []string{engine.PartsOption}
	for _, name := range []string{"cases", "random", "races"} {
		all["real-"+name] = scenario.Registry()[name]
	}
	all["selects"].Options = []string{engine.PartsOption, "match"}
	all["varies"].Options = []string{"vary"}
	return all
}()

var testRuns = map[string]engine.Scenario{
	defaultScenario: func(ctx context.Context, w *engine.World) (*engine.Report, error) {
		w.Trace("draw", w.Stream("x").Uint64())
		time.Sleep(max(time.Minute, w.For))
		w.Mark("slept")
		return &engine.Report{Requests: 3, Checks: 2, Faults: map[string]int{"sloth": 1}}, nil
	},
	"violates": func(_ context.Context, w *engine.World) (*engine.Report, error) {
		killed := map[int]bool{}
		for node := 1; node <= 4; node++ {
			killed[node] = w.Part(fmt.Sprint("kill node", node))
		}
		report := &engine.Report{}
		if w.Seed%2 == 0 && killed[3] {
			report.Violations = []engine.Violation{{Check: "no lie", Message: "it lied", Detail: "twice"}}
		}
		return report, nil
	},
	// Each number of variations hits a different coverage mark, and two cause a violation.
	"varies": func(_ context.Context, w *engine.World) (*engine.Report, error) {
		n := len(strings.Fields(strings.ReplaceAll(w.Options["vary"], ",", " ")))
		w.Mark(scenario.Places()[n].Name)
		if n != 2 {
			return nil, nil
		}
		return &engine.Report{Violations: []engine.Violation{{Check: "calm", Message: "varied by " + w.Options["vary"]}}}, nil
	},
	"parts": func(_ context.Context, w *engine.World) (*engine.Report, error) {
		taken := 0
		for _, name := range []string{"request 1", "request 2", "crash 1", "request 3"} {
			if w.Part(name) && name != "request 2" {
				taken++
			}
		}
		if taken == 0 {
			return nil, nil
		}
		return &engine.Report{Violations: []engine.Violation{{Check: "no lie", Message: "it lied"}}}, nil
	},
	// Every seed fails, with one of ten long messages of two lines.
	"rambles": func(_ context.Context, w *engine.World) (*engine.Report, error) {
		w.Mark(engine.PerturbedMark + "test-point")
		return &engine.Report{
			Workload:   engine.Workload{Cases: 1000, FaultCases: 100, Races: 2000, Writes: 500, Withheld: 6, Responses: 2000, Unchecked: 1},
			Violations: []engine.Violation{{Check: "brief", Message: string(rune('k'+w.Seed%10)) + "\n" + strings.Repeat("ž", 200)}},
		}, nil
	},
	"selects": func(_ context.Context, w *engine.World) (*engine.Report, error) {
		if strings.Contains("it's one", w.Options["match"]) {
			w.Part("it's one")
		}
		return &engine.Report{Workload: engine.Workload{Cases: 1, Races: 1, Writes: 5, Responses: 9}}, nil
	},
	"vanishes": func(context.Context, *engine.World) (*engine.Report, error) {
		return nil, syscall.Kill(os.Getpid(), syscall.SIGKILL)
	},
	"errs": func(context.Context, *engine.World) (*engine.Report, error) {
		return nil, errors.New("no way")
	},
	"panics": func(context.Context, *engine.World) (*engine.Report, error) {
		panic("out of cheese")
	},
	"leaks": func(context.Context, *engine.World) (*engine.Report, error) {
		go func() { <-make(chan int) }()
		return nil, nil
	},
	"hangs": func(context.Context, *engine.World) (*engine.Report, error) {
		for spinning := 0; ; spinning++ {
			if spinning < 0 {
				return nil, nil
			}
		}
	},
	"works": func(context.Context, *engine.World) (*engine.Report, error) {
		for {
			var used syscall.Rusage
			if err := syscall.Getrusage(syscall.RUSAGE_SELF, &used); err != nil {
				return nil, err
			}
			if used.Utime.Nano()+used.Stime.Nano() >= int64(time.Second) {
				return &engine.Report{}, nil
			}
		}
	},
}

// simulate runs the command line and returns its output.
func simulate(t *testing.T, args ...string) (string, error) {
	t.Helper()
	return simulateUntil(t.Context(), args...)
}

func simulateUntil(ctx context.Context, args ...string) (string, error) {
	var out bytes.Buffer
	cmd := newCommand(testScenarios)
	cmd.SetOut(&out)
	cmd.SetErr(new(bytes.Buffer))
	cmd.SetArgs(args)
	err := cmd.ExecuteContext(ctx)
	return out.String(), err
}

func TestRunReportsFindings(t *testing.T) {
	for name, want := range map[string][]string{
		"violates": {"FAIL: 1 of 2 seeds, 1 cause, ", "\nseed 2: no lie: it lied\n", " replay 2 --scenario violates --limit 3s\n", "1 violations"},
		"errs":     {"could not run: no way"},
		"vanishes": {"crash: signal: killed (the worker may have run out of memory"},
		"panics":   {"crash: panic: out of cheese"},
		"leaks":    {"crash: panic: deadlock: main bubble goroutine has exited"},
		"hangs":    {"hang: SIGQUIT"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			out, err := simulate(t, "run", "--seeds", "2", "--scenario", name, "--out", dir, "--limit", "3s")
			require.ErrorIs(t, err, errFound)
			for _, text := range want {
				require.Contains(t, out, text)
			}
			require.FileExists(t, filepath.Join(dir, "seed-2", "result.json"))
			if name == "hangs" {
				dump, err := os.ReadFile(filepath.Join(dir, "seed-2", "output.txt"))
				require.NoError(t, err)
				require.Contains(t, string(dump), "main_test.go", "the goroutine that spins")
			}
		})
	}
}

// A seed that needs one second of CPU time takes six when five other processes compete for
// each CPU. It must not be reported as hung.
func TestBusyMachineIsNotReportedAsHang(t *testing.T) {
	out, err := simulate(t, "determinism", "--seeds", "1", "--runs", "1", "--scenario", "works", "--out", t.TempDir(),
		"--busy", strconv.Itoa(5*runtime.NumCPU()), "--limit", "3s")
	require.NoError(t, err, out)
}

func TestReplayKeepsEvents(t *testing.T) {
	dir := t.TempDir()
	first, err := simulate(t, "replay", "7", "--out", dir)
	require.NoError(t, err)
	again, err := simulate(t, "replay", "7", "--out", dir)
	require.NoError(t, err)
	hash := func(out string) string {
		_, rest, _ := strings.Cut(out, "trace hash: ")
		return strings.Fields(rest)[0]
	}
	require.Equal(t, hash(first), hash(again))
	events, err := os.ReadFile(filepath.Join(dir, "seed-7", "events.log"))
	require.NoError(t, err)
	require.True(t, strings.HasPrefix(string(events), "-20.000000000 draw "))
}

func TestExplainWritesTimeline(t *testing.T) {
	for name, want := range map[string]string{"violates": "it lied", "errs": "no way", "panics": "out of cheese"} {
		dir := t.TempDir()
		out, err := simulate(t, "explain", "2", "--scenario", name, "--out", dir)
		require.NoError(t, err)
		require.Contains(t, out, want)
		page, err := os.ReadFile(filepath.Join(dir, "seed-2", harness.TimelineArtifact))
		require.NoError(t, err)
		require.Contains(t, string(page), "Why it fails")
		require.Contains(t, string(page), want)
	}
}

func TestShrinkFindsRelevantFault(t *testing.T) {
	dir := t.TempDir()
	out, err := simulate(t, "shrink", "2", "--scenario", "violates", "--out", dir)
	require.NoError(t, err)
	require.Contains(t, out, "kill node3")
	require.NotContains(t, out, "kill node2")
	require.Contains(t, out, "shrink: ")
	require.Contains(t, out, "nothing more can be left out")
	small, err := os.ReadFile(filepath.Join(dir, "seed-2", "small", engine.PartsArtifact))
	require.NoError(t, err)
	require.Equal(t, "kill node3\n", string(small))
	_, err = simulate(t, "shrink", "1", "--scenario", "violates", "--out", dir)
	require.ErrorContains(t, err, "does not fail")
}

func TestShrinkRemovesParts(t *testing.T) {
	dir := t.TempDir()
	out, err := simulate(t, "shrink", "2", "--scenario", "parts", "--out", dir)
	require.NoError(t, err)
	require.Contains(t, out, "shrink: 1 parts, before 4 parts")
	_, line, _ := strings.Cut(out, "replay 2 ")
	line, _, _ = strings.Cut(line, "\n")
	require.Equal(t, "--scenario parts -o 'parts=@"+filepath.Join(dir, "seed-2/small/parts.txt")+"'", line)
	small, err := os.ReadFile(filepath.Join(dir, "seed-2/small/parts.txt"))
	require.NoError(t, err)
	require.Equal(t, 1, strings.Count(string(small), "\n"), "%s", small)
}

// untilFileExists is a context that is canceled when Err is called and the file exists.
type untilFileExists struct {
	context.Context
	cancel func()
	file   string
}

func (c untilFileExists) Err() error {
	if _, err := os.Stat(c.file); err == nil {
		c.cancel()
	}
	return c.Context.Err()
}

// The smallest case so far is saved however the search ends.
func TestInterruptedShrinkKeepsTheSmallest(t *testing.T) {
	dir := t.TempDir()
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	small := filepath.Join(dir, "seed-2", "small", engine.PartsArtifact)
	out, err := simulateUntil(untilFileExists{ctx, interrupt, small}, "shrink", "2", "--scenario", "parts", "--out", dir)
	require.ErrorContains(t, err, "interrupted")
	require.Contains(t, out, "no lie: it lied")
	require.Contains(t, out, "; interrupted\n")
	require.FileExists(t, small)
	out, err = simulate(t, "shrink", "2", "--scenario", "parts", "--out", dir)
	require.NoError(t, err)
	require.Contains(t, out, "resuming from ")
	require.Contains(t, out, "shrink: 1 parts, before ")
	out, err = simulate(t, "shrink", "2", "--scenario", "parts", "--out", dir)
	require.NoError(t, err)
	require.Regexp(t, "after 0 runs .*; nothing more can be left out", out)
	out, err = simulate(t, "shrink", "2", "--scenario", "parts", "--out", dir, "--anew")
	require.NoError(t, err)
	require.Contains(t, out, "before 4 parts")
}

func TestDeterminismCountsDifferences(t *testing.T) {
	out, err := simulate(t, "determinism", "--seeds", "2", "--runs", "2", "--busy", "0")
	require.NoError(t, err)
	require.True(t, strings.HasSuffix(out, "exact: 4 of 4 runs identical\n"), out)
	_, err = simulate(t, "determinism", "--seeds", "2", "--runs", "2", "--busy", "0", "--planted")
	require.ErrorContains(t, err, "not noticed")
	p := &determinismCheck{cmd: newCommand(testScenarios), runs: 3, total: 6, parts: map[uint64]string{}, hashes: map[uint64][]string{1: {"a", "a", "b"}, 2: {"c", "c", "c"}}}
	var text bytes.Buffer
	p.cmd.SetOut(&text)
	require.ErrorIs(t, p.report(), errFound)
	require.Contains(t, text.String(), "exact: 5 of 6 runs identical")
}

// A run that ends without a report is neither identical nor a planted difference.
func TestDeterminismReportsCrashes(t *testing.T) {
	for _, more := range []string{"--planted=false", "--planted"} {
		out, err := simulate(t, "determinism", "--seeds", "1", "--runs", "1", "--busy", "0", "--scenario", "panics", more)
		require.ErrorIs(t, err, errFound, "%s: %s", more, out)
		require.Contains(t, out, "crash: exit status 2: panic: out of cheese")
	}
}

func TestRunStopsInTime(t *testing.T) {
	dir := t.TempDir()
	out, err := simulate(t, "run", "--stop-after", "3s", "--first", "5", "--out", dir)
	require.NoError(t, err)
	require.Regexp(t, `^PASS: .*\nstopped after 3s; resume with --first \d+ and a new --out\n`, out)
	require.Contains(t, out, "sim: ")
	out, err = simulate(t, "run", "--stop-after", "1ns", "--out", dir)
	require.Regexp(t, `^FAIL: 0 seeds, .*\nno seed finished`, out)
	require.ErrorContains(t, err, "no seed finished within 1ns; increase --stop-after")
	out, err = simulate(t, "run", "--stop-after", "1m", "--seeds", "2", "--out", dir)
	require.NoError(t, err)
	require.NotContains(t, out, "stopped")
	require.Contains(t, out, "sim: 2 seeds")
}

func TestRunFailFast(t *testing.T) {
	out, err := simulate(t, "run", "--fail-fast", "--jobs", "1", "--seeds", "50", "--scenario", "errs", "--out", t.TempDir())
	require.ErrorIs(t, err, errFound)
	require.Regexp(t, `sim: [12] seeds`, out, "the next one may have begun already")
}

func TestUsageErrors(t *testing.T) {
	for line, want := range map[string]string{
		"run --scenario nothing":      `no scenario "nothing"; there are: default, errs, hangs, leaks`,
		"simulate":                    `no command "simulate"; there are: bench, completion, coverage, determinism, explain`,
		"run 17":                      `apus-sim run takes no arguments, only flags: "17"; for one seed use apus-sim replay 17`,
		"replay":                      `apus-sim replay requires one seed, not 0 arguments; for example: apus-sim replay 17`,
		"shrink -- -5":                `seed "-5": not an integer`,
		"run --sceds 5":               `unknown flag: --sceds; apus-sim run has --`,
		"run --profile windy":         `there is no profile "windy"; the profiles are calm, network`,
		"run --seeds 0":               `--seeds must be at least 1`,
		"run --stop-after 0s":         `--stop-after 0s: must be a positive duration`,
		"run -j 0":                    `--jobs 0: must be at least 1`,
		"run --for -5s":               `--for -5s: must be a positive duration`,
		"run --scenario parts -o p=1": `scenario parts has no option "p"; it has: parts`,
		"run --scenario errs -o p=1":  `scenario errs has no option "p"; it has: none`,
		"run --first 18446744073709551615 --seeds 2": `exceeds the range of seeds`,
		"run --out=":                          `--out "": must name a writable directory`,
		"replay 1 --out main.go":              `--out "main.go": must name a writable directory`,
		"bench --seeds 0":                     `--seeds must be at least 1`,
		"determinism --seeds 0":               `--seeds 0`,
		"planted-bugs --list --match slo-*,x": `--match "x" matches no planted bug`,
		"planted-bugs --match no-such-mutant": `--match "no-such-mutant" matches no planted bug; see apus-sim planted-bugs --list`,
	} {
		t.Run(line, func(t *testing.T) {
			_, err := simulate(t, strings.Fields(line)...)
			require.ErrorContains(t, err, want)
		})
	}
}

func TestEveryCommandHasAnExample(t *testing.T) {
	root := newCommand(testScenarios)
	commands := append(root.Commands(), root)
	require.Greater(t, len(commands), 10)
	for _, cmd := range commands {
		if cmd.IsAvailableCommand() || cmd == root {
			require.Contains(t, cmd.Example, "apus-sim", cmd.Name())
		}
	}
}
