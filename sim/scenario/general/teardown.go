package general

import (
	"slices"

	"apus/impl/daemon"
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
	lossy := slices.Contains(faults, message.Fault{Effect: message.Fail, Replicas: 1})
	sendMissed := func(op reference.Op, missed bool, server daemon.Kind) {
		s := g.number(op)
		if g.predict(s.Op); lossy && missed {
			s.fault = &message.Fault{Effect: message.Miss, Replicas: 1, Writes: true, Server: server}
		}
		rounds = append(rounds, round{s})
	}
	send := func(op reference.Op) { sendMissed(op, g.oneIn(3), "") }
	empty := func() {
		for op := g.prepareEmpty(2); op.Kind != "" && len(rounds) < maxDeletions; op = g.prepareEmpty(2) {
			send(op)
		}
	}
	if empty(); lossy && g.oneIn(2) { // only one replica takes the bucket for empty
		sendMissed(setting(reference.TagsSetting, reference.Settings{Tags: g.steps}), false, "")
		sendMissed(g.validPut(g.focus), true, daemon.ContainerServer)
		sendMissed(reference.Op{Kind: reference.DeleteBucket}, false, "")
		sendMissed(reference.Op{Kind: reference.GetSetting, Setting: reference.TagsSetting}, false, "")
		empty()
	}
	if lossy && g.oneIn(3) { // only one replica, and perhaps the other proxy, takes it for alive
		sendMissed(reference.Op{Kind: reference.DeleteBucket}, true, daemon.ContainerServer)
		for _, op := range []reference.Op{setting(reference.TagsSetting, reference.Settings{Tags: g.steps}), g.validPut(g.focus)} {
			for proxy := range proxies {
				sendMissed(op, false, "")
				rounds[len(rounds)-1][0].proxy = proxy
			}
		}
		return rounds
	}
	for range 1 + g.rng.IntN(3) { // after a race the bucket may have an object again
		g.queue = []reference.Op{{Kind: reference.DeleteBucket}}
		if rounds = append(rounds, g.rounds(1, faults)...); !g.state.Exists {
			break
		}
		send(reference.Op{Kind: reference.Delete, Key: g.focus})
	}
	for range 2 { // a stale replica must not refuse the repetition
		g.queue = []reference.Op{{Kind: reference.DeleteBucket}}
		send(g.operation(false))
	}
	return rounds
}
