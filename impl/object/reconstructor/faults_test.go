package reconstructor_test

import (
	"bytes"
	"fmt"
	"path"
	"strings"
	"testing"
	"time"

	"apus/impl/host"
	"apus/impl/policy"
	"apus/impl/rare"
	"apus/impl/swift"
	"apus/sim/disk"
	simnet "apus/sim/net"
)

// dataPath returns the path of a fragment's file on the node's disk.
func (n *node) dataPath(name string, at int64, number int) string {
	p, part := n.c.path(name)
	hash := n.c.sw.Hasher.Hash(p)
	return path.Join("/", n.c.policy.DataDir(), fmt.Sprint(part), hash.Suffix(), hash.String(), fmt.Sprintf("%s#%d#d.data", stamp(at).Internal(), number))
}

// A node that was down receives every kind of write that it missed.
func TestMissedWrites(t *testing.T) {
	for _, pol := range []int{1, 2} {
		bubble(t, pol, func(t *testing.T, c *cluster) {
			names := c.objectNames(5)
			for _, name := range names[1:] {
				c.write(name, 1, text("old", 300), allExcept()...)
			}
			c.nodes[2].stop()
			rest := allExcept(2)
			c.write(names[0], 1, text("new", 300), rest...)
			c.write(names[1], 2, text("newer", 50_000), rest...)
			for _, i := range rest {
				c.nodes[i].do("DELETE", names[2], nil, "X-Timestamp", stamp(2).Internal())
				c.nodes[i].do("POST", names[3], nil, "X-Timestamp", stamp(2).Internal(), "X-Object-Meta-Color", "blue")
			}
			c.nodes[2].serve()
			c.passes(2)
			c.checkHealthy(names[0], 1, text("new", 300))
			c.checkHealthy(names[1], 2, text("newer", 50_000))
			c.checkHealthy(names[4], 1, text("old", 300))
			n := c.nodes[2]
			if _, h, _ := n.do("GET", names[3], nil); n.files(names[2]) != "2.ts" || h.Get("X-Object-Meta-Color") != "blue" || n.files(names[3]) != "1#2#d.data 2.meta" && pol == 1 {
				t.Errorf("deleted: %q, posted: %q %v", n.files(names[2]), n.files(names[3]), h)
			}
		})
	}
}

// A rebuilt fragment includes the object's later metadata, whichever node rebuilds it.
func TestRebuildsWithMetadata(t *testing.T) {
	bubble(t, 1, func(t *testing.T, c *cluster) {
		name := c.objectNames(1)[0]
		c.write(name, 1, text(name, 300), allExcept()...)
		for _, i := range allExcept(4) { // one fragment keeps the older metadata
			c.nodes[i].do("POST", name, nil, "X-Timestamp", stamp(2).Internal(), "X-Object-Meta-Color", "blue")
		}
		c.nodes[0].wipe()
		c.passes(2)
		for _, n := range c.nodes[:primaries] {
			if _, h, _ := n.do("GET", name, nil); h.Get("X-Object-Meta-Color") != "blue" || h.Get("X-Backend-Data-Timestamp") != stamp(1).Internal() {
				t.Errorf("node %d: %q %v", n.i, n.files(name), h)
			}
		}
	})
}

// Expired objects, and objects that the reconciler has moved, are repaired like any other.
func TestRebuildsOddObjects(t *testing.T) {
	bubble(t, 1, func(t *testing.T, c *cluster) {
		names := c.objectNames(2)
		body := text("x", 300)
		moved := swift.NewTimestamp(stamp(1).Ticks(), 3).Internal()
		for _, i := range allExcept() {
			c.nodes[i].put(names[0], 1, body, i, "X-Delete-At", fmt.Sprint(epoch+1010))
			c.nodes[i].put(names[1], 1, body, i, "X-Timestamp", moved)
			c.nodes[i].put(names[1], 2, text("y", 300), i, "X-Backend-No-Commit", "True") // an aborted write
		}
		c.clock.Advance(time.Hour)
		c.nodes[3].wipe()
		c.passes(1)
		c.checkHealthy(names[0], 1, body)
		_, h, got := c.nodes[3].do("GET", names[1], nil)
		if h.Get("X-Backend-Data-Timestamp") != moved || !bytes.Equal(got, c.archive(body, 3)) {
			t.Errorf("%d bytes of %v", len(got), h)
		}
	})
}

// An object keeps the segment size that the policy had when it was written.
func TestRebuildsWithOldSegmentSize(t *testing.T) {
	bubble(t, 1, func(t *testing.T, c *cluster) {
		name, body := c.objectNames(1)[0], text("x", 2*segment)
		for _, i := range allExcept() {
			a := c.archiveOf(body, i, segment/3)
			status, _, _ := c.nodes[i].do("PUT", name, a, "X-Timestamp", stamp(1).Internal(), "Content-Type", "text/plain",
				"X-Object-Sysmeta-Ec-Frag-Index", fmt.Sprint(i), "X-Object-Sysmeta-Ec-Etag", sum(body), policy.KeySegment, fmt.Sprint(segment/3))
			if status != 201 {
				t.Fatal(status)
			}
		}
		c.nodes[3].wipe()
		c.passes(1)
		if _, _, got := c.nodes[3].do("GET", name, nil); !bytes.Equal(got, c.archiveOf(body, 3, segment/3)) {
			t.Errorf("%d bytes", len(got))
		}
	})
}

// A corrupt source is excluded, whether the corruption is detected at once or only in the last
// segment, after most of the rebuilt fragment has been sent.
func TestDamagedSource(t *testing.T) {
	for _, size := range []int{300, 100 * segment} {
		bubble(t, 1, func(t *testing.T, c *cluster) {
			c.ring.Devices()[0].Region = 2 // the last choice as a source, so node 1 is always among the first
			names, before := c.objectNames(6), rare.FragmentBroken.Hits()
			for _, name := range names {
				c.write(name, 1, text(name, size), allExcept()...)
			}
			time.Sleep(time.Minute) // wait for the write-ahead logs to be checkpointed
			for _, name := range names {
				must(t, c.nodes[1].machine.Disk(mount).Corrupt(c.nodes[1].dataPath(name, 1, 1), int64(len(c.archive(text(name, size), 1))-10)))
			}
			c.nodes[5].wipe()
			c.nodes[4].pass()
			for _, name := range names {
				if _, _, got := c.nodes[5].do("GET", name, nil); !bytes.Equal(got, c.archive(text(name, size), 5)) {
					t.Errorf("%d bytes of %s", len(got), name)
				}
			}
			if broke := rare.FragmentBroken.Hits() > before; broke != (size > segment) {
				t.Errorf("object of %d bytes: a source failed mid-stream: %v", size, broke)
			}
		})
	}
}

// While a primary's device is unmounted, a handoff stores its fragments, and reverts them
// later.
func TestRebuildToHandoff(t *testing.T) {
	bubble(t, 1, func(t *testing.T, c *cluster) {
		names := c.objectNames(4)
		for _, name := range names {
			c.write(name, 1, text(name, 300), allExcept()...)
		}
		c.nodes[0].stop()
		c.nodes[0].machine.Unmount(mount)
		c.nodes[0].serve()
		for _, i := range []int{1, 3, 5} {
			c.nodes[i].pass("rebuild_handoff_node_count = 0")
		}
		onHandoffs := func() (count int) {
			for _, n := range c.nodes[primaries:] {
				for _, name := range names {
					if files := n.files(name); files == "1#0#d.data" {
						count++
					} else if files != "" {
						t.Errorf("node %d has %q", n.i, files)
					}
				}
			}
			return count
		}
		if n := onHandoffs(); n != 0 {
			t.Errorf("%d fragments are on handoffs", n)
		}
		for _, i := range []int{1, 3, 5} {
			if r := c.nodes[i].pass(""); r.Failure == 0 || !c.nodes[i].hasLogged("responded as unmounted") {
				t.Errorf("node %d: %+v", i, r.Stats)
			}
		}
		if n := onHandoffs(); n != len(names) {
			t.Errorf("%d fragments are on handoffs, want one of each of %d objects", n, len(names))
		}
		c.nodes[0].wipe()
		for _, n := range c.nodes[primaries:] {
			n.pass()
		}
		for _, name := range names {
			c.checkHealthy(name, 1, text(name, 300))
		}
	})
}

// A full or read-only device keeps its data and still sends it to nodes that lack it.
func TestFullOrReadOnlyDevices(t *testing.T) {
	for name, inject := range map[string]func(d *disk.Disk){
		"full": func(d *disk.Disk) { d.SetSize(1) },
		"read-only": func(d *disk.Disk) {
			d.SetRule("ro", disk.Rule{Ops: disk.OpPersistent | disk.OpRemove | disk.OpRename | disk.OpMkdir | disk.OpLink, Err: host.ErrReadOnly})
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 1, func(t *testing.T, c *cluster) {
				name := c.objectNames(1)[0]
				body := text(name, 50_000)
				c.write(name, 1, body, allExcept(2, 4)...)
				c.nodes[6].put(name, 1, body, 4)
				time.Sleep(time.Minute)
				for _, i := range []int{1, 6} {
					inject(c.nodes[i].machine.Disk(mount))
				}
				c.passes(2)
				for _, i := range allExcept() {
					if got, want := c.nodes[i].files(name), fmt.Sprintf("1#%d#d.data", i); got != want {
						t.Errorf("node %d has %q, want %q", i, got, want)
					}
				}
			})
		})
	}
}

// A solitary fragment is kept unless quarantine_threshold is set.
func TestSolitaryFragment(t *testing.T) {
	bubble(t, 1, func(t *testing.T, c *cluster) {
		name, n := c.objectNames(1)[0], c.nodes[2]
		n.put(name, 1, text(name, 300), 2)
		n.pass()
		if !n.hasLogged("Unable to get enough responses (1/4; 6 x 404)") || n.files(name) == "" {
			t.Errorf("%q, left %q", n.logged, n.files(name))
		}
		for _, tc := range []struct {
			options string
			gone    bool
		}{
			{"quarantine_threshold = 1", false}, // younger than quarantine_age
			{"quarantine_threshold = 1\nquarantine_age = 600", true},
		} {
			n.pass(tc.options)
			if gone := n.files(name) == ""; gone != tc.gone || gone != n.hasLogged("Solitary fragment #2") {
				t.Errorf("%q: left %q, %q", tc.options, n.files(name), n.logged)
			}
		}
		entries, err := n.machine.Inspector("judge").ReadDir(mount + "/quarantined/objects-1")
		if err != nil || len(entries) != 1 {
			t.Errorf("in quarantine are %v, %v", entries, err)
		}
	})
}

func TestRebuildFromFragmentsWithBothSpellingsOfETag(t *testing.T) {
	bubble(t, 1, func(t *testing.T, c *cluster) {
		name := c.objectNames(1)[0]
		body := text(name, 300)
		for _, i := range allExcept(0) {
			c.nodes[i].put(name, 1, body, i, "Etag", sum(c.archive(body, i)), "X-Backend-Replication-Headers", "etag")
		}
		c.passes(1)
		c.checkHealthy(name, 1, body)
	})
}

// A fragment is not solitary if the transfer of another one fails, or if its node has a second one.
func TestNotSolitary(t *testing.T) {
	for desc, addSecond := range map[string]func(c *cluster, name string, body []byte){
		"failed source": func(c *cluster, name string, body []byte) {
			c.write(name, 1, body, 1)
			c.net.SetRule("reset", simnet.Rule{Kind: simnet.Reset, From: c.nodes[1].ip, AfterBytes: 3000})
		},
		"two local fragments": func(c *cluster, name string, body []byte) {
			c.nodes[0].put(name, 1, body, 1, "X-Backend-Ssync-Frag-Index", "1")
		},
	} {
		t.Run(desc, func(t *testing.T) {
			bubble(t, 2, func(t *testing.T, c *cluster) {
				name, n := c.objectNames(1)[0], c.nodes[0]
				c.write(name, 1, text(name, segment), 0)
				addSecond(c, name, text(name, segment))
				n.pass("quarantine_threshold = 1", "quarantine_age = 600")
				if n.files(name) != "1#0#d.data" || n.hasLogged("Solitary") {
					t.Errorf("left %q, %q", n.files(name), n.logged)
				}
			})
		})
	}
}

// If two nodes' rings each assign a fragment to the other node, they do not both remove it.
func TestDifferentRings(t *testing.T) {
	bubble(t, 1, func(t *testing.T, c *cluster) {
		name := c.objectNames(1)[0]
		for _, i := range []int{6, 7} {
			c.nodes[i].put(name, 1, text(name, 300), 0)
		}
		c.nodes[6].ring = ringOf(8, []int{7, 1, 2, 3, 4, 5}, []int{6, 0, 1, 2, 3, 4})
		c.nodes[7].ring = ringOf(8, []int{6, 1, 2, 3, 4, 5}, []int{7, 0, 1, 2, 3, 4})
		c.passes(3)
		if left := strings.TrimSpace(c.nodes[6].files(name) + " " + c.nodes[7].files(name)); left == "" {
			t.Error("both have removed the fragment")
		}
	})
}
