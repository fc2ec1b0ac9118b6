package general

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"

	"apus/sim/message"
	"apus/sim/reference"
)

// scriptsPerRun is the number of scripts in mode exhaustive.
const scriptsPerRun = 6

func (r *run) enumerate(ctx context.Context) error {
	for n := 0; n < scriptsPerRun && !r.failed(); n++ {
		r.enumerateScript(ctx, n)
	}
	return r.endPhase(ctx, &phase{number: 1})
}

// enumerateScript runs a script once to count the sub-requests of its last round, and then on a new
// bucket for each of them, with a fault there. A last round repeats the request, as a client would.
func (r *run) enumerateScript(ctx context.Context, n int) {
	stream := fmt.Sprint("script ", n)
	probe := r.addBucket(stream)
	g := probe.generator
	g.rng = r.stream(scriptStream(n, 1))
	size := min(pick(g.rng, 1, 1, 1, 2), g.maxRound())
	script := g.rounds(len(g.queue)+pick(g.rng, 0, 0, 3*size), pick(g.rng, nil, []message.Fault{{Effect: message.Fail, Replicas: 1}}))
	script = append(append(script, g.beginEpisode(nil)...), g.round(size, true))
	for len(script) == 0 || script[len(script)-1][0].Kind.Reads() || len(script[len(script)-1]) < size ||
		script[len(script)-1][0].fault != nil {
		script = append(script, g.round(size, true))
	}
	last := len(script) - 1
	script[last][0].fault, script[last][0].client, script[last][0].retried = nil, "", false
	if g.oneIn(2) {
		g.queue = []reference.Op{script[last][0].Op}
	}
	script = append(script, g.round(1, false))
	target := script[last][0].Step
	for i, rd := range script {
		script[i] = probe.enabled(rd)
		probe.playRetries(ctx, script[i])
	}
	var variants []step
	for _, f := range faultPoints(r.stream(faultsStream(n)), probe.traps[target], size > 1) {
		variants = append(variants, step{fault: &f})
	}
	if size > 1 && len(script[last]) > 0 && script[last][0].Size > 1 {
		variants = append(variants, step{client: pausesMidway})
	}
	for _, v := range variants {
		if !r.world.Part(fmt.Sprintf("the requests of %s on a new bucket, where in request %d %s", probe.Name, target, v.describeFault())) {
			continue
		}
		b := r.addBucket(stream)
		b.generator = g
		for i, rd := range script {
			if i == last && len(rd) > 0 {
				rd = slices.Clone(rd)
				rd[0].fault, rd[0].client = v.fault, v.client
			}
			b.playRetries(ctx, rd)
		}
	}
}

// maxPoints limits the buckets of a script in mode exhaustive.
const maxPoints = 40

// faultPoints returns a fault for each sub-request in one of the two places.
func faultPoints(rng *rand.Rand, t *message.Trap, overlapping bool) (points []message.Fault) {
	if t == nil {
		return nil
	}
	f := pick(rng, messageFaults(beyond)...)
	if rng.IntN(3) > 0 { // the error paths that retries do not reach, because they stop at the first write
		f = message.Fault{Effect: pick(rng, message.Fail, message.FailAgain, message.FailAgain), Replicas: pick(rng, 0, 0, message.All)}
	}
	if overlapping {
		f = message.Fault{Effect: message.Hold, Replicas: pick(rng, 0, 0, message.All, f.Replicas)}
	}
	filters, servers := t.Counts()
	n := map[bool]int{true: filters, false: servers}[f.Replicas == 0]
	for f.Index = 0; f.Index < min(n, maxPoints); f.Index++ {
		points = append(points, f)
	}
	return points
}
