package sharder

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/db/broker"
)

func TestContextOfRetiringFileIsKept(t *testing.T) {
	const day = 24 * time.Hour
	for name, tc := range map[string]struct {
		passes   int
		interval time.Duration
		overlap  bool
	}{
		"cleaving has stalled":  {passes: 9, interval: day},
		"the audit fails":       {passes: 9, interval: day, overlap: true},
		"the node has been off": {passes: 1, interval: 9 * day},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, own := newCluster(t), rootRange(broker.ShardSharding)
				n := c.nodes[0]
				// Cleaving stops at the second range.
				n.create(root, []broker.ShardRange{own, child(own, 10, "", "m", broker.ShardFound, 1), child(own, 10, "m", "", broker.ShardSharding, 1)}, "a", "z")
				n.pass()
				before := n.state(root).contexts()
				require.Len(t, before, 1)
				require.Equal(t, "m", before[0].Cursor)
				require.NoError(t, n.db(root).Update(t.Context(), func(x *broker.ContainerTx) error {
					return x.SetShardingSysmeta(contextKey+"abandoned", "{}")
				}))
				if tc.overlap {
					require.NoError(t, n.db(root).MergeShardRanges(t.Context(), []broker.ShardRange{child(own, 20, "m", "", broker.ShardSharding, 1)}))
				}
				n.sharder.existingQuorum = 2 // so that a lost context cannot be rebuilt
				for _, other := range c.nodes[1:] {
					other.stop()
				}
				for range tc.passes {
					time.Sleep(tc.interval)
					n.pass()
				}
				after := n.state(root).contexts()
				require.Len(t, after, 1)
				require.Equal(t, before[0].cleavingContext, after[0].cleavingContext)
				require.False(t, n.sharder.isOlder(after[0].timestamp, day), "other replicas would remove it")
			})
		})
	}
}
