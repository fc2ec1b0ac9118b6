package mutant

// availabilityBugs returns bugs by which a cluster mishandles a restart, a ring change or a race
// that it should survive.
func availabilityBugs() []Mutant {
	// With these two edits, a node stays error-limited for the whole error_suppression_interval.
	noTrial := Edit{"impl/proxy/fanout/limiter.go", "avoids = avoids || c.tried.Elapsed() < trialInterval && (isRead(method) || !c.refuses)", "avoids = true"}
	successIgnored := Edit{"impl/proxy/fanout/limiter.go", "\tl.endLimits(n, method)\n", ""}
	return []Mutant{
		inCases("cases=nodes mode=budget consistency=eventual features=objects", "limited-node-excluded", "a node that has restarted is not used until its error limit expires, even if a quorum needs it",
			noTrial, successIgnored,
			Edit{"impl/proxy/fanout/nodes.go", "n.mu.avoided, avoided = append(n.mu.avoided, node), avoided+1", "avoided++"}),
		inCases("cases=nodes mode=budget consistency=strong features=objects", "hung-node-awaited", "a node that has restarted stays error-limited, and is asked for its vote only after a hung node has timed out",
			noTrial, successIgnored,
			Edit{"impl/proxy/fanout/wait.go", "\t\t\t}\n\t\t\task(len(p.nodes), true)\n", "\t\t\t}\n\t\t\task(len(p.nodes), false)\n"}),
		inCases("cases=operator features=conditions", "empty-primaries-found-voters", "primaries without voter state start a first configuration although other devices have the partition, so its objects get 404",
			Edit{"impl/lib/caspaxos/survey.go", "return s.Op == OpInit || s.Op == OpOffer", "return false"},
			Edit{"impl/lib/caspaxos/request.go", "apply(req, m.NewestRing)", "apply(req, 0)"}),
		inCases("cases=operator features=conditions", "health-ignores-voters", "apus health exits with 0 although a partition has lost its quorum of voters",
			Edit{"impl/storage/health/findings.go", "r.VoterFindings(c.Voting(r))", "r.VoterFindings(NoVoting)"}),
		inCases("cases=races consistency=strong features=conditions", "race-left-unsettled", "neither writes nor reads settle a race of conditional writes, so the object gets 503 once one node is down",
			Edit{"impl/proxy/fanout/conditional_settle.go", "if len(ids) == 0 || c.ctx.Err() != nil {", "if true {"},
			Edit{"impl/proxy/fanout/conditional_settle.go", "caspaxos.OpWithdraw, promised,", "caspaxos.OpWithdraw, promised[:0],"}),
		inCases("cases=operator features=conditions", "previous-ring-refused", "a proxy with the previous ring refuses conditional writes once the voters have followed the new ring",
			Edit{"impl/lib/caspaxos/votes.go", "case v.Ring < latest.Ring && !next.sameDevices(latest):", "case v.Ring < latest.Ring && !next.sameDevices(latest):\n\t\treturn Step{Op: Wait}"}),
	}
}
