package metaupdate

import (
	"cmp"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"

	"apus/impl/lib/caspaxos"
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

// replicate copies newer metadata.
func (c *cluster) replicate(from, to int) {
	if timestamp(c.nodes[from]).After(timestamp(c.nodes[to])) {
		c.nodes[to] = c.nodes[from]
	}
}

// catchUp applies an object server's rule for a new voter.
func (c *cluster) catchUp(from, to int) {
	c.replicate(from, to)
	for _, pair := range [][2]http.Header{{c.nodes[from], c.nodes[to]}, {c.nodes[to], c.nodes[from]}} {
		if s := stateOf(pair[0]); s.Commit && IsAbort(pair[1].Get(PhaseHeader), s.Meta) {
			next, write := Adopt(s.Meta)
			c.nodes[to] = pair[0].Clone()
			c.nodes[to].Set(swift.BackendTimestamp, next.Internal())
			c.nodes[to].Set(PhaseHeader, write)
		}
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
		votes, r.fetched[h.Get(PhaseHeader)] = append(votes, quorum.Vote{State: stateOf(h), Config: quorum.Config(strconv.Itoa(len(nodes)))}), h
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
			n := 3 + 2*int(seed/3%2)
			c, r := newCluster(seed, n), &readers{fetched: map[string]http.Header{}, seen: map[string]bool{}}
			initial := c.nodes[0]
			c.abortSent, c.loss, c.served = make(chan struct{}), 0.15, func() {
				if r.read(c.nodes); c.rng.IntN(30) == 0 {
					c.replicate(c.rng.IntN(n), c.rng.IntN(n))
				}
				claimed := slices.ContainsFunc(c.nodes, func(h http.Header) bool { return strings.HasSuffix(writeOf(h), tentative) })
				if c.loss > 0 && c.has(abort) && c.has(commit) && []bool{false, true, claimed}[seed%3] {
					c.loss = 1
				}
			}
			c.race(set("A", "-"), set("B", "-"), set("C", "-"))
			if seed%3 == 2 { // the commits arrive first, and the newest node takes no part
				slices.SortFunc(c.nodes, func(a, b http.Header) int {
					return cmp.Or(timestamp(a).Compare(timestamp(b)), cmp.Compare(phaseOf(writeOf(b)), phaseOf(writeOf(a))))
				})
				c.nodes[0], c.nodes[n/2] = c.nodes[n/2], c.nodes[0]
			}
			c.nodes[0] = initial
			for from := range swift.Majority(n) {
				c.catchUp(1+from, 0)
			}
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

func TestRestores(t *testing.T) {
	at, phases := swift.NewTimestamp(100, 0), []string{"unreadable", claim, commit, abort}
	for _, lost := range phases {
		for _, got := range phases[1:] {
			for tick, want := range map[int64]bool{99: false, 100: got == lost || got == claim, 101: true} {
				now := swift.NewTimestamp(tick, 0)
				if Restores(newWrite(got, now), now, LossRecord(newWrite(lost, at), at)) != want {
					t.Errorf("%s at %d after the loss of %s at 100: want %t", got, tick, lost, want)
				}
			}
		}
	}
}

func TestNeitherRestoresTheLossOfBoth(t *testing.T) {
	at := swift.NewTimestamp(100, 0)
	for _, phases := range [][]string{{commit, abort}, {abort, commit}} {
		own, inherited := caspaxos.NewVoterState(), caspaxos.Promise{}
		for _, phase := range phases {
			record := LossRecord(newWrite(phase, at), at)
			own.MarkLostMetadata("n", record)
			inherited = inherited.Merge(caspaxos.Promise{LostMetadata: record})
		}
		if own.Promise("n").LostMetadata != at || inherited.LostMetadata != at {
			t.Errorf("%v: %+v, %+v", phases, own.Promise("n"), inherited)
		}
	}
}
