package managed

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"apus/impl/cluster"
	"apus/impl/cluster/agent"
	"apus/impl/host"
	"apus/impl/ring"
	simcluster "apus/sim/cluster"
	"apus/sim/disk"
	simnet "apus/sim/net"
)

// markBound is the time after the grace period in which self-repair must act. A new leader begins that period again.
const markBound = 6 * time.Minute

// neglect lets something fail for longer than the grace period of self-repair, while the operator does nothing about it.
func (o *Operator) neglect(ctx context.Context, rng *rand.Rand) {
	o.withShortGrace(ctx, rng, func(m *machine) {
		for range pick(rng, 0, 0, 2) { // it flaps
			o.withdraw(m)
			o.interrupt(ctx, m, "power-cut", disk.RandomSubset, between(rng, 20*time.Second, 50*time.Second), 0)
			o.sleep(between(rng, time.Second, 20*time.Second))
		}
		pick(rng, o.neglectMachine, o.neglectMachine, o.neglectTwoMachines, o.neglectDisk, o.neglectAgent, o.neglectLink)(ctx, rng, m)
	})
}

// withShortGrace starts a task that lets any machine fail while the grace period is a minute.
func (o *Operator) withShortGrace(ctx context.Context, rng *rand.Rand, fail func(*machine)) {
	o.insistOn(ctx, rng, "self-repair on", "self-repair on --after 1m")
	o.spawn(&o.tasks, func() {
		fail(pick(rng, o.active()...))
		o.insistOn(ctx, rng, "self-repair on", "self-repair on")
	})
}

func (o *Operator) isOut(m *machine) bool {
	n := o.node(m)
	return n != nil && (n.Out || cluster.Selection{Node: n}.IsOut())
}

// awaitRepair waits until self-repair has marked a machine, or one of its disks, as out.
func (o *Operator) awaitRepair(ctx context.Context, m *machine) {
	o.checks++
	if limit := o.history.latest().GracePeriod() + markBound; !o.await(limit, func() bool { return o.isOut(m) }) {
		o.failWith(o.describe(ctx), "self-repair", "%v after its failure, %s is not out", limit, m.name)
	}
	o.world.Mark("managed: self-repair")
}

// neglectMachine cuts the power of a machine. It returns after the repaired cluster has survived another failure, or never.
func (o *Operator) neglectMachine(ctx context.Context, rng *rand.Rand, m *machine) {
	o.withdraw(m)
	end := o.beginOutage("power-cut", m)
	o.cutPower(m, disk.RandomSubset)
	o.awaitRepair(ctx, m)
	o.awaitConvergence(ctx, rng, func() bool { return false })
	end()
	o.failAnother(ctx, rng, m)
	if m.dead = rng.IntN(3) == 0; !m.dead {
		o.boot(m)
	}
}

// neglectTwoMachines lets a second machine fail at any moment of the rebuild. Both return, in either order, and
// the first that does ends the outage.
func (o *Operator) neglectTwoMachines(ctx context.Context, rng *rand.Rand, m *machine) {
	rings := o.history.latest().RingsVersion
	bringBack := map[*machine]func(){m: o.turnOff(rng, m)}
	o.awaitRepair(ctx, m)
	o.awaitMoment(rng, rings)
	last := m
	if other := o.anyMember(rng); other != nil {
		o.withdraw(other)
		end := o.clients.Outage("power-cut", "")
		bringBack[other] = o.turnOff(rng, other)
		first := pick(rng, m, other)
		if first == m {
			last = other
		}
		o.sleep(between(rng, 0, 2*time.Minute))
		bringBack[first]()
		if o.owesHandover(first) {
			o.awaitHandovers(ctx, first)
		}
		end()
	}
	o.sleep(between(rng, 0, 2*time.Minute))
	bringBack[last]()
}

// neglectDisk destroys a disk, and later mounts an empty one in its place.
func (o *Operator) neglectDisk(ctx context.Context, rng *rand.Rand, m *machine) {
	d := pick(rng, o.usedDrives(m)...)
	o.destroy(m, d)
	o.awaitRepair(ctx, m)
	o.sleep(between(rng, 0, 2*time.Minute))
	o.format(rng, m, d)
}

// breakDisk is like neglectDisk, but the disk stays mounted and can still be read.
func (o *Operator) breakDisk(ctx context.Context, rng *rand.Rand) {
	o.withShortGrace(ctx, rng, func(m *machine) {
		d, err := pick(rng, o.usedDrives(m)...), pick(rng, host.ErrReadOnly, host.ErrIO)
		o.outages = append(o.outages, o.beginOutage("disk-wipe", m))
		o.note("every write to %s:%s fails: %v", m.name, d.name, err)
		o.cluster.DataDisk(m.index, d.name).SetRule("broken", disk.Rule{Ops: disk.OpPersistent, Err: err})
		d.destroyed = true
		o.history.forgetItems()
		o.awaitRepair(ctx, m)
		o.sleep(between(rng, 0, 2*time.Minute))
		o.format(rng, m, d)
	})
}

// maintain turns a machine off for longer than the grace period, after "maintenance".
func (o *Operator) maintain(ctx context.Context, rng *rand.Rand) {
	o.withShortGrace(ctx, rng, func(m *machine) {
		o.insistOn(ctx, rng, "maintenance "+m.name, "maintenance "+m.name)
		o.interrupt(ctx, m, "power-cut", disk.RandomSubset, between(rng, 2*time.Minute, 3*time.Minute), 0)
		for end := o.world.Elapsed() + rejoinBound; o.node(m).Maintenance && !o.failed(); {
			if o.world.Elapsed() > end {
				o.fail("self-repair", "the maintenance of %s cannot be ended", m.name)
			}
			o.insistOn(ctx, rng, "maintenance --end "+m.name, "maintenance --end "+m.name)
		}
	})
}

// neglectAgent stops an agent, while its servers work.
func (o *Operator) neglectAgent(_ context.Context, _ *rand.Rand, m *machine) {
	o.clients.CountFault("agent-kill")
	o.cluster.Kill(m.index, simcluster.AgentUnit)
	o.sleep(2 * time.Minute)
	o.startAgent(m)
}

// neglectLink keeps one machine, which may be the leader, from asking another's agent and servers for their status.
func (o *Operator) neglectLink(_ context.Context, rng *rand.Rand, m *machine) {
	from := o.anyMember(rng, m)
	if from == nil {
		return
	}
	o.withdraw(from) // its proxy would have a second failure
	defer o.beginOutage("partition", m)()
	doc, network := o.history.latest(), o.cluster.Network()
	for _, port := range []int{agent.Port, doc.Port("account"), doc.Port("container"), doc.Port("object")} {
		id := o.unique("partition ")
		network.SetRule(id, simnet.Rule{Kind: simnet.Partition, From: from.ip, To: m.ip, Port: port, Both: true})
		defer network.ClearRule(id)
	}
	m.linkCut = true
	o.sleep(2 * time.Minute)
	m.linkCut = false
}

// hasFailed reports whether a disk of a machine may have been down when the leader last looked.
func (o *Operator) hasFailed(m *machine, d *cluster.Disk) bool {
	const maxDelay = 40 * time.Second // from the leader's question to the commit
	switch then := o.world.Elapsed() - maxDelay; {
	case !o.isMember(m), m.down, m.mendedAt > then:
		return true
	case m.linkCut && o.agentsDisturbedUntil > then: // the witnesses may not have reached it either
		return true
	}
	return slices.ContainsFunc(m.drives, func(own *drive) bool { return own.name == d.Name && own.destroyed })
}

// checkMarks checks that self-repair marks nothing as out that works, or is in maintenance.
func (o *Operator) checkMarks(doc *document) {
	for _, sel := range doc.Disks() {
		before, err := o.history.latest().Select(sel.String())
		switch o.checks++; {
		case err != nil, !sel.IsOut(), before.IsOut():
		case before.Node.Maintenance:
			o.fail("self-repair", "version %d marks %s as out, which is in maintenance", doc.Version, sel)
		case !o.hasFailed(o.machineAt(sel.Node.IP), sel.Disk):
			o.fail("self-repair", "version %d marks %s as out, which works", doc.Version, sel)
		}
	}
}

// checkSpread checks that a step which removes devices that are out leaves each partition on as many machines as before.
func (o *Operator) checkSpread(step string, before, after *ring.Ring) {
	machines := func(r *ring.Ring, part uint32) int {
		var ips []string
		for _, d := range r.Primaries(part) {
			ips = append(ips, d.IP)
		}
		slices.Sort(ips)
		return len(slices.Compact(ips))
	}
	for part := range uint32(before.Partitions()) {
		if was, is := machines(before, part), machines(after, part); is < was {
			o.fail("self-repair", "%s leaves partition %d on %d machines instead of %d", step, part, is, was)
		}
	}
}

// awaitedReturn returns why self-repair has yet to take something back, or "".
func (o *Operator) awaitedReturn() string {
	for _, m := range o.running() {
		n := o.node(m)
		if n == nil || n.State != cluster.Active {
			continue
		}
		isAwaited := func(d cluster.Disk) bool { return d.Out && d.State != cluster.Draining } // a drained disk stays out
		if n.Out || slices.ContainsFunc(n.Disks, isAwaited) {
			return fmt.Sprint(m.name, " works, and has not been taken back")
		}
	}
	return ""
}
