// Package reconcile decides how the rings of a cluster change. It does no I/O.
//
// [Step] moves one ring towards the wanted devices, and never moves two replicas of a partition. [Settled] says whether
// the data has followed the last step. [Next] combines them for a managed cluster, and [NewPlan] runs all steps in
// advance to show an operator what a change will do. [Repair] takes dead machines and disks out of the rings, and back.
package reconcile

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"apus/impl/ring"
	"apus/impl/ring/builder"
)

// Target is a device that a ring should have.
type Target struct {
	ring.Device
	// Failed means that the device may have lost its data, which is rebuilt from the other replicas.
	Failed bool
	// Hold keeps a failed device in the ring without partitions, with this as its meta field. If it is empty, the device leaves.
	Hold string
}

// Change is the effect of a step on a ring.
type Change struct {
	Added, Removed []ring.Device
	// Edited reports that a weight, a zone, a hold or the number of replicas has changed.
	Edited bool
	// Moved counts the replicas of partitions that have another device.
	Moved int
}

// Empty reports whether the ring is as before.
func (c Change) Empty() bool { return len(c.Added)+len(c.Removed)+c.Moved == 0 && !c.Edited }

// minImprovement is the gain, in percentage points, that justifies moving data in a ring whose devices stay the same.
const minImprovement = 1

// Step moves b one rebalance towards the targets, as if min_part_hours had passed. A device that is no target is drained, and
// removed by a later step. While there are failed devices, only their replicas move. If the change is empty, b must be discarded.
func Step(b *builder.Builder, targets []Target) (Change, error) { return step(b, targets, 0) }

// step is like Step, but can add replicas instead of moving one.
func step(b *builder.Builder, targets []Target, added float64) (Change, error) {
	before, devices := rows(b), b.Devices()
	c, rebuilds, err := edit(b, targets)
	if err == nil && added > 0 {
		c.Edited, err = true, b.SetReplicas(b.Replicas()+added)
	}
	if err != nil {
		return c, err
	}
	was, err := measure(b)
	if err != nil {
		return c, err
	}
	hours := b.MinPartHours()
	if b.PretendMinPartHoursPassed(); rebuilds || added > 0 {
		err = b.SetMinPartHours(1)
		b.PretendAllMoved()
	}
	_, failed := b.Rebalance(builder.SeedNumber(uint64(b.Version())))
	if failed == nil {
		failed = restoreHeld(b, devices, targets)
	}
	if err = errors.Join(err, failed, b.SetMinPartHours(hours)); err != nil {
		return c, err
	}
	moved, err := countMoves(before, rows(b))
	is, failed := measure(b)
	if !c.Empty() || is.betterThan(was) {
		c.Moved = moved
	}
	return c, errors.Join(err, failed, b.Validate())
}

// restoreHeld puts the held devices back under their IDs. A builder takes all partitions off a device only when it removes that.
func restoreHeld(b *builder.Builder, before []builder.Device, targets []Target) error {
	holds := map[deviceKey]string{}
	for _, t := range targets {
		holds[keyOf(&t.Device)] = t.Hold
	}
	for _, d := range before {
		if _, present := b.Device(d.ID); present || holds[keyOf(&d.Device)] == "" {
			continue
		}
		d.Weight, d.Meta = 0, holds[keyOf(&d.Device)]
		if err := b.AddDeviceAt(d.Device); err != nil {
			return err
		}
	}
	if !b.DevsChanged() {
		return nil
	}
	_, err := b.Rebalance(builder.SeedNumber(uint64(b.Version()))) // no partition may move during a rebuild
	return err
}

type deviceKey struct{ ip, name string }

func keyOf(d *ring.Device) deviceKey { return deviceKey{d.IP, d.Device} }

// Differs reports whether Step would change the devices of b.
func Differs(b *builder.Builder, targets []Target) bool {
	have := map[deviceKey]ring.Device{}
	for _, d := range b.Devices() {
		have[keyOf(&d.Device)] = d.Device
	}
	for _, t := range targets {
		d, present := have[keyOf(&t.Device)]
		if delete(have, keyOf(&t.Device)); present && (t.Failed || !samePlace(d, t.Device)) || !present && t.Weight > 0 {
			return true
		}
	}
	return len(have) > 0
}

// samePlace reports whether a device needs no edit to match a target that has not failed.
func samePlace(d, want ring.Device) bool {
	if isHeld(&d) {
		return false
	}
	return d.Weight == want.Weight && d.Region == want.Region && d.Zone == want.Zone
}

// place gives the device with an ID the weight and the zone of a target, and ends any hold.
func place(b *builder.Builder, id int, t Target) error {
	release := func(d *ring.Device) {
		if isHeld(d) {
			d.Meta = ""
		}
	}
	return errors.Join(b.SetWeight(id, t.Weight), b.SetRegion(id, t.Region), b.SetZone(id, t.Zone), b.UpdateInfo(id, release))
}

// edit changes the devices of b, and reports whether it has removed failed ones.
func edit(b *builder.Builder, targets []Target) (c Change, rebuilds bool, err error) {
	wanted, present := map[deviceKey]Target{}, map[deviceKey]bool{}
	for _, t := range targets {
		wanted[keyOf(&t.Device)] = t
	}
	devices := b.Devices()
	rebuilds = slices.ContainsFunc(devices, func(d builder.Device) bool { return wanted[keyOf(&d.Device)].Failed })
	orphaned := map[int]int{} // the partitions that lose a replica in this step
	for _, d := range devices {
		t, isTarget := wanted[keyOf(&d.Device)]
		if present[keyOf(&d.Device)] = true; !isTarget || t.Failed {
			t.Device = d.Device
			t.Weight = 0
		}
		drained := !isTarget && d.Weight == 0 && d.Parts == 0 && !rebuilds // it cannot hand off its last copies to a failed device
		switch rebuilt := t.Failed && claim(orphaned, b.PartsOn([]int{d.ID})); {
		case rebuilt && t.Hold != "": // see restoreHeld
			c.Edited, err = true, b.RemoveDevice(d.ID)
		case drained, rebuilt:
			c.Removed, err = append(c.Removed, d.Device), b.RemoveDevice(d.ID)
		case !samePlace(d.Device, t.Device):
			c.Edited, err = true, place(b, d.ID, t)
		}
		if err != nil {
			return c, false, err
		}
	}
	for _, t := range targets {
		if !present[keyOf(&t.Device)] && t.Weight > 0 {
			if i := slices.IndexFunc(devices, func(d builder.Device) bool { return d.IP == t.IP }); i >= 0 { // a machine may have addresses of its own
				t.Port, t.ReplicationIP, t.ReplicationPort = devices[i].Port, devices[i].ReplicationIP, devices[i].ReplicationPort
			}
			if t.ID, err = b.AddDevice(t.Device); err != nil {
				return c, false, err
			}
			c.Added = append(c.Added, t.Device)
		}
	}
	return c, rebuilds, nil
}

// claim adds partitions to a set, unless it has one of them already.
func claim(set, partitions map[int]int) bool {
	for p := range partitions {
		if set[p] > 0 {
			return false
		}
	}
	for p := range partitions {
		set[p]++
	}
	return true
}

// rows returns the device IDs by replica and partition. There are none before the first rebalance.
func rows(b *builder.Builder) (all [][]int) {
	for row := b.Row(0); row != nil; row = b.Row(len(all)) {
		all = append(all, row)
	}
	return all
}

// countMoves compares two assignments. It returns an error if they differ in two replicas of a partition.
func countMoves(before, after [][]int) (moved int, err error) {
	if len(before) == 0 {
		return 0, nil
	}
	for part := range before[0] {
		n := 0
		for r := range before {
			if part < len(before[r]) && before[r][part] != after[r][part] {
				n++
			}
		}
		if moved += n; n > 1 {
			return moved, fmt.Errorf("the step would move %d replicas of partition %d", n, part)
		}
	}
	for _, row := range after[len(before):] {
		moved += len(row)
	}
	return moved, nil
}

// quality holds the faults of an assignment, in percent.
type quality struct {
	// worst and mean are the largest and the average deviation of a device from its share.
	worst, mean, dispersion float64
	draining                bool
}

func measure(b *builder.Builder) (q quality, err error) {
	balances, err := b.BalancePerDevice()
	for _, d := range b.Devices() {
		deviation := math.Abs(balances[d.ID])
		q.worst, q.mean = max(q.worst, deviation), q.mean+deviation/float64(len(balances))
	}
	q.dispersion, _ = b.Dispersion()
	q.draining = slices.ContainsFunc(b.Devices(), func(d builder.Device) bool { return d.Weight == 0 && d.Parts > 0 })
	return q, err
}

// betterThan puts dispersion first, so that the steps cannot go round in circles.
func (q quality) betterThan(was quality) bool {
	switch {
	case was.draining, q.dispersion < was.dispersion:
		return true
	case q.dispersion > was.dispersion:
		return false
	}
	return was.mean-q.mean >= minImprovement || was.worst-q.worst >= minImprovement && q.mean <= was.mean
}
