package voters

import (
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/host"
	"apus/impl/lib/caspaxos"
	"apus/sim/disk"
)

// Whichever disk operation fails, a batch that has been acknowledged survives a power cut.
func TestBatchIsDurable(t *testing.T) {
	req := &caspaxos.Request{Op: caspaxos.OpQuery, Power: 4, By: "a", Batch: &caspaxos.Batch{Op: caspaxos.OpInit, Partitions: []uint32{7, 8}}}
	for n, over := int64(1), false; !over; n++ {
		w := newWorld(uint64(n))
		at := w.disk().Ops() + n
		w.disk().FailAt(at, host.ErrIO)
		resp, err := w.Vote("0", req)
		if over = w.disk().Ops() < at; err != nil {
			resp, err = w.Vote("0", req)
		}
		require.NoError(t, err, n)
		require.Len(t, resp.Batch, 2)
		w = w.powerCut(disk.DropUnsynced)
		require.Equal(t, []string{"a", "a"}, []string{w.read(t, "7").Incarnation, w.read(t, "8").Incarnation}, n)
	}
}
