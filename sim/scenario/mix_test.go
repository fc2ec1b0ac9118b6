package scenario

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/sim/engine"
	"apus/sim/scenario/general"
	"apus/sim/scenario/harness"
)

func TestMixAndTargetedRunEveryScenario(t *testing.T) {
	inMix, inTargeted := map[string]int{}, map[string]int{}
	for i := range uint64(Round) {
		inTargeted[targetedScenario(i, nil)]++
		inMix[mixScenario(i*Stride, nil)]++
		require.Equal(t, targeted[i], mixScenario(i*Stride, nil))
		require.Equal(t, General, mixScenario(i*Stride+1, map[string]string{harness.EncryptionOption: "on"}))
		require.Equal(t, Random, mixScenario(i, map[string]string{general.ProfileOption: "disks"}))
	}
	require.Equal(t, inTargeted, inMix)
	for name := range inMix {
		require.Contains(t, Registry(), name)
	}
}

func TestFirstSeedsRunAllConformanceCases(t *testing.T) {
	var kinds []string
	for seed := range uint64(Round) {
		kinds = append(kinds, Kind(seed))
	}
	for shard := range harness.ConformanceShards {
		require.Subset(t, kinds, []string{fmt.Sprint("conformance ", shard), fmt.Sprint("s3 ", shard)})
	}
}

func TestDefaultRunsMostlyCasesAndEveryScenario(t *testing.T) {
	runs := map[string]int{}
	for seed := range uint64(Round * period) {
		runs[defaultScenario(seed, nil)]++
		require.Equal(t, Cases, defaultScenario(seed, map[string]string{"case": "3"}))
		require.Equal(t, Random, defaultScenario(seed, map[string]string{general.ProfileOption: "disks"}))
	}
	require.Greater(t, runs[Cases], Round*period*3/4)
	for _, name := range append(targeted[:], Long, Access) {
		require.Positive(t, runs[name], name)
	}
	for _, seed := range DefaultSeeds() {
		delete(runs, defaultScenario(seed, nil))
	}
	require.Empty(t, runs)
}

func TestRotationKeepsOptionsFromPresetsThatRefuseThem(t *testing.T) {
	for seed, name := range targeted {
		job := Registry()[Targeted].Pick(engine.Job{Seed: uint64(seed), Options: map[string]string{harness.EncryptionOption: "on"}})
		switch name {
		case "managed", "iam", "backend":
			require.Empty(t, job.Options, name)
		case "random":
			require.Equal(t, "on", job.Options[harness.EncryptionOption])
		}
	}
}
