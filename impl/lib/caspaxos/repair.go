package caspaxos

import (
	"crypto/rand"
	"maps"
	"slices"

	"apus/impl/swift"
)

// OpReset gives a device the new incarnation Request.By, which ends its membership. It keeps its promises, and
// adds those of the request. With a Request.Config, which must be a repair configuration, it begins that repair.
const OpReset Op = "reset"

// repairStride separates the epochs of repairs. The successors of an earlier configuration never reach the next multiple.
const repairStride = 1 << 32

// RepairConfig returns a repair configuration that supersedes those up to the given epoch, and their
// successors. Its members have no incarnations, so none can join it without a catch-up.
func RepairConfig(ids []int, ring, epoch int64) Config {
	r := Config{Epoch: (epoch/repairStride + 1) * repairStride, Ring: ring}
	for _, id := range ids {
		r.Members = append(r.Members, Member{ID: id})
	}
	return r
}

func (r *Config) isRepair() bool { return r != nil && r.Epoch > 0 && r.Epoch%repairStride == 0 }

// hasDevices reports whether the members of r are the given devices.
func (r *Config) hasDevices(ids []int) bool {
	return len(r.Members) == len(ids) && r.nonMembers(ids) == 0
}

// catchUpQuorum returns the number of members that must catch up a device before it joins r.
func (r *Config) catchUpQuorum() int {
	if r.isRepair() {
		return len(r.Members) - 1
	}
	return swift.Majority(len(r.Members))
}

// precedesRepair reports whether the device has begun a repair that supersedes r.
func (s Membership) precedesRepair(r *Config) bool {
	return s.Config.isRepair() && r.Epoch < s.Config.Epoch
}

// reset implements OpReset.
func (m *VoterState) reset(req *Request) (done bool) {
	s, r := m.Membership, req.Config
	switch {
	case req.By == "":
		return false
	case req.By == s.Incarnation, s.Config.Equal(r): // a repeated request
	case r != nil && (!r.isRepair() || r.find(req.Device) < 0):
		return false
	case r != nil && s.Config != nil && s.Config.Epoch >= r.Epoch:
		return false
	default:
		s = Membership{Incarnation: req.By, Power: max(req.Power, s.Power), Floor: s.Floor, Generation: s.Generation, Config: r}
		s.Joined = r != nil && r.catchUpQuorum() == 0
	}
	if req.Floor.After(s.Floor) {
		s.Floor = req.Floor
	}
	m.setMembership(s.Fence())
	if m.mergePromises(req.Promises, s.Floor); req.ForgetLosses {
		m.forgetLosses()
	}
	return true
}

func (m *VoterState) forgetLosses() {
	for _, name := range slices.Sorted(maps.Keys(m.promises)) {
		if v := m.promises[name]; v.HasLoss() {
			v.Lost, v.LostMetadata = swift.Timestamp{}, swift.Timestamp{}
			m.setPromise(v)
		}
	}
}

// repairInProgress returns the repair that some primaries have begun and no quorum has completed, or nil. A
// repair ends with its ring, because only the former primaries of that ring are known to have been reset.
func (v *Votes) repairInProgress() *Config {
	r := v.newest()
	if !r.isRepair() || r.Ring != v.Ring || !r.hasDevices(v.IDs) || len(v.joined(r)) >= swift.Majority(len(r.Members)) {
		return nil
	}
	return r
}

// newest returns the configuration with the highest epoch, whether a device has joined it or not.
func (v *Votes) newest() (newest *Config) {
	for _, id := range v.IDs {
		if r := v.Responses[id].Config; r != nil && (newest == nil || r.Epoch > newest.Epoch) {
			newest = r
		}
	}
	return newest
}

// continueRepair makes all primaries begin the repair r. It returns those that the local device must catch up.
func (m *Maintainer) continueRepair(votes *Votes, r *Config) (lagging []Lagging) {
	for _, id := range m.IDs {
		a, ok := votes.Responses[id]
		if ok && !a.Config.Equal(r) {
			a, ok = m.Send(id, &Request{Op: OpReset, By: rand.Text(), Config: r})
		}
		if ok && id != m.Self && !a.Joined && a.Config.Equal(r) {
			lagging = append(lagging, Lagging{id, a.Incarnation, *r})
		}
	}
	return lagging
}

// Resize returns the step that moves the voters to a ring with another number of replicas while they keep
// voting. It reports false unless the voters among the primaries are a majority of both configurations, and
// any two majorities of these share a device. The former primaries must have been reset.
func (v *Votes) Resize() (Step, bool) {
	latest := v.Latest()
	if latest == nil || len(latest.Members) == len(v.IDs) || !latest.Equal(v.newest()) {
		return Step{}, false
	}
	joined, before, after := v.joined(latest), swift.Majority(len(latest.Members)), swift.Majority(len(v.IDs))
	return Step{OpJoin, v.successor(latest), joined}, len(joined) >= max(before, after) && before+after > len(latest.Members)
}

// Condition describes the voters of a partition to an operator.
type Condition int

// Conditions.
const (
	Complete    Condition = iota // all primaries vote in one configuration
	Unused                       // none has ever voted, and the next step creates the first configuration
	Incomplete                   // the replicators can add the primaries that do not vote yet
	Repairing                    // the replicators are carrying out a repair
	Unreachable                  // a quorum needs a device that has not responded
	NeedsRepair                  // no step leads to a quorum in a configuration of the primaries
	Moving                       // incumbents vote in the places of some primaries
	Growing                      // one of several primaries is the sole voter
)

// Condition classifies the voters. The ring must be the newest one.
func (v *Votes) Condition() Condition {
	latest, newest := v.Latest(), v.newest()
	switch _, isSole := latest.SoleVoter(v.IDs); {
	case v.repairInProgress() != nil:
		return Repairing
	case latest == nil && !newest.isRepair():
		return Unused
	case isSole && v.Ring > latest.Ring:
		return Growing
	case len(v.Responses) < len(v.IDs) && v.HasQuorum(), v.awaitsRecruit():
		return Incomplete
	case len(v.Responses) < len(v.IDs):
		return Unreachable
	case newest.isRepair() && len(v.joined(newest)) == 0, v.NextStep().Op == Wait:
		return NeedsRepair
	case v.Ring < latest.Ring && !latest.hasDevices(v.IDs): // voters follow only a higher version
		return NeedsRepair
	case v.Substituted && len(v.joined(latest)) == len(v.IDs):
		return Moving
	case latest.hasDevices(v.IDs) && len(v.joined(latest)) == len(v.IDs):
		return Complete
	}
	return Incomplete
}
