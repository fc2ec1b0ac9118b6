package mutant

// managedBugs returns bugs in the agents of a managed cluster.
func managedBugs() []Mutant {
	return []Mutant{
		foundBy("managed", "managed-swap-not-compared", "of two concurrent changes of one version, the second overwrites the first on nodes that restart or catch up", "managed/agreement",
			Edit{"impl/cluster/consensus/value.go", "case p.Version != v.Version+1:", "case p.Version < v.Version:"}),
		foundBy("managed", "managed-restored-member-keeps-id", "an agent that was restored from a snapshot goes on under its old ID, and never catches up", "managed/convergence",
			Edit{"impl/cluster/consensus/regression.go", "		n.failure = err\n", ""}),
		foundBy("managed", "managed-accepts-other-epoch", "the agents of a recovered cluster accept a machine from before the recovery", "managed/recovery",
			Edit{"impl/cluster/lineage.go", "return n.ID != 0 && (key == n.AgentKey || key == n.Key && d.Upgrading())", "return key == n.AgentKey || key == n.Key"},
			Edit{"impl/cluster/lineage.go", "return d.Format == 1 || d.Keys == KeysListed }", "return true }"},
			Edit{"impl/cluster/agent/server.go", "stamp != doc.Stamp() && (stamp", "stamp == \"\" && (stamp"}),
		foundBy("managed", "managed-rebalances-twice", "a step rebalances twice, and moves two replicas of a partition", "managed/two replicas",
			Edit{"impl/cluster/reconcile/step.go", "\t_, failed := b.Rebalance(", "\tif !rebuilds {\n\t\t_, _ = b.Rebalance(builder.SeedNumber(0))\n\t\tb.PretendMinPartHoursPassed()\n\t}\n\t_, failed := b.Rebalance("},
			Edit{"impl/cluster/reconcile/step.go", "moved += n; n > 1 {", "moved += n; n < 0 {"}),
		foundBy("managed", "managed-step-ignores-health", "the reconciler takes a step while replicas are still being copied", "managed/unsettled",
			Edit{"impl/cluster/reconcile/settled.go", "; !report.Healthy {", "; !report.Healthy && report.Missing == 0 {"}),
	}
}
