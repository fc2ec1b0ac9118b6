package ringversion

import (
	"math/rand/v2"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"apus/impl/host/real"
	"apus/sim/disk"
)

// The i-th operation of a raise fails. The version never goes down, and a repeated raise is durable.
func TestRaiseDespiteFailures(t *testing.T) {
	const mount = "/srv/node/d1"
	synctest.Test(t, func(t *testing.T) {
		for i, failed := 0, true; failed; i++ {
			for _, repeat := range []bool{false, true} {
				m := disk.NewMachine(real.Clock{})
				m.Mount(mount, disk.New("d1", rand.New(rand.NewPCG(1, 2)), disk.Config{}))
				r := Record{m.Process("server"), mount, "objects"}
				newest, err := r.Newest()
				require.Equal(t, []any{int64(0), nil}, []any{newest, err}, "earlier releases have no record")
				_, err = r.Raise(9)
				require.NoError(t, err)

				m.Disk(mount).SetRule("eio", disk.Rule{Skip: i, Count: 1, Err: syscall.EIO})
				_, err = r.Raise(10)
				m.Disk(mount).ClearRule("eio")
				if failed = err != nil; repeat {
					_, err = r.Raise(10)
					require.NoError(t, err)
				}
				require.True(t, failed || i > 0)

				r.FS = m.PowerCut(disk.DropUnsynced).Process("server")
				newest, readErr := r.Raise(3)
				require.NoError(t, readErr)
				require.True(t, newest == 10 || newest == 9 && err != nil, "operation %d: version %d after error %v", i, newest, err)
			}
		}
	})
}
