package managed

import (
	"context"
	"math/rand/v2"
	"time"

	"apus/impl/tools"
)

// release ends the management of the cluster and begins it again, as the manual says. The servers keep running meanwhile.
// The other machines join through repair.
func (o *Operator) release(ctx context.Context, rng *rand.Rand) {
	members := o.running()
	first := pick(rng, members...)
	for _, m := range members {
		m.excluded = true
	}
	o.persist(ctx, first, "release --yes")
	for _, m := range members {
		o.persist(ctx, m, "reset")
	}
	o.sleep(between(rng, 0, 30*time.Second))
	o.renewIdentity(first, o.history.recoveries()+1)
	o.persist(ctx, first, "adopt --replace-config --address "+first.ip)
	o.awaitAdoption(first, members)
}

// persist repeats a command until it succeeds, which it must once the faults of the agents have ended.
func (o *Operator) persist(ctx context.Context, m *machine, line string) {
	for end := o.world.Elapsed() + rejoinBound; !o.failed(); o.sleep(pollInterval) {
		code, output := o.noted(ctx, m, line)
		if code == tools.ExitOK {
			return
		}
		if o.world.Elapsed() > end {
			o.fail("convergence", "%q fails on %s for %v: %s", line, m.name, rejoinBound, output)
		}
	}
}
