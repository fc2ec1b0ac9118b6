package general

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"apus/faults/plan"
	"apus/impl/ring"
	"apus/impl/tools/healthreport"
	"apus/sim/reference"
	"apus/sim/scenario/harness"
)

// This file lets the operator change rings or replace disks without waiting for replication, and forget machines.
// A strong policy may then refuse requests, but must not respond wrongly. One change as the manual describes it is no excuse.

// drawRebalance adds one change of the rings to a case. Either one node fails at any time after it, or
// the new rings reach one proxy only at the end, when the voters have long followed them.
func (c *smallCase) drawRebalance() {
	r, at := c.run, min(c.laterRound(), c.laterRound())
	names := []string{harness.ObjectRing(0), "container"}
	if c.generator.cfg.Coded {
		names[0] = harness.ObjectRing(1)
	}
	names = pick(c.rng, names, names, names[:1], names[1:])
	c.repeatsWrites = true
	if c.rng.IntN(3) == 0 {
		text := fmt.Sprint("a replica of each partition moves in the rings ", names, ", which do not reach proxy2, and the replicators run twice")
		c.schedule(at, beforeRound, text, func(ctx context.Context) error {
			err := c.moveReplica(names, []string{"proxy2"})
			c.replicate(ctx)
			c.replicate(ctx)
			return err
		})
		return
	}
	c.schedule(at, beforeRound, fmt.Sprint("a replica of each partition moves in the rings ", names), func(context.Context) error { return c.moveReplica(names, nil) })
	from := at + c.rng.IntN(3)
	if c.rng.IntN(3) == 0 {
		c.schedule(from, beforeRound, "a pass of each replicator", func(ctx context.Context) error { c.replicate(ctx); return nil })
	}
	e := r.drawEvent(c.rng, pick(c.rng, r.cluster.Nodes()...).Name, pick(c.rng, "kill", "kill", "pause", "net-refuse"))
	c.addOutage(from, len(c.rounds), outage{Event: e, health: reference.Impaired})
}

// drawMistakes adds up to three changes to a case. It does not mix rings and disks, which together can destroy every copy of a write.
func (c *smallCase) drawMistakes() {
	const maxWipes = replicas - 1
	r, at := c.run, c.laterRound()
	nodes := c.rng.Perm(len(r.cluster.Nodes()))
	wipes := c.rng.IntN(3) == 0
	index := 0
	if c.generator.cfg.Coded {
		index, wipes = 1, false
	}
	names := pick(c.rng, []string{harness.ObjectRing(index)}, []string{harness.ObjectRing(index)}, []string{harness.ObjectRing(index), "container"})
	forgotten := pick(c.rng, nil, []string{"proxy2"}, []string{"proxy2"}, []string{"proxy1", r.cluster.Nodes()[nodes[0]].Name})
	for n := range pick(c.rng, 1, 1, 2, 3, 3) {
		if at += pick(c.rng, 0, 0, 1, 3); !wipes {
			c.schedule(at, beforeRound, fmt.Sprintf("a replica of each partition moves in the rings %v, which do not reach %v", names, forgotten), func(context.Context) error {
				return c.moveReplica(names, forgotten)
			})
		} else if n < maxWipes {
			node := r.cluster.Nodes()[nodes[n]]
			e := plan.Event{Kind: "disk-wipe", Target: node.Name + "/" + node.Devices[0]}
			c.schedule(at, beforeRound, e.String(), func(ctx context.Context) error {
				return r.outages.apply(ctx, outage{Event: e, to: -1, health: c.loseVoter()})
			})
		}
		if c.rng.IntN(3) == 0 {
			c.schedule(at, beforeRound, "a pass of each replicator", func(ctx context.Context) error { c.replicate(ctx); return nil })
		}
	}
}

// loseVoter records that one more replica of anything may be empty, and returns the health of the cluster.
func (c *smallCase) loseVoter() reference.Health {
	c.run.replicas.suspend()()
	c.checker.Emptied()
	c.run.lostVoter.Store(true)
	if c.run.outages.health(c.run.world.Now()) > reference.Healthy {
		return reference.Degraded
	}
	return reference.Impaired
}

// moveReplica gives the next versions of some rings to all machines but the forgotten ones.
func (c *smallCase) moveReplica(names, forgotten []string) error {
	r := c.run
	r.outages.add(&period{outage: outage{Event: plan.Event{Kind: "ring-change"}, to: -1}, health: c.loseVoter()})
	r.countFault("ring-change")
	for _, name := range names {
		r.note("the ring %s moves a replica of each partition; %v do not get it", name, forgotten)
		if err := r.cluster.InstallRing(name, shifted(r.cluster.Ring(name)), forgotten...); err != nil {
			return err
		}
	}
	time.Sleep(ringReload)
	return nil
}

// shifted returns the next version of a ring, in which one replica of each partition has moved. Successive
// versions move different replicas, and each to the device that has lacked the partition for longest.
func shifted(r *ring.Ring) *ring.Ring {
	version, devices := r.Info().Version+1, len(r.Devices())
	rows := make([][]uint16, len(r.Primaries(0)))
	moved, last := int(version)%len(rows), int(version-1)%len(rows)
	for partition := range uint32(r.Partitions()) {
		var ids []uint16
		for _, d := range r.Primaries(partition) {
			ids = append(ids, uint16(d.ID))
		}
		to := ids[last]
		for slices.Contains(ids, to) {
			to = (to + 1) % uint16(devices)
		}
		ids[moved] = to
		for replica, id := range ids {
			rows[replica] = append(rows[replica], id)
		}
	}
	info := r.Info()
	info.Version = version
	return ring.New(r.Slots(), uint(r.PartPower()), rows).WithInfo(info)
}

// replicate runs the replicators once. They may create voters, but not so that the case's health improves.
func (c *smallCase) replicate(ctx context.Context) {
	c.run.updateVoters(ctx, 1)
	c.run.lostVoter.Store(true)
}

// probeEachProxy reads every key while the mistakes last, and writes one under a condition that should hold.
func (c *smallCase) probeEachProxy(ctx context.Context) {
	g := c.generator
	for proxy := range proxies {
		var ops []reference.Op
		for _, key := range g.keys {
			ops = append(ops, reference.Op{Kind: reference.Get, Key: key})
		}
		put := reference.Op{Kind: reference.Put, Key: g.focus, Size: 20, IfMatch: g.current(g.focus).ETag}
		if put.IfMatch == "" {
			put.IfNoneMatch = "*"
		}
		if !g.has(archive) {
			ops = append(ops, put)
		}
		for _, op := range ops {
			rd := g.plain(op)
			rd[0].proxy = proxy
			c.play(ctx, c.enabled(rd))
		}
	}
}

// recover ends a case as the manual says: all machines get the rings, the replicators run, and the operator
// repairs the voters if "apus health" asks for that. Once it exits with 0, clients must be served.
func (c *smallCase) recover(ctx context.Context) error {
	const maxQueries = 8
	r := c.run
	if r.failed() {
		return nil
	}
	c.probeEachProxy(ctx)
	for _, name := range []string{"container", harness.ObjectRing(0), harness.ObjectRing(1)}[:1+len(r.policies)] {
		if err := r.cluster.InstallRing(name, r.cluster.Ring(name)); err != nil {
			return err
		}
	}
	time.Sleep(ringReload)
	for n := 1; ; n++ {
		for _, kind := range r.daemons() {
			if !slices.Contains(r.inspectors(), kind) {
				r.sweep(ctx, sweep{kind: kind})
			}
		}
		healthy, output, err := r.queryHealth(ctx)
		switch {
		case err != nil || r.failed():
			return err
		case healthy:
			c.expectService(ctx, "apus health exits with 0")
			return r.outages.end(ctx, func(outage) bool { return true })
		case n == maxQueries:
			r.violate("health/red", c.Name, "after %d passes of all daemons, apus health reports %s", n, output)
			return nil
		case n > 1 && strings.Contains(output, "repair-voters"):
			_, output = r.cluster.RunTool(ctx, "proxy1", healthreport.RepairVoters, "--wait=0")
			r.note("apus repair-voters: %s", output)
			r.world.Mark("voters are repaired")
		}
	}
}
