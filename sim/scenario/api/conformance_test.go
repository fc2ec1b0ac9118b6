package api

import (
	"testing"

	"apus/conformance/api"
	"apus/sim/engine"
	"apus/sim/scenario/harness"

	"github.com/stretchr/testify/require"
)

func TestConformance(t *testing.T) {
	if testing.Short() {
		t.Skip("the first seeds of the scenario targeted run the same cases; run by make test-long")
	}
	job := engine.Job{Seed: 1, Options: map[string]string{"match": "*"}}
	report, err := engine.Run(t, job, Conformance)
	require.NoError(t, err)
	require.Empty(t, report.Violations)
	require.Greater(t, report.Checks, int64(len(api.Cases())), "cases")
}

// Consecutive seeds, and seeds as far apart as those of the mix scenario, run every case
// exactly once.
func TestConformanceShards(t *testing.T) {
	for _, seeds := range [][harness.ConformanceShards]uint64{{1, 2, 3}, {17, 18, 19}, {27, 37, 50}, {77, 87, 100}} {
		for _, c := range api.Cases() {
			var ran int
			for _, seed := range seeds {
				if harness.SeedRunsCase(seed, c.ID) {
					ran++
				}
			}
			require.Equal(t, 1, ran, "%s in seeds %v", c.ID, seeds)
		}
	}
}
