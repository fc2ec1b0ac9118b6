package general

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/ring"
	ref "apus/sim/reference"
)

func TestSmallScriptsAreSmall(t *testing.T) {
	var races, faulty int
	for seed := range uint64(300) {
		rng, mode := rand.New(rand.NewPCG(seed, 0)), []string{calm, budget, beyond}[seed%3]
		g := newGenerator(rng, ref.Config{MinPartSize: minPartSize, ImmutableParts: true, Strong: seed%2 == 0}, drawFeatures(rng))
		g.queue, g.racing, g.lossy = g.setUp(), mode == calm, mode != calm
		var writes, faults int
		for _, rd := range g.smallScript(messageFaults(mode)) {
			require.False(t, rd[0].follows)
			races += min(1, len(rd)-1)
			for _, s := range slices.DeleteFunc(slices.Clone(rd), func(s step) bool { return s.Kind.Reads() }) {
				if writes++; s.hasFault() && !s.retried {
					faults++
				}
			}
		}
		require.Less(t, writes, 2*maxWrites, "seed %d", seed)
		require.LessOrEqual(t, faults, maxFaults, "seed %d", seed)
		require.False(t, mode == calm && faults > 0, "seed %d", seed)
		faulty += min(1, faults)
	}
	require.Greater(t, races, 500)
	require.Greater(t, faulty, 150)
}

func TestThreeShiftsMoveAllReplicas(t *testing.T) {
	var devices []*ring.Device
	for id := range 6 {
		devices = append(devices, &ring.Device{ID: id, Weight: 1})
	}
	r := ring.New(devices, 1, [][]uint16{{0, 5}, {3, 4}, {1, 2}})
	for range 3 { // whatever the first layout, these leave one in which the oldest replica moves next
		r = shifted(r)
	}
	before := r
	for moves := 1; moves <= 3; moves++ {
		r = shifted(r)
		for partition := range uint32(2) {
			kept := slices.DeleteFunc(slices.Clone(r.Primaries(partition)), func(d *ring.Device) bool {
				return !slices.ContainsFunc(before.Primaries(partition), func(o *ring.Device) bool { return o.ID == d.ID })
			})
			require.Len(t, kept, 3-moves)
		}
	}
}
