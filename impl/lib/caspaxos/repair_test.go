package caspaxos

import (
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/swift"
)

func (p *partition) condition() Condition { return p.maintainer(0).Poll().Condition() }

// pass runs the maintainer of each primary once.
func (p *partition) pass() {
	for _, id := range p.ids {
		m := p.maintainer(id)
		lagging, _ := m.Advance(nil) // the condition shows the outcome
		for _, to := range lagging {
			_, _ = m.CatchUp(to, func() error { return nil })
		}
	}
}

// beginRepair begins a repair on one device, as a command does that is then killed.
func (p *partition) beginRepair(t *testing.T, id int, req Request) {
	r := RepairConfig(p.ids, p.ring, p.maintainer(0).Poll().newest().Epoch)
	req.Op, req.By, req.Config = OpReset, fmt.Sprint("repaired", r.Epoch), &r
	a, _ := p.maintainer(id).Send(id, &req)
	require.True(t, a.Done)
}

func TestCondition(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(*testing.T, *partition)
		want   Condition
	}{
		"all vote":              {func(*testing.T, *partition) {}, Complete},
		"all wiped":             {func(_ *testing.T, p *partition) { p.wipe(0); p.wipe(1); p.wipe(2) }, Unused},
		"one wiped":             {func(_ *testing.T, p *partition) { p.wipe(0) }, Incomplete},
		"one moved":             {func(_ *testing.T, p *partition) { p.ids, p.ring = []int{0, 1, 3}, 2 }, Incomplete},
		"one wiped, one down":   {func(_ *testing.T, p *partition) { p.wipe(0); p.down[1] = true }, Unreachable},
		"two wiped":             {func(_ *testing.T, p *partition) { p.wipe(0); p.wipe(1) }, NeedsRepair},
		"two moved":             {func(_ *testing.T, p *partition) { p.ids, p.ring = []int{0, 3, 4}, 3 }, NeedsRepair},
		"a fourth replica":      {func(_ *testing.T, p *partition) { p.ids, p.ring = []int{0, 1, 2, 3}, 2 }, NeedsRepair},
		"a lower ring version":  {func(_ *testing.T, p *partition) { p.ids, p.ring = []int{0, 1, 3}, 0 }, NeedsRepair},
		"a repair has begun":    {func(t *testing.T, p *partition) { p.beginRepair(t, 1, Request{}) }, Repairing},
		"a repair's ring ended": {func(t *testing.T, p *partition) { p.beginRepair(t, 1, Request{}); p.ring++ }, NeedsRepair},
	} {
		t.Run(name, func(t *testing.T) {
			p := bootstrapped(t)
			tc.change(t, p)
			require.Equal(t, tc.want, p.condition())
			if p.down[1] = false; tc.want == NeedsRepair {
				p.pass()
				require.Equal(t, NeedsRepair, p.condition())
				p.beginRepair(t, p.ids[2], Request{})
			}
			if p.pass(); tc.want != Unreachable {
				require.Equal(t, Complete, p.condition())
			}
		})
	}
}

func TestResize(t *testing.T) {
	for _, tc := range []struct {
		from, to []int
		ok       bool
	}{
		{[]int{0, 1, 2}, []int{0, 1, 2, 3}, true},
		{[]int{0, 1, 2}, []int{0, 1, 2, 3, 4}, true},
		{[]int{0, 1, 2, 3}, []int{0, 1, 3}, true},
		{[]int{0, 1, 2}, []int{0, 1, 3, 4}, false},       // too few voters for the new majority
		{[]int{0, 1, 2, 3, 4}, []int{0, 1, 2}, false},    // 0 and 1 may lack a write of the others
		{[]int{0, 1, 2}, []int{0, 1, 2, 3, 4, 5}, false}, // too few voters
	} {
		p := newPartition()
		p.ids = tc.from
		p.pass()
		p.ids, p.ring = tc.to, 2
		m := p.maintainer(0)
		step, ok := m.Poll().Resize()
		if require.Equal(t, tc.ok, ok, tc); ok {
			m.take(step.Op, step)
			require.True(t, m.Poll().HasQuorum(), tc)
			p.pass()
			require.Equal(t, Complete, p.condition(), tc)
		}
	}
}

func TestRepairKeepsLossesUnlessTold(t *testing.T) {
	for _, forget := range []bool{false, true} {
		p := bootstrapped(t)
		p.states[0].MarkLost("name", at(5))
		p.beginRepair(t, 0, Request{ForgetLosses: forget, Promises: []Promise{{Name: "other", Ballot: at(7)}}})
		p.pass()
		for _, id := range p.ids {
			require.Equal(t, !forget, p.states[id].Promise("name").HasLoss())
			require.Equal(t, at(7), p.states[id].Promise("other").Ballot)
		}
	}
}

// The primary whose replicator does not run may have the only copy of a write.
func TestRepairWaitsForAllPrimaries(t *testing.T) {
	p := bootstrapped(t)
	p.ids, p.ring = []int{0, 1, 3, 4, 5}, 2
	p.beginRepair(t, 0, Request{})
	for _, id := range []int{0, 3, 4, 5} {
		for _, to := range p.advance(t, id) {
			_, err := p.maintainer(id).CatchUp(to, func() error { return nil })
			require.NoError(t, err)
		}
	}
	require.False(t, p.maintainer(0).Poll().HasQuorum())
	p.pass()
	require.Equal(t, Complete, p.condition())
}

// repairRun is a partition with data, whose actors take turns at each request.
type repairRun struct {
	*partition
	data  [6]map[int]bool
	acked []int
}

// quorums returns the voters of each configuration that has a quorum, on any devices.
func (r *repairRun) quorums() (all [][]int) {
	v := &Votes{IDs: []int{0, 1, 2, 3, 4, 5}, Responses: map[int]Response{}}
	for id, s := range r.states {
		v.Responses[id] = s.Membership.Response(Promise{}, State{}, at(0))
	}
	for id, s := range r.states {
		if ids := v.joined(s.Membership.Config); len(ids) > 0 && ids[0] == id && len(ids) >= swift.Majority(len(s.Membership.Config.Members)) {
			all = append(all, ids)
		}
	}
	return all
}

// write stores a write on a smallest quorum, if there is one, as a proxy with any ring may.
func (r *repairRun) write(rng *rand.Rand) {
	for _, ids := range r.quorums() {
		rng.Shuffle(len(ids), func(i, j int) { ids[i], ids[j] = ids[j], ids[i] })
		for _, id := range ids[:swift.Majority(len(r.states[ids[0]].Membership.Config.Members))] {
			r.data[id][len(r.acked)] = true
		}
		r.acked = append(r.acked, len(r.acked))
	}
}

// check verifies that at most one quorum exists, and that each of its majorities has every write.
func (r *repairRun) check(t *testing.T, seed uint64) {
	all := r.quorums()
	if len(all) > 1 {
		t.Fatalf("seed %d: two quorums: %v", seed, all)
	}
	for _, ids := range all {
		for _, w := range r.acked {
			lacking := slices.DeleteFunc(slices.Clone(ids), func(id int) bool { return r.data[id][w] })
			if len(lacking) >= swift.Majority(len(r.states[ids[0]].Membership.Config.Members)) {
				t.Fatalf("seed %d: the quorum %v lacks write %d", seed, lacking, w)
			}
		}
	}
}

// command takes the steps of "apus repair-voters". The former primaries hand off their data to one primary.
func (r *repairRun) command(rng *rand.Rand, pause func()) {
	epoch := int64(0)
	for id, s := range r.states {
		if c := s.Membership.Config; c != nil {
			epoch = max(epoch, c.Epoch)
		}
		if pause(); !slices.Contains(r.ids, id) {
			r.maintainer(id).Send(id, &Request{Op: OpReset, By: fmt.Sprint(rng.Uint64())})
			maps.Copy(r.data[r.ids[rng.IntN(len(r.ids))]], r.data[id])
		}
	}
	config := RepairConfig(r.ids, r.ring, epoch)
	for _, id := range r.ids[:1+rng.IntN(len(r.ids))] { // it may be killed
		pause()
		r.maintainer(id).Send(id, &Request{Op: OpReset, By: fmt.Sprint(rng.Uint64()), Config: &config})
	}
}

// replicate runs some passes of a primary's replicator, whose requests may be lost.
func (r *repairRun) replicate(rng *rand.Rand, self int, pause func()) {
	m := r.maintainer(self)
	send := m.Send
	m.Send = func(id int, req *Request) (Response, bool) {
		if pause(); rng.IntN(20) == 0 {
			return Response{}, false
		}
		return send(id, req)
	}
	for range 6 {
		lagging, _ := m.Advance(nil) // the partition is stuck at first
		for _, to := range lagging {
			_, _ = m.CatchUp(to, func() error { pause(); maps.Copy(r.data[to.ID], r.data[self]); return nil })
		}
	}
}

// Two commands, the replicators and writes interleave at random, while the old quorum may still be alive.
func TestRepairUnderLoad(t *testing.T) {
	rings := [][]int{{0, 1, 2}, {0, 3, 4}, {0, 1, 3, 4}, {0, 1, 2, 3, 4}}
	for seed := range seeds(1000) {
		r, rng := &repairRun{partition: bootstrapped(t)}, rand.New(rand.NewPCG(seed, 0))
		for id := range r.data {
			r.data[id] = map[int]bool{}
		}
		r.write(rng)
		r.ids, r.ring = rings[seed%4], 2
		var running []func() (struct{}, bool)
		start := func(actor func(pause func())) {
			next, _ := iter.Pull(func(yield func(struct{}) bool) { actor(func() { yield(struct{}{}) }) })
			running = append(running, next)
		}
		for range 1 + rng.IntN(2) {
			start(func(pause func()) { r.command(rng, pause) })
		}
		for _, id := range r.ids {
			start(func(pause func()) { r.replicate(rng, id, pause) })
		}
		for len(running) > 0 {
			i := rng.IntN(len(running))
			if _, more := running[i](); !more {
				running = slices.Delete(running, i, i+1)
			}
			if rng.IntN(10) == 0 {
				r.write(rng)
			}
			r.check(t, seed)
		}
		r.pass()
		r.pass()
		require.Equal(t, Complete, r.condition(), "seed %d", seed)
	}
}
