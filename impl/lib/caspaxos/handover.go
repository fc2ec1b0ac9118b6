package caspaxos

import (
	"crypto/rand"
	"errors"
	"maps"
	"slices"
	"time"

	"apus/impl/swift"
)

// This file moves a vote from an incumbent to its heir; see "Moving a replica" in the package documentation.

// OpRetire ends the vote of the incumbent that Request.Config.Handover names. It gets the incarnation Request.By,
// and keeps its promises for the heir.
const OpRetire Op = "retire"

// Handover lets one former member catch up its heir alone, in place of a quorum.
type Handover struct {
	From Member `json:"from"`
	// To has the incarnation that the heir had while a majority was still in the previous configuration. No other
	// incarnation can have voted in this one before it.
	To Member `json:"to"`
}

// Retire implements OpRetire.
func (s Membership) Retire(me int, r Config, incarnation string) (Membership, bool) {
	switch {
	case s.retired() && s.Config.Equal(&r):
		return s, true
	case incarnation == "" || !r.retires(Member{me, s.Incarnation}):
		return s, false
	case !s.Joined || s.Config.Epoch >= r.Epoch:
		return s, false
	}
	return Membership{Incarnation: incarnation, Power: s.Power, Floor: s.Floor, Generation: s.Generation + 1, Config: &r}, true
}

// retired reports whether the device has given up its vote for the heir in its Config.
func (s Membership) retired() bool { return !s.Joined && s.Config != nil && s.Config.Handover != nil }

func (r *Config) retires(m Member) bool { return r.Handover != nil && r.Handover.From == m }

// handsOver reports whether a catch-up of to by the device from completes the handover of r.
func (r *Config) handsOver(from int, to Member) bool {
	return r.Handover != nil && r.Handover.From.ID == from && r.Handover.To == to
}

// AwaitsHeir reports whether an incumbent or a former sole voter is sending its last changes to a device that is about to vote.
func (v *Votes) AwaitsHeir() bool {
	latest := v.Latest()
	if latest == nil || latest.Handover == nil {
		return v.awaitsRecruit()
	}
	heir := v.Responses[latest.Handover.To.ID]
	return heir.Incarnation == latest.Handover.To.Incarnation && !heir.hasJoined(latest.Epoch)
}

// hasJoined reports whether the device votes in a configuration of the given epoch, or of a later one.
func (a Response) hasJoined(epoch int64) bool { return a.Joined && a.Config.Epoch >= epoch }

// Sync gives a device the state of all local data, or a newer one. urgent is set while a vote waits for it.
type Sync func(to int, urgent bool) error

// ErrUnreadable marks the error of a Sync that a fault of the local device has caused. Such an incumbent
// may never succeed, so it leaves the catch-up to the other members.
var ErrUnreadable = errors.New("the local data cannot be sent")

// Leave does the work of a local device that is not a primary: it catches up other members while it votes, and hands its
// vote over. It reports whether the device is still needed, in which case it must keep its data and its voter state.
func (m *Maintainer) Leave(sync Sync) (needed bool, err error) {
	own, ok := m.Send(m.Self, &Request{Op: OpQuery})
	switch {
	case !ok, own.Incarnation == "":
		return !ok, nil
	case (Membership{Joined: own.Joined, Config: own.Config}).retired():
		return m.catchUpHeir(*own.Config, sync)
	}
	lagging, _ := m.Advance(sync) // the primaries report its errors
	for _, to := range lagging {
		_, failed := m.CatchUp(to, func() error { return sync(to.ID, false) })
		err = errors.Join(err, failed)
	}
	votes := m.poll()
	switch latest := votes.known; {
	case latest != nil && latest.retires(Member{m.Self, own.Incarnation}): // an earlier attempt was interrupted
		return m.retire(*latest, sync)
	case !votes.needs(m.Self, own): // unless it has just become a voter
		now, ok := m.Send(m.Self, &Request{Op: OpQuery})
		return !ok || now.Generation != own.Generation, err
	}
	heir, ready := votes.heirOf(m.Self)
	if !ready {
		return true, err
	}
	return m.handOver(heir, sync)
}

// needs reports whether a device that is not a primary votes, or has yet to be caught up, in a configuration that can serve.
func (v *Votes) needs(id int, a Response) bool {
	latest := v.known
	switch {
	case latest == nil || !latest.Has(id):
		return false
	case latest.Ring < v.Ring && v.Stuck(): // with any other ring, the device may be the one that is behind
		return false
	}
	return a.Joined || slices.Contains([]string{"", a.Incarnation}, latest.incarnation(id))
}

// heirOf returns the primary that is to get the vote of an incumbent. It reports false unless all members vote,
// since the handover would otherwise be a second failure, and it is the turn of that incumbent.
func (v *Votes) heirOf(incumbent int) (heir int, ready bool) {
	if len(v.substitutes) == 0 {
		return 0, false
	}
	heir = slices.Min(slices.Collect(maps.Keys(v.substitutes)))
	step := v.NextStep()
	return heir, v.substitutes[heir] == incumbent && step.Op == Ready && len(v.joined(&step.Config)) == len(v.IDs)
}

// handOver copies the local data to the heir, and only then proposes the configuration that has it.
func (m *Maintainer) handOver(heir int, sync Sync) (needed bool, err error) {
	to, ok, err := m.prepareHeir(heir, sync)
	if !ok {
		return true, err
	}
	votes := m.poll() // after the heir's incarnation is known; see Handover.To
	if again, ready := votes.heirOf(m.Self); !ready || again != heir {
		return true, nil
	}
	return m.retire(m.withHeir(votes, to), sync)
}

// prepareHeir copies the local data to an heir, and returns the incarnation that has received it.
func (m *Maintainer) prepareHeir(heir int, sync Sync) (to Member, ok bool, err error) {
	before, ok := m.Send(heir, &Request{Op: OpInit, By: rand.Text()})
	if !ok {
		return to, false, nil
	}
	if err := sync(heir, false); err != nil && !errors.Is(err, ErrUnreadable) {
		return to, false, err
	}
	after, _ := m.Send(heir, &Request{Op: OpQuery})
	return Member{heir, before.Incarnation}, after.Incarnation == before.Incarnation, nil
}

// withHeir returns the next configuration, in which an heir has the place of its incumbent.
func (m *Maintainer) withHeir(votes *Votes, heir Member) Config {
	latest, incumbent := votes.Latest(), votes.substitutes[heir.ID]
	next := votes.withPrimary(heir.ID).successor(latest)
	if from := (Member{incumbent, latest.incarnation(incumbent)}); from.Incarnation != "" {
		next.Handover = &Handover{From: from, To: heir}
	}
	next.Arrival = &Arrival{ID: heir.ID, Address: m.Address(heir.ID)}
	return next
}

// retire moves the remaining members to next, and gives up the local vote once they are a majority with it.
func (m *Maintainer) retire(next Config, sync Sync) (needed bool, err error) {
	if !m.moveMembers(next) {
		return true, nil
	}
	own, ok := m.Send(m.Self, &Request{Op: OpRetire, Config: &next, By: rand.Text()})
	if !ok || !own.Done { // a full device must still hand off
		return false, nil
	}
	return m.catchUpHeir(*own.Config, sync)
}

// An incumbent waits firstJoinTimeout for a member to join, because those that have joined need the heir if that member
// hangs. While too few have joined, it asks again with twice the timeout.
const firstJoinTimeout, lastJoinTimeout = time.Second, 16 * time.Second

// moveMembers makes the members join next. It reports whether they are a majority of the previous configuration with the incumbent.
func (m *Maintainer) moveMembers(next Config) bool {
	waiting := slices.DeleteFunc(next.IDs(), func(id int) bool { return id == next.Handover.To.ID || m.Address(id) == "" })
	missing := swift.Majority(len(next.Members)) - 1
	for timeout := firstJoinTimeout; timeout <= lastJoinTimeout; timeout *= 2 {
		var silent []int
		for _, id := range waiting {
			switch a, ok := m.Send(id, &Request{Op: OpJoin, Config: &next, Timeout: timeout}); {
			case !ok:
				silent = append(silent, id)
			case !a.Done: // see Step
				return missing <= 0
			default:
				missing--
			}
			if missing <= 0 && timeout > firstJoinTimeout {
				return true
			}
		}
		if waiting = silent; missing <= 0 {
			return true
		}
	}
	return false
}

// catchUpHeir completes the handover of r, for which the local device has retired.
func (m *Maintainer) catchUpHeir(r Config, sync Sync) (needed bool, err error) {
	to := r.Handover.To
	if m.Address(to.ID) == "" {
		return false, nil
	}
	switch a, ok := m.ask(to.ID); {
	case !ok:
		return m.awaits(to.ID, MaxAbsence), nil
	case a.Incarnation != to.Incarnation, a.hasJoined(r.Epoch):
		return false, nil
	}
	joined, err := m.CatchUp(Lagging{to.ID, to.Incarnation, r}, func() error { return sync(to.ID, true) })
	return !joined && !errors.Is(err, ErrUnreadable), err
}
