package general

import (
	"fmt"

	"apus/impl/daemon"
	"apus/sim/message"
	"apus/sim/reference"
)

// diverge draws some writes of one key, of which different replicas miss different ones. Repair and
// later requests then meet replicas that each have a part of the truth. The key is mostly a new one that no
// later write touches, so that its replicas still differ when the daemons come.
func (g *generator) diverge(faults []message.Fault) (rounds []round) {
	g.focus = pick(g.rng, g.keys...)
	writes := 2 + g.rng.IntN(3)
	if len(g.singleUse) < g.maxSingleUse && g.isFree() && !g.oneIn(4) {
		g.focus, writes = singleUseKey(len(g.singleUse)), writes+1
		g.singleUse = append(g.singleUse, g.focus)
		defer func() { g.focus = g.keys[0] }()
	}
	key := g.focus
	changes := func(op reference.Op) []string {
		if op.Kind.Reads() || op.Key != key && op.Key != "" || g.after(g.state, op).Equal(g.state) {
			return nil
		}
		class := string(op.Kind) + op.IfNoneMatch
		return repeat(class, map[reference.Kind]int{reference.Post: 3, reference.Put: 2}[op.Kind])
	}
	for range writes {
		if !g.isFree() {
			break
		}
		s := g.number(g.byClass(func() reference.Op { g.focus = key; return g.operation(false) }, changes))
		if g.predict(s.Op); !s.Kind.Reads() && !g.oneIn(3) {
			s.faults = g.loss(s.Op, faults)
		}
		if rounds = append(rounds, round{s}); s.Key != "" && (s.Kind == reference.Post || g.oneIn(2)) {
			focus := g.focus
			rounds, g.focus = append(rounds, g.readsAfter(round{s}, faults)...), focus
		}
	}
	if g.cfg.Strong && g.state.Exists { // a listing must be current although the replicas differ
		whole := reference.Op{Kind: reference.List, Swift: true, Query: reference.Query{Page: 1 + g.rng.IntN(3), Reverse: g.oneIn(2)}}
		rounds = append(rounds, round{g.number(whole)}, round{g.number(g.listing(g.rng))})
	}
	return rounds
}

// singleUseKey returns the n-th key for single use. Every third needs escaping.
func singleUseKey(n int) string { return fmt.Sprint("s/", n, []string{"", " ü+%2F", ""}[n%3]) }

// loss returns faults by which some replicas miss a write, as far as the faults of the phase permit.
func (g *generator) loss(op reference.Op, faults []message.Fault) []message.Fault {
	if !loses(faults, 1) {
		return nil
	}
	n := 1
	if loses(faults, 2) {
		n = pick(g.rng, 1, 1, 2, message.AllButOne)
	}
	losses := [][]message.Fault{{message.Miss(n, "")}, {message.Miss(n, daemon.ContainerServer)}}
	if op.Key != "" {
		losses = append(losses, []message.Fault{message.Miss(n, daemon.ObjectServer)})
	}
	if op.Size > 0 {
		losses = append(losses, []message.Fault{{Effect: message.FailLate, Replicas: n, Server: daemon.ObjectServer}})
	}
	if op.Size > 0 && g.cfg.Coded {
		losses = append(losses, []message.Fault{{Effect: message.NoCommit, Replicas: n}})
	}
	if n > 1 && op.Key != "" {
		losses = append(losses, unlisted(), unlisted(), []message.Fault{message.Miss(message.All, daemon.ContainerServer)})
	} else if n > 1 {
		losses = append(losses, []message.Fault{message.Miss(message.All, daemon.AccountServer)})
	}
	return pick(g.rng, losses...)
}

// deservesReads reports whether a write has left an object that is read in several pieces or through another.
func (g *generator) deservesReads(write reference.Op) bool {
	if write.Kind.Reads() || write.Key == "" || !g.state.Exists {
		return false
	}
	v := g.current(write.Key)
	return v.Step == write.Step && (v.Layout != reference.Plain || len(v.Data.Text) > netBuffer || write.Kind == reference.Copy) ||
		g.current(g.keys[0]).Layout > reference.Multipart && g.oneIn(2)
}

// reads draws downloads in all their forms, half of which meet a fault.
func (g *generator) reads(key string, faults []message.Fault) (rounds []round) {
	if g.focus = key; g.current(g.keys[0]).Layout > reference.Multipart {
		g.focus = g.keys[0]
	}
	for range 1 + g.rng.IntN(4) {
		op := g.read()
		if op.Swift = op.Swift || g.oneIn(2); g.oneIn(4) && !g.has(conditions) {
			g.addCondition(&op)
		}
		if op.Part > 0 && op.Kind == reference.Get && g.oneIn(4) {
			op.Range = &reference.Range{}
		}
		if g.state.Versioning != "" && op.IfMatch+op.IfNoneMatch == "" && op.Range == nil && op.Part == 0 && !g.has(conditions) && g.oneIn(3) {
			op.VersionID = reference.Null
		}
		s := g.number(g.modified(op))
		if len(faults) > 0 && s.Kind == reference.Get && g.oneIn(2) {
			g.disturb(&s, faults)
		} else if len(faults) > 0 && g.oneIn(10) {
			g.retry(&s, faults)
		}
		rounds = append(rounds, round{s})
	}
	return rounds
}
