package cluster

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"apus/impl/storage/health"
)

// This file has what a document says about partition power increases. Ring.PartPower is the target, and the builder is the state.

// SetPartPower sets the target of a policy's ring, or with an empty name that of the default policy. It returns the policy's
// name, and the power that the ring has now. A target at that power cancels an increase that is only prepared.
func (d *Document) SetPartPower(policy string, power int) (name string, now int, err error) {
	sw, err := d.Swift()
	switch {
	case err != nil:
		return "", 0, err
	case d.Format == 1:
		return "", 0, ErrFormat1
	case !d.Built():
		return "", 0, errors.New("the cluster is still building its rings; try again when it has them")
	}
	p := sw.Policies.Default()
	if policy != "" {
		p = sw.Policies.ByName(policy)
	}
	if p == nil {
		return "", 0, fmt.Errorf("there is no storage policy %q; name one of %v, since only object rings can be increased", policy, sw.Policies.Offered())
	}
	b, err := d.Builders[p.RingName()].Open(time.Time{})
	switch {
	case err != nil:
		return "", 0, err
	case power < b.PartPower():
		return "", 0, fmt.Errorf("the policy %s has the partition power %d, which cannot be decreased to %d; add a policy with --part-power instead", p.Name, b.PartPower(), power)
	case power > MaxPartPower:
		return "", 0, fmt.Errorf("the partition power %d is too high; a managed cluster allows up to %d", power, MaxPartPower)
	}
	d.Rings[slices.IndexFunc(d.Rings, func(r Ring) bool { return r.Name == p.RingName() })].PartPower = power
	return p.Name, b.PartPower(), nil
}

// Relinking returns the disks of a node that must run the relinker for a ring: those that take part in the present step of an
// increase, and those that have missed one.
func (d *Document) Relinking(n *Node, ring string) (present, missed []string) {
	for _, disk := range n.Disks {
		switch _, used := disk.Weights[ring]; {
		case !used, disk.State == Failed:
		case slices.Contains(disk.Missed, ring):
			missed = append(missed, disk.Name)
		case d.Builders[ring].Relink && !disk.Out:
			present = append(present, disk.Name)
		}
	}
	return present, missed
}

// pendingIncreases returns the arguments of the commands that repeat the increases which are not finished.
func (d *Document) pendingIncreases() (commands []string, err error) {
	sw, err := d.Swift()
	if err != nil {
		return nil, err
	}
	for _, r := range d.Rings {
		kind, index := r.Server()
		if kind != health.Objects || d.Builders[r.Name].File == nil {
			continue
		}
		b, err := d.Builders[r.Name].Open(time.Time{})
		if err != nil {
			return nil, err
		} else if b.PartPower() < r.PartPower || b.NextPartPower() != 0 {
			commands = append(commands, fmt.Sprintf("set-partition-power %d --policy %s", r.PartPower, sw.Policies.ByIndex(index).Name))
		}
	}
	return commands, nil
}
