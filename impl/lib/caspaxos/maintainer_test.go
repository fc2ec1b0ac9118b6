package caspaxos

import (
	"errors"
	"iter"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// partition holds the devices of one partition. The ring starts with devices 0, 1 and 2.
type partition struct {
	states [6]*VoterState
	down   [6]bool
	ids    []int
	ring   int64
}

func newPartition() *partition {
	p := &partition{ids: []int{0, 1, 2}, ring: 1}
	for id := range p.states {
		p.wipe(id)
	}
	return p
}

func bootstrapped(t *testing.T) *partition {
	p := newPartition()
	require.Empty(t, p.advance(t, 0))
	return p
}

func (p *partition) wipe(id int) { p.states[id] = NewVoterState() }

func (p *partition) maintainer(self int) *Maintainer {
	return &Maintainer{IDs: p.ids, Ring: p.ring, Self: self, Bootstrap: true, Send: func(id int, req *Request) (Response, bool) {
		if p.down[id] {
			return Response{}, false
		}
		req.Device = id
		return p.states[id].Handle(req, "", State{}, at(0)), true
	}}
}

func (p *partition) advance(t *testing.T, self int) []Lagging {
	t.Helper()
	lagging, err := p.maintainer(self).Advance(nil)
	require.NoError(t, err)
	return lagging
}

// catchUp makes self catch up the only lagging device, which must be to.
func (p *partition) catchUp(t *testing.T, self, to int, sync func() error) (bool, error) {
	t.Helper()
	lagging := p.advance(t, self)
	require.Len(t, lagging, 1)
	require.Equal(t, to, lagging[0].ID)
	return p.maintainer(self).CatchUp(lagging[0], sync)
}

// epochs returns the epoch that each device has joined, or 0.
func (p *partition) epochs() (epochs [6]int64) {
	for id, s := range p.states {
		if s.Membership.Joined {
			epochs[id] = s.Membership.Config.Epoch
		}
	}
	return epochs
}

// Another maintainer creates the configuration between two queries of one poll.
func TestMaintainerRacesWithBootstrap(t *testing.T) {
	p := newPartition()
	m := p.maintainer(0)
	send := m.Send
	m.Send = func(id int, req *Request) (Response, bool) {
		if id == 2 {
			p.advance(t, 1)
		}
		return send(id, req)
	}
	lagging, err := m.Advance(nil)
	require.NoError(t, err)
	require.Empty(t, lagging)
}

// Maintainers with different rings create the first configuration at the same time, in random interleavings.
func TestBootstrapDuringRingChange(t *testing.T) {
	for seed := range seeds(3000) {
		p, rng := newPartition(), rand.New(rand.NewPCG(seed, 0))
		var running []func() (struct{}, bool)
		for i, ids := range [][]int{{0, 1, 2}, {0, 1, 3}} {
			p.ids, p.ring = ids, int64(i+1)
			m := p.maintainer(i)
			next, _ := iter.Pull(func(pause func(struct{}) bool) {
				send := m.Send
				m.Send = func(id int, req *Request) (Response, bool) { pause(struct{}{}); return send(id, req) }
				_, _ = m.Advance(nil) // only the outcome of later passes matters
			})
			running = append(running, next)
		}
		for len(running) > 0 {
			i := rng.IntN(len(running))
			if _, more := running[i](); !more {
				running = slices.Delete(running, i, i+1)
			}
		}
		p.advance(t, 0)
		a, b := p.states[0].Membership, p.states[1].Membership
		require.True(t, a.Joined && b.Joined && a.Config.Equal(b.Config) && a.Config.nonMembers(p.ids) == 0, "seed %d: %+v, %+v", seed, a, b)
	}
}

// The device that made an offer void is wiped, and the newer ring's devices agree before the revert arrives.
func TestLateRevertIsRefused(t *testing.T) {
	older := Config{Epoch: 1, Ring: 1, Members: []Member{{0, "a"}, {1, "b"}, {2, "c"}}}
	s, _ := Membership{Incarnation: "b"}.Offer(1, older)
	uncounted := Membership{Incarnation: "b", Config: &older} // from an earlier release
	for _, step := range []struct {
		incarnation string
		reverts     bool
	}{{"a", true}, {"wiped", false}, {"a", false}} {
		s, _ = s.Offer(1, Config{Epoch: 1, Ring: 2, Members: []Member{{0, step.incarnation}, {1, "b"}, {3, "d"}}})
		_, ok := s.Revert(1, older)
		require.Equal(t, step.reverts, ok, step)
		uncounted, _ = uncounted.Offer(1, *s.Config)
		_, ok = uncounted.Revert(1, older)
		require.False(t, ok)
	}
}

func TestMaintainerBootstraps(t *testing.T) {
	p := newPartition()
	passive := p.maintainer(0)
	passive.Bootstrap = false
	_, err := passive.Advance(nil)
	require.NoError(t, err)
	require.False(t, p.states[0].Exists(), "without Bootstrap an unused partition gets no state")

	p.down[2] = true
	require.Empty(t, p.advance(t, 0))
	require.Zero(t, p.epochs(), "the device that is down may be a voter")

	p.down[2] = false
	require.Empty(t, p.advance(t, 0))
	require.Equal(t, [6]int64{1, 1, 1}, p.epochs())
	before := p.states[0].Membership
	require.Empty(t, p.advance(t, 1))
	require.Equal(t, before, p.states[0].Membership, "a further pass changes nothing")
}

func TestMaintainerCatchesUpNewDevice(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*partition)
		device int
		want   [6]int64
	}{
		"wiped":    {func(p *partition) { p.wipe(2) }, 2, [6]int64{2, 2, 2}},
		"replaced": {func(p *partition) { p.ids, p.ring = []int{0, 1, 3}, 2 }, 3, [6]int64{3, 3, 1, 3}},
	} {
		t.Run(name, func(t *testing.T) {
			p, syncs := bootstrapped(t), 0
			require.True(t, p.states[1].Handle(&Request{Op: OpPromise, Ballot: at(9), By: "p"}, "n", State{}, at(0)).Done)
			c.change(p)
			require.Empty(t, p.advance(t, c.device), "only a voter catches up others")
			for i, self := range []int{0, 0, 1} {
				generation := p.states[self].Membership.Generation
				joined, err := p.catchUp(t, self, c.device, func() error {
					require.Greater(t, p.states[self].Membership.Generation, generation, "promises are fenced before data is sent")
					syncs++
					return nil
				})
				require.NoError(t, err)
				require.Equal(t, i == 2, joined, "it joins once a quorum has sent its data")
			}
			require.Equal(t, 3, syncs)
			require.Equal(t, at(9), p.states[c.device].Promise("n").Ballot)
			require.Empty(t, p.advance(t, 0))
			require.Equal(t, c.want, p.epochs(), "the next configuration lists the new incarnation")
		})
	}
}

func TestInterruptedCatchUpDoesNotCount(t *testing.T) {
	errSync := errors.New("sync failed")
	reset := func(p *partition, id int) {
		p.wipe(id)
		p.states[id].Handle(&Request{Op: OpInit, By: "new"}, "", State{}, at(0))
	}
	for name, c := range map[string]struct {
		duringSync func(*partition)
		err        error
	}{
		"the sync fails":         {func(*partition) {}, errSync},
		"the sender loses data":  {func(p *partition) { p.wipe(1) }, nil},
		"the sender starts over": {func(p *partition) { reset(p, 1) }, nil},
		"the sender quarantines": {func(p *partition) { p.states[1].MarkLost("n", at(5)) }, nil},
		"the sender is down":     {func(p *partition) { p.down[1] = true }, nil},
		"the receiver is wiped":  {func(p *partition) { reset(p, 2) }, nil},
		"the receiver is down":   {func(p *partition) { p.down[2] = true }, nil},
	} {
		t.Run(name, func(t *testing.T) {
			p := bootstrapped(t)
			p.wipe(2)
			_, err := p.catchUp(t, 0, 2, func() error { return nil })
			require.NoError(t, err)
			joined, err := p.catchUp(t, 1, 2, func() error { c.duringSync(p); return c.err })
			require.Equal(t, c.err, err)
			require.False(t, joined)
			require.False(t, p.states[2].Membership.Joined)
			require.NotContains(t, p.states[2].Membership.CaughtUpBy, 1)
		})
	}
}

func TestObsoleteCatchUpSendsNoData(t *testing.T) {
	for name, change := range map[string]func(*partition){
		"the receiver is down":      func(p *partition) { p.down[2] = true },
		"the sender is wiped":       func(p *partition) { p.wipe(0) },
		"the configuration changes": func(p *partition) { p.ids, p.ring = []int{0, 1, 3}, 2; p.advance(t, 1) },
	} {
		p := bootstrapped(t)
		p.wipe(2)
		m, lagging := p.maintainer(0), p.advance(t, 0)
		change(p)
		joined, err := m.CatchUp(lagging[0], func() error { return errors.New("sync was called") })
		require.NoError(t, err, name)
		require.False(t, joined, name)
	}
}

func TestMaintainerReportsLostQuorum(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*partition)
		want   error
	}{
		"two wiped":           {func(p *partition) { p.wipe(1); p.wipe(2) }, ErrStuck},
		"two replaced":        {func(p *partition) { p.ids, p.ring = []int{0, 3, 4}, 2 }, ErrStuck},
		"one more replica":    {func(p *partition) { p.ids, p.ring = []int{0, 1, 2, 3}, 2 }, ErrStuck},
		"one wiped, one down": {func(p *partition) { p.wipe(1); p.down[2] = true }, nil},
		"an outdated ring":    {func(p *partition) { p.ids, p.ring = []int{0, 1, 3}, 0 }, nil},
	} {
		p := bootstrapped(t)
		c.change(p)
		before := p.epochs()
		lagging, err := p.maintainer(0).Advance(nil)
		require.Equal(t, c.want, err, name)
		require.Empty(t, lagging, name)
		require.Equal(t, before, p.epochs(), name)
	}
}

func TestCatchUpPassesOnLosses(t *testing.T) {
	p := bootstrapped(t)
	for self, lost := range []int64{5, 3} {
		p.states[self].MarkLost("n", at(lost))
		p.states[self].MarkLostMetadata("n", at(lost+1))
	}
	p.wipe(2)
	for self := range 2 {
		_, err := p.catchUp(t, self, 2, func() error { return nil })
		require.NoError(t, err)
	}
	require.Equal(t, at(6), p.states[2].Promise("n").LostMetadata)
	for has, want := range map[int64]bool{0: true, 4: true, 5: false} {
		a := p.states[2].Handle(&Request{Op: OpQuery}, "n", State{Time: at(has)}, at(has))
		require.True(t, a.Joined)
		require.Equal(t, want, a.Lost, "with version %d", has)
	}
}

func TestBootstrapResumesAfterDiskReplacement(t *testing.T) {
	p := newPartition()
	m := p.maintainer(0)
	send := m.Send
	m.Send = func(id int, req *Request) (Response, bool) {
		p.down[2] = p.down[2] || req.Op == OpOffer
		return send(id, req)
	}
	_, err := m.Advance(nil)
	require.NoError(t, err)
	require.NotNil(t, p.states[0].Membership.Config)
	p.wipe(2)
	p.down[2] = false
	require.Empty(t, p.advance(t, 0))
	require.Equal(t, [6]int64{1, 1, 1}, p.epochs())
}

// Two disks of six are replaced. One maintainer has seen one of them caught up, and another has seen the other.
func TestCompetingConfigurations(t *testing.T) {
	start := func() (p *partition, steps [2]Step) {
		p = newPartition()
		p.ids = []int{0, 1, 2, 3, 4, 5}
		p.advance(t, 2)
		for id := range 2 {
			p.states[id].Membership.Incarnation += "new"
		}
		for id := range 2 {
			p.down[1-id] = true
			steps[id] = p.maintainer(2).Poll().NextStep()
			p.down[1-id] = false
		}
		return p, steps
	}
	converges := func(p *partition) {
		for _, self := range []int{2, 3, 4, 5, 2} {
			for _, lagging := range p.advance(t, self) { // the winner may not list a new incarnation
				_, err := p.maintainer(self).CatchUp(lagging, func() error { return nil })
				require.NoError(t, err)
			}
		}
		next := p.maintainer(2).Poll().NextStep()
		require.Equal(t, Ready, next.Op)
		require.Len(t, p.maintainer(2).Poll().joined(&next.Config), 6)
	}
	for overtaken := range 5 {
		p, steps := start()
		m, sent := p.maintainer(2), 0
		send := m.Send
		m.Send = func(id int, req *Request) (Response, bool) {
			if sent++; sent == overtaken+1 {
				p.maintainer(3).take(OpJoin, steps[1])
			}
			return send(id, req)
		}
		m.take(OpJoin, steps[0])
		votes := p.maintainer(2).Poll()
		require.Zero(t, min(len(votes.joined(&steps[0].Config)), len(votes.joined(&steps[1].Config))), "overtaken after %d requests", overtaken)
		converges(p)
	}
	for _, first := range [][]int{{0, 2, 3}, {0}} { // lost requests can still split the epoch
		p, steps := start()
		p.maintainer(2).take(OpJoin, Step{OpJoin, steps[0].Config, first})
		for _, id := range steps[1].To {
			p.maintainer(2).take(OpJoin, Step{OpJoin, steps[1].Config, []int{id}})
		}
		converges(p)
	}
}

// A proposer that has learned the state from its promise cannot bypass that state. If the new voter doubted
// it, reads would need every device until the next write.
func TestCatchUpPassesOnDoubtButCausesNone(t *testing.T) {
	type promise struct{ reported, ballot int64 }
	for name, c := range map[string]struct {
		promises [2][]promise // of the two other voters, which now have the state 5
		floor    int64        // of the first
		doubt    bool
	}{
		"one has forgotten its promise":      {promises: [2][]promise{nil, {{5, 8}}}, floor: 7, doubt: true},
		"one has forgotten only older ones":  {promises: [2][]promise{nil, {{5, 8}}}, floor: 4},
		"both have reported the state":       {promises: [2][]promise{{{3, 5}, {5, 8}}, {{3, 5}, {5, 8}}}},
		"to different proposers":             {promises: [2][]promise{{{5, 8}}, {{5, 7}}}},
		"one has missed the second proposer": {promises: [2][]promise{{{3, 5}}, {{5, 8}}}},
		"one has reported an older state":    {promises: [2][]promise{{{3, 8}}, {{5, 8}}}, doubt: true},
		"with a lower ballot":                {promises: [2][]promise{{{3, 7}}, {{5, 8}}}, doubt: true},
		"with a higher ballot":               {promises: [2][]promise{{{3, 9}}, {{5, 8}}}, doubt: true},
		"before its last promise":            {promises: [2][]promise{{{3, 7}, {5, 8}}, {{5, 8}}}, doubt: true},
	} {
		for _, order := range [][]int{{0, 1}, {1, 0}} {
			p := bootstrapped(t)
			for id, promises := range c.promises {
				for _, v := range promises {
					req := &Request{Op: OpPromise, Ballot: at(v.ballot), By: "proposer"}
					require.True(t, p.states[id].Handle(req, "n", State{Time: at(v.reported)}, at(v.reported)).Done, name)
				}
			}
			p.states[0].Membership.Floor = at(c.floor)
			p.wipe(2)
			for _, self := range order {
				_, err := p.catchUp(t, self, 2, func() error { return nil })
				require.NoError(t, err, name)
			}
			a := p.states[2].Handle(&Request{Op: OpQuery}, "n", State{Time: at(5)}, at(5))
			require.True(t, a.Joined, name)
			require.Equal(t, c.doubt, a.Doubt, "%s, caught up by %v", name, order)
			require.True(t, p.states[2].Promise("n").InDoubt(at(6)), "%s: no proposer knows a later state", name)
			require.False(t, p.states[2].Membership.CanAccept(p.states[2].Promise("n"), at(5), at(8), "proposer"), name)
		}
	}
}
