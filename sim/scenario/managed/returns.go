package managed

import (
	"context"
	"math/rand/v2"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"apus/impl/host"
	"apus/impl/lib/caspaxos"
	"apus/impl/ring"
	"apus/impl/tools"
	"apus/sim/disk"
	simnet "apus/sim/net"
)

// This file lets a second machine fail while the data of a first one is rebuilt. The first one works by then, so clients must not notice.

// retryTime is how long the others may avoid a machine that has returned.
const retryTime = 3 * time.Second

// returnDuringRepair takes a machine or a disk away until any moment of its self-repair, and then another machine.
func (o *Operator) returnDuringRepair(ctx context.Context, rng *rand.Rand) {
	o.withShortGrace(ctx, rng, func(m *machine) {
		rings := o.history.latest().RingsVersion
		bringBack := pick(rng, o.turnOff, o.cutOff, o.freezeDisk)(rng, m)
		o.awaitRepair(ctx, m)
		if rng.IntN(2) == 0 {
			o.awaitTakeover(m)
		} else {
			o.awaitMoment(rng, rings)
		}
		bringBack()
		o.note("%s works again", m.name)
		o.sleep(retryTime + between(rng, 0, pick(rng, time.Second, time.Second, 10*time.Second, time.Minute)))
		o.failAnother(ctx, rng, m)
	})
}

// discardDisk gives up a disk that works, and lets another machine fail during the rebuild.
func (o *Operator) discardDisk(ctx context.Context, rng *rand.Rand) {
	m, rings := pick(rng, o.active()...), o.history.latest().RingsVersion
	target := m.name + ":" + pick(rng, o.usedDrives(m)...).name
	if len(o.usedDrives(m)) > 1 && rng.IntN(2) == 0 {
		o.insist(ctx, rng, "remove --failed "+target)
	} else {
		o.insist(ctx, rng, "replace "+target+" "+o.mountDrive(rng, m).path())
	}
	o.spawn(&o.tasks, func() {
		o.awaitMoment(rng, rings)
		o.failAnother(ctx, rng, m)
	})
}

// awaitMoment waits for some steps after a version of the rings, and a little longer.
func (o *Operator) awaitMoment(rng *rand.Rand, rings uint64) {
	for steps := pick(rng, 0, 1, 1, 1, 1, 2, 2, 3); steps > 0 && o.awaitStep(rings, 2*time.Minute); steps-- {
		rings = o.history.latest().RingsVersion
	}
	o.sleep(between(rng, 0, pick(rng, time.Second, 10*time.Second, time.Minute)))
}

// awaitTakeover waits until the other voters have begun to take over from a device of m. That moment is too short
// for awaitMoment to hit it. It may not come, for example if no machine can take m's place.
func (o *Operator) awaitTakeover(m *machine) {
	if o.await(2*time.Minute, func() bool { return o.owesHandover(m) }) {
		o.world.Mark("managed: a machine returns as the takeover of its votes begins")
	}
}

func (o *Operator) turnOff(_ *rand.Rand, m *machine) (bringBack func()) {
	o.withdraw(m)
	end := o.beginOutage("power-cut", m)
	o.cutPower(m, disk.RandomSubset)
	return func() {
		o.boot(m)
		end()
	}
}

// cutOff separates a machine, which goes on running, from all others.
func (o *Operator) cutOff(_ *rand.Rand, m *machine) (bringBack func()) {
	o.withdraw(m)
	end := o.beginOutage("partition", m)
	m.down = true
	var ids []string
	for _, other := range o.selected(func(other *machine) bool { return other != m }) {
		id := o.unique("partition ")
		o.cluster.Network().SetRule(id, simnet.Rule{Kind: simnet.Partition, From: m.ip, To: other.ip, Both: true})
		ids = append(ids, id)
	}
	return func() {
		for _, id := range ids {
			o.cluster.Network().ClearRule(id)
		}
		o.boot(m) // a fault of its agent may have ended meanwhile
		end()
	}
}

// freezeDisk blocks the writes to a disk, as fsfreeze does, or all its operations.
func (o *Operator) freezeDisk(rng *rand.Rand, m *machine) (bringBack func()) {
	d, ops := pick(rng, o.usedDrives(m)...), pick(rng, disk.OpPersistent, disk.OpAll)
	end := o.beginOutage("disk-stall", m)
	o.note("%s:%s blocks these operations: %v", m.name, d.name, ops)
	o.cluster.DataDisk(m.index, d.name).SetRule("frozen", disk.Rule{Ops: ops, Stall: true})
	d.destroyed = true
	return func() {
		o.cluster.DataDisk(m.index, d.name).ClearRule("frozen")
		m.mendedAt, d.destroyed = o.world.Elapsed(), false
		end()
	}
}

// failAnother takes a machine other than m away for a time, and tries what the status then advises.
func (o *Operator) failAnother(ctx context.Context, rng *rand.Rand, m *machine) {
	other := o.anyMember(rng, m)
	if other == nil || o.failed() {
		return
	}
	o.world.Mark("managed: another machine fails")
	defer o.beside(func() {
		o.sleep(5 * time.Second)
		o.checkRemedies(ctx, o.anyMember(rng, other))
	})()
	o.interrupt(ctx, other, pick(rng, "kill", "power-cut", "pause"), disk.RandomSubset, between(rng, 15*time.Second, 45*time.Second), 0)
}

var (
	remedyPattern  = regexp.MustCompile(`"apus cluster (remove --failed [^"]+)"`)
	refusalPattern = regexp.MustCompile(`refused, because|add disks first`)
)

// checkRemedies checks that the cluster would accept the removals which its status advises.
func (o *Operator) checkRemedies(ctx context.Context, on *machine) {
	if on == nil {
		return
	}
	doc := o.history.latest()
	status := o.status(ctx, on)
	text := strings.Join(slices.Concat(status.Problems, status.Warnings, []string{status.Waiting, status.Repair}), "\n")
	for _, match := range remedyPattern.FindAllStringSubmatch(text, -1) {
		o.checks++
		code, output := o.tool(ctx, on, match[1]+" --dry-run")
		unchanged := status.Version == doc.Version && o.history.latest() == doc
		if code != tools.ExitOK && unchanged && refusalPattern.MatchString(output) {
			o.failWith(text, "remedy", "the status advises %q, which fails: %s", match[1], lastLine(output))
		}
	}
}

// owesHandover reports whether the voters of a partition have taken over from a device of m, and its heir does not vote yet. If a second
// machine has failed in that moment, the partition has no quorum until m has caught up the heir; see "An incumbent that is away" in package caspaxos.
func (o *Operator) owesHandover(m *machine) bool {
	for _, spec := range o.history.latest().Rings {
		r := o.history.rings[spec.Name]
		for part := range uint32(r.Partitions()) {
			for _, voter := range r.Primaries(part) {
				own := o.membership(voter, dataDirOf(spec), part)
				if !own.Joined || own.Config.Handover == nil {
					continue
				}
				from, heir := deviceOf(r, own.Config.Handover.From.ID), deviceOf(r, own.Config.Handover.To.ID)
				if from == nil || heir == nil || o.machineAt(heir.IP).down {
					continue
				}
				if from.IP == m.ip && !o.membership(heir, dataDirOf(spec), part).Joined {
					return true
				}
			}
		}
	}
	return false
}

// awaitHandovers checks that a machine that has returned completes the handovers which others have begun for it.
func (o *Operator) awaitHandovers(ctx context.Context, m *machine) {
	o.checks++
	o.world.Mark("managed: a machine returns during the takeover of its votes")
	if !o.await(rejoinBound, func() bool { return !o.owesHandover(m) }) {
		o.failWith(o.describe(ctx), "self-repair", "%v after its return, %s has not caught up its heirs", rejoinBound, m.name)
	}
}

// deviceOf returns nil if the ring has no device with the ID.
func deviceOf(r *ring.Ring, id int) *ring.Device {
	if id >= len(r.Slots()) {
		return nil
	}
	return r.Slots()[id]
}

// membership returns the zero value if a device has no voting state that can be read.
func (o *Operator) membership(d *ring.Device, dataDir string, part uint32) caspaxos.Membership {
	return inspect(o, o.machineAt(d.IP), func(files host.FS) caspaxos.Membership {
		text, _ := host.ReadFile(files, path.Join(drivesDir, d.Device, "ballots", dataDir, strconv.Itoa(int(part))), 1<<30)
		state, err := caspaxos.Parse(text, "")
		if err != nil {
			return caspaxos.Membership{}
		}
		return state.Membership
	})
}
