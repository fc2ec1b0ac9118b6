package caspaxos

import (
	"slices"

	"apus/impl/assert"
	"apus/impl/swift"
)

// This file asserts the rules of the package documentation, on the voter and on the proposer.

// checkTransition asserts that a device may go from s to next.
func (s Membership) checkTransition(next Membership) {
	assert.That(next.Generation >= s.Generation && next.Power >= s.Power, "generation and partition power never decrease", s, next)
	sameIncarnation := s.Incarnation != "" && next.Incarnation == s.Incarnation
	sameVote := next.Joined == s.Joined && (!s.Joined || next.Config == s.Config)
	assert.That(sameVote || next.Generation > s.Generation, "joining or leaving a configuration fences the promises", s, next)
	if sameIncarnation {
		assert.That(!next.Floor.Before(s.Floor), "the floor of an incarnation never decreases", s, next)
	}
	if sameIncarnation && s.Joined && !sameVote {
		assert.That(next.Joined && next.Config.Epoch > s.Config.Epoch, "an incarnation leaves a configuration only for a later epoch", s, next)
	}
}

// checkMembershipRequest asserts the outcome of a request that has found the membership before.
func (m *VoterState) checkMembershipRequest(req *Request, before Membership, done bool) {
	s := m.Membership
	joins := s.Joined && s.Config != before.Config
	if joins {
		assert.That(done && s.Config.Has(req.Device), "a device joins only a configuration that lists it", req, s)
	}
	if !done {
		return
	}
	switch req.Op {
	case OpOffer:
		assert.That(!s.Joined && s.Config.Equal(req.Config), "an accepted offer is recorded, and makes no voter", req, s)
	case OpJoin, OpRevert:
		assert.That(s.Joined && s.Config.Equal(req.Config), "a device that confirms a configuration has joined it", req, s)
	case OpRetire:
		assert.That(s.retired() && s.Incarnation != s.Config.Handover.From.Incarnation, "a retired incumbent cannot join its old configuration again", req, s)
	case OpFence:
		assert.That(s.Generation > before.Generation, "a fence ends the generation", s)
	case OpCatchUp:
		assert.That(before.Joined || !s.Floor.Before(req.Floor), "a catch-up passes on the floor", req.Floor, s)
		assert.That(!joins || before.completesCatchUp(req), "a device joins only after a quorum has caught it up", req.From, before)
	}
}

// completesCatchUp reports whether the sender of req and the earlier ones are a majority or, in a repair, all other
// members, or whether the sender suffices.
func (s Membership) completesCatchUp(req *Request) bool {
	if req.Config.catchesUpAlone(req.From, Member{req.Device, s.Incarnation}) {
		return true
	}
	n := 0
	for _, member := range req.Config.Members {
		if member.ID == req.From || s.CatchUpConfig.Equal(req.Config) && slices.Contains(s.CaughtUpBy, member.ID) {
			n++
		}
	}
	if req.Config.isRepair() {
		return n == len(req.Config.Members)-1
	}
	return 2*n > len(req.Config.Members)
}

// checkPromiseRequest asserts the outcome of OpPromise. before is the earlier promise for the name.
func (m *VoterState) checkPromiseRequest(req *Request, before Promise, resp Response) {
	assert.That(resp.Done == req.Ballot.After(resp.Seen), "a device promises exactly the ballots above all that it has seen", req.Ballot, resp)
	if !resp.Done {
		return
	}
	v, now := m.Promise(before.Name), resp.State.Time
	assert.That(m.Membership.CanAccept(v, now, req.Ballot, req.By), "a promise is recorded with the state that was reported", req, v)
	assert.That(!resp.Doubt || v.InDoubt(now), "a promise does not end a doubt", before, v)
	assert.That(v.Lost == before.Lost && v.LostMetadata == before.LostMetadata, "a promise keeps the record of a loss", before, v)
}

// binds reports whether v forbids all that o does.
func (v Promise) binds(o Promise) bool {
	return !v.Ballot.Before(o.Ballot) && !v.Lost.Before(o.Lost) && !v.LostMetadata.Before(o.LostMetadata)
}

// checkRewrite asserts that text, the result of Marshal, binds the device as m does.
func (m *VoterState) checkRewrite(text []byte) {
	read, err := Parse(text, "")
	if assert.Check(err == nil && !read.torn, "a rewritten voter state can be parsed", err) != nil {
		return
	}
	for name, v := range m.promises {
		assert.That(m.Membership.withFloor(read.Promise(name)).binds(v), "a rewrite keeps every promise and loss", v)
	}
}

// majorityOf reports whether more than half of the members of r have responded as its voters, with a response that matches.
func (v *Votes) majorityOf(r *Config, matches func(Response) bool) bool {
	n := 0
	for _, a := range v.Responses {
		if a.Joined && a.Config.Equal(r) && matches(a) {
			n++
		}
	}
	return 2*n > len(r.Members)
}

// checkStep asserts that the responses justify a step.
func (v *Votes) checkStep(step Step) {
	assert.That(slices.IsSorted(v.IDs), "the members of a configuration are sorted", v.IDs)
	if step.Op == Wait {
		return
	}
	for _, a := range v.Responses {
		assert.That(!a.Joined || a.Config == nil || a.Config.Epoch <= step.Config.Epoch, "no step returns to an earlier epoch", step, a.Config)
	}
	switch latest := v.Latest(); {
	case step.Op == Ready:
		assert.That(v.majorityOf(&step.Config, func(Response) bool { return true }), "a configuration decides only if a majority has joined it", step)
	case latest == nil || step.NeedsSurvey():
		assert.That(latest == nil && len(v.Responses) == len(v.IDs), "a bootstrap needs all primaries, and none may be a voter", step)
	case step.Config.Epoch > latest.Epoch:
		overlaps := len(step.Config.Members) == len(latest.Members) && latest.nonMembers(v.IDs) <= 1
		assert.That(overlaps, "a successor replaces at most one member", step, latest)
		assert.That(2*len(step.To) > len(latest.Members), "a majority of a configuration moves to its successor", step, latest)
	}
}

// checkVerdict asserts that the responses justify a verdict on a state.
func (v *Votes) checkVerdict(r *Config, verdict Verdict, state State) {
	hasQuorum := v.majorityOf(r, func(a Response) bool { return !a.Lost })
	assert.That(hasQuorum == (verdict != NoQuorum), "a verdict needs a majority of voters, and no more", verdict, r)
	if !hasQuorum {
		return
	}
	for _, a := range v.Responses {
		assert.That(!a.State.Time.After(state.Time), "a condition is evaluated on the newest reported state", state, a.State)
	}
	if verdict == Fails {
		absent := v.majorityOf(r, func(a Response) bool { return !a.State.Exists })
		assert.That(absent || v.onMajority(r, state.Time), "a condition fails for certain only on the state of a majority", state, r)
	}
}

// onMajority reports whether a majority of the voters of r has the write with a timestamp.
func (v *Votes) onMajority(r *Config, at swift.Timestamp) bool {
	return v.majorityOf(r, func(a Response) bool { return !a.Lost && a.State.Time == at })
}
