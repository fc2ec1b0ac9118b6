package replicator_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/host"
	"apus/impl/ring"
	"apus/sim/disk"
)

const day = 24 * time.Hour

// A read-only device misses deletions, so it stops sending before the other devices reclaim their tombstones.
// The time counts from when it was last writable, however long it had been idle before.
func TestReadOnlyDeviceStopsSending(t *testing.T) {
	for readOnly, sends := range map[time.Duration]bool{2 * day: true, 4 * day: false} {
		for _, sender := range []int{0, 3} { // a primary and a handoff
			bubble(t, func(t *testing.T) {
				c := newCluster(t, 4, ringOf(4, 0, 1, 2))
				defer c.close()
				n := c.nodes[sender]
				n.put("o", 1, "body")
				time.Sleep(time.Minute) // wait for the write-ahead log to be checkpointed
				c.nodes[1].stop()
				for range 10 {
					c.clock.Advance(day)
					n.pass()
				}
				c.nodes[1].serve()
				n.machine.Disk("/srv/node/d1").SetRule("ro", disk.Rule{Ops: disk.OpPersistent, Err: host.ErrReadOnly})
				defer n.machine.Disk("/srv/node/d1").ClearRule("ro")
				c.clock.Advance(readOnly)
				n.pass("reclaim_age = 604800") // as a new process
				require.Equal(t, sends, len(c.nodes[1].files()) == 1, "node %d, read-only for %v", sender, readOnly)
				require.Equal(t, !sends, n.hasWarned("must be replaced"))
			})
		}
	}
}

func (n *node) hasWarned(text string) bool {
	return slices.ContainsFunc(n.takeWarnings(), func(line string) bool { return strings.Contains(line, text) })
}

// addSecondDisk gives the first node a device d2, which is a handoff for all partitions and has some.
func (c *cluster) addSecondDisk() *disk.Disk {
	n, second := c.nodes[0], disk.New("d2", rand.New(rand.NewPCG(7, 7)), disk.Config{})
	n.machine.Mount("/srv/node/d2", second)
	device := *c.ring.Devices()[0]
	device.ID, device.Device = len(c.nodes), "d2"
	c.ring = ring.New(append(slices.Clone(c.ring.Devices()), &device), power, [][]uint16{{0, 0, 0, 0}, {1, 1, 1, 1}, {2, 2, 2, 2}})
	for part := range 1 << power {
		require.NoError(c.t, n.machine.Inspector("operator").MkdirAll(fmt.Sprintf("/srv/node/d2/objects/%d/abc", part), 0o755))
	}
	return second
}

// The disk hangs from each of its operations on in turn. The other disk is replicated in that pass and in the next,
// and the hung one once it responds.
func TestHungDiskDoesNotStopTheOthers(t *testing.T) {
	step := 1
	if testing.Short() {
		step = 5
	}
	for skip, hung := 0, true; hung; skip += step {
		bubble(t, func(t *testing.T) {
			c := newCluster(t, 3, ringOf(3, 0, 1, 2))
			defer c.close()
			n := c.nodes[0]
			n.pass("lockup_timeout = 600") // creates the replicator
			second, stalled := c.addSecondDisk(), make(chan struct{}, 1)
			second.SetRule("hung", disk.Rule{Process: "object-replicator", Skip: skip, Stall: true, Notify: stalled})
			ctx, stop := context.WithCancel(t.Context())
			var run sync.WaitGroup
			defer run.Wait()
			defer stop()
			for round := range 2 {
				for i := range 8 {
					n.put(fmt.Sprint("o", round, i), 1, "body")
				}
				if round == 0 {
					run.Go(func() { _ = n.replicator.Run(ctx) })
				}
				time.Sleep([]time.Duration{11 * time.Minute, time.Minute}[round])
				c.checkSameFiles(0, 1, 2)
				if round == 0 {
					hung = n.partitionsOn("d2") > 0 // otherwise the first pass has finished
					require.Equal(t, len(stalled) > 0, n.hasWarned("Lockup detected"), "operation %d", skip)
				}
			}
			second.ClearRule("hung")
			time.Sleep(time.Minute)
			require.Zero(t, n.partitionsOn("d2"), "operation %d", skip)
			require.True(t, hung || skip > 10, "only %d operations", skip)
		})
	}
}

func (n *node) partitionsOn(device string) int {
	entries, _ := n.machine.Inspector("judge").ReadDir("/srv/node/" + device + "/objects")
	return len(entries)
}

// A read-only file system refuses a probe at once, even if reads hang.
func TestHungReadOnlyDiskIsALockup(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCluster(t, 3, ringOf(3, 0, 1, 2))
		defer c.close()
		n, second := c.nodes[0], c.addSecondDisk()
		n.put("o", 1, "body")
		second.SetRule("ro", disk.Rule{Ops: disk.OpPersistent, Err: host.ErrReadOnly})
		second.SetRule("hung", disk.Rule{Ops: disk.OpReadDir, Path: "/objects**", Stall: true})
		time.AfterFunc(time.Hour, func() {
			c.checkSameFiles(0, 1, 2)
			second.ClearRule("hung")
		})
		n.pass()
		require.True(t, n.hasWarned("Lockup detected"))
	})
}

// A job that outlasts lockup_timeout on a disk that responds is left to finish.
func TestSlowDiskIsNoLockup(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCluster(t, 3, ringOf(3, 0, 1, 2))
		defer c.close()
		n := c.nodes[0]
		n.put("o", 1, "body")
		n.machine.Disk("/srv/node/d1").SetRule("slow", disk.Rule{Process: "object-replicator", Ops: disk.OpReadDir, Path: "/objects**", Delay: 3 * time.Second})
		n.pass("lockup_timeout = 1")
		c.checkSameFiles(0, 1, 2)
		require.Empty(t, n.takeWarnings())
	})
}

// A handoff that cannot remove its objects sends all of them nevertheless, also those of later batches.
func TestRevertFromUnwritableDevice(t *testing.T) {
	for objects, rule := range map[int]disk.Rule{
		1:    {Path: "/**.lock-replication", Ops: disk.OpCreate, Err: host.ErrNoSpace},
		1300: {Path: "/**.data", Ops: disk.OpRemove, Err: host.ErrIO},
	} {
		bubble(t, func(t *testing.T) {
			c := newCluster(t, 2, ringOf(2, 0))
			defer c.close()
			handoff := c.nodes[1]
			for i := range objects {
				handoff.put(fmt.Sprint(i), 1, "body")
			}
			time.Sleep(time.Minute) // until the write-ahead log has been checkpointed
			handoff.machine.Disk("/srv/node/d1").SetRule("unwritable", rule)
			handoff.pass()
			require.Len(t, c.nodes[0].files(), objects)
		})
	}
}
