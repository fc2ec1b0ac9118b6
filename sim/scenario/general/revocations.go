package general

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"apus/sim/message"
	ref "apus/sim/reference"
)

// revocations draws writes that one replica misses, each followed by a request that only this write forbids: a lock and a
// deletion, a revoked ACL and a listing, a replaced part and a completion. Any decision from the stale replica then shows.
func (g *generator) revocations() (rounds []round) {
	const writes, repeats = 6, 3 // the proxies choose replicas at random
	defer func() { g.episodeFeature = nil }()
	for range writes {
		g.episodeFeature = g.drawEpisodeFeature()
		if rounds = append(rounds, g.prepare(nil, 1)...); !g.state.Exists {
			break
		}
		write, forbidden := g.drawRevocation()
		if write.Kind == "" {
			continue
		}
		s := g.number(write)
		if g.predict(s.Op); len(forbidden) > 0 {
			s.fault = &message.Fault{Effect: message.Miss, Replicas: 1, Writes: true}
		}
		rounds = append(rounds, round{s})
		for _, op := range slices.Repeat(forbidden, repeats) {
			rounds = append(rounds, round{g.number(op)})
		}
	}
	return rounds
}

// guardLifetime exceeds the time for which object servers refuse unchecked writes to a version that has been locked.
const guardLifetime = 3 * time.Minute

// lateRevocations is like revocations, but the forbidden requests come so late that only the proxies enforce a lock.
func (g *generator) lateRevocations() []round {
	rounds := g.revocations()
	for i := 1; i < len(rounds); i++ {
		if rounds[i-1][0].fault != nil {
			rounds[i][0].wait = guardLifetime
		}
	}
	return rounds
}

// drawRevocation returns a write, and one request of each kind that the model refuses only after it. If no write
// forbids anything, it returns any write that changes the state, or an operation without a kind.
func (g *generator) drawRevocation() (write ref.Op, forbidden []ref.Op) {
	const candidates, maxKinds = 32, 3
	defer func() { g.queue = nil }() // some draws queue further operations
	var ops []ref.Op
	for _, user := range []ref.User{ref.Guest, ref.Anonymous} {
		for _, swift := range []bool{true, false} {
			ops = append(ops, ref.Op{Kind: ref.List, User: user, Swift: swift}, ref.Op{Kind: ref.Get, Key: g.focus, User: user, Swift: swift})
		}
	}
	for range candidates {
		ops = append(ops, g.ofEpisode())
	}
	refused := func(b *ref.Bucket, op ref.Op) bool { op.Step = g.steps + 2; return ref.Refuses(g.cfg, b, planned(op)) }
	ops = slices.DeleteFunc(ops, func(op ref.Op) bool { // a read of a range may be stale
		return op.Kind == "" || len(op.Batch) > 0 || op.Range != nil || op.Corrupt || op.Source == ref.Vault || refused(g.state, op)
	})
	for _, op := range ops {
		op.Step = g.steps + 1
		after := g.after(g.state, op)
		if op.Kind.Reads() || after.Equal(g.state) {
			continue
		}
		kinds := map[string]ref.Op{}
		for _, other := range ops {
			if refused(after, other) {
				kinds[fmt.Sprint(other.Kind, other.Swift)] = other
			}
		}
		if write = op; len(kinds) > 0 {
			for _, kind := range slices.Sorted(maps.Keys(kinds)) {
				forbidden = append(forbidden, kinds[kind])
			}
			g.rng.Shuffle(len(forbidden), func(i, j int) { forbidden[i], forbidden[j] = forbidden[j], forbidden[i] })
			return write, forbidden[:min(len(forbidden), maxKinds)]
		}
	}
	return write, nil
}
