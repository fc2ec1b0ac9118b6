package caspaxos

import (
	"flag"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"apus/impl/swift"
)

// The model runs the protocol for one name in one partition, to which the ring assigns three
// or five of a handful of devices. Messages are lost, duplicated and delayed, devices are
// wiped or lose the object, replication runs at any time, and rings change while proxies still
// use the old ones. Some rings increase the partition power, and each device splits its state
// when it first sees the new one. At the end all replicas converge on the newest write.

const (
	modelDevices = 7
	modelName    = "a5c3f00d000000000000000000000000"
	modelHash    = 0xa5c3f00d // the first bytes of modelName
)

// write is a version of the object. Its number is its ETag.
type write struct {
	at      swift.Timestamp
	base    int // the write that its condition was evaluated on
	exists  bool
	stored  bool   // by some device; after a new first configuration, another write may get the ballot of one that is not
	outcome string // as reported to its client
}

type device struct {
	membership   Membership
	promise      Promise
	have         int // index of the stored write
	incarnations int // number created so far
	newestRing   int64
}

type model struct {
	rng     *rand.Rand
	n       int
	devices [modelDevices]*device
	rings   [][]int // by version - 1
	powers  []int   // of the rings
	splits  int     // of a voter's state
	writes  []write // 0 is the initial, absent object
	fails   [][]int // for each failed condition, the writes it may have failed on
	late    []func()
	tasks   []func() (struct{}, bool)
	log     []string
	clients int
	done    int   // writes acknowledged to clients
	lost    int   // data losses on devices
	down    int   // an unreachable device, or -1
	trap    []int // indexes of primaries: one misses writes, one loses them, one is then down; may be nil
	since   int   // value of done when trap was set

	newest   swift.Timestamp // of the acknowledged writes
	stalled  bool            // replication pauses until the new device is a voter
	problems []string

	hasty     bool           // rings change at any time, proxies have any of them, and bootstraps begin with a survey
	handovers bool           // displaced members are incumbents
	reliable  bool           // no message is lost or delayed
	settled   []int          // writes that devices were told are chosen
	counts    map[string]int // of events that the tests must cover
}

func (m *model) logf(format string, args ...any) { m.log = append(m.log, fmt.Sprintf(format, args...)) }

func newModel(seed uint64) *model {
	m := &model{rng: rand.New(rand.NewPCG(seed, 1)), powers: []int{1}, writes: []write{{stored: true}}, down: -1, counts: map[string]int{}}
	m.n = 3 + 2*m.rng.IntN(2)
	for i := range m.devices {
		m.devices[i] = &device{}
	}
	m.rings = append(m.rings, []int{0, 1, 2, 3, 4}[:m.n])
	return m
}

func (m *model) state(d *device) State {
	w := m.writes[d.have]
	s := State{Time: w.at, Exists: w.exists}
	if w.exists {
		s.ETag = fmt.Sprint(d.have)
	}
	return s
}

// store applies a write to a device, which keeps the newer version.
func (m *model) store(d *device, w int) {
	if m.writes[w].at.After(m.writes[d.have].at) {
		d.have = w
	}
}

// call runs a request on a device. The request may be lost, delayed or duplicated, and the
// response may be lost.
func (m *model) call(yield func(struct{}) bool, id, power int, request func(d *device) Response) (a Response, responded bool) {
	do := func(d *device) Response { m.split(d, power); return request(d) }
	yield(struct{}{})
	if id == m.down {
		return a, false
	}
	if m.reliable {
		return do(m.devices[id]), true
	}
	switch m.rng.IntN(30) {
	case 0:
		return a, false
	case 1:
		do(m.devices[id])
		return a, false
	case 2:
		m.late = append(m.late, func() { do(m.devices[id]) })
	case 3:
		m.late = append(m.late, func() { do(m.devices[id]) })
		return a, false
	}
	return do(m.devices[id]), true
}

// split brings the state of a device up to a partition power, by way of the stored format.
func (m *model) split(d *device, power int) {
	for d.membership.Power < power {
		state := &VoterState{Membership: d.membership, promises: map[string]Promise{}}
		d.promise.Name = modelName
		state.setPromise(d.promise)
		half, err := Parse(state.Half(modelHash>>(31-d.membership.Power)).Marshal(), modelName)
		if err != nil {
			panic(err)
		}
		if d.membership.Joined {
			m.splits++
		}
		d.membership, d.promise = half.Membership, half.Promise(modelName)
	}
}

// update applies a change to the state of a device, as a VoterState.
func (d *device) update(change func(*VoterState)) {
	d.promise.Name = modelName
	state := &VoterState{Membership: d.membership, NewestRing: d.newestRing, promises: map[string]Promise{modelName: d.promise}}
	change(state)
	d.membership, d.promise = state.Membership, state.Promise(modelName)
}

func (d *device) handle(req *Request) (a Response) {
	d.update(func(s *VoterState) { a = s.Handle(req, "", State{}, swift.Timestamp{}) })
	return a
}

func (m *model) response(d *device, done bool) Response {
	a := d.membership.Response(d.promise, m.state(d), swift.Timestamp{})
	a.Done = done
	return a
}

func (d *device) initialize() {
	if d.membership.Incarnation == "" {
		d.incarnations++
		d.handle(&Request{Op: OpInit, By: fmt.Sprint("m", d.incarnations)})
	}
}

func (d *device) join(id int, r Config) (done bool) {
	d.membership, done = d.membership.Join(id, r)
	return done
}

// reachQuorum queries the devices and performs membership steps until a configuration can
// decide.
func (m *model) reachQuorum(yield func(struct{}) bool, ring int) (*Votes, *Config) {
	surveyed, ids := !m.hasty, m.rings[ring]
	for range 8 {
		v := &Votes{IDs: ids, Ring: int64(ring + 1), Responses: map[int]Response{}, Substituted: !slices.Equal(ids, m.rings[ring])}
		for _, id := range v.IDs {
			if a, ok := m.call(yield, id, m.powers[ring], func(d *device) Response { return m.response(d, true) }); ok {
				v.Responses[id] = a
			}
		}
		if ids = m.votersFor(ring, v); !slices.Equal(ids, v.IDs) {
			continue
		}
		next := v.NextStep()
		if next.NeedsSurvey() && m.handovers && !m.reliable { // TestModelWithHastyRingChanges has the survey
			break
		}
		if next.NeedsSurvey() && !surveyed {
			if surveyed = m.survey(yield, ring); !surveyed {
				break
			}
		}
		for _, id := range next.To {
			m.call(yield, id, m.powers[ring], func(d *device) Response {
				switch next.Op {
				case OpInit:
					d.initialize()
				case OpOffer, OpRevert:
					return d.handle(&Request{Op: next.Op, Device: id, Config: &next.Config})
				case OpJoin, Ready:
					return m.response(d, d.join(id, next.Config))
				}
				return m.response(d, true)
			})
		}
		if next.Op == Ready {
			return v, &next.Config
		}
	}
	return nil, nil
}

// client writes on the condition that the object is unchanged since a read from a random
// device.
func (m *model) client(yield func(struct{}) bool, name string) {
	ring := len(m.rings) - 1 - m.rng.IntN(min(2, len(m.rings)))
	if m.hasty && m.rng.IntN(3) == 0 {
		ring = m.rng.IntN(len(m.rings))
	}
	read := m.state(m.devices[m.rings[ring][m.rng.IntN(len(m.rings[ring]))]])
	holds := func(s State) bool { return s.Exists == read.Exists && s.ETag == read.ETag }
	queried, cfg := m.reachQuorum(yield, ring)
	if cfg == nil {
		return
	}
	verdict, newest := queried.Evaluate(*cfg, holds)
	if verdict == Fails {
		m.failed(name, queried, newest)
	}
	if verdict != Holds {
		return
	}
	ballot := swift.NewTimestamp(queried.Seen().Ticks()+1+int64(m.rng.IntN(3)), 0)
	v := &Votes{IDs: queried.IDs, Ring: queried.Ring, Responses: map[int]Response{}}
	acceptors := slices.DeleteFunc(slices.Sorted(maps.Keys(queried.Responses)), func(id int) bool { return !cfg.Has(id) })
	defer m.settle(yield, ring, acceptors)
	for _, id := range acceptors {
		a, ok := m.call(yield, id, m.powers[ring], func(d *device) Response {
			a := m.response(d, false)
			if promise, ok := d.membership.PromiseBallot(d.promise, a.State, swift.Timestamp{}, ballot, name, acceptors); ok {
				d.promise, a.Done = promise, true
			}
			return a
		})
		if ok && a.Done {
			v.Responses[id] = a
		}
	}
	v.DropResigned(queried)
	verdict, newest = v.Evaluate(*cfg, holds)
	if verdict == Fails {
		m.failed(name, v, newest)
	}
	if verdict == Holds {
		m.accept(yield, name, v, cfg, write{at: ballot, base: m.number(newest), exists: m.rng.IntN(4) > 0})
		return
	}
	m.withdraw(yield, name, v, ballot)
}

// withdraw tells the devices that have promised a ballot that nothing is written with it.
func (m *model) withdraw(yield func(struct{}) bool, name string, v *Votes, ballot swift.Timestamp) {
	for _, id := range slices.Sorted(maps.Keys(v.Responses)) {
		m.call(yield, id, m.powers[v.Ring-1], func(d *device) (a Response) {
			if d.promise, a.Done = d.promise.Withdraw(ballot, name); a.Done {
				m.counts["withdrawn"]++
			}
			return a
		})
	}
}

// failed records that a condition failed. If the object is absent, the time of its deletion
// does not matter.
func (m *model) failed(name string, v *Votes, on State) {
	m.logf("%s fails on %v", name, on)
	var writes []int
	for _, id := range v.IDs {
		if a, ok := v.Responses[id]; ok && (a.State == on || !on.Exists && !a.State.Exists) {
			writes = append(writes, m.number(a.State))
		}
	}
	m.fails = append(m.fails, writes)
}

func (m *model) accept(yield func(struct{}) bool, name string, v *Votes, cfg *Config, w write) {
	m.writes = append(m.writes, w)
	number := len(m.writes) - 1
	m.logf("%s writes %d at %v on %d, promised by %v", name, number, w.at.Ticks(), w.base, v.Responses)
	counted, unknown := 0, false
	for _, id := range v.IDs {
		promised, ok := v.Responses[id]
		if !ok {
			continue
		}
		a, responded := m.call(yield, id, m.powers[v.Ring-1], func(d *device) Response {
			done := d.membership.CanAccept(d.promise, m.writes[d.have].at, w.at, name) ||
				d.have == number && d.membership.CanAcceptAgain(d.promise, w.at, name)
			if done {
				d.have, m.writes[number].stored = number, true
			}
			m.logf("%s: %d accepts %d: %v", name, id, number, done)
			return Response{Done: done}
		})
		unknown = unknown || !responded || a.Done
		if responded && a.Done && promised.Joined && promised.Config.Equal(cfg) && !promised.Lost {
			counted++
		}
	}
	switch {
	case counted >= swift.Majority(len(cfg.Members)):
		m.writes[number].outcome = "written"
		if cfg.nonMembers(v.IDs) > 0 {
			m.counts["written with an older ring"]++
		}
		if m.done++; w.at.After(m.newest) {
			m.newest = w.at
		}
	case !unknown:
		m.writes[number].outcome = "conflict"
		defer m.withdraw(yield, name, v, w.at)
	}
	m.logf("%s: %d is %q", name, number, m.writes[number].outcome)
}

func (m *model) number(s State) int {
	return slices.IndexFunc(m.writes, func(w write) bool { return w.at == s.Time && w.stored })
}

// healthy reports whether all devices of the newest ring are voters in one configuration, so
// that the ring may change.
func (m *model) healthy() bool {
	ids := m.rings[len(m.rings)-1]
	for _, id := range ids {
		s := m.devices[id].membership
		if !s.Joined || !s.Config.Equal(m.devices[ids[0]].membership.Config) {
			return false
		}
	}
	return true
}

// repaired reports whether every loss is repaired, so that a healthy cluster can tolerate another.
func (m *model) repaired(ids []int) bool {
	return !slices.ContainsFunc(ids, func(id int) bool { return m.response(m.devices[id], true).Lost })
}

// catchUp makes a random voter send its state to a device that is not a voter.
func (m *model) catchUp(yield func(struct{}) bool) {
	ids, power := m.rings[len(m.rings)-1], m.powers[len(m.rings)-1-m.rng.IntN(min(2, len(m.rings)))]
	from, to := ids[m.rng.IntN(m.n)], ids[m.rng.IntN(m.n)]
	d := m.devices[from]
	m.split(d, power)
	cfg := d.membership.Config
	a, ok := m.call(yield, to, power, func(d *device) Response { d.initialize(); return m.response(d, true) })
	if !ok || !d.membership.Joined || !d.membership.Config.Equal(cfg) || from == to || a.Joined && a.Config.Epoch >= cfg.Epoch {
		return
	}
	maintainer := &Maintainer{Self: from, Send: func(id int, req *Request) (Response, bool) {
		handle := func(d *device) Response {
			if req.Device = id; d.membership.Power > power { // a request without a name is refused after a split
				return Response{}
			}
			a := d.handle(req)
			m.logf("%d sends %s to %d: %v", from, req.Op, id, a.Done)
			return a
		}
		if id == from {
			return handle(m.devices[id]), true
		}
		return m.call(yield, id, power, handle)
	}}
	_, _ = maintainer.CatchUp(Lagging{to, a.Incarnation, *cfg}, func() error {
		yield(struct{}{})
		have := m.devices[from].have
		if _, ok := m.call(yield, to, 0, func(d *device) Response { m.store(d, have); return Response{} }); !ok {
			return io.ErrUnexpectedEOF
		}
		return nil
	})
}

// checkQuorums records a problem if a quorum could vote without knowing an acknowledged write.
func (m *model) checkQuorums() {
	var stale []*Config
	for _, d := range m.devices {
		if !d.membership.Joined || !m.writes[d.have].at.Before(m.newest) || m.response(d, true).Lost {
			continue
		}
		stale = append(stale, d.membership.Config)
		others := slices.DeleteFunc(slices.Clone(stale), func(r *Config) bool { return !r.Equal(d.membership.Config) })
		if len(others) >= swift.Majority(m.n) && m.problems == nil {
			m.problems = []string{fmt.Sprintf("a quorum of %v lacks the write at %d", *d.membership.Config, m.newest.Ticks())}
		}
	}
}

// triggerTrap makes one device lose a write that a second one has missed, while a third is
// down or its replica moves.
func (m *model) triggerTrap(ids []int) {
	id := ids[m.trap[1]]
	if d := m.devices[id]; m.rng.IntN(2) == 0 {
		m.logf("%d is wiped", id)
		m.devices[id] = &device{incarnations: d.incarnations}
	} else {
		m.logf("%d loses %d", id, d.have)
		d.update(func(s *VoterState) { s.MarkLost(modelName, m.writes[d.have].at) })
		if d.have = 0; m.rng.IntN(2) == 0 {
			m.moveReplica(ids, m.trap[2])
			m.stalled = true
		}
	}
	m.lost++
	m.down, m.trap = ids[m.trap[2]], nil
}

// moveReplica assigns a replica to a random device, unless that has one.
func (m *model) moveReplica(ids []int, out int) {
	if in := m.rng.IntN(modelDevices); !slices.Contains(ids, in) {
		next := slices.Clone(ids)
		next[out] = in
		slices.Sort(next)
		m.rings, m.powers = append(m.rings, next), append(m.powers, m.powers[len(m.powers)-1])
		m.logf("ring %d: %v", len(m.rings), next)
	}
}

// maxTasks limits the number of concurrent clients and catch-ups.
const maxTasks = 6

// check converges all replicas and verifies the outcomes that clients were given.
func (m *model) check() (problems []string) {
	problems = m.problems
	for _, do := range m.late {
		do()
	}
	if m.advance(); !m.hasty && (m.bootstrapping() || m.divided()) {
		problems = append(problems, "the primaries cannot agree on a configuration")
	}
	last := 0
	for _, d := range m.devices {
		if m.writes[d.have].at.After(m.writes[last].at) {
			last = d.have
		}
	}
	happened := map[int]bool{0: true}
	for w := last; w != 0; w = m.writes[w].base {
		happened[w] = true
	}
	for i, w := range m.writes {
		switch {
		case w.outcome == "written" && !happened[i]:
			problems = append(problems, fmt.Sprintf("%d was written and is lost", i))
		case w.outcome == "conflict" && happened[i]:
			problems = append(problems, fmt.Sprintf("%d was rejected but took effect", i))
		}
	}
	for _, w := range m.settled {
		if !happened[w] {
			problems = append(problems, fmt.Sprintf("%d was settled and is lost", w))
		}
	}
	for _, writes := range m.fails {
		if !slices.ContainsFunc(writes, func(w int) bool { return happened[w] }) {
			problems = append(problems, fmt.Sprintf("a condition failed on %d, which never took effect", writes))
		}
	}
	return problems
}

func TestModel(t *testing.T) {
	written, fails, lost, rings, splits, divided := 0, 0, 0, 0, 0, 0
	counts := map[string]int{}
	for seed := range seeds(*runs) {
		m, wasDivided := newModel(seed), false
		for range 1500 {
			m.step()
			wasDivided = wasDivided || m.divided()
			m.checkQuorums()
			m.checkOlderRing()
		}
		if wasDivided {
			divided++
		}
		m.finishTasks()
		m.addCounts(counts)
		if problems := m.check(); len(problems) > 0 {
			t.Fatalf("seed %d: %s\n%s", seed, strings.Join(problems, "\n"), strings.Join(m.log, "\n"))
		}
		for _, w := range m.writes {
			if w.outcome == "written" {
				written++
			}
		}
		fails, lost, rings, splits = fails+len(m.fails), lost+m.lost, rings+len(m.rings)-m.powers[len(m.powers)-1], splits+m.splits
	}
	t.Logf("%d written, %d conditions failed, %d data losses, %d ring changes, %d splits, %d divided epochs", written, fails, lost, rings, splits, divided)
	if written == 0 || fails == 0 || lost == 0 || rings == 0 || splits == 0 || divided == 0 {
		t.Error("the model did not cover every kind of event")
	}
	requireCovered(t, counts, "written with an older ring", "checked with an older ring", "settled", "withdrawn")
}

var runs = flag.Int("runs", 500, "number of seeds to run the model with")

// seeds returns how many of n seeds to run: a fifth under -short.
func seeds(n int) uint64 {
	if testing.Short() {
		n /= 5
	}
	return uint64(n)
}
