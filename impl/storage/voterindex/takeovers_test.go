package voterindex

import (
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/lib/caspaxos"
)

// indexOf returns the index of a device that votes in the partitions 0, 1, … with the given epochs.
func indexOf(epochs ...int64) *caspaxos.Index {
	var partitions []uint32
	var standings []caspaxos.Standing
	for i, epoch := range epochs {
		config := &caspaxos.Config{Epoch: epoch, Members: []caspaxos.Member{{ID: 1, Incarnation: "a"}}}
		partitions = append(partitions, uint32(i))
		standings = append(standings, caspaxos.Membership{Incarnation: "a", Joined: true, Config: config}.Standing())
	}
	return caspaxos.NewIndex(partitions, standings)
}

func TestTakeoversVisitChangedAndUnfinishedPartitions(t *testing.T) {
	var takeovers Takeovers
	visited := func(index *caspaxos.Index, done bool) (partitions []uint32) {
		takeovers.Finish(index, func(p uint32) bool {
			partitions = append(partitions, p)
			return done
		})
		return partitions
	}
	require.Equal(t, []uint32{0, 1, 2}, visited(indexOf(1, 1, 1), true), "a takeover may precede the first look")
	require.Empty(t, visited(indexOf(1, 1, 1), true))
	for range maxAttempts {
		require.Equal(t, []uint32{1}, visited(indexOf(1, 2, 1), false))
	}
	require.Empty(t, visited(indexOf(1, 2, 1), false), "the passes go on with it")
}
