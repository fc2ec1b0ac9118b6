package mutant

// votingBugs returns bugs that let two conflicting conditional writes succeed.
func votingBugs() []Mutant {
	const test, order = "TestConditionalWrites/random", "contended/order"
	allNodesVote := []Edit{ // every node that responds has a vote, even without membership
		{"impl/lib/caspaxos/votes.go", "func (v *Votes) NextStep() Step {\n", "func (v *Votes) NextStep() Step {\n\tif len(v.Responses) >= swift.Majority(len(v.IDs)) {\n" +
			"\t\tr := Config{Epoch: firstEpoch}\n\t\tfor _, id := range v.IDs {\n" +
			"\t\t\tr.Members = append(r.Members, Member{ID: id})\n\t\t}\n\t\treturn Step{Ready, r, nil}\n\t}\n"},
		{"impl/lib/caspaxos/votes.go", "a.Joined && a.Config.Equal(&r) && !a.Lost", "true"},
		{"impl/proxy/fanout/conditional_write.go", "return ok && a.Joined && a.Config.Equal(voters) && !a.Lost", "_ = a\n	return ok"},
	}
	return []Mutant{
		{
			Name: "emptied-node-votes", Bug: "a node whose disk was replaced votes as if nothing had ever been written",
			Package: s3Tests, Test: test, Property: order, Edits: allNodesVote,
		}, {
			Name: "handoffs-vote", Bug: "a handoff votes in place of a primary that is down",
			Package: s3Tests, Test: test, Property: order,
			Edits: append([]Edit{{
				"impl/proxy/fanout/conditional_vote.go",
				"	for i, d := range c.iter.primaries {\n",
				"\tfor i, d := range c.iter.primaries {\n" +
					"\t\tif c.f.limiter.limited(c.iter.withAddr(&Node{Device: d}), http.MethodPut) {\n" +
					"\t\t\tfor d = range c.r.Ring.Handoffs(c.r.Partition) {\n\t\t\t\tbreak\n\t\t\t}\n\t\t}\n",
			}}, allNodesVote...),
		}, {
			Name: "promise-not-stored", Bug: "a node does not store its promises, and accepts any conditional write that is newer than its copy",
			Package: s3Tests, Test: test, Property: order,
			Edits: []Edit{
				{"impl/lib/caspaxos/request.go", "req.Ballot, req.By, req.Acceptors); done {\n\t\t\tm.setPromise(promise)\n", "req.Ballot, req.By, req.Acceptors); done {\n"},
				{"impl/lib/caspaxos/promise.go", "\treturn v.Ballot == ballot && v.By == by && v.Generation == s.Generation && v.Reported == now\n", "	return true\n"},
			},
		}, {
			Name: "loss-forgotten", Bug: "a node that has quarantined a corrupt object votes as if it had never had it",
			Package: s3Tests, Test: test, Property: order,
			Edits: []Edit{{"impl/lib/caspaxos/promise.go", "Lost: now.Time.Before(v.Lost), Seen", "Lost: false, Seen"}},
		}, {
			Name: "expiring-object-counts-as-absent", Bug: "an object that expires in the future counts as absent when a condition is evaluated",
			Package: s3Tests, Test: test, Property: order,
			Edits: []Edit{{"impl/object/vote.go", "at == 0 || at > c.time.Ticks()/swift.TicksPerSecond; s.State.Exists {", "at == 0 || at > c.time.Ticks(); s.State.Exists {"}},
		},
	}
}
