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
	"apus/sim/cluster"
	"apus/sim/message"
	"apus/sim/reference"
	"apus/sim/scenario/harness"
)

// phase holds everything that happens beside the clients' requests during some turns.
type phase struct {
	number   int
	first    bool   // the buckets are new
	victim   string // the node that may fail within the budget
	messages []message.Fault
	// agreeing is the number of turns in which only sub-requests between filters fail. The replicas then
	// agree, so each read shows what an error path has done.
	agreeing int
	// age passes before the first turn, and idle after the last one, while its outages go on.
	age, idle time.Duration
	outages   []outage
	absence   bool // the only outage lasts beyond the last turn
	// blackouts holds by turn when all nodes lose power. A negative time means before the turn.
	blackouts map[int]time.Duration
	cutMode   string
	sweeps    []sweep
	scripts   map[*bucket][][]round // by turn
}

// Turns of the sweeps that follow the last turn: before and after the outages end, and after the late turns.
const (
	duringOutages = turnsPerPhase + iota
	afterOutages
	beforeRepair
)

// lateTurns follow the end of the outages, and precede the repair.
const lateTurns = 2

const day = 24 * time.Hour

func (r *run) drawPhase(number int) *phase {
	rng := r.stream(faultsStream(number))
	p := &phase{
		number: number, first: number == 1, victim: pick(rng, r.cluster.Nodes()...).Name, messages: messageFaults(r.mode), blackouts: map[int]time.Duration{},
		idle: pick(rng, 0, 0, 15*time.Minute, 50*time.Hour, 5*day), cutMode: pick(rng, "drop", "drop", "random", "metadata"),
	}
	if r.readOrder != nil && rng.IntN(3) > 0 {
		p.victim = r.readOrder[0]
	}
	if number > 1 && rng.IntN(4) == 0 {
		p.age = 8 * day // more than reclaim_age
	}
	p.sweeps = r.drawSweeps(rng)
	switch {
	case number == phases && r.taskTurn() > 0:
	case number == phases && r.task.usesBudget():
		p.messages = slices.DeleteFunc(p.messages, func(f message.Fault) bool { return f.Replicas > 0 })
	case r.mode == calm && rng.IntN(2) == 0:
		p.messages = filterFaults()
	case r.mode == calm:
	default:
		p.agreeing = pick(rng, 0, 1, 2, 2)
		draw := map[string]func(*rand.Rand, *phase){ofNodes: r.drawOutages, absence: r.drawAbsence, blackouts: r.drawBlackouts, ofSpace: r.drawFullDisks}
		draw[r.drawOutageKind(rng, number)](rng, p)
	}
	return p
}

// The kinds of outages in a phase.
const (
	ofNodes   = "nodes"
	absence   = "absence"
	blackouts = "blackouts"
	ofSpace   = "space"
)

func (r *run) drawOutageKind(rng *rand.Rand, phase int) string {
	_, deletesAccount := r.task.(*accountDeletion)
	switch {
	case r.outageKind != "":
		return r.outageKind
	case rng.IntN(4) == 0:
		return blackouts
	case r.mode == beyond && (rng.IntN(6) == 0 || deletesAccount && phase == phases):
		return ofSpace
	case rng.IntN(6) == 0:
		return absence
	}
	return ofNodes
}

// drawAbsence keeps one node or its disk down until after the last turn, so that it misses every kind of change.
func (r *run) drawAbsence(rng *rand.Rand, p *phase) {
	e := plan.Event{Kind: "kill", Target: p.victim, For: time.Second} // the phase ends the fault, whatever its duration
	if rng.IntN(3) == 0 {
		e = r.drawEvent(rng, p.victim, "disk-unmount")
		for _, kind := range r.objectRepairers() { // they restore its copies on handoffs
			p.sweeps = append(p.sweeps, sweep{turn: duringOutages, kind: kind})
		}
	}
	p.outages, p.absence = []outage{{e, max(p.agreeing, rng.IntN(4)), afterOutages, reference.Impaired}}, true
	first := slices.IndexFunc(r.cluster.Nodes(), func(n cluster.Node) bool { return n.Name == p.victim })
	for _, kind := range []daemon.Kind{daemon.ContainerReplicator, daemon.AccountReplicator} {
		if rng.IntN(3) > 0 { // it spreads its old rows before it learns of newer ones
			p.sweeps = slices.Insert(p.sweeps, 0, sweep{turn: afterOutages, kind: kind, first: first})
		}
	}
}

// drawFullDisks lets all nodes run out of space.
func (r *run) drawFullDisks(rng *rand.Rand, p *phase) {
	kind, from := pick(rng, "disk-full", lowSpace, lowSpace), max(p.agreeing, 1+rng.IntN(turnsPerPhase/2))
	for _, n := range r.cluster.Nodes() {
		p.outages = append(p.outages, outage{plan.Event{Kind: kind, Target: n.Name + "/" + n.Devices[0]}, from, afterOutages, reference.Degraded})
	}
}

// drawBlackouts lets all nodes lose power in many turns. In one of the others, a disk may lose unsynced data or refuse writes to its log.
func (r *run) drawBlackouts(rng *rand.Rand, p *phase) {
	for turn := range turnsPerPhase + 1 {
		if rng.IntN(2) == 0 && turn >= p.agreeing {
			p.blackouts[turn] = pick(rng, -1, time.Duration(rng.IntN(4000))*time.Microsecond, time.Duration(rng.IntN(20_000))*time.Microsecond)
		}
	}
	if turn := rng.IntN(turnsPerPhase - 1); rng.IntN(2) == 0 {
		e := r.drawEvent(rng, p.victim, pick(rng, "disk-writeback", "disk-writeback", "disk-dropout"))
		p.outages, p.blackouts[turn+1] = []outage{{e, turn, turn + 1, reference.Impaired}}, -1
		delete(p.blackouts, turn)
	} else if turn >= p.agreeing { // the power fails just after writes that have taken an error path
		e := r.drawEvent(rng, p.victim, "disk-eio")
		e.Args = map[string]string{"op": pick(rng, "write", "write", "fsync"), "p": pick(rng, "0.5", "1"), "path": "/redo_log**"}
		p.outages, p.blackouts[turn+1] = []outage{{e, turn, turn + 2, reference.Impaired}}, time.Duration(20+rng.IntN(1500))*time.Millisecond
		delete(p.blackouts, turn)
	}
}

// drawOutages draws faults of one node at a time. Beyond the budget, a second node joins some of them.
func (r *run) drawOutages(rng *rand.Rand, p *phase) {
	for from := max(p.agreeing, rng.IntN(3)); from < turnsPerPhase; {
		to, victim := from+1+rng.IntN(4), pick(rng, p.victim, pick(rng, r.cluster.Nodes()...).Name)
		e := r.drawEvent(rng, victim, pick(rng,
			pick(rng, "kill", "kill", "power-cut", "net-refuse", "disk-unmount"), pick(rng, "power-cut", "power-cut", "disk-full", "disk-eio", "disk-dropout", "disk-writeback"),
			pick(rng, "net-blackhole", "net-latency", "net-reset", "pause", "restart", "disk-slow", "disk-readonly"),
		))
		if n := len(p.outages); n > 0 && p.outages[n-1].Args["path"] != "" && rng.IntN(4) > 0 { // it shows what was not durable
			victim, _ = catalog.Split(p.outages[n-1].Target)
			e = r.drawEvent(rng, victim, "power-cut")
		} else if rng.IntN(6) == 0 {
			e = r.drawEvent(rng, victim, "disk-eio")
			e.Args = map[string]string{"op": pick(rng, "fsync", "fsync", "write"), "p": "0.3", "path": pick(rng, "/objects**", "/objects**", "/redo_log**", "/redo_log**", "/containers**", "**hashes.*")}
			to = min(to, from+2)
		} else if rng.IntN(5) == 0 {
			e = drawShortage(rng, victim)
		}
		if to >= turnsPerPhase-1 {
			to = afterOutages
		}
		p.outages = append(p.outages, outage{e, from, to, reference.Impaired})
		if other := pick(rng, r.cluster.Nodes()...).Name; r.mode == beyond && other != victim && rng.IntN(3) > 0 {
			e := r.drawEvent(rng, other, pick(rng, "kill", "net-refuse", "partition"))
			p.outages = append(p.outages, outage{e, from + rng.IntN(min(to, turnsPerPhase)-from), to, reference.Degraded})
		}
		from = to + rng.IntN(3)
	}
}

// drawEvent draws a fault of a node, which begins before or shortly after the start of a turn.
func (r *run) drawEvent(rng *rand.Rand, node, kind string) plan.Event {
	for {
		e := nemesis.Event(rng, r.cluster.Topology(), kind)
		machine, process := catalog.Split(e.Target)
		if machine == node && !strings.Contains(process, "-") && (e.Peer == "" || strings.HasPrefix(e.Peer, "proxy")) {
			if kind, _ := catalog.Lookup(kind); kind.For == catalog.Must {
				e.For = time.Second // the phase ends the fault, whatever its duration
			}
			e.At = pick(rng, 0, time.Duration(rng.IntN(10_000))*time.Microsecond)
			return e
		}
	}
}

// part reports whether shrinking has left a part of the phase.
func (r *run) part(p *phase, format string, args ...any) bool {
	return r.world.Part(fmt.Sprintf("phase %d, ", p.number) + fmt.Sprintf(format, args...))
}

func (r *run) runPhase(ctx context.Context, p *phase) error {
	p.outages = slices.DeleteFunc(p.outages, func(o outage) bool { return !r.part(p, "turns %d to %d: %v", o.from, o.to-1, o.Event) })
	r.disksMayFail = r.disksMayFail || slices.ContainsFunc(p.outages, func(o outage) bool {
		return slices.Contains([]string{"disk-eio", "disk-writeback", "disk-dropout"}, o.Kind)
	})
	aged := p.age > 0 && r.part(p, "before the first turn: %v pass", p.age)
	if aged {
		if err := errors.Join(r.advance(ctx, p.age), r.checkHashes(ctx, true), r.converge(ctx)); err != nil {
			return err
		}
	}
	if err := r.addContract(ctx, fmt.Sprint("phase ", p.number)); err != nil {
		return err
	}
	for n := 0; n < turnsPerPhase && !r.failed(); n++ {
		if p.number == phases && n == r.taskTurn() {
			if err := r.task.begin(ctx, p); err != nil {
				return err
			}
		}
		if n == 0 {
			r.drawScripts(p, aged)
		}
		if err := r.runTurn(ctx, p, n); err != nil {
			return err
		}
	}
	return r.endPhase(ctx, p)
}

// drawScripts draws the scripts of a phase. A bucket about which the model can say no more is replaced.
func (r *run) drawScripts(p *phase, aged bool) {
	p.scripts = map[*bucket][][]round{}
	for i, b := range r.buckets {
		if b.unchecked {
			b = r.addBucket(fmt.Sprint("script ", i))
		}
		g := b.generator
		if !p.first && b.used { // failures have made the prediction wrong
			g.state, g.missed = b.checker.Prediction(), nil
		}
		g.rng = r.stream(scriptStream(i, p.number))
		p.scripts[b] = g.phaseScript(p, aged)
	}
}

// phaseScript draws the turns of a phase. Some scripts end early, because later writes would hide what
// the faults and the daemons have done.
func (g *generator) phaseScript(p *phase, aged bool) [][]round {
	var first []round
	if !p.first && p.absence && g.oneIn(3) { // only the absent node misses it, so no other replica reports again
		if first = g.tearDown(nil); first != nil {
			return append(make([][]round, turnsPerPhase-1), first)
		}
	}
	if !p.first && (g.oneIn(3) || g.has(bucketOperations) && g.oneIn(2)) {
		first = g.tearDown(p.messages)
	}
	if first != nil && !g.state.Exists && g.oneIn(2) {
		return append(make([][]round, turnsPerPhase-1-g.rng.IntN(2)), first)
	}
	if aged && first == nil {
		first = g.cleanUp(p.messages)
	}
	turns := turnsPerPhase + lateTurns
	if !g.racing && g.oneIn(3) {
		turns = turnsPerPhase
	}
	script := g.script(turns, p.agreeing, p.messages)
	script[0] = append(first, script[0]...)
	return script
}

// runTurn plays one turn of every bucket.
func (r *run) runTurn(ctx context.Context, p *phase, n int) error {
	if err := errors.Join(r.outages.end(ctx, func(o outage) bool { return o.to == n }), r.cutPower(ctx, p, n, true)); err != nil {
		return err
	}
	r.checkAcknowledged(ctx)
	var running sync.WaitGroup
	errs := make([]error, len(p.outages)+1)
	for i, o := range p.outages {
		if o.from == n {
			running.Go(func() {
				time.Sleep(o.At)
				errs[i] = r.outages.apply(ctx, o)
			})
		}
	}
	running.Go(func() { errs[len(p.outages)] = r.cutPower(ctx, p, n, false) })
	if _, cut := p.blackouts[n]; !cut && !slices.ContainsFunc(p.outages, func(o outage) bool { return o.from == n }) {
		running.Go(func() { r.runSweeps(ctx, p, n) })
		if p.number == phases {
			running.Go(func() { r.task.overlap(ctx, p, n) })
		}
	}
	r.play(ctx, p, n)
	running.Wait()
	r.checkIdleConnections()
	return errors.Join(errs...)
}

// play sends the clients' requests of one turn.
func (r *run) play(ctx context.Context, p *phase, turn int) {
	var running sync.WaitGroup
	running.Go(func() { r.sendBurst(ctx) })
	for _, b := range r.buckets {
		if script := p.scripts[b]; turn < len(script) {
			running.Go(func() {
				for _, rd := range script[turn] {
					b.playRetries(ctx, b.enabled(rd))
				}
			})
		}
	}
	running.Wait()
	r.noteChange()
}

// cutPower applies the blackout before or during a turn, if there is one.
func (r *run) cutPower(ctx context.Context, p *phase, turn int, before bool) error {
	at, ok := p.blackouts[turn]
	if !ok || before != (at < 0 || turn == turnsPerPhase) || !r.part(p, "turn %d: all nodes lose power", turn) {
		return nil
	}
	if before {
		return r.idleBlackout(ctx, p.cutMode)
	}
	time.Sleep(at)
	return r.blackout(ctx, p.cutMode)
}

// endPhase lets daemons work on what the turns have left, at first while the outages go on. Then
// the cluster must converge, and clients read every bucket.
func (r *run) endPhase(ctx context.Context, p *phase) error {
	r.noteChange()
	steps := []func() error{
		func() error { return r.cutPower(ctx, p, turnsPerPhase, true) },
		func() error { r.checkAcknowledged(ctx); return nil },
		func() error {
			if p.idle == 0 || !r.part(p, "after the last turn: %v pass", p.idle) {
				return nil
			}
			return r.advance(ctx, p.idle)
		},
		func() error { r.runSweeps(ctx, p, duringOutages); return r.probeHealth(ctx) },
		func() error { return r.outages.end(ctx, func(outage) bool { return true }) },
		func() error {
			time.Sleep(2 * suppressionTime)
			r.checkAcknowledged(ctx)
			return r.checkHashes(ctx, false)
		},
		func() error { r.startServices(ctx, p); return nil },
		func() error { r.play(ctx, p, turnsPerPhase); r.runSweeps(ctx, p, afterOutages); return nil },
		func() error {
			defer r.beginServiceNoise(r.services.lateNoise)()
			r.play(ctx, p, turnsPerPhase+1)
			return nil
		},
		func() error { r.runSweeps(ctx, p, beforeRepair); return nil },
		func() error { return r.checkSinglePass(ctx, p) },
		func() error { return r.onLastPhase(ctx, p, r.task.finish) },
		func() error { defer r.stopServices(); return r.repair(ctx, true) },
		func() error { return r.awaitHealth(ctx) },
		func() error { return r.onLastPhase(ctx, p, r.task.verify) },
		func() error { return r.checkNewAccounts(ctx) },
		func() error { r.phasesEnded++; r.auditDarkData(ctx, p); r.readBack(ctx); return nil },
	}
	defer r.stopServices()
	for _, step := range steps {
		if r.failed() {
			return r.outages.end(ctx, func(outage) bool { return true })
		}
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

func (r *run) onLastPhase(ctx context.Context, p *phase, do func(context.Context) error) error {
	if p.number < phases {
		return nil
	}
	return do(ctx)
}

// advance lets time pass in which nothing runs. Tokens expire meanwhile.
func (r *run) advance(ctx context.Context, by time.Duration) error {
	r.cluster.AdvanceClocks(by)
	if r.skipped += by; r.skipped >= harness.HealReclaimAge {
		r.replicas.suspend()() // tombstones may be reclaimed
	}
	r.note("%v pass", by)
	return r.endpoint.LogIn(ctx)
}
