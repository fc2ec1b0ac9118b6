package label_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const year = 365 * 24 * time.Hour

// lead returns by how much the time that a guard confirms is ahead of the true time.
func lead(n *node) time.Duration {
	begun := time.Now() // the guard may wait for a silent peer
	return n.guard.LimitTime(n.Now()).Sub(begun)
}

func TestTimeIsLimitedByMajority(t *testing.T) {
	for _, tc := range []struct {
		skews []time.Duration // of the nodes, of which the first asks
		want  time.Duration
	}{
		{[]time.Duration{0, 0, 0}, 0},
		{[]time.Duration{year, 0, 0}, 0},
		{[]time.Duration{year, year, 0}, year},
		{[]time.Duration{year, year, 0, 0}, 0},
		{[]time.Duration{-year, 0, 0}, -year},
		{[]time.Duration{0, -year, 0}, 0},
		{[]time.Duration{year}, year},
	} {
		cluster(t, fmt.Sprint(tc.skews), len(tc.skews), func(t *testing.T, nodes []*node) {
			start(nodes...)
			require.InDelta(t, 0, lead(nodes[0]), float64(time.Second), "before the clocks jump")
			for i, skew := range tc.skews {
				nodes[i].skew.Store(int64(skew))
			}
			time.Sleep(2 * time.Second) // the servers cache their Date header
			require.InDelta(t, tc.want, lead(nodes[0]), float64(time.Second))
		})
	}
}

func TestTimeWithoutMajority(t *testing.T) {
	cluster(t, "three nodes", 3, func(t *testing.T, nodes []*node) {
		n := nodes[0]
		start(n)
		require.Less(t, lead(n), -10*year, "nothing is old before a majority has responded")

		start(nodes[1])
		time.Sleep(5 * time.Second)
		require.Zero(t, lead(n))

		nodes[1].stop()
		time.Sleep(time.Hour)
		require.Zero(t, lead(n), "a clock that was confirmed stays so")
		n.skew.Store(int64(year))
		require.InDelta(t, 0, lead(n), float64(3*time.Second), "a jump is not believed")
	})
}
