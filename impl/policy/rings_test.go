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
