package health

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"apus/impl/ring"
	"apus/impl/swift"
)

// This file holds the conditions under which voters may be repaired. Package caspaxos explains the repair.

// CheckRepairable returns an error unless all devices of the ring can take part in a repair of voters.
func (r *Ring) CheckRepairable() error {
	if r.Ring.Info().NextPartPower != 0 {
		return errors.New("a partition power increase is in progress; finish it first")
	}
	for _, d := range r.Ring.Devices() {
		switch disk := r.Disks[d.ID]; {
		case disk.Unusable != "":
			return fmt.Errorf("%s may hold voters or acknowledged writes, but is unavailable (%s); restore it, or remove it from the ring", nameOf(d), disk.Unusable)
		case disk.Compared == nil:
			return fmt.Errorf("the replicator or reconstructor of %s has recorded no results; start it", nameOf(d))
		}
	}
	if nodes := r.otherRings(); len(nodes) > 0 {
		return fmt.Errorf("this machine has version %d of the ring, unlike %s; copy the newest ring to all machines", r.Ring.Info().Version, strings.Join(nodes, ", "))
	}
	return nil
}

// CheckDrained returns an error unless only the primaries of a partition have its data, and will keep it.
// The ring must have passed CheckRepairable.
func (r *Ring) CheckDrained(p uint32) error {
	primaries := r.Ring.Primaries(p)
	for _, d := range r.Ring.Devices() {
		switch e, present := r.Disks[d.ID].Compared.Entries[p]; {
		case !present:
		case !slices.Contains(primaries, d):
			return fmt.Errorf("%s is not a primary, and may hold acknowledged writes that the primaries lack; wait until it has handed them off", nameOf(d))
		case e.Fingerprint != fingerprint(r.Ring, p, r.EC != nil): // its replicator may still take it for a handoff
			return fmt.Errorf("%s has not been replicated with this ring yet; wait for its next pass", nameOf(d))
		}
	}
	return nil
}

// CheckVotersInRing returns an error if the voters of a partition that have left the ring could be a quorum.
// No repair reaches those.
func (r *Ring) CheckVotersInRing(p uint32) error {
	newest, slots := r.NewestEpoch(p), r.Ring.Slots()
	for _, d := range r.Ring.Devices() {
		m := r.Membership(d, p)
		if !m.Joined || m.Config.Epoch < newest-1 { // the newest may have had no quorum
			continue
		}
		var removed []int
		for _, member := range m.Config.Members {
			if member.ID >= len(slots) || slots[member.ID] == nil {
				removed = append(removed, member.ID)
			}
		}
		if len(removed) >= swift.Majority(len(m.Config.Members)) {
			return fmt.Errorf("the devices with the IDs %v were a quorum and have been removed from the ring, so they may hold the only copies of "+
				"acknowledged writes; add them again with weight 0 or, if they will never run again, use --removed-are-gone", removed)
		}
	}
	return nil
}

// NewestEpoch returns the highest epoch of a partition's configurations on any device, or 0 if there is none.
func (r *Ring) NewestEpoch(p uint32) (epoch int64) {
	for _, d := range r.Ring.Devices() {
		if c := r.Membership(d, p).Config; c != nil {
			epoch = max(epoch, c.Epoch)
		}
	}
	return epoch
}

// FormerVoters returns the devices that have voting state in a partition without being its primaries.
func (r *Ring) FormerVoters(p uint32) []*ring.Device {
	primaries := r.Ring.Primaries(p)
	return slices.DeleteFunc(slices.Clone(r.Ring.Devices()), func(d *ring.Device) bool {
		return slices.Contains(primaries, d) || r.Membership(d, p).Incarnation == ""
	})
}

func nameOf(d *ring.Device) string { return d.Addr() + "/" + d.Device }
