package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"apus/sim/engine"
)

// Every scenario consists of named parts that can be omitted.
func TestEveryScenarioCanBeShrunk(t *testing.T) {
	all := scenarios()
	for name, known := range all {
		t.Run(name, func(t *testing.T) {
			require.Contains(t, known.Options, engine.PartsOption)
			if testing.Short() {
				return // running all scenarios takes half a minute; make test-long does
			}
			report, err := engine.Run(t, withOptions(engine.Job{Scenario: name, Seed: 1}, engine.PartsOption, ""), known.Run)
			require.NoError(t, err)
			require.Empty(t, report.Violations)
			require.NotEmpty(t, string(report.Artifacts[engine.PartsArtifact]))
		})
	}
}
