package reconstructor_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"apus/impl/client/backend"
	"apus/impl/host"
	"apus/impl/lib/caspaxos"
	"apus/impl/ring"
	"apus/impl/swift"
	"apus/sim/disk"
)

// voters returns the primaries that vote in an object's partition.
func (c *cluster) voters(name string) (joined []int) {
	_, part := c.path(name)
	for _, n := range c.nodes[:6] {
		body, err := json.Marshal(caspaxos.Request{Op: caspaxos.OpQuery, Device: n.i, Power: power})
		must(c.t, err)
		resp, err := c.client.Do(c.t.Context(), &backend.Request{
			Method: caspaxos.MethodVote, Addr: n.ip + ":6200", Path: fmt.Sprint("/d1/", part),
			Header: http.Header{"X-Backend-Storage-Policy-Index": {"1"}}, Body: bytes.NewReader(body), ContentLength: int64(len(body)),
		})
		must(c.t, err)
		body, err = resp.ReadAll(1 << 20)
		must(c.t, err)
		var vote caspaxos.Response
		if must(c.t, json.Unmarshal(body, &vote)); vote.Joined {
			joined = append(joined, n.i)
		}
	}
	return joined
}

func TestEmptiedDevicesVoteAgain(t *testing.T) {
	body := text("a", 100)
	misplace := func(n *node, name string, index int) {
		n.put(name, 1, body, index, "X-Backend-Ssync-Frag-Index", fmt.Sprint(index))
	}
	for title, prepare := range map[string]func(c *cluster, name string){
		"all fragments are in place": func(*cluster, string) {},
		"voters revert fragments": func(c *cluster, name string) {
			misplace(c.nodes[0], name, 1)
			misplace(c.nodes[1], name, 0)
		},
		"only a misplaced fragment is durable": func(c *cluster, name string) {
			c.nodes[0].put(name, 2, body, 0, "X-Backend-No-Commit", "true")
			c.nodes[0].put(name, 2, body, 3, "X-Backend-Ssync-Frag-Index", "3")
			c.write(name, 2, body, 1, 2, 3)
		},
		"a failed write hides a misplaced fragment": func(c *cluster, name string) {
			misplace(c.nodes[0], name, 3)
			c.nodes[0].put(name, 2, text("b", 100), 0, "X-Backend-No-Commit", "true")
		},
	} {
		t.Run(title, func(t *testing.T) {
			bubble(t, 1, func(t *testing.T, c *cluster) {
				c.policy.Strong = true
				name := c.objectNames(1)[0]
				c.write(name, 1, body, allExcept()...)
				c.passes(2)
				prepare(c, name)
				c.nodes[4].wipe()
				c.nodes[5].wipe()
				c.passes(6)
				if got := c.voters(name); !slices.Equal(got, allExcept()) || c.nodes[5].files(name) == "" {
					t.Errorf("the voters are %v, and the last device has %q", got, c.nodes[5].files(name))
				}
			})
		})
	}
}

func TestDeviceDoesNotVoteWithoutItsFragments(t *testing.T) {
	bubble(t, 1, func(t *testing.T, c *cluster) {
		c.policy.Strong = true
		name := c.objectNames(1)[0]
		c.passes(2)
		c.write(name, 1, text("a", 100), 0, 1, 5) // too few to decode
		c.nodes[5].wipe()
		c.passes(4)
		if got := c.voters(name); !slices.Equal(got, allExcept(5)) {
			t.Errorf("the voters are %v", got)
		}
	})
}

// Suffix hashes omit a tombstone that is dated before reclaim_age, although it is kept.
func TestCatchUpSendsBackdatedTombstone(t *testing.T) {
	bubble(t, 1, func(t *testing.T, c *cluster) {
		c.policy.Strong = true
		name := c.objectNames(1)[0]
		c.passes(2)
		c.clock.Advance(30 * 24 * time.Hour)
		c.nodes[0].do("DELETE", name, nil, "X-Timestamp", swift.TombstoneAfter(stamp(1), c.clock.Now()).Internal())
		c.nodes[5].wipe()
		c.nodes[0].pass()
		if got, want := c.nodes[5].files(name), c.nodes[0].files(name); got != want || want == "" {
			t.Errorf("the device has %q, want %q", got, want)
		}
	})
}

// During a partition power increase, a partition directory also has links to the fragments of
// another partition, in which the device has another index.
func TestCatchUpIgnoresLinksOfOtherPower(t *testing.T) {
	bubble(t, 1, func(t *testing.T, c *cluster) {
		c.policy.Strong = true
		rows := make([][]uint16, primaries)
		for i := range rows {
			for part := range 1 << power {
				rows[i] = append(rows[i], uint16((i+part)%primaries))
			}
		}
		c.ring = ring.New(c.ring.Devices(), power, rows)
		var own, linked string // both are in directory 2: one under this power and one under the next
		for _, name := range c.objectNames(100) {
			switch p, part := c.path(name); {
			case part == 2:
				own = name
			case c.sw.Hasher.Hash(p)[0]>>(8-power-1) == 2:
				linked = name
			}
		}
		c.passes(2)
		c.ring = c.ring.WithInfo(ring.Info{NextPartPower: power + 1})
		for _, name := range []string{own, linked} {
			_, part := c.path(name)
			for i := range primaries {
				c.nodes[rows[i][part]].put(name, 1, text(name, 100), i, swift.BackendNextPartPower, fmt.Sprint(power+1))
			}
		}
		c.nodes[5].wipe()
		c.passes(4)
		if got := c.voters(own); !slices.Equal(got, allExcept()) {
			t.Errorf("the voters are %v", got)
		}
	})
}

// The hash of a suffix is what reveals a misplaced fragment in it.
func TestNoCatchUpFromSuffixThatCannotBeHashed(t *testing.T) {
	for skip, reached := 0, true; reached; skip++ {
		bubble(t, 1, func(t *testing.T, c *cluster) {
			c.policy.Strong = true
			name := c.objectNames(1)[0]
			c.passes(2)
			c.write(name, 1, text("a", 100), 1, 2, 3, 4)
			c.nodes[0].put(name, 1, text("a", 100), 3, "X-Backend-Ssync-Frag-Index", "3")
			c.nodes[5].wipe()
			p, _ := c.path(name)
			d := c.nodes[0].machine.Disk(mount)
			d.SetRule("sick", disk.Rule{Ops: disk.OpReadDir, Path: "**/" + c.sw.Hasher.Hash(p).Suffix(), Err: host.ErrIO, Skip: skip, Count: 1})
			c.nodes[0].pass()
			reached = d.Fired()["sick"] > 0
			if !c.nodes[0].hasLogged("cannot yet catch up a new voter") {
				t.Errorf("if listing %d of the suffix fails, the catch-up succeeds; the device has %q", skip, c.nodes[5].files(name))
			}
		})
	}
}
