package managed

import (
	"context"
	"math/rand/v2"

	"apus/impl/ring"
)

// grow lets two or three machines join a cluster that has started on one disk, and gives it three replicas. In any other cluster it only adds machines.
func (o *Operator) grow(ctx context.Context, rng *rand.Rand) {
	if o.founder == nil {
		o.addMachines(ctx, rng)
		return
	}
	for _, m := range o.spares()[:pick(rng, 2, 2, 3)] {
		m.wanted = true
	}
	o.spawn(&o.tasks, func() {
		for end := o.world.Elapsed() + convergenceBound; o.history.latest().Rings[0].Replicas == 1 && !o.failed(); o.sleep(pollInterval) {
			if o.world.Elapsed() > end {
				o.failWith(o.describe(ctx), "convergence", "set-replicas is refused for %v", convergenceBound)
			} else if len(o.active()) >= o.neededMachines() {
				o.confirm(ctx, rng, "set-replicas 3")
			}
		}
		o.await(convergenceBound, func() bool { return o.history.rings["account"].Replicas() == 3 })
		o.accountsGrownAt = o.world.Elapsed()
		o.await(convergenceBound, func() bool { return o.history.rings["object"].Replicas() == 3 })
		o.serveOnAll()
	})
}

// serveOnAll adds the members whose servers run to the load balancer.
func (o *Operator) serveOnAll() {
	for _, m := range o.running() {
		m.serving = m.serving || len(o.outages) == 0 && o.cluster.Serves(m.index)
	}
}

// LacksRedundancy reports whether a request may depend on one replica.
func (o *Operator) LacksRedundancy() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.founder != nil
}

// needs reports whether some requests depend on a machine. A new account needs both replicas while a proxy's account ring has two.
func (o *Operator) needs(m *machine) bool {
	if o.founder == nil || o.history.latest().Rings[0].Replicas == 1 {
		return m == o.founder
	}
	return m == o.founder || o.accountsGrownAt == 0 || o.world.Elapsed() < o.accountsGrownAt+ring.ReloadInterval
}
