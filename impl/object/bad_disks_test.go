package object_test

import (
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/host"
	"apus/impl/lib/quorum"
	"apus/impl/middleware/filtertest"
	"apus/sim/disk"
)

func TestDeviceThatHasLongBeenReadOnlyDoesNotVote(t *testing.T) {
	replicas(t, func(t *testing.T, n, _ *node) {
		n.apply(putAt(1, "body"))
		n.reboot("")
		d := n.machine.Disk(devices + "/d1")
		d.SetRule("ro", disk.Rule{Ops: disk.OpPersistent, Err: host.ErrReadOnly})
		defer d.ClearRule("ro")
		for _, want := range []int{200, 507} {
			n.host.Clock.(*filtertest.Clock).Advance(48 * time.Hour)
			read := n.view()
			checkStatus(t, read, 200)
			require.Equal(t, want == 200, read.Header.Get(quorum.Header) != "")
			checkStatus(t, n.do(quorum.MethodExport, target, ""), want)
		}
	})
}

func TestHungDeviceIsRefused(t *testing.T) {
	bubble(t, "", func(t *testing.T, n *node) {
		n.apply(putAt(1, "body"))
		d := n.machine.Disk(devices + "/d1")
		d.SetRule("hung", disk.Rule{Stall: true})
		var requests sync.WaitGroup
		for range 100 {
			requests.Go(func() { checkStatus(t, n.do("HEAD", target, ""), 200) })
		}
		time.Sleep(time.Minute)
		checkStatus(t, n.do("HEAD", target, ""), 507)
		d.ClearRule("hung")
		requests.Wait()
		checkStatus(t, n.do("HEAD", target, ""), 200)
	})
}
