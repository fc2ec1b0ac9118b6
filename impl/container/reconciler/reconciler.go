// Package reconciler implements the container-reconciler, which moves objects into the storage
// policy of their container.
//
// Replicas of a container that were created during a network partition may have different
// policies, and objects are written to each. When the replicas sync, they agree on one policy,
// and container-replicators queue the rows in the others (see package misplaced). A pass reads
// the queue, newest hour first, and processes each row in steps that can be interrupted at any
// point and repeated by the next pass:
//
//  1. A majority of the container's replicas determines the correct policy. If the object
//     is in it, there is nothing to do.
//  2. The object is looked up in the correct policy. If that version is not older and a
//     majority of its nodes have it, the object was overwritten or an earlier pass copied
//     it: skip to step 4.
//  3. The object or its tombstone is copied to the correct policy.
//  4. The object is deleted from the wrong policy, unless it has a tombstone there already.
//  5. The row is removed from the queue.
//
// A complete copy therefore exists at all times. The reconciler's timestamps differ from the
// original only in their offset, so they never supersede a later client write; see package
// misplaced.
//
// If an object is not found in the policy that the queue names, its row is retried. After
// reclaim_age the row is dropped, provided that the nodes respond 404 rather than not at all.
// Nothing is moved from or to a policy during a partition power increase.
//
// # Differences from Swift
//
// The container-reconciler drops a queue entry after reclaim_age only if the nodes confirm that the
// object is absent, and ignores empty disks when determining the policy. Of two bodies it keeps the
// one written last, regardless of later POSTs. It removes the source only when a majority has the
// object in the right policy, and also moves expired objects so that the expirer finds them. An
// overwrite that is still in progress when the container changes its policy and the previous object
// has been moved can stay in the old policy, where clients do not see it. Do not run it together
// with Swift's reconciler, whose tombstones it can mistake for a client's.
package reconciler

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"apus/impl/client/backend"
	"apus/impl/client/internalclient"
	"apus/impl/config"
	"apus/impl/db/misplaced"
	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/lib/lru"
	"apus/impl/lib/panics"
	"apus/impl/swift"
)

// Agent is the reconciler's User-Agent.
const Agent = "Swift Container Reconciler"

// Reconciler is the container-reconciler daemon.
type Reconciler struct {
	host   *host.Host
	swift  *config.Swift
	rings  internalclient.Rings
	client *internalclient.Client
	events *event.Sink

	interval, reclaimAge time.Duration
	concurrency          int
	process, processes   int64
}

// New reads the options interval, reclaim_age, concurrency, processes and process.
func New(h *host.Host, sw *config.Swift, opts *config.Section, rings internalclient.Rings, client *internalclient.Client, ev *event.Sink) (*Reconciler, error) {
	const maxValue = 1 << 24
	r := &Reconciler{
		host: h, swift: sw, rings: rings, client: client, events: ev,
		interval:    opts.Seconds("interval", 30*time.Second),
		reclaimAge:  opts.Seconds("reclaim_age", 7*24*time.Hour),
		concurrency: int(opts.Int("concurrency", 1, 1, 1024)),
		processes:   opts.Int("processes", 0, 0, maxValue),
		process:     opts.Int("process", 0, 0, maxValue),
	}
	if r.processes > 0 && r.process >= r.processes {
		opts.Fail("process", "must be less than processes")
	}
	r.processes = max(r.processes, 1)
	return r, nil
}

// Run makes a pass, waits for the interval, and so on until ctx ends.
func (r *Reconciler) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		watch := host.StartStopwatch()
		if err := panics.Catch(r.host.Log, "a pass", func() error { return r.Once(ctx) }); err != nil {
			r.host.Log.Error("Unhandled Exception trying to reconcile", "error", err.Error())
		} else if ctx.Err() == nil {
			r.events.EmitPass(event.Pass{Duration: watch.Elapsed()})
		}
		r.host.Log.Info(fmt.Sprintf("sleeping between intervals (%gs)", r.interval.Seconds()))
		if host.Sleep(ctx, r.interval) != nil {
			break
		}
	}
	return nil
}

// Once makes one pass over the queue.
func (r *Reconciler) Once(ctx context.Context) error {
	p := &pass{
		Reconciler: r, stats: newStats(r.host.Log, r.events),
		rows:  internalclient.NewRows(r.host.NodeNet(), r.swift.Hasher, r.rings, Agent),
		nodes: backend.New(r.host.NodeNet(), backend.Config{ConnTimeout: connTimeout, NodeTimeout: nodeTimeout}),
	}
	defer p.rows.Close()
	defer p.nodes.Close()
	err := p.walk(ctx)
	p.stats.log(true)
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// Upstream's timeouts for container servers.
const (
	connTimeout = 5 * time.Second
	nodeTimeout = 15 * time.Second
)

// pass is one walk through the queue.
type pass struct {
	*Reconciler
	stats    *stats
	rows     *internalclient.Rows
	nodes    *backend.Client
	policies lru.Cache[swift.Path, cachedPolicy]
}

// isAssigned reports whether an entry is assigned to this process.
func (p *pass) isAssigned(e misplaced.Entry) bool {
	rest := int64(0)
	for _, b := range p.swift.Hasher.Hash(e.Object) {
		rest = (rest*256 + int64(b)) % p.processes
	}
	return rest == p.process
}

// processEntry reconciles an entry, and removes it from the queue if that succeeds.
func (p *pass) processEntry(ctx context.Context, e misplaced.Entry) {
	log := p.host.Log.With("object", e.Object.String(), "timestamp", e.At.Internal(), "policy_index", e.Policy)
	done := p.reconcile(ctx, e, log)
	if ctx.Err() != nil {
		return
	}
	if !done {
		p.stats.count(ctx, log, slog.LevelInfo, "retry", "must be retried")
		return
	}
	p.stats.count(ctx, log, slog.LevelInfo, "success", "was handled successfully")
	p.stats.count(ctx, log, slog.LevelDebug, "pop_queue", "remove from the queue", "queue", e.Queue, "at", e.Popped().Internal())
	row := swift.Path{Account: misplaced.Account, Container: e.Queue, Object: e.Row}
	if err := p.rows.Delete(ctx, row, e.Popped()); err != nil && ctx.Err() == nil {
		log.Warn("cannot remove the entry from the queue", "error", err.Error())
	}
}
