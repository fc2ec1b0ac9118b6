package general

import (
	"cmp"
	"context"
	"slices"
	"time"

	"apus/sim/reference"
)

// This file checks that requests are served. The model checks only what they return, and must permit 503 after most faults.

// tolerable reports whether a fault only takes one node away, or one replica of each partition.
func (p *period) tolerable() bool {
	oneNode := slices.Contains([]string{"", "kill", "pause", "net-refuse", "net-blackhole", "disk-unmount", "ring-change"}, p.Kind) || p.planned
	return p.avoided || oneNode && p.health == reference.Impaired
}

// checkAvailability reports a request that fails or is slow although no more than one node has been down or hung at
// any time in the life of its bucket. Requests that overlap others may have to give way. It returns true if the client must repeat a write.
func (e *exchange) checkAvailability(alone bool, since time.Duration) (repeats bool) {
	b, r, rec := e.bucket, e.bucket.run, e.records[0]
	periods := r.outages.since(since)
	if !alone && len(periods) > 0 && !b.repeatsWrites || slices.ContainsFunc(periods, func(p *period) bool { return !p.tolerable() }) {
		b.disrupted = true
	}
	for _, p := range periods {
		if p.Target != "" && !slices.Contains(b.victims, p.Target) {
			b.victims = append(b.victims, p.Target)
		}
	}
	undisturbed := alone && !b.disrupted && !e.hasFault()
	if !r.small || !undisturbed || !b.alwaysServes(e.Op) {
		return false
	}
	r.report.Checks++
	// Each phase may wait for the hung node: the request, and the body and the commit of an upload.
	limit := time.Duration(e.request.FanOuts()+3) * 500 * time.Millisecond
	// A server whose disk hangs still accepts requests, and other servers wait node_timeout for its part, such as an account update.
	if slices.ContainsFunc(periods, func(p *period) bool { return p.Kind == "disk-stall" }) {
		const nodeTimeout = 10 * time.Second
		limit += nodeTimeout
	}
	switch took := rec.End.Sub(rec.Start); {
	case e.mayFailOnce(rec, rec.Health) && !e.repeats:
		return true
	case rec.Result.Indefinite():
		b.violate("available/error", "%v, although at most one node has failed", rec)
	case took > limit && !e.console:
		b.violate("available/slow", "%v has taken %v for %d sub-requests, although at most one node has failed", rec, took, e.request.FanOuts())
	}
	return false
}

// mayFailOnce reports whether a write has failed that has to succeed only when it is repeated.
func (e *exchange) mayFailOnce(rec *reference.Record, health reference.Health) bool {
	failedWrite := rec.Result.Indefinite() && !rec.Kind.Reads()
	return failedWrite && e.bucket.repeatsWrites && health == reference.Impaired
}

// alwaysServes reports whether only the loss of a majority can make an operation fail with 5xx. A large object may have lost
// a segment. In an eventual policy, the first conditional write of a partition needs all its primaries.
func (b *bucket) alwaysServes(op reference.Op) bool {
	g := b.generator
	votes := !op.Swift && !op.Kind.Reads() && slices.ContainsFunc(append(slices.Clip(op.Batch), op), isConditional)
	// The others need a majority that has had the earlier writes, which an eventual policy does not write back.
	plainWrite := slices.Contains([]reference.Kind{reference.Put, reference.Copy, reference.Delete}, op.Kind) && b.checker.States()[0].Versioning == ""
	basic := op.Kind.Reads() || plainWrite
	if !g.cfg.Strong && (op.Kind == reference.DeleteBucket || !basic && len(b.victims) > 1) {
		return false
	}
	if g.cfg.S3ACL && !g.cfg.Strong && (op.Kind.Reads() || op.Source != "") && b.checker.GrantsDiffer(cmp.Or(op.Source, op.Key)) {
		return false // a stale replica may authorize the request, and another serve it
	}
	large := op.Kind == reference.DeleteSLO || g.has(largeObjects) || g.has(symlinks)
	return !large && (g.cfg.Strong || !votes)
}

// expectService reads and then overwrites each key, none of which may fail, whatever has failed before.
func (b *bucket) expectService(ctx context.Context, because string) {
	g := b.generator
	if g.has(bucketOperations) && !g.cfg.Strong { // a deletion that has failed must be repeated; see docs/known-issues.md
		return
	}
	for _, key := range g.keys {
		for _, op := range []reference.Op{{Kind: reference.Get, Key: key}, {Kind: reference.Put, Key: key, Size: 20, Swift: g.has(archive)}} {
			for _, e := range b.play(ctx, b.enabled(g.plain(op))) {
				if rec := e.records[0]; rec.Result.Indefinite() && b.alwaysServes(op) {
					b.violate("available/after", "%v, although %s", rec, because)
				}
			}
		}
	}
}
