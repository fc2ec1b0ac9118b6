package general

import (
	"context"
	"maps"
	"slices"

	"apus/impl/daemon"
	"apus/impl/db/broker"
	"apus/impl/swift"
	"apus/sim/check"
	"apus/sim/cluster"
	"apus/sim/message"
	"apus/sim/reference"
	"apus/sim/scenario/harness"
)

// sharding splits every container with a few rows. In half of the runs the shards then shrink again,
// and in half another account is deleted while its containers are sharded.
type sharding struct {
	idle
	threshold string // empty until the task begins
	began     swift.Timestamp
	// oldRows counts the replicas that had each row before the task. A null version that is archived later keeps its older timestamp.
	oldRows  map[swift.Path]int
	kept     check.KeptRows
	deletion task // may be nil
	// endMisplacing ends the fault by which the proxies find no shard for an update. It may be nil.
	endMisplacing func() int
	// sharded holds the containers that all replicas have finished sharding.
	sharded  map[string]bool
	verified bool
}

func (t *sharding) configure(c cluster.Config) cluster.Config {
	c.Repair.Options[daemon.ContainerSharder] = harness.SharderOptions(t.world)
	return t.idle.configure(c)
}

func (*sharding) buckets() int      { return buckets - 1 }
func (*sharding) favours() []string { return []string{listings, listings, bucketOperations} }

func (*sharding) adapt(g *generator) {
	if !g.has(largeObjects) && !g.has(symlinks) {
		g.keys = allKeys()
	}
	g.maxSingleUse /= 4 // each shard makes the repair more costly
}

func (t *sharding) daemons() []daemon.Kind {
	if t.threshold == "" {
		return nil
	}
	if t.deletion != nil {
		return append(t.deletion.daemons(), daemon.ContainerSharder)
	}
	return []daemon.Kind{daemon.ContainerSharder}
}

func (t *sharding) options(kind daemon.Kind, given map[string]string) map[string]string {
	if kind != daemon.ContainerSharder {
		return given
	}
	options := map[string]string{"shard_container_threshold": t.threshold}
	if t.threshold == smallThreshold {
		options["rows_per_shard"], options["minimum_shard_size"] = "2", "1"
	}
	if t.verified { // the buckets of the last scripts would add hundreds of shards to each repair
		options["auto_shard"] = "false"
	}
	maps.Copy(options, given)
	return options
}

const smallThreshold = "3"

// begin degrades the cluster for the rest of the run, because updates that a shard redirects wait
// in async_pending, where no listing sees them.
func (t *sharding) begin(ctx context.Context, p *phase) error {
	if t.world.Stream("sharded account").IntN(2) == 0 {
		t.deletion = &accountDeletion{idle: t.idle}
		if err := t.deletion.begin(ctx, p); err != nil {
			return err
		}
	}
	for _, b := range t.run.buckets {
		if t.short && !b.used {
			b.addFirstRows(ctx)
		}
		b.addMissedRows(ctx)
	}
	seen, err := harness.ScanDatabases(ctx, t.world, t.cluster, t.cluster.Snapshot())
	if err != nil {
		return err
	}
	t.oldRows = map[swift.Path]int{}
	for _, row := range seen.Rows {
		t.oldRows[row.ObjectPath()]++
	}
	t.threshold, t.began, t.kept = smallThreshold, swift.TimestampOf(t.endpoint.Now()), check.KeptRows{}
	t.outages.add(&period{outage: outage{to: -1}, health: reference.Degraded})
	misplacing := message.Noise{Server: daemon.ContainerServer, Query: "states=updating", Clients: true, OneIn: 1, Effect: message.Empty}
	if t.world.Stream("misplaced rows").IntN(3) > 0 && t.part(p, "the root containers take the updates, because %v", misplacing) {
		t.endMisplacing = t.scheduler.SetNoise(misplacing)
	}
	passes := pick(t.world.Stream("sharding"), 0, 1, 2, 3, 6, 6)
	for n := range passes {
		t.overlap(ctx, p, -2*(n+1))
	}
	return nil
}

// addFirstRows creates the bucket of a short run, and uploads as many keys as the sharder needs to split it.
func (b *bucket) addFirstRows(ctx context.Context) {
	const rows = 3 // see smallThreshold
	g := b.generator
	for _, rd := range g.drainQueue() {
		b.play(ctx, b.enabled(rd))
	}
	for _, key := range g.keys[:min(rows, len(g.keys))] {
		s := g.number(g.validPut(key))
		g.predict(s.Op)
		b.play(ctx, b.enabled(round{s}))
	}
}

// addMissedRows uploads new keys, each of which one container replica misses. It may be the one that cleaves first.
func (b *bucket) addMissedRows(ctx context.Context) {
	g := b.generator
	for n := 0; n < 2 && g.maxSingleUse > 0 && !g.cfg.Strong && !b.unchecked && b.used; n++ {
		key := singleUseKey(len(g.singleUse))
		g.singleUse = append(g.singleUse, key)
		s := g.number(g.validPut(key))
		s.faults = missed(daemon.ContainerServer)
		g.predict(s.Op)
		b.play(ctx, b.enabled(round{s}))
	}
}

func (t *sharding) overlap(ctx context.Context, p *phase, turn int) {
	if turn%2 == 0 && t.part(p, "turn %d: a pass of each sharder", turn) {
		s := sweep{kind: daemon.ContainerSharder, atOnce: true}
		// The second replica that cleaves a range adds the rows that the first has left out.
		if rng := t.world.Stream("sequential sharders"); turn < 0 && rng.IntN(2) == 0 {
			s.atOnce, s.first, s.checkPass = false, rng.IntN(len(t.cluster.Nodes())), t.checkShards
		}
		t.faultySweep(ctx, s, turn)
		t.checkShards(ctx)
	}
	if t.deletion != nil && turn >= turnsPerPhase-3 {
		t.deletion.overlap(ctx, p, turn)
	}
}

// finish looks for dark data while the containers are partly sharded, if every object has a row somewhere.
// The sharders then move misplaced rows while some shards are unavailable.
func (t *sharding) finish(ctx context.Context) error {
	for _, b := range t.run.buckets { // rows for several shards, which no sharder has moved yet
		for n := 0; n < 3 && t.endMisplacing != nil && t.mode != calm && !b.unchecked && b.used; n++ {
			g := b.generator
			b.play(ctx, b.enabled(round{g.number(reference.Op{Kind: reference.Put, Key: pick(g.rng, g.keys...), Size: 20, Swift: g.has(archive)})}))
		}
	}
	if t.endMisplacing != nil && t.endMisplacing() > 0 {
		t.countFault("misplaced-rows")
	}
	queued, err := harness.AsyncPendings(t.cluster)
	for n := 0; n < 3 && err == nil && queued != ""; n++ { // a redirect takes a further pass
		t.sweep(ctx, sweep{kind: daemon.ObjectUpdater})
		queued, err = harness.AsyncPendings(t.cluster)
	}
	t.checkShards(ctx) // before the replicators hide what the updates have done
	if err == nil && queued == "" && !t.excused && !t.disksMayFail && !slices.ContainsFunc(t.run.buckets, func(b *bucket) bool { return len(b.failedOnMajority) > 0 }) {
		t.deleteDarkData(ctx, t.world.Stream("dark data in shards"))
	}
	noise := message.Noise{Path: "/.shards_", OneIn: 2, Lasting: true, Effect: message.Fail, Seed: t.world.Stream("unavailable shards").Uint64()}
	if s := (sweep{kind: daemon.ContainerSharder, noise: &noise}); t.endMisplacing != nil && t.mode != calm && t.world.Part(s.String()) {
		t.note("%v", s)
		end := t.scheduler.SetNoise(noise)
		t.sweep(ctx, s)
		end()
	}
	t.threshold = pick(t.world.Stream("shrinking"), smallThreshold, "1000")
	return err
}

// verify repeats the repair, because the sharders clean up only after some time.
func (t *sharding) verify(ctx context.Context) error {
	err := t.converge(ctx)
	if t.verified = true; err != nil || t.threshold != smallThreshold {
		return err
	}
	seen, err := harness.ScanDisks(ctx, t.world, t.cluster, t.cluster.Snapshot())
	if err != nil {
		return err
	}
	t.sharded = map[string]bool{}
	for _, d := range seen.Databases {
		if before, known := t.sharded[d.Container]; d.Account == cluster.Account {
			t.sharded[d.Container] = (before || !known) && d.Rows != nil && d.Own != nil && d.Own.State == broker.ShardSharded
		}
	}
	return nil
}

// checkRouting reports a write on a healthy cluster whose update has gone to the root of a sharded container.
func (t *sharding) checkRouting(e *exchange) {
	t.replicas.mu.Lock()
	changes := t.replicas.changes[e.tag()]
	t.replicas.mu.Unlock()
	for _, c := range changes {
		if p := c.object; c.server == daemon.ContainerServer && p.Object != "" && p.Account == cluster.Account && t.sharded[p.Container] && !t.failed() {
			t.violate("shards/routing", p.String(), "%s: the update for %v has gone to the root container %q, which is sharded", e.bucket.Name, e.Op, p.Container)
		}
	}
}

// checkShards checks what must hold for the shards at any time.
func (t *sharding) checkShards(ctx context.Context) {
	seen, err := harness.ScanDisks(ctx, t.world, t.cluster, t.cluster.Snapshot())
	if err != nil {
		t.violate("error", "", "reading the disks: %v", err)
		return
	}
	found := slices.Concat(check.CompetingRanges(seen), check.ShardReplicas(seen))
	if quorum := swift.WriteQuorum(replicas); !t.outages.mayHaveLostData() && t.skipped < harness.HealReclaimAge {
		old := *seen
		old.Rows = slices.DeleteFunc(slices.Clone(seen.Rows), func(row check.Row) bool { return t.oldRows[row.ObjectPath()] < quorum })
		found = slices.Concat(found, check.CleavedRanges(&old, t.began, quorum), t.kept.Check(seen, t.began, quorum))
	}
	t.addProblems(found)
}
