package mutant

// managedBugs returns bugs in the agents of a managed cluster.
func managedBugs() []Mutant {
	return []Mutant{
		foundBy("managed", "managed-swap-not-compared", "of two concurrent changes of one version, the second overwrites the first on nodes that restart or catch up", "managed/agreement",
			Edit{"impl/cluster/consensus/value.go", "case p.Version != v.Version+1:", "case p.Version < v.Version:"}),
		foundWith("managed", "change=restore", "managed-restored-member-keeps-id", "an agent that was restored from a snapshot goes on under its old ID, and never catches up", "managed/rejoin",
			Edit{"impl/cluster/consensus/regression.go", "		n.failure = err\n", ""}),
		foundWith("managed", "change=recover", "managed-accepts-other-epoch", "the agents of a recovered cluster accept a machine from before the recovery", "managed/recovery",
			Edit{"impl/cluster/lineage.go", "return n.ID != 0 && (key == n.AgentKey || key == n.Key && d.Upgrading())", "return key == n.AgentKey || key == n.Key"},
			Edit{"impl/cluster/lineage.go", "return d.Format == 1 || d.Keys == KeysListed }", "return true }"},
			Edit{"impl/cluster/agent/server.go", "Get(lineageHeader) != doc.Stamp() {", "Get(lineageHeader) == \"\" {"}),
		foundWith("managed", "change=join", "managed-displaced-replica-stops-voting", "a replica stops voting before its successor can, so one failure during a rebalance is an outage", "available/error",
			Edit{"impl/lib/caspaxos/substitutes.go", "if !slices.Contains(primaries, m.ID) && usable(m.ID) {", "if !slices.Contains(primaries, m.ID) && usable(m.ID) && m.ID < 0 {"}),
		foundBy("default", "managed-repair-drops-voter", "self-repair takes a device out of the ring before its successors vote, so its return does not end the risk of an outage", "available/error",
			Edit{"impl/cluster/reconcile/hold.go", "r.targets[i].Hold = hold", "r.targets[i].Hold = hold[:0]"}),
		foundWith("managed", "change=return", "managed-takeover-waits-for-pass", "a takeover stays unfinished until the next pass, so the incumbent's return does not make up for another failure", "available/error",
			Edit{"impl/storage/voterindex/takeovers.go", "range index.Changed(t.seen) {", "range index.Changed(index) {"}),
		foundWith("managed", "change=join", "managed-rebalances-twice", "a step rebalances twice, and moves two replicas of a partition", "managed/two replicas",
			Edit{"impl/cluster/reconcile/step.go", "\t_, failed := b.Rebalance(", "\tif !rebuilds {\n\t\t_, _ = b.Rebalance(builder.SeedNumber(0))\n\t\tb.PretendMinPartHoursPassed()\n\t}\n\t_, failed := b.Rebalance("},
			Edit{"impl/cluster/reconcile/step.go", "moved += n; n > 1 {", "moved += n; n < 0 {"}),
		foundWith("managed", "change=join", "managed-step-ignores-health", "the reconciler takes a step while replicas are still being copied", "managed/unsettled",
			Edit{"impl/cluster/reconcile/settled.go", "; !report.Healthy {", "; !report.Healthy && r.Name == \"\" {"},
			Edit{"impl/cluster/reconcile/settled.go", "return firstFailure(r.VoterFindings(voting))", "return nil"}),
		foundWith("managed", "change=maintenance", "managed-repair-ignores-maintenance", "self-repair rebuilds the data of a machine that is in maintenance", "managed/self-repair",
			Edit{"impl/cluster/reconcile/repair.go", "if sel.Node.Maintenance {", "if sel.Node.Maintenance && sel.Disk != nil {"}),
		foundWith("managed", "change=broken-disk", "managed-repair-ignores-disks", "self-repair overlooks a dead disk in a machine that responds", "managed/self-repair",
			Edit{"impl/cluster/reconcile/watch.go", "!responds || r.Disks[d.Name].Problem != \"\"", "!responds || r.Problem != \"\" && d.Out"}),
	}
}
