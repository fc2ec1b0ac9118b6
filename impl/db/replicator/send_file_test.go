package replicator

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

// Replicas that were made from one file exchange only the rows that the file did not have.
func TestCopiesHaveSyncPoints(t *testing.T) {
	sim(t, 3, 3, func(t *testing.T, c *cluster) {
		var many []string
		for i := range 20 {
			many = append(many, fmt.Sprintf("%02d", i))
		}
		for i, n := range c.nodes {
			n.options = "per_diff = 5\nmax_diffs = 1"
			n.put("c", 1, fmt.Sprint("of ", i))
		}
		c.nodes[0].put("c", 2, many...)
		require.EqualValues(t, 2, c.nodes[0].pass().RemoteMerge)
		for _, n := range c.nodes[1:] {
			s := n.pass()
			require.EqualValues(t, 2, s.Diff)
			require.Zero(t, s.DiffCapped)
		}
		for _, n := range c.nodes {
			require.Equal(t, append(many, "of 0", "of 1", "of 2"), n.names("c"))
		}
	})
}
