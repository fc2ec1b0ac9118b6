package general

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"apus/faults/catalog"
	"apus/faults/plan"
	"apus/sim/reference"
	"apus/sim/scenario/credentials"
)

// planDriver applies the events of a fault plan to the cluster, and records each as an outage. The checks learn from the
// outages what they may expect of a request.
type planDriver struct {
	run *run

	background sync.WaitGroup
	mu         sync.Mutex
	err        error
}

// Fired implements plan.Driver.
func (d *planDriver) Fired() map[string]int { return d.run.cluster.Fired() }

// Apply implements plan.Driver.
func (d *planDriver) Apply(ctx context.Context, e plan.Event) (func(context.Context) error, error) {
	r := d.run
	kind, _ := catalog.Lookup(e.Kind)
	if kind.Severity.Damages == catalog.Unsynced || e.Kind == "kill" || e.Kind == "restart" {
		r.killPasses(e)
	}
	if kind.Severity.Damages >= catalog.Content {
		r.noteLostReplica()
	}
	p := r.periodOf(e)
	var reboot *period
	if cut, lasting, boots := splitBoot(e); boots {
		reboot, p = r.periodOf(cut), r.periodOf(lasting)
		r.outages.add(reboot)
	}
	r.disksMayFail = r.disksMayFail || p.mayLoseData()
	r.outages.add(p)
	r.countFault(e.Kind)
	r.note("fault begins: %v", e)
	undo, err := r.cluster.Apply(ctx, e)
	if undo == nil {
		return nil, err
	}
	if reboot != nil {
		d.background.Go(func() { d.closeWhenReady(ctx, reboot) })
	}
	end := func(ctx context.Context) error {
		err := undo(ctx)
		r.faulted = true
		r.note("fault ends: %v", e)
		if kind.Severity.Damages < catalog.Content { // otherwise its effect lasts until the repair
			d.background.Go(func() { d.closeWhenReady(ctx, p) })
		}
		return err
	}
	if e.Kind == "restart" && e.For == 0 { // it ends by itself, as soon as the servers have drained
		d.background.Go(func() { d.fail(end(ctx)) })
		return nil, err
	}
	return end, err
}

// splitBoot returns the two faults of which a boot-clock or a boot-disk consists: a power cut after which the machine
// starts at once, and a fault that lasts until the event ends.
func splitBoot(e plan.Event) (cut, lasting plan.Event, ok bool) {
	cut, lasting = e, e
	cut.Kind = "power-cut"
	cut.Target, _ = catalog.Split(e.Target)
	switch e.Kind {
	case "boot-clock":
		lasting.Kind = "clock-step"
	case "boot-disk":
		lasting.Kind = "disk-" + catalog.ArgsOf(e).Text("state")
	default:
		return e, e, false
	}
	return cut, lasting, true
}

// closeWhenReady ends the period of a fault once the servers are ready again. Later events do not wait for that.
func (d *planDriver) closeWhenReady(ctx context.Context, p *period) {
	err := d.run.cluster.AwaitReady(ctx, d.run.plan.length+time.Minute)
	d.run.outages.close(p)
	d.fail(err)
}

// fail records an error of the background work, if there is one.
func (d *planDriver) fail(err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.err = errors.Join(d.err, err)
}

// awaitRecovery follows the end of the plan, and waits until all servers are ready.
func (d *planDriver) awaitRecovery() error {
	d.background.Wait()
	return d.err
}

// periodOf returns the period of a fault that begins now.
func (r *run) periodOf(e plan.Event) *period {
	p := &period{outage: outage{Event: e, to: -1}}
	impaired := r.cluster.Topology().Impairments(plan.Plan{e})
	if len(impaired) == 0 { // a wrong clock, or a fault of an outside service
		p.interrupts = e.Target == credentials.KeystoneName // it sees the signatures of S3 clients too
		return p
	}
	victim := impaired[0]
	if victim.Node == e.Peer {
		p.Target, p.Peer = e.Peer, e.Target
	}
	switch {
	case victim.Zone > 0 && r.outages.impairedOtherThan(victim.Node):
		p.health = reference.Degraded
	case victim.Zone > 0:
		p.health = reference.Impaired
	default: // a proxy or a client, which may have lost touch with any number of nodes
		p.health, p.interrupts = reference.Degraded, true
	}
	return p
}

// impairedOtherThan reports whether another storage node has a fault, or has had one so recently that it may still be avoided.
func (o *outages) impairedOtherThan(node string) bool {
	return slices.ContainsFunc(o.since(o.run.world.Now()-2*suppressionTime+recoveryTime), func(p *period) bool {
		machine, _ := catalog.Split(p.Target)
		return p.health != reference.Healthy && strings.HasPrefix(machine, "node") && machine != node
	})
}

// refusesClients reports whether a proxy, counted from 0, is down.
func (o *outages) refusesClients(proxy int) bool {
	return slices.ContainsFunc(o.since(o.run.world.Now()), func(p *period) bool {
		machine, _ := catalog.Split(p.Target)
		return machine == fmt.Sprint("proxy", proxy+1) && p.hasPrefix("kill", "restart", "power-cut", "net-refuse")
	})
}

// runningPass is a pass of a daemon that has not ended yet.
type runningPass struct {
	node int
	kill func()
}

// killPasses kills the passes on a machine whose processes an event is about to end. The cluster does not know of them.
func (r *run) killPasses(e plan.Event) {
	machine, part := catalog.Split(e.Target)
	if part != "" && e.Kind != "boot-disk" {
		return
	}
	r.mu.Lock()
	passes := slices.Clone(r.passes)
	r.mu.Unlock()
	for _, pass := range passes {
		if r.cluster.Nodes()[pass.node].Name == machine {
			pass.kill()
			r.unfinishedAudits.Store(pass.node, true)
		}
	}
}

// trackPass records a pass until the returned function is called.
func (r *run) trackPass(pass *runningPass) (end func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.passes = append(r.passes, pass)
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.passes = slices.DeleteFunc(r.passes, func(p *runningPass) bool { return p == pass })
	}
}
