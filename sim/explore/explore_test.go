package explore

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/faults/plan"
	"apus/sim/engine"
	"apus/sim/scenario"
	"apus/sim/scenario/harness"
)

func newSearch(t *testing.T, dir string) *Search {
	t.Helper()
	// The counts of TestSearch assume runs of the usual length, which sharding and relinking extend.
	entry := *scenario.Registry()["random"]
	plain := func(w *engine.World) *engine.World {
		options := map[string]string{harness.ShardingOption: "off", harness.RelinkOption: "off"}
		maps.Copy(options, w.Options)
		w.Options = options
		return w
	}
	settle, ground := entry.Settle, entry.Ground
	entry.Settle = func(w *engine.World) (map[string]string, error) { return settle(plain(w)) }
	entry.Ground = func(w *engine.World) harness.Ground { return ground(plain(w)) }
	s, err := New(dir, "random", &entry, 1)
	require.NoError(t, err)
	return s
}

// fakeMarks returns the marks that a run would hit if every three consecutive faults, each
// less than a second after the previous one, formed a mark.
func fakeMarks(t *testing.T, r Run) (reached []string) {
	t.Helper()
	p, err := plan.Parse(r.Plan)
	require.NoError(t, err)
	for i := 2; i < len(p); i++ {
		if p[i].At-p[i-1].At < time.Second && p[i-1].At-p[i-2].At < time.Second {
			reached = append(reached, p[i-2].Kind+", "+p[i-1].Kind+", "+p[i].Kind)
		}
	}
	return reached
}

// runRounds runs a search for some rounds and returns the runs tried and the marks found.
func runRounds(t *testing.T, s *Search, rounds int) (tried []Run, found map[string]bool) {
	t.Helper()
	found = map[string]bool{}
	for range rounds {
		runs, err := s.Round(8)
		require.NoError(t, err)
		require.Len(t, runs, 8)
		for _, r := range runs {
			first, err := s.Learn(r, fakeMarks(t, r))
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
		runs, err := seeds.Round(8) // without Learn, nothing is mutated
		require.NoError(t, err)
		for _, r := range runs {
			for _, place := range fakeMarks(t, r) {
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
	runs, err := s.Round(kept)
	require.NoError(t, err)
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
	read, err := plan.Parse(string(text))
	require.NoError(t, err)
	require.Equal(t, runs[0].Plan, read.String())
}

func TestBadCorpus(t *testing.T) {
	for name, text := range map[string]string{
		"random-1-0a1b2c3d.plan": "at noon kill node1\n", "random-2-0a1b2c3d.plan": "at 1s sulk node1\n", "random-x-0a1b2c3d.plan": "",
	} {
		dir := t.TempDir()
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
		_, err := New(dir, "random", scenario.Registry()["random"], 1)
		require.ErrorContains(t, err, name)
	}
	_, err := New(t.TempDir(), "backend-api", scenario.Registry()["backend-api"], 1)
	require.ErrorContains(t, err, "backend-api generates no faults")
}

func newVarySearch(t *testing.T, dir string) *Search {
	t.Helper()
	s, err := New(dir, "fake", &scenario.Entry{Options: []string{VaryOption}}, 0)
	require.NoError(t, err)
	return s
}

// A run with one rare block is mutated more often than runs with many common ones, and a
// mutation appends one number.
func TestRareBlocksCountMost(t *testing.T) {
	s := newVarySearch(t, t.TempDir())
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

	runs, err := s.Round(200)
	require.NoError(t, err)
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
		_, _, err := newVarySearch(t, dir).LearnBlocks(r, []string{"mark"}, []string{"block"})
		require.NoError(t, err)
	}
	s := newVarySearch(t, dir)
	runs, err := s.Round(2)
	require.NoError(t, err)
	require.Equal(t, saved, runs)

	for seed := range uint64(runsPerFeature) {
		_, _, err := s.LearnBlocks(Run{Seed: 10 + seed}, nil, []string{"block"})
		require.NoError(t, err)
	}
	_, err = newVarySearch(t, dir).Learn(saved[0], []string{"mark"})
	require.NoError(t, err)
	_, err = s.Learn(saved[0], nil)
	require.NoError(t, err)
	require.FileExists(t, s.File(saved[0]))
	_, _, err = s.LearnBlocks(saved[1], nil, []string{"block"})
	require.NoError(t, err)
	require.NoFileExists(t, s.File(saved[1]))

	require.NoError(t, os.WriteFile(s.File(saved[1]), []byte("1,x\n"), 0o644))
	_, err = New(dir, "fake", s.entry, 0)
	require.ErrorContains(t, err, `"x" is not an unsigned 64-bit integer`)
}
