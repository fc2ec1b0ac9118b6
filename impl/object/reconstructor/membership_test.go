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
	"apus/impl/lib/caspaxos"
	"apus/impl/swift"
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
