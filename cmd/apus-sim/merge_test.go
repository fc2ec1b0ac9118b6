package main

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// runShard runs apus-sim run with the flags and returns its output directory.
func runShard(t *testing.T, flags string) string {
	t.Helper()
	dir := t.TempDir()
	if out, err := simulate(t, append([]string{"run", "--out", dir}, strings.Fields(flags)...)...); err != nil {
		require.ErrorIs(t, err, errFound, out)
	}
	return dir
}

func rewrite(t *testing.T, dir, name string, change func([]byte) []byte) {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(dir, name))
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(dir, name), change(data), 0o644))
}

func TestMergeGroupsFailures(t *testing.T) {
	t.Chdir(t.TempDir())
	const flags = "--scenario violates --first 61 --seeds 8 --shard "
	a, b := runShard(t, flags+"1/2"), runShard(t, flags+"2/2")
	out, err := simulate(t, "merge", b, a)
	require.ErrorIs(t, err, errFound)
	require.Regexp(t, `^FAIL: 4 of 8 seeds, 1 cause, .*; details: out/merge/summary.txt\nseed 62: no lie: it lied\n`, out)
	require.Contains(t, readDetails(t, "out/merge"), "\n  seed 62, saved in "+filepath.Join(a, "seed-62")+": it lied\n  seed 64, ")
	require.DirExists(t, filepath.Join(a, "seed-62"))
	require.Contains(t, out, " replay 62 --scenario violates\n")
	require.Contains(t, out, "sim: 8 seeds")

	out, err = simulate(t, "merge", "--json", a, b)
	require.ErrorIs(t, err, errFound)
	var report struct {
		Complete      bool
		Seeds, Failed int
		Causes        []cause
	}
	require.NoError(t, json.Unmarshal([]byte(out), &report))
	require.True(t, report.Complete)
	require.Equal(t, []int{8, 4}, []int{report.Seeds, report.Failed})
	require.Equal(t, []uint64{62, 64, 66, 68}, report.Causes[0].Seeds)

	out, err = simulate(t, "merge", runShard(t, "--scenario panics --seeds 2"))
	require.ErrorIs(t, err, errFound)
	require.Regexp(t, `^FAIL: 2 of 2 seeds, 1 cause, .*\nseed 1: crash: panic: out of cheese`, out)
}

func TestMergeRefusesOtherCampaigns(t *testing.T) {
	t.Chdir(t.TempDir())
	const flags = "--scenario violates --seeds 1 --shard "
	a := runShard(t, flags+"2/2")
	for other, want := range map[string]string{
		"2/2":                 "both hold shard 2/2 from seed 1",
		"1/3":                 "has shard count 3",
		"1/2 --scenario errs": "has --scenario errs",
		"1/2 -o plan=x":       `has options plan="x"`,
		"1/2 --for 1s":        "has --for 1s",
		"1/2 --order fifo":    "has --order fifo",
		"1/2 --first 2":       "has last seed 2",
	} {
		out, err := simulate(t, "merge", a, runShard(t, flags+other))
		require.ErrorContains(t, err, want)
		require.Empty(t, out)
	}
	empty := runShard(t, flags+"1/2")
	_, err := simulate(t, "merge", a, empty)
	require.NoError(t, err)
	rewrite(t, empty, manifestName, func(b []byte) []byte { return bytes.Replace(b, []byte(`"commit": "`), []byte(`"commit": "other-`), 1) })
	_, err = simulate(t, "merge", a, empty)
	require.ErrorContains(t, err, "has commit other-")
}

func TestMergeReportsIncompleteShards(t *testing.T) {
	t.Chdir(t.TempDir())
	a, b := runShard(t, "--seeds 6 -j 1 --shard 1/2"), runShard(t, "--seeds 6 --shard 2/2")
	out, err := simulate(t, "merge", a)
	require.ErrorContains(t, err, "missing shards: 2/2")
	require.Regexp(t, `^FAIL: 3 seeds, .*\nthe campaign is incomplete: missing shards: 2/2\n`, out)
	out, err = simulate(t, "merge", "--reach-all", a, b)
	require.ErrorIs(t, err, errFound)
	require.Regexp(t, `^FAIL: 6 seeds, .*\ncoverage marks never hit: `, out)

	rewrite(t, a, resultsName, func(b []byte) []byte { return b[:len(b)-10] })
	out, err = simulate(t, "merge", a, b)
	require.ErrorContains(t, err, "has 2 results, but the run wrote 3")
	require.Contains(t, readDetails(t, "out/merge"), "ignored the truncated last line")
	require.Contains(t, out, "sim: 5 seeds")

	rewrite(t, a, manifestName, func(b []byte) []byte { return bytes.Replace(b, []byte(stateFinished), []byte(stateRunning), 1) })
	_, err = simulate(t, "merge", a, b)
	require.ErrorContains(t, err, "is unfinished (running); resume with --first 6 --seeds 1 --shard 1/2")
	out, err = simulate(t, "merge", runShard(t, "--first 4 --seeds 3 --shard 1/2"), a, b)
	require.NoError(t, err)
	require.Contains(t, out, "1 results repeat a seed")
	require.Contains(t, out, "sim: 6 seeds")

	_, err = simulate(t, "merge", runShard(t, "--first 4 --seeds 3 --shard 1/2"), b)
	require.ErrorContains(t, err, "has no result for seed 2")

	rewrite(t, b, resultsName, func(b []byte) []byte { return append([]byte("{}\nnonsense\n"), b...) })
	_, err = simulate(t, "merge", b)
	require.ErrorContains(t, err, "results.jsonl:1: not a result of shard 2/2 (2 such lines)")
}

func TestStoppedShardResumes(t *testing.T) {
	t.Chdir(t.TempDir())
	dir := t.TempDir()
	out, err := simulate(t, "run", "--seeds", "1000000", "--shard", "2/3", "--stop-after", "3s", "--out", dir)
	require.NoError(t, err)
	hint := regexp.MustCompile(`resume with --first (\d+) --seeds \d+ --shard 2/3 and a new --out`).FindString(out)
	require.NotEmpty(t, hint, out)
	_, err = simulate(t, "merge", dir)
	require.ErrorContains(t, err, "missing shards: 1/3, 3/3")
	require.Contains(t, readDetails(t, "out/merge"), "shard 2/3 was stopped by --stop-after or --fail-fast; "+hint)
}

func TestMask(t *testing.T) {
	for message, want := range map[string]string{
		`object "a \"b\"" isn't on node3 after 1m2.5s`:          `object "*" isn't on # after #`,
		"GET /v1/a/c/photo: 1,024 bytes from 10.0.0.1:6200":     "GET /*: # bytes from #",
		"upload 123e4567-e89b-abcd-a456-426614174000 of 'name'": `upload # of "*"`,
		"etag deadbeefdeadbeef at -20.5µs, read-only":           "etag # at #, read-only",
	} {
		require.Equal(t, want, mask(message))
	}
}
