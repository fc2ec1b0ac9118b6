package reconcile

import (
	"maps"
	"slices"
	"strings"
	"time"

	"apus/impl/cluster"
	"apus/impl/ring"
	"apus/impl/storage/health"
)

// This file has self-repair. It marks what has been down for the grace period as out, as Ceph does. Next then treats those
// disks like failed ones, but keeps them in the spec, so that they can return. See hold.go for how they leave the rings.

// Repair returns the successor of a document in which self-repair marks machines or disks as out, or takes them back, and
// what it changes. It returns nil if there is nothing to do, and a Wait if something is down but must stay in the rings.
func Repair(d *cluster.Document, o Observation, w *Watch) (next *cluster.Document, what string, err error) {
	if d.Released || !d.Built() {
		return nil, "", nil
	}
	for _, stage := range []func(*cluster.Document, Observation, *Watch) (*cluster.Document, string, error){clearMissed, readmit, fence, takeBack, markOut} {
		if next, what, err = stage(d, o, w); next != nil || err != nil {
			break
		}
	}
	return next, what, err
}

// edited returns a successor for an edit of the spec.
func edited(d *cluster.Document) *cluster.Document {
	next := d.Successor()
	next.Revision++
	return next
}

func names(all []cluster.Selection) string {
	var texts []string
	for _, sel := range all {
		texts = append(texts, sel.String())
	}
	return strings.Join(texts, ", ")
}

// markOut marks all that is down, or nothing: while one replica of a partition is rebuilt, the others must serve.
func markOut(d *cluster.Document, o Observation, w *Watch) (*cluster.Document, string, error) {
	next := edited(d)
	down := unrepaired(&next.Spec, w)
	if len(down) == 0 {
		return nil, "", nil
	} else if err := checkDue(next, down, w); err != nil {
		return nil, "", err
	}
	for _, sel := range down {
		sel.Node.Out = sel.Node.Out || sel.Disk == nil
		for _, disk := range sel.Disks() {
			disk.Out = true
		}
	}
	for _, check := range []func(*cluster.Document, []cluster.Selection, Observation) error{checkExtent, checkWitnesses, checkPlan, checkUnusable} {
		if err := check(next, down, o); err != nil {
			return nil, "", waitf("%s stays in the rings, because %v", names(down), err)
		}
	}
	return next, "mark " + names(down) + " as out", nil
}

// unrepaired returns the machines that are down, and such disks of the others, unless they are out or have failed already.
func unrepaired(s *cluster.Spec, w *Watch) (down []cluster.Selection) {
	isIn := func(d *cluster.Disk) bool { return !d.Out && d.State != cluster.Failed }
	for i := range s.Nodes {
		machine := cluster.Selection{Node: &s.Nodes[i]}
		if _, isDown := w.downFor(machine); isDown {
			if !machine.Node.Out && machine.Node.State != cluster.Failed || slices.ContainsFunc(machine.Disks(), isIn) {
				down = append(down, machine)
			}
			continue
		}
		for _, d := range machine.Disks() {
			disk := cluster.Selection{Node: machine.Node, Disk: d}
			if _, isDown := w.downFor(disk); isDown && isIn(d) {
				down = append(down, disk)
			}
		}
	}
	return down
}

// checkDue returns a Wait unless the grace period is over, and the operator has not held self-repair off.
func checkDue(d *cluster.Document, down []cluster.Selection, w *Watch) error {
	var left time.Duration
	for _, sel := range down {
		if sel.Node.Maintenance {
			return waitf(`%s is in maintenance; "apus cluster maintenance --end %[1]s" ends that`, sel.Node.Name)
		}
		since, _ := w.downFor(sel)
		left = max(left, d.GracePeriod()-since)
	}
	switch {
	case d.Format == 1:
		return waitf("the upgrade of the cluster's document is not finished, so %s stays in the rings", names(down))
	case d.RepairAfter == cluster.NoRepair:
		return waitf(`it is off, so %s stays in the rings; "apus cluster self-repair on" turns it on`, names(down))
	case d.Paused:
		return errPaused
	case left > 0:
		return waitf("%s is down, and the grace period ends within %d min", names(down), (left+time.Minute-1)/time.Minute)
	}
	return nil
}

// checkExtent refuses a failure that is too large to be one of hardware. One machine is not, whatever its share of the disks.
func checkExtent(next *cluster.Document, down []cluster.Selection, _ Observation) error {
	for _, sel := range down {
		inZone := slices.DeleteFunc(slices.Clone(next.Nodes), func(n cluster.Node) bool {
			return n.Region != sel.Node.Region || n.Zone != sel.Node.Zone || len(n.Disks) == 0
		})
		if len(inZone) > 1 && !slices.ContainsFunc(inZone, func(n cluster.Node) bool { return !n.Out }) {
			return waitf("all of zone r%dz%d is down, which looks like a network partition", sel.Node.Region, sel.Node.Zone)
		}
	}
	all := slices.DeleteFunc(next.Disks(), func(sel cluster.Selection) bool {
		hasLeftForGood := sel.Disk.State == cluster.Draining && !sel.Disk.Left.IsZero() // see clearMarks
		return sel.Disk.State == cluster.Failed || hasLeftForGood
	})
	out := slices.DeleteFunc(slices.Clone(all), func(sel cluster.Selection) bool { return !sel.IsOut() })
	if 4*len(out) > len(all) && slices.ContainsFunc(out, func(sel cluster.Selection) bool { return sel.Node != out[0].Node }) {
		return waitf("%d of %d disks would be out, and the limit is a quarter", len(out), len(all))
	}
	return nil
}

func checkWitnesses(_ *cluster.Document, down []cluster.Selection, o Observation) error {
	for _, sel := range down {
		switch n := sel.Node; {
		case sel.Disk != nil:
		case n.ID != 0:
			if witness := o.Witness(n); witness != "" {
				return waitf("%s reaches %s and the leader does not, which looks like a network partition", witness, sel)
			}
		case len(n.Disks) == 0 && n.Key != "": // checkUnusable asks the servers of a machine with disks
			return waitf("%s has not joined, and its proxy may still serve with the present rings", sel)
		}
	}
	return nil
}

func checkPlan(next *cluster.Document, _ []cluster.Selection, o Observation) error {
	p, err := NewPlan(next, o.Reports, o.Now)
	if err != nil {
		return err
	} else if i := slices.IndexFunc(p.Risks, func(risk string) bool { return !strings.HasSuffix(risk, soleVoterRisk) }); i >= 0 {
		return Wait(p.Risks[i] + "; " + p.Remedy(p.Risks[i]))
	}
	return nil
}

func checkUnusable(next *cluster.Document, _ []cluster.Selection, o Observation) error {
	status, err := o.Health()
	for i := 0; err == nil && i < len(status.Rings); i++ {
		err = checkRemoval(&next.Spec, o.Reports, status, status.Rings[i])
	}
	return err
}

// checkRemoval returns a Wait unless a ring can do without its devices that are out: they must be broken or not serve, and every
// partition must have a quorum without them. Otherwise their return would end an outage that their removal makes permanent.
func checkRemoval(s *cluster.Spec, reports map[string]Report, status *health.Cluster, r health.Ring) error {
	removes := false
	r.Disks = maps.Clone(r.Disks)
	for _, sel := range s.Disks() {
		i := slices.IndexFunc(r.Ring.Devices(), func(d *ring.Device) bool { return sel.Disk.Out && keyOf(d) == keyOfDisk(sel) })
		if i < 0 || sel.Disk.State == cluster.Failed {
			continue
		}
		removes = true
		id := r.Ring.Devices()[i].ID
		if reports[sel.Node.Name].Disks[sel.Disk.Name].Broken {
			delete(r.Disks, id) // it can no longer vote
		} else if disk, responds := r.Disks[id]; responds && disk.Unusable == "" && sel.Disk.Left.IsZero() {
			return waitf("%s still serves data; check the agent of %s", sel, sel.Node.Name)
		}
	}
	if !removes {
		return nil
	} else if n := r.WithoutQuorum(status.Voting(&r)); n > 0 {
		return waitf("%d partitions of the %s ring have no quorum without the disks that are down; bring them back", n, r.Name)
	}
	return nil
}

func keyOfDisk(sel cluster.Selection) deviceKey { return deviceKey{sel.Node.IP, sel.Disk.Name} }

// isBack reports whether a machine or disk has worked for a time. Its agent must know that it is out, and so have checked the age of its data.
func isBack(d *cluster.Document, sel cluster.Selection, o Observation, w *Watch, least time.Duration) bool {
	r := o.Reports[sel.Node.Name]
	return w.upFor(sel, least) && r.Version == d.Version && r.Problem == ""
}

// readmit takes back what needs no step of the rings: machines, and disks that have returned before they have left every ring.
func readmit(d *cluster.Document, o Observation, w *Watch) (*cluster.Document, string, error) {
	next := edited(d)
	back := slices.DeleteFunc(next.Disks(), func(sel cluster.Selection) bool { return !sel.IsOut() || !isBack(d, sel, o, w, 0) })
	if len(back) > 0 {
		rings, err := openRings(d, o.Now)
		if err != nil {
			return nil, "", err
		}
		inRings := devicesOf(rings)
		back = slices.DeleteFunc(back, func(sel cluster.Selection) bool { return !inRings[keyOfDisk(sel)] })
	}
	for _, sel := range back {
		sel.Node.Out, sel.Node.Fenced, sel.Disk.Out = false, false, false
	}
	for i := range next.Nodes {
		if sel := (cluster.Selection{Node: &next.Nodes[i]}); sel.Node.Out && isBack(d, sel, o, w, stepInterval(d)) {
			sel.Node.Out, sel.Node.Fenced, back = false, false, append(back, sel)
		}
	}
	if len(back) == 0 {
		return nil, "", nil
	}
	return next, "take " + names(back) + " back", nil
}

// fence sets cluster.Node.Fenced. A machine that is still in a ring is not fenced, because it must serve if it returns without the agents.
func fence(d *cluster.Document, o Observation, _ *Watch) (*cluster.Document, string, error) {
	for i, n := range d.Nodes {
		if _, responds := o.Reports[n.Name]; responds || !n.Out || n.Fenced || len(n.Disks) == 0 {
			continue
		}
		rings, err := openRings(d, o.Now)
		if err != nil {
			return nil, "", err
		}
		inRings := devicesOf(rings)
		if !slices.ContainsFunc(n.Disks, func(disk cluster.Disk) bool { return inRings[deviceKey{n.IP, disk.Name}] }) {
			next := d.Successor()
			next.Nodes[i].Fenced = true
			return next, "refuse the servers of " + n.Name + " until it is taken back", nil
		}
	}
	return nil, "", nil
}

// takeBack lets the disks that have left the rings, and work again, return to them. They wait for a change in progress unless
// something else is down, for whose data they may be the only room.
func takeBack(d *cluster.Document, o Observation, w *Watch) (*cluster.Document, string, error) {
	next := edited(d)
	back := clearMarks(d, next, o, w)
	if len(back) == 0 {
		return nil, "", nil
	}
	idle, err := Idle(d)
	if err != nil {
		return nil, "", err
	}
	if !idle && len(unrepaired(&d.Spec, w)) == 0 {
		return nil, "", waitf("%s returns to the rings after the change in progress", names(back))
	}
	return next, "take " + names(back) + " back", nil
}

// clearMarks clears Out in the successor of d for the disks that work again, and returns them. A drained disk
// has no place in the rings to return to. It stays out until it is undrained, so that the age of its data is checked then.
func clearMarks(d, next *cluster.Document, o Observation, w *Watch) (back []cluster.Selection) {
	for _, sel := range next.Disks() {
		if len(sel.Disk.Missed) > 0 { // it has yet to catch up; see clearMissed
			continue
		} else if sel.Disk.Out && !sel.Node.Out && sel.Disk.State == cluster.Active && isBack(d, sel, o, w, stepInterval(d)) {
			sel.Disk.Out, back = false, append(back, sel)
		}
	}
	return back
}

// noteAbsences updates cluster.Disk.Left after a step of the rings.
func noteAbsences(next *cluster.Document, now time.Time) error {
	rings, err := openRings(next, now)
	absent := map[deviceKey]bool{}
	for _, r := range rings {
		have := devicesOf([]*ringState{r})
		for _, sel := range next.Disks() {
			if _, used := sel.Disk.Weights[r.Name]; used && !have[keyOfDisk(sel)] {
				absent[keyOfDisk(sel)] = true
			}
		}
	}
	for _, sel := range next.Disks() {
		if !absent[keyOfDisk(sel)] {
			sel.Disk.Left = time.Time{}
		} else if sel.Disk.Out && sel.Disk.Left.IsZero() {
			sel.Disk.Left = now.UTC()
		}
	}
	return err
}

// devicesOf returns the devices that are in any of some rings.
func devicesOf(rings []*ringState) map[deviceKey]bool {
	all := map[deviceKey]bool{}
	for _, r := range rings {
		for _, d := range r.builder.Devices() {
			all[keyOf(&d.Device)] = true
		}
	}
	return all
}
