package general

import (
	"apus/sim/message"
	ref "apus/sim/reference"
)

// repeatedWrites draws writes of which a sub-request between filters takes effect and fails. The client repeats each
// through further faults, so that an error path meets what another has left.
func (g *generator) repeatedWrites() (rounds []round) {
	const writes = 5
	defer func() { g.episodeFeature = nil }()
	for n := 0; n < writes && g.state.Exists; n++ {
		g.episodeFeature, g.focus = g.drawEpisodeFeature(), g.keys[n%len(g.keys)]
		rounds = append(rounds, g.prepare(nil, 1)...)
		op := g.anyKind()
		if other := g.anyKind(); g.writingSteps(other) > g.writingSteps(op) {
			op = other
		}
		if g.queue = nil; op.Key == "" || op.Kind.Reads() || op.Corrupt { // some draws queue further operations
			continue
		}
		read := ref.Op{Kind: ref.Get, Key: op.Key, Swift: op.Swift}
		first := g.number(op)
		first.fault = &message.Fault{Effect: message.FailObserved, Writes: true, Index: 1 + g.rng.IntN(g.writingSteps(op))}
		if g.oneIn(2) { // the write that makes the others visible
			first.fault.Object, first.fault.Index = op.Key, 1
		}
		rounds = append(rounds, round{first, g.number(read)})
		for range pick(g.rng, 0, 1, 1, 2, 2, 3) {
			s := g.number(op)
			s.fault = &message.Fault{Effect: pick(g.rng, message.Fail, message.Fail, message.FailAfter), Index: 1 + g.rng.IntN(3*g.writingSteps(op))}
			if g.oneIn(2) {
				s.fault, s.retried = &message.Fault{Effect: message.FailAgain, Writes: true, Index: 1}, true // up to its first write
			}
			rounds = append(rounds, round{s})
			if g.state.Versioning != "" && op.Kind != ref.Complete { // each attempt may have added a version
				rounds = append(rounds, round{g.number(ref.Op{Kind: ref.ListVersions})})
			}
		}
		g.queue = []ref.Op{op, read, {Kind: ref.ListVersions}}
		rounds = append(rounds, g.drainQueue()...)
	}
	return rounds
}

// writingSteps estimates the number of an operation's writing sub-requests between filters.
func (g *generator) writingSteps(op ref.Op) int {
	switch {
	case op.Kind == ref.Complete || op.Kind == ref.Abort:
		return 8
	case g.hasSteps(op):
		return 4
	}
	return 2
}
