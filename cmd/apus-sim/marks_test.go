package main

import (
	"bytes"
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/sim/engine"
)

func TestCoverage(t *testing.T) {
	c := coverage{runs: map[string]int{"common": 0, "open": 0, "rare": 0}, expected: []string{"common", "rare"}}
	require.False(t, c.add("engine: garbage collected"), "not a coverage mark")
	require.True(t, c.add("common"))
	require.True(t, c.add("common"))
	require.Equal(t, []string{"rare"}, c.missed())
	var out bytes.Buffer
	c.print(&out)
	require.Equal(t, "coverage marks: 1 of 3 hit; missed: rare\n", out.String())

	require.True(t, c.add("rare"))
	require.Empty(t, c.missed(), "open marks are not required")
	out.Reset()
	c.print(&out)
	require.Equal(t, "coverage marks: 2 of 3 hit\n", out.String())
}

func TestMarksCombinesRuns(t *testing.T) {
	// hitting returns a run of seed 1 whose result has the marks.
	hitting := func(flags string, marks []string) string {
		dir := runShard(t, "--seeds 1 "+flags)
		rewrite(t, dir, resultsName, func(line []byte) []byte {
			var result engine.Result
			require.NoError(t, json.Unmarshal(line, &result))
			result.Report.Marks = map[string]int{}
			for _, name := range marks {
				result.Report.Marks[name] = 1
			}
			line, err := json.Marshal(result)
			require.NoError(t, err)
			return append(line, '\n')
		})
		return dir
	}
	all := newCoverage().expected
	most, rest := hitting("", all[1:]), hitting("--scenario violates", all[:1])

	out, err := simulate(t, "marks", most)
	require.ErrorIs(t, err, errFound)
	require.Contains(t, out, "; missed: "+all[0]+"\n")

	out, err = simulate(t, "marks", most, rest)
	require.NoError(t, err)
	require.NotContains(t, out, "missed")

	_, err = simulate(t, "marks", most, t.TempDir())
	require.ErrorContains(t, err, "give the --out directories of apus-sim run")

	rewrite(t, rest, resultsName, func([]byte) []byte { return nil })
	_, err = simulate(t, "marks", most, rest)
	require.ErrorContains(t, err, "has 0 results, but the run wrote 1")
}
