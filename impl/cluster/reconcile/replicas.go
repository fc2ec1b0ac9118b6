package reconcile

import (
	"slices"

	"apus/impl/lib/caspaxos"
	"apus/impl/ring/builder"
	"apus/impl/storage/health"
)

// This file raises the number of replicas. A ring gets one at a time, so that a majority of its primaries always includes one that has the data.

// lacksReplicas reports whether a builder has fewer replicas than the spec asks for.
func (r *ringState) lacksReplicas(b *builder.Builder) bool { return b.Replicas() < float64(r.Replicas) }

// step is Step for the builder of this ring, or a copy of that. While that lacks replicas, no existing one moves, unless its device has failed.
func (r *ringState) step(b *builder.Builder) (Change, error) {
	switch {
	case r.lacksReplicas(b) && !r.rebuilds():
		return step(b, r.targets, 1)
	case r.lacksReplicas(b) && r.hasLostSoleVoter(placementOf(b)):
		return step(b, r.targets, float64(r.Replicas)-b.Replicas())
	}
	return Step(b, r.targets)
}

// hasLostSoleVoter reports whether a rebuild would spread the first replica over several devices, which a strong policy allows only with three.
func (r *ringState) hasLostSoleVoter(p placement) bool {
	id, ok := r.soleVoter(p)
	return ok && p.without(r.failed()).lost[id]
}

// soleVoterRisk follows the name of a ring. A plan cannot tell whether the risk is real, but self-repair asks the voters.
const soleVoterRisk = `can lose recent writes, unless "apus health" shows that its new replicas vote`

// awaitGroup returns a Wait while a ring has sole voters, which no step may displace. Neither does one that replaces failed devices.
func (g gate) awaitGroup(r *ringState) error {
	if r.rebuilds() {
		return nil
	}
	status := g.ring(r.Name)
	return firstFailure(slices.DeleteFunc(status.VoterFindings(g.status.Voting(status)), func(f health.Finding) bool {
		return f.Kind != health.VotersGrowing && (f.Kind != health.VotersUnreachable || !r.mayHaveSoleVoter())
	}))
}

// mayHaveSoleVoter is soleVoter for the ring as it is, which must have been built. No policy is offered meanwhile, because the
// containers of an eventual one would be written to the sole voter, and read from any majority.
func (r *ringState) mayHaveSoleVoter() bool {
	_, ok := r.soleVoter(placementOf(r.builder))
	return ok && r.pending
}

// soleVoter returns the ID of the device that may be the only voter in some partitions. It has the first replica of all of them,
// which no step moves before the others vote.
func (r *ringState) soleVoter(p placement) (id int, ok bool) {
	grows := len(p.rows) < caspaxos.MinGroup || r.converging
	return p.first, r.strong && grows && p.hasFirst
}

// accountsFirst returns the rings that may take a step now. No other ring gets its second replica before the account ring.
//
// While the account ring has two replicas, a proxy must reach both to learn that an account is new. The head start lets
// that ring get its third replica without waiting for all objects to be copied.
func accountsFirst(rings []*ringState) []*ringState {
	i := slices.IndexFunc(rings, func(r *ringState) bool { return r.Name == string(health.Accounts) })
	if i < 0 || !rings[i].needsSecondReplica() {
		return rings
	}
	accounts := rings[i]
	return slices.DeleteFunc(rings, func(r *ringState) bool { return r != accounts && r.needsSecondReplica() })
}

// needsSecondReplica reports whether the ring has one replica, and the spec asks for more.
func (r *ringState) needsSecondReplica() bool {
	return r.builder.Replicas() == 1 && r.lacksReplicas(r.builder)
}
