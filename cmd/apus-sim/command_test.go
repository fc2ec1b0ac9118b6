package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/sim/engine"
	"apus/sim/scenario"
)

// A worker cannot tell whether default has picked its scenario, so the traces are the same.
func TestDefaultGivesTheJobOfItsScenario(t *testing.T) {
	all := scenarios()
	for seed, name := range map[uint64]string{1: scenario.Cases, 4: "backend", 13: scenario.Long, 416: "random"} {
		named, err := all.workerJob(engine.Job{Scenario: name, Seed: seed})
		require.NoError(t, err)
		for _, inputs := range []map[string]string{nil, named.Options} { // shrink gives the inputs
			picked, err := all.workerJob(engine.Job{Scenario: scenario.Default, Seed: seed, Options: inputs})
			require.NoError(t, err)
			require.Equal(t, named, picked)
		}
	}
}

func TestPickedBackendIgnoresOptionsOfOtherScenarios(t *testing.T) {
	job, err := scenarios().workerJob(engine.Job{Scenario: scenario.Targeted, Seed: 9, Options: map[string]string{"match": "x", "parts": "y"}})
	require.NoError(t, err)
	require.Equal(t, engine.Job{Scenario: "node-crashes", Seed: 9, Options: map[string]string{"parts": "y"}}, job)
}

func TestOptionFromAFile(t *testing.T) {
	for text, want := range map[string]string{"calm\n": "calm", "calm\r\n": "calm", "a\nb\n": "a\nb\n"} {
		file := filepath.Join(t.TempDir(), "value")
		require.NoError(t, os.WriteFile(file, []byte(text), 0o644))
		var o options
		require.NoError(t, o.Set("mode=@"+file))
		require.Equal(t, want, o.values["mode"])
	}
}
