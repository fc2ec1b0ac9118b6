package healthreport_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/daemon"
	"apus/impl/ring"
	"apus/impl/storage/health"
	"apus/impl/tools/healthreport"
	"apus/impl/tools/layout"
	"apus/sim/disk"
	"apus/sim/trial"
)

// requireService checks reads, listings and each kind of write. All must succeed at once.
func (c *strongCluster) requireService(stage string) {
	c.t.Helper()
	c.requireReads(http.StatusOK)
	name := "/v1/AUTH_a/c/" + stage
	c.Must("PUT", name, "first", "If-None-Match", "*")
	c.Must("PUT", name, "second")
	c.Must("POST", name, "", "X-Object-Meta-Stage", stage)
	c.Must("POST", "/v1/AUTH_a/c", "", "X-Container-Meta-Stage", stage)
	require.Equal(c.t, "second", c.Must("GET", name, "").Body)
	require.Contains(c.t, c.Must("GET", "/v1/AUTH_a/c", "").Body, stage)
	c.Must("DELETE", name, "")
}

// requireOnlyUnknown checks that the replicators' records blame one device. A managed cluster removes it only then.
func (c *strongCluster) requireOnlyUnknown(victim int) {
	status := health.Ring{Name: "object", Kind: health.Objects, Ring: c.Rings["object"]}
	healthreport.QueryRing(c.t.Context(), c.Proxy.Host("apus"), &status)
	for id, disk := range status.Disks {
		if id == victim {
			continue
		}
		for partition, e := range disk.Compared.Entries {
			require.Subset(c.t, []int{victim}, e.Unknown, "device %d, partition %d", id, partition)
		}
	}
}

// without returns the next version of a ring, which lacks a device.
func (c *strongCluster) without(name string, removed int, ids ...int) *ring.Ring {
	r := c.next(name, ids...)
	devices := slices.Clone(r.Slots())
	devices[removed] = nil
	var rows [][]uint16
	for _, id := range ids {
		rows = append(rows, slices.Repeat([]uint16{uint16(id)}, r.Partitions()))
	}
	return ring.New(devices, strongPartPower, rows).WithInfo(r.Info())
}

// A replica moves from node 2 to node 4, and one node fails for good before it has arrived. Node 5 replaces that.
func TestMoveWithOneNodeDown(t *testing.T) {
	coded := layout.Policy{Replicas: 4, EC: &layout.EC{Type: "liberasurecode_rs_vand", Data: 2, Parity: 2, Segment: 1024}}
	for name, policy := range map[string]layout.Policy{"replicated": threeReplicas, "erasure-coded": coded} {
		for _, victim := range []int{0, 2, 4} {
			t.Run(fmt.Sprint(name, " without node ", victim), func(t *testing.T) {
				withStrongPolicy(t, 6, policy, func(t *testing.T, c *strongCluster) {
					primaries := map[string][]int{"object": []int{0, 1, 4, 3}[:policy.Replicas], "container": {0, 1, 4}}
					for name, ids := range primaries {
						c.place(name, ids...)
					}
					require.Equal(t, map[string][]uint32{"container voters_moving": {0, 1}, "object voters_moving": {0, 1}}, c.findings())
					c.Nodes[victim].Stop(servers...)
					c.requireService("down")
					c.Nodes = slices.Delete(c.Nodes, victim, victim+1)
					c.replicate(1)
					c.requireService("replicated")
					c.requireOnlyUnknown(victim)

					for name, ids := range primaries {
						if i := slices.Index(ids, victim); i >= 0 {
							ids[i] = 5
						}
						c.install(name, c.without(name, victim, ids...), append([]*trial.Machine{c.Proxy}, c.Nodes...)...)
					}
					c.requireService("removed")
					c.replicate(4)
					require.Empty(t, c.findings())
					c.Nodes[1].Stop(servers...)
					c.requireService("rebuilt")
				})
			})
		}
	}
}

// The proxy still has a ring without the heir when that has taken over, and another node fails.
func TestProxyFindsTheHeirWithAnOlderRing(t *testing.T) {
	withStrongPolicy(t, 4, threeReplicas, func(t *testing.T, c *strongCluster) {
		for _, name := range []string{"object", "container"} {
			all := c.Rings[name]
			c.install(name, c.without(name, 3, 0, 1, 2), c.Proxy)
			c.Rings[name] = all.WithInfo(c.Rings[name].Info())
			c.install(name, c.next(name, 0, 1, 3), c.Nodes...)
		}
		c.replicate(1)
		c.Nodes[0].Stop(servers...)
		c.requireService("old-ring")
	})
}

// One member joins the configuration with the heir, perhaps slowly, and the other hangs.
func TestMemberHangsDuringHandover(t *testing.T) {
	t.Run("fast", func(t *testing.T) { testMemberHangs(t, 0) })
	t.Run("slow", func(t *testing.T) { testMemberHangs(t, 1500*time.Millisecond) })
}

func testMemberHangs(t *testing.T, joinTakes time.Duration) {
	withStrongPolicy(t, 4, threeReplicas, func(t *testing.T, c *strongCluster) {
		c.place("object", 0, 1, 3)
		joining, done := make(chan struct{}), make(chan struct{})
		hang := sync.OnceFunc(func() { c.Net().Pause(c.Nodes[1].IP); time.Sleep(joinTakes); close(joining) })
		c.Nodes[0].Disk().OnOp(func(op disk.Op, _ func(disk.CutMode) *disk.Disk) {
			if op.Kind == disk.OpWrite && strings.Contains(op.Path, "ballots/objects") {
				hang()
			}
		})
		go func() {
			defer close(done)
			c.Nodes[2].Once(t.Context(), daemon.ObjectReplicator, "[object-replicator]\nbind_ip = "+c.Nodes[2].IP+"\n", nil)
		}()
		<-joining
		time.Sleep(100 * time.Millisecond)
		c.requireReads(http.StatusOK)
		<-done
		c.Net().ClearRules()
	})
}
