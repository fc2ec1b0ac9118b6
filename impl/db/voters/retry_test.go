package voters

import (
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/sim/disk"
)

// A change that is repeated after its directory sync has failed is durable once it is acknowledged.
func TestRetryAfterFailedSyncIsDurable(t *testing.T) {
	want := states(t)
	for i, step := range history() {
		w := newWorld(1)
		for _, earlier := range history()[:i] {
			require.NoError(t, earlier(w.Device))
		}
		w.disk().SetRule("eio", disk.Rule{Ops: disk.OpSyncDir, Path: "/ballots/containers", Count: 1, Err: syscall.EIO})
		require.Error(t, step(w.Device))
		require.NoError(t, step(w.Device))
		assert.Equal(t, want[i+1], w.powerCut(disk.DropUnsynced).read(t, "7"), "step %d", i)
	}
}
