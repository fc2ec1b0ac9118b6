package explore

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/sim/scenario"
)

var varying = &scenario.Entry{Options: []string{VaryOption}}

func newSearch(t *testing.T, dir string) *Search {
	t.Helper()
	s, err := New(dir, "fake", varying, 0)
	require.NoError(t, err)
	return s
}

// fakeMarks returns the marks of a scenario in which each variation leads one step deeper.
func fakeMarks(r Run) []string {
	return []string{fmt.Sprint("depth ", len(strings.FieldsFunc(r.Vary, func(c rune) bool { return c == ',' })))}
}

// runRounds runs a search for some rounds and returns the runs tried and the marks found.
func runRounds(t *testing.T, s *Search, rounds int) (tried []Run, found map[string]bool) {
	t.Helper()
	found = map[string]bool{}
	for range rounds {
		runs := s.Round(8)
		require.Len(t, runs, 8)
		for _, r := range runs {
			first, err := s.Learn(r, fakeMarks(r))
			require.NoError(t, err)
			for _, place := range first {
				require.False(t, found[place], "%s is found twice", place)
				found[place] = true
			}
		}
		tried = append(tried, runs...)
	}
	return tried, found
}

// A search finds more marks than the same number of plain seeds, and is deterministic.
func TestSearch(t *testing.T) {
	const rounds = 30
	tried, found := runRounds(t, newSearch(t, t.TempDir()), rounds)
	again, _ := runRounds(t, newSearch(t, t.TempDir()), rounds/4)
	require.Equal(t, tried[:len(again)], again)

	alone := map[string]bool{}
	seeds := newSearch(t, t.TempDir())
	for range rounds {
		runs := seeds.Round(8) // without Learn, nothing is mutated
		for _, r := range runs {
			for _, place := range fakeMarks(r) {
				alone[place] = true
			}
		}
	}
	t.Logf("%d marks, %d with plain seeds", len(found), len(alone))
	require.Greater(t, len(found), len(alone)*3/2)
}

// The next search runs the corpus first, and deletes the runs that are no longer useful.
func TestCorpusIsRerunAndPruned(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "a [new] corpus")
	s := newSearch(t, dir)
	runRounds(t, s, 10)
	kept := s.CorpusSize()
	require.Greater(t, kept, 1)
	files, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Len(t, files, kept)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "notes.txt"), []byte("mine"), 0o644))

	s = newSearch(t, dir)
	runs := s.Round(kept)
	for i, r := range runs {
		require.FileExists(t, s.File(r), "it was kept")
		var reached []string
		if i == 0 {
			reached = []string{"a place"}
		}
		_, err := s.Learn(r, reached)
		require.NoError(t, err)
	}
	files, err = os.ReadDir(dir)
	require.NoError(t, err)
	require.Len(t, files, 2)
	text, err := os.ReadFile(s.File(runs[0]))
	require.NoError(t, err)
	require.True(t, strings.HasPrefix(string(text), "# seed "), "%s", text)
	read, err := parse(string(text))
	require.NoError(t, err)
	require.Equal(t, runs[0].Vary, read.Vary)
}

// A run with one rare block is mutated more often than runs with many common ones, and a
// mutation appends one number.
func TestRareBlocksCountMost(t *testing.T) {
	s := newSearch(t, t.TempDir())
	var common []string
	for i := range 1000 {
		common = append(common, fmt.Sprint("block ", i))
	}
	for seed := range uint64(200) {
		_, _, err := s.LearnBlocks(Run{Seed: 1000 + seed}, nil, common)
		require.NoError(t, err)
	}
	marks, blocks, err := s.LearnBlocks(Run{Seed: 5000, Vary: "7"}, nil, append(common, "rare"))
	require.NoError(t, err)
	require.Empty(t, marks)
	require.Equal(t, 1, blocks)
	require.Equal(t, 3, s.CorpusSize())

	runs := s.Round(200)
	mutations := 0
	for _, r := range runs {
		if r.Seed == 5000 {
			require.Regexp(t, `^7,\d+$`, r.Vary)
			mutations++
		}
	}
	require.Greater(t, mutations, 80, "half of the runs are mutations")
}

// The next search reads the variations back, and only prunes them if it measures blocks too.
func TestVariationsAreSaved(t *testing.T) {
	dir := t.TempDir()
	saved := []Run{{Seed: 1}, {Seed: 2, Vary: "18446744073709551615,3"}}
	for _, r := range saved {
		_, _, err := newSearch(t, dir).LearnBlocks(r, []string{"mark"}, []string{"block"})
		require.NoError(t, err)
	}
	s := newSearch(t, dir)
	runs := s.Round(2)
	require.Equal(t, saved, runs)

	for seed := range uint64(runsPerFeature) {
		_, _, err := s.LearnBlocks(Run{Seed: 10 + seed}, nil, []string{"block"})
		require.NoError(t, err)
	}
	_, err := newSearch(t, dir).Learn(saved[0], []string{"mark"})
	require.NoError(t, err)
	_, err = s.Learn(saved[0], nil)
	require.NoError(t, err)
	require.FileExists(t, s.File(saved[0]))
	_, _, err = s.LearnBlocks(saved[1], nil, []string{"block"})
	require.NoError(t, err)
	require.NoFileExists(t, s.File(saved[1]))

	require.NoError(t, os.WriteFile(s.File(saved[1]), []byte("1,x\n"), 0o644))
	_, err = New(dir, "fake", varying, 0)
	require.ErrorContains(t, err, `"x" is not an unsigned 64-bit integer`)
}

func TestBadCorpus(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "fake-x-0a1b2c3d.vary"), nil, 0o644))
	_, err := New(dir, "fake", varying, 1)
	require.ErrorContains(t, err, "fake-x-0a1b2c3d.vary: the file name has no seed")
	_, err = New(t.TempDir(), "backend-api", scenario.Registry()["backend-api"], 1)
	require.ErrorContains(t, err, "the runs of scenario backend-api cannot be mutated")
}
