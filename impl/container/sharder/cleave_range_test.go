package sharder

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"apus/impl/db/broker"
	"apus/impl/policy"
)

func TestBulkLoadWhileReplicatorRemovesHandoff(t *testing.T) {
	for _, existed := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			ctx, n, own := t.Context(), newCluster(t).nodes[2], rootRange(broker.ShardSharding)
			shard := child(own, 10, "", "", broker.ShardCreated, 1)
			n.create(root, []broker.ShardRange{own, shard})
			session, err := n.sharder.replicator.NewSession(ctx, n.pool)
			require.NoError(t, err)
			defer session.Close()
			p := &pass{Sharder: n.sharder, session: session, pool: n.pool, tally: newTally(nil)}
			c := &cleaving{visit: &visit{pass: p, state: n.state(root)}, shard: shard}
			require.NoError(t, c.openLocal(ctx, existed))
			require.NoError(t, c.bulkLoad(ctx, func(add func([]broker.Item) error) error {
				require.NoError(t, n.sharder.replicator.Once(ctx))
				require.False(t, n.has(shard.Path()))
				return add([]broker.Item{broker.ObjectItem(1, broker.Object{Name: "a", CreatedAt: at(2).Normal()})})
			}))
			require.NoError(t, c.replicate(ctx))
			got := n.nodes[0].state(shard.Path())
			require.EqualValues(t, 1, got.info.ObjectCount)
			require.True(t, got.hasOwn)
		})
	}
}

func TestStrongRowsMustReachAllPrimaries(t *testing.T) {
	for _, strong := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			ctx, n, own := t.Context(), newCluster(t).nodes[0], rootRange(broker.ShardSharding)
			policies, err := policy.NewSet([]policy.Policy{{Name: "zero", Default: true, Strong: strong}})
			require.NoError(t, err)
			n.swift.Policies = policies
			shard := child(own, 10, "", "", broker.ShardCreated, 1)
			n.create(root, []broker.ShardRange{own, shard})
			n.nodes[1].stop()
			session, err := n.sharder.replicator.NewSession(ctx, n.pool)
			require.NoError(t, err)
			defer session.Close()
			v := &visit{pass: &pass{Sharder: n.sharder, session: session, pool: n.pool, tally: newTally(nil)}, state: n.state(root)}
			c := &cleaving{visit: v, shard: shard}
			require.NoError(t, c.openLocal(ctx, true))
			require.Equal(t, strong, c.replicate(ctx) != nil, "cleaved rows")
			rows := []broker.Item{broker.ObjectItem(1, broker.Object{Name: "a", CreatedAt: at(2).Normal()})}
			require.Equal(t, strong, (&mover{visit: v}).sendRows(ctx, shard.Path(), rows) != nil, "misplaced rows")
		})
	}
}
