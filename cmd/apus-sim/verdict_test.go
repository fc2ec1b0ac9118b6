package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"apus/impl/perturb"
)

func readDetails(t *testing.T, dir string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, detailsName))
	require.NoError(t, err)
	return string(text)
}

// simulateStreams runs the command line and returns the lines of its output and its standard error.
func simulateStreams(t *testing.T, line string) (out []string, stderr string, err error) {
	var outText, errText bytes.Buffer
	cmd := newCommand(testScenarios)
	cmd.SetOut(&outText)
	cmd.SetErr(&errText)
	cmd.SetArgs(strings.Fields(line))
	err = cmd.ExecuteContext(t.Context())
	return strings.Split(strings.TrimSuffix(outText.String(), "\n"), "\n"), errText.String(), err
}

func TestSummaryOfPassingSeeds(t *testing.T) {
	t.Chdir(t.TempDir())
	out, err := simulate(t, "run", "--seeds", "4", "--for", "2m")
	require.NoError(t, err)
	require.Regexp(t, `^PASS: 4 seeds, \S+s, [1-9]\d* MiB peak memory per seed; details: out/sim/summary.txt\nsim: 4 seeds, 12 requests, 0 violations\n$`, out)
	details := readDetails(t, "out/sim")
	for _, want := range []string{"\ncounters\n  slept: 4\n", "\nfaults by kind\n  sloth: 4\n", "\n  virtual time: 8m0s\n", "\ncoverage marks never hit\n  "} {
		require.Contains(t, details, want)
	}
	_, never, _ := strings.Cut(details, "\nperturbation points never taken")
	for _, p := range perturb.All() {
		require.Contains(t, never, "\n  "+p.Name+"\n")
	}
	results, err := os.ReadFile("out/sim/results.jsonl")
	require.NoError(t, err)
	require.Equal(t, 4, strings.Count(string(results), "\n"))
}

func TestSummaryOfManyFailuresIsShort(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, c := range []struct{ line, dir string }{{"run --scenario rambles --seeds 20", "out/sim"}, {"merge out/sim", "out/merge"}} {
		lines, stderr, err := simulateStreams(t, c.line)
		require.ErrorIs(t, err, errFound)
		require.Len(t, lines, 5)
		require.Regexp(t, `^FAIL: 20 of 20 seeds, 10 causes, .*; details: `+c.dir+`/summary.txt$`, lines[0])
		require.Equal(t, "20,000 cases, 2,000 with faults and repair, 40,000 races, 1.2% of writes withheld, <0.1% of responses not checked", lines[1])
		require.Regexp(t, `^seed 1: brief: l ž+…$`, lines[2])
		require.Equal(t, 119, utf8.RuneCountInString(lines[2]))
		require.Equal(t, "replay: "+os.Args[0]+" replay 1 --scenario rambles", lines[3])
		require.Equal(t, "sim: 20 seeds, 0 requests, 20 violations", lines[4])
		require.Equal(t, maxListed, strings.Count(stderr, ": brief: "))

		details := readDetails(t, c.dir)
		for seed := 1; seed <= 20; seed++ {
			require.Regexp(t, fmt.Sprintf(`\n  seed %d, saved in out/sim/seed-%[1]d: . ž{200}\n`, seed), details)
		}
		require.Contains(t, details, "\nperturbation points taken\n  test-point: 20\n")
		require.NotContains(t, details, "\ncounters\n")
	}
}

func TestReplayPrintsOnlyTheSummary(t *testing.T) {
	t.Chdir(t.TempDir())
	lines, stderr, err := simulateStreams(t, "replay 3 --scenario rambles")
	require.ErrorIs(t, err, errFound)
	require.Regexp(t, `^FAIL: 1 of 1 seed, .*; details: out/sim/seed-3/summary.txt\n(.*\n){2}trace hash: \w+\nsim: 1 seeds, .*$`, strings.Join(lines, "\n"))
	require.Regexp(t, `ž{200}\n(.*\n)+next: read out/sim/seed-3/violations.txt, or run explain or shrink`, stderr)
	require.Contains(t, readDetails(t, "out/sim/seed-3"), "\n  writes withheld: 6\n")
}

func TestSummaryShowsSharesOfZero(t *testing.T) {
	lines, _, err := simulateStreams(t, "run --scenario selects --seeds 1 --out "+t.TempDir())
	require.NoError(t, err)
	require.Equal(t, "1 case, 1 race, 0.0% of writes withheld, 0.0% of responses not checked", lines[1])
}

func TestInterruptIsNoFailure(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	interrupt()
	out, err := simulateUntil(ctx, "run", "--first", "010", "--seeds", "5", "--out", t.TempDir())
	require.EqualError(t, err, "interrupted after 0 of 5 seeds")
	require.Regexp(t, `^INTERRUPTED: 0 seeds, .*\nstopped after \S+; resume with --first 10 --seeds 5 and a new --out\nsim: 0 seeds, 0 requests, 0 violations\n$`, out)
}

func TestRemediesAreNotCut(t *testing.T) {
	var out bytes.Buffer
	remedy := strings.Repeat("long ", maxLineWidth) + "; resume"
	new(summary).print(&out, io.Discard, errors.New(remedy), detailsName)
	require.Contains(t, out.String(), remedy)
}

func TestReplayLineIsAShellCommand(t *testing.T) {
	s := &settings{scenario: "selects", limit: time.Second}
	s.options.set("match", "it's $HOME", "")
	words, err := exec.Command("sh", "-c", `printf '%s\n' `+s.replayLine(s.job(7))).Output()
	require.NoError(t, err)
	require.Equal(t, os.Args[0]+"\nreplay\n7\n--scenario\nselects\n-o\nmatch=it's $HOME\n--limit\n1s\n", string(words))
}

// A job that merges a campaign may have no writable directory.
func TestUnwritableDetailsKeepTheVerdict(t *testing.T) {
	dir := runShard(t, "--seeds 1")
	lines, stderr, err := simulateStreams(t, "merge "+dir+" --out "+filepath.Join(dir, manifestName))
	require.NoError(t, err)
	require.Regexp(t, `^PASS: .*; details: standard error$`, lines[0])
	require.Contains(t, stderr, "\ncounters\n  slept: 1\n")
	require.Contains(t, stderr, "cannot save the details: ")
}
