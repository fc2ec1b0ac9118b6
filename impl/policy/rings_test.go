package policy

import (
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/ring"
)

func TestStrongPolicyFits(t *testing.T) {
	for _, tt := range []struct {
		name    string
		devices int
		table   [][]uint16
		want    error
	}{
		{"a single device", 1, [][]uint16{{0, 0}}, nil},
		{"1 replica on 2 devices", 2, [][]uint16{{0, 1}}, ErrVoters},
		{"2 replicas", 4, [][]uint16{{0, 1}, {1, 2}}, ErrVoters},
		{"a single device that grows", 4, [][]uint16{{0, 0}, {1, 2}}, nil},
		{"2.5 replicas", 4, [][]uint16{{0, 1}, {1, 2}, {2}}, ErrVoters},
		{"3 replicas", 4, [][]uint16{{0, 1}, {1, 2}, {2, 3}}, nil},
		{"3.5 replicas", 4, [][]uint16{{0, 1}, {1, 2}, {2, 3}, {3}}, ErrVoters},
		{"4 replicas", 4, [][]uint16{{0, 1}, {1, 2}, {2, 3}, {3, 0}}, nil},
	} {
		var devices []*ring.Device
		for id := range tt.devices {
			devices = append(devices, &ring.Device{ID: id, Weight: 1})
		}
		r := ring.New(devices, 1, tt.table)
		require.ErrorIs(t, (&Policy{Strong: true}).Fits(r), tt.want, tt.name)
		require.NoError(t, new(Policy).Fits(r), tt.name)
	}
}

// swift-ring-builder writes such a ring for a builder that was never rebalanced.
func TestRingWithoutReplicasIsRejected(t *testing.T) {
	check, unassigned := Default().Rings(nil, "").Check, ring.New([]*ring.Device{{Weight: 1}}, 1, nil)
	require.ErrorContains(t, check("account", unassigned), "rebalance")
	require.ErrorContains(t, check("container", unassigned), "rebalance")
	require.NoError(t, check("object", unassigned), "a policy may have no devices yet")
}
