package reconstructor_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"apus/impl/host"
	"apus/sim/disk"
)

// Handoffs revert their fragments to the primaries and then remove them.
func TestRevert(t *testing.T) {
	for _, pol := range []int{1, 2} {
		bubble(t, pol, func(t *testing.T, c *cluster) {
			names := c.objectNames(8)
			for _, name := range names {
				c.write(name, 1, text(name, 25_000), allExcept(0, 1)...)
				c.nodes[6].put(name, 1, text(name, 25_000), 0)
				c.nodes[7].put(name, 1, text(name, 25_000), 1)
			}
			for _, i := range []int{6, 7} {
				n := c.nodes[i]
				parts := n.partitions()
				if r := n.pass(); r.Remove != int64(parts) || r.Failure != 0 || n.partitions() != 0 || !n.hasLogged("Removing partition: "+mount) {
					t.Errorf("%d of %d partitions are left on node %d: %+v", n.partitions(), parts, i, r.Stats)
				}
				if !slices.Contains(n.events, "partition.delete.count.d1 1") || !slices.Contains(n.events, "partition.delete.timing") {
					t.Errorf("events %q", n.events)
				}
			}
			for _, name := range names {
				c.checkHealthy(name, 1, text(name, 25_000))
			}
		})
	}
}

// A fragment is kept until all of its primaries have confirmed it, and is not sent to another
// node instead.
func TestRevertNeedsAllPrimaries(t *testing.T) {
	bubble(t, 2, func(t *testing.T, c *cluster) {
		name := c.objectNames(1)[0]
		c.write(name, 1, text(name, 100), allExcept(0, 3)...)
		c.nodes[6].put(name, 1, text(name, 100), 0)
		c.nodes[3].stop()
		if r := c.nodes[6].pass(); r.Failure != 1 || c.nodes[6].files(name) != "1#0#d.data" || c.nodes[0].files(name) != "1#0#d.data" {
			t.Errorf("%+v, handoff has %q, primary has %q", r.Stats, c.nodes[6].files(name), c.nodes[0].files(name))
		}
		c.nodes[3].serve()
		c.nodes[6].pass()
		c.checkHealthy(name, 1, text(name, 100))
	})
}

// A non-durable fragment is reverted as non-durable. It is removed once it can no longer be
// committed, and an older durable fragment is reverted after it.
func TestNonDurableOnHandoff(t *testing.T) {
	bubble(t, 1, func(t *testing.T, c *cluster) {
		name, n := c.objectNames(1)[0], c.nodes[6]
		one, two := text("one", 100), text("two", 100)
		c.write(name, 1, one, allExcept(0)...)
		n.put(name, 1, one, 0)
		n.put(name, 2, two, 0, "X-Backend-No-Commit", "True")
		n.pass()
		if n.files(name) != "1#0#d.data 2#0.data" || c.nodes[0].files(name) != "2#0.data" {
			t.Errorf("at once: %q and %q", n.files(name), c.nodes[0].files(name))
		}
		c.clock.Advance(2 * time.Minute)
		n.pass()
		n.pass()
		if n.files(name) != "" || c.nodes[0].files(name) != "1#0#d.data 2#0.data" {
			t.Errorf("later: %q and %q", n.files(name), c.nodes[0].files(name))
		}
		// The newer write is durable on the other nodes.
		c.write(name, 2, two, allExcept(0)...)
		c.passes(1)
		c.checkHealthy(name, 2, two)
	})
}

// Both fragments and the metadata reach the primary.
func TestRevertOfPostAfterFailedOverwrite(t *testing.T) {
	bubble(t, 1, func(t *testing.T, c *cluster) {
		name, n := c.objectNames(1)[0], c.nodes[6]
		n.put(name, 1, text("one", 100), 0)
		n.put(name, 2, text("two", 100), 0, "X-Backend-No-Commit", "True")
		n.do("POST", name, nil, "X-Timestamp", stamp(3).Internal())
		c.clock.Advance(2 * time.Minute)
		n.pass()
		n.pass()
		if n.files(name) != "" || c.nodes[0].files(name) != "1#0#d.data 2#0.data 3.meta" {
			t.Errorf("left %q, the primary has %q", n.files(name), c.nodes[0].files(name))
		}
	})
}

// A newer non-durable write of another index does not hide a misplaced fragment.
func TestRevertBehindNonDurable(t *testing.T) {
	bubble(t, 1, func(t *testing.T, c *cluster) {
		name, n := c.objectNames(1)[0], c.nodes[2]
		n.put(name, 1, text("one", 100), 0)
		n.put(name, 2, text("two", 100), 2, "X-Backend-No-Commit", "True")
		n.pass()
		if n.files(name) != "2#2.data" || c.nodes[0].files(name) != "1#0#d.data" {
			t.Errorf("left %q, the primary has %q", n.files(name), c.nodes[0].files(name))
		}
	})
}

// A tombstone on a handoff is removed once enough nodes have it that the rest cannot restore
// the object.
func TestTombstonesOnHandoff(t *testing.T) {
	bubble(t, 1, func(t *testing.T, c *cluster) {
		name, n := c.objectNames(1)[0], c.nodes[6]
		c.write(name, 1, text(name, 100), allExcept()...)
		n.do("DELETE", name, nil, "X-Timestamp", stamp(2).Internal())
		for _, i := range []int{0, 1, 2, 3} {
			c.nodes[i].stop()
		}
		if n.pass(); n.files(name) != "2.ts" {
			t.Errorf("only two of six nodes have the tombstone, but the handoff has %q", n.files(name))
		}
		for _, i := range []int{0, 1, 2, 3} {
			c.nodes[i].serve()
		}
		if n.pass(); n.partitions() != 0 {
			t.Errorf("left %q", n.files(name))
		}
		deleted := 0
		for _, p := range c.nodes[:primaries] {
			if p.files(name) == "2.ts" {
				deleted++
			}
		}
		if deleted < 3 {
			t.Errorf("only %d nodes have the tombstone, so the others can decode the object", deleted)
		}
		c.passes(3)
		for _, p := range c.nodes[:primaries] {
			if p.files(name) != "2.ts" {
				t.Errorf("node %d has %q", p.i, p.files(name))
			}
		}
	})
}

// A primary may hold another node's fragment in addition to its own.
func TestMisplacedOnPrimary(t *testing.T) {
	bubble(t, 1, func(t *testing.T, c *cluster) {
		name := c.objectNames(1)[0]
		c.write(name, 1, text(name, 100), allExcept(4)...)
		c.nodes[0].put(name, 1, text(name, 100), 4, "X-Backend-Ssync-Frag-Index", "4")
		if got := c.nodes[0].files(name); got != "1#0#d.data 1#4#d.data" {
			t.Fatal(got)
		}
		c.passes(2)
		c.checkHealthy(name, 1, text(name, 100))
	})
}

// A write stays durable when the only fragment that is durable by name is reverted.
func TestRevertKeepsWriteDurable(t *testing.T) {
	bubble(t, 1, func(t *testing.T, c *cluster) {
		name, n := c.objectNames(1)[0], c.nodes[1]
		c.write(name, 1, text(name, 100), allExcept(0, 1)...)
		n.put(name, 1, text(name, 100), 1, "X-Backend-No-Commit", "True")
		n.put(name, 1, text(name, 100), 0, "X-Backend-Ssync-Frag-Index", "0")
		if got := n.files(name); got != "1#0#d.data 1#1.data" {
			t.Fatal(got)
		}
		n.pass()
		c.checkHealthy(name, 1, text(name, 100))
	})
}

// With max_objects_per_revert, a handoff empties over several passes. With handoffs_only,
// primaries are not synced.
func TestHandoffsOnly(t *testing.T) {
	bubble(t, 1, func(t *testing.T, c *cluster) {
		n := c.nodes[6]
		var names []string
		_, part := c.path(c.objectNames(1)[0])
		for i := 0; len(names) < 5; i++ {
			if _, p := c.path(fmt.Sprint("o", i)); p == part {
				names = append(names, fmt.Sprint("o", i))
			}
		}
		for _, name := range names {
			n.put(name, 1, text(name, 100), 0)
			c.nodes[1].put(name, 1, text(name, 100), 1)
		}
		left := func() (count int) {
			for _, name := range names {
				if n.files(name) != "" {
					count++
				}
			}
			return count
		}
		for _, want := range []int{3, 1, 0} {
			n.pass("handoffs_only = yes", "max_objects_per_revert = 2")
			if got := left(); got != want || n.hasLogged("still has handoffs remaining") != (want > 0) || n.hasLogged("found no handoffs remaining") != (want == 0) {
				t.Errorf("%d are left, want %d: %q", got, want, n.logged)
			}
		}
		if r := c.nodes[1].pass("handoffs_only = yes"); r.Attempted != 0 {
			t.Errorf("%+v", r.Stats)
		}
	})
}

// A device that is in the ring twice may have two fragments of an object.
func TestDeviceTwiceInTheRing(t *testing.T) {
	bubble(t, 1, func(t *testing.T, c *cluster) {
		name, n := c.objectNames(1)[0], c.nodes[0]
		devs := c.ring.Devices()
		devs[5].IP, devs[5].ReplicationIP = n.ip, n.ip
		c.write(name, 1, text(name, 100), allExcept(5)...)
		n.put(name, 1, text(name, 100), 5, "X-Backend-Ssync-Frag-Index", "5")
		watch := time.Now()
		if r := n.pass(); r.Failure > 0 || n.files(name) != "1#0#d.data 1#5#d.data" {
			t.Errorf("%+v, left %q, log %q", r, n.files(name), n.logged)
		}
		if took := time.Since(watch); took > 5*time.Second {
			t.Errorf("took %v", took)
		}
	})
}

// The partners of an unmounted primary would send its handoff the tombstones again in every pass.
func TestHandoffOfUnmountedPrimaryKeepsTombstones(t *testing.T) {
	bubble(t, 1, func(t *testing.T, c *cluster) {
		n, byPartition := c.nodes[6], map[uint32]string{}
		var live, deleted string
		for _, name := range c.objectNames(40) {
			_, part := c.path(name)
			if other := byPartition[part]; other != "" {
				live, deleted = other, name
			}
			byPartition[part] = name
		}
		n.put(live, 1, text(live, 100), 0)
		n.do("DELETE", deleted, nil, "X-Timestamp", stamp(2).Internal())
		c.nodes[0].stop()
		c.nodes[0].machine.Unmount(mount)
		c.nodes[0].serve()
		if n.pass(); n.files(deleted) != "2.ts" {
			t.Errorf("the handoff has %q", n.files(deleted))
		}
		c.nodes[0].wipe()
		if n.pass(); n.partitions() != 0 {
			t.Errorf("left %q and %q", n.files(live), n.files(deleted))
		}
	})
}

// A handoff that cannot remove its fragments sends all of them nevertheless.
func TestRevertFromUnwritableDevice(t *testing.T) {
	for name, test := range map[string]struct {
		rule    disk.Rule
		options string
	}{
		"no removal":   {disk.Rule{Path: "/**.data", Ops: disk.OpRemove, Err: host.ErrIO}, ""},
		"no lock file": {disk.Rule{Path: "/**.lock-replication", Ops: disk.OpCreate, Err: host.ErrNoSpace}, "max_objects_per_revert = 1"},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 1, func(t *testing.T, c *cluster) {
				names, n := c.objectNames(40), c.nodes[6]
				for i, name := range names {
					n.put(name, 1, text(name, 100), i%2)
				}
				time.Sleep(time.Minute)
				n.machine.Disk(mount).SetRule("unwritable", test.rule)
				n.pass(test.options)
				for i, name := range names {
					if c.nodes[i%2].files(name) == "" {
						t.Errorf("fragment %d of %s was not sent", i%2, name)
					}
				}
			})
		})
	}
}

// After a ring change, a device can have a second fragment, whose primary is down.
func TestRebuildFromTwoFragmentsOfOneDevice(t *testing.T) {
	for _, rebuilder := range []int{1, 3} {
		bubble(t, 1, func(t *testing.T, c *cluster) {
			name := c.objectNames(1)[0]
			c.write(name, 1, text(name, 100), 1, 2, 3)
			c.nodes[1].put(name, 1, text(name, 100), 0, "X-Backend-Ssync-Frag-Index", "0")
			c.nodes[0].stop()
			if c.nodes[rebuilder].pass(); c.nodes[4].files(name) != "1#4#d.data" {
				t.Errorf("node %d has rebuilt %q", rebuilder, c.nodes[4].files(name))
			}
		})
	}
}
