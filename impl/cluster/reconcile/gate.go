package reconcile

import (
	"cmp"
	"slices"

	"apus/impl/cluster"
	"apus/impl/ring"
	"apus/impl/storage/health"
)

// gate decides whether the state of the data allows a step.
type gate struct {
	status  *health.Cluster
	spec    *cluster.Spec
	reports map[string]Report
	since   health.UnixTime
}

func (g gate) ring(name string) *health.Ring {
	return &g.status.Rings[slices.IndexFunc(g.status.Rings, func(r health.Ring) bool { return r.Name == name })]
}

// failed returns the test for the devices of a ring that have been marked as failed, or are out.
func (r *ringState) failed() func(*ring.Device) bool {
	keys := map[deviceKey]bool{}
	for _, t := range r.targets {
		keys[keyOf(&t.Device)] = t.Failed
	}
	return func(d *ring.Device) bool { return keys[keyOf(d)] }
}

// check returns a Wait unless the last step of some rings is complete.
func (g gate) check(rings []*ringState) error {
	for _, r := range rings {
		status, failed := g.ring(r.Name), r.failed()
		var err error
		if g.spec.Forced {
			err = g.awaitGroup(r)
		} else if slices.ContainsFunc(status.Ring.Devices(), failed) {
			err = cmp.Or(checkRemoval(g.spec, g.reports, g.status, *status), survivorsSettled(*status, failed, g.since))
		} else {
			err = Settled(*status, g.status.Voting(status), g.since)
		}
		if err != nil {
			return err
		}
	}
	if g.spec.Forced {
		return nil
	}
	// The agents vouch for their own machines. These findings are about proxies that have none.
	return firstFailure(slices.DeleteFunc(g.status.Findings(), func(f health.Finding) bool { return f.Kind != health.ProxyRingsDiffer }))
}

// checkChange returns a Wait unless the devices that a step adds work, and those that it removes have failed or are empty.
func (g gate) checkChange(r *ringState, c Change) error {
	for _, d := range c.Added {
		n := g.spec.Nodes[slices.IndexFunc(g.spec.Nodes, func(n cluster.Node) bool { return n.IP == d.IP })]
		if why := g.reports[n.Name].Disks[d.Device].Problem; why != "" {
			return waitf("the new disk %s:%s cannot be used: %s", n.Name, d.Device, why)
		}
	}
	failed := r.failed()
	return Emptied(*g.ring(r.Name), slices.DeleteFunc(slices.Clone(c.Removed), func(d ring.Device) bool { return failed(&d) }), g.since)
}
