package cluster

import (
	"context"
	"fmt"
	"math/rand/v2"
	"path"
	"strings"

	"apus/faults/catalog"
	"apus/faults/plan"
	"apus/sim/disk"
	simnet "apus/sim/net"
)

// faultState is the state of the fault driver.
type faultState struct {
	counter plan.Counter
	// rules maps rule names to the current and past events whose hits the disks and the
	// network count.
	rules map[string]plan.Event
	past  map[string]int // hits on disks that were replaced
	next  int
	rng   *rand.Rand
	// damaged are the objects whose stored data a fault has corrupted.
	damaged []Damaged
}

var _ plan.Driver = (*Cluster)(nil)

func (c *Cluster) machine(name string) *machine {
	for _, list := range [][]*machine{c.nodes, c.proxies, c.caches, c.clients} {
		for _, m := range list {
			if m.name == name {
				return m
			}
		}
	}
	if c.cfg.Beside != nil {
		return c.cfg.Beside.machine(name)
	}
	return nil
}

// Apply implements plan.Driver for every fault kind in the catalog.
func (c *Cluster) Apply(_ context.Context, e plan.Event) (func(context.Context) error, error) {
	c.world.Note(NoteFault, e.String())
	undo, err := c.apply(e)
	if err != nil {
		c.world.Note(NoteFaultOver, e.String(), err)
		return nil, err
	}
	if undo == nil { // the fault cannot be undone
		return nil, nil
	}
	return func(ctx context.Context) error {
		err := undo(ctx)
		c.world.Note(NoteFaultOver, e.String(), err)
		return err
	}, nil
}

func (c *Cluster) apply(e plan.Event) (func(context.Context) error, error) {
	if err := (catalog.Vocabulary{}).Check(e); err != nil {
		return nil, err
	}
	if strings.HasPrefix(e.Kind, "service-") {
		return c.applyService(e)
	}
	name, part := catalog.Split(e.Target)
	m := c.machine(name)
	if m == nil {
		return nil, fmt.Errorf("target %q: the cluster has no such machine", e.Target)
	}
	switch {
	case strings.HasPrefix(e.Kind, "disk-") || e.Kind == "database-rot":
		return c.applyDisk(e, m, part)
	case strings.HasPrefix(e.Kind, "boot-"):
		return c.applyBoot(e, m, part)
	case strings.HasPrefix(e.Kind, "net-") || e.Kind == "partition":
		return c.applyNet(e, m, part)
	case e.Kind == "ring-change":
		return c.ringChange(e, m, part)
	case strings.HasPrefix(e.Kind, "clock-"):
		by := catalog.ArgsOf(e).Duration("by")
		m.clock.Step(by)
		c.faults.counter.Hit(e)
		return func(context.Context) error { m.clock.Step(-by); return nil }, nil
	}
	return c.applyProcess(e, m, part)
}

// Fired implements plan.Driver.
func (c *Cluster) Fired() map[string]int {
	out := c.faults.counter.Fired()
	add := func(fired map[string]int) {
		for id, n := range fired {
			if e, ok := c.faults.rules[id]; ok && n > 0 {
				out[e.String()] += n
			}
		}
	}
	add(c.net.Fired())
	add(c.faults.past)
	for _, m := range c.nodes {
		for _, at := range m.disks.Mounts() {
			add(m.disks.Disk(at).Fired())
		}
		for _, d := range m.detached {
			add(d.Fired())
		}
	}
	return out
}

// keepFired saves the hit counts of the disks before they are replaced.
func (m *machine) keepFired() {
	f := &m.cluster.faults
	if f.past == nil {
		f.past = map[string]int{}
	}
	for _, at := range m.disks.Mounts() {
		for id, n := range m.disks.Disk(at).Fired() {
			f.past[id] += n
		}
	}
}

// ruleID returns a new rule name for an event.
func (c *Cluster) ruleID(e plan.Event) string {
	c.faults.next++
	id := fmt.Sprintf("%03d %s", c.faults.next, e.Kind)
	if c.faults.rules == nil {
		c.faults.rules = map[string]plan.Event{}
	}
	c.faults.rules[id] = e
	return id
}

func (c *Cluster) applyProcess(e plan.Event, m *machine, part string) (func(context.Context) error, error) {
	targets := m.processes
	if part != "" {
		p := m.find(part)
		if p == nil {
			return nil, fmt.Errorf("target %q: there is no process %q on %s", e.Target, part, m.name)
		}
		targets = []*process{p}
	}
	start := func(context.Context) error {
		for _, p := range targets {
			p.start()
		}
		return nil
	}
	switch e.Kind {
	case "kill":
		for _, p := range targets {
			if p.kill() {
				c.faults.counter.Hit(e)
			}
		}
		return start, nil
	case "restart":
		return c.applyRestart(e, m, targets, start)
	case "power-cut":
		c.faults.counter.Add(e, m.powerCut(cutMode(e)))
		return start, nil
	case "pause":
		return c.applyPause(e, m, part)
	}
	return nil, fmt.Errorf("fault kind %q is in the catalog, but the simulator does not implement it", e.Kind)
}

// cutMode returns how an event treats unsynced writes.
func cutMode(e plan.Event) disk.CutMode {
	switch catalog.ArgsOf(e).Text("mode") {
	case "drop":
		return disk.DropUnsynced
	case "keep":
		return disk.KeepAll
	case "metadata":
		return disk.KeepMetadata
	}
	return disk.RandomSubset
}

// applyBoot cuts the power of a machine and reboots it immediately, with a wrong clock or an
// unwritable disk.
func (c *Cluster) applyBoot(e plan.Event, m *machine, device string) (func(context.Context) error, error) {
	var undo func(context.Context) error
	cut := func() { c.faults.counter.Add(e, m.powerCut(cutMode(e))) }
	switch e.Kind {
	case "boot-clock":
		by := catalog.ArgsOf(e).Duration("by")
		undo = func(context.Context) error { m.clock.Step(-by); return nil }
		cut()
		m.clock.Step(by)
	case "boot-disk":
		if m.device(path.Join(devicesDir, device)) == nil {
			return nil, fmt.Errorf("target %q: the machine has no such device", e.Target)
		}
		cut()
		undo = c.setDiskRule(e, m, device, unwritable(catalog.ArgsOf(e).Text("state")))
	default:
		return nil, fmt.Errorf("fault kind %q is in the catalog, but the simulator does not implement it", e.Kind)
	}
	m.start()
	return undo, nil
}

// applyRestart stops the processes gracefully in the background, because draining takes time.
// The undo function waits for that unless the machine is paused: its caller may also be the
// one that has to end the pause.
func (c *Cluster) applyRestart(e plan.Event, m *machine, targets []*process, start func(context.Context) error) (func(context.Context) error, error) {
	done := make(chan struct{})
	c.drains.Go(func() {
		defer close(done)
		for _, p := range targets {
			if err := p.shutdown(true); err != nil {
				c.mu.Lock()
				c.mu.undrained = append(c.mu.undrained, err)
				c.mu.Unlock()
			}
			c.faults.counter.Hit(e)
			if e.For == 0 {
				p.start()
			}
		}
	})
	return func(ctx context.Context) error {
		if !m.paused() {
			<-done
			return start(ctx)
		}
		for _, p := range targets {
			start := p.deferredStart()
			c.drains.Go(func() { <-done; start() })
		}
		return nil
	}, nil
}

// applyPause pauses a machine, or the network and disk I/O of one server.
func (c *Cluster) applyPause(e plan.Event, m *machine, part string) (func(context.Context) error, error) {
	id := c.ruleID(e)
	processes := "*"
	if part == "" {
		c.faults.rules["pause "+m.ip] = e
		c.net.Pause(m.ip)
	} else {
		p := m.find(part)
		if p == nil {
			return nil, fmt.Errorf("target %q: there is no process %q on %s", e.Target, part, m.name)
		}
		processes = m.name + "/" + string(p.kind) + "#*"
		if port := c.port(m, part); port != 0 {
			c.net.SetRule(id, simnet.Rule{Kind: simnet.Partition, To: m.ip, Both: true, Port: port})
		}
	}
	if part == "" {
		processes = m.name + "/*"
	}
	disks := m.everyDisk()
	for _, d := range disks {
		d.SetRule(id, disk.Rule{Process: processes, Stall: true})
	}
	m.pauses.begun.Add(1)
	return func(context.Context) error {
		m.pauses.ended.Add(1)
		if part == "" {
			c.net.Resume(m.ip)
		}
		c.net.ClearRule(id)
		for _, d := range disks { // including replaced disks, on which a goroutine may still be blocked
			d.ClearRule(id)
		}
		return nil
	}, nil
}

// port returns the port on which a process of a machine listens, or 0.
func (c *Cluster) port(m *machine, part string) int {
	switch part {
	case "proxy":
		return proxyPort
	case "account", "container", "object":
		for i, n := range c.nodes {
			if n == m {
				p := c.layout.Nodes[i].Ports
				return map[string]int{"account": p.Account, "container": p.Container, "object": p.Object}[part]
			}
		}
	}
	return 0
}

func (c *Cluster) applyNet(e plan.Event, m *machine, part string) (func(context.Context) error, error) {
	rule := simnet.Rule{To: m.ip, Port: c.port(m, part), Both: true}
	if e.Way != plan.NoPeer {
		peer := c.machine(e.Peer)
		if peer == nil {
			return nil, fmt.Errorf("peer %q: the cluster has no such machine", e.Peer)
		}
		rule.From = peer.ip
		switch e.Way {
		case plan.In:
			rule.Both = false
		case plan.Out:
			rule.From, rule.To, rule.Both = m.ip, peer.ip, false
		}
	}
	args := catalog.ArgsOf(e)
	switch e.Kind {
	case "partition":
		rule.Kind = simnet.Partition
	case "net-latency":
		rule.Kind, rule.Latency, rule.Tail = simnet.Slow, args.Duration("delay"), args.Duration("jitter")
	case "net-bandwidth":
		rule.Kind, rule.Bandwidth = simnet.Throttle, args.Int("rate")
	case "net-refuse":
		rule.Kind, rule.Both = simnet.Refuse, rule.Both && e.Way == plan.Both
	case "net-blackhole":
		rule.Kind, rule.Both = simnet.Blackhole, rule.Both && e.Way == plan.Both
	case "net-reset":
		rule.Kind, rule.AfterBytes, rule.P = simnet.Reset, args.Int("after"), args.Float("p")
	}
	id := c.ruleID(e)
	c.net.SetRule(id, rule)
	return func(context.Context) error { c.net.ClearRule(id); return nil }, nil
}

// FiredByKind returns the fault hit counts by kind, for the final summary.
func (c *Cluster) FiredByKind(p plan.Plan) map[string]int {
	return plan.ByKind(p, c.Fired())
}
