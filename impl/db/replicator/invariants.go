package replicator

import (
	"slices"

	"apus/impl/assert"
	"apus/impl/db/broker"
	"apus/impl/ring"
)

// checkExchanged verifies which devices the replicator has contacted.
func (s *dbTask) checkExchanged(results []*peer) {
	contacted := map[*ring.Device]bool{}
	for _, x := range results {
		contacted[x.node] = true
	}
	skipped := slices.ContainsFunc(s.nodes, func(node *ring.Device) bool { return !contacted[node] && node != s.device })
	assert.That(!skipped && len(contacted) == len(results), "a database is compared once with each other primary", s.file)
	assert.That(!contacted[s.device] || s.wrongPart, "a replica is never its own peer", s.file)
}

// checkConfirmed must precede the removal of the hidden database, whose state is now.
func (s *dbTask) checkConfirmed(results []*peer, now *broker.ReplicationInfo) error {
	copies := map[*ring.Device]bool{}
	for _, x := range results {
		if x.confirmed == now {
			copies[x.node] = true
		}
	}
	all := !slices.ContainsFunc(s.nodes, func(node *ring.Device) bool { return !copies[node] })
	return assert.Check(all || s.handoffDelete > 0 && len(copies) >= s.handoffDelete,
		"a replica is removed only after all primaries, or handoff_delete devices, have confirmed its last state", s.file)
}
