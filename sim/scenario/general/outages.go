package general

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"apus/faults/catalog"
	"apus/faults/plan"
	"apus/impl/event"
	"apus/sim/cluster"
	"apus/sim/disk"
	"apus/sim/reference"
	"apus/sim/scenario/harness"
)

// outage is a fault that begins in the turn from, and ends before the turn to.
type outage struct {
	plan.Event // At is the time from the start of the turn
	from, to   int
	health     reference.Health
}

// stops reports whether no daemon runs on a node during the outage. A sweep gives its daemons a wrong clock by itself.
func (o outage) stops(node string) bool {
	machine, _ := catalog.Split(o.Target)
	return machine == node && slices.Contains([]string{"kill", "restart", "power-cut", "pause", "disk-stall", "clock-skew", "clock-step"}, o.Kind)
}

// blackout cuts the power of all storage nodes, and starts them again at once.
func (r *run) blackout(ctx context.Context, mode string) error {
	cut := &period{health: reference.Degraded, interrupts: true, outage: outage{Event: plan.Event{Kind: "power-cut"}, to: -1}}
	r.outages.add(cut)
	for _, b := range r.buckets {
		b.disturbed = true
	}
	r.faulted = true
	r.countFault("blackout")
	r.note("all nodes lose power, and start again")
	var starts []func(context.Context) error
	for _, n := range r.cluster.Nodes() {
		start, err := r.cluster.Apply(ctx, plan.Event{Kind: "power-cut", Target: n.Name, Args: map[string]string{"mode": mode}})
		if err != nil {
			return err
		}
		starts = append(starts, start)
	}
	var err error
	for _, start := range starts {
		err = errors.Join(err, start(ctx))
	}
	err = errors.Join(err, r.cluster.AwaitReady(ctx, time.Minute))
	if cut.to = r.world.Now(); err == nil { // before a client has the file quarantined
		err = r.checkTorn(ctx)
	}
	time.Sleep(2 * suppressionTime)
	return err
}

// idleBlackout is a blackout while no request is in progress. Every update in async_pending has then been
// acknowledged, and must survive.
func (r *run) idleBlackout(ctx context.Context, mode string) error {
	before, _ := harness.AsyncPendings(r.cluster) // a device that has failed holds none
	if err := r.blackout(ctx, mode); err != nil {
		return err
	}
	after, err := harness.AsyncPendings(r.cluster)
	if err != nil && r.outages.mayHaveLostData() {
		return nil
	}
	r.report.Checks++
	for line := range strings.Lines(before) {
		if node, _, _ := strings.Cut(line, " "); !strings.Contains(after, line) && !r.outages.mayHaveLostDataOn(node) {
			r.violate("copies/lost", "", "a power cut has removed the queued container update %s", strings.TrimSpace(line))
			break
		}
	}
	return err
}

// killProxy kills a proxy, and starts it again at once.
func (r *run) killProxy(ctx context.Context, machine string) {
	const bootTime = 2 * time.Second // including the keys from a key server
	r.checkAbandonedConnections()
	r.outages.add(&period{to: r.world.Now() + bootTime, interrupts: true})
	start, err := r.cluster.Apply(ctx, plan.Event{Kind: "kill", Target: machine})
	if err == nil {
		err = start(ctx)
	}
	if err != nil {
		r.violate("error", machine, "restarting %s: %v", machine, err)
	}
}

// suppressionTime is how long daemons may avoid a node that has had too many errors, and a second more.
const suppressionTime = 6 * time.Second

// recoveryTime is how long a proxy may avoid a node that is back.
const recoveryTime = 2 * time.Second

// noteErrorLimit records that a proxy avoids a node, which may miss writes until its next probe.
func (r *run) noteErrorLimit(e event.ErrorLimit) {
	health := reference.Degraded
	for _, n := range r.cluster.Nodes() {
		if strings.HasPrefix(e.Node, n.IP+":") && n.Name == r.outages.victim() && r.mode == budget {
			health = reference.Impaired
		}
	}
	r.outages.add(&period{to: r.world.Now() + recoveryTime, health: health, limited: e.Forced, avoided: true})
}

// outages records when the machines were affected.
type outages struct {
	run *run

	mu      sync.Mutex
	periods []*period
}

// period is a time in which a fault lasted.
type period struct {
	outage
	begun      time.Duration
	to         time.Duration // 0 while it lasts
	health     reference.Health
	interrupts bool // any request may get no response
	limited    bool // a proxy skips a node that is full or unmounted
	avoided    bool // the period is only that in which a proxy avoids a node
	planned    bool // a managed cluster has promised to tolerate it
	undo       func(context.Context) error
}

func (o *outages) add(p *period) {
	o.mu.Lock()
	defer o.mu.Unlock()
	p.begun, o.periods = o.run.world.Now(), append(o.periods, p)
}

// close ends a period that has nothing to undo.
func (o *outages) close(p *period) {
	o.mu.Lock()
	defer o.mu.Unlock()
	p.to = o.run.world.Now() + recoveryTime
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

// deliverResponses reports whether every response of a storage server has reached its proxy since a time.
func (o *outages) deliverResponses(since time.Duration) bool {
	return !slices.ContainsFunc(o.since(since), func(p *period) bool {
		return p.interrupts || !slices.Contains([]string{"", "disk-unmount", "disk-full", "disk-wipe", lowSpace}, p.Kind)
	})
}

func (o *outages) apply(ctx context.Context, out outage) error {
	undo, err := o.begin(ctx, out.Event)
	o.add(&period{outage: out, health: out.health, undo: undo})
	o.run.countFault(out.Kind)
	o.run.note("fault begins: %v", out.Event)
	return err
}

// end ends the selected outages, and waits until the proxies use their nodes again.
func (o *outages) end(ctx context.Context, selected func(outage) bool) error {
	ended, err := o.undo(ctx, selected)
	if ended {
		time.Sleep(2 * suppressionTime)
	}
	return err
}

// undo ends the selected outages, and reports whether there were any. It waits only until the servers are ready.
func (o *outages) undo(ctx context.Context, selected func(outage) bool) (ended bool, err error) {
	ending := slices.DeleteFunc(o.since(o.run.world.Now()), func(p *period) bool { return p.to != 0 || !selected(p.outage) })
	if len(ending) == 0 {
		return false, nil
	}
	for _, p := range ending {
		if p.undo != nil {
			err = errors.Join(err, p.undo(ctx))
		}
		if o.run.faulted = o.run.faulted || p.Kind == "power-cut" || p.Kind == "kill" || strings.Contains(p.Target, "/"); p.Kind != "" {
			o.run.note("fault ends: %v", p.Event)
		}
	}
	err = errors.Join(err, o.run.cluster.AwaitReady(ctx, time.Minute))
	for _, p := range ending {
		p.to = o.run.world.Now() + recoveryTime
	}
	return true, err
}

// stopped reports whether no daemon can run on a node now.
func (o *outages) stopped(node string) bool {
	return slices.ContainsFunc(o.since(o.run.world.Now()), func(p *period) bool { return p.to == 0 && p.stops(node) })
}

// affects reports whether a node has a fault now.
func (o *outages) affects(node string) bool {
	return slices.ContainsFunc(o.since(o.run.world.Now()), func(p *period) bool {
		machine, _ := catalog.Split(p.Target)
		return p.to == 0 && machine == node
	})
}

// unmounted reports whether the disk of a node is unmounted now.
func (o *outages) unmounted(node string) bool {
	return slices.ContainsFunc(o.since(o.run.world.Now()), func(p *period) bool {
		return p.to == 0 && p.Kind == "disk-unmount" && strings.HasPrefix(p.Target, node+"/")
	})
}

// hasHad reports whether there has been a fault whose kind begins with one of the prefixes.
func (o *outages) hasHad(prefixes ...string) bool {
	return slices.ContainsFunc(o.since(0), func(p *period) bool { return p.hasPrefix(prefixes...) })
}

// hasPrefix reports whether the kind of the fault begins with one of the prefixes.
func (p *period) hasPrefix(prefixes ...string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(p.Kind, prefix) })
}

// mayHaveLostData reports whether there has been a fault that can remove or damage what a disk has stored.
func (o *outages) mayHaveLostData() bool {
	return slices.ContainsFunc(o.since(0), (*period).mayLoseData)
}

// mayHaveLostDataOn is like mayHaveLostData for one node. A fault without a target counts for all nodes.
func (o *outages) mayHaveLostDataOn(node string) bool {
	return slices.ContainsFunc(o.since(0), func(p *period) bool {
		machine, _ := catalog.Split(p.Target)
		return p.mayLoseData() && (machine == node || machine == "")
	})
}

func (p *period) mayLoseData() bool {
	return p.hasPrefix("disk-eio", "disk-rot", "disk-lost-write", "disk-misdirect", "disk-writeback", "disk-dropout", "disk-wipe", "database-")
}

// failsReads reports whether a disk returns errors, for which a daemon quarantines a file.
func (o *outages) failsReads() bool {
	return slices.ContainsFunc(o.since(o.run.world.Now()), func(p *period) bool { return p.to == 0 && p.Kind == "disk-eio" && p.Args["path"] == "" })
}

// victim returns the node that has last had a fault within the budget, or "".
func (o *outages) victim() (node string) {
	for _, p := range o.since(0) {
		if p.Target != "" && p.health == reference.Impaired {
			node, _ = catalog.Split(p.Target)
		}
	}
	return node
}

// only reports whether there has been a fault of one kind since a time, and none of another kind.
func (o *outages) only(kind string, since time.Duration) bool {
	periods := slices.DeleteFunc(o.since(since), func(p *period) bool { return p.limited })
	return len(periods) > 0 && !slices.ContainsFunc(periods, func(p *period) bool { return p.Kind != kind })
}

// lowSpace is the kind of outage in which a disk has less free space than the reserve.
const (
	lowSpace = "disk-reserve"
	reserve  = 1 << 30
)

// shortage is the kind of outage in which the processes of a node run out of file descriptors or memory. Unlike
// an I/O error, that excuses no loss, no quarantine and no response that ignores a stored file.
const shortage = "resource-shortage"

func drawShortage(rng *rand.Rand, node string) plan.Event {
	path := pick(rng, "**.meta", "**.data", "**.ts", "**.db*", "/objects**", "/objects**", "/async_pending**", "**")
	return plan.Event{Kind: shortage, Target: node + "/d1", Args: map[string]string{"files": path, "p": pick(rng, "0.1", "0.3", "1")}}
}

func shortageRule(e plan.Event) disk.Rule {
	probability, _ := strconv.ParseFloat(e.Args["p"], 64) // drawShortage has set it
	return disk.Rule{
		Ops: disk.OpOpen | disk.OpReadDir | disk.OpStat | disk.OpGetXattr | disk.OpRename, Path: e.Args["files"], Prob: probability,
		Err: syscall.ENOMEM, Process: "*/*", // which spares the checks
	}
}

func (o *outages) begin(ctx context.Context, e plan.Event) (undo func(context.Context) error, err error) {
	if e.Kind != lowSpace && e.Kind != shortage {
		return o.run.cluster.Apply(ctx, e)
	}
	name, device := catalog.Split(e.Target)
	d := o.run.cluster.Device(slices.IndexFunc(o.run.cluster.Nodes(), func(n cluster.Node) bool { return n.Name == name }), device)
	if e.Kind == shortage {
		d.SetRule(shortage, shortageRule(e))
		return func(context.Context) error { d.ClearRule(shortage); return nil }, nil
	}
	d.SetSize(reserve)
	return func(context.Context) error { d.SetSize(0); return nil }, nil
}

func breaksConnections(p *period) bool { return p.hasPrefix("power-cut", "net-", "partition") }
