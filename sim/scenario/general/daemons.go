package general

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"time"

	"apus/impl/daemon"
	"apus/sim/check"
	"apus/sim/cluster"
	"apus/sim/message"
	"apus/sim/reference"
	"apus/sim/scenario/harness"
)

// daemons returns the daemons that repair the cluster, in an order in which each helps the next.
// The counts in an account's rows have no timestamp, so a stale replica must not be merged last.
func (r *run) daemons() []daemon.Kind {
	kinds := append(r.task.daemons(), r.objectRepairers()...)
	kinds = append(kinds, daemon.ContainerReplicator, daemon.ObjectUpdater, daemon.ContainerReconciler, daemon.ObjectExpirer)
	if r.uses(mirror) {
		kinds = append(kinds, daemon.ContainerSync)
	}
	return append(kinds, daemon.AccountReplicator, daemon.ContainerUpdater)
}

func (r *run) objectRepairers() []daemon.Kind {
	return []daemon.Kind{daemon.ObjectReplicator, daemon.ObjectReconstructor}[:len(r.policies)]
}

func (r *run) uses(feature string) bool {
	return slices.ContainsFunc(r.buckets, func(b *bucket) bool { return b.generator.has(feature) })
}

// sweep is a pass of a daemon on every node that runs, one after another.
type sweep struct {
	turn  int
	kind  daemon.Kind
	noise *message.Noise
	first int // node
}

func (r *run) drawSweep(rng *rand.Rand, turn int) sweep {
	s := sweep{turn: turn, kind: pick(rng, slices.Concat(r.daemons(), r.objectRepairers(), []daemon.Kind{daemon.ObjectExpirer})...), first: rng.IntN(len(r.cluster.Nodes()))}
	if r.mode != calm && rng.IntN(2) == 0 {
		s.noise = &message.Noise{OneIn: pick(rng, 1, 2, 3, 5), Effect: pick(rng, message.Fail, message.Fail, message.FailAfter, message.Truncate), Seed: rng.Uint64()}
		if s.kind == daemon.ObjectExpirer || s.kind == daemon.ContainerSync {
			s.noise.Server = daemon.ObjectServer // it must find its work
		}
	}
	return s
}

func (s sweep) String() string {
	text := fmt.Sprint("a pass of each ", s.kind)
	if s.noise != nil {
		text += fmt.Sprint(", while ", s.noise)
	}
	return text
}

// runSweeps runs the sweeps of a turn.
func (r *run) runSweeps(ctx context.Context, p *phase, turn int) {
	for i, s := range p.sweeps {
		if s.turn != turn || !r.part(p, "turn %d, sweep %d: %v", turn, i+1, s) {
			continue
		}
		r.note("%v", s)
		end := func() int { return 0 }
		if s.noise != nil {
			end = r.injector.SetNoise(*s.noise)
			r.outages.add(&period{to: r.world.Now(), health: reference.Impaired})
		}
		switch {
		case turn < turnsPerPhase:
			r.sweep(ctx, s.kind, s.first, nil)
		case s.kind == daemon.ObjectExpirer:
			r.applyLifecycle(ctx, false)
		default:
			r.checkedSweep(ctx, s.kind, s.first)
		}
		if end() > 0 {
			r.countFault("daemon-request-fail")
		}
	}
}

// sweep runs a pass of a daemon on every node, and reports whether all passes succeeded. The
// daemons of which a cluster has only one run on the first node.
func (r *run) sweep(ctx context.Context, kind daemon.Kind, first int, options map[string]string) bool {
	nodes, ok := r.cluster.Nodes(), true
	if kind == daemon.ContainerReconciler || kind == daemon.ObjectExpirer {
		nodes = nodes[:1]
	}
	for i := range nodes {
		node := (first + i) % len(nodes)
		if r.outages.stopped(nodes[node].Name) {
			ok = false
			continue
		}
		err := r.cluster.OnceWith(ctx, node, kind, r.task.options(kind, options), nil)
		if err != nil {
			r.note("the %s on %s fails: %.200v", kind, nodes[node].Name, err)
		}
		if ok = ok && err == nil; errors.Is(err, cluster.ErrOpen) {
			r.violate("no leak", "", "the %s on %s: %v", kind, nodes[node].Name, err)
		}
	}
	if !slices.Contains(r.inspectors(), kind) {
		r.changedAt = r.endpoint.Now()
	}
	return ok
}

// applyLifecycle runs a pass of the expirer that applies the lifecycle rules. Unless the cluster
// has converged, the pass may miss any of its deletions.
func (r *run) applyLifecycle(ctx context.Context, converged bool) {
	start := r.endpoint.Now()
	done := r.sweep(ctx, daemon.ObjectExpirer, 0, map[string]string{"s3_lifecycle_interval": "1"})
	for _, b := range r.buckets {
		if b.generator.has(lifecycle) && r.skipped > 0 {
			b.generator.steps++
			rec := &reference.Record{Op: reference.Op{Kind: reference.ApplyLifecycle, Step: b.generator.steps}, Start: start, End: r.endpoint.Now()}
			if done && converged {
				rec.Result.Status = http.StatusOK
			} else {
				rec.Interrupted, rec.Health = true, r.outages.health(r.world.Now())
			}
			b.record(rec, r.world.Now(), 0, "")
			b.check(rec)
		}
	}
}

const (
	// maxRepairs limits the passes of each daemon in which the replicas must come to agree.
	maxRepairs = 12
	// cacheTime exceeds the time for which proxies cache the settings of a bucket.
	cacheTime = 61 * time.Second
)

// inspect returns the contents of the disks, and the ways in which they differ from those of a
// repaired cluster.
func (r *run) inspect(ctx context.Context) (*check.Seen, []check.Violation, error) {
	c := r.cluster
	seen, err := harness.ScanDisks(ctx, r.world, c, c.Snapshot())
	if err != nil {
		return nil, nil, err
	}
	r.report.Checks += int64(len(seen.Records) + len(seen.Databases))
	return seen, slices.Concat(check.CompetingRanges(seen), seen.Undecryptable, check.Healed(&check.Healing{
		Seen: seen, Place: harness.Placement(c), Hasher: c.Hasher(), Now: r.endpoint.Now(), ReclaimAge: harness.HealReclaimAge, Late: cacheTime,
	})), nil
}

// converge runs all daemons until the disks show a healthy cluster.
func (r *run) converge(ctx context.Context) error {
	var problems []check.Violation
	for pass := 0; pass <= maxRepairs && !r.failed(); pass++ {
		kinds := r.daemons()
		if pass == 0 && r.outages.health(r.convergedAt) == reference.Healthy && len(r.task.daemons()) == 0 { // replication is costly and may be needless
			kinds = []daemon.Kind{daemon.ObjectUpdater, daemon.ObjectExpirer, daemon.ContainerUpdater}
		}
		for _, kind := range kinds {
			r.checkedSweep(ctx, kind, 0)
		}
		var err error
		if _, problems, err = r.inspect(ctx); err != nil {
			return err
		}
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
		if i := slices.IndexFunc(r.buckets, func(b *bucket) bool { return b.owns(p.Path) }); i >= 0 {
			v.Detail += "\n\n" + r.buckets[i].story()
		}
		r.addViolation(v)
	}
	return nil
}

func (r *run) readBack(ctx context.Context) {
	if r.uses(mirror) { // in its first pass a node sends its share of the rows, in the second all others
		r.sweep(ctx, daemon.ContainerSync, 0, nil)
		r.sweep(ctx, daemon.ContainerSync, 0, nil)
	}
	for _, b := range r.buckets {
		if !r.failed() {
			b.readBack(ctx)
		}
	}
}

// collectGarbage lets days pass, in which lifecycle rules apply and unused parts are collected.
// Nothing else may disappear, and nothing that is due may remain.
func (r *run) collectGarbage(ctx context.Context) error {
	if !r.uses(multipart) && !r.uses(lifecycle) {
		return nil
	}
	if err := r.advance(ctx, 50*time.Hour); err != nil {
		return err
	}
	r.applyLifecycle(ctx, true)
	for range 2 { // the collector looks twice, a grace period apart
		r.sweep(ctx, daemon.ObjectExpirer, 0, nil)
		r.cluster.AdvanceClocks(partsGrace + time.Minute)
	}
	if err := r.converge(ctx); err != nil {
		return err
	}
	for _, b := range r.buckets {
		if b.generator.has(multipart) || b.generator.has(lifecycle) {
			b.readBack(ctx)
		}
		if b.generator.has(multipart) && len(b.traps) > 0 {
			b.read(ctx, reference.Op{Kind: reference.ListStoredParts})
		}
	}
	return nil
}
