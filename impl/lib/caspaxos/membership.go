package caspaxos

import (
	"slices"

	"apus/impl/swift"
)

// Membership is a device's partition-wide voting state. Its methods return the updated value,
// which takes effect only once it is durable.
type Membership struct {
	// Incarnation is a random ID chosen when the state is created. A wiped device gets a new
	// one.
	Incarnation string `json:"mark"`
	// Power is the partition power.
	Power int `json:"power"`
	// Generation increases with each change. Promises of an earlier generation no longer
	// permit a write.
	Generation int64 `json:"turn"`
	// Config is the configuration in which the device votes or, until Joined is set, that it
	// was offered or has retired from.
	Config *Config `json:"roll,omitempty"`
	Joined bool    `json:"taken,omitempty"`
	// Offers counts the offers that the device has accepted. It stays 0 if one was stored without this count.
	Offers int `json:"offers,omitempty"`
	// Floor is an upper bound of all promises that are not recorded by name.
	Floor swift.Timestamp `json:"floor"`
	// CaughtUpBy lists the members of CatchUpConfig that have sent this device all their
	// objects.
	CatchUpConfig *Config `json:"vouching,omitempty"`
	CaughtUpBy    []int   `json:"vouched,omitempty"`
}

// Offer is the first step of bootstrapping: a device that is not yet a voter records the
// proposed configuration. Of two offers it keeps the one from the newer ring.
//
// Of two offers with the same ring and devices it keeps the later one, since a disk may have been
// replaced. At most one gets a quorum: two quorums would share a device, and an incarnation joins only one.
// Nor can that device serve both by being wiped in between. The new incarnation's configuration is joined
// only after all devices have recorded it, so no other had joined anything while the old incarnation existed.
func (s Membership) Offer(me int, r Config) (Membership, bool) {
	switch {
	case s.Joined || s.Incarnation == "" || r.incarnation(me) != s.Incarnation:
		return s, false
	case s.Config.Equal(&r):
		return s, true
	case s.Config != nil && (r.Ring < s.Config.Ring || r.Ring == s.Config.Ring && !r.sameDevices(s.Config)):
		return s, false
	case s.Config == nil || s.Offers > 0:
		s.Offers++
	}
	s.Config = &r
	return s, true
}

// Revert joins the first offer, r, after the caller has found the second one void. The outcome is the same as
// if the second had been lost. A device that has accepted a third refuses, because that one may have a quorum.
func (s Membership) Revert(me int, r Config) (Membership, bool) {
	if s.Joined || s.Offers != 2 || r.Epoch != firstEpoch || r.incarnation(me) != s.Incarnation {
		return s, false
	}
	return s.joined(r), true
}

// Join joins a configuration: either the offered one, or a later one that lists this
// incarnation. A device never returns to an earlier epoch.
func (s Membership) Join(me int, r Config) (Membership, bool) {
	switch {
	case s.Joined && s.Config.Equal(&r):
		return s, true
	case s.Incarnation == "" || r.incarnation(me) != s.Incarnation:
		return s, false
	case s.Joined && r.Epoch <= s.Config.Epoch:
		return s, false
	case !s.Joined && r.Epoch == firstEpoch && !s.Config.Equal(&r):
		return s, false
	}
	return s.joined(r), true
}

// firstEpoch is the epoch of the first configuration of a partition.
const firstEpoch = 1

func (s Membership) joined(r Config) Membership {
	s.Config, s.Joined, s.Generation = &r, true, s.Generation+1
	s.CatchUpConfig, s.CaughtUpBy = nil, nil
	return s
}

// Fence prevents the writes promised so far from being accepted. A member calls it before
// catching up another device.
func (s Membership) Fence() Membership {
	s.Generation++
	return s
}

// CatchUp records that member from has sent every object that it had when it was fenced. The
// device joins the configuration once a quorum has done so, or the incumbent of its handover. A recruit needs one member.
// incarnation must be the device's current one.
func (s Membership) CatchUp(me, from int, incarnation string, r Config, floor swift.Timestamp) (Membership, bool) {
	inherits := r.catchesUpAlone(from, Member{me, incarnation})
	switch {
	case incarnation == "" || incarnation != s.Incarnation || !r.Has(me):
		return s, false
	case from == me, !r.Has(from) && !inherits:
		return s, false
	case inherits && s.Config != nil && s.Config.Ring > r.Ring: // a bootstrap has overtaken the handover
		return s, false
	case s.Joined && s.Config.Epoch >= r.Epoch:
		return s, s.Config.Equal(&r)
	case s.CatchUpConfig != nil && !s.CatchUpConfig.Equal(&r) && s.CatchUpConfig.Epoch >= r.Epoch:
		return s, false
	case !s.CatchUpConfig.Equal(&r):
		s.CatchUpConfig, s.CaughtUpBy = &r, nil
	}
	if !slices.Contains(s.CaughtUpBy, from) {
		s.CaughtUpBy = append(slices.Clip(s.CaughtUpBy), from)
	}
	if floor.After(s.Floor) {
		s.Floor = floor
	}
	if inherits || len(s.CaughtUpBy) >= r.catchUpQuorum() {
		return s.joined(r), true
	}
	return s, true
}
