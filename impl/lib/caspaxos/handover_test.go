package caspaxos

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// moving is a partition whose maintainers make handovers.
type moving struct {
	*partition
	removed [6]bool
	absent  absentFor
	meta    [6]string
	frozen  [6]bool // the device responds only to queries
	// before, if not nil, is called before each request and each transfer.
	before func()
}

// absentFor reports the same absence for every device.
type absentFor time.Duration

func (absentFor) Note(int, bool)                         {}
func (a absentFor) Duration(int) time.Duration           { return time.Duration(a) }
func (absentFor) Probe(_ int, responds func() bool) bool { return responds() }

// move returns a partition with the voters 0, 1 and 2, and the given primaries.
func move(t *testing.T, primaries ...int) *moving {
	p := &moving{partition: bootstrapped(t)}
	p.ids, p.ring = primaries, 5
	return p
}

func (p *moving) maintainer(self int) *Maintainer {
	m := p.partition.maintainer(self)
	send := m.Send
	m.Bootstrap, m.Absences = false, p.absent
	m.Address = func(id int) string { return map[bool]string{false: fmt.Sprint("device", id)}[p.removed[id]] }
	m.Meta = func(id int) string { return p.meta[id] }
	m.Send = func(id int, req *Request) (Response, bool) {
		if !p.reaches(self, id) || p.frozen[id] && req.Op != OpQuery {
			return Response{}, false
		}
		return send(id, req)
	}
	return m
}

func (p *moving) reaches(from, to int) bool {
	if p.before != nil {
		p.before()
	}
	return !p.down[from] && !p.down[to]
}

// pass runs the replicator of a device, and reports whether that must keep its data.
func (p *moving) pass(self int) (needed bool) {
	m := p.maintainer(self)
	sync := func(to int, _ bool) error { return map[bool]error{false: io.ErrUnexpectedEOF}[p.reaches(self, to)] }
	if !slices.Contains(p.ids, self) {
		if needed, _ = m.Leave(sync); !needed && !p.down[self] {
			p.wipe(self)
		}
		return needed
	}
	lagging, _ := m.Advance(sync)
	for _, to := range lagging {
		_, _ = m.CatchUp(to, func() error { return sync(to.ID, false) })
	}
	return true
}

func (p *moving) passes(n int) {
	for range n {
		for id := range p.states {
			p.pass(id)
		}
	}
}

// serves reports whether a proxy reaches a quorum. It can change the configuration, but copies no data.
func (p *moving) serves() bool {
	m := p.maintainer(slices.IndexFunc(p.down[:], func(down bool) bool { return !down }))
	_, _ = m.Advance(nil)
	return m.Poll().HasQuorum()
}

func (p *moving) condition() Condition { return p.maintainer(p.ids[0]).Poll().Condition() }

// Each device fails at each request of a move. The partition serves without it, and gets a new replica in its place.
func TestMoveSurvivesOneFailure(t *testing.T) {
	for _, primaries := range [][]int{{0, 1, 3}, {0, 3, 4}} {
		for victim := range 5 {
			for failsAt, reached := 0, true; reached; failsAt++ {
				p, requests := move(t, slices.Clone(primaries)...), 0
				p.before = func() { p.down[victim], requests = p.down[victim] || requests == failsAt, requests+1 }
				for _, id := range []int{0, 3, 1, 2, 0, 1, 2} {
					p.pass(id)
					if before := p.before; p.down[victim] {
						p.before = nil
						require.True(t, p.serves(), "primaries %v, device %d fails at request %d", primaries, victim, failsAt)
						p.before = before
					}
				}
				reached, p.before, p.down[victim], p.removed[victim] = p.down[victim], nil, true, true
				if i := slices.Index(p.ids, victim); i >= 0 {
					p.ids = append(slices.Delete(p.ids, i, i+1), 5)
				}
				p.ring += 3
				p.passes(5)
				require.Equal(t, Complete, p.condition(), "primaries %v, device %d is removed after request %d", primaries, victim, failsAt)
			}
		}
	}
}

func TestIncumbentStays(t *testing.T) {
	p := move(t, 0, 1, 3)
	p.pass(0)
	p.pass(1)
	require.Equal(t, Moving, p.condition(), "the primaries leave the handover to the incumbent")

	p.down[0] = true
	require.True(t, p.pass(2), "a member is down")
	p.down[0] = false
	needed, err := p.maintainer(2).Leave(func(int, bool) error { return io.ErrUnexpectedEOF })
	require.ErrorIs(t, err, io.ErrUnexpectedEOF)
	require.True(t, needed, "the heir lacks data")
	require.Equal(t, [6]int64{1, 1, 1}, p.epochs())

	require.False(t, p.pass(2))
	require.Equal(t, [6]int64{2, 2, 0, 2}, p.epochs())
	require.Equal(t, "2 5 .0.1.3 3 device3", p.states[0].Membership.Config.Summary())

	p.ids, p.ring = []int{0, 1, 2}, 1
	require.True(t, p.pass(3), "the heir's ring is late")
}

// The configuration between two handovers has the version of the ring between them, but other members.
func TestIncumbentWithALateRing(t *testing.T) {
	p := move(t, 0, 3, 4)
	require.False(t, p.pass(1))
	p.ids, p.ring = []int{0, 1, 3}, p.ring-1
	require.True(t, p.pass(2))
}

func TestReplacementWithoutHandover(t *testing.T) {
	for name, prepare := range map[string]func(*moving){
		"removed": func(p *moving) { p.removed[2] = true },
		"wiped":   func(p *moving) { p.wipe(2) },
		"unreadable": func(p *moving) {
			needed, _ := p.maintainer(2).Leave(func(int, bool) error { return errors.Join(ErrUnreadable, io.EOF) })
			require.False(t, needed)
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := move(t, 0, 1, 3)
			prepare(p)
			p.pass(0)
			p.pass(1)
			require.Equal(t, Complete, p.condition())
		})
	}
}

func TestWhenMembersTakeOver(t *testing.T) {
	for name, c := range map[string]struct {
		meta         string
		absent       time.Duration
		down, frozen bool
		takesOver    bool
	}{
		"briefly absent":       {absent: MaxAbsence - 1, down: true},
		"absent":               {absent: MaxAbsence, down: true, takesOver: true},
		"frozen":               {frozen: true},
		"awaited":              {meta: MetaAway, absent: MaxAbsence, down: true},
		"awaited too long":     {meta: MetaAway, absent: MaxAbsenceInRepair, down: true, takesOver: true},
		"given up":             {meta: MetaGivenUp, down: true, takesOver: true},
		"given up, and frozen": {meta: MetaGivenUp, frozen: true, takesOver: true},
		"given up, but back":   {meta: MetaGivenUp},
	} {
		p := move(t, 0, 1, 3)
		p.meta[2], p.absent, p.down[2], p.frozen[2] = c.meta, absentFor(c.absent), c.down, c.frozen
		p.pass(0)
		p.pass(1)
		require.Equal(t, c.takesOver, p.condition() == Complete, name)
		require.Equal(t, c.takesOver, !p.maintainer(0).Poll().DependsOn(2), name)
	}
}

func TestAbsentIncumbentVotesUntilItsHeirHasTheData(t *testing.T) {
	p := move(t, 0, 1, 3)
	p.down[2], p.absent = true, absentFor(MaxAbsence)
	_, err := p.maintainer(0).Advance(func(int, bool) error { return io.ErrUnexpectedEOF })
	require.ErrorIs(t, err, io.ErrUnexpectedEOF)
	p.down[2], p.down[0] = false, true
	require.True(t, p.serves())
}

func TestMembersFinishATakeoverWithoutAPass(t *testing.T) {
	for victim := range 2 {
		p := move(t, 0, 1, 3)
		p.meta[2], p.down[2] = MetaGivenUp, true
		_, err := p.maintainer(0).Advance(func(int, bool) error { return nil })
		require.NoError(t, err)
		for id := range 2 {
			done, err := p.maintainer(id).FinishTakeover(func(int, bool) error { return io.ErrUnexpectedEOF })
			require.ErrorIs(t, err, io.ErrUnexpectedEOF)
			require.False(t, done)
			done, err = p.maintainer(id).FinishTakeover(func(int, bool) error { return nil })
			require.NoError(t, err)
			require.True(t, done)
		}
		p.down[victim] = true
		require.True(t, p.serves(), "device %d fails", victim)
	}
}

// A replicator skips a device that has failed earlier in its pass, but that one may have returned since.
func TestNoTakeoverFromAnIncumbentThatHasReturned(t *testing.T) {
	p := move(t, 0, 1, 3)
	p.meta[2] = MetaGivenUp
	m := p.maintainer(0)
	send := m.Send
	m.Send = func(id int, req *Request) (Response, bool) {
		if id == 2 && !req.Probe {
			return Response{}, false
		}
		return send(id, req)
	}
	_, err := m.Advance(func(int, bool) error { return nil })
	require.NoError(t, err)
	require.Equal(t, [6]int64{1, 1, 1}, p.epochs())
}

// The incumbent returns at each request of a takeover, and another member fails.
func TestIncumbentCompletesATakeover(t *testing.T) {
	for victim := range 2 {
		for returnsAt, reached := 0, true; reached; returnsAt++ {
			p, requests := move(t, 0, 1, 3), 0
			p.meta[2], p.down[2] = MetaGivenUp, true
			p.before = func() {
				if requests++; requests > returnsAt {
					p.down[2], p.down[victim] = false, true
				}
			}
			p.pass(0)
			p.pass(1)
			reached, p.before = p.down[victim], nil
			if !p.serves() {
				require.True(t, p.maintainer(1-victim).Poll().DependsOn(2), "the ring must keep the incumbent")
				p.pass(2)
			}
			require.True(t, p.serves(), "device %d fails at request %d", victim, returnsAt)
		}
	}
}

// A device can retire from a membership that an earlier release has stored without a Handover.
func TestRetireFromMembershipOfAnEarlierRelease(t *testing.T) {
	const stored = `{"seat":{"mark":"c","power":3,"turn":2,"roll":{"epoch":1,"ring":1,"members":[{"id":0,"mark":"a"},{"id":1,"mark":"b"},{"id":2,"mark":"c"}]},"taken":true,"floor":"0000000000.00000"}}`
	state, err := Parse(fmt.Appendf(nil, "%s %s\n", checksum([]byte(stored)), stored), "")
	require.NoError(t, err)
	next := Config{Epoch: 2, Ring: 2, Members: []Member{{0, "a"}, {1, "b"}, {ID: 3}}, Handover: &Handover{Member{2, "c"}, Member{3, "d"}}}
	require.True(t, state.Handle(&Request{Op: OpRetire, Device: 2, Config: &next, By: "new"}, "", State{}, at(0)).Done)
}

// An incumbent that returns late must not catch up a second incarnation of its heir, which lacks the writes of the first.
func TestHandoverIsForOneIncarnation(t *testing.T) {
	r := Config{Epoch: 2, Members: []Member{{0, "a"}, {1, "b"}, {ID: 3}}, Handover: &Handover{Member{2, "c"}, Member{3, "first"}}}
	for incarnation, joins := range map[string]bool{"first": true, "second": false} {
		s, _ := Membership{Incarnation: incarnation}.CatchUp(3, 2, incarnation, r, at(0))
		require.Equal(t, joins, s.Joined, incarnation)
	}
}

func FuzzParseSummary(f *testing.F) {
	for _, text := range []string{"1 0 .0", "2 5 .0.1.3 3 a b", "1 1 .2.1", "1 1 .-1", "1 1 ", "x 1 .0", "1 1 .0 1"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if r := ParseSummary(text); r != nil {
			require.Equal(t, r, ParseSummary(r.Summary()))
			require.True(t, slices.IsSorted(r.IDs()) && r.Members[0].ID >= 0)
		}
	})
}

// replicate is a replicator's work on the voters, with any recent ring.
func (m *model) replicate(yield func(struct{}) bool) {
	ring, self := len(m.rings)-1-m.rng.IntN(min(2, len(m.rings))), m.rng.IntN(modelDevices)
	maintainer := &Maintainer{IDs: m.rings[ring], Ring: int64(ring + 1), Self: self, Address: func(id int) string { return fmt.Sprint(id) }}
	if m.rng.IntN(4) == 0 { // it takes over from any incumbent whose response is lost
		maintainer.Meta = func(int) string { return MetaGivenUp }
	}
	maintainer.Send = func(id int, req *Request) (Response, bool) {
		handle := func(d *device) Response {
			req.Device = id
			a := d.handle(req)
			if req.Op != OpQuery {
				m.logf("%d sends %s to %d: %v", self, req.Op, id, a)
			}
			if req.Op == OpJoin && a.Done && req.Config.Handover != nil && a.Config.Equal(req.Config) && id == self {
				m.counts["taken over"]++
			}
			if a.Joined && a.Config.handsOver(self, Member{id, a.Incarnation}) && req.Op == OpCatchUp {
				m.counts["handed over"]++
			}
			return a
		}
		if id == self {
			return handle(m.devices[id]), true
		}
		return m.call(yield, id, 1, handle)
	}
	sync := func(to int, _ bool) error {
		yield(struct{}{})
		have := m.devices[self].have
		if _, ok := m.call(yield, to, 0, func(d *device) Response { m.store(d, have); return Response{} }); !ok {
			return io.ErrUnexpectedEOF
		}
		return nil
	}
	if m.rng.IntN(8) == 0 {
		_, _ = maintainer.FinishTakeover(sync)
	} else if slices.Contains(maintainer.IDs, self) {
		lagging, _ := maintainer.Advance(sync)
		for _, to := range lagging {
			_, _ = maintainer.CatchUp(to, func() error { return sync(to.ID, false) })
		}
	} else if needed, _ := maintainer.Leave(sync); !needed {
		m.handOff(self)
	}
}

func (m *model) handoverStep() {
	ids := m.rings[len(m.rings)-1]
	switch n := m.rng.IntN(300); {
	case n < 6:
		m.startClient()
	case n < 24:
		m.start(m.replicate)
	case n < 30:
		m.deliverLate()
	case n == 30 && m.healthy():
		for range 1 + m.rng.IntN(2) {
			m.moveReplica(m.rings[len(m.rings)-1], m.rng.IntN(m.n))
		}
	case n == 31:
		m.down = append(slices.Clone(ids), slices.Repeat([]int{-1}, 3*m.n)...)[m.rng.IntN(4*m.n)]
	case n == 32 && m.lost == 0 && len(m.rings) > 1 && m.rng.IntN(4) == 0:
		id := m.rng.IntN(modelDevices)
		m.logf("%d is wiped", id)
		m.devices[id], m.lost = &device{incarnations: m.devices[id].incarnations + 1}, 1
	default:
		m.resumeTask()
	}
}

// Incumbents hand over while clients write, messages are lost or late, and one device is wiped.
func TestHandovers(t *testing.T) {
	counts := map[string]int{}
	for seed := range seeds(*runs) {
		m := newModel(seed)
		m.handovers, m.reliable = true, true
		m.reachQuorum(proceed, 0)
		m.reliable = false
		for range 5000 {
			m.handoverStep()
			m.checkQuorums()
		}
		m.finishTasks()
		m.hasty = true // the voters need not have reached the ring
		if problems := m.check(); len(problems) > 0 {
			t.Fatalf("seed %d: %s\n%s", seed, strings.Join(problems, "\n"), strings.Join(m.log, "\n"))
		}
		m.addCounts(counts)
	}
	requireCovered(t, counts, "handed over", "taken over", "used substitutes")
}

// votersFor returns the devices that a proxy with a ring asks, once it has seen some votes.
func (m *model) votersFor(ring int, v *Votes) []int {
	ids, latest := slices.Clone(m.rings[ring]), v.Latest()
	if !m.handovers || latest == nil {
		return ids
	}
	for primary, member := range latest.Substitutes(ids, func(int) bool { return true }) {
		m.counts["used substitutes"]++
		ids[slices.Index(ids, primary)] = member
	}
	return slices.Sorted(slices.Values(ids))
}
