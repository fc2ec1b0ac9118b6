package general

import (
	"slices"

	"apus/sim/message"
	ref "apus/sim/reference"
)

// unauthorizedWrite draws a write that would change the bucket if its user had the right, and reads that
// show whether it has. It draws none if other users may have rights in the bucket.
func (g *generator) unauthorizedWrite(faults []message.Fault) []round {
	if !g.state.Exists || len(g.queue) > 0 {
		return nil
	}
	op := g.anyKind()
	op.User, op.Corrupt, op.Alternate = ref.Guest, false, false
	if op.Kind == ref.Delete && op.VersionID == "" && !op.Bypass && op.IfMatch == "" {
		op.Swift = op.Swift || g.oneIn(2) // a refused request suits every bucket
	}
	switch {
	case op.Kind.Reads() || op.Kind == ref.CreateBucket || g.has(users):
		return nil
	case g.limited != nil && g.oneIn(4):
		op.User = ref.Excluded
	case op.Swift && op.Kind != ref.DeleteMany && g.oneIn(2):
		op.User = ref.Stranger
	case slices.Contains([]ref.Kind{ref.Put, ref.Delete}, op.Kind) && g.oneIn(2):
		op.User = ref.Anonymous
	}
	s := g.number(op)
	if len(faults) > 0 && g.oneIn(2) {
		g.retry(&s, faults)
	}
	return append([]round{{s}}, g.readNewest(op)...)
}

// abandonedWrite draws a write whose client disconnects between two of its writing sub-requests.
// The model then expects little of the key until the repair, so it suits the end of a script.
func (g *generator) abandonedWrite() []round {
	if !g.state.Exists || len(g.queue) > 0 {
		return nil
	}
	op := g.anyKind()
	if !g.hasSteps(op) {
		return nil
	}
	s := g.number(op)
	s.fault, s.client = g.aim(message.Fault{Effect: message.Hold, Writes: true, Replicas: pick(g.rng, 0, message.All)}, op.Kind), disconnects
	g.predict(s.Op)
	return append([]round{{s}}, g.readNewest(op)...)
}

// readNewest reads the key of a write through the Swift API, which repairs nothing.
func (g *generator) readNewest(write ref.Op) []round {
	if write.Key == "" {
		return nil
	}
	return []round{{g.number(ref.Op{Kind: ref.Get, Swift: true, Key: write.Key, Newest: true})}}
}
