package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// readTree returns the contents of the files in dir, and "" for each directory.
func readTree(t *testing.T, dir string) map[string]string {
	t.Helper()
	files := map[string]string{}
	require.NoError(t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		var data []byte
		if err == nil && !entry.IsDir() {
			data, err = os.ReadFile(path)
		}
		files[path] = string(data)
		return err
	}))
	return files
}

func TestRefusedJobLeavesTheOutputAlone(t *testing.T) {
	dir := runShard(t, "--scenario violates --seeds 2")
	before := readTree(t, dir)
	for line, want := range map[string]string{
		"run --scenario real-cases -o mode=nope -o code=nope":        `; the option mode is "nope"; use one of calm`,
		"run --scenario real-cases -o mode=backend":                  "the scenario sets length=small",
		"run --scenario real-cases -o case=99":                       `the option case is "99"; seed 1 has the cases 1 to`,
		"replay 2 --scenario real-cases -o cases=nope":               `the option cases is "nope"`,
		"explain 1 --scenario real-cases -o features=nope":           `the option features has "nope"`,
		"shrink 1 --scenario real-cases -o vary=x":                   `the option vary has "x"`,
		"run --scenario real-races -o encryption=nope":               `the option encryption is "nope"`,
		"run --scenario real-races -o match=[":                       `the option match has "["`,
		"run --scenario real-random -o sharding=on -o operator=ring": "sharding=on makes sharding the operator's task",
		"run --scenario real-random --for 1000h":                     "would last 1000h0m0s, but the limit is 1h0m0s",
		"run --scenario selects -o match=two":                        `the option match is "two", which selects nothing`,
		"replay 1 --scenario selects -o parts=two":                   "the option parts selects nothing",
	} {
		t.Run(line, func(t *testing.T) {
			out, err := simulate(t, append(strings.Fields(line), "-j", "1", "--out", dir)...)
			require.ErrorContains(t, err, want)
			require.NotErrorIs(t, err, errFound)
			require.NotContains(t, err.Error(), "\n")
			require.Empty(t, out)
			require.Equal(t, before, readTree(t, dir))
		})
	}
}

func TestSecondRunIntoOneDirectoryIsRefused(t *testing.T) {
	dir := t.TempDir()
	unlock, err := new(settings).lockDir(dir)
	require.NoError(t, err)
	_, err = simulate(t, "run", "--seeds", "1", "--out", dir)
	require.ErrorContains(t, err, "another apus-sim is writing to "+dir)
	_, err = simulate(t, "replay", "1", "--out", dir)
	require.NoError(t, err, "a seed can be examined while the campaign goes on")
	unlock()
	_, err = simulate(t, "run", "--seeds", "1", "--out", dir)
	require.NoError(t, err)
}

func TestAnotherJobKeepsASavedFailure(t *testing.T) {
	dir := runShard(t, "--scenario violates --seeds 2")
	saved := filepath.Join(dir, "seed-2")
	before := readTree(t, saved)
	lines, stderr, err := simulateStreams(t, "explain 2 --out "+dir)
	require.NoError(t, err)
	require.Equal(t, "seed 2 does not fail in scenario default", lines[0])
	require.FileExists(t, lines[1])
	require.Contains(t, stderr, "to reproduce it: "+os.Args[0]+" replay 2 --scenario violates\n")
	for _, line := range []string{"replay 2 --scenario violates --in-order", "run --seeds 2 --scenario errs"} {
		_, _, err = simulateStreams(t, line+" --out "+dir)
		require.ErrorIs(t, err, errFound)
	}
	require.Equal(t, before, readTree(t, saved))

	_, _, err = simulateStreams(t, "replay 02 --scenario violates --in-order=false --out "+dir)
	require.ErrorIs(t, err, errFound)
	require.FileExists(t, filepath.Join(saved, eventsName), "the same job uses the same directory")
}
