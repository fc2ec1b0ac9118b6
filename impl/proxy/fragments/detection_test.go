package fragments

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const grace = 500 * time.Millisecond // the default PostQuorumTimeout

func (w *cluster) requireWithin(limit time.Duration, f func()) {
	w.Helper()
	start := time.Now()
	f()
	require.LessOrEqual(w, time.Since(start), limit)
}

// hang makes a node hang at a step, and from then on in everything.
func (w *cluster) hang(node int, from step) {
	hung := false
	w.nodes[node].fails = func(s step) failure {
		if hung = hung || s == from; hung {
			return hangs
		}
		return none
	}
}

func TestHungNodeCostsAPutThePostQuorumTimeout(t *testing.T) {
	for at := putStarted; at <= confirmed; at++ {
		for _, segments := range []int{1, 200} {
			for _, handoffs := range []bool{true, false} {
				t.Run(fmt.Sprint(at, segments, handoffs), func(t *testing.T) {
					run(t, 4, 2, 1, func(w *cluster) {
						phases := time.Duration(1)
						if !handoffs {
							w.fail([]int{6, 7, 8, 9, 10, 11}, putStarted, refuse)
							phases++
						}
						body := content(segments*segment, 1)
						w.hang(1, at)
						w.requireWithin(phases*grace, func() { require.Equal(t, 201, w.put(body)) })
						w.requireWithin(grace, func() { w.requireObject(body) })
					})
				})
			}
		}
	}
}

func TestHandoffGetsTheFragmentOfAHungNode(t *testing.T) {
	run(t, 4, 2, 1, func(w *cluster) {
		w.hang(3, putStarted)
		require.Equal(t, 201, w.put(content(segment, 1)))
		var onHandoffs []int
		for _, n := range w.nodes[6:] {
			onHandoffs = append(onHandoffs, n.indexes()...)
		}
		require.Equal(t, []int{3}, onHandoffs)
	})
}

func TestHungNodeDoesNotDelayA404(t *testing.T) {
	run(t, 4, 2, 1, func(w *cluster) {
		w.hang(1, reading)
		w.requireWithin(grace, func() { require.Equal(t, 404, w.get().Status) })
	})
}

func TestRollingRestartFailsNoRequest(t *testing.T) {
	run(t, 4, 2, 1, func(w *cluster) {
		for _, n := range w.nodes[6:] {
			n.stop()
			n.stop = func() {}
		}
		for i, n := range w.nodes[:6] {
			n.stop()
			for range 12 {
				body := content(segment, uint32(i))
				require.Equal(t, 201, w.put(body))
				w.requireObject(body)
			}
			n.start()
		}
	})
}
