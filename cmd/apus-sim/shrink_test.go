package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"apus/sim/engine"
	"apus/sim/scenario/harness"
)

// Every scenario consists of a plan and a script, or of named parts that can be omitted.
func TestEveryScenarioCanBeShrunk(t *testing.T) {
	all := scenarios()
	for name, known := range all {
		t.Run(name, func(t *testing.T) {
			job, err := all.resolveJob(engine.Job{Scenario: name, Seed: 1})
			require.NoError(t, err)
			if _, given := job.Options[harness.ScriptOption]; given {
				c, err := caseOf(job)
				require.NoError(t, err)
				require.NotEmpty(t, c.Script.Count())
				require.Contains(t, known.Options, harness.PlanOption)
				return
			}
			require.Contains(t, known.Options, engine.PartsOption)
			if testing.Short() {
				return // running all scenarios takes half a minute; make test-long does
			}
			report, err := engine.Run(t, withOptions(job, engine.PartsOption, ""), known.Run)
			require.NoError(t, err)
			require.Empty(t, report.Violations)
			require.NotEmpty(t, string(report.Artifacts[engine.PartsArtifact]))
		})
	}
}
