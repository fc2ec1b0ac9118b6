package message

import (
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"apus/impl/daemon"
)

// Race orders the steps of some clients and of the daemons by priorities, as PCT does for threads (Burckhardt
// et al., 2010). A client proceeds only while none with a higher priority can, and at a few random places
// its priority drops below all others. Most bugs need only one or two such switches, but at the right place.
//
// A client may wait for a rival that is being held, so every hold ends after some time.
type Race struct {
	scheduler *Scheduler
	long      bool
	begun     time.Time
	running   sync.WaitGroup
	daemons   *Client

	together bool    // the requests begin at once, and so have similar timestamps
	stages   []stage // those at which clients may be held
	diskOp   int     // the disk operation of each write that is a place, counted from 1; or 0

	mu      sync.Mutex
	changed sync.Cond // of a priority
	rng     *rand.Rand
	clients []*Client
	lowest  int
}

// How long after the start of a race a hold can last.
const (
	// MaxHold is shorter than the timeouts of proxies and daemons.
	MaxHold = 2 * time.Second
	// LongHold exceeds the time for which a request waits for a rival.
	LongHold = 7 * time.Second
)

// maxDiskHold limits a hold inside a server. It may have a lock, and the container updates that wait for it must not time out.
const maxDiskHold = 300 * time.Millisecond

// stage is how far a request has got.
type stage int

const (
	start stage = iota // of a client's request
	inBody
	betweenFilters
	arrival // at a storage server
	diskOperation
	commit // of an erasure-coded write
	response
)

// place is where a client can be held.
type place struct {
	stage   stage
	request string // equal for all replicas
	writes  bool
	server  daemon.Kind
	machine string
}

func (p place) during(s stage) place {
	p.stage = s
	return p
}

// Client sends requests one after another in a race.
type Client struct {
	race  *Race
	span  int     // about how many of its sub-requests pass between two drops of its priority
	holds []*hold // in order of falling priority; the first applies everywhere
	// visits counts the arrivals at each place. Under a place without its machine is the greatest count.
	visits      map[place]int
	last        place
	begun, done bool
}

// hold is the priority of a client's steps, on one machine or on all.
type hold struct {
	machine  string
	priority int
	until    time.Time
	splits   bool // other replicas have got the request that it holds
	waiting  int
}

// Delays says how long a race has held the sub-requests of a request.
type Delays struct {
	Longest time.Duration
	// Replica is the longest hold of a request that other replicas have received meanwhile.
	Replica time.Duration
	// Rows is the longest hold of a write to all container servers.
	Rows time.Duration
}

// NewRace begins a race. Each has a style of its own, because a mixture of all would seldom be extreme in one.
// long permits holds beyond MaxHold where no timeout of a server applies, so that rivals give up waiting.
func (s *Scheduler) NewRace(rng *rand.Rand, long bool) *Race {
	r := &Race{scheduler: s, long: long, rng: rng, begun: time.Now(), stages: []stage{start, inBody, arrival, commit}}
	r.changed.L = &r.mu
	r.together = rng.IntN(2) == 0
	for _, optional := range []stage{betweenFilters, diskOperation, response} {
		if rng.IntN(4) == 0 {
			r.stages = append(r.stages, optional)
		}
	}
	if slices.Contains(r.stages, diskOperation) { // a row takes a few operations, and a transaction some dozens
		r.diskOp = 1 + rng.IntN([]int{4, 12, 36}[rng.IntN(3)])
	}
	r.daemons = r.newClient(4 << rng.IntN(4))
	r.daemons.done = true // nobody waits for them, unless GoDaemon says that they run
	s.mu.Lock()
	defer s.mu.Unlock()
	s.races = append(s.races, r)
	return r
}

func (r *Race) newClient(steps int) *Client {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := &Client{race: r, visits: map[place]int{}, span: steps << r.rng.IntN(2)}
	if len(r.clients) > 1 { // the first client must be held for the others to overlap it
		c.span *= 2
	}
	c.demoteLocked("", false)
	r.clients = append(r.clients, c)
	return c
}

// Go starts a client, whose priority is lower than that of the earlier ones. steps is about how many sub-requests it makes.
func (r *Race) Go(steps int, run func(*Client)) {
	c := r.newClient(steps)
	offset := time.Duration(len(r.clients)) * 200 * time.Microsecond // so that their timestamps differ
	r.running.Go(func() {
		defer c.setDone(true)
		time.Sleep(offset)
		run(c)
	})
}

// GoDaemon starts a pass of a daemon, which has the highest priority at first. It must precede [Race.Go].
func (r *Race) GoDaemon(pass func()) {
	r.daemons.setDone(false)
	r.running.Go(func() {
		defer r.daemons.setDone(true)
		pass()
	})
}

// Wait waits for the clients, and ends the race.
func (r *Race) Wait() {
	r.running.Wait()
	s := r.scheduler
	s.mu.Lock()
	defer s.mu.Unlock()
	s.races = slices.DeleteFunc(s.races, func(other *Race) bool { return other == r })
}

func (c *Client) setDone(done bool) {
	c.race.mu.Lock()
	defer c.race.mu.Unlock()
	c.done = done
	c.race.changed.Broadcast()
}

// Begin makes a request the client's next one, and waits until it may be sent.
func (c *Client) Begin(r *Request) {
	r.mu.Lock()
	r.client = c
	r.mu.Unlock()
	if c.begun || !c.race.together {
		c.wait(place{stage: start, writes: true}, c.begun)
	}
	c.begun = true
}

// Yield lets other clients run in the middle of the request's body, or of that of its response.
func (r *Request) Yield() { r.yield(place{stage: inBody, writes: true}) }

// Delays returns how long the request has been held so far.
func (r *Request) Delays() Delays {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.delays
}

func (r *Request) racer() *Client {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.client
}

func (r *Request) diskOperation() int {
	if c := r.racer(); c != nil {
		return c.race.diskOp
	}
	return 0
}

func (r *Request) yield(at place) {
	c := r.racer()
	if c == nil || !slices.Contains(c.race.stages, at.stage) {
		return
	}
	begun := time.Now()
	splits := c.wait(at, true)
	held := time.Since(begun)
	if at.stage == inBody { // to the cluster, the client is merely slow
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.delays.Longest = max(r.delays.Longest, held); splits && at.machine != "" {
		r.delays.Replica = max(r.delays.Replica, held)
	}
	if at.server == daemon.ContainerServer && at.writes && !splits {
		r.delays.Rows = max(r.delays.Rows, held)
	}
}

// wait returns when no other client has a higher priority than the client has at a place. It reports whether the hold splits a fan-out.
func (c *Client) wait(at place, maySwitch bool) (splits bool) {
	r := c.race
	r.mu.Lock()
	defer r.mu.Unlock()
	if first := c.advanceLocked(at); maySwitch && c.switchesLocked(at, first) {
		if at.machine != "" && r.rng.IntN(5) == 0 {
			c.demoteLocked(at.machine, true)
		} else {
			c.demoteLocked("", !first)
		}
	}
	h := c.holdLocked(at.machine)
	deadline := r.deadline(h, at.stage)
	if !c.outrankedLocked(h) || !time.Now().Before(deadline) {
		return false
	}
	h.waiting++
	r.changed.Broadcast()
	defer time.AfterFunc(time.Until(deadline), func() { r.mu.Lock(); defer r.mu.Unlock(); r.changed.Broadcast() }).Stop()
	for c.outrankedLocked(h) && time.Now().Before(deadline) {
		r.changed.Wait()
	}
	h.waiting--
	return h.splits
}

// advanceLocked records a place, and reports whether the client has not reached it before through another replica or filter.
func (c *Client) advanceLocked(at place) (first bool) {
	if at.machine == "" {
		first, c.last = at != c.last, at
		return first
	}
	c.visits[at]++
	n := c.visits[at]
	at.machine = ""
	first, c.visits[at] = n > c.visits[at], max(n, c.visits[at])
	return first
}

// switchesLocked draws whether a client's priority drops at a place. What a check has found matters most just before a write.
func (c *Client) switchesLocked(at place, first bool) bool {
	var weight int
	switch {
	case first && (at.stage == diskOperation || at.stage == inBody):
		weight = 16
	case first && at.writes:
		weight = 8
	case first:
		weight = 3
	case at.machine != "":
		weight = 1
	}
	return c.race.rng.IntN(6*c.span) < weight
}

func (c *Client) demoteLocked(machine string, splits bool) {
	r := c.race
	patience := []time.Duration{20 * time.Millisecond, 100 * time.Millisecond, 400 * time.Millisecond, LongHold, LongHold, LongHold}
	r.lowest--
	c.holds = append(c.holds, &hold{machine: machine, priority: r.lowest, splits: splits, until: time.Now().Add(patience[r.rng.IntN(len(patience))])})
	r.changed.Broadcast()
}

// holdLocked returns the hold with the lowest priority that applies on a machine.
func (c *Client) holdLocked(machine string) (found *hold) {
	for _, h := range c.holds {
		if h.machine == "" || h.machine == machine {
			found = h
		}
	}
	return found
}

// outrankedLocked reports whether another client comes before a hold. One that is itself being held has the priority of that hold.
func (c *Client) outrankedLocked(h *hold) bool {
	return slices.ContainsFunc(c.race.clients, func(other *Client) bool {
		lower := func(o *hold) bool { return o.priority < h.priority && (o.machine == "" || o.waiting > 0) }
		return other != c && !other.done && !slices.ContainsFunc(other.holds, lower)
	})
}

// deadline returns when a hold ends at the latest, for a request that reaches a stage now.
func (r *Race) deadline(h *hold, s stage) time.Time {
	limits := []time.Time{h.until, r.begun.Add(MaxHold)}
	if r.long && s <= betweenFilters {
		limits[1] = r.begun.Add(LongHold)
	} else if s == diskOperation {
		limits = append(limits, time.Now().Add(maxDiskHold))
	}
	return slices.MinFunc(limits, time.Time.Compare)
}
