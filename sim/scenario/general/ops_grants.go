package general

import (
	"slices"

	ref "apus/sim/reference"
)

func (g *generator) objectACL() ref.ObjectACL {
	return pick(g.rng, ref.Private, ref.Private, ref.PublicRead, ref.AuthenticatedRead, ref.GuestRead, ref.GuestRead, ref.BucketOwnerControl)
}

// onGrants changes or reads the ACL of an object, or lets another user try it.
func (g *generator) onGrants() ref.Op {
	switch n := g.rng.IntN(10); {
	case g.current(g.focus).Step == 0 && n < 8, n == 0:
		return g.put(g.focus)
	case n < 6:
		return g.maybeVersion(ref.Op{Kind: ref.PutACL, Key: g.focus, ACL: g.objectACL(), User: g.current(g.focus).Grants.Owner}, g.focus)
	case n < 7:
		return g.maybeVersion(ref.Op{Kind: ref.GetACL, Key: g.focus}, g.focus)
	}
	op := g.read()
	op.User = pick(g.rng, ref.Guest, ref.Guest, ref.Anonymous)
	return g.maybeVersion(op, g.focus)
}

func (g *generator) addGrants(op *ref.Op) {
	if !op.Swift && slices.Contains([]ref.Kind{ref.Put, ref.Copy, ref.CreateUpload}, op.Kind) && !g.oneIn(3) {
		op.ACL = g.objectACL()
	}
}
