package managed

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"apus/faults/plan"
	"apus/impl/cluster/agent"
	"apus/impl/cluster/reconcile"
	"apus/impl/host"
	"apus/sim/cluster"
	"apus/sim/disk"
	simnet "apus/sim/net"
)

const (
	day = 24 * time.Hour
	// agents matches the processes of all agents.
	agents = "*/agent#*"
	// rejoinBound is the time in which an agent must catch up. It exceeds the faults of agents in one change.
	rejoinBound = 3 * time.Minute
)

// beginOutage tells the clients that a machine fails, or a majority if that is nil.
func (o *Operator) beginOutage(kind string, m *machine) (end func()) {
	name := ""
	if m != nil && !o.needs(m) {
		name = m.name
	}
	o.clients.CountFault(kind)
	o.note("fault begins: %s %s", kind, name)
	return o.clients.Outage(kind, name)
}

func (o *Operator) cutPower(m *machine, mode disk.CutMode) {
	if m.down = true; m.connections > 0 {
		o.clients.Interrupt()
	}
	o.cluster.CutPower(m.index, mode)
	o.checkSaved()
}

// boot starts a machine, and waits until its servers run if they did before.
func (o *Operator) boot(m *machine) {
	o.cluster.Boot(m.index)
	if m.serving && !o.await(time.Minute, func() bool { return o.cluster.Serves(m.index) }) {
		o.fail("convergence", "the servers of %s have not started", m.name)
	}
	m.down, m.mendedAt = false, o.world.Elapsed()
}

// disturbMachines may let a machine fail in the first seconds of a change, and after each of its steps. The reconciler takes
// those only in a healthy cluster, so no two faults add up. One that lasts until the change is complete is the last.
func (o *Operator) disturbMachines(ctx context.Context, name string) {
	maxFaults := 3
	if o.founder != nil {
		maxFaults++ // for the step that only the account ring takes
	}
	rings := o.history.latest().RingsVersion
	for n := 0; n < maxFaults && len(o.outages) == 0; n++ {
		part := fmt.Sprintf("%s, fault %d of a machine", name, n+1)
		rng := o.world.Stream(part)
		if n == 0 && rng.IntN(3) > 0 {
			o.sleep(5 * pollInterval) // for the first command
			continue
		}
		if n > 0 && !o.awaitStep(rings, convergenceBound) {
			return
		}
		if undisturbed := n > 0 && rng.IntN(3) == 0; !undisturbed && o.world.Part(part) { // a fault also keeps the reconciler from hurrying
			o.sleep(between(rng, 0, pick(rng, 10*time.Millisecond, time.Second, 20*time.Second, 20*time.Second, time.Minute)))
			o.disturbMachine(ctx, rng)
		}
		rings = o.history.latest().RingsVersion
	}
}

// awaitStep reports whether the rings have changed since a version, within a time. It returns false once the reconciler is idle.
func (o *Operator) awaitStep(since uint64, limit time.Duration) bool {
	for end := o.world.Elapsed() + limit; o.history.latest().RingsVersion == since; {
		doc := o.history.latest()
		if idle, _ := reconcile.Idle(doc.Document); idle || !o.await(end-o.world.Elapsed(), func() bool { return o.history.latest() != doc }) {
			return false
		}
	}
	return true
}

// disturbMachine lets one machine fail, or two in turn, or all lose power. It returns when the fault is over, or the machine has been given up.
func (o *Operator) disturbMachine(ctx context.Context, rng *rand.Rand) {
	m, lasts := o.anyMember(rng), between(rng, 5*time.Second, 50*time.Second)
	mode := pick(rng, disk.DropUnsynced, disk.RandomSubset, disk.KeepMetadata)
	if m == nil || o.failed() {
		return
	}
	kinds := []string{"kill", "kill", "kill", "power-cut", "crash-point", "pause", "pause", "blackout"}
	if m != o.founder {
		kinds = append(kinds, "machine-lost", "machine-lost", "restore", "reinstall", "lost-renames")
	}
	switch kind := pick(rng, kinds...); kind {
	case "blackout":
		o.blackout(mode, lasts/10)
	case "lost-renames":
		o.loseRenames(ctx, m)
	case "restore", "reinstall":
		o.replaceSystem(rng, m, kind == "restore")
	case "machine-lost":
		o.withdraw(m)
		o.outages = append(o.outages, o.beginOutage("power-cut", m))
		o.cutPower(m, mode)
		o.sleep(lasts)
		o.clients.CountFault(kind)
		m.dead = true
	default:
		o.interrupt(ctx, m, kind, mode, lasts, 1+rng.Int64N(30))
		if o.founder == nil && rng.IntN(4) == 0 {
			o.sleep(retryTime)
			o.failAnother(ctx, rng, m)
		}
	}
}

// interrupt takes a machine away for a time. A crash-point is a power cut after some operations on its system disk.
func (o *Operator) interrupt(ctx context.Context, m *machine, kind string, mode disk.CutMode, lasts time.Duration, operations int64) {
	serving := m.serving
	if kind != "kill" { // its clients would wait for minutes
		o.withdraw(m)
	}
	if system := o.cluster.SystemDisk(m.index); kind == "crash-point" {
		defer o.beginOutage("power-cut", m)()
		system.SetCrashAt(system.Ops() + operations)
		o.await(lasts, system.Crashed)
	} else {
		defer o.beginOutage(kind, m)()
	}
	switch kind {
	case "kill":
		if m.down = true; m.connections > 0 {
			o.clients.Interrupt()
		}
		o.cluster.Kill(m.index, cluster.AgentUnit)
		o.cluster.Kill(m.index, cluster.NodeUnit)
		o.sleep(lasts)
	case "pause":
		m.down = true
		resume, err := o.cluster.Apply(ctx, plan.Event{Kind: kind, Target: m.name, For: lasts})
		if o.sleep(lasts); err == nil {
			err = resume(ctx)
		}
		if err != nil {
			panic(err) // the event is valid
		}
	default:
		o.cutPower(m, mode)
		o.sleep(lasts)
	}
	m.serving = serving && !m.leaving
	o.boot(m)
	o.note("fault ends: %s %s", kind, m.name)
}

func (o *Operator) blackout(mode disk.CutMode, lasts time.Duration) {
	defer o.beginOutage("power-cut", nil)()
	powered := o.selected(func(m *machine) bool { return !m.down })
	for _, m := range powered {
		o.cutPower(m, mode)
	}
	o.sleep(lasts)
	for _, m := range powered {
		o.cluster.Boot(m.index)
	}
	for _, m := range powered {
		o.boot(m)
	}
}

// loseRenames makes a change while only one agent can sync its directories. The others restart, and read files
// that a blackout then undoes.
func (o *Operator) loseRenames(ctx context.Context, m *machine) {
	id := o.unique("fault ")
	o.clients.CountFault("lost-renames")
	for _, other := range o.running() {
		if d := o.cluster.SystemDisk(other.index); other != m {
			d.SetRule(id, disk.Rule{Ops: disk.OpSyncDir, Err: host.ErrIO, Process: agents})
		}
	}
	killed, kill := context.WithTimeout(ctx, time.Second/2) // or its agent would repeat the proposal, which needs another sync
	defer kill()
	o.command(killed, m, "token", "token")
	o.sleep(3 * time.Second)
	o.blackout(disk.DropUnsynced, time.Second/2)
	for _, other := range o.machines {
		o.cluster.SystemDisk(other.index).ClearRule(id)
	}
}

// takeSnapshots takes none of an agent that is alone. Restored later, that would have nobody to ask for the newer documents.
func (o *Operator) takeSnapshots(rng *rand.Rand) {
	for _, m := range o.selected(func(m *machine) bool { return !m.down && o.isMember(m) && m != o.founder }) {
		d := o.cluster.SystemDisk(m.index).Snapshot(pick(rng, disk.KeepAll, disk.DropUnsynced))
		m.snapshots = append(m.snapshots, snapshot{d, m.identity, o.savedVersion(m)})
	}
}

// replaceSystem gives a machine an earlier state of its system disk, or an empty one. It counts as down until the cluster is healthy.
func (o *Operator) replaceSystem(rng *rand.Rand, m *machine, restores bool) {
	o.withdraw(m)
	o.outages = append(o.outages, o.beginOutage("power-cut", m))
	o.cutPower(m, disk.RandomSubset)
	o.sleep(between(rng, time.Second, 30*time.Second))
	if !restores || len(m.snapshots) == 0 {
		o.clients.CountFault("system-disk-lost")
		o.note("%s is installed again", m.name)
		o.cluster.ReplaceSystemDisk(m.index, nil)
		o.boot(m)
		return
	}
	s, newest := pick(rng, m.snapshots[0], pick(rng, m.snapshots...)), o.history.latest().Version
	o.clients.CountFault("system-disk-restored")
	o.note("%s is restored from a snapshot with version %d", m.name, s.version)
	o.cluster.ReplaceSystemDisk(m.index, s.disk.Snapshot(disk.KeepAll))
	obsolete := s.identity != m.identity
	o.restored = true
	m.identity, m.excluded = s.identity, true
	defer func() { m.excluded = false }()
	if o.boot(m); obsolete { // the operator has to join it again
		o.sleep(between(rng, 10*time.Second, time.Minute))
		return
	}
	o.checks++
	if !o.await(rejoinBound, func() bool { return o.savedVersion(m) >= newest || o.node(m) == nil }) {
		o.fail("rejoin", "%v after %s was restored from a snapshot, its agent has version %d instead of %d", rejoinBound, m.name, o.savedVersion(m), newest)
	}
}

// disturbAgents lets some agents fail for a time. A command may meet the start of the fault.
func (o *Operator) disturbAgents(ctx context.Context, rng *rand.Rand) {
	o.sleep(between(rng, 0, time.Minute))
	m, id, lasts := o.anyMember(rng), o.unique("fault "), between(rng, time.Second, 25*time.Second)
	if m == nil || o.failed() {
		return
	}
	victims, kind := []*machine{m, pick(rng, m, o.anyMember(rng))}, pick(rng, "partition", "partition", "net-reset", "kill", "disk-eio")
	if rng.IntN(2) == 0 {
		defer o.beside(func() { o.command(ctx, pick(rng, m, o.anyMember(rng)), "token", "token") })()
		o.sleep(between(rng, 0, 10*time.Millisecond))
	}
	o.clients.CountFault("agent-" + kind)
	o.agentsDisturbedUntil = max(o.agentsDisturbedUntil, o.world.Elapsed()+lasts)
	o.note("fault of the agents of %s and %s for %v: %s", victims[0].name, victims[1].name, lasts, kind)
	network := o.cluster.Network()
	for i, v := range slices.Compact(victims) {
		switch id := fmt.Sprint(id, ".", i); kind {
		case "partition":
			defer o.partition(v, victims, rng.IntN(4) > 0)()
		case "net-reset":
			network.SetRule(id, simnet.Rule{Kind: simnet.Reset, To: v.ip, Port: agent.Port, Both: true, AfterBytes: rng.Int64N(30_000), P: 0.5})
			defer network.ClearRule(id)
		case "kill":
			o.cluster.Kill(v.index, cluster.AgentUnit)
			defer o.startAgent(v)
		case "disk-eio":
			system := o.cluster.SystemDisk(v.index)
			system.SetRule(id, disk.Rule{Ops: pick(rng, disk.OpPersistent, disk.OpWrite, disk.OpSync, disk.OpSyncDir), Prob: pick(rng, 0.2, 1), Err: host.ErrIO, Process: agents})
			defer func() { o.cluster.SystemDisk(v.index).ClearRule(id) }()
		}
	}
	o.sleep(lasts)
}

func (o *Operator) startAgent(m *machine) {
	if !m.down { // otherwise it starts with its machine
		o.cluster.StartUnit(m.index, cluster.AgentUnit)
	}
}

// partition separates the agent of a machine from those that are not on its side, in both directions or in one.
func (o *Operator) partition(m *machine, side []*machine, both bool) (heal func()) {
	var ids []string
	for _, other := range o.selected(func(other *machine) bool { return !slices.Contains(side, other) }) {
		id := o.unique("partition ")
		o.cluster.Network().SetRule(id, simnet.Rule{Kind: simnet.Partition, From: m.ip, To: other.ip, Port: agent.Port, Both: both})
		ids = append(ids, id)
	}
	return func() {
		for _, id := range ids {
			o.cluster.Network().ClearRule(id)
		}
	}
}

// disturbClocks may let months pass or the clock of one machine jump, after which the certificates must become valid again.
func (o *Operator) disturbClocks(ctx context.Context, rng *rand.Rand) {
	switch n := rng.IntN(4); {
	case n == 0 && o.world.Part("months pass"):
		o.clients.CountFault("months-pass")
		o.cluster.AdvanceClocks(between(rng, 50*day, 150*day))
	case n == 1 && o.world.Part("a clock jumps"):
		m, by := o.anyMember(rng), pick(rng, time.Minute, time.Hour, 2*day, 120*day)*pick[time.Duration](rng, 1, -1)
		o.clients.CountFault("clock-jump")
		o.cluster.StepClock(m.index, by)
		o.sleep(between(rng, time.Second, 30*time.Second))
		o.cluster.StepClock(m.index, -by)
	default:
		return
	}
	o.checkCertificates(ctx)
}
