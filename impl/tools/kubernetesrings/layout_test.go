package kubernetesrings

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/cluster/reconcile"
	"apus/impl/host/real"
	"apus/impl/ring/builder"
	"apus/impl/storage/health"
)

// Every change of size ends in a balanced ring after a few steps. No step moves two replicas of a
// partition or removes a device to which partitions are assigned.
func TestStepsConverge(t *testing.T) {
	l := layout{pattern: "pod-{}.storage", pods: 20, partPower: 7, replicas: 3, minPartHours: 1}
	clock, stored := real.Clock{}, configMap{BinaryData: map[string][]byte{}}
	b, err := builder.New(clock.Now, l.partPower, float64(l.replicas), l.minPartHours)
	require.NoError(t, err)
	for _, l.nodes = range []int{3, 4, 12, 11, 3, 8} {
		for steps := 0; ; steps++ {
			require.Less(t, steps, 10, "%d nodes", l.nodes)
			old, held := [][]int{b.Row(0), b.Row(1), b.Row(2)}, b.Devices()
			c, err := reconcile.Step(b, l.targets(b, 6200))
			require.NoError(t, err)
			if !c.Empty() {
				r, err := b.Ring()
				require.NoError(t, err)
				require.NoError(t, stored.put(health.Objects, b, r))
			}
			b, err = stored.builder(clock, health.Objects)
			require.NoError(t, err)
			if c.Empty() {
				break
			}
			for _, d := range held {
				_, kept := b.Device(d.ID)
				require.True(t, kept || d.Parts == 0 && d.Weight == 0)
			}
			moves := map[int]int{}
			for replica, row := range old {
				now := b.Row(replica)
				for part, id := range row {
					if now[part] != id {
						moves[part]++
						require.Equal(t, 1, moves[part])
					}
				}
			}
		}
		require.Len(t, b.Devices(), l.nodes)
		require.Equal(t, l.nodes, l.neededPods(b))
		balance, err := b.Balance()
		require.NoError(t, err)
		require.Less(t, balance, 5.0, "%d nodes", l.nodes)
	}
}

func TestEditedWeightIsKept(t *testing.T) {
	l := layout{pattern: "pod-{}.storage", nodes: 4}
	b, err := builder.New(real.Clock{}.Now, 4, 3, 1)
	require.NoError(t, err)
	_, err = reconcile.Step(b, l.targets(b, 6200))
	require.NoError(t, err)
	require.NoError(t, errors.Join(b.SetWeight(1, 50), b.SetWeight(2, 0)))
	var weights []float64
	for _, target := range l.targets(b, 6200) {
		weights = append(weights, target.Weight)
	}
	require.Equal(t, []float64{weight, 50, weight, weight}, weights)
}

func TestLargestRingsFitIntoAConfigMap(t *testing.T) {
	l := layout{pattern: "apus-storage-{}.apus-storage.storage.svc.cluster.local", nodes: maxPods}
	clock, stored := real.Clock{}, configMap{BinaryData: map[string][]byte{}}
	b, err := builder.New(clock.Now, maxPartPower, 3, 1)
	require.NoError(t, err)
	_, err = reconcile.Step(b, l.targets(b, 6200))
	require.NoError(t, err)
	r, err := b.Ring()
	require.NoError(t, err)
	require.NoError(t, stored.put(health.Objects, b, r))
	const rings = 3
	require.Less(t, rings*(len(stored.BinaryData["object.ring.gz"])+len(stored.BinaryData["object.builder.gz"])), 1<<20)
}
