package general

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	faultbudget "apus/faults/budget"
	"apus/faults/catalog"
	"apus/faults/nemesis"
	"apus/faults/plan"
	"apus/impl/daemon"
	"apus/sim/engine"
	"apus/sim/message"
)

// Options that make the first phase of a long run follow a fault plan.
const (
	PlanOption    = "plan"    // the text of a fault plan
	ProfileOption = "profile" // the profile of package nemesis from which a plan is drawn, unless one is given
)

// PlanArtifact is the artifact that holds the fault plan of a run.
const PlanArtifact = "plan.txt"

const (
	// planLength is how long the clients work, unless the flag --for or a longer plan says otherwise.
	planLength = 40 * time.Second
	// maxPlanLength limits that time. All requests are drawn in advance, and kept in memory.
	maxPlanLength = time.Hour
	// episodeInterval is the time between the starts of two episodes of a bucket.
	episodeInterval = planLength / turnsPerPhase
)

// calmProfile is the profile without faults.
const calmProfile = "calm"

// faultPlan holds the faults of a planned phase, each of which begins and ends at a fixed time.
type faultPlan struct {
	events  plan.Plan
	profile *nemesis.Profile // nil if the user has given the events
	length  time.Duration
}

// readPlanOptions sets r.plan and the mode, if the run has a fault plan.
func (r *run) readPlanOptions() error {
	options := r.world.Options
	text, hasPlan := options[PlanOption]
	name, hasProfile := options[ProfileOption]
	if !hasPlan && !hasProfile {
		return nil
	}
	for _, other := range []string{ModeOption, OutagesOption} {
		if _, given := options[other]; given {
			return fmt.Errorf("the option %s does not apply to a run with a fault plan or a profile, which decides about the faults; remove it", other)
		}
	}
	if r.small {
		return fmt.Errorf("small cases take no fault plan and no profile; set the option %s to short or full", LengthOption)
	}
	r.plan, r.mode = &faultPlan{length: cmp.Or(r.world.For, planLength)}, budget
	if hasPlan {
		events, err := plan.Parse(text)
		if err != nil {
			return err
		}
		if err := events.Validate(catalog.Vocabulary{}); err != nil {
			return err
		}
		if devices := destroyedDevices(events); len(devices) > 1 {
			return fmt.Errorf("the fault plan destroys data on %s, which can lose acknowledged writes; damage only one disk", strings.Join(devices, " and "))
		}
		r.plan.events, r.plan.length = events, max(r.plan.length, events.End())
	} else {
		profile, err := nemesis.ByName(name)
		if err != nil {
			return err
		}
		if r.plan.profile = &profile; name == calmProfile {
			r.mode = calm
		}
	}
	if r.plan.length > maxPlanLength {
		return fmt.Errorf("the faults and requests would last %v, but the limit is %v; shorten --for or the plan, and run more seeds instead", r.plan.length, maxPlanLength)
	}
	return nil
}

// destroyedDevices returns the devices on which some events destroy data.
func destroyedDevices(events plan.Plan) (devices []string) {
	for _, e := range events {
		if kind, _ := catalog.Lookup(e.Kind); kind.Severity.Damages == catalog.Content && !slices.Contains(devices, e.Target) {
			devices = append(devices, e.Target)
		}
	}
	return devices
}

// destroysData reports whether the plan wipes or corrupts a disk. p may be nil.
func (p *faultPlan) destroysData() bool { return p != nil && destroyedDevices(p.events) != nil }

// losesDataSilently reports whether a server may have lost data without being able to notice.
func (p *faultPlan) losesDataSilently() bool {
	return slices.ContainsFunc(p.events, func(e plan.Event) bool {
		return e.Kind == "database-rot" || e.Kind == "disk-lost-write" || e.Kind == "disk-misdirect"
	})
}

// suitedConsistency returns the consistency that promises something under the plan, or drawn if any does.
func (p *faultPlan) suitedConsistency(drawn string) string {
	switch {
	case p.losesDataSilently():
		return eventual
	case p.movesProxyClocks() && drawn != skewed:
		return strong
	}
	return drawn
}

// checkPlan returns an error if the operator's task or the consistency does not go with the fault plan.
func (r *run) checkPlan(task string) error {
	switch {
	case r.plan == nil:
	case r.short && r.task.usesBudget():
		return fmt.Errorf("the operator's task %s costs a replica, so it cannot overlap a fault plan; use the scenario heal, in which it follows the plan", task)
	case r.plan.losesDataSilently() && r.consistency != eventual:
		return fmt.Errorf("the fault plan loses data silently, after which a strong policy promises nothing until the auditors have run; remove the option %s", ConsistencyOption)
	}
	return nil
}

// movesProxyClocks reports whether the plan is meant to give a proxy a wrong clock.
func (p *faultPlan) movesProxyClocks() bool {
	if p.profile != nil {
		return p.profile.Name == "clocks"
	}
	return slices.ContainsFunc(p.events, func(e plan.Event) bool {
		kind, _ := catalog.Lookup(e.Kind)
		return kind.MovesClock() && strings.HasPrefix(e.Target, "proxy")
	})
}

// settlePlan draws the events unless they are given, and adapts the run to them. It precedes the first bucket.
func (r *run) settlePlan() error {
	p, topology := r.plan, r.cluster.Topology()
	rules := faultbudget.Rules{Settle: 2 * suppressionTime}
	if r.onlyStrong() { // an eventually consistent policy orders writes by the proxies' clocks
		rules.MaxSkew = skew
	}
	if p.profile != nil {
		p.events = p.profile.Draw(r.stream(planStream), topology, rules, p.length)
	}
	r.report.Artifacts[PlanArtifact] = []byte(p.events.String())
	for _, e := range p.events {
		if err := topology.CheckTargets(e); err != nil {
			return engine.Usage(fmt.Errorf("the fault plan has %q, but in seed %d %w; %s", e, r.world.Seed, err,
				`"go doc ./sim/scenario/general" lists the options that add machines`))
		}
	}
	if len(faultbudget.Check(p.events, topology, rules)) > 0 {
		r.mode = beyond
	}
	if clockError := topology.Skew(p.events); clockError > rules.MaxSkew {
		r.clocksTooWrong = true
	} else {
		r.model.Skew += clockError
	}
	return nil
}

// runPlannedPhase is like runPhase, for the first phase of a run that has a fault plan. The buckets, the daemons and the
// faults do not wait for each other.
func (r *run) runPlannedPhase(ctx context.Context, number int) error {
	rng := r.stream(faultsStream(number))
	p := &phase{number: number, first: true, victim: pick(rng, r.cluster.Nodes()...).Name}
	if r.mode != calm { // only in the late turns: a client that has disconnected waits for minutes, and would miss the plan
		p.messages = []message.Fault{{Effect: message.Disconnect}}
	}
	var sweeps []sweep
	for turn := range int(r.plan.length / episodeInterval) {
		kind := pick(rng, append(r.daemons(), daemon.ObjectAuditor)...)
		sweeps = append(sweeps, sweep{turn: turn, kind: kind, first: rng.IntN(len(r.cluster.Nodes())), atOnce: rng.IntN(2) == 0})
	}
	if err := r.addContract(ctx, fmt.Sprint("phase ", number)); err != nil {
		return err
	}
	if number == phases {
		if err := r.task.begin(ctx, p); err != nil {
			return err
		}
	}
	clients := r.preparePlannedClients(ctx, p)
	events := slices.DeleteFunc(slices.Clone(r.plan.events), func(e plan.Event) bool { return !r.world.Part("fault: " + e.String()) })

	start := time.Now()
	r.note("the fault plan starts")
	var running sync.WaitGroup
	for _, c := range clients {
		running.Go(func() { c.play(ctx, start) })
	}
	running.Go(func() {
		for _, s := range sweeps {
			time.Sleep(time.Until(start.Add(time.Duration(s.turn) * episodeInterval)))
			if !r.failed() && r.part(p, "after %v: %v", time.Duration(s.turn)*episodeInterval, s) {
				r.note("%v", s)
				r.sweep(ctx, s)
			}
		}
	})
	running.Go(func() {
		for turn := 0; turn < turnsPerPhase && number == phases && !r.failed(); turn++ {
			time.Sleep(time.Until(start.Add(r.plan.length / turnsPerPhase * time.Duration(turn))))
			r.task.overlap(ctx, p, turn)
		}
	})
	running.Go(func() {
		for at := time.Duration(0); at < min(r.plan.length, planLength); at += episodeInterval {
			time.Sleep(time.Until(start.Add(at)))
			r.sendBurst(ctx)
		}
	})
	faults := &planDriver{run: r}
	err := plan.Run(ctx, events, faults, nil)
	running.Wait()
	if err = errors.Join(err, faults.awaitRecovery()); err != nil {
		return err
	}
	for _, e := range plan.Unfired(events, r.cluster.Fired()) {
		r.world.Mark("promised and not fired: " + e.Kind)
	}
	time.Sleep(2 * suppressionTime)
	r.checkIdleConnections()
	return r.endPhase(ctx, p)
}

// plannedClient plays the script of one bucket during a fault plan.
type plannedClient struct {
	*bucket
	begins time.Duration
	turns  [][]round
}

// preparePlannedClients creates the buckets of a planned phase, and draws their scripts. A long plan gets new buckets after
// each planLength, because failed writes leave ever more states in which a bucket can be.
func (r *run) preparePlannedClients(ctx context.Context, p *phase) (clients []plannedClient) {
	p.scripts = map[*bucket][][]round{}
	atOnce := len(r.buckets)
	for begins := time.Duration(0); begins < r.plan.length; begins += planLength {
		turns := max(1, int(min(planLength, r.plan.length-begins)/episodeInterval))
		for range atOnce {
			i := len(clients)
			if i == len(r.buckets) {
				r.addBucket(fmt.Sprint("script ", i))
			}
			b := r.buckets[i]
			g := b.generator
			g.rng, g.lossy = r.stream(scriptStream(i, p.number)), false
			for _, rd := range g.drainQueue() { // if a fault prevented the creation, all later requests would get 404
				b.play(ctx, b.enabled(rd))
			}
			clients = append(clients, plannedClient{b, begins, g.script(turns, 0, nil)})
			p.scripts[b] = append(make([][]round, turnsPerPhase), g.script(lateTurns, 0, p.messages)...)
		}
	}
	return clients
}

// play begins each turn at its time, or as soon as the previous one has ended.
func (c plannedClient) play(ctx context.Context, start time.Time) {
	for n, turn := range c.turns {
		time.Sleep(time.Until(start.Add(c.begins + time.Duration(n)*episodeInterval)))
		for _, rd := range turn {
			steps := c.enabled(rd)
			for i := range steps {
				if c.run.outages.refusesClients(steps[i].proxy) { // as a load balancer would
					steps[i].proxy = (steps[i].proxy + 1) % proxies
				}
			}
			c.playRetries(ctx, steps)
		}
	}
}
