package managed

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"apus/impl/tools"
	"apus/impl/tools/healthreport"
	"apus/sim/disk"
	"apus/sim/engine"
)

// change is a task of the operator.
type change struct {
	name string
	// begin runs its first commands. The others follow from the state of the cluster; see repair.
	begin func(*Operator, context.Context, *rand.Rand)
	// weight is how often it is drawn, and machines how many it needs. shrinks reports that it takes one of them away.
	weight, machines int
	shrinks          bool
	// losesReplica reports that it includes the failure of a machine, and quick that it moves no data.
	losesReplica, quick bool
	// endsHTTP reports that the proxies speak only HTTPS afterwards. Such a change waits until the clients have finished.
	endsHTTP bool
}

func allChanges() []*change {
	return []*change{
		{name: "join", begin: (*Operator).addMachines, weight: 3},
		{name: "grow", begin: (*Operator).grow, weight: 2},
		{name: "add-disk", begin: (*Operator).addDisk, weight: 1},
		{name: "set-weight", begin: (*Operator).setWeight, weight: 1, machines: 4},
		{name: "neglect", begin: (*Operator).neglect, weight: 2, machines: 4, shrinks: true, losesReplica: true},
		{name: "replace", begin: (*Operator).replaceDisk, weight: 1, losesReplica: true},
		{name: "lock-out", begin: (*Operator).lockOut, weight: 1, losesReplica: true},
		{name: "drain", begin: (*Operator).drain, weight: 1, machines: 4, shrinks: true},
		{name: "remove", begin: (*Operator).remove, weight: 1, machines: 4, shrinks: true},
		{name: "return", begin: (*Operator).returnDuringRepair, weight: 10, machines: 4, shrinks: true, losesReplica: true},
		{name: "discard", begin: (*Operator).discardDisk, weight: 1, losesReplica: true},
		{name: "broken-disk", begin: (*Operator).breakDisk, weight: 1, machines: 4, shrinks: true, losesReplica: true},
		{name: "maintenance", begin: (*Operator).maintain, weight: 1, machines: 4, losesReplica: true, quick: true},
		{name: "power", begin: (*Operator).raisePower, weight: 2},
		{name: "power-neglect", begin: (*Operator).neglectDuringIncrease, weight: 1, machines: 4, shrinks: true, losesReplica: true},
		{name: "recover", begin: (*Operator).recoverQuorum, weight: 2, losesReplica: true},
		{name: "restore", begin: (*Operator).restore, weight: 1, losesReplica: true, quick: true},
		{name: "add-policy", begin: (*Operator).addPolicy, weight: 2, machines: 4, quick: true},
		{name: "set-zone", begin: (*Operator).setZone, weight: 1, machines: 4},
		{name: "set-address", begin: (*Operator).setAddress, weight: 2, losesReplica: true, quick: true},
		{name: "set-certificate", begin: (*Operator).setCertificate, weight: 2, quick: true, endsHTTP: true},
		{name: "release", begin: (*Operator).release, weight: 1, losesReplica: true, quick: true},
		{name: "set", begin: func(o *Operator, ctx context.Context, rng *rand.Rand) { o.setOption(ctx, rng, o.anyMember(rng)) }, weight: 1, quick: true},
	}
}

// Changes returns the names of the operator's changes.
func Changes() (names []string) {
	for _, c := range allChanges() {
		names = append(names, c.name)
	}
	return names
}

func changeNamed(name string) *change { return allChanges()[slices.Index(Changes(), name)] }

// drawChanges returns changes up to one that moves data, and in some runs one more.
func drawChanges(w *engine.World, first string) []*change {
	var weighted []*change
	for _, c := range allChanges() {
		weighted = append(weighted, slices.Repeat([]*change{c}, c.weight)...)
	}
	rng := w.Stream("changes")
	changes := []*change{pick(rng, weighted...)}
	if first != "" {
		changes[0] = changeNamed(first)
	}
	if changes[0].name == "recover" && rng.IntN(2) == 0 { // it brings an agent from before the recovery back
		return append(changes, changeNamed("restore"))
	}
	if changes[0].quick || rng.IntN(4) == 0 {
		changes = append(changes, pick(rng, weighted...))
	}
	return changes
}

// addMachines lets one or two machines join.
func (o *Operator) addMachines(_ context.Context, rng *rand.Rand) {
	const reserved = 2 // to replace lost ones
	for range pick(rng, 1, 1, 2) {
		if spares := o.spares(); len(spares) > reserved {
			spares[0].wanted = true
		}
	}
}

func (o *Operator) addDisk(ctx context.Context, rng *rand.Rand) {
	m := pick(rng, o.active()...)
	o.insist(ctx, rng, "add-disk "+m.name+":"+o.mountDrive(rng, m).path())
}

func (o *Operator) setWeight(ctx context.Context, rng *rand.Rand) {
	o.insist(ctx, rng, fmt.Sprint("set-weight ", pick(rng, o.active()...).name, " ", pick(rng, 0.03, 0.5)))
}

// setZone moves a machine to the zone of another, or to a new one.
func (o *Operator) setZone(ctx context.Context, rng *rand.Rand) {
	m, other := pick(rng, o.active()...), pick(rng, o.active()...)
	zone := o.node(other).Zone
	if zone == o.node(m).Zone {
		zone += Machines
	}
	o.insist(ctx, rng, fmt.Sprint("set-zone ", m.name, " ", zone))
}

// usedDrives returns the drives of a machine that the newest document has.
func (o *Operator) usedDrives(m *machine) []*drive {
	return slices.DeleteFunc(slices.Clone(m.drives), func(d *drive) bool { return o.specOf(m, d) == nil })
}

// drain empties a machine or a disk. The operator may undo that while the data moves.
func (o *Operator) drain(ctx context.Context, rng *rand.Rand) {
	m := pick(rng, o.active()...)
	target := pick(rng, m.name, m.name+":"+pick(rng, o.usedDrives(m)...).name)
	if o.insist(ctx, rng, "drain "+target); rng.IntN(3) == 0 {
		o.spawn(&o.tasks, func() {
			o.sleep(between(rng, 0, time.Minute))
			o.insist(ctx, rng, "undrain "+target)
		})
	}
}

func (o *Operator) remove(ctx context.Context, rng *rand.Rand) {
	m := pick(rng, o.active()...)
	if drives := o.usedDrives(m); len(drives) > 1 && rng.IntN(2) == 0 {
		o.insist(ctx, rng, "remove "+m.name+":"+pick(rng, drives...).name)
		return
	}
	m.leaving = true
	o.withdraw(m)
	o.insist(ctx, rng, "remove "+m.name)
}

// replaceDisk destroys a disk. The operator replaces it in its place or by another, or gives it up.
func (o *Operator) replaceDisk(ctx context.Context, rng *rand.Rand) {
	m := pick(rng, o.active()...)
	d := pick(rng, o.usedDrives(m)...)
	o.destroy(m, d)
	o.sleep(between(rng, time.Second, 20*time.Second))
	target, canSpare := m.name+":"+d.name, len(o.usedDrives(m)) > 1 || len(o.active()) > o.neededMachines()
	switch n := rng.IntN(3); {
	case n == 0 && canSpare:
		o.insist(ctx, rng, "remove --failed "+target)
	case n == 1:
		o.insist(ctx, rng, "replace "+target+" "+o.mountDrive(rng, m).path())
	default:
		o.format(rng, m, d)
		o.insist(ctx, rng, "replace "+target)
	}
}

// lockOut locks out a machine that is running. It joins again later, or the operator gives it up.
func (o *Operator) lockOut(ctx context.Context, rng *rand.Rand) {
	m := pick(rng, o.active()...)
	o.withdraw(m)
	o.outages = append(o.outages, o.beginOutage("lock-out", m))
	m.excluded = true
	for n := 0; n < 6 && o.isMember(m); n++ {
		o.command(ctx, o.anyMember(rng, m), "lock-out "+m.name, "lock-out --yes "+m.name)
		o.sleep(pollInterval)
	}
	o.sleep(between(rng, 0, 30*time.Second))
	m.excluded = false
	m.dead = !o.isMember(m) && rng.IntN(3) == 0
}

// restore sets a machine back to a snapshot, which lacks at least one change.
func (o *Operator) restore(ctx context.Context, rng *rand.Rand) {
	o.command(ctx, o.anyMember(rng), "token", "token")
	o.replaceSystem(rng, o.anyMember(rng), true)
}

func (o *Operator) addPolicy(ctx context.Context, rng *rand.Rand) {
	o.insist(ctx, rng, "add-policy "+o.unique("policy"), pick(rng, "--replicas 3", "--replicas 4", "--erasure-coding 2+2", "--erasure-coding 2+2"))
}

// recoverQuorum takes most machines away, and starts a new group of agents on the others, as the manual says. The lost machines
// return with their old agents, or after the operator has given up their data.
func (o *Operator) recoverQuorum(ctx context.Context, rng *rand.Rand) {
	members := o.running()
	rng.Shuffle(len(members), func(i, j int) { members[i], members[j] = members[j], members[i] })
	survivors, lost := members[:len(members)/2], members[len(members)/2:]
	o.outages = append(o.outages, o.beginOutage("power-cut", nil))
	for _, m := range lost {
		o.withdraw(m)
		o.cutPower(m, disk.RandomSubset)
	}
	o.sleep(between(rng, time.Second, 15*time.Second))
	// With more machines or rings, the survivors could lack all replicas of a partition.
	if o.givingUp = len(members) == 3 && len(o.policies) == 1 && rng.IntN(3) == 0; o.givingUp {
		o.unlocked(o.clients.ForgetData)
	}
	o.adopt(ctx, rng, survivors)
	for _, m := range lost {
		m.dead, m.excluded = o.givingUp, true
		away, unnoticed := between(rng, 0, time.Minute), between(rng, 0, 90*time.Second)
		o.spawn(&o.tasks, func() {
			if m.dead { // its disks must not serve again
				o.await(convergenceBound, func() bool { return o.node(m) == nil })
			}
			o.sleep(away)
			o.note("%s returns after the recovery", m.name)
			o.boot(m)
			if o.sleep(unnoticed); !m.dead {
				o.checkRefused(ctx, m)
			}
			m.excluded = false
		})
	}
	if o.givingUp {
		o.spawn(&o.tasks, func() { o.repairVoters(ctx, survivors[0], lost) })
	}
}

// ExportPrefix begins the name of each directory to which the operator exports the configuration.
const ExportPrefix = "/rescue"

// adopt starts a new agent on the survivor with the newest files, and erases the agents of the others. The operator uses
// "recover", or the commands that it consists of.
func (o *Operator) adopt(ctx context.Context, rng *rand.Rand, survivors []*machine) {
	first := slices.MaxFunc(survivors, func(a, b *machine) int { return int(o.savedVersion(a)) - int(o.savedVersion(b)) })
	for _, m := range survivors {
		m.excluded = true
	}
	var steps []func() (int, string)
	rescue, recovered := o.unique(ExportPrefix), rng.IntN(3) > 0 && o.recoverAgents(ctx, first)
	if !recovered {
		steps = append(steps, func() (int, string) { return o.noted(ctx, first, "export "+rescue) })
	}
	for _, m := range survivors {
		if m != first || !recovered {
			steps = append(steps, func() (int, string) { return o.noted(ctx, m, "reset --force --keep-files") })
		}
	}
	if !recovered {
		steps = append(steps, func() (int, string) {
			o.renewIdentity(first, o.history.recoveries()+1)
			return o.noted(ctx, first, "adopt --replace-config --address "+first.ip+" "+rescue)
		})
	}
	for _, step := range steps {
		if code, output := step(); code != tools.ExitOK {
			o.fail("convergence", "a step of the recovery has failed: %s", output)
			return
		}
	}
	o.awaitAdoption(first, survivors)
}

// awaitAdoption waits until the first agent of a new group runs, and then lets some machines join it.
func (o *Operator) awaitAdoption(first *machine, others []*machine) {
	if !o.await(rejoinBound, func() bool { return o.history.recoveries() == first.identity.recovery }) {
		o.fail("convergence", "the agent of %s has not started a new group", first.name)
	}
	for _, m := range others {
		m.excluded = false
	}
}

// recoverAgents reports whether "recover" has started a new group of agents. It refuses while the survivors have a quorum, or a leader
// that has not noticed its loss yet.
func (o *Operator) recoverAgents(ctx context.Context, on *machine) bool {
	for range 3 {
		if o.sleep(pollInterval); !o.succeeds(ctx, on, "recover --dry-run") {
			continue
		}
		old := on.identity
		if o.renewIdentity(on, o.history.recoveries()+1); o.succeeds(ctx, on, "recover --yes") {
			o.world.Mark("managed: recover starts a new group")
			return true
		}
		on.identity, on.joins = old, on.joins-1
	}
	return false
}

func (o *Operator) succeeds(ctx context.Context, m *machine, line string, more ...string) bool {
	code, _ := o.noted(ctx, m, line, more...)
	return code == tools.ExitOK
}

// repairVoters makes the surviving replicas authoritative, once the lost machines have left the rings. "recover" does that, unless the
// operator's own "remove --failed" makes its plan outdated.
func (o *Operator) repairVoters(ctx context.Context, on *machine, lost []*machine) {
	var addresses []string
	for _, m := range lost {
		addresses = append(addresses, m.ip)
	}
	limited, cancel := context.WithTimeout(ctx, convergenceBound)
	defer cancel()
	if o.isMember(on) && o.succeeds(limited, on, "recover --yes", addresses...) {
		o.world.Mark("managed: recover repairs the voters")
		return
	} else if limited.Err() != nil {
		o.failWith(o.describe(ctx), "convergence", "apus cluster recover has not ended after %v", convergenceBound)
	}
	o.await(convergenceBound, func() bool {
		return !slices.ContainsFunc(lost, func(m *machine) bool { return o.history.inRings(m.ip) })
	})
	code, output := tools.ExitError, ""
	for end := o.world.Elapsed() + convergenceBound; code != tools.ExitOK && !o.failed(); {
		if o.world.Elapsed() > end {
			o.fail("convergence", "apus repair-voters fails after a recovery: %s", output)
		}
		o.sleep(30 * time.Second)
		o.unlocked(func() {
			code, output = o.cluster.RunTool(ctx, on.name, healthreport.RepairVoters, "--removed-are-gone")
		})
		o.note("%s# apus repair-voters --removed-are-gone → %d: %s", on.name, code, lastLine(output))
	}
}
