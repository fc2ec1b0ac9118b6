package managed

import (
	"context"
	"fmt"
	"math/rand/v2"
	"regexp"
	"time"

	"apus/sim/disk"
)

// setAddress lets a machine boot with another IP address, and tells the cluster. The machine may lose power during the command,
// which the operator then repeats.
func (o *Operator) setAddress(ctx context.Context, rng *rand.Rand) {
	m := o.anyMember(rng)
	if m == nil {
		return
	}
	o.withdraw(m)
	o.outages = append(o.outages, o.beginOutage("power-cut", m))
	o.cutPower(m, disk.RandomSubset)
	o.serial++
	m.formerIPs, m.ip = append(m.formerIPs, m.ip), fmt.Sprint("10.0.200.", o.serial)
	m.snapshots = nil // they would need the command too
	o.note("%s gets the address %s", m.name, m.ip)
	o.cluster.Renumber(m.index, m.ip)
	o.sleep(between(rng, time.Second, 20*time.Second))
	o.boot(m)
	awaitCrash := func() {}
	if rng.IntN(2) == 0 {
		awaitCrash = o.beside(func() {
			o.interrupt(ctx, m, "crash-point", disk.RandomSubset, 5*time.Second, 1+rng.Int64N(40))
		})
	}
	what, line := "set-address "+m.ip, "set-address --yes "+m.ip
	ok, output := o.command(ctx, m, what, line)
	awaitCrash()
	for end := o.world.Elapsed() + rejoinBound; !ok && !isAtItsAddress.MatchString(output) && !o.failed(); {
		if o.world.Elapsed() > end {
			o.failWith(o.describe(ctx), "convergence", "%q fails for %v: %s", line, rejoinBound, output)
		}
		o.sleep(2 * pollInterval)
		ok, output = o.command(ctx, m, what, line)
	}
}

// isAtItsAddress matches the refusal of a command that an earlier run has completed.
var isAtItsAddress = regexp.MustCompile(`is at \S+ already`)
