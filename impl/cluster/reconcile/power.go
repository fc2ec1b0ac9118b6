package reconcile

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"apus/impl/cluster"
	"apus/impl/storage/health"
)

// This file raises the partition power of object rings, by one at a time:
//
//	prepare, order the relink, increase, order the cleanup, finish
//
// Like any step, each waits until all machines have had the rings for the step interval, so no relinker begins while a proxy
// has the previous ring. The increase and the finish also wait for every device of the ring, so none of those misses a step.
//
// From the preparation to the finish, the ring changes only to rebuild failed devices. The relinkers then begin their step again.
// A disk that is out at the increase or the finish is marked in cluster.Disk.Missed, and has no weight in that ring until it has
// moved its objects to their partitions. Replication would otherwise spread them under the wrong ones, where no deletion reaches them.

// RelinkProgress is how far the relinker has got with its step on a disk, in partitions.
type RelinkProgress struct {
	Done     int  `json:"done"`
	Total    int  `json:"total"`
	Finished bool `json:"finished"`
}

func (r *ringState) increasing() bool { return r.builder.NextPartPower() != 0 }

// prepared reports whether the ring is between the preparation and the increase.
func (r *ringState) prepared() bool { return r.builder.NextPartPower() > r.builder.PartPower() }

// raising reports whether the ring needs another step of this file.
func (r *ringState) raising() bool { return r.increasing() || r.builder.PartPower() < r.PartPower }

// rebuilds reports whether the ring still has failed devices.
func (r *ringState) rebuilds() bool {
	failed := r.failed()
	for _, d := range r.builder.Devices() {
		if failed(&d.Device) {
			return true
		}
	}
	return false
}

// stepPowerOrRings takes a step of an increase if one is due and no ring has failed devices, and otherwise calls stepRings.
func stepPowerOrRings(next *cluster.Document, rings []*ringState, o Observation, since health.UnixTime) (what string, err error) {
	var waiting error
	urgent := slices.ContainsFunc(rings, (*ringState).rebuilds)
	for _, r := range rings {
		if urgent || !r.raising() || r.pending && !r.increasing() {
			continue
		}
		if what, err = stepPower(next, r, o, since); !errors.As(err, new(Wait)) {
			return what, err
		}
		waiting = cmp.Or(waiting, err)
	}
	rings = slices.DeleteFunc(rings, func(r *ringState) bool { return !r.pending || r.increasing() && !r.rebuilds() })
	if len(rings) == 0 && waiting != nil && !next.Forced {
		return "", waiting
	}
	return stepRings(next, accountsFirst(rings), o, since)
}

// stepPower takes the next step of a ring's increase. If it returns a Wait, it has changed nothing.
func stepPower(next *cluster.Document, r *ringState, o Observation, since health.UnixTime) (what string, err error) {
	status, err := o.Health()
	if err != nil {
		return "", err
	}
	b, stored, g := r.builder, next.Builders[r.Name], gate{status, &next.Spec, o.Reports, since}
	settling := []*ringState{r}
	if g.needsRepair(r) { // "apus repair-voters" refuses a ring during an increase, so that must end without a healthy ring
		settling = nil
	}
	switch {
	case !r.increasing():
		if err := g.check([]*ringState{r}); err != nil {
			return "", err
		}
		b.PrepareIncrease()
		what = fmt.Sprintf("prepare the %s ring for the partition power %d", r.Name, b.NextPartPower())
	case r.prepared() && (b.PartPower() >= r.PartPower || settling == nil):
		b.CancelIncrease()
		what = fmt.Sprintf("cancel the increase of the %s ring", r.Name)
	case !stored.Relink:
		if err := g.check(nil); err != nil {
			return "", err
		}
		stored.Relink = true
		next.Builders[r.Name] = stored
		return fmt.Sprintf("let the disks of the %s ring %s", r.Name, r.relinkerStep()), nil
	default:
		if err := cmp.Or(r.awaitRelinkers(next, o.Reports), g.check(settling)); err != nil {
			return "", err
		}
		noteMissed(next, r, o.Reports)
		if what = fmt.Sprintf("increase the partition power of the %s ring to %d", r.Name, b.NextPartPower()); !b.Increase() {
			b.FinishIncrease()
			what = fmt.Sprintf("finish the %s ring at the partition power %d", r.Name, b.PartPower())
		}
	}
	next.RingsVersion, next.Forced = next.Version, false
	return what, store(next, r, stored.Converging || !r.increasing()) // the smaller partitions may allow a better balance
}

// needsRepair reports whether a ring has partitions that only "apus repair-voters" makes healthy.
func (g gate) needsRepair(r *ringState) bool {
	status := g.ring(r.Name)
	return slices.ContainsFunc(status.VoterFindings(g.status.Voting(status)), func(f health.Finding) bool {
		return f.Kind == health.VotersLost || f.Kind == health.VotersOutdated
	})
}

func (r *ringState) relinkerStep() string {
	if r.prepared() {
		return "relink"
	}
	return "clean up"
}

// disks returns the disks that the ring has.
func (r *ringState) disks(s *cluster.Spec) []cluster.Selection {
	have := devicesOf([]*ringState{r})
	return slices.DeleteFunc(s.Disks(), func(sel cluster.Selection) bool { return !have[keyOfDisk(sel)] })
}

// awaitRelinkers returns a Wait unless all devices of the ring have finished their step.
func (r *ringState) awaitRelinkers(d *cluster.Document, reports map[string]Report) error {
	for _, sel := range r.disks(&d.Spec) {
		disk := reports[sel.Node.Name].Disks[sel.Disk.Name]
		switch p := disk.Relinked[r.Name]; {
		case disk.Problem != "":
			return waitf("%s cannot %s: %s", sel, r.relinkerStep(), disk.Problem)
		case p.Total == 0 && !p.Finished && sel.Node.OwnConfig:
			return waitf("%s has yet to %s; if its object server has run since before the machine joined, restart it", sel, r.relinkerStep())
		case p.Total == 0 && !p.Finished:
			return waitf("%s has yet to %s; if that lasts, see the log of apus-node on %s", sel, r.relinkerStep(), sel.Node.Name)
		case !p.Finished:
			return waitf("%s has yet to %s %d of %d partitions; if that lasts, see the log of apus-node on %s",
				sel, r.relinkerStep(), p.Total-p.Done, p.Total, sel.Node.Name)
		}
	}
	return nil
}

// noteMissed marks the disks that may have objects of a ring, and are not in it. It also fences the silent machines that are
// out, even those without disks, whose proxies would look for objects in the wrong partitions.
func noteMissed(next *cluster.Document, r *ringState, reports map[string]Report) {
	have := devicesOf([]*ringState{r})
	for _, sel := range next.Disks() {
		if _, used := sel.Disk.Weights[r.Name]; used && !sel.Disk.Left.IsZero() && !have[keyOfDisk(sel)] && !slices.Contains(sel.Disk.Missed, r.Name) {
			sel.Disk.Missed = append(sel.Disk.Missed, r.Name)
		}
	}
	for i, n := range next.Nodes {
		if _, responds := reports[n.Name]; n.Out && !responds {
			next.Nodes[i].Fenced = true
		}
	}
}

// clearMissed is the stage of Repair that clears the marks of the disks which have caught up with a ring.
func clearMissed(d *cluster.Document, o Observation, _ *Watch) (*cluster.Document, string, error) {
	for i, sel := range d.Disks() {
		report := o.Reports[sel.Node.Name]
		for j, name := range sel.Disk.Missed {
			if report.Version == d.Version && report.Disks[sel.Disk.Name].Relinked[name].Finished {
				next := edited(d)
				disk := next.Disks()[i].Disk
				disk.Missed = slices.Delete(disk.Missed, j, j+1)
				return next, fmt.Sprintf("note that %s has caught up with the partition power of the %s ring", sel, name), nil
			}
		}
	}
	return nil, "", nil
}

// raiseAtOnce gives the rings of a plan their final partition power, which moves no data.
func raiseAtOnce(rings []*ringState) {
	for _, r := range rings {
		for b := r.builder; r.raising(); r.pending = true {
			if b.PartPower() < r.PartPower {
				b.PrepareIncrease()
				b.Increase()
			}
			b.CancelIncrease()
			b.FinishIncrease()
		}
	}
}

// Increase describes a ring whose partition power is being raised.
type Increase struct {
	Ring   string `json:"ring"`
	Power  int    `json:"part_power"`
	Target int    `json:"target"`
	// Step is "prepare", "relink" or "clean up".
	Step string `json:"step"`
	// Finished counts the disks that have finished the step, out of Disks. Percent includes the work of the others.
	Finished int `json:"finished_disks"`
	Disks    int `json:"disks"`
	Percent  int `json:"percent"`
}

// Increases returns the increases that are not finished.
func Increases(d *cluster.Document, o Observation) (all []Increase, err error) {
	rings, err := openRings(d, o.Now)
	for _, r := range rings {
		if !r.raising() {
			continue
		}
		disks, percents := r.disks(&d.Spec), 0
		x := Increase{Ring: r.Name, Power: r.builder.PartPower(), Target: r.PartPower, Step: "prepare", Disks: len(disks)}
		if r.increasing() {
			x.Step = r.relinkerStep()
		}
		for _, sel := range disks {
			report := o.Reports[sel.Node.Name]
			if p := report.Disks[sel.Disk.Name].Relinked[r.Name]; p.Finished && report.Version == d.Version {
				x.Finished, percents = x.Finished+1, percents+100
			} else if p.Total > 0 && report.Version == d.Version {
				percents += 100 * p.Done / p.Total
			}
		}
		x.Percent = percents / max(len(disks), 1)
		all = append(all, x)
	}
	return all, err
}
