package reconcile

import (
	"slices"

	"apus/impl/cluster"
	"apus/impl/lib/caspaxos"
	"apus/impl/ring"
	"apus/impl/ring/builder"
)

// A device that has failed may work again at any moment. Until its successors vote, it is then the only thing that lets a
// partition survive the next failure, and it can vote only while the ring has it. So it leaves a ring in up to three steps:
//
//  1. Its partitions go to other devices. It stays as their incumbent, for which the voters wait (caspaxos.MetaAway).
//  2. Once the survivors have copied all data, the voters may take over from it (caspaxos.MetaGivenUp).
//  3. Once no partition depends on it, it is removed.

func isHeld(d *ring.Device) bool { return caspaxos.IsHeld(d.Meta) }

// holdFailed sets Target.Hold for the next step of a ring that has passed the gate. It returns a Wait if the ring has failed
// devices, and all of them wait for the voters.
func (g gate) holdFailed(r *ringState) (wait error) {
	devices := map[deviceKey]builder.Device{}
	for _, d := range r.builder.Devices() {
		devices[keyOf(&d.Device)] = d
	}
	advances := false
	for i, t := range r.targets {
		d, present := devices[keyOf(&t.Device)]
		if !present || !t.Failed {
			continue
		}
		hold := g.nextHold(r, d)
		r.targets[i].Hold = hold
		advances = advances || hold != caspaxos.MetaGivenUp || d.Meta != hold
		wait = waitf("the successors of %s/%s do not vote yet in the %s ring; if that lasts, check the replicators, "+
			`or take the next step with "apus cluster resume --force"`, d.IP, d.Device.Device, r.Name)
	}
	if advances {
		return nil
	}
	return wait
}

// nextHold returns the Target.Hold of a failed device.
func (g gate) nextHold(r *ringState, d builder.Device) string {
	status := g.ring(r.Name)
	node := &g.spec.Nodes[slices.IndexFunc(g.spec.Nodes, func(n cluster.Node) bool { return n.IP == d.IP })]
	disk, responds := status.Disks[d.ID]
	serves := responds && disk.Unusable == ""
	switch {
	case node.State == cluster.Failed: // it is locked out
		return ""
	case node.Disk(d.Device.Device).State == cluster.Failed && !serves: // the operator knows that it is lost
		return ""
	case d.Parts > 0:
		return caspaxos.MetaAway
	case status.DependingOn(d.ID, g.status.Voting(status)) == 0:
		return ""
	case g.spec.Forced && d.Meta == caspaxos.MetaGivenUp:
		return ""
	}
	return caspaxos.MetaGivenUp
}

// dropHolds undoes holdFailed, so that later steps can be estimated.
func (r *ringState) dropHolds() {
	for i := range r.targets {
		r.targets[i].Hold = ""
	}
}
