package general

import (
	"apus/sim/message"
	"apus/sim/reference"
)

// tearDown returns rounds that empty the bucket and delete it, while replicas miss some of the writes. It
// returns none if the model does not combine the bucket's features with its deletion.
func (g *generator) tearDown(faults []message.Fault) (rounds []round) {
	const maxDeletions = 60
	features, err := parseFeatures(featureNames(g.features) + "," + bucketOperations)
	if err != nil || !g.isFree() {
		return nil
	}
	g.features, g.maxSingleUse = features, len(g.singleUse) // further keys would keep the bucket from being empty again
	for op := g.prepareEmpty(2); op.Kind != "" && len(rounds) < maxDeletions; op = g.prepareEmpty(2) {
		if rounds = append(rounds, g.plain(op)); loses(faults, 1) && g.oneIn(3) {
			rounds[len(rounds)-1][0].faults = missed("")
		}
	}
	if g.cfg.Strong && len(faults) > 0 && !g.oneIn(3) {
		rounds = append(rounds, g.abandonedDeletion(faults)...)
		return append(rounds, g.readsAfter(rounds[len(rounds)-1], faults)...)
	}
	for range 2 { // a stale replica must not refuse the repetition
		g.queue = []reference.Op{{Kind: reference.DeleteBucket}}
		rounds = append(rounds, g.next(faults)...)
	}
	return rounds
}

// abandonedDeletion returns a DeleteBucket that meets a fault, and the requests of clients that go on using the name.
func (g *generator) abandonedDeletion(faults []message.Fault) []round {
	first := round{g.number(reference.Op{Kind: reference.DeleteBucket})}
	if g.disturb(&first[0], faults); g.mayRace() && g.oneIn(2) {
		first = append(first, g.number(g.validPut(g.focus)))
	}
	upload := func() round { return g.plain(g.validPut(pick(g.rng, g.keys...))) }
	return []round{first, upload(), g.plain(reference.Op{Kind: reference.CreateBucket}), upload()}
}
