package general

import (
	"context"
	"net/http"
	"slices"
	"time"

	"apus/impl/daemon"
	"apus/sim/reference"
)

// applyLifecycle runs a pass of the expirer that applies the lifecycle rules. Unless the cluster
// has converged, the pass may miss any of its deletions. It overlaps the uploads.
func (r *run) applyLifecycle(ctx context.Context, converged bool, uploads map[*bucket]*exchange) {
	begun := r.world.Now()
	var resumes []func()
	for _, b := range r.buckets {
		if e := uploads[b]; e != nil {
			resumes = append(resumes, e.sendHalf(ctx))
		}
	}
	start := r.endpoint.Now()
	done := r.sweep(ctx, sweep{kind: daemon.ObjectExpirer, options: map[string]string{"s3_lifecycle_interval": "1"}})
	end := r.endpoint.Now()
	for _, resume := range resumes {
		resume()
	}
	for _, b := range r.buckets {
		if !b.generator.has(lifecycle) || r.skipped == 0 {
			continue
		}
		b.generator.steps++
		rec := &reference.Record{Op: reference.Op{Kind: reference.ApplyLifecycle, Step: b.generator.steps}, Start: start, End: end}
		if done && converged {
			rec.Result.Status = http.StatusOK
		} else {
			rec.Interrupted, rec.Health = true, r.outages.health(r.world.Now())
		}
		records := []*reference.Record{rec}
		if e := uploads[b]; e != nil {
			e.classify(r.outages.health(begun), begun)
			records = append(records, e.records...)
		}
		b.record(rec, r.world.Now(), 0, "")
		b.check(records...)
	}
}

// expireAll applies the lifecycle rules in a cluster that has converged. Each bucket gets an upload just before the pass,
// so that an old version has only just become noncurrent, or during it.
func (r *run) expireAll(ctx context.Context) {
	uploads := map[*bucket]*exchange{}
	for _, b := range r.buckets {
		if g := b.generator; !g.has(lifecycle) || b.unchecked {
			continue
		} else if g.oneIn(3) {
			b.writeOnceMore(ctx)
		} else if rd := b.enabled(round{b.slowOverwrite()}); len(rd) > 0 {
			uploads[b] = b.newExchange(rd[0])
		}
	}
	r.applyLifecycle(ctx, true, uploads)
}

// slowOverwrite draws an upload whose client pauses. It prefers keys with an object, and above all with a null version.
func (b *bucket) slowOverwrite() step {
	g, state := b.generator, b.checker.States()[0]
	keys := slices.Clone(g.keys[:1])
	for _, key := range g.usedKeys() {
		if v, ok := state.Keys[key].Object(); ok && v.ID == reference.Null && state.Versioning != "" {
			keys = append(keys, key, key, key, key)
		} else if ok {
			keys = append(keys, key)
		}
	}
	s := g.number(reference.Op{Kind: reference.Put, Key: pick(g.rng, keys...), Size: 20, Swift: !g.has(suspension) && !state.Lock && g.oneIn(2)})
	s.client = pausesMidway
	return s
}

// sendHalf sends a step until its client pauses. resume lets it finish.
func (e *exchange) sendHalf(ctx context.Context) (resume func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		e.send(ctx)
	}()
	select {
	case <-e.held:
		time.Sleep(settleTime / 10) // until the proxy waits for the rest of the body
	case <-done:
	}
	return func() {
		close(e.resume)
		<-done
		time.Sleep(settleTime / 10)
		e.bucket.run.injector.Clear(e.tag())
	}
}
