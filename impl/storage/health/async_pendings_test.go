package health

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/host"
	"apus/sim/disk"
)

func TestAsyncPendingsOfDrainedDevice(t *testing.T) {
	for name, c := range map[string]struct {
		device  int
		weight  float64
		found   AsyncPendings
		healthy bool
	}{
		"drained":              {3, 0, AsyncPendings{Oldest: now}, false},
		"drained, unreadable":  {3, 0, AsyncPendings{Incomplete: true}, false},
		"drained, none":        {3, 0, AsyncPendings{}, true},
		"still has partitions": {0, 0, AsyncPendings{Oldest: 1}, true},
		"new":                  {3, 1, AsyncPendings{Oldest: 1, Incomplete: true}, true},
	} {
		r := threeDisks()
		r.Ring.Devices()[c.device].Weight = c.weight
		r.disk(c.device, func(d *DeviceStatus) { d.AsyncPendings = c.found })
		require.Equal(t, c.healthy, Evaluate(r, Cutoffs{}).Healthy, name)
	}
}

func TestReadAsyncPendings(t *testing.T) {
	bubble(t, func(t *testing.T, n *node) {
		const dir = devicePath + "/async_pending/"
		create := func(suffix, name string) {
			require.NoError(t, n.host.FS.MkdirAll(dir+suffix, 0o755))
			f, err := n.host.FS.OpenFile(dir+suffix+"/"+name, host.ReadWrite|host.Create, 0o644)
			require.NoError(t, err)
			require.NoError(t, f.Close())
		}
		create("000", "stray")
		require.Zero(t, n.status().AsyncPendings)
		create("abc", hash0+"-0000000200.00000")
		create("def", hash1+"-0000000100.00000_0000000000000001")
		require.Equal(t, AsyncPendings{Oldest: 100}, n.status().AsyncPendings)
		for i := range maxAsyncPendings {
			create("bcd", fmt.Sprintf("%032x-0000000300.00000", i))
		}
		require.Equal(t, AsyncPendings{Oldest: 200, Incomplete: true}, n.status().AsyncPendings)
		n.machine.Disk(devicePath).SetRule("bad", disk.Rule{Ops: disk.OpReadDir, Path: "/async_pending", Err: host.ErrIO})
		require.Equal(t, AsyncPendings{Incomplete: true}, n.status().AsyncPendings)
		require.Empty(t, n.status().Unusable)
	})
}
