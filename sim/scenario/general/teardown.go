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
	for range 2 { // a stale replica must not refuse the repetition
		g.queue = []reference.Op{{Kind: reference.DeleteBucket}}
		rounds = append(rounds, g.next(faults)...)
	}
	return rounds
}
