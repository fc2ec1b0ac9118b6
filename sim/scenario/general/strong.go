package general

import "time"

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
