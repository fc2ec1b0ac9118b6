//go:build linux && !portable

package real

import (
	"io/fs"
	"math"
	"os/exec"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSignal(t *testing.T) {
	child := exec.CommandContext(t.Context(), "sleep", "60")
	require.NoError(t, child.Start())
	require.NoError(t, operator{}.Signal(child.Process.Pid, 15))
	require.Error(t, child.Wait())
	require.Equal(t, syscall.SIGTERM, child.ProcessState.Sys().(syscall.WaitStatus).Signal())
	require.ErrorIs(t, operator{}.Signal(child.Process.Pid, 0), fs.ErrNotExist)
	for _, many := range []int{0, -1, math.MaxUint32, math.MaxInt64} { // the last two are -1 in 32 bits
		require.ErrorContains(t, operator{}.Signal(many, 0), "must not be sent signals")
		require.ErrorContains(t, operator{}.SignalGroup(many, 0), "must not be sent signals")
	}
}
