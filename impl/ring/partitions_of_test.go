package ring

import (
	"slices"
	"testing"
)

func TestPartitionsOf(t *testing.T) {
	devs := []*Device{{ID: 0, IP: "a"}, nil, {ID: 2, IP: "b"}, {ID: 3, IP: "c"}, {ID: 4, IP: "d"}}
	// Device 2 has both replicas of partition 2, and only the first partition has a third replica.
	r := New(devs, 2, [][]uint16{{2, NoDevice, 2, 0}, {0, 2, 2, 3}, {3}})
	for id, want := range map[int][]uint32{0: {0, 3}, 2: {0, 1, 2}, 3: {0, 3}, 4: nil, 9: nil} {
		if got := r.PartitionsOf(&Device{ID: id}); !slices.Equal(got, want) {
			t.Errorf("device %d: partitions %v, want %v", id, got, want)
		}
	}
}
