package caspaxos

import (
	"maps"
	"slices"
	"time"

	"apus/impl/swift"
)

// This file lets the members make the handover of an incumbent that cannot; see "An incumbent that is away" in the package documentation.

// MaxAbsence is how long the members wait for an incumbent that does not respond. It exceeds the time of a reboot.
const MaxAbsence = 10 * time.Minute

// MaxAbsenceInRepair is the same for one with [MetaAway]. Self-repair usually gives it up sooner, but may be paused or held up.
const MaxAbsenceInRepair = time.Hour

// Values of a device's meta field in the ring, which take the place of MaxAbsence. Self-repair sets them, because it knows when
// the data of all partitions has been rebuilt.
const (
	MetaAway    = "apus:away"     // the members wait for the device, up to MaxAbsenceInRepair
	MetaGivenUp = "apus:given-up" // they take over unless it works
)

// IsHeld reports whether the meta field of a device says that the ring has it only for its votes.
func IsHeld(meta string) bool { return meta == MetaAway || meta == MetaGivenUp }

// Absences remembers for how long devices have not responded.
type Absences interface {
	Note(id int, responded bool)
	Duration(id int) time.Duration
	// Probe returns the result of responds, or false at once if that has just been its result for the device.
	Probe(id int, responds func() bool) bool
}

// awaits reports whether a device that has not responded may still return in time.
func (m *Maintainer) awaits(id int, limit time.Duration) bool {
	return m.Absences == nil || m.Absences.Duration(id) < limit
}

// givesUp reports whether the members wait no longer for an incumbent to hand its vote over.
func (m *Maintainer) givesUp(id int) bool {
	meta := ""
	if m.Meta != nil {
		meta = m.Meta(id)
	}
	switch {
	case id == m.Self:
		return false
	case meta == MetaAway && m.awaits(id, MaxAbsenceInRepair):
		return false
	case !IsHeld(meta) && m.awaits(id, MaxAbsence):
		return false
	}
	return !m.canVote(id)
}

// probeTimeout is how long an incumbent that has been given up may take for a write.
const probeTimeout = time.Second

// canVote asks an incumbent for a write, because a frozen or read-only disk still responds to queries. It also asks one that
// has failed earlier in the pass: a takeover from an incumbent that has returned would use up the failure that the partition survives.
func (m *Maintainer) canVote(id int) bool {
	var resp Response
	responds := func() (ok bool) {
		resp, ok = m.Send(id, &Request{Op: OpFence, Timeout: probeTimeout, Probe: true})
		return ok
	}
	if m.Absences == nil {
		return responds() && resp.Done
	}
	return m.Absences.Probe(id, responds) && resp.Done
}

// takeOver begins the handover of one incumbent that has been given up. It reports whether it has tried to.
func (m *Maintainer) takeOver(votes *Votes, sync Sync) (tried bool, err error) {
	for _, heir := range slices.Sorted(maps.Keys(votes.substitutes)) {
		incumbent := votes.substitutes[heir]
		if !slices.Contains(votes.stayingWithout(incumbent), m.Self) || !m.givesUp(incumbent) {
			continue
		}
		to, ok, err := m.prepareHeir(heir, sync)
		if !ok {
			return true, err
		}
		votes = m.poll() // after the heir's incarnation is known; see Handover.To
		if id, isHeir := votes.substitutes[heir]; isHeir && id == incumbent && m.givesUp(incumbent) {
			m.take(OpJoin, Step{OpJoin, m.withHeir(votes, to), m.primariesFirst(votes.stayingWithout(incumbent))})
		}
		return true, nil
	}
	return false, nil
}

// FinishTakeover catches up the heir of a handover, if the local device is a member and the heir does not vote yet.
// It reports whether the local device has nothing left to do for that.
func (m *Maintainer) FinishTakeover(sync Sync) (done bool, err error) {
	own, ok := m.Send(m.Self, &Request{Op: OpQuery})
	if !ok {
		return false, nil
	}
	if !own.Joined || own.Config.Handover == nil {
		return true, nil
	}
	votes, heir := m.poll(), own.Config.Handover.To.ID
	if votes.Responses[heir].hasJoined(own.Config.Epoch) {
		return true, nil
	}
	lagging, err := m.advance(votes)
	i := slices.IndexFunc(lagging, func(to Lagging) bool { return to.ID == heir })
	if i < 0 { // the other members have yet to join, or the heir is down
		return false, err
	}
	resp, err := m.catchUp(lagging[i], func() error { return sync(heir, true) })
	return resp.Done, err
}

// stayingWithout returns the voters other than an incumbent. It returns none unless they are a quorum, and no member that
// responds still waits for its vote, as the heir of an earlier handover may.
func (v *Votes) stayingWithout(incumbent int) []int {
	step := v.NextStep()
	if step.Op != Ready {
		return nil
	}
	staying := slices.DeleteFunc(v.joined(&step.Config), func(id int) bool { return id == incumbent })
	for id := range v.Responses {
		if id != incumbent && !slices.Contains(staying, id) {
			return nil
		}
	}
	if len(staying) < swift.Majority(len(step.Config.Members)) {
		return nil
	}
	return staying
}

// primariesFirst puts other incumbents last. They do not ask themselves in their own handovers, and so could not decide
// between those and a competing configuration; see Step.
func (m *Maintainer) primariesFirst(ids []int) []int {
	var primaries, others []int
	for _, id := range ids {
		if slices.Contains(m.IDs, id) {
			primaries = append(primaries, id)
		} else {
			others = append(others, id)
		}
	}
	return append(primaries, others...)
}

// DependsOn reports whether a device is a member of the newest configuration, or can still complete its handover.
func (v *Votes) DependsOn(id int) bool {
	latest := v.Latest()
	switch {
	case latest == nil:
		return false
	case latest.Has(id):
		return true
	case latest.Handover == nil || latest.Handover.From.ID != id:
		return false
	}
	return !v.Responses[latest.Handover.To.ID].hasJoined(latest.Epoch)
}
