package s3

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"slices"
	"time"

	"apus/faults/plan"
	"apus/impl/host"
	"apus/impl/lib/caspaxos"
	"apus/impl/ring"
	"apus/sim/cluster"
	"apus/sim/scenario/harness"
)

// maxActiveFaults is the maximum number of simultaneous faults.
const maxActiveFaults = 2

// lossEvery is the number of faults after which data may be destroyed.
const lossEvery = 5

// staleRingTime is how long a daemon may use an old ring. Until then it may revert a partition
// for which it is a primary and drop its voter membership, which is equivalent to a wiped
// disk.
const staleRingTime = 15*time.Second + 2*counterPassInterval

// corruptionRepairTime is how long an auditor takes to find corrupt files and a replicator to
// replace them.
const corruptionRepairTime = 4 * counterPassInterval

// activeFault is a fault that has not ended yet.
type activeFault struct {
	kind   string
	blocks bool // it blocks processes, which then cannot exit either
	undo   func(context.Context) error
	until  time.Duration
}

// injectFaults injects faults, one or two at a time, and finally ends them all. Some of them
// destroy data.
func (r *counterRun) injectFaults(ctx context.Context) error {
	rng := r.world.Stream("faults")
	time.Sleep(time.Duration(rng.IntN(6)) * time.Second) // the first voter configurations form with or without faults
	for begun, n := r.world.Elapsed(), 1; r.world.Elapsed() < begun+counterFaultTime; n++ {
		if err := r.endFaults(ctx, n%lossEvery == 0); err != nil {
			return err
		}
		var err error
		switch {
		case n%lossEvery == 0:
			err = r.injectLoss(ctx, rng)
		case len(r.active) < maxActiveFaults:
			err = r.apply(ctx, r.randomFault(rng))
		}
		if err != nil {
			return err
		}
		time.Sleep(time.Duration(200+rng.IntN(2500)) * time.Millisecond)
	}
	err := r.endFaults(ctx, true)
	r.logf("%v all faults ended", r.world.Now())
	return errors.Join(err, r.c.AwaitReady(ctx, harness.BootTimeout))
}

// apply starts a fault, unless it is excluded from the run.
func (r *counterRun) apply(ctx context.Context, e plan.Event) error {
	r.faults++
	if !r.world.Part(fmt.Sprintf("fault %d, %s", r.faults, e)) {
		return nil
	}
	r.logf("%v %s", r.world.Now(), e)
	undo, err := r.c.Apply(ctx, e)
	if err != nil {
		return err
	}
	r.report.Faults[e.Kind]++
	if undo != nil {
		r.active = append(r.active, activeFault{e.Kind, e.Kind == "pause" || e.Kind == "disk-stall", undo, r.world.Elapsed() + e.For})
	}
	return nil
}

// endFaults ends the faults that are due, or all of them. A blocked process exits only after
// it resumes, so ending a restart would wait forever for the end of a pause. Blocking faults
// therefore end first.
func (r *counterRun) endFaults(ctx context.Context, all bool) error {
	due := func(f activeFault) bool { return all || r.world.Elapsed() >= f.until }
	restarts := slices.ContainsFunc(r.active, func(f activeFault) bool { return f.kind == "restart" && due(f) })
	slices.SortStableFunc(r.active, func(a, b activeFault) int {
		switch {
		case a.blocks == b.blocks:
			return 0
		case a.blocks:
			return -1
		}
		return 1
	})
	var errs []error
	var left []activeFault
	for _, f := range r.active {
		if due(f) || restarts && f.blocks {
			errs = append(errs, f.undo(ctx))
		} else {
			left = append(left, f)
		}
	}
	r.active = left
	return errors.Join(errs...)
}

// injectLoss changes the ring, or wipes or corrupts a disk, provided that the cluster is
// healthy. It picks the worst disk: one of only two that have the latest writes. Of the
// object's other two primaries, one is down before the loss and the other after it.
func (r *counterRun) injectLoss(ctx context.Context, rng *rand.Rand) error {
	if healthy, err := r.awaitAllVoters(ctx); err != nil || !healthy || r.world.Elapsed() < r.nextLossAt {
		return err
	}
	if rng.IntN(3) == 0 {
		e := r.ringChange(rng)
		r.nextLossAt = r.world.Elapsed() + e.For + staleRingTime
		err := r.apply(ctx, e)
		r.mu.Lock()
		defer r.mu.Unlock()
		r.rings = append(r.rings, r.c.Ring("object"))
		return err
	}
	path := counterPath(fmt.Sprint("counter", rng.IntN(numCounters)))
	ring, nodes := r.c.Ring("object"), r.c.Nodes()
	primaries := ring.Primaries(ring.Partition(r.c.Hasher().Hash(path)))
	var names []string
	for _, i := range rng.Perm(len(primaries)) {
		names = append(names, nodes[slices.IndexFunc(nodes, func(n cluster.Node) bool { return n.IP == primaries[i].IP })].Name)
	}
	outage := time.Duration(500+rng.IntN(4000)) * time.Millisecond
	if err := r.apply(ctx, plan.Event{Kind: "kill", Target: names[0] + "/object", For: outage}); err != nil {
		return err
	}
	time.Sleep(outage)
	loss := plan.Event{Kind: "disk-wipe", Target: names[2] + "/d1"}
	if rng.IntN(4) == 0 { // the device remains a voter, and quarantines the objects when they are read
		loss.Kind, loss.Args = "disk-rot", map[string]string{"files": "1000"}
		r.nextLossAt = r.world.Elapsed() + outage + corruptionRepairTime
	}
	for _, e := range []plan.Event{{Kind: "kill", Target: names[1] + "/object", For: outage}, loss} {
		if err := r.apply(ctx, e); err != nil {
			return err
		}
	}
	return r.endFaults(ctx, false)
}

// awaitAllVoters waits for a limited time until all primaries of each partition are voters, so
// that one of them may be lost. It reports whether they are.
func (r *counterRun) awaitAllVoters(ctx context.Context) (bool, error) {
	if err := r.c.AwaitReady(ctx, harness.BootTimeout); err != nil {
		return false, err
	}
	for range 10 {
		time.Sleep(counterPassInterval / 2)
		if ok, err := r.membershipsAgree(); err != nil || ok {
			return ok, err
		}
	}
	return false, nil
}

// membershipsAgree reports whether the primaries of each partition have the same voter
// membership and configuration in their ballot files.
func (r *counterRun) membershipsAgree() (bool, error) {
	objects := r.c.Ring("object")
	for part := range uint32(objects.Partitions()) {
		var first *caspaxos.Membership
		for _, d := range objects.Primaries(part) {
			m, err := r.membership(d, part, objects.PartPower())
			if errors.Is(err, caspaxos.ErrCorrupt) {
				return false, nil // the device will start with an empty state
			} else if err != nil {
				return false, err
			}
			if first == nil {
				first = &m
			}
			if m.Joined != first.Joined || m.Joined && !m.Config.Equal(first.Config) {
				return false, nil
			}
		}
	}
	return true, nil
}

// membership reads a device's voter membership in a partition, or in the one that it is half of if
// the device has not split that yet.
func (r *counterRun) membership(d *ring.Device, part uint32, power int) (none caspaxos.Membership, err error) {
	node := slices.IndexFunc(r.c.Nodes(), func(n cluster.Node) bool { return n.IP == d.IP })
	for up := range 2 {
		text, err := host.ReadFile(r.c.Inspect(node), fmt.Sprintf("/srv/node/%s/ballots/objects/%d", d.Device, part>>up), 4*caspaxos.MaxFileSize)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return none, err
		}
		m, err := caspaxos.Parse(text, "")
		if err != nil {
			return none, err
		}
		if m.Membership.Power == power-up {
			return m.Membership, nil
		}
	}
	return none, nil
}

// describeMemberships formats the voter membership of each primary of an object.
func (r *counterRun) describeMemberships(name string) (out string) {
	objects := r.c.Ring("object")
	part := objects.Partition(r.c.Hasher().Hash(counterPath(name)))
	for _, d := range objects.Primaries(part) {
		if m, err := r.membership(d, part, objects.PartPower()); err == nil {
			out += fmt.Sprintf(" [%d: %s joined %v, %+v, caught up from %v]", d.ID, m.Incarnation, m.Joined, m.Config, m.CaughtUpBy)
		}
	}
	return out
}

// ringChange returns a random change of a device's weight. Three devices must keep a weight,
// one for each replica.
func (r *counterRun) ringChange(rng *rand.Rand) plan.Event {
	nodes, left := r.c.Nodes(), 0
	for _, d := range r.c.Ring("object").Devices() {
		if d.Weight > 0 {
			left++
		}
	}
	node, weight := nodes[rng.IntN(len(nodes))], []int{30, 100, 300, 0}[rng.IntN(4)]
	if weight == 0 && left <= 3 {
		weight = 100
	}
	return plan.Event{
		Kind: "ring-change", Target: node.Name + "/" + node.Devices[0], Args: map[string]string{"weight": fmt.Sprint(weight)},
		For: time.Duration(500+rng.IntN(8000)) * time.Millisecond,
	}
}

// randomFault returns a random transient fault.
func (r *counterRun) randomFault(rng *rand.Rand) plan.Event {
	nodes := r.c.Nodes()
	node, proxy := nodes[rng.IntN(len(nodes))], fmt.Sprint("proxy", 1+rng.IntN(counterProxies))
	by := map[string]string{"by": fmt.Sprint(time.Duration(rng.IntN(8000)-4000) * time.Millisecond)}
	events := []plan.Event{
		{Kind: "power-cut", Target: node.Name},
		{Kind: "power-cut", Target: node.Name},
		{Kind: "kill", Target: node.Name + "/object"},
		{Kind: "restart", Target: node.Name + "/object"},
		{Kind: "pause", Target: node.Name + "/object"},
		{Kind: "partition", Target: proxy, Way: plan.Both, Peer: node.Name},
		{Kind: "partition", Target: proxy, Way: plan.Both, Peer: node.Name},
		{Kind: "partition", Target: proxy, Way: plan.Out, Peer: node.Name},
		{Kind: "partition", Target: proxy, Way: plan.In, Peer: node.Name},
		{Kind: "net-latency", Target: node.Name, Args: map[string]string{"delay": "20ms", "jitter": "300ms"}},
		{Kind: "net-reset", Target: node.Name, Args: map[string]string{"after": "200", "p": "0.5"}},
		{Kind: "clock-skew", Target: proxy, Args: by},
		{Kind: "clock-skew", Target: node.Name, Args: by},
		{Kind: "disk-stall", Target: node.Name + "/" + node.Devices[0]},
		{Kind: "disk-dropout", Target: node.Name + "/" + node.Devices[0]},
	}
	e := events[rng.IntN(len(events))]
	e.For = time.Duration(200+rng.IntN(6000)) * time.Millisecond
	return e
}
