package general

import (
	"context"
	"fmt"
	"time"

	"apus/faults/plan"
	"apus/sim/reference"
)

// playWithFewServers sends requests while the proxies can connect to only a few object servers, handoffs included.
// Sub-request faults begin after the connection is made, and so miss the code that gives up those it has made.
func (r *run) playWithFewServers(ctx context.Context) error {
	rng := r.world.Stream("few servers")
	reachable, kind := pick(rng, 1, 1, 2), pick(rng, "net-refuse", "net-refuse", "net-blackhole")
	if !r.world.Part(fmt.Sprintf("at the end, only %d object servers accept connections", reachable)) {
		return nil
	}
	var buckets []*bucket
	for range r.policies {
		buckets = append(buckets, r.playScript(ctx, allFeatures()[:1], func(g *generator) []round {
			g.queue = []reference.Op{g.validPut(g.keys[0])}
			return g.drainQueue()
		}))
	}
	time.Sleep(abandonedTime) // the pooled connections are closed
	for _, node := range rng.Perm(len(r.cluster.Nodes()))[reachable:] {
		e := plan.Event{Kind: kind, Target: r.cluster.Nodes()[node].Name + "/object"}
		if err := r.outages.apply(ctx, outage{Event: e, to: -1, health: reference.Degraded}); err != nil {
			return err
		}
	}
	for _, b := range buckets {
		g := b.generator
		g.queue = []reference.Op{
			{Kind: reference.Get, Key: g.keys[0]}, {Kind: reference.Delete, Key: g.keys[0]},
			{Kind: reference.Put, Key: singleUseKey(0), Size: 20}, {Kind: reference.Put, Key: singleUseKey(1), Size: 5 * netBuffer},
		}
		rng.Shuffle(len(g.queue), func(i, j int) { g.queue[i], g.queue[j] = g.queue[j], g.queue[i] })
		for _, rd := range g.drainQueue() {
			b.play(ctx, b.enabled(rd))
		}
	}
	return r.outages.end(ctx, func(o outage) bool { return o.Kind == kind })
}
