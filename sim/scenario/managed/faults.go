package managed

import (
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"apus/impl/cluster/agent"
	"apus/impl/host"
	"apus/sim/disk"
	simnet "apus/sim/net"
)

const day = 24 * time.Hour

func (r *run) noteFault(kind string, args ...any) {
	r.report.Faults[kind]++
	r.world.Milestone(kind, args...)
}

// injectFault returns when a random fault is over.
func (r *run) injectFault(rng *rand.Rand) {
	m, id, lasts := pick(rng, r.machines...), r.unique("fault "), between(rng, time.Second, 30*time.Second)
	system, mode := m.disks.Disk("/"), pick(rng, disk.DropUnsynced, disk.RandomSubset, disk.KeepMetadata)
	kind := pick(rng, "partition", "partition", "partition", "net-reset", "kill", "power-cut", "crash-point", "blackout", "disk-eio", "lost-renames", "pause", "clock-jump", "months-pass")
	r.noteFault(kind, m.name, lasts)
	switch kind {
	case "partition":
		r.partition(rng, m, lasts)
	case "net-reset":
		r.net.SetRule(id, simnet.Rule{Kind: simnet.Reset, To: m.ip, Both: true, AfterBytes: rng.Int64N(30_000), P: 0.5})
		r.sleep(lasts)
	case "kill":
		for _, p := range m.processes {
			p.kill(simnet.Killed)
		}
	case "power-cut":
		r.outage(mode, lasts, m)
	case "crash-point": // in the middle of the next writes
		system.SetCrashAt(system.Ops() + 1 + rng.Int64N(30))
		for end := r.world.Elapsed() + lasts; r.world.Elapsed() < end && !system.Crashed(); {
			r.sleep(100 * time.Millisecond)
		}
		r.outage(mode, time.Second, m)
	case "blackout":
		r.outage(mode, lasts/4, r.machines...)
	case "disk-eio":
		system.SetRule(id, disk.Rule{Ops: pick(rng, disk.OpPersistent, disk.OpWrite, disk.OpSync, disk.OpSyncDir), Prob: pick(rng, 0.2, 1), Err: host.ErrIO})
		r.sleep(lasts)
	case "lost-renames":
		r.loseRenames(m, id)
	case "pause":
		r.net.SetRule(id, simnet.Rule{Kind: simnet.Pause, From: m.ip})
		system.SetRule(id, disk.Rule{Stall: true})
		m.pauses++
		r.sleep(lasts)
		m.pauses--
	case "clock-jump":
		by := pick(rng, time.Minute, time.Hour, 2*day, 120*day) * pick[time.Duration](rng, 1, -1)
		m.clock.Step(by)
		r.sleep(lasts)
		m.clock.Step(-by)
	case "months-pass": // certificates become due for renewal, or expire
		by := between(rng, 50*day, 150*day)
		for _, m := range r.machines {
			m.clock.Step(by)
		}
	}
	r.net.ClearRule(id)
	system.ClearRule(id)
}

// partition separates a machine, and perhaps some others, from the rest.
func (r *run) partition(rng *rand.Rand, m *machine, lasts time.Duration) {
	side, both := []*machine{m, pick(rng, m, pick(rng, r.machines...))}, rng.IntN(4) > 0
	for _, a := range side {
		for _, b := range r.machines {
			if id := r.unique("partition "); !slices.Contains(side, b) {
				r.net.SetRule(id, simnet.Rule{Kind: simnet.Partition, From: a.ip, To: b.ip, Both: both})
				r.cuts[[2]*machine{a, b}]++
				defer func() { r.net.ClearRule(id); r.cuts[[2]*machine{a, b}]-- }()
			}
		}
	}
	r.sleep(lasts)
}

// loseRenames makes a change while only the leader can sync its directories. The other agents restart, and read files
// that a blackout then undoes.
func (r *run) loseRenames(m *machine, id string) {
	if m.off {
		return
	}
	leader := r.statuses(m)[m.name].Leader
	n := r.latest().Member(leader)
	if n == nil {
		return
	}
	for _, other := range r.machines {
		if d := other.disks.Disk("/"); other.ip != n.IP {
			d.SetRule(id, disk.Rule{Ops: disk.OpSyncDir, Err: host.ErrIO})
			defer d.ClearRule(id)
		}
	}
	on := r.machineAt(n.IP)
	r.task(func() { r.command(on, "token", "token") })
	r.sleep(time.Second / 2)
	for _, p := range on.processes {
		if strings.Contains(p.name, "/command#") { // or the leader would repeat the proposal, which needs another sync
			p.kill(simnet.Killed)
		}
	}
	r.sleep(3 * time.Second)
	r.outage(disk.DropUnsynced, time.Second/2, r.machines...)
}

func (r *run) outage(mode disk.CutMode, lasts time.Duration, machines ...*machine) {
	for _, m := range machines {
		r.cutPower(m, mode)
	}
	r.sleep(lasts)
	for _, m := range machines {
		m.off = m.dead
	}
}

// loseHardware destroys a disk, a system disk or a machine, provided that the cluster must survive that.
func (r *run) loseHardware(rng *rand.Rand) {
	m := pick(rng, r.members()...)
	d := pick(rng, m.drives...)
	switch kind := rng.IntN(5); {
	case !r.latest().Built():
	case kind == 4:
		r.lockOut(pick(rng, r.members()...), m)
	case kind < 2:
		r.loseMachine(m, kind == 0)
	case d.broken || specOf(r.latest(), d) == nil || !r.survivesWithout(d):
	case kind == 2:
		r.noteFault("disk-lost", m.name, d.name)
		m.disks.Unmount(d.path())
		d.broken, d.copies = true, nil
	default:
		r.noteFault("disk-swapped", m.name, d.name)
		m.disks.Unmount(d.path())
		r.mountDrive(rng, m, d.name)
		r.change(rng, "replace "+m.name+":"+d.name)
	}
}

// lockOut locks out a machine that is running. The operator reinstalls it later.
func (r *run) lockOut(on, m *machine) {
	if on != m && r.canSpare(m) {
		r.command(on, "lock-out "+m.name, "lock-out --yes "+m.name)
	}
}

// canSpare reports whether the agents keep their quorum without a machine.
func (r *run) canSpare(m *machine) bool {
	if m.off || m.leaving || !slices.Contains(r.members(), m) || !r.latest().Built() {
		return false
	}
	doc, statuses := r.latest(), r.statuses(m)
	for _, n := range doc.Nodes {
		voters := slices.DeleteFunc(slices.Clone(statuses[n.Name].Voters), func(id uint64) bool {
			voter := doc.Member(id)
			return voter == nil || r.machineAt(voter.IP).leaving
		})
		if len(voters) < 3 || len(voters) < len(statuses[n.Name].Voters) { // also if the node does not respond
			return false
		}
	}
	return !m.leaving
}

// loseMachine destroys a whole machine or its system disk, unless the data or the quorum of the agents depends on it.
func (r *run) loseMachine(m *machine, whole bool) {
	if !r.canSpare(m) || whole && !r.survivesWithout(m.drives...) {
		return
	}
	if !whole {
		r.reinstall(m)
		return
	}
	r.cutPower(m, disk.DropUnsynced)
	r.noteFault("machine-lost", m.name)
	if m.dead = true; m == r.machines[0] {
		r.world.Mark("managed: the first machine is lost")
	}
	for _, d := range m.drives {
		d.broken, d.copies = true, nil
	}
}

// reinstall gives a machine an empty system disk.
func (r *run) reinstall(m *machine) {
	r.cutPower(m, disk.DropUnsynced)
	r.noteFault("system-disk-lost", m.name)
	r.installSystem(m)
	m.off = false
}

// statuses returns the responses of the members to a client on a machine.
func (r *run) statuses(m *machine) (all map[string]agent.Status) {
	doc := r.latest()
	r.execute(m, "client", func(ctx context.Context, h *host.Host) {
		if c, err := agent.NewClient(h, dir); err == nil {
			defer c.Close()
			all, _ = c.Statuses(ctx, doc)
		}
	})
	return all
}
