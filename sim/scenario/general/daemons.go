package general

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"apus/impl/daemon"
	"apus/sim/check"
	"apus/sim/reference"
	"apus/sim/scenario/harness"
)

// daemons returns the daemons that repair the cluster, in an order in which each helps the next.
// The counts in an account's rows have no timestamp, so a stale replica must not be merged last.
func (r *run) daemons() []daemon.Kind {
	kinds := r.task.daemons()
	if r.plan.destroysData() {
		kinds = append(kinds, auditors...)
	}
	kinds = append(kinds, r.objectRepairers()...)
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

const (
	// maxRepairs limits the passes of each daemon in which the replicas must come to agree. The count
	// begins again whenever a shard is created, cleaved or deleted, up to maxShardingPasses in all. It is also extended
	// while each pass moves further rows from a handoff.
	maxRepairs        = 12
	maxShardingPasses = 80
	// fullRepairInterval is the number of passes after which all daemons run, whatever the disks show.
	fullRepairInterval = 4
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
	r.checkSyncPoints(seen)
	problems := check.Healed(&check.Healing{
		Seen: seen, Place: harness.Placement(c), Hasher: c.Hasher(), Now: r.endpoint.Now(), ReclaimAge: harness.HealReclaimAge, Late: cacheTime,
		Reported: r.replicas.wasReported, Threshold: math.MaxInt64,
	})
	problems = slices.Concat(check.CompetingRanges(seen), seen.Undecryptable, r.plaintextETags(seen), r.replicas.invented(seen), problems, r.strayFragments(), r.unqueued(seen))
	return seen, slices.DeleteFunc(problems, func(v check.Violation) bool {
		b := excusing(r.finished, v)
		return b != nil && b.owns(v.Path) || r.concernsBusyQueue(v)
	}), nil
}

// excuses reports whether a difference from a repaired cluster is a row that a failed write has left
// out of its container or the expirer's queue.
func (r *run) excuses(v check.Violation) bool {
	if _, lost := r.replicas.lostRows.Load(v.Path); lost && v.Property == "healed rows" && v.Kind == "missing" && strings.HasPrefix(v.Path, "/.sharder/") {
		r.excused = true
		return true
	}
	b := excusing(r.buckets, v)
	if b == nil {
		return false
	}
	if !b.unchecked {
		r.world.Mark("not checked further: a failed write has reached no container")
	}
	b.unchecked, b.excused, r.excused = true, true, true
	return true
}

// excusing returns the bucket in which a failed write may have left a problem, or nil.
func excusing(buckets []*bucket, v check.Violation) *bucket {
	for _, b := range buckets {
		names := func(key string) bool { return b.owns(v.Path) && strings.Contains(v.Path, key) }
		var excused bool
		switch {
		case v.Property == "healed objects" && v.Kind == "expired":
			excused = slices.ContainsFunc(b.unqueued, names)
		case v.Property == "healed shards" && v.Kind == "usage": // it follows from a missing row, which is reported first
			excused = b.excused && b.owns(v.Path)
		case v.Property == "healed rows" && !slices.Contains([]string{"policy", "orphan", "tombstone", "usage", "hash"}, v.Kind):
			excused = slices.ContainsFunc(b.failedOnMajority, func(key string) bool { return names(key) || strings.HasPrefix(v.Path, "/.s3_") })
		}
		if excused {
			return b
		}
	}
	return nil
}

// helps reports whether a daemon may have work to do for some problems. Only the replicators
// are costly enough to be left out.
func helps(kind daemon.Kind, problems []check.Violation) bool {
	return slices.ContainsFunc(problems, func(v check.Violation) bool {
		switch kind {
		case daemon.ObjectReplicator, daemon.ObjectReconstructor:
			return v.Property == "healed objects"
		case daemon.ContainerReplicator:
			return v.Property != "healed totals" && (v.Property != "healed objects" || v.Kind == "expired" || v.Kind == "unreaped")
		case daemon.AccountReplicator:
			return v.Property == "healed totals" || v.Property == "healed databases"
		}
		return true
	}) || kind == daemon.ObjectUpdater || kind == daemon.ContainerUpdater
}

// converge runs all daemons until the disks show a healthy cluster.
func (r *run) converge(ctx context.Context) error { return r.repair(ctx, false) }

// repair is like converge. With failFirst, some daemons first make passes in which their requests fail.
func (r *run) repair(ctx context.Context, failFirst bool) error {
	var problems []check.Violation
	var history []string
	var excused bool
	fragile := r.mode != calm && r.world.Stream(fmt.Sprint("repair ", r.phasesEnded)).IntN(4) == 0
	last, progress, sent, backlog := maxRepairs, check.ShardProgress{}, int64(0), 0
	for pass := 0; pass <= last && !r.failed(); pass++ {
		kinds := r.daemons()
		if pass == 0 && r.outages.health(r.convergedAt) == reference.Healthy && len(r.task.daemons()) == 0 { // replication is costly and may be needless
			kinds = []daemon.Kind{daemon.ObjectUpdater, daemon.ObjectExpirer, daemon.ContainerUpdater}
			if r.consistency != eventual { // the expirer finds the queues of intents in their account
				kinds = slices.Insert(kinds, 0, daemon.ContainerUpdater)
			}
		} else if pass%fullRepairInterval != 0 {
			kinds = slices.DeleteFunc(kinds, func(kind daemon.Kind) bool { return !helps(kind, problems) })
		}
		for _, kind := range kinds {
			if pass == 0 && failFirst {
				r.runFailingSweeps(ctx, kind)
			}
			r.checkedSweep(ctx, sweep{kind: kind, thenBlackout: fragile && pass <= 1 && kind == daemon.ContainerReplicator})
		}
		seen, found, err := r.inspect(ctx)
		if problems = found; err != nil {
			return err
		}
		if progress.Advance(seen) {
			last = min(pass+maxRepairs, maxShardingPasses)
		}
		previous := sent
		if sent = sentByHandoffs(seen); pass == last && sent > previous { // with max_diffs, a pass sends only a few rows
			last = min(last+1, maxShardingPasses)
		}
		queued, _ := harness.AsyncPendings(r.cluster)
		if problems = append(problems, r.undelivered(seen, queued)...); pass == last || excused {
			all := len(problems)
			if problems = slices.DeleteFunc(problems, r.excuses); len(problems) < all && !excused {
				excused, last = true, last+maxRepairs // new work may have fallen due during the passes that were in vain
			}
		}
		if len(problems) > 0 {
			history = append(history, fmt.Sprintf("%10.3fs  pass %d leaves %d problems, the first %s/%s in %q: %.200s",
				r.world.Now().Seconds(), pass, len(problems), problems[0].Property, problems[0].Kind, problems[0].Path, problems[0].Text))
		}
		const maxDeliveries = 3                          // the updates of a container that is gone stay
		draining := len(queued) < backlog && pass < last // an updater with a rate limit needs several passes
		if backlog = len(queued); len(problems) == 0 && (queued == "" || pass >= maxDeliveries && !draining) {
			if r.addProblems(r.droppedUpdates(seen, queued)); queued == "" {
				r.addProblems(r.obsoleteRows(seen))
			}
			if r.consistency != eventual && (r.lostVoter.Load() || r.mode != calm) { // otherwise the proxies create the voters
				r.checkVoters(ctx)
			}
			time.Sleep(cacheTime)
			r.convergedAt = r.world.Now()
			return nil
		}
		time.Sleep(2 * suppressionTime)
	}
	r.report.Artifacts["repair.txt"] = []byte(strings.Join(history, "\n") + "\n")
	r.addProblems(problems)
	return nil
}

// addProblems reports what a check of the disks has found, with the history of its bucket.
func (r *run) addProblems(problems []check.Violation) {
	for _, p := range problems {
		p.At = r.world.Now()
		v := harness.AsViolation(p)
		for _, b := range slices.Concat(r.finished, r.buckets) {
			if b.owns(p.Path) {
				v.Detail += "\n\n" + b.story()
			}
		}
		r.addViolation(v)
	}
}

// syncMirrors runs container sync twice. In its first pass a node sends its share of the rows, in the second all others.
func (r *run) syncMirrors(ctx context.Context) {
	r.sweep(ctx, sweep{kind: daemon.ContainerSync})
	r.sweep(ctx, sweep{kind: daemon.ContainerSync})
}

func (r *run) readBack(ctx context.Context) {
	if r.uses(mirror) {
		r.syncMirrors(ctx)
	}
	for _, b := range r.buckets {
		if !r.failed() {
			b.readBack(ctx)
		}
	}
	r.finishContract(ctx)
}

// checkHashes compares some suffix hashes with the disks. If all writes are older than
// reclaim_age, no tombstone may remain.
func (r *run) checkHashes(ctx context.Context, aged bool) error {
	if aged {
		return harness.CheckReclaimed(ctx, r.world, r.cluster, r.report)
	}
	if t, ok := r.task.(*relink); ok && t.increase != nil { // a relinker may change files between the request and the scan
		return nil
	}
	if r.skipped >= harness.HealReclaimAge { // a hash omits tombstones that are due to be reclaimed
		return nil
	}
	return harness.CheckSampledHashes(ctx, r.world, r.cluster, r.report)
}
