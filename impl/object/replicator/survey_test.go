package replicator_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/lib/caspaxos"
	"apus/impl/policy"
	"apus/impl/ring"
)

func TestNewPrimariesVoteOnlyAfterTheHandoff(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCluster(t, 6, ringOf(6, 0, 1, 2).WithInfo(ring.Info{Version: 1}))
		defer c.close()
		var err error
		c.sw.Policies, err = policy.NewSet([]policy.Policy{{Name: "zero", Default: true, Strong: true}})
		require.NoError(t, err)
		_, part := c.path("o")
		hasVoter := func(n *node) bool { n.pass(); return n.vote(part, caspaxos.Request{Op: caspaxos.OpQuery}).Joined }
		require.True(t, hasVoter(c.nodes[0]))
		for _, n := range c.nodes[:2] {
			n.put("o", 1, "body")
		}

		c.ring = ringOf(6, 3, 4, 5).WithInfo(ring.Info{Version: 4})
		for _, former := range c.nodes[:3] { // or they would hand their votes over
			former.vote(part, caspaxos.Request{Op: caspaxos.OpReset, By: "reset"})
		}
		for _, former := range c.nodes[:2] {
			require.False(t, hasVoter(c.nodes[3]), "node %d still has the object", former.i)
			former.pass()
		}
		require.True(t, hasVoter(c.nodes[3]))
		require.NotEmpty(t, c.nodes[3].files())
		c.checkSameFiles(3, 4, 5)
	})
}

// No survey has reached the former primaries, so only their replicators can have told them of the new ring.
func TestFormerPrimariesRefuseTheOldRing(t *testing.T) {
	bubble(t, func(t *testing.T) {
		old := ringOf(3, 0, 1, 2).WithInfo(ring.Info{Version: 1})
		c := newCluster(t, 6, ringOf(6, 3, 4, 5).WithInfo(ring.Info{Version: 4}))
		defer c.close()
		var err error
		c.sw.Policies, err = policy.NewSet([]policy.Policy{{Name: "zero", Default: true, Strong: true}})
		require.NoError(t, err)
		_, part := c.path("o")
		c.nodes[1].put("o", 1, "body")
		c.nodes[1].pass()
		require.Empty(t, c.nodes[1].files())

		c.nodes[0].ring = old
		c.nodes[0].pass()
		require.False(t, c.nodes[0].vote(part, caspaxos.Request{Op: caspaxos.OpQuery}).Joined)
	})
}
