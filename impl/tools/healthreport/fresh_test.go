package healthreport

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/storage/devices"
	"apus/impl/storage/health"
	"apus/impl/tools/processes/processestest"
)

// makeHealthy records two passes, because peers must check a device after it has become known.
func (c *cluster3) makeHealthy() {
	for range 2 {
		time.Sleep(10 * time.Second)
		for i := range c.nodes {
			c.recordPass(i, 0)
		}
	}
}

// compareAll records a replication pass, but no audit, on all nodes.
func (c *cluster3) compareAll() {
	for _, h := range c.nodes {
		for _, kind := range []health.Kind{health.Accounts, health.Containers, health.Objects} {
			l := health.NewRecorder(h, devices.DefaultConfig(), kind, health.Compare, []int{0}, nil)
			for p := range uint32(2) {
				place := health.Location{Kind: kind, Device: "sda", Partition: p}
				l.Compared(health.Comparison{Location: place, At: h.Clock.Now(), Ring: c.ring, Items: 10})
			}
			l.Save()
		}
	}
}

// --fresh needs new comparisons, but no new audit.
func TestFresh(t *testing.T) {
	bubble(t, func(t *testing.T, c *cluster3) {
		c.makeHealthy()
		code, out := c.run("--wait", "1m")
		require.Equal(t, exitHealthy, code, out)
		code, out = c.run("--wait", "1m", "--fresh")
		require.Equal(t, exitNotHealthy, code, out)
		require.Contains(t, out, "not compared with the other replicas recently")
		time.AfterFunc(25*time.Second, c.compareAll)
		code, out = c.run("--wait", "1m", "--fresh")
		require.Equal(t, exitHealthy, code, out)
		code, out = c.run("--fresh")
		require.Equal(t, exitError, code, out)
	})
}

// On an ordinary device, an async pending matters only to --fresh, and only if it is older than
// the command.
func TestFreshAwaitsAsyncPendings(t *testing.T) {
	bubble(t, func(t *testing.T, c *cluster3) {
		const dir = "/srv/node/sda/async_pending/abc"
		queue := func() {
			processestest.Write(t, c.disks[1].Process("test"), fmt.Sprintf("%s/%029dabc-%d.00000", dir, 0, time.Now().Unix()), "")
		}
		c.makeHealthy()
		queue()
		code, out := c.run("--json")
		require.Equal(t, exitHealthy, code, out)
		require.Contains(t, out, fmt.Sprintf(`"oldest": %d`, time.Now().Unix()))
		time.AfterFunc(25*time.Second, c.compareAll)
		code, out = c.run("--wait", "1m", "--fresh")
		require.Equal(t, exitNotHealthy, code, out)
		require.Contains(t, out, "has async pendings from before this check")
		require.NoError(t, c.nodes[1].FS.RemoveAll(dir))
		time.AfterFunc(15*time.Second, queue)
		time.AfterFunc(25*time.Second, c.compareAll)
		code, out = c.run("--wait", "1m", "--fresh")
		require.Equal(t, exitHealthy, code, out)
	})
}
