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

// Absences remembers for how long devices have not responded.
type Absences interface {
	Note(id int, responded bool)
	Duration(id int) time.Duration
}

// awaits reports whether a device that has not responded may still return in time.
func (m *Maintainer) awaits(id int, limit time.Duration) bool {
	return m.Absences == nil || m.Absences.Duration(id) < limit
}

// probeTimeout is how long an incumbent that has been given up may take for a write.
const probeTimeout = time.Second

// givesUp reports whether the members wait no longer for an incumbent to hand its vote over.
func (m *Maintainer) givesUp(votes *Votes, id int) bool {
	meta := ""
	if m.Meta != nil {
		meta = m.Meta(id)
	}
	_, responded := votes.Responses[id]
	switch {
	case id == m.Self:
		return false
	case meta == MetaAway:
		return !responded && !m.awaits(id, MaxAbsenceInRepair)
	case meta != MetaGivenUp:
		return !responded && !m.awaits(id, MaxAbsence)
	case !responded:
		return true
	}
	a, ok := m.Send(id, &Request{Op: OpFence, Timeout: probeTimeout}) // a frozen or read-only disk still responds to queries
	return !ok || !a.Done
}

// takeOver begins the handover of one incumbent that has been given up. It reports whether it has tried to.
func (m *Maintainer) takeOver(votes *Votes, sync Sync) (tried bool, err error) {
	for _, heir := range slices.Sorted(maps.Keys(votes.substitutes)) {
		incumbent := votes.substitutes[heir]
		if !slices.Contains(votes.stayingWithout(incumbent), m.Self) || !m.givesUp(votes, incumbent) {
			continue
		}
		to, ok, err := m.prepareHeir(heir, sync)
		if !ok {
			return true, err
		}
		votes = m.poll() // after the heir's incarnation is known; see Handover.To
		if id, isHeir := votes.substitutes[heir]; isHeir && id == incumbent && m.givesUp(votes, incumbent) {
			m.take(OpJoin, Step{OpJoin, m.withHeir(votes, to), m.primariesFirst(votes.stayingWithout(incumbent))})
		}
		return true, nil
	}
	return false, nil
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
