package general

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"apus/impl/daemon"
	"apus/sim/cluster"
	"apus/sim/message"
	"apus/sim/reference"
)

// collectGarbage lets days pass, in which lifecycle rules apply and unused parts are collected.
// Nothing else may disappear, and nothing that is due may remain.
func (r *run) collectGarbage(ctx context.Context) error {
	if !r.uses(multipart) && !r.uses(lifecycle) && !r.uses(expiry) {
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

// collectFinalParts collects the parts that the final scripts have left in some buckets. The collector's requests fail
// only in some runs, because error limiting then makes its proxy skip nodes, which requires a costly repair.
func (r *run) collectFinalParts(ctx context.Context, buckets []*bucket) error {
	r.cluster.AdvanceClocks(11 * time.Minute) // an object that expires between two passes would restart the grace period of its parts
	fails := r.mode != calm && r.world.Stratified("failing collector", 3) == 0
	if fails {
		r.collectWithFailures(ctx, "after the final scripts")
	}
	if r.collectParts(ctx, nil); fails {
		if err := r.converge(ctx); err != nil {
			return err
		}
	}
	for _, b := range buckets {
		if b.generator.has(multipart) {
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

// collectWithFailures runs the part collector while its reads or its deletions fail on all replicas.
func (r *run) collectWithFailures(ctx context.Context, when string) {
	rng, inBuckets := r.world.Stream("collector "+when), "/"+cluster.Account+"/bucket"
	reads := message.Noise{Server: pick(rng, daemon.ObjectServer, daemon.ContainerServer), Path: pick(rng, "\x00versions\x00", inBuckets)}
	deletions := message.Noise{Server: daemon.ObjectServer, Path: inBuckets, Method: http.MethodDelete}
	noise := pick(rng, reads, deletions, deletions)
	if noise.OneIn, noise.Effect = 1, message.Fail; r.world.Part(fmt.Sprintf("%s, the part collector runs while %v", when, noise)) {
		r.note("the part collector runs while %v", noise)
		end := r.injector.SetNoise(noise)
		r.collectParts(ctx, nil)
		end()
		r.noteNoise()
	}
}

func (b *bucket) readBackWithParts(ctx context.Context) {
	if b.readBack(ctx); b.generator.has(multipart) && len(b.traps) > 0 && !b.sharesParts {
		b.read(ctx, reference.Op{Kind: reference.ListStoredParts})
	}
}
