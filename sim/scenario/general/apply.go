package general

import (
	"context"
	"time"

	"apus/impl/host"
	"apus/sim/engine"
	"apus/sim/scenario/apply"
)

// This file adds the workload of package apply to continuous cases and to managed clusters.

// startApply applies the first file to a healthy cluster.
func (r *run) startApply(ctx context.Context) {
	if r.failed() || !r.world.Part("an administrator applies files") {
		return
	}
	r.apply = apply.Start(ctx, r.world, apply.Site{
		Proxies: r.endpoint.Proxies, HTTP: r.endpoint.Client, Clock: r.cluster.Host(0).Clock, Count: r.countFault,
		Violate: func(v engine.Violation) {
			if !r.failed() && !r.forgotten.Load() {
				r.addViolation(v)
			}
		},
	})
}

// attemptApply lets the administrator make a few attempts, with pauses of up to maxPause, for as long as working lasts.
func (r *run) attemptApply(ctx, working context.Context, maxPause time.Duration) {
	const maxAttempts = 4
	if r.apply == nil {
		return
	}
	rng := r.world.Stream("pauses of apply")
	for range maxAttempts {
		if host.Sleep(working, upTo(rng, maxPause)) != nil || r.failed() {
			return
		}
		r.apply.Attempt(ctx)
	}
}

// settleApply applies the last file, after the time in which the replicas of a healthy cluster come to agree.
func (r *run) settleApply(ctx context.Context, after time.Duration) {
	if r.apply != nil && !r.failed() && !r.forgotten.Load() {
		time.Sleep(after)
		r.apply.Settle(ctx)
	}
}

// crawlApply applies a few files in small steps, while the cluster is healthy.
func (r *run) crawlApply(ctx context.Context) {
	for range 3 {
		if !r.failed() {
			r.apply.Crawl(ctx)
		}
	}
}

func (r *run) reportApply() {
	if r.apply != nil {
		r.report.Requests += r.apply.Requests
		r.report.Checks += r.apply.Checks
		r.report.Artifacts["apply.txt"] = r.apply.History()
	}
}
