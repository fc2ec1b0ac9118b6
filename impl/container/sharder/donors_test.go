package sharder

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"apus/impl/db/broker"
)

// repaired returns the ranges of a root in which an overlap of found ranges has been repaired. The last is the donor.
func repaired() []broker.ShardRange {
	own := rootRange(broker.ShardSharding)
	donor := child(own, 20, "", "t", broker.ShardFound, 1)
	donor.Restart(broker.ShardShrinking, at(30))
	return []broker.ShardRange{own, child(own, 10, "", "m", broker.ShardFound, 1), child(own, 10, "m", "", broker.ShardFound, 1), donor}
}

func TestDonorThatWasNeverCreatedShrinks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, ranges := newCluster(t), repaired()
		c.nodes[0].create(root, ranges, "a", "z")
		c.nodes[0].pass()
		require.True(t, c.nodes[0].has(ranges[3].Path()), "listings require the donor")
		for range 3 {
			c.nodes[0].pass()
			c.nodes[1].pass()
		}
		require.Equal(t, "-m:active m-:active", describe(c.nodes[0].state(root).shards()))
		for _, r := range ranges[1:3] {
			require.EqualValues(t, 1, c.nodes[1].state(r.Path()).info.ObjectCount)
		}
	})
}

func TestDonorThatMayHaveRowsIsNotCreated(t *testing.T) {
	for name, prepare := range map[string]func(*cluster, *broker.ShardRange){
		"it is on a handoff":      func(c *cluster, r *broker.ShardRange) { c.nodes[2].create(r.Path(), nil, "b") },
		"a primary is down":       func(c *cluster, _ *broker.ShardRange) { c.nodes[1].stop() },
		"a handoff is down":       func(c *cluster, _ *broker.ShardRange) { c.nodes[2].stop() },
		"it was cleaved and lost": func(_ *cluster, r *broker.ShardRange) { r.SetUsage(1, 0, r.Tombstones, at(25)) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, ranges := newCluster(t), repaired()
				prepare(c, &ranges[3])
				c.nodes[0].create(root, ranges, "a", "z")
				c.nodes[0].pass()
				require.False(t, c.nodes[0].has(ranges[3].Path()))
			})
		})
	}
}
