package replicator_test

import (
	"testing"
	"time"

	"apus/impl/swift"
)

// An object older than reclaim_age is deleted with a backdated tombstone while one primary is down.
func TestBackdatedTombstoneReachesStaleNode(t *testing.T) {
	const day = 24 * time.Hour
	bubble(t, func(t *testing.T) {
		c := newCluster(t, 4, ringOf(4, 0, 1, 2))
		defer c.close()
		rounds := func() {
			for range 2 {
				time.Sleep(time.Minute) // wait for the write-ahead logs to be checkpointed
				for _, i := range []int{2, 3, 1, 0} {
					c.nodes[i].pass()
				}
			}
		}
		for _, n := range c.nodes[1:3] {
			n.put("o", 1, "body")
		}
		c.clock.Advance(30 * day)
		deletion := swift.TombstoneAfter(stamp(1), c.clock.Now()).Internal()
		c.nodes[1].do("DELETE", "o", 0, "", "X-Timestamp", deletion)
		c.clock.Advance(6 * day)
		rounds()
		for _, n := range c.nodes {
			if status := n.do("GET", "o", 0, ""); status != 404 {
				t.Errorf("node %d responds %d", n.i, status)
			}
		}

		// Python Swift reclaims the tombstone at once; it must not be resent in every pass.
		must(t, c.nodes[0].machine.Inspector("python").RemoveAll("/srv/node/d1/objects"))
		if r := c.nodes[1].pass(); r.Rsync > 0 || len(c.nodes[1].files()) != 1 {
			t.Errorf("%+v, files %v", r.Stats, c.nodes[1].files())
		}

		c.clock.Advance(2 * day)
		c.nodes[1].ring = ringOf(4, 0, 2, 3) // a handoff hashes every suffix
		if c.nodes[1].pass(); len(c.nodes[1].files())+len(c.nodes[3].files()) > 0 {
			t.Errorf("the tombstone outlives reclaim_age: %v %v", c.nodes[1].files(), c.nodes[3].files())
		}
	})
}

// Suffix hashes omit a tombstone with an old timestamp, so only the handoff can send it to every primary.
func TestBackdatedTombstoneIsRevertedToAnotherRegion(t *testing.T) {
	bubble(t, func(t *testing.T) {
		r := ringOf(4, 0, 1, 2)
		for _, d := range r.Primaries(0) {
			d.Region += 100
		}
		c := newCluster(t, 4, r)
		defer c.close()
		c.clock.Advance(30 * 24 * time.Hour)
		c.nodes[3].do("DELETE", "o", 0, "", "X-Timestamp", swift.TombstoneAfter(stamp(1), c.clock.Now()).Internal())
		time.Sleep(time.Minute)
		c.nodes[3].pass()
		for _, n := range c.nodes {
			if has := len(n.files()) > 0; has != (n.i < 3) {
				t.Errorf("node %d has the files %v", n.i, n.files())
			}
		}
	})
}
