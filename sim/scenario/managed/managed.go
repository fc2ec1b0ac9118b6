// Package managed operates a managed cluster for the general simulation, whose clients use it meanwhile.
//
// The operator runs the commands of "apus cluster" as the manual says, and waits for a healthy cluster between two changes.
// During each change one machine at a time may fail, and any number of agents, on which the servers must not depend.
//
// # Violations
//
//   - managed/agreement: Agents have accepted different documents with one version, or one has skipped a version.
//   - managed/foreign: An agent has accepted a document from before or after a recovery in which it had no part.
//   - managed/recovery: A machine from before a recovery does not learn that the agents refuse it.
//   - managed/lost change: A command has succeeded, and its change is not in the history.
//   - managed/refused change: A change is in the history although its command was refused, or "history" did not show it afterwards.
//   - managed/rejoin: An agent whose system disk was restored from a snapshot has not caught up by itself.
//   - managed/two replicas, managed/stale ring, managed/paused, managed/unsettled: A step of a ring has moved two replicas of
//     a partition, or has come before all machines had the last ring, during a pause, or before the data had followed.
//   - managed/convergence: The cluster does not become healthy, match its spec or renew its certificates.
//   - managed/self-repair: The reconciler has not marked a dead machine or disk as out, has marked one that works or is in
//     maintenance, or has left a partition on fewer machines. Or a machine that has returned does not catch up its heirs.
//   - managed/remedy: The status advises a command that the cluster refuses.
//   - managed/power: A partition power increase has moved a partition, has come before a device had relinked, or has left an object
//     in the wrong partition.
//   - managed/certificate: A proxy does not serve HTTPS with the newest certificate in time, or refuses a client during a renewal.
//   - managed/locked out: An agent responds to a machine that has been removed.
//   - managed/usage, managed/init: A command line is invalid, or the cluster cannot be created.
package managed

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"apus/impl/tools/layout"
	"apus/sim/cluster"
	"apus/sim/engine"
)

// Machines is the number of simulated machines. Those that have not joined run nothing.
const Machines = 8

// Clients is what the operator tells the scenario. Only ForgetData may block.
type Clients interface {
	// Outage records that a machine is down, or with an empty name a majority, until end is called.
	Outage(kind, machine string) (end func())
	// Interrupt records that the requests in progress may get no response.
	Interrupt()
	// ForgetData returns once the clients no longer rely on what they have written.
	ForgetData()
	Note(text string)
	CountFault(kind string)
	Violate(engine.Violation)
	Failed() bool
}

// Operator is the operator of a cluster, its load balancer, and the source of its faults.
type Operator struct {
	world   *engine.World
	clients Clients
	cluster *cluster.Cluster
	changes []*change
	route   *rand.Rand

	// mu guards the fields below, and the machines. A task holds it except while it waits.
	mu       sync.Mutex
	machines []*machine
	serial   int
	history  history
	policies []layout.Policy
	// outages holds the functions that end the outages which last until the cluster is healthy.
	outages []func()
	// founder is the machine that has the only replica, until the cluster has grown.
	founder *machine
	// accountsGrownAt is when the account ring of that cluster has got its third replica.
	accountsGrownAt time.Duration
	// restored reports that a machine has been restored from a snapshot, and so may have served with an outdated ring.
	restored bool
	// givingUp reports that the operator gives up the data of most machines.
	givingUp bool
	// agentsDisturbedUntil is the end of the last fault of agents that has begun.
	agentsDisturbedUntil time.Duration
	// tasks counts the tasks of the present change.
	tasks            sync.WaitGroup
	commands, checks int64
	smallChanges     int
	// certificates is nil until the operator has set one.
	certificates *certificates
}

// New returns an operator who has drawn the changes of a run. If only is not empty, it names the first of them.
func New(w *engine.World, clients Clients, only string) *Operator {
	return &Operator{world: w, clients: clients, changes: drawChanges(w, only), route: w.Stream("load balancer"), history: newHistory()}
}

// Managed returns the value for cluster.Config.
func (o *Operator) Managed() *cluster.Managed { return &cluster.Managed{Accepted: o.accept} }

// Found creates the cluster. Each setting holds the arguments of an "apus cluster set".
func (o *Operator) Found(ctx context.Context, c *cluster.Cluster, settings [][]string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	rng := o.world.Stream("machines")
	o.cluster = c
	for i, n := range c.Nodes() {
		m := &machine{index: i, name: n.Name, ip: n.IP}
		o.machines = append(o.machines, m)
		for range pick(rng, 1, 1, 1, 2) {
			o.mountDrive(rng, m)
		}
	}
	first, size := o.machines[0], max(o.changes[0].machines, pick(rng, 3, 3, 4))
	if o.changes[0].name == "grow" {
		o.founder, size = first, 1
	}
	o.require(ctx, first, fmt.Sprint("init --address ", first.ip, " --machines ", size, " --part-power ", pick(rng, 2, 2, 3), o.drivesToJoin(first)))
	o.require(ctx, first, fmt.Sprint("resume --step-interval ", stepInterval))
	for _, args := range settings {
		o.require(ctx, first, "set", args...)
	}
	token := tokenPattern.FindString(o.require(ctx, first, "token"))
	for _, m := range o.machines[1:size] {
		o.require(ctx, m, "join --yes "+token+o.drivesToJoin(m))
	}
	for _, m := range o.machines[:size] {
		m.wanted, m.serving = true, true
	}
	o.sleep(time.Second)
	if !o.failed() {
		o.awaitHealth(ctx, rng)
	}
}

// Run makes the changes, and returns when the cluster is healthy after the last one.
func (o *Operator) Run(ctx context.Context) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.playAll(ctx, func(c *change) bool { return !c.endsHTTP })
}

// playAll makes some of the changes, beside the small ones of a second operator.
func (o *Operator) playAll(ctx context.Context, selects func(*change) bool) {
	var talk sync.WaitGroup
	done := false
	o.spawn(&talk, func() { o.makeSmallChanges(ctx, &done) })
	for i, c := range o.changes {
		if name := fmt.Sprintf("change %d (%s)", i+1, c.name); selects(c) && !o.failed() && o.world.Part(name) {
			o.play(ctx, name, c)
		}
	}
	done = true
	o.unlocked(talk.Wait)
}

// Finish makes the changes and runs the checks that disturb clients, and adds the operator's work to a report.
func (o *Operator) Finish(ctx context.Context, report *engine.Report) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.playAll(ctx, func(c *change) bool { return c.endsHTTP })
	if !o.failed() {
		o.disturbClocks(ctx, o.world.Stream("clocks"))
		o.checkHistory()
	}
	report.Requests, report.Checks = report.Requests+o.commands, report.Checks+o.checks
}

// Policies returns the storage policies that the cluster offered when it was last healthy.
func (o *Operator) Policies() []layout.Policy {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.policies
}

// ProxyConfig returns the newest text of proxy-server.conf.
func (o *Operator) ProxyConfig() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.history.latest().Files["proxy-server.conf"]
}

// play makes one change during faults, and waits until the cluster is healthy.
func (o *Operator) play(ctx context.Context, name string, c *change) {
	rng := o.world.Stream(name)
	if len(o.active()) < c.machines || c.shrinks && len(o.active()) <= o.neededMachines() {
		c = changeNamed("join")
	}
	o.takeSnapshots(rng)
	for i := range pick(rng, 0, 1, 1, 2) {
		o.part(fmt.Sprintf("%s, fault %d of agents", name, i+1), func(rng *rand.Rand) { o.disturbAgents(ctx, rng) })
	}
	if !c.losesReplica {
		o.spawn(&o.tasks, func() { o.disturbMachines(ctx, name) })
	}
	o.world.Mark("managed: " + c.name)
	c.begin(o, ctx, rng)
	waiting := true
	var repairs sync.WaitGroup
	o.spawn(&repairs, func() {
		for ; waiting; o.sleep(pollInterval) {
			o.repair(ctx, rng)
		}
	})
	o.unlocked(o.tasks.Wait)
	waiting = false
	o.unlocked(repairs.Wait)
	o.awaitHealth(ctx, rng)
	o.founder = nil
	o.dismiss(ctx)
}

// part starts a task of the present change, unless shrinking has removed it.
func (o *Operator) part(name string, do func(*rand.Rand)) {
	if o.world.Part(name) {
		o.spawn(&o.tasks, func() { do(o.world.Stream(name)) })
	}
}

func (o *Operator) spawn(in *sync.WaitGroup, do func()) {
	in.Go(func() {
		o.mu.Lock()
		defer o.mu.Unlock()
		do()
	})
}

func (o *Operator) unlocked(wait func()) {
	o.mu.Unlock()
	defer o.mu.Lock()
	wait()
}

func (o *Operator) sleep(d time.Duration) { o.unlocked(func() { time.Sleep(d) }) }

// await reports whether a condition has become true within a time.
func (o *Operator) await(limit time.Duration, condition func() bool) bool {
	for end := o.world.Elapsed() + limit; !condition(); o.sleep(100 * time.Millisecond) {
		if o.world.Elapsed() >= end || o.failed() {
			return false
		}
	}
	return true
}

func (o *Operator) fail(kind, format string, args ...any) { o.failWith("", kind, format, args...) }

func (o *Operator) failWith(detail, kind, format string, args ...any) {
	if !o.failed() { // later ones are mostly consequences
		o.clients.Violate(engine.Violation{Check: "managed/" + kind, Message: fmt.Sprintf(format, args...), Detail: detail, At: o.world.Now()})
	}
}

func (o *Operator) failed() bool { return o.clients.Failed() }

func (o *Operator) note(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	o.world.Milestone("operator", text)
	o.clients.Note(text)
}

// unique returns a name that has not been used yet.
func (o *Operator) unique(prefix string) string {
	o.serial++
	return fmt.Sprint(prefix, o.serial)
}

func between(rng *rand.Rand, least, most time.Duration) time.Duration {
	return least + time.Duration(rng.Int64N(int64(most-least)))
}

func pick[T any](rng *rand.Rand, all ...T) T { return all[rng.IntN(len(all))] }
