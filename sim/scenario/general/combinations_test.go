package general

import (
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	ref "apus/sim/reference"
)

// Scripts that share a set avoid each other's pairs, and so cover more than scripts that do not.
func TestCombinationsPreferNewPairs(t *testing.T) {
	features, err := parseFeatures("versioning,lock,multipart,copies,tags,swift,conditions,users")
	require.NoError(t, err)
	cover := func(shared bool) int {
		all, covered := pairSet{}, pairSet{}
		for seed := range uint64(8) {
			if !shared {
				covered = pairSet{}
			}
			g := newGenerator(rand.New(rand.NewPCG(seed, 0)), ref.Config{MinPartSize: minPartSize, ImmutableParts: true}, features)
			for _, r := range g.combinations(covered) {
				require.Len(t, r, 1)
				require.Empty(t, r[0].describeFault())
			}
			maps.Copy(all, covered)
		}
		return len(all)
	}
	require.Greater(t, cover(true), cover(false)*11/10)
}

func TestTraitsTellEnumerationsApartButNotValues(t *testing.T) {
	traits := func(v ref.Version) []uint64 { return traitsOf("source", v) }
	require.Equal(t, traits(ref.Version{Step: 1, Tags: 1, ID: "#1"}), traits(ref.Version{Step: 2, Tags: 2, ID: "#2"}))
	require.NotEqual(t, traits(ref.Version{ID: ref.Null}), traits(ref.Version{ID: "#1"}))
	require.NotEqual(t, traits(ref.Version{Layout: ref.Static}), traits(ref.Version{Layout: ref.Symlink}))
	require.NotEqual(t, traits(ref.Version{Hold: true}), traitsOf("target", ref.Version{Hold: true}))
}
