package general

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing/synctest"
	"time"

	"apus/faults/plan"
	"apus/impl/daemon"
	"apus/sim/check"
	"apus/sim/cluster"
	"apus/sim/reference"
	"apus/sim/scenario/harness"
)

// daemons returns the daemons that repair the cluster, in an order in which each helps the next.
// The counts in an account's rows have no timestamp, so a stale replica must not be merged last.
func (r *run) daemons() []daemon.Kind {
	kinds := []daemon.Kind{daemon.ContainerReplicator, daemon.ObjectReplicator, daemon.ObjectUpdater, daemon.AccountReplicator, daemon.ContainerUpdater}
	if len(r.policies) > 1 {
		kinds = append(kinds, daemon.ObjectReconstructor)
	}
	return append(kinds, daemon.ContainerReconciler, daemon.ObjectExpirer)
}

// pass runs one pass of a daemon, and reports whether it succeeded. The daemons of which a cluster
// has only one run on the first node.
func (r *run) pass(ctx context.Context, node int, kind daemon.Kind, options map[string]string) bool {
	if node > 0 && (kind == daemon.ContainerReconciler || kind == daemon.ObjectExpirer) {
		return true
	}
	err := r.cluster.OnceWith(ctx, node, kind, options, nil)
	if errors.Is(err, cluster.ErrOpen) {
		r.violate("no leak", "", "the %s on node%d: %v", kind, node+1, err)
	}
	return err == nil
}

const (
	// maxRepairs limits the passes of each daemon in which the replicas must come to agree.
	maxRepairs = 6
	// cacheTime exceeds the time for which proxies cache the settings of a bucket.
	cacheTime = 61 * time.Second
)

// converge runs all daemons until the disks show a healthy cluster.
func (r *run) converge(ctx context.Context) error {
	c := r.cluster
	var problems []check.Violation
	for pass := range 1 + maxRepairs {
		kinds := r.daemons()
		if pass == 0 && r.outages.health(r.convergedAt) == reference.Healthy { // replication is costly and may be needless
			kinds = []daemon.Kind{daemon.ObjectUpdater, daemon.ContainerUpdater, daemon.ObjectExpirer}
		}
		for _, kind := range kinds {
			for node := range c.Nodes() {
				r.pass(ctx, node, kind, nil)
			}
		}
		seen, err := harness.ScanDisks(ctx, r.world, c, c.Snapshot())
		if err != nil {
			return err
		}
		r.report.Checks += int64(len(seen.Records) + len(seen.Databases))
		problems = check.Healed(&check.Healing{
			Seen: seen, Place: harness.Placement(c), Hasher: c.Hasher(), Now: r.endpoint.Now(), ReclaimAge: harness.HealReclaimAge, Late: cacheTime,
		})
		if len(problems) == 0 {
			time.Sleep(cacheTime)
			r.convergedAt = r.world.Now()
			return nil
		}
		time.Sleep(2 * suppressionTime)
	}
	for _, p := range problems {
		v := harness.AsViolation(p)
		v.At = r.world.Now()
		r.addViolation(v)
	}
	return nil
}

// endPhase lets the cluster converge and reads every bucket. In some runs all nodes lose power
// first, so that only what was durable remains.
func (r *run) endPhase(ctx context.Context) error {
	if r.failed() {
		return nil
	}
	time.Sleep(2 * suppressionTime)
	r.phasesEnded++
	name := fmt.Sprintf("after phase %d, all nodes lose power", r.phasesEnded)
	if r.mode != calm && r.world.Stream(name).IntN(4) == 0 && r.world.Part(name) {
		for _, n := range r.cluster.Nodes() {
			if err := r.outages.apply(ctx, outage{Event: plan.Event{Kind: "power-cut", Target: n.Name}}); err != nil {
				return err
			}
		}
		if err := r.outages.end(ctx, func(outage) bool { return true }); err != nil {
			return err
		}
	}
	if err := r.converge(ctx); err != nil {
		return err
	}
	r.readBack(ctx)
	return nil
}

func (r *run) readBack(ctx context.Context) {
	for _, b := range r.buckets {
		if !r.failed() {
			b.readBack(ctx)
		}
	}
}

// advance lets time pass in which nothing runs. Tokens expire meanwhile.
func (r *run) advance(ctx context.Context, by time.Duration) error {
	r.cluster.AdvanceClocks(by)
	return r.endpoint.Prepare(ctx)
}

// collectGarbage lets days pass, in which lifecycle rules apply and unused parts are collected.
// Nothing else may disappear, and nothing that is due may remain.
func (r *run) collectGarbage(ctx context.Context) error {
	if !slices.ContainsFunc(r.buckets, func(b *bucket) bool { return b.generator.has(multipart) || b.generator.has(lifecycle) }) {
		return nil
	}
	if err := r.advance(ctx, 50*time.Hour); err != nil {
		return err
	}
	start := r.endpoint.Now()
	done := r.pass(ctx, 0, daemon.ObjectExpirer, map[string]string{"s3_lifecycle_interval": "1"})
	for _, b := range r.buckets {
		if b.checker != nil && b.generator.has(lifecycle) {
			rec := &reference.Record{Op: reference.Op{Kind: reference.ApplyLifecycle, Step: 1}, Start: start, End: r.endpoint.Now()}
			if done {
				rec.Result.Status = 200
			}
			b.record(rec, r.world.Now(), 0, "")
			b.check(rec)
		}
	}
	for range 2 { // the collector looks twice, a grace period apart
		r.pass(ctx, 0, daemon.ObjectExpirer, nil)
		r.cluster.AdvanceClocks(partsGrace + time.Minute)
	}
	if err := r.converge(ctx); err != nil {
		return err
	}
	r.readBack(ctx)
	for _, b := range r.buckets {
		if b.generator.has(multipart) && len(b.traps) > 0 && !r.failed() {
			b.read(ctx, reference.Op{Kind: reference.ListStoredParts})
		}
	}
	return nil
}

// checkIdleConnections reports a pooled connection with an unread response, which its next
// request would receive. It applies while all machines work.
func (r *run) checkIdleConnections() {
	synctest.Wait()
	r.report.Checks++
	for _, c := range r.cluster.Conns() {
		if c.DialerOpen && c.Unread > 0 && r.outages.health(r.world.Now()-abandonedTime) == reference.Healthy && !r.failed() {
			r.violate("no leak/unread", c.DialerProc, "the idle connection %s → %s has %d unread bytes%s", c.DialerProc, c.Addr, c.Unread, harness.OpenedBy(c.Stack))
		}
	}
}

func (r *run) checkLeaks() {
	time.Sleep(abandonedTime)
	synctest.Wait()
	r.report.Checks++
	r.report.Violations = append(r.report.Violations, harness.FindLeaks(r.cluster, r.bodies, r.baseline)...)
}
