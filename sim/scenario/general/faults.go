package general

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"apus/faults/catalog"
	"apus/faults/nemesis"
	"apus/faults/plan"
	"apus/impl/daemon"
	"apus/impl/event"
	"apus/sim/message"
	"apus/sim/reference"
)

// messageFaults returns the faults of sub-requests in a mode, without their index.
func messageFaults(mode string) (faults []message.Fault) {
	if mode == calm {
		return nil
	}
	for _, e := range []message.Effect{message.Fail, message.FailAll, message.FailAfter, message.Hold, message.Kill} {
		faults = append(faults, message.Fault{Effect: e})
	}
	for _, e := range []message.Effect{message.Fail, message.FailAfter, message.Lose, message.Truncate} {
		faults = append(faults, message.Fault{Effect: e, Replicas: 1})
		if mode == beyond {
			faults = append(faults, message.Fault{Effect: e, Replicas: 2}, message.Fault{Effect: e, Replicas: message.All})
		}
	}
	return faults
}

// phase holds the faults of machines and the passes of daemons during some turns.
type phase struct {
	number int
	victim string // the node that may fail within the budget
	// damage is permanent, and happens first. Sub-requests to the other replicas then do not fail.
	damage  *plan.Event
	outages []outage
	passes  []pass
}

// outage is a fault that begins in the turn from, and ends before the turn to.
type outage struct {
	plan.Event // At is the time from the start of the turn
	from, to   int
	health     reference.Health
}

// pass is a pass of a daemon that overlaps a turn.
type pass struct {
	turn, node int
	kind       daemon.Kind
}

func (r *run) drawPhase(number int) *phase {
	rng, nodes := r.world.Stream(fmt.Sprint("phase ", number)), r.cluster.Nodes()
	p := &phase{number: number, victim: pick(rng, nodes...).Name}
	for range rng.IntN(5) {
		p.passes = append(p.passes, pass{rng.IntN(turnsPerPhase), rng.IntN(len(nodes)), pick(rng, r.daemons()...)})
	}
	switch {
	case r.mode == calm:
		return p
	case r.mode == budget && number > 1 && rng.IntN(3) == 0:
		e := r.drawEvent(rng, p.victim, "disk-wipe")
		p.damage = &e
		return p
	}
	for from := rng.IntN(4); from < turnsPerPhase; {
		to := from + 1 + rng.IntN(4)
		e := r.drawEvent(rng, p.victim, "kill", "kill", "kill", "power-cut", "power-cut", "net-refuse", "net-blackhole", "disk-eio", "disk-full", "disk-unmount")
		p.outages = append(p.outages, outage{e, from, to, reference.Impaired})
		if other := pick(rng, nodes...).Name; r.mode == beyond && other != p.victim && rng.IntN(3) > 0 {
			p.outages = append(p.outages, outage{r.drawEvent(rng, other, "kill", "net-refuse", "partition"), from + rng.IntN(to-from), to, reference.Degraded})
		}
		from = to + 1 + rng.IntN(6)
	}
	return p
}

// drawEvent draws a fault of a node, which begins before or shortly after the start of a turn.
func (r *run) drawEvent(rng *rand.Rand, node string, kinds ...string) plan.Event {
	for kind := pick(rng, kinds...); ; {
		e := nemesis.Event(rng, r.cluster.Topology(), kind)
		machine, process := catalog.Split(e.Target)
		if machine == node && !strings.Contains(process, "-") && (e.Peer == "" || strings.HasPrefix(e.Peer, "proxy")) {
			e.At = pick(rng, 0, time.Duration(rng.IntN(10_000))*time.Microsecond)
			return e
		}
	}
}

func (r *run) runPhase(ctx context.Context, p *phase) error {
	faults := messageFaults(r.mode)
	r.outages.victim = p.victim
	if p.damage != nil {
		faults = slices.DeleteFunc(faults, func(f message.Fault) bool { return f.Replicas > 0 })
		if r.world.Part(fmt.Sprintf("phase %d: %v", p.number, p.damage)) {
			if err := r.damage(ctx, *p.damage); err != nil {
				return err
			}
		}
	}
	p.outages = slices.DeleteFunc(p.outages, func(o outage) bool {
		return !r.world.Part(fmt.Sprintf("phase %d, turns %d to %d: %v", p.number, o.from, o.to-1, o.Event))
	})
	p.passes = slices.DeleteFunc(p.passes, func(d pass) bool {
		return !r.world.Part(fmt.Sprintf("phase %d, turn %d: a pass of the %s on node%d", p.number, d.turn, d.kind, d.node+1))
	})
	var scripts [][][]round // by bucket and turn
	for _, b := range r.buckets {
		scripts = append(scripts, b.generator.script(turnsPerPhase, faults))
	}
	for n := range turnsPerPhase {
		if err := r.runTurn(ctx, p, n, scripts); err != nil {
			return err
		}
	}
	if err := r.outages.end(ctx, func(outage) bool { return true }); err != nil {
		return err
	}
	return r.endPhase(ctx)
}

// runTurn plays one turn of every bucket.
func (r *run) runTurn(ctx context.Context, p *phase, n int, scripts [][][]round) error {
	if err := r.outages.end(ctx, func(o outage) bool { return o.to == n }); err != nil {
		return err
	}
	var running sync.WaitGroup
	errs := make([]error, len(p.outages))
	for i, o := range p.outages {
		if o.from == n {
			running.Go(func() {
				time.Sleep(o.At)
				errs[i] = r.outages.apply(ctx, o)
			})
		}
	}
	for _, d := range p.passes {
		if d.turn == n && !slices.ContainsFunc(p.outages, func(o outage) bool { return o.from <= n && n < o.to && o.stops(d.node) }) {
			running.Go(func() { r.pass(ctx, d.node, d.kind, nil) })
		}
	}
	for i, b := range r.buckets {
		running.Go(func() {
			for _, rd := range scripts[i][n] {
				b.play(ctx, b.enabled(rd))
			}
		})
	}
	running.Wait()
	r.checkIdleConnections()
	return errors.Join(errs...)
}

func (o outage) stops(node int) bool {
	machine, _ := catalog.Split(o.Target)
	return machine == fmt.Sprint("node", node+1) && (o.Kind == "kill" || o.Kind == "power-cut")
}

// damage destroys data on one node. The cluster is impaired until it has converged.
func (r *run) damage(ctx context.Context, e plan.Event) error {
	for _, b := range r.buckets {
		if b.checker != nil {
			b.checker.Emptied()
		}
	}
	return r.outages.apply(ctx, outage{Event: e, to: -1, health: reference.Impaired})
}

// killProxy kills a proxy, and starts it again at once.
func (r *run) killProxy(ctx context.Context, machine string) {
	const bootTime = 2 * time.Second // including the keys from a key server
	r.outages.add(&period{to: r.world.Now() + bootTime, interrupts: true})
	start, err := r.cluster.Apply(ctx, plan.Event{Kind: "kill", Target: machine})
	if err == nil {
		err = start(ctx)
	}
	if err != nil {
		r.violate("error", machine, "restarting %s: %v", machine, err)
	}
}

// suppressionTime is how long proxies skip a node that has had too many errors, and a second more.
const suppressionTime = 6 * time.Second

// noteErrorLimit records that a proxy skips a node.
func (r *run) noteErrorLimit(e event.ErrorLimit) {
	health := reference.Degraded
	for _, n := range r.cluster.Nodes() {
		if strings.HasPrefix(e.Node, n.IP+":") && n.Name == r.outages.victim && r.mode == budget {
			health = reference.Impaired
		}
	}
	r.outages.add(&period{to: r.world.Now() + suppressionTime, health: health})
}

// outages records when the machines were affected.
type outages struct {
	run    *run
	victim string

	mu      sync.Mutex
	periods []*period
}

// period is a time in which a fault lasted.
type period struct {
	outage
	to         time.Duration // 0 while it lasts
	health     reference.Health
	interrupts bool // any request may get no response
	undo       func(context.Context) error
}

func (o *outages) add(p *period) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.periods = append(o.periods, p)
}

func (o *outages) since(t time.Duration) []*period {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(o.periods), func(p *period) bool { return p.to != 0 && p.to < t })
}

// health returns the worst health since a time.
func (o *outages) health(since time.Duration) (worst reference.Health) {
	for _, p := range o.since(since) {
		worst = max(worst, p.health)
	}
	return worst
}

func (o *outages) interrupted(since time.Duration) bool {
	return slices.ContainsFunc(o.since(since), func(p *period) bool { return p.interrupts })
}

func (o *outages) apply(ctx context.Context, out outage) error {
	undo, err := o.run.cluster.Apply(ctx, out.Event)
	o.add(&period{outage: out, health: out.health, undo: undo})
	o.run.countFault(out.Kind)
	for _, b := range o.run.buckets {
		b.note("fault begins: %v", out.Event)
	}
	return err
}

// end ends the selected outages, and waits until the proxies use their nodes again.
func (o *outages) end(ctx context.Context, selected func(outage) bool) error {
	ending := slices.DeleteFunc(o.since(o.run.world.Now()), func(p *period) bool { return p.to != 0 || !selected(p.outage) })
	if len(ending) == 0 {
		return nil
	}
	var err error
	for _, p := range ending {
		if p.undo != nil {
			err = errors.Join(err, p.undo(ctx))
		}
		for _, b := range o.run.buckets {
			b.note("fault ends: %v", p.Event)
		}
	}
	err = errors.Join(err, o.run.cluster.AwaitReady(ctx, time.Minute))
	for _, p := range ending {
		p.to = o.run.world.Now()
	}
	time.Sleep(2 * suppressionTime)
	return err
}
