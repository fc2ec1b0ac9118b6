package general

import (
	"slices"

	"apus/sim/message"
	"apus/sim/reference"
)

// tearDown returns rounds that empty the bucket and delete it, while replicas miss some of the writes. It
// returns none if the model does not combine the bucket's features with its deletion.
func (g *generator) tearDown(faults []message.Fault) (rounds []round) {
	const maxDeletions = 60
	features, err := parseFeatures(featureNames(g.features) + "," + bucketOperations)
	if err != nil || !g.state.Exists || len(g.queue) > 0 {
		return nil
	}
	g.features, g.maxSingleUse = features, len(g.singleUse) // further keys would keep the bucket from being empty again
	send := func(op reference.Op) {
		s := g.number(op)
		if g.predict(s.Op); slices.Contains(faults, message.Fault{Effect: message.Fail, Replicas: 1}) && g.oneIn(3) {
			s.fault = &message.Fault{Effect: message.Miss, Replicas: 1, Writes: true}
		}
		rounds = append(rounds, round{s})
	}
	for op := g.prepareEmpty(2); op.Kind != "" && len(rounds) < maxDeletions; op = g.prepareEmpty(2) {
		send(op)
	}
	for range 1 + g.rng.IntN(3) { // after a race the bucket may have an object again
		g.queue = []reference.Op{{Kind: reference.DeleteBucket}}
		if rounds = append(rounds, g.rounds(1, faults)...); !g.state.Exists {
			break
		}
		send(reference.Op{Kind: reference.Delete, Key: g.focus})
	}
	g.queue = []reference.Op{{Kind: reference.DeleteBucket}}
	send(g.operation(false))
	return rounds
}
