package main

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"apus/sim/scenario"

	"github.com/stretchr/testify/require"
)

// A search hits marks that no unmutated seed hits, and the printed replay command reproduces
// its findings.
func TestExplore(t *testing.T) {
	dir, corpus := t.TempDir(), filepath.Join(t.TempDir(), "corpus")
	search := []string{"explore", "--scenario", "varies", "--runs", "64", "--out", dir, "--corpus", corpus}
	out, err := simulate(t, search...)
	require.ErrorIs(t, err, errFound, out)
	require.Regexp(t, `^FAIL: (.*\n){1,4}sim: 64 seeds.*\n$`, out)
	for _, place := range scenario.Places()[1:3] {
		require.Contains(t, readDetails(t, dir), ": "+place.Name+"\n")
	}
	kept, err := os.ReadDir(corpus)
	require.NoError(t, err)
	require.GreaterOrEqual(t, len(kept), 3)

	_, line, found := strings.Cut(out, "\nreplay: ")
	require.True(t, found, out)
	line, _, _ = strings.Cut(line, "\n")
	args := strings.Fields(strings.ReplaceAll(line, "'", ""))[1:]
	out, err = simulate(t, append(args, "--out", t.TempDir())...)
	require.ErrorIs(t, err, errFound, out)
	require.Contains(t, out, "calm: varied by")

	// The next search reruns the corpus and keeps all of it.
	_, err = simulate(t, append(search, "--runs", strconv.Itoa(len(kept)))...)
	require.ErrorIs(t, err, errFound)
	again, err := os.ReadDir(corpus)
	require.NoError(t, err)
	require.Equal(t, fileNames(kept), fileNames(again))
}

// A search appends to the option vary, prints it in the replay command, and takes the same path
// with any number of workers. The test runs outside the root of the source tree.
func TestExploreVariations(t *testing.T) {
	var corpora [][]string
	for _, jobs := range []string{"1", "3"} {
		corpus := t.TempDir()
		lines, stderr, err := simulateStreams(t, "explore --scenario varies --runs 48 -j "+jobs+" --out "+t.TempDir()+" --corpus "+corpus)
		out := strings.Join(lines, "\n")
		require.ErrorIs(t, err, errFound, out)
		require.Equal(t, 1, strings.Count(stderr, "only coverage marks guide this search"), stderr)
		require.Regexp(t, `replay \d+ --scenario varies -o 'vary=\d+,\d+'\n`, out)
		kept, err := os.ReadDir(corpus)
		require.NoError(t, err)
		corpora = append(corpora, fileNames(kept))
	}
	require.Equal(t, corpora[0], corpora[1])
}

func fileNames(entries []os.DirEntry) (names []string) {
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names
}

func TestExploreUsage(t *testing.T) {
	for _, c := range []struct{ args, want string }{
		{"", "give exactly one of --runs and --stop-after"},
		{"--runs 1 --stop-after 1m", "give exactly one of --runs and --stop-after"},
		{"--runs 0", "must be positive"},
		{"--stop-after -1m", "must be positive"},
		{"--runs 1 --scenario violates", "the runs of scenario violates cannot be mutated"},
		{"--runs 1 --scenario mad", `no scenario "mad"`},
	} {
		_, err := simulate(t, append([]string{"explore", "--out", t.TempDir()}, strings.Fields(c.args)...)...)
		require.ErrorContains(t, err, c.want, c.args)
	}
}
