package general

import (
	"errors"
	"slices"
	"time"

	"apus/sim/reference"
)

// Values of ConsistencyOption.
const (
	eventual = "eventual"
	strong   = "strong" // every policy is strongly consistent
	skewed   = "skewed" // likewise, and the second proxy's clock is ahead
	mixed    = "mixed"  // the replicated policy is strongly consistent, and there is an erasure-coded one
)

// skew exceeds the pause between rounds.
const skew = 3 * time.Second

func (r *run) onlyStrong() bool { return r.consistency == strong || r.consistency == skewed }

// taskTurn returns the turn before which the operator's task begins. Strong consistency must survive
// the loss of a replica while others have missed writes.
func (r *run) taskTurn() int {
	if r.onlyStrong() && r.task.usesBudget() {
		return turnsPerPhase / 2
	}
	return 0
}

// losesReplica reports whether the operator makes a replica of anything go missing, which the outages then show.
func (r *run) losesReplica() bool { return r.task.usesBudget() || r.cases.operator }

// losesUnlisted reports whether the only node that knows of a failed write's row may lose its disk.
func (r *run) losesUnlisted() bool {
	return r.taskTurn() > 0 || r.cases.operator || r.plan.destroysData()
}

// newRegisters returns the linearizability checker for a bucket, or nil if its keys are no registers.
func newRegisters(g *generator) *reference.Registers {
	if !g.cfg.Strong || slices.ContainsFunc([]string{symlinks, largeObjects, expiry, lifecycle, archive}, g.has) {
		return nil
	}
	keys := slices.Clone(g.keys)
	for n := range g.maxSingleUse {
		keys = append(keys, singleUseKey(n))
	}
	return reference.NewRegisters(keys, !slices.ContainsFunc([]string{versioning, suspension, objectLock}, g.has))
}

// checkRegisters checks the entire history of a strongly consistent bucket.
func (b *bucket) checkRegisters() {
	if b.registers == nil || b.run.failed() {
		return
	}
	b.run.report.Checks++
	var undefined reference.Undefined
	switch err := b.registers.Check(); {
	case errors.As(err, &undefined):
		b.run.world.Mark("not checked further: " + err.Error())
	case err != nil:
		b.violate("strong/linearizable", "%v", err)
	}
}
