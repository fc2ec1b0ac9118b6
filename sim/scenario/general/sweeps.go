package general

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"apus/impl/daemon"
	"apus/impl/host"
	"apus/sim/cluster"
	"apus/sim/disk"
	"apus/sim/message"
	"apus/sim/reference"
	"apus/sim/scenario/harness"
)

// sweep is a pass of a daemon on every node that runs.
type sweep struct {
	turn    int
	kind    daemon.Kind
	options map[string]string
	noise   *message.Noise
	disks   *disk.Rule // a fault of all disks
	kill    *kill
	lead    time.Duration // of the daemon's clock
	first   int           // node
	atOnce  bool          // otherwise one node after another
	// thenBlackout cuts the power of all nodes after the passes of a replicator.
	thenBlackout bool
	// beforeRequest, if set, is called before each request of a daemon, which waits for it.
	beforeRequest func(harness.TappedRequest) error

	// checkPass, if not nil, runs after the pass of each node, unless atOnce or disks is set.
	checkPass func(context.Context)
}

type fastClock struct {
	host.Clock
	lead time.Duration
}

func (c fastClock) Now() time.Time { return c.Clock.Now().Add(c.lead) }

// drawSweeps draws a few sweeps that overlap clients' requests, and more around the end of the outages.
func (r *run) drawSweeps(rng *rand.Rand) (sweeps []sweep) {
	kinds := slices.Concat(r.daemons(), r.objectRepairers(), []daemon.Kind{daemon.ContainerReplicator, daemon.ObjectExpirer, daemon.ObjectAuditor})
	for _, turn := range []int{rng.IntN(turnsPerPhase), rng.IntN(turnsPerPhase), duringOutages, afterOutages} {
		for range pick(rng, 0, 1, 1, 2, 4) {
			sweeps = append(sweeps, r.drawSweep(rng, turn, pick(rng, kinds...)))
		}
	}
	if r.mode != calm && rng.IntN(2) == 0 { // the daemons that remove data, while they cannot reach all replicas
		for _, kind := range append(r.objectRepairers(), daemon.ContainerReplicator, daemon.ObjectUpdater) {
			sweeps = append(sweeps, r.drawSweep(rng, duringOutages, kind))
		}
	}
	if r.mode != calm && rng.IntN(3) == 0 { // the handoffs still have their copies, and the primaries cannot store some
		for _, kind := range r.objectRepairers() {
			full := &disk.Rule{Ops: disk.OpLink | disk.OpSetXattr, Prob: pick(rng, 0.3, 1), Err: host.ErrNoSpace}
			sweeps = slices.Insert(sweeps, 0, sweep{turn: afterOutages, kind: kind, disks: full})
		}
	}
	if r.mode != calm { // an account replica that is down then misses a report for good
		sweeps = append(sweeps, sweep{turn: duringOutages, kind: daemon.ContainerUpdater})
	}
	for range pick(rng, 0, 3) {
		if s := r.drawSweep(rng, afterOutages, daemon.ObjectExpirer); r.mode != calm {
			s.noise = &message.Noise{Server: daemon.ObjectServer, OneIn: 2, Effect: pick(rng, message.Fail, message.Unmounted), Seed: rng.Uint64()}
			sweeps = slices.Insert(sweeps, 0, s)
		}
	}
	return append(sweeps, r.drawLastSweeps(rng)...)
}

// drawLastSweeps draws sweeps with faults after which no client writes, and so none hides what they do wrong.
func (r *run) drawLastSweeps(rng *rand.Rand) (sweeps []sweep) {
	if r.mode == calm {
		return nil
	}
	if rng.IntN(2) == 0 { // as if the databases were too large for one pass
		sweeps = append(sweeps, sweep{turn: beforeRepair, kind: daemon.ContainerReplicator, options: map[string]string{"per_diff": "1", "max_diffs": "2"}})
	}
	if r.uses(expiry) && !r.uses(lifecycle) && rng.IntN(2) == 0 { // the object servers' clocks decide, unlike for lifecycle rules
		sweeps = append(sweeps, sweep{turn: beforeRepair, kind: daemon.ContainerUpdater}, sweep{turn: beforeRepair, kind: daemon.ObjectExpirer, lead: 11 * time.Minute})
	}
	for _, b := range r.buckets {
		if g := b.generator; g.has(expiry) && !g.has(multipart) && rng.IntN(2) == 0 { // as if only handoffs had the objects
			noise := &message.Noise{Server: daemon.ObjectServer, Method: http.MethodHead, Path: "/" + b.Name + "/", OneIn: 1, Effect: message.NotFound}
			sweeps = append(sweeps, sweep{turn: duringOutages, kind: daemon.ContainerUpdater}, sweep{turn: duringOutages, kind: daemon.ObjectExpirer, noise: noise})
		}
	}
	if r.uses(mirror) && rng.IntN(2) == 0 { // the only copy that it can read may be older than the row
		for _, n := range r.cluster.Nodes() {
			noise := &message.Noise{Server: daemon.ObjectServer, Method: http.MethodGet, Spared: n.Name, OneIn: 1, Effect: message.Fail}
			sweeps = append(sweeps, sweep{turn: beforeRepair, kind: daemon.ContainerSync, noise: noise})
		}
	}
	if r.uses(mirror) && rng.IntN(2) == 0 { // the second pass sends again what the first has failed to
		noise := &message.Noise{Server: daemon.ObjectServer, Path: "-mirror/", OneIn: 3, Lasting: true, Effect: message.Fail, Seed: rng.Uint64()}
		sweeps = append(sweeps, slices.Repeat([]sweep{{turn: beforeRepair, kind: daemon.ContainerSync, noise: noise}}, 2)...)
	}
	if rng.IntN(2) == 0 {
		kinds := r.daemons()
		for _, i := range rng.Perm(len(kinds))[:len(kinds)/2+1] {
			s := sweep{turn: beforeRepair, kind: kinds[i], first: rng.IntN(len(r.cluster.Nodes())), atOnce: rng.IntN(2) == 0}
			switch {
			case rng.IntN(4) == 0:
				s.kill = drawKill(rng)
			case rng.IntN(3) == 0 || slices.Contains(r.objectRepairers(), s.kind) && rng.IntN(2) == 0: // noise does not reach into SSYNC
				s.disks = drawDiskErrors(rng)
			default:
				s.noise = drawFailures(rng, s.kind)
			}
			sweeps = append(sweeps, s)
		}
	}
	return sweeps
}

// drawFailures draws a fault of some of the requests of a daemon.
func drawFailures(rng *rand.Rand, kind daemon.Kind) *message.Noise {
	noise := &message.Noise{OneIn: pick(rng, 1, 2, 3, 5, 9), Effect: pick(rng, message.Fail, message.Fail, message.FailAfter, message.Truncate), Seed: rng.Uint64()}
	switch n := rng.IntN(8); { // no other replica's daemon can make up for a mistake
	case n < 2:
		noise.OneIn, noise.Effect, noise.Server = 1, message.Fail, pick(rng, "", daemon.AccountServer, daemon.ContainerServer)
	case n > 5 && kind == daemon.ContainerSharder:
		noise.OneIn, noise.Effect, noise.Path = 1, message.Fail, "/.shards_"
	case n < 4, n < 6 && kind == daemon.ContainerSharder:
		noise.OneIn, noise.Effect, noise.Lasting = pick(rng, 2, 3), message.Fail, true
	}
	if kind == daemon.AccountReaper && noise.Lasting { // some shards are unavailable, but it reaches their roots
		noise.Path = pick(rng, "", "/.shards_")
	}
	if kind == daemon.ObjectExpirer || kind == daemon.ContainerSync {
		noise.Server = daemon.ObjectServer // it must find its work
	}
	if slices.Contains([]daemon.Kind{daemon.ObjectExpirer, daemon.ContainerSync, daemon.ContainerReconciler, daemon.AccountReaper}, kind) {
		noise.Method = pick(rng, "", "", http.MethodDelete, http.MethodPut) // it must get as far as its writes
	}
	return noise
}

// drawDiskErrors draws errors that say nothing about the stored data, and so justify no quarantine.
func drawDiskErrors(rng *rand.Rand) *disk.Rule {
	const daemons = "*/* once"
	return pick(rng,
		&disk.Rule{Ops: disk.OpLink | disk.OpRename | disk.OpSetXattr, Prob: 0.3, Err: host.ErrNoSpace},
		&disk.Rule{Ops: disk.OpOpen | disk.OpReadDir, Prob: pick(rng, 0.02, 0.1), Err: syscall.EMFILE, Process: pick(rng, "", daemons)},
		&disk.Rule{Ops: disk.OpOpen, Path: pick(rng, "**.data", "**.meta", "**.ts", "**.db"), Prob: 0.5, Err: syscall.EMFILE, Process: pick(rng, "", daemons)},
		&disk.Rule{Ops: disk.OpOpen | disk.OpReadDir | disk.OpPersistent, Skip: rng.IntN(300), Err: syscall.ENOMEM, Process: daemons},
	)
}

// sweepRule names the disk rule of failDisks.
const sweepRule = "during a sweep"

// failDisks applies a rule to all disks until end is called.
func (r *run) failDisks(rule disk.Rule) (end func()) {
	disks := r.disks()
	for _, d := range disks {
		d.SetRule(sweepRule, rule)
	}
	r.countFault("daemon-disk-error")
	r.noteNoise()
	return func() {
		for _, d := range disks {
			d.ClearRule(sweepRule)
		}
	}
}

// faultySweep is a sweep of the operator's task, half of whose runs meet a fault. It reports whether this one does.
func (r *run) faultySweep(ctx context.Context, s sweep, turn int) (faulty bool) {
	rng := r.world.Stream(fmt.Sprint(s.kind, " in turn ", turn))
	if faulty = r.mode != calm && rng.IntN(2) == 0; faulty {
		switch {
		case rng.IntN(3) == 0:
			s.kill = drawKill(rng)
		case s.kind == daemon.ContainerSharder && rng.IntN(3) == 0: // it copies rows between local databases
			s.disks = drawDiskErrors(rng)
		default:
			s.noise = drawFailures(rng, s.kind)
			defer r.scheduler.SetNoise(*s.noise)()
			r.noteNoise()
		}
	}
	r.note("%v", s)
	r.sweep(ctx, s)
	return faulty
}

func (r *run) drawSweep(rng *rand.Rand, turn int, kind daemon.Kind) sweep {
	s := sweep{turn: turn, kind: kind, first: rng.IntN(len(r.cluster.Nodes())), atOnce: rng.IntN(2) == 0}
	switch {
	case r.mode == calm:
	case turn == afterOutages && rng.IntN(4) == 0:
		s.thenBlackout = true
	case rng.IntN(3) == 0:
		s.noise = drawFailures(rng, kind)
	case rng.IntN(4) == 0:
		s.kill = drawKill(rng)
	}
	return s
}

func (s sweep) String() string {
	text := fmt.Sprint("a pass of each ", s.kind)
	if len(s.options) > 0 {
		text += fmt.Sprint(" with the options ", s.options)
	}
	if s.atOnce {
		text += ", all at once"
	}
	if s.noise != nil {
		text += fmt.Sprint(", while ", s.noise)
	}
	if s.kill != nil {
		text += fmt.Sprint(", while ", s.kill)
	}
	if s.lead > 0 {
		text += fmt.Sprintf(", whose clock is %v ahead", s.lead)
	}
	if d := s.disks; d != nil {
		text += fmt.Sprintf(", while the disks fail with %q (%v on %q by %q, p=%v, after %d)", d.Err, d.Ops, d.Path, d.Process, d.Prob, d.Skip)
	}
	return text
}

// runSweeps runs the sweeps of a turn.
func (r *run) runSweeps(ctx context.Context, p *phase, turn int) {
	for i, s := range p.sweeps {
		if s.turn == turn && r.part(p, "turn %d, sweep %d: %v", turn, i+1, s) {
			r.runSweep(ctx, s)
		}
	}
}

// runSweep runs a sweep with its faults, and with the checks that its turn permits.
func (r *run) runSweep(ctx context.Context, s sweep) {
	r.note("%v", s)
	end := func() int { return 0 }
	if s.noise != nil {
		end = r.scheduler.SetNoise(*s.noise)
		r.noteNoise()
	}
	switch {
	case s.turn < turnsPerPhase:
		r.sweep(ctx, s)
	case s.kind == daemon.ObjectExpirer && s.disks == nil && s.lead == 0:
		r.applyLifecycle(ctx, lifecyclePass{kill: s.kill})
	case s.kind == daemon.ObjectReconstructor && s.turn == duringOutages && s.noise == nil && s.kill == nil:
		verify := r.expectRebuildsOnHandoffs()
		r.checkedSweep(ctx, s)
		verify()
	case s.options["max_diffs"] != "":
		r.checkedSweep(ctx, s)
		r.scanSyncPoints(ctx)
	default:
		r.checkedSweep(ctx, s)
	}
	if end() > 0 {
		r.countFault("daemon-request-fail")
	}
}

// noteNoise records that the replicas may differ, because requests of daemons fail.
func (r *run) noteNoise() { r.outages.add(&period{to: r.world.Now(), health: reference.Impaired}) }

// sweep runs a sweep without its faults, and reports whether all passes succeeded. The daemons of
// which a cluster has only one run on the first node.
func (r *run) sweep(ctx context.Context, s sweep) bool {
	if r.services.include(s.kind) {
		time.Sleep(serviceInterval)
		r.noteChange()
		return true
	}
	if s.kind == daemon.ContainerSharder {
		defer r.expectRowsKept(ctx)()
	}
	if s.disks != nil {
		defer r.failDisks(*s.disks)()
	}
	nodes := r.cluster.Nodes()
	if s.kind == daemon.ContainerReconciler || s.kind == daemon.ObjectExpirer {
		nodes = nodes[:1]
		defer r.replicas.beginDecisions(s.kill != nil)()
	}
	if slices.Contains(r.objectRepairers(), s.kind) {
		defer r.replicas.suspend(daemon.ObjectServer)()
	} else if s.kind == daemon.ContainerReplicator || s.kind == daemon.ContainerSharder {
		defer r.replicas.suspend(daemon.ContainerServer)()
	}
	var failed atomic.Bool
	var running sync.WaitGroup
	for i := range nodes {
		running.Go(func() {
			time.Sleep(time.Duration(i) * time.Microsecond)
			if !r.pass(ctx, (s.first+i)%len(nodes), s) {
				failed.Store(true)
			}
		})
		if !s.atOnce {
			running.Wait()
			r.checkMergedFiles(ctx)
			if s.checkPass != nil && s.disks == nil && !r.failed() {
				s.checkPass(ctx)
			}
		}
	}
	if running.Wait(); s.kill != nil {
		time.Sleep(settleTime) // the servers finish the requests of a daemon that was killed
	}
	if !slices.Contains(r.inspectors(), s.kind) {
		r.noteChange()
	}
	return !failed.Load()
}

func (r *run) pass(ctx context.Context, node int, s sweep) bool {
	name := r.cluster.Nodes()[node].Name
	if r.outages.stopped(name) {
		return false
	}
	if s.kind == daemon.ObjectAuditor && (s.kill != nil || r.outages.affects(name)) {
		r.unfinishedAudits.Store(node, true)
	} else if s.kind == daemon.ObjectAuditor {
		if _, resumes := r.unfinishedAudits.LoadAndDelete(node); resumes { // this pass covers only the partitions that were left
			r.pass(ctx, node, s)
		}
	}
	arm := r.armKill(s.kill, node)
	running := &runningPass{node: node}
	defer r.trackPass(running)()
	err := r.cluster.OnceKillable(ctx, node, s.kind, r.task.options(s.kind, s.options), func(h *host.Host, kill func()) {
		running.kill = kill
		if arm(h, kill); s.lead > 0 {
			h.Clock = fastClock{h.Clock, s.lead}
			r.countFault("daemon-clock")
		}
		if s.beforeRequest != nil {
			h.Net = harness.Tap(h.Net, s.beforeRequest)
		}
	})
	if err != nil {
		r.note("the %s on %s fails: %.200v", s.kind, name, err)
	}
	if errors.Is(err, cluster.ErrOpen) {
		r.violate("no leak", "", "the %s on %s: %v", s.kind, name, err)
	}
	return err == nil
}

// auditDarkData lets the auditors delete unlisted objects from a cluster that has converged, and so has none.
func (r *run) auditDarkData(ctx context.Context, p *phase) {
	rng := r.stream(fmt.Sprint("dark data ", p.number))
	if rng.IntN(4) == 0 && !r.excused && r.part(p, "the auditors delete dark data") {
		r.deleteDarkData(ctx, rng)
	}
}

func (r *run) deleteDarkData(ctx context.Context, rng *rand.Rand) {
	s := sweep{kind: daemon.ObjectAuditor, options: map[string]string{"watchers": "swift#dark_data", "action": "delete", "grace_age": "1"}}
	r.note("%v, which deletes dark data", s)
	effect := pick(rng, message.Fail, message.Truncate, message.Unmounted)
	defer r.scheduler.SetNoise(message.Noise{Server: daemon.ContainerServer, OneIn: pick(rng, 1, 1, 2, 1000, 1000), Effect: effect, Seed: rng.Uint64()})()
	r.checkedSweep(ctx, s)
}
