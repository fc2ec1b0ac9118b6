package sharder

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"apus/impl/db/broker"
	"apus/impl/db/voters"
	"apus/impl/lib/caspaxos"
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

// One of two primaries is a quorum in Swift. Here it must also be a quorum of voters.
func TestStrongRowsMustReachQuorumOfVoters(t *testing.T) {
	for _, isOnlyVoter := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			n := newClusterWith(t, policy.Policy{Name: "zero", Default: true, Strong: true}).nodes[0]
			ctx, own := t.Context(), rootRange(broker.ShardSharding)
			shard := child(own, 10, "", "", broker.ShardCreated, 1)
			n.create(root, []broker.ShardRange{own, shard})
			n.nodes[1].stop()
			session, err := n.sharder.replicator.NewSession(ctx, n.pool)
			require.NoError(t, err)
			defer session.Close()
			v := &visit{pass: &pass{Sharder: n.sharder, session: session, pool: n.pool, tally: newTally(nil)}, state: n.state(root)}
			if partition, _ := v.nodesOf(shard.Path()); isOnlyVoter {
				m := &caspaxos.Maintainer{IDs: []int{0}, Bootstrap: true, Send: func(_ int, req *caspaxos.Request) (caspaxos.Response, bool) {
					resp, err := voters.Device{FS: v.host.FS, Path: "/srv/d0"}.Vote(fmt.Sprint(partition), req)
					return resp, err == nil
				}}
				_, err := m.Advance(nil)
				require.NoError(t, err)
			}
			c := &cleaving{visit: v, shard: shard}
			require.NoError(t, c.openLocal(ctx, true))
			require.Equal(t, isOnlyVoter, c.replicate(ctx) == nil, "cleaved rows")
			rows := []broker.Item{broker.ObjectItem(1, broker.Object{Name: "a", CreatedAt: at(2).Normal()})}
			require.Equal(t, isOnlyVoter, (&mover{visit: v}).sendRows(ctx, shard.Path(), rows) == nil, "misplaced rows")
		})
	}
}
