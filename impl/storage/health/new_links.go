package health

import (
	"slices"

	"apus/impl/ring"
)

// ignoreNewLinks removes from the status of a prepared ring the new partition directories that may hold only the links of recent
// writes. Until the replicators' next pass, each counts as a handoff or as an incomplete replica, so a ring that clients write
// to would never look healthy. A record then vouches only for the time at which those directories did not exist.
func (r *Ring) ignoreNewLinks() {
	if r.Ring.Info().NextPartPower <= r.Ring.PartPower() {
		return
	}
	for _, d := range r.Ring.Devices() {
		record := r.Disks[d.ID].Compared
		if record == nil {
			continue
		}
		for part, e := range record.Entries {
			if e.Fresh && int(part) < r.Ring.Partitions() && r.mayHoldOnlyLinks(d, part) {
				record.SavedAt = min(record.SavedAt, e.At)
				delete(record.Entries, part)
			}
		}
	}
}

// mayHoldOnlyLinks reports whether a new directory of a device need not have any of the partition's older objects.
func (r *Ring) mayHoldOnlyLinks(d *ring.Device, part uint32) bool {
	primaries := r.Ring.Primaries(part)
	if !slices.Contains(primaries, d) {
		return slices.Contains(r.Ring.Primaries(part/2), d)
	}
	return !slices.ContainsFunc(primaries, func(peer *ring.Device) bool {
		record := r.Disks[peer.ID].Compared
		return record != nil && record.Entries[part].Items > 0
	})
}
