package devices_test

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/host"
	"apus/impl/middleware/filtertest"
	"apus/impl/storage/devices"
	"apus/sim/disk"
)

// Long uploads keep many requests in progress on a good device too.
func TestAdmissionRefusesOnlyHungDevices(t *testing.T) {
	for name, test := range map[string]struct {
		rule     disk.Rule
		requests int
		refused  bool
	}{
		"hung":         {disk.Rule{Ops: disk.OpSync, Stall: true}, 100, true},
		"few requests": {disk.Rule{Ops: disk.OpSync, Stall: true}, 50, false},
		"slow":         {disk.Rule{Ops: disk.OpSync, Delay: 20 * time.Second}, 1000, false},
		"read-only":    {disk.Rule{Ops: disk.OpPersistent, Err: host.ErrReadOnly}, 1000, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			m, d := disk.NewMachine(filtertest.NewClock(1_800_000_000)), disk.New("sda", rand.New(rand.NewPCG(1, 1)), disk.Config{})
			m.Mount("/", disk.New("root", rand.New(rand.NewPCG(1, 1)), disk.Config{}))
			m.Mount("/srv/node/sda", d)
			a := &devices.Admission{Config: devices.DefaultConfig(), FS: m.Process("server")}
			d.SetRule("fault", test.rule)
			for range test.requests {
				require.True(t, a.Enter("sda"), name)
			}
			for range 5 {
				time.Sleep(time.Minute)
				require.Equal(t, test.refused, !a.Enter("sda"), name)
			}
			require.True(t, a.Enter("sdb"), name)
			d.ClearRule("fault")
			time.Sleep(time.Minute)
			require.True(t, a.Enter("sda"), name)
			time.Sleep(time.Minute)
			left, _ := a.FS.ReadDir("/srv/node/sda/tmp")
			require.Empty(t, left, name)
		})
	}
}
