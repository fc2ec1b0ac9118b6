package fanout

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"apus/impl/host"
	"apus/impl/perturb"
	"apus/impl/ring"
)

// Sorting is the order in which a read tries the primaries.
type Sorting int

// Sorting methods. Ties go to the node with the fewest in-flight requests from this proxy, and
// are otherwise broken at random.
const (
	Shuffle    Sorting = iota
	ByTiming           // lowest recent response time first
	ByAffinity         // by ReadAffinity
	Nearest            // the proxy's machine, then its zone, then its region
)

// Preferences determine the node order for the requests of a storage policy. The zero value
// shuffles the nodes and tries them sequentially.
type Preferences struct {
	Sorting       Sorting
	ReadAffinity  Affinity
	WriteAffinity Locality // empty: none
	// WriteNodes returns how many local nodes a write tries first, given the number of
	// replicas. If nil, it is twice that number.
	WriteNodes func(replicas int) int
	// HandoffDeletes is the number of local handoffs that also receive a DELETE. If negative,
	// it is the number of remote primaries.
	HandoffDeletes int
	// MissingPrimaries is the number of primaries whose 404 without a timestamp a read
	// ignores, because a rebalance may have just assigned them. Negative means none, zero the
	// default of one.
	MissingPrimaries int
	// Concurrent reads also query the next node after ConcurrencyTimeout without a response,
	// and use the first good response.
	Concurrent         bool
	ConcurrencyTimeout time.Duration
	// ExtraFragments is the number of requests beyond the minimum that a concurrent EC read
	// starts with.
	ExtraFragments int
}

// Missing returns the effective value of MissingPrimaries.
func (p *Preferences) Missing() int {
	switch {
	case p == nil || p.MissingPrimaries == 0:
		return 1
	case p.MissingPrimaries < 0:
		return 0
	}
	return p.MissingPrimaries
}

// sort puts the primaries in the order in which to try them.
func (n *Nodes) sort(primaries []*Node) {
	rand.Shuffle(len(primaries), func(i, j int) { primaries[i], primaries[j] = primaries[j], primaries[i] })
	p := n.opts.Preferences
	if p != nil && p.Sorting == Nearest {
		sortByLoad(primaries, perturb.Choose(perturb.DistanceIgnored, n.f.locator.locate(n.ring), nil))
		return
	}
	sortByLoad(primaries, nil)
	switch {
	case p == nil || p.Sorting == Shuffle:
	case p.Sorting == ByTiming:
		n.f.timings.sort(primaries)
	default:
		slices.SortStableFunc(primaries, func(a, b *Node) int {
			return cmp.Compare(p.ReadAffinity.rank(a.Device), p.ReadAffinity.rank(b.Device))
		})
	}
}

// localFirst returns the local nodes that a write tries first, up to WriteNodes: primaries,
// then handoffs.
func (p *Preferences) localFirst(primaries []*ring.Device, handoffs func(yield func(*ring.Device) bool)) []*ring.Device {
	want := 2 * len(primaries)
	if p.WriteNodes != nil {
		want = p.WriteNodes(len(primaries))
	}
	var out []*ring.Device
	take := func(d *ring.Device) bool {
		if len(out) < want && p.WriteAffinity.contains(d) {
			out = append(out, d)
		}
		return len(out) < want
	}
	for _, d := range primaries {
		take(d)
	}
	if len(out) < want {
		handoffs(take)
	}
	return out
}

// deleteHandoffs returns the number of local handoffs that a DELETE goes to in addition to the
// primaries.
func (p *Preferences) deleteHandoffs(primaries []*ring.Device) int {
	if p == nil || len(p.WriteAffinity) == 0 {
		return 0
	}
	if p.HandoffDeletes >= 0 {
		return p.HandoffDeletes
	}
	far := 0
	for _, d := range primaries {
		if !p.WriteAffinity.contains(d) {
			far++
		}
	}
	return far
}

// timings holds the recent response time of each host.
type timings struct {
	expiry time.Duration
	mu     sync.Mutex
	byIP   map[string]timing
}

type timing struct {
	took time.Duration
	at   host.Stopwatch
}

// record stores a node's response time. Timings are kept per IP address, because they depend
// on the network and the machine rather than on one disk.
func (t *timings) record(n *Node, took time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byIP == nil {
		t.byIP = map[string]timing{}
	}
	t.byIP[n.IP] = timing{took.Round(time.Millisecond), host.StartStopwatch()}
}

// sort puts fast nodes first. Nodes without a timing come before all others, so that they get
// measured.
func (t *timings) sort(nodes []*Node) {
	t.mu.Lock()
	defer t.mu.Unlock()
	took := func(n *Node) time.Duration {
		if v, ok := t.byIP[n.IP]; ok && v.at.Elapsed() < t.expiry {
			return v.took
		}
		return -1
	}
	slices.SortStableFunc(nodes, func(a, b *Node) int { return cmp.Compare(took(a), took(b)) })
}
