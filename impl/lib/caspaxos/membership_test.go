package caspaxos

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// newConfig returns a configuration of devices 0, 1, 2 and so on with the given incarnations.
func newConfig(epoch, ring int64, incarnations ...string) Config {
	r := Config{Epoch: epoch, Ring: ring}
	for id, incarnation := range incarnations {
		r.Members = append(r.Members, Member{id, incarnation})
	}
	return r
}

func TestBootstrap(t *testing.T) {
	s := Membership{Incarnation: "a"}
	old, newer := newConfig(1, 1, "a", "b", "c"), newConfig(1, 2, "a", "b", "d")
	_, ok := s.Join(0, old)
	require.False(t, ok, "it was not offered")
	_, ok = s.Offer(0, newConfig(1, 1, "x", "b", "c"))
	require.False(t, ok, "it lists another incarnation")
	s, ok = s.Offer(0, old)
	require.True(t, ok)
	s, ok = s.Offer(0, newer)
	require.True(t, ok)
	_, ok = s.Offer(0, old)
	require.False(t, ok, "an older ring does not win over a newer one")
	_, ok = s.Offer(0, Config{Epoch: 1, Ring: 2, Members: []Member{{0, "a"}, {1, "b"}, {3, "d"}}})
	require.False(t, ok, "nor does one with the same version and other devices")
	_, ok = s.Join(0, old)
	require.False(t, ok, "it has been offered another one since")
	s, ok = s.Join(0, newer)
	require.True(t, ok)
	_, ok = s.Offer(0, newConfig(1, 9, "a", "b", "c"))
	require.False(t, ok, "it is already a voter")
}

func TestEpochNeverDecreases(t *testing.T) {
	first, second := newConfig(1, 1, "a", "b", "c"), newConfig(2, 2, "a", "b", "")
	s := Membership{Incarnation: "a"}.joined(first)
	s, ok := s.Join(0, second)
	require.True(t, ok)
	_, ok = s.Join(0, first)
	require.False(t, ok)
	_, ok = s.Join(0, newConfig(2, 3, "a", "", "c"))
	require.False(t, ok, "one configuration per epoch")
	_, ok = s.Join(0, newConfig(3, 3, "", "b", "c"))
	require.False(t, ok, "it has missed an epoch and must be caught up")
}

func TestCatchUp(t *testing.T) {
	r := newConfig(4, 1, "a", "b", "old")
	s := Membership{Incarnation: "new"}
	_, ok := s.Join(2, r)
	require.False(t, ok, "a wiped device cannot join without catch-up")
	_, ok = s.CatchUp(2, 0, "old", r, at(5))
	require.False(t, ok, "the catch-up was for the previous incarnation")
	s, _ = s.CatchUp(2, 0, "new", r, at(5))
	s, _ = s.CatchUp(2, 0, "new", r, at(5))
	require.False(t, s.Joined, "repeated catch-ups by one member are not a quorum")
	s, _ = s.CatchUp(2, 1, "new", r, at(7))
	require.True(t, s.Joined)
	_, ok = s.PromiseBallot(Promise{}, State{}, at(0), at(7), "p", nil)
	require.False(t, ok, "the members that caught it up had promised this ballot")
	_, ok = s.PromiseBallot(Promise{}, State{}, at(0), at(8), "p", nil)
	require.True(t, ok)
}

func TestFence(t *testing.T) {
	s := Membership{Incarnation: "a"}.joined(newConfig(1, 1, "a", "b", "c"))
	v, ok := s.PromiseBallot(Promise{}, State{Time: at(1)}, at(1), at(2), "p", nil)
	require.True(t, ok)
	require.True(t, s.CanAccept(v, at(1), at(2), "p"))
	require.False(t, s.CanAccept(v, at(1), at(2), "q"))
	require.False(t, s.CanAccept(v, at(0), at(2), "p"), "the object has changed")
	require.False(t, s.Fence().CanAccept(v, at(1), at(2), "p"), "it has been fenced since")
	_, ok = s.Fence().PromiseBallot(v, State{Time: at(1)}, at(1), at(2), "q", nil)
	require.False(t, ok, "a fenced promise still blocks its ballot")
}

// TestMergePromises checks that a device adopts the promises of the members that catch it up.
func TestMergePromises(t *testing.T) {
	m := NewVoterState()
	m.setMembership(Membership{Incarnation: "new"})
	r := newConfig(4, 1, "a", "b", "old")
	for from := range 2 {
		a := m.Handle(&Request{Op: OpCatchUp, Device: 2, From: from, Incarnation: "new", Config: &r, Promises: []Promise{{Name: "n", Ballot: at(int64(8 + from))}}}, "", State{}, at(0))
		require.True(t, a.Done)
	}
	require.False(t, m.Handle(&Request{Op: OpPromise, Ballot: at(9), By: "p"}, "n", State{}, at(0)).Done)
	require.True(t, m.Handle(&Request{Op: OpPromise, Ballot: at(1), By: "p"}, "other", State{}, at(0)).Done)
	a := m.Handle(&Request{Op: OpQuery}, "n", State{Time: at(3)}, at(3))
	require.True(t, a.Doubt, "the proposer of ballot 9 may have seen an older state")
}

// TestRings checks the next membership step after a ring change.
func TestRings(t *testing.T) {
	r := newConfig(1, 5, "a", "b", "c")
	voter := func(incarnation string) Response { return Response{Incarnation: incarnation, Config: &r, Joined: true} }
	two := map[int]Response{0: voter("a"), 1: voter("b"), 3: {}}
	for name, test := range map[string]struct {
		votes Votes
		want  Op
	}{
		"unchanged":               {Votes{IDs: []int{0, 1, 2}, Ring: 9, Responses: map[int]Response{0: voter("a"), 2: voter("c")}}, Ready},
		"one replaced":            {Votes{IDs: []int{0, 1, 3}, Ring: 6, Responses: two}, OpJoin},
		"one replaced, old ring":  {Votes{IDs: []int{0, 1, 3}, Ring: 5, Responses: two}, Wait},
		"two replaced":            {Votes{IDs: []int{0, 3, 4}, Ring: 6, Responses: map[int]Response{0: voter("a"), 3: {}, 4: {}}}, Wait},
		"one replaced, one down":  {Votes{IDs: []int{0, 1, 3}, Ring: 6, Responses: map[int]Response{0: voter("a"), 3: {}}}, Wait},
		"one more replica":        {Votes{IDs: []int{0, 1, 2, 3}, Ring: 6, Responses: map[int]Response{0: voter("a"), 1: voter("b"), 2: voter("c"), 3: {}}}, Wait},
		"new partition":           {Votes{IDs: []int{0, 1, 2}, Ring: 6, Responses: map[int]Response{0: {}, 1: {}, 2: {}}}, OpInit},
		"new partition, one down": {Votes{IDs: []int{0, 1, 2}, Ring: 6, Responses: map[int]Response{0: {}, 1: {}}}, Wait},
		"one wiped":               {Votes{IDs: []int{0, 1, 2}, Ring: 5, Responses: map[int]Response{0: voter("a"), 1: voter("b"), 2: {}}}, Ready},
		"two wiped":               {Votes{IDs: []int{0, 1, 2}, Ring: 5, Responses: map[int]Response{0: voter("a"), 1: {}, 2: {}}}, Wait},
	} {
		if got := test.votes.NextStep().Op; got != test.want {
			t.Errorf("%s: %q, want %q", name, got, test.want)
		}
	}
}

func TestCatchUpCausesDoubtBelowOwnPromise(t *testing.T) {
	own := Promise{Ballot: at(9), Reported: at(3), Acceptors: []int{1, 2}}
	for ballot, want := range map[int64]bool{3: false, 5: true, 9: true} {
		if got := own.Merge(Promise{Ballot: at(ballot)}); got.InDoubt(at(3)) != want || got.Acceptors != nil || got.Ballot != own.Ballot {
			t.Errorf("after ballot %d the promise is %+v", ballot, got)
		}
	}
}

func TestWithdrawalEndsOnlyTheDoubtOfItsBallot(t *testing.T) {
	promise := func(v Promise, ballot int64, by string) Promise {
		v, ok := Membership{}.PromiseBallot(v, State{Time: at(1)}, at(1), at(ballot), by, nil)
		require.True(t, ok)
		return v
	}
	withdraw := func(v Promise, ballot int64, by string) Promise {
		v, _ = v.Withdraw(at(ballot), by)
		return v
	}
	raced := promise(promise(Promise{}, 3, "p"), 5, "q")
	for name, c := range map[string]struct {
		promise Promise
		state   int64
		inDoubt bool
	}{
		"not withdrawn":              {raced, 3, true},
		"withdrawn":                  {withdraw(raced, 5, "q"), 3, false},
		"withdrawn twice in a row":   {withdraw(promise(withdraw(raced, 5, "q"), 7, "r"), 7, "r"), 3, false},
		"the earlier ballot remains": {withdraw(raced, 5, "q"), 2, true},
		"by another proposer":        {withdraw(raced, 5, "p"), 3, true},
		"after a later promise":      {withdraw(promise(raced, 7, "r"), 5, "q"), 3, true},
		"after a catch-up":           {withdraw(raced.Merge(Promise{Ballot: at(4), Reported: at(1)}), 5, "q"), 3, true},
		"before a catch-up":          {withdraw(raced, 5, "q").Merge(Promise{Ballot: at(4), Reported: at(1)}), 3, true},
	} {
		require.Equal(t, c.inDoubt, c.promise.InDoubt(at(c.state)), name)
	}
}
