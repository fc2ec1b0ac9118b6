package general

import (
	"maps"
	"slices"

	"apus/sim/message"
	ref "apus/sim/reference"
)

// unauthorized draws a request that would read or change the bucket if its user had the right, and reads that
// show whether it has changed it. It draws none if other users may have rights in the bucket.
func (g *generator) unauthorized(faults []message.Fault) []round {
	if !g.isFree() {
		return nil
	}
	op := g.anyKind()
	if g.oneIn(3) {
		op = g.anyRead()
	} else if g.oneIn(8) {
		op = ref.Op{Kind: ref.DeleteMany, Batch: []ref.Op{{Kind: ref.Delete, Key: g.focus}}}
	}
	op.User, op.Corrupt, op.Alternate = ref.Guest, false, false
	if op.Kind == ref.Delete && op.VersionID == "" && !op.Bypass && op.IfMatch == "" {
		op.Swift = op.Swift || g.oneIn(2) // a refused request suits every bucket
	}
	if op.Kind == ref.PutSetting || op.Kind == ref.PutTags || op.Kind == ref.DeleteMany { // the right is checked before the body
		op.Corrupt = !op.Swift
	}
	switch {
	case op.Kind == "" || op.Kind == ref.CreateBucket || g.has(users):
		return nil
	case g.limited != nil && (!op.Swift || op.Kind != ref.DeleteMany) && g.oneIn(3):
		op.User, op.Corrupt = ref.Forger, false
	case g.limited != nil && g.oneIn(4):
		op.User = ref.Excluded
	case op.Swift && op.Kind != ref.DeleteMany && g.oneIn(2):
		op.User = ref.Stranger
	case slices.Contains([]ref.Kind{ref.Put, ref.Delete}, op.Kind) && g.oneIn(2):
		op.User = ref.Anonymous
	}
	s := g.number(op)
	if len(faults) > 0 && op.User != ref.Forger && g.oneIn(2) {
		g.retry(&s, faults)
	}
	rounds := []round{{s}}
	for n := 0; n < 5 && op.User == ref.Forger; n++ { // the forgery depends on the step
		rounds = append(rounds, round{g.number(op)})
	}
	return append(rounds, g.readNewest(op)...)
}

// anyRead draws a read of any kind, or an operation without a kind.
func (g *generator) anyRead() ref.Op {
	ops := []ref.Op{
		{Kind: ref.Get, Key: g.focus, Swift: g.oneIn(2)}, g.maybeVersion(ref.Op{Kind: ref.Get, Key: g.focus}, g.focus), {Kind: ref.GetTags, Key: g.focus},
		g.listing(g.rng), {Kind: ref.ListUploads}, {Kind: ref.GetSetting, Setting: pick(g.rng, ref.VersioningSetting, ref.LockSetting, ref.PolicySetting, ref.LifecycleSetting, ref.TagsSetting)},
	}
	if steps := slices.Sorted(maps.Keys(g.state.Uploads)); len(steps) > 0 {
		last := steps[len(steps)-1]
		ops = append(ops, ref.Op{Kind: ref.ListParts, Key: g.state.Uploads[last].Key, Upload: last})
	}
	return pick(g.rng, ops...)
}

// readNewest reads the key of a write through the Swift API, which repairs nothing.
func (g *generator) readNewest(write ref.Op) []round {
	if write.Key == "" || write.Kind.Reads() {
		return nil
	}
	return []round{{g.number(ref.Op{Kind: ref.Get, Swift: true, Key: write.Key, Newest: true})}}
}
