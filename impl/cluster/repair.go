package cluster

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"apus/impl/config"
)

// Values of Spec.RepairAfter.
const (
	// DefaultRepairAfter exceeds the time of a reboot.
	DefaultRepairAfter = 10 * time.Minute
	MinRepairAfter     = time.Minute
	MaxRepairAfter     = 24 * time.Hour
	// NoRepair means that the operator has turned self-repair off. Zero stands for DefaultRepairAfter.
	NoRepair time.Duration = -1
)

// GracePeriod returns for how long a machine or disk must be down before self-repair marks it as out, or NoRepair.
func (s *Spec) GracePeriod() time.Duration { return cmp.Or(s.RepairAfter, DefaultRepairAfter) }

// Disks returns every disk with its machine.
func (s *Spec) Disks() (all []Selection) {
	for i := range s.Nodes {
		for j := range s.Nodes[i].Disks {
			all = append(all, Selection{&s.Nodes[i], &s.Nodes[i].Disks[j]})
		}
	}
	return all
}

// IsOut reports whether self-repair keeps any of the selected disks out of the rings.
func (sel Selection) IsOut() bool {
	return slices.ContainsFunc(sel.Disks(), func(d *Disk) bool { return d.Out })
}

// MaxTimeOut returns for how long a disk can be out, and still return with its data. After reclaim_age that would bring deleted
// objects back. The margin allows for the precision of the disk's label.
func (s *Spec) MaxTimeOut() time.Duration {
	const week = 7 * 24 * time.Hour
	least := week
	for _, name := range s.FileNames() {
		f, err := config.Parse(s.Files[name], name)
		if err != nil || !isStorageConf(name) {
			continue
		}
		for _, section := range append([]string{"DEFAULT"}, f.Sections()...) {
			least = min(least, f.Section(section).Seconds("reclaim_age", week))
		}
	}
	return least * 3 / 4
}

func checkRepairAfter(d time.Duration) error {
	if d != 0 && d != NoRepair && (d < MinRepairAfter || d > MaxRepairAfter) {
		return fmt.Errorf("the grace period of self-repair is %v; it must be from %v to %v", d, MinRepairAfter, MaxRepairAfter)
	}
	return nil
}
