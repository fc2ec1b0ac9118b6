package metaupdate

import (
	"maps"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"

	"apus/impl/lib/quorum"
	"apus/impl/swift"
)

func stateOf(h http.Header) quorum.State {
	at, write := timestamp(h), h.Get(PhaseHeader)
	return quorum.State{Meta: at, Commit: IsCommit(write, at), Tentative: IsTentative(write, at)}
}

func (c *cluster) has(phase string) bool {
	return slices.ContainsFunc(c.nodes, func(h http.Header) bool { return phaseOf(writeOf(h)) == phase })
}

// replicate applies an object server's rule for a replicated POST.
func (c *cluster) replicate(from, to int) {
	h, at := c.nodes[from], timestamp(c.nodes[from])
	if stateOf(h).Commit && IsAbort(c.nodes[to].Get(PhaseHeader), at) {
		next, write := Adopt(at)
		h = h.Clone()
		h.Set(swift.BackendTimestamp, next.Internal())
		h.Set(PhaseHeader, write)
	}
	if timestamp(h).After(timestamp(c.nodes[to])) {
		c.nodes[to] = h
	}
}

// readers stands for all possible strong reads, including those that fetched their response long ago.
type readers struct {
	fetched map[string]http.Header // by PhaseHeader
	seen    map[string]bool        // the headers that some read may have returned
	lost    string                 // one of them that a later read lacks
}

func (r *readers) read(nodes []http.Header) {
	var votes []quorum.Vote
	for _, h := range nodes {
		votes, r.fetched[h.Get(PhaseHeader)] = append(votes, quorum.Vote{State: stateOf(h), Config: "3"}), h
	}
	for _, h := range nodes {
		if s := stateOf(h); quorum.Fresh(votes, s) && quorum.Stable(votes, s) {
			for name := range r.seen {
				if h[name] == nil {
					r.lost = name
				}
			}
		}
	}
	maps.DeleteFunc(r.fetched, func(_ string, h http.Header) bool {
		if !quorum.Stable(votes, stateOf(h)) {
			return false
		}
		for name := range h {
			r.seen[name] = true
		}
		return true
	})
}

// No read goes back, although messages are lost, all proxies stop, a disk is replaced and then a node is down.
func TestStrongReadsAreMonotonic(t *testing.T) {
	for seed := range uint64(3000) {
		synctest.Test(t, func(t *testing.T) {
			c, r := newCluster(seed, 3), &readers{fetched: map[string]http.Header{}, seen: map[string]bool{}}
			initial := c.nodes[0]
			c.abortSent, c.loss, c.served = make(chan struct{}), 0.15, func() {
				if r.read(c.nodes); c.rng.IntN(30) == 0 {
					c.replicate(c.rng.IntN(3), c.rng.IntN(3))
				}
				if seed%2 == 0 && c.loss > 0 && c.has(abort) && c.has(commit) {
					c.loss = 1
				}
			}
			c.race(set("A", "-"), set("B", "-"), set("C", "-"))
			c.nodes[0] = initial
			c.replicate(1, 0)
			c.replicate(2, 0)
			c.loss, c.down = 0, 2
			if err := c.race(func(*View) (http.Header, error) { return nil, nil })[0]; err != nil || stateOf(c.nodes[0]).Tentative {
				t.Errorf("seed %d: the object stays unreadable: %v", seed, err)
			}
			if r.lost != "" {
				t.Errorf("seed %d: %s was read and then lost", seed, r.lost)
			}
		})
	}
}
