package general

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"apus/impl/daemon"
	"apus/impl/tools/s3parts"
	"apus/sim/cluster"
	"apus/sim/message"
	"apus/sim/reference"
)

// collectGarbage lets days pass, in which lifecycle rules apply and unused parts are collected.
// Nothing else may disappear, and nothing that is due may remain.
func (r *run) collectGarbage(ctx context.Context) error {
	if !r.uses(multipart) && !r.testsLifecycle() && !r.uses(expiry) {
		return nil
	}
	if err := r.expireAll(ctx); err != nil {
		return err
	}
	if r.mode != calm && r.uses(multipart) {
		r.collectWithFailures(ctx, "after the phases")
		rng := r.world.Stream("killed collector")
		if k := drawKill(rng); rng.IntN(3) == 0 && r.world.Part(fmt.Sprint("the part collector runs while ", k)) {
			r.collectParts(ctx, k)
		}
	}
	r.removeOrphans(ctx, "after the phases")
	r.collectParts(ctx, nil)
	r.checkAcknowledged(ctx)
	if err := r.converge(ctx); err != nil {
		return err
	}
	for _, b := range r.buckets {
		if slices.ContainsFunc([]string{multipart, lifecycle, expiry}, b.generator.has) {
			b.readBackWithParts(ctx)
		}
	}
	return nil
}

// collectParts runs two passes of the part collector, which checks each upload twice, a grace period apart. k may be nil.
func (r *run) collectParts(ctx context.Context, k *kill) {
	for range 2 {
		r.sweep(ctx, sweep{kind: daemon.ObjectExpirer, kill: k})
		r.cluster.AdvanceClocks(partsGrace + time.Minute)
	}
}

// removeOrphans runs "apus s3-parts --remove". It does so only in some runs, because it hides the garbage that the collector leaves.
func (r *run) removeOrphans(ctx context.Context, when string) {
	if !r.uses(multipart) || r.world.Stream("s3-parts "+when).IntN(4) > 0 || !r.world.Part(when+", the operator removes orphaned parts") {
		return
	}
	begun := r.world.Now()
	code, output := r.cluster.RunTool(ctx, r.cluster.Nodes()[0].Name, s3parts.Run, "--remove", "--grace=1s", cluster.Account)
	r.note("apus s3-parts --remove exits with %d: %q", code, output)
	r.noteChange()
	if r.world.Mark("apus s3-parts"); code != 0 && r.mode == calm && r.outages.health(begun) == reference.Healthy {
		r.violate("model/unavailable", cluster.Account, "apus s3-parts fails on a healthy cluster: %s", output)
	}
}

// collectWithFailures runs the part collector while its reads or its deletions fail on all replicas, or while
// reads reach none of the nodes that have some versions, as after a large ring change.
func (r *run) collectWithFailures(ctx context.Context, when string) {
	rng, inBuckets := r.world.Stream("collector "+when), "/"+cluster.Account+"/bucket"
	reads := message.Noise{Server: pick(rng, daemon.ObjectServer, daemon.ContainerServer), Path: pick(rng, "\x00versions\x00", inBuckets)}
	deletions := message.Noise{Server: daemon.ObjectServer, Path: inBuckets, Method: http.MethodDelete}
	unreachable := message.Noise{Server: daemon.ObjectServer, Path: "\x00versions\x00", Effect: message.NotFound, OneIn: 2, Lasting: true, Seed: rng.Uint64()}
	noise := pick(rng, reads, deletions, deletions, unreachable, unreachable)
	if noise.OneIn, noise.Effect = max(1, noise.OneIn), cmp.Or(noise.Effect, message.Fail); r.world.Part(fmt.Sprintf("%s, the part collector runs while %v", when, noise)) {
		r.note("the part collector runs while %v", noise)
		end := r.scheduler.SetNoise(noise)
		r.collectParts(ctx, nil)
		end()
		r.noteNoise()
	}
}

// replaceMultipartObject completes an upload and replaces its object by a write of a random kind. No later
// write hides that state from the part collector.
func (b *bucket) replaceMultipartObject(ctx context.Context) {
	g := b.generator
	_, sharded := b.run.task.(*sharding)
	needsRepair := sharded || g.has(expiry) // before the expirer can list the new rows
	if b.unchecked || !b.used || !g.has(multipart) || needsRepair {
		return
	}
	if g.state, g.queue = b.checker.Prediction(), nil; !g.state.Exists {
		return
	}
	key := g.keys[0] // the one for symlinks and manifests
	b.send(ctx, reference.Op{Kind: reference.CreateUpload, Key: key})
	upload := g.steps
	b.send(ctx, reference.Op{Kind: reference.UploadPart, Key: key, Upload: upload, Part: 1, Size: minPartSize})
	u := g.state.Uploads[upload]
	if len(u.Parts()) == 0 {
		return
	}
	b.send(ctx, reference.Op{Kind: reference.Complete, Key: key, Upload: upload, Parts: []reference.Part{{Number: 1, ETag: u.Parts()[0].Data.MD5}}})
	draw := func() reference.Op {
		defer func() { g.queue = nil }() // some draws queue further operations
		g.focus = key
		return g.operation(false)
	}
	classify := func(op reference.Op) []string {
		if op.Key != key || op.Async || g.after(g.state, op).Keys[key].Current == g.state.Keys[key].Current {
			return nil
		}
		return []string{string(op.Kind)}
	}
	if op := g.byClass(draw, classify); classify(op) != nil {
		b.send(ctx, op)
	}
}

func (b *bucket) readBackWithParts(ctx context.Context) {
	if b.readBack(ctx); b.generator.has(multipart) && b.used && !b.sharesParts {
		b.read(ctx, reference.Op{Kind: reference.ListStoredParts})
	}
}
