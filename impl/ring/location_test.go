package ring

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLocation(t *testing.T) {
	d := &Device{ID: 1, IP: "::1", Port: 6200, ReplicationIP: "10.0.0.1", ReplicationPort: 6300, Device: "a,b c\n"}
	r := New([]*Device{nil, d}, 0, [][]uint16{{1}})
	require.Equal(t, d, ParseLocation(1, r.Location(1)))
	require.NotContains(t, r.Location(1), "\n")
	for _, id := range []int{-1, 0, 2} {
		require.Empty(t, r.Location(id))
	}
	for _, text := range []string{"", "a:1,b:2", "a,b:2,d", "a:1,b:x,d"} {
		require.Nil(t, ParseLocation(1, text), text)
	}
}
