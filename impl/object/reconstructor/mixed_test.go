package reconstructor_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// Writes arrive in any order while reconstructors run with differing rings. Each write reaches
// enough nodes to be readable, some of them handoffs, and is durable on some. Once the
// reconstructors share a ring, all nodes converge on the last write.
func TestConvergeAfterAnyHistory(t *testing.T) {
	seeds := uint64(30)
	if testing.Short() {
		seeds = 5
	}
	for seed := range seeds {
		bubble(t, 1+int(seed%2), func(t *testing.T, c *cluster) { convergeAfterHistory(t, c, seed) })
	}
}

func convergeAfterHistory(t *testing.T, c *cluster, seed uint64) {
	rng := rand.New(rand.NewPCG(seed, 1))
	name := c.objectNames(int(seed%5) + 1)[seed%5]
	var history []string
	newest, deleted, kept := int64(0), false, 0
	var passes sync.WaitGroup
	for _, at := range rng.Perm(9) {
		at := int64(at + 1)
		if rng.IntN(2) == 0 {
			passes.Wait()
			for range 3 {
				n, order := c.nodes[rng.IntN(8)], rng.Perm(8)
				n.ring = ringOf(8, order[:primaries], append(order[primaries:], order[:4]...))
				history = append(history, fmt.Sprint("node ", n.i, " has nodes ", order[:primaries]))
			}
			for _, i := range rng.Perm(8)[:3] {
				passes.Go(func() { c.nodes[i].pass() })
			}
		}
		remove := rng.IntN(4) == 0
		if remove {
			for _, i := range rng.Perm(8)[:1+rng.IntN(6)] {
				status, _, _ := c.nodes[i].do("DELETE", name, nil, "X-Timestamp", stamp(at).Internal())
				history = append(history, fmt.Sprint("DELETE ", at, " on ", i, ": ", status))
			}
		} else {
			placed, taken := c.scatter(rng, name, at)
			if history = append(history, placed); at > newest {
				kept = taken
			}
		}
		if at > newest {
			newest, deleted = at, remove
		}
	}
	passes.Wait()
	if !deleted && kept < c.policy.EC.Data {
		return // a reconstructor preempted the writer, which must report the write as failed
	}
	for _, n := range c.nodes {
		n.ring = nil
	}
	for range 8 {
		c.passes(1)
		time.Sleep(2 * time.Second) // wait until the servers have invalidated the suffixes that they wrote
		c.clock.Advance(2 * time.Minute)
	}
	if deleted {
		for i, n := range c.nodes {
			if want := fmt.Sprint(newest, ".ts"); n.files(name) != want && i < primaries || n.files(name) != "" && i >= primaries {
				t.Errorf("node %d has %q after the deletion at %d", i, n.files(name), newest)
			}
		}
	} else {
		c.checkHealthy(name, newest, text(fmt.Sprint(newest), 25_000))
	}
	for _, n := range c.nodes {
		if r := n.pass(); r.Rsync > 0 || r.Failure > 0 {
			t.Errorf("node %d has not converged: %+v, %q", n.i, r.Stats, n.files(name))
		}
	}
	if t.Failed() {
		t.Fatalf("seed %d:\n%s", seed, strings.Join(history, "\n"))
	}
}

// scatter simulates a PUT in which each fragment goes to its primary or a handoff, and up to
// two are lost. It returns how many distinct fragments were stored.
func (c *cluster) scatter(rng *rand.Rand, name string, at int64) (history string, taken int) {
	body := text(fmt.Sprint(at), 25_000)
	handoffs, confirmed := []int{6, 7}, rng.IntN(4)
	var placed []string
	numbers := map[int]bool{}
	for k, i := range rng.Perm(primaries)[:4+rng.IntN(3)] {
		to, number := i, c.policy.EC.Index(i)
		if len(handoffs) > 0 && rng.IntN(4) == 0 {
			to, handoffs = handoffs[0], handoffs[1:]
		}
		headers := c.fragment(at, body, number)
		if k != confirmed && rng.IntN(2) == 0 {
			headers = append(headers, "X-Backend-No-Commit", "True")
		}
		status, _, _ := c.nodes[to].do("PUT", name, c.archive(body, number), headers...)
		if status == 201 {
			numbers[number] = true
		}
		placed = append(placed, fmt.Sprintf("#%d on %d: %d", number, to, status))
	}
	slices.Sort(placed)
	return fmt.Sprint("PUT ", at, " ", placed), len(numbers)
}
