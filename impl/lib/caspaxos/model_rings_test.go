package caspaxos

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/swift"
)

func proceed(struct{}) bool { return true }

func (m *model) addCounts(sum map[string]int) {
	for event, n := range m.counts {
		sum[event] += n
	}
}

func requireCovered(t *testing.T, counts map[string]int, events ...string) {
	t.Log(counts)
	for _, event := range events {
		require.Positive(t, counts[event], event)
	}
}

// votes returns the current responses of some primaries of a ring.
func (m *model) votes(ring int, ids []int) *Votes {
	v := &Votes{IDs: m.rings[ring], Ring: int64(ring + 1), Responses: map[int]Response{}}
	for _, id := range ids {
		v.Responses[id] = m.response(m.devices[id], true)
	}
	return v
}

// checkOlderRing records a problem if the voters have followed the last ring change, and the previous ring cannot use them.
func (m *model) checkOlderRing() {
	last := len(m.rings) - 1
	if last == 0 || m.problems != nil {
		return
	}
	stayed := slices.DeleteFunc(slices.Clone(m.rings[last]), func(id int) bool { return !slices.Contains(m.rings[last-1], id) })
	v := m.votes(last-1, stayed)
	cfg := v.Latest()
	if !v.HasQuorum() || cfg.Ring <= v.Ring || cfg.nonMembers(v.IDs) == 0 {
		return
	}
	m.counts["checked with an older ring"]++
	if step := v.NextStep(); step.Op != Ready || !step.Config.Equal(cfg) {
		m.problems = append(m.problems, fmt.Sprintf("the previous ring gets the step %v", step))
	}
}

// survey reports whether all devices that a ring knows pass the survey. Like the others, its steps on a device interleave with other requests.
func (m *model) survey(yield func(struct{}) bool, ring int) bool {
	known := slices.Concat(m.rings[:ring+1]...) // a device is added to the ring when it gets a replica
	for _, id := range m.rng.Perm(modelDevices) {
		if !slices.Contains(known, id) || slices.Contains(m.rings[ring], id) {
			continue
		}
		device := func() *device { yield(struct{}{}); return m.devices[id] }
		err := Survey(id, int64(ring+1), func(_ int, req *Request) (Response, bool) {
			a, _ := Surveyed{
				RecordRing: func(v int64) (int64, error) {
					d := device()
					d.newestRing = max(d.newestRing, v)
					return d.newestRing, nil
				},
				HasData: func() (bool, error) { return device().have != 0, nil },
				Vote:    func(req *Request) (Response, error) { return device().handle(req), nil },
			}.Handle(req)
			return a, m.reliable || m.rng.IntN(30) > 0
		})
		if err != nil {
			m.logf("ring %d: %v", ring+1, err)
			m.counts["survey failed"]++
			return false
		}
	}
	m.logf("ring %d: the survey has passed", ring+1)
	if m.done > 0 {
		m.counts["survey passed after a write"]++
	}
	return true
}

// handOff makes a device that is not a primary send its object to all primaries, and remove it with its voter state.
func (m *model) handOff(id int) {
	ids, d := m.rings[len(m.rings)-1], m.devices[id]
	if slices.Contains(ids, id) || d.have == 0 {
		return
	}
	for _, to := range ids {
		m.store(m.devices[to], d.have)
	}
	m.logf("%d hands off %d", id, d.have)
	m.devices[id] = &device{incarnations: d.incarnations, newestRing: int64(len(m.rings))}
}

func (m *model) hastyStep() {
	switch n := m.rng.IntN(200); {
	case n < 16:
		m.startClient()
	case n < 20:
		m.start(m.catchUp)
	case n < 24:
		m.handOff(m.rng.IntN(modelDevices))
	case n < 28:
		m.deliverLate()
	case n == 28:
		for range 1 + m.rng.IntN(8) {
			m.moveReplica(m.rings[len(m.rings)-1], m.rng.IntN(m.n))
		}
	default:
		m.resumeTask()
	}
}

// checkRecovery records a problem if primaries without voters get none once all handoffs are gone.
func (m *model) checkRecovery() {
	last := len(m.rings) - 1
	if m.votes(last, m.rings[last]).Latest() != nil {
		return
	}
	for id := range m.devices {
		m.handOff(id)
	}
	m.reliable = true
	m.counts["checked the recovery"]++
	if _, cfg := m.reachQuorum(proceed, last); cfg == nil {
		m.problems = append(m.problems, "the primaries get no voters")
	}
	m.checkQuorums()
}

// Any number of replicas move at any time, also during a bootstrap, and proxies have any ring that there has been.
func TestModelWithHastyRingChanges(t *testing.T) {
	counts := map[string]int{}
	for seed := range seeds(*runs) {
		m := newModel(seed)
		m.hasty, m.n, m.rings = true, 3, [][]int{{0, 1, 2}}
		for range 1500 {
			m.hastyStep()
			m.checkQuorums()
		}
		m.finishTasks()
		m.checkRecovery()
		if problems := m.check(); len(problems) > 0 {
			t.Fatalf("seed %d: %s\n%s", seed, strings.Join(problems, "\n"), strings.Join(m.log, "\n"))
		}
		m.addCounts(counts)
	}
	requireCovered(t, counts, "survey failed", "survey passed after a write", "checked the recovery", "written with an older ring")
}

// settle is the last step of a client that has sent a ballot to some devices.
func (m *model) settle(yield func(struct{}) bool, ring int, ids []int) {
	v := m.votes(ring, nil)
	for _, id := range ids {
		if a, ok := m.call(yield, id, m.powers[ring], func(d *device) Response { return m.response(d, true) }); ok {
			v.Responses[id] = a
		}
	}
	chosen, to := v.Settlement()
	for _, id := range to {
		m.counts["settled"]++
		m.settled = append(m.settled, m.number(State{Time: chosen}))
		m.call(yield, id, m.powers[ring], func(d *device) (a Response) {
			d.update(func(s *VoterState) {
				a = s.Handle(&Request{Op: OpSettle, Ballot: chosen}, modelName, m.state(d), swift.Timestamp{})
			})
			return a
		})
	}
}

// Clients race without faults. Once the newest write has been copied to all devices, the others decide without any one of them.
func TestModelOfFinishedRaces(t *testing.T) {
	counts := map[string]int{}
	for seed := range seeds(*runs) {
		m := newModel(seed)
		ids := m.rings[0]
		m.reliable = true
		m.reachQuorum(proceed, 0)
		for range 2 + m.rng.IntN(3) {
			m.startClient()
		}
		m.finishTasks()
		newest := slices.MaxFunc(m.devices[:], func(a, b *device) int { return m.state(a).Time.Compare(m.state(b).Time) }).have
		for _, id := range ids {
			m.store(m.devices[id], newest)
		}
		if m.writes[newest].outcome != "written" { // its proxy reads the object after the 503
			m.counts["unfinished"]++
			m.settle(proceed, 0, ids)
		}
		for down := range ids {
			v := m.votes(0, slices.Delete(slices.Clone(ids), down, down+1))
			verdict, _ := v.Evaluate(*v.Latest(), func(State) bool { return false })
			require.Equal(t, Fails, verdict, "seed %d without device %d:\n%s", seed, down, strings.Join(m.log, "\n"))
		}
		require.Empty(t, m.check(), "seed %d", seed)
		m.addCounts(counts)
	}
	requireCovered(t, counts, "settled", "unfinished")
}
