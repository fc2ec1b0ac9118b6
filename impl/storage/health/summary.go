package health

import (
	"slices"

	"apus/impl/event"
)

// Summary condenses one daemon's record of a device.
type Summary struct {
	Partitions int64 `json:"partitions"`
	// Items counts the items in the partitions that were checked.
	Items    int64 `json:"things"`
	Missing  int64 `json:"missing"` // replicas that other devices lack, and local ones in quarantine
	Outdated int64 `json:"outdated"`
	Damaged  int64 `json:"damaged"`
	// Unknown counts partitions that are unchecked, or for which another device did not
	// respond.
	Unknown int64 `json:"partitions_unknown"`
	// Oldest is the time of the oldest check, or 0 if a partition was never checked.
	Oldest UnixTime `json:"oldest"`
}

// Summary summarizes the record.
func (s *Record) Summary() Summary {
	out := Summary{Partitions: int64(len(s.Entries)), Oldest: s.ListedAt}
	for _, e := range s.Entries {
		out.Items += e.Items
		out.Missing += e.Missing
		out.Outdated += e.Outdated
		out.Damaged += e.Damaged
		if e.At == 0 || len(e.Unknown) > 0 {
			out.Unknown++
		}
		out.Oldest = min(out.Oldest, e.At)
	}
	for _, a := range s.Quarantined {
		if !a.Restored {
			out.Missing++
		}
	}
	return out
}

// unconfirmed counts the replicas on devices that did not respond. A Summary has only their partitions, as unknown.
func (s *Record) unconfirmed() (n int64) {
	for _, e := range s.Entries {
		for _, id := range e.Unknown {
			if !slices.Contains(e.Lacking, id) { // otherwise Missing or Outdated covers it
				n += e.Items
			}
		}
	}
	return n
}

// event counts unconfirmed replicas as missing, because a dead machine never reports that it has lost them.
func (s *Record) event(ring, device string, task Task) event.Copies {
	sum := s.Summary()
	sum.Missing += s.unconfirmed()
	return event.Copies{
		Ring: ring, Device: device, Task: string(task), Good: max(0, sum.Items-sum.Missing-sum.Outdated),
		Missing: sum.Missing, Outdated: sum.Outdated, Damaged: sum.Damaged, Unknown: sum.Unknown, Oldest: int64(sum.Oldest),
	}
}

// Overview returns the node's summaries by device and task.
func (a *NodeStatus) Overview() map[string]any {
	out := map[string]any{}
	for name, d := range a.Devices {
		one := map[string]any{string(Compare): nil, string(Audit): nil}
		if d.Unusable != "" {
			one["fault"] = d.Unusable
		}
		if d.Compared != nil {
			sum := d.Compared.Summary()
			sum.Missing += int64(len(d.Quarantine.Lost))
			one[string(Compare)] = sum
		}
		if d.Audited != nil {
			one[string(Audit)] = d.Audited.Summary()
		}
		out[name] = one
	}
	return out
}
