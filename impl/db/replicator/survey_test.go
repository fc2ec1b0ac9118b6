package replicator

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"apus/impl/ring"
)

func TestNewPrimariesVoteOnlyAfterTheHandoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newStrongClusterOf(t, 6)
		defer c.close()
		old := c.ring.WithInfo(ring.Info{Version: 1})
		c.ring = old
		c.nodes[0].put("c", 1, "o")
		c.nodes[0].pass()
		hasVoter := func(n *node) bool { n.maintainVoters(func(*pass) {}); return n.isVoter() }
		require.True(t, hasVoter(c.nodes[0]))

		c.ring = c.ringOf(3, 4, 5).WithInfo(ring.Info{Version: 4})
		for _, former := range c.nodes[:3] { // or they would hand their votes over
			require.NoError(t, former.voters().Discard(""))
		}
		for _, former := range c.nodes[:3] {
			require.False(t, hasVoter(c.nodes[3]), "node %d still has the database", former.id)
			former.pass()
			newest, err := former.voters().RingVersion().Newest()
			require.NoError(t, err)
			require.EqualValues(t, 4, newest)
		}
		require.True(t, hasVoter(c.nodes[3]))
		require.Equal(t, []string{"o"}, c.nodes[3].names("c"))

		c.nodes[0].ring = old
		require.False(t, hasVoter(c.nodes[0]))
	})
}
