package general

import (
	"context"
	"errors"
	"strconv"
	"time"

	"apus/faults/plan"
	"apus/impl/daemon"
	"apus/sim/cluster"
	"apus/sim/reference"
	"apus/sim/scenario/credentials"
	"apus/sim/scenario/harness"
)

// task is what the operator does in the last phase of a run.
type task interface {
	configure(cluster.Config) cluster.Config
	buckets() int
	// favours returns features that half of the buckets should have.
	favours() []string
	// adapt changes the script of a new bucket.
	adapt(*generator)
	// usesBudget reports that the task costs one replica, so that nothing else may fail.
	usesBudget() bool
	// daemons returns the daemons that the task adds to the repair, and options their options for a pass.
	daemons() []daemon.Kind
	options(kind daemon.Kind, given map[string]string) map[string]string

	begin(context.Context, *phase) error // on a cluster that has converged
	overlap(ctx context.Context, p *phase, turn int)
	finish(context.Context) error // once the outages have ended
	verify(context.Context) error // once the cluster has converged
	abort()
}

var tasks = map[string]func(idle) task{
	"none":     func(i idle) task { return i },
	"disk":     func(i idle) task { return &diskLoss{idle: i} },
	"ring":     func(i idle) task { return rebalance{i} },
	"voters":   func(i idle) task { return &voterRepair{idle: i} },
	"sharding": func(i idle) task { return &sharding{idle: i} },
	"rotation": func(i idle) task { return &rotation{idle: i} },
	"relink":   func(i idle) task { return &relink{idle: i} },
	"keystone": func(i idle) task { return revocation{i} },
	"policy":   func(i idle) task { return &policyConflict{idle: i} },
	"account":  func(i idle) task { return &accountDeletion{idle: i} },
}

// idle is the task of an operator who does nothing. The other tasks embed it.
type idle struct{ *run }

func (t idle) configure(c cluster.Config) cluster.Config                      { return harness.VaryEncryption(t.world, c) }
func (idle) buckets() int                                                     { return buckets }
func (idle) favours() []string                                                { return nil }
func (idle) adapt(*generator)                                                 {}
func (idle) usesBudget() bool                                                 { return false }
func (idle) daemons() []daemon.Kind                                           { return nil }
func (idle) options(_ daemon.Kind, given map[string]string) map[string]string { return given }
func (idle) begin(context.Context, *phase) error                              { return nil }
func (idle) overlap(context.Context, *phase, int)                             {}
func (idle) finish(context.Context) error                                     { return nil }
func (idle) verify(context.Context) error                                     { return nil }
func (idle) abort()                                                           {}

// loseReplica applies an event after which one replica of anything may be missing until the repair.
func (t idle) loseReplica(ctx context.Context, p *phase, e plan.Event) (applied bool, err error) {
	if !t.part(p, "the operator's task: %v", e) {
		return false, nil
	}
	t.noteLostReplica()
	return true, t.outages.apply(ctx, outage{Event: e, to: -1, health: reference.Impaired})
}

// noteLostReplica tells the checks that one replica of anything may be missing until the repair.
func (r *run) noteLostReplica() {
	r.replicas.suspend()()
	r.lostVoter.Store(true)
	for _, b := range r.buckets {
		b.checker.Emptied()
	}
}

// addRestingObjects gives each bucket two objects that no client changes later, so that the task must convert them. One
// gets new metadata.
func (r *run) addRestingObjects(ctx context.Context) {
	for _, b := range r.buckets {
		g := b.generator
		if b.unchecked || g.has(bucketOperations) { // that feature needs an empty bucket
			continue
		}
		for _, rd := range g.drainQueue() {
			b.play(ctx, b.enabled(rd))
		}
		for n := range 2 {
			key := singleUseKey(len(g.singleUse))
			g.singleUse = append(g.singleUse, key)
			b.send(ctx, g.validPut(key))
			if n == 0 && g.has(swiftAPI) && g.permitsSwift() {
				b.send(ctx, reference.Op{Kind: reference.Post, Swift: true, Key: key})
			}
		}
	}
}

// diskLoss replaces a disk by an empty one, or has the auditors find corruption on it.
type diskLoss struct {
	idle
	corrupt bool
}

func (*diskLoss) adapt(g *generator) { g.bulky = true } // small objects are verified before they are sent
func (*diskLoss) usesBudget() bool   { return true }
func (*diskLoss) favours() []string  { return []string{conditions} }

// daemons adds the auditor if the corruption may have hit a fragment that was not durable yet, which auditors skip.
func (t *diskLoss) daemons() []daemon.Kind {
	if t.corrupt && t.taskTurn() > 0 && len(t.policies) > 1 && t.phasesEnded < phases {
		return []daemon.Kind{daemon.ObjectAuditor}
	}
	return nil
}

func (t *diskLoss) begin(ctx context.Context, p *phase) error {
	rng := t.world.Stream("disk")
	e := t.drawEvent(rng, p.victim, pick(rng, "disk-wipe", "disk-wipe", "disk-rot", "disk-rot", "disk-lost-write", "database-rot"))
	if t.taskTurn() > 0 { // a server cannot know that it has lost data silently
		e = t.drawEvent(rng, p.victim, pick(rng, "disk-wipe", "disk-wipe", "disk-rot"))
	}
	if t.corrupt = e.Kind != "disk-wipe"; t.corrupt {
		e.Args = map[string]string{"files": strconv.Itoa(1 + rng.IntN(30)), "how": pick(rng, "page", "cut", "gone")}
		if e.Kind != "database-rot" {
			delete(e.Args, "how")
		}
	}
	if applied, err := t.loseReplica(ctx, p, e); !applied || err != nil || !t.corrupt {
		return err
	}
	if t.taskTurn() == 0 && e.Kind != "database-rot" && rng.IntN(2) == 0 {
		e.Kind, e.Args = "database-rot", map[string]string{"files": e.Args["files"], "how": pick(rng, "page", "page", "cut", "gone")}
		if _, err := t.loseReplica(ctx, p, e); err != nil {
			return err
		}
	}
	if t.taskTurn() == 0 && rng.IntN(2) == 0 && t.part(p, "the operator's task: metadata is corrupted, and files are truncated") {
		if err := t.damageFiles(rng, p.victim); err != nil {
			return err
		}
	}
	if rng.IntN(3) > 0 {
		repair := pick(rng, nil, t.repairDuringDownload(ctx, p.victim))
		for _, b := range t.run.buckets {
			b.readCorrupt(ctx, repair)
		}
	}
	for _, kind := range auditors { // ranges without block checksums are not verified, so clients must wait for the auditors
		t.sweep(ctx, sweep{kind: kind})
	}
	return t.checkDatabasesAudited(ctx)
}

// rebalance changes the weight of a device. Half of the machines get the new rings only after the last turn.
type rebalance struct{ idle }

func (rebalance) usesBudget() bool { return true }

// ringReload is how long a daemon may keep using a ring whose file has been replaced.
const ringReload = 16 * time.Second

func (t rebalance) begin(ctx context.Context, p *phase) error {
	rng := t.world.Stream("ring")
	e := t.drawEvent(rng, p.victim, "ring-change")
	e.Args = map[string]string{"weight": pick(rng, "0", "30", "300")}
	_, err := t.loseReplica(ctx, p, e)
	time.Sleep(ringReload)
	return err
}

// overlap lets nodes with different rings move partitions to each other.
func (t rebalance) overlap(ctx context.Context, p *phase, turn int) {
	if turn%3 == 1 && turn > t.taskTurn() && t.part(p, "turn %d: a pass of each object-replicator and object-reconstructor, all at once", turn) {
		for _, kind := range t.objectRepairers() {
			t.sweep(ctx, sweep{kind: kind, atOnce: true})
		}
	}
}

func (rebalance) finish(context.Context) error { time.Sleep(ringReload); return nil }

// rotation replaces the root secret.
type rotation struct {
	idle
	*harness.Rotation
}

func (*rotation) favours() []string { return []string{swiftAPI, conditions} }

func (t *rotation) configure(c cluster.Config) cluster.Config { return harness.Encrypt(t.world, c) }

func (t *rotation) begin(ctx context.Context, _ *phase) error {
	t.addRestingObjects(ctx)
	t.Rotation = harness.NewRotation(t.world, t.cluster, t.world.Stream("rotation"))
	return errors.Join(t.Activate(ctx), t.endpoint.LogIn(ctx))
}

func (t *rotation) overlap(ctx context.Context, p *phase, turn int) {
	if turn%4 == 1 && t.part(p, "turn %d: apus root-secret rewrap", turn) {
		t.note("apus root-secret rewrap")
		t.Rewrap(ctx)
	}
}

func (t *rotation) verify(ctx context.Context) error {
	if err := errors.Join(t.Retire(ctx, t.report), t.endpoint.LogIn(ctx), t.converge(ctx)); err != nil {
		return err
	}
	seen, _, err := t.inspect(ctx)
	if err != nil {
		return err
	}
	return t.CheckRetired(seen, t.report)
}

// relink increases the partition power of a storage policy, or cancels the increase.
type relink struct {
	idle
	increase *harness.Increase // nil unless it is in progress
	done     *harness.Increase
}

func (*relink) favours() []string { return []string{conditions} }

func (t *relink) begin(ctx context.Context, p *phase) error {
	t.addRestingObjects(ctx)
	if cancel := t.world.Stream("relink").IntN(4) == 0; t.part(p, "the operator's task: a partition power increase") {
		t.increase = harness.NewIncrease(ctx, t.world, t.cluster, time.Second, cancel)
		t.increase.Killed = t.noteTempFiles
		t.outages.add(&period{outage: outage{to: -1}, health: reference.Impaired})
	}
	return nil
}

func (t *relink) finish(ctx context.Context) error {
	t.done, t.increase = t.increase, nil
	if err := t.done.Await(t.report); err != nil {
		return err
	}
	return t.checkHashes(ctx, false)
}

func (t *relink) verify(context.Context) error { return t.done.CheckLeftovers(t.report) }
func (t *relink) abort()                       { t.increase.Abort() }

// revocation adds Keystone to the cluster. Its users' credentials expire and are revoked while it fails.
type revocation struct{ idle }

func (t revocation) configure(c cluster.Config) cluster.Config {
	return credentials.AddKeystone(t.world, t.idle.configure(c))
}

func (t revocation) begin(ctx context.Context, p *phase) error {
	if !t.part(p, "the operator's task: credentials are revoked") {
		return nil
	}
	found, err := credentials.Probe(ctx, t.world, t.cluster)
	for _, v := range found {
		t.addViolation(v)
	}
	return err
}

func (t revocation) finish(context.Context) error {
	credentials.StopBroker(t.cluster)
	return nil
}
