package replicator

import (
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/db/broker"
	"apus/impl/db/store"
)

// The rows of a sharding container are not replicated, so its handoff may have their only copy
// even though every primary responds.
func TestHandoffOfShardingContainerIsReported(t *testing.T) {
	sim(t, 4, 3, func(t *testing.T, c *cluster) {
		c.nodes[0].put("c", 1, "old")
		c.passAll()
		handoff, w := c.nodes[3], observer{}
		handoff.put("c", 2, "new")
		handoff.withPool(func(p *store.Pool) {
			db, now := handoff.container(p, "c"), at(3).Internal()
			info, err := db.ReplicationInfo(bg)
			require.NoError(t, err)
			require.NoError(t, db.MergeShardRanges(bg, []broker.ShardRange{
				{Name: info.Account + "/c", State: broker.ShardSharding, Epoch: &now, Timestamp: now, MetaTimestamp: now, StateTimestamp: now},
				{Name: ".shards_" + info.Account + "/c-0", State: broker.ShardFound, Timestamp: now, MetaTimestamp: now, StateTimestamp: now},
			}))
		})
		r := handoff.replicator()
		r.Observer = w
		for range 2 { // the first pass gives the primaries the shard ranges
			require.NoError(t, r.runOnce(bg))
		}
		require.Equal(t, []string{"new"}, handoff.names("c"))
		require.Equal(t, []string{"old"}, c.nodes[0].names("c"))
		require.Len(t, w, 1)
		for _, seen := range w {
			require.True(t, seen.Handoff)
			require.Equal(t, []int{0, 1, 2}, seen.Unknown)
		}
	})
}
