package cluster

import (
	"fmt"
	"slices"

	"apus/impl/config/defaults"
	"apus/impl/lib/caspaxos"
	"apus/impl/ring"
	"apus/impl/ring/builder"
	"apus/impl/storage/health"
)

// This file has the edits of a spec that concern the number of replicas.
//
// The voter of a strong policy with one replica cannot move. Each ring of such a cluster therefore has a single disk,
// and the other disks have no weight in it until the operator raises the replicas.

// RaiseCommand is the command that gives a cluster redundancy.
const RaiseCommand = "apus cluster set-replicas 3"

// SetStrong makes the first policy strongly consistent. The cluster must have no rings yet.
func (s *Spec) SetStrong() {
	s.setOptions(SwiftConf, defaults.For(AdminAccount).In(defaults.PolicySection))
}

// HasSingleDisk reports whether a ring must not have more than one disk.
func (s *Spec) HasSingleDisk(r Ring) bool { return r.Replicas == 1 && s.IsStrong(r) }

// IsStrong reports whether a ring is that of a strong policy, or has the accounts or containers of one.
func (s *Spec) IsStrong(r Ring) bool {
	sw, err := s.Swift()
	if err != nil {
		return false // Validate reports it
	}
	kind, index := r.Server()
	return kind == health.Objects && sw.Policies.IsStrong(index) || kind != health.Objects && sw.Policies.HasStrong()
}

// isGrowing reports whether a builder is between one replica on one disk and three.
func isGrowing(b *builder.Builder) bool {
	_, hasFirst := b.FirstDevice()
	return hasFirst && b.Replicas() == 2 && len(b.Devices()) >= caspaxos.MinGroup
}

// takesDisk reports whether a new disk gets a weight in a ring.
func (s *Spec) takesDisk(r Ring) bool {
	return !s.HasSingleDisk(r) || !slices.ContainsFunc(s.Disks(), func(sel Selection) bool {
		return sel.Disk.Weights[r.Name] > 0 && sel.Disk.State != Failed
	})
}

// SetReplicas raises the number of replicas of the accounts, the containers and a policy, which is the default one if name is empty.
func (s *Spec) SetReplicas(name string, replicas int) error {
	sw, err := s.Swift()
	if err != nil {
		return err
	}
	p := sw.Policies.Default()
	if name != "" {
		p = sw.Policies.ByName(name)
	}
	switch {
	case p == nil:
		return fmt.Errorf(`the cluster has no policy %q; "apus cluster status" lists them`, name)
	case replicas != caspaxos.MinGroup:
		return fmt.Errorf(`the replicas can only be raised to %d, not set to %d; "apus cluster add-policy" can create a policy with more`, caspaxos.MinGroup, replicas)
	}
	raised := false
	for i := range s.Rings {
		r := &s.Rings[i]
		if kind, index := r.Server(); r.Replicas >= replicas || kind == health.Objects && (index != p.Index || p.EC != nil) {
			continue
		}
		if s.HasSingleDisk(*r) {
			s.addUnusedDisks(r.Name)
		}
		r.Replicas, raised = replicas, true
	}
	if !raised {
		return fmt.Errorf("the accounts, the containers and the policy %s already have at least %d replicas, or erasure coding", p.Name, replicas)
	}
	return nil
}

func (s *Spec) addUnusedDisks(ring string) {
	for _, sel := range s.Disks() {
		if _, used := sel.Disk.Weights[ring]; !used && sel.Disk.State != Failed {
			sel.Disk.Weights[ring] = s.weightOf(sel.Disk.Size)
		}
	}
}

// pendingReplicas returns the arguments of the command that gives a ring the replicas which it lacks, or nil.
func (d *Document) pendingReplicas(name string, built *ring.Ring) (commands []string) {
	spec := d.Rings[slices.IndexFunc(d.Rings, func(r Ring) bool { return r.Name == name })]
	sw, err := d.Swift()
	if kind, index := spec.Server(); err == nil && kind == health.Objects && built.Replicas() < spec.Replicas {
		return []string{fmt.Sprintf("set-replicas %d --policy %s", spec.Replicas, sw.Policies.ByIndex(index).Name)}
	}
	return nil
}
