package caspaxos

import (
	"crypto/rand"
	"errors"
	"slices"
)

// This file turns a sole voter into a group; see "Growing from one replica" in the package documentation.

// MinGroup is the least number of voters that survives the loss of one.
const MinGroup = 3

// ErrGrowth marks the failure of a transfer to a recruit or an heir, which a later call of Maintainer.Advance repeats.
var ErrGrowth = errors.New("the partition cannot get further voters yet")

// SoleVoter returns the only member of r, if that is one of several primaries.
func (r *Config) SoleVoter(primaries []int) (id int, ok bool) {
	if r == nil || len(r.Members) != 1 || len(primaries) < 2 || !slices.Contains(primaries, r.Members[0].ID) {
		return 0, false
	}
	return r.Members[0].ID, true
}

// catchesUpAlone reports whether the device from has all that to needs for its vote in r.
func (r *Config) catchesUpAlone(from int, to Member) bool {
	return r.handsOver(from, to) || r.Has(from) && slices.Contains(r.Recruits, to)
}

// waitingRecruits returns the recruits of r that have responded, and do not vote yet.
func (v *Votes) waitingRecruits(r *Config) (waiting []Member) {
	for _, m := range r.Recruits {
		if a := v.Responses[m.ID]; a.Incarnation == m.Incarnation && !a.hasJoined(r.Epoch) {
			waiting = append(waiting, m)
		}
	}
	return waiting
}

// grow makes all primaries members, once they have the local data. The sole voter serves until then.
func (m *Maintainer) grow(votes *Votes, sync Sync) error {
	if len(votes.Responses) < len(votes.IDs) {
		return nil
	}
	next := votes.successor(votes.Latest())
	for _, id := range votes.IDs {
		if id == m.Self {
			continue
		}
		a, ok := m.Send(id, &Request{Op: OpInit, By: rand.Text()})
		if !ok {
			return nil
		} else if err := sync(id, false); err != nil {
			return err
		}
		next.Recruits = append(next.Recruits, Member{id, a.Incarnation})
	}
	if len(m.Poll().waitingRecruits(&next)) < len(next.Recruits) {
		return nil
	}
	if own, ok := m.Send(m.Self, &Request{Op: OpJoin, Config: &next}); ok && own.Done {
		return m.enlist(*own.Config, next.Recruits, sync)
	}
	return nil
}

// enlist catches up some recruits of r, which the local device has joined.
func (m *Maintainer) enlist(r Config, recruits []Member, sync Sync) (err error) {
	for _, to := range recruits {
		_, failed := m.CatchUp(Lagging{to.ID, to.Incarnation, r}, func() error { return sync(to.ID, true) })
		err = errors.Join(err, failed)
	}
	return err
}

// continueGrowth does the part of the local device in a growth. It reports whether there was any.
func (m *Maintainer) continueGrowth(votes *Votes, sync Sync) (grows bool, err error) {
	latest := votes.Latest()
	if latest == nil || !slices.Contains(votes.joined(latest), m.Self) {
		return false, nil
	} else if _, isSole := latest.SoleVoter(votes.IDs); isSole && len(votes.IDs) >= MinGroup && votes.Ring > latest.Ring {
		return true, m.grow(votes, sync)
	}
	waiting := votes.waitingRecruits(latest)
	return len(waiting) > 0, m.enlist(*latest, waiting, sync)
}

// awaitsRecruit reports whether the quorum needs a recruit, which a member can catch up.
func (v *Votes) awaitsRecruit() bool {
	latest := v.Latest()
	return latest != nil && !v.HasQuorum() && len(v.waitingRecruits(latest)) > 0
}
