package general

import (
	"context"
	"fmt"
	"maps"
	"math"
	"net"
	"slices"
	"strings"
	"sync"
	"testing/synctest"
	"time"

	"apus/faults/plan"
	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/tools/layout"
	"apus/sim/cluster"
	"apus/sim/disk"
	"apus/sim/engine"
	"apus/sim/message"
	simnet "apus/sim/net"
	"apus/sim/reference"
	"apus/sim/scenario/harness"
	"apus/sim/scenario/iam"
	"apus/sim/scenario/managed"
)

// This file runs small cases on a managed cluster, while the operator of package managed changes it.

// ChangeOption names the first change of a managed cluster's operator.
const ChangeOption = "change"

// The addresses at which the clients of a managed cluster reach it.
const (
	loadBalancer = "storage.example.com"
	proxyPort    = ":8080"
	consolePort  = ":8081"
)

// managedConfig returns machines without a configuration. Only their disks are drawn.
func (r *run) managedConfig() cluster.Config {
	r.model = reference.Config{MinPartSize: minPartSize, ImmutableParts: true, PoliciesInSwift: true, DefaultChecksum: reference.CRC64NVME}
	r.operator = managed.New(r.world, observer{r}, r.world.Options[ChangeOption])
	r.turn = make(chan struct{}, 1)
	cfg := cluster.Config{
		Nodes: managed.Machines, Managed: r.operator.Managed(), Clients: 1, Net: simnet.Config{Buffer: netBuffer}, Group: r.scheduler.Install, Clocks: separateNodeTicks,
		Disk: disk.Config{XattrLimit: pick(r.world.Stream("cluster"), 0, 4000)}, // XFS or ext4
		Events: func(machine string) *event.Sink {
			return &event.Sink{Quarantine: func(e event.Quarantine) { r.checkQuarantine(machine, e) }}
		},
	}
	if r.onlyIAM() || r.world.Stream("IAM").IntN(4) == 0 && r.world.Part("IAM users and roles change") {
		r.iam = iam.New(r.world)
		cfg.Disk.Written, cfg.LoggedText = r.iam.Written, r.iam.Logged
	}
	return cfg
}

// separateNodeTicks is like separateTicks for the proxies of a managed cluster.
func separateNodeTicks(machine string, c host.Clock) host.Clock {
	number := time.Duration(machine[len(machine)-1] - '1')
	return steppedClock{c, number * clockStep / managed.Machines, 0}
}

// found creates the managed cluster, with the users and the options that the clients need.
func (r *run) found(ctx context.Context) {
	l := layout.Cluster{Users: layout.TestUsers()[1:4]}
	if r.targets != nil { // only the reseller administrator can register them
		l.Users = layout.TestUsers()[:4]
	}
	addUsers(&l)
	users := []string{"proxy-server", "filter:tempauth", "access_key_account=" + l.AccessKeyAccount}
	for _, u := range l.Users {
		users = append(users, strings.Replace(u.Option(), " = ", "=", 1))
	}
	r.operator.Found(ctx, r.cluster, [][]string{users, {"proxy-server", "console", "address=" + consolePort}, append([]string{"proxy-server", "filter:s3api"}, clientOptions()...)})
}

// dial connects a client to a proxy.
func (r *run) dial(ctx context.Context, _, addr string) (net.Conn, error) {
	if r.operator == nil {
		return r.cluster.Client(0).Dial(ctx, addr)
	}
	_, port, _ := strings.Cut(addr, ":")
	return r.operator.Dial(ctx, r.cluster.Client(0), port)
}

// runManaged sends requests for as long as the operator works, and then reads everything back.
func (r *run) runManaged(ctx context.Context) error {
	awaitUsers, err := r.startIAM(ctx)
	if err != nil {
		return err
	}
	if err := r.startManagedContract(ctx); err != nil {
		return err
	}
	if !r.onlyIAM() && r.world.Stream("apply").IntN(3) == 0 {
		r.startApply(ctx)
	}
	var operator sync.WaitGroup
	working, done := context.WithCancel(ctx)
	operator.Go(func() { r.operator.Run(ctx); done() })
	operator.Go(func() { r.attemptApply(ctx, working, time.Minute) })
	rng, n := r.world.Stream("clients"), 0
	for working.Err() == nil && err == nil && !r.failed() && !r.onlyIAM() {
		r.turn <- struct{}{}
		r.policies = r.operator.Policies()
		switch due := r.world.Now() >= r.nextCase; {
		case r.outages.health(r.world.Now()) == reference.Degraded:
		case due && n < maxCases-1:
			n++
			err = r.runManagedCase(ctx, n, pick(rng, raceCases, raceCases, nodeCases, nodeCases, requestCases))
		case r.contract != nil && r.contract.sent < managedRequests && r.outages.health(r.world.Now()) == reference.Impaired:
			r.contract.send(ctx, managedBurst)
		case len(r.buckets) > 0:
			pick(rng, r.buckets...).revisit(ctx)
		}
		<-r.turn
		time.Sleep(settleTime)
	}
	operator.Wait()
	if awaitUsers(); err != nil || r.onlyIAM() {
		return err
	}
	r.readBackManaged(ctx)
	r.settleApply(ctx, replicationTime)
	if r.policies = r.operator.Policies(); !r.failed() && rng.IntN(3) == 0 {
		err = r.runManagedCase(ctx, n+1, toolCases)
	}
	if err == nil {
		r.runTwoWay(ctx)
		r.drainQueues(ctx)
	}
	return err
}

// The clients of contract.go send managedBurst requests at a time while a machine has failed, and managedRequests in all.
const managedBurst, managedRequests = 30, 600

// startManagedContract adds those clients to half of the runs.
func (r *run) startManagedContract(ctx context.Context) (err error) {
	rng := r.world.Stream("contract")
	if r.onlyIAM() || rng.IntN(2) == 0 || !r.world.Part("the clients of the consistency checker") {
		return nil
	}
	r.policies = r.operator.Policies()
	r.contract, err = r.startContractClients(ctx, rng, impatient)
	return err
}

// iamTime is how long the workload of package iam lasts beside other cases. Alone, it outlasts the operator's work by iamTail.
const iamTime, iamTail = 90 * time.Second, 30 * time.Second

// onlyIAM reports whether the workload of package iam replaces the cases.
func (r *run) onlyIAM() bool { return r.world.Options[CasesOption] == iamCases }

// startIAM starts the workload of package iam if the run has it. Call wait when the operator has finished.
func (r *run) startIAM(ctx context.Context) (wait func(), err error) {
	if r.iam == nil {
		return func() {}, nil
	}
	owner := &harness.Client{BaseURL: "http://" + loadBalancer + proxyPort, HTTP: r.endpoint.Client}
	if owner, err = owner.AsUser(ctx, cluster.AuthUser, cluster.AuthKey); err != nil {
		return nil, err
	}
	site := iam.Site{Owner: owner, Clock: r.cluster.Host(0).Clock, ProxyConfig: r.operator.ProxyConfig(), Faults: r.outages.during}
	if err := r.iam.Prepare(ctx, site); err != nil {
		return nil, err
	}
	var clients sync.WaitGroup
	playing, stop := context.WithCancel(ctx)
	clients.Go(func() { r.iam.Play(ctx, playing) })
	if r.onlyIAM() {
		return func() { time.Sleep(iamTail); stop(); clients.Wait() }, nil
	}
	time.AfterFunc(iamTime, stop)
	return clients.Wait, nil
}

func (r *run) finishIAM() {
	found := r.iam.Finish(!r.failed() && !r.forgotten.Load())
	r.report.Violations = append(r.report.Violations, found.Violations...)
	r.report.Requests, r.report.Checks = r.report.Requests+found.Requests, r.report.Checks+found.Checks
	maps.Copy(r.report.Artifacts, found.Artifacts)
}

// during reports whether a machine has failed between two times, and whether a majority has.
func (o *outages) during(from, to time.Duration) (some, majority bool) {
	for _, p := range o.since(from) {
		if p.begun <= to {
			some, majority = true, majority || p.health == reference.Degraded
		}
	}
	return some, majority
}

// caseInterval is the least time between the starts of two cases, because every bucket makes the daemons' passes slower.
const caseInterval = 30 * time.Second

func (r *run) runManagedCase(ctx context.Context, n int, kind string) error {
	if r.nextCase = r.world.Now() + caseInterval; !r.world.Part(fmt.Sprintf("case %d (%s)", n, kind)) {
		return nil
	}
	return r.runCase(ctx, n, kind)
}

// drawManagedScript draws the rounds of a case that has no faults of nodes, because the operator's go on.
func (c *smallCase) drawManagedScript(kind string) {
	var faults []message.Fault
	if kind == requestCases { // a proxy is no process of its own
		faults = slices.DeleteFunc(messageFaults(budget), func(f message.Fault) bool { return f.Effect == message.Kill })
	}
	c.rounds = c.generator.smallScript(faults)
}

// managedFeatures removes the features that a managed cluster does not enable, and lifecycle rules, whose model must know when a pass runs.
func managedFeatures(features []*feature) []*feature {
	return slices.DeleteFunc(slices.Clone(features), func(f *feature) bool { return slices.Contains([]string{archive, mirror, lifecycle}, f.name) })
}

// revisit reads or overwrites a key of a bucket whose case has ended.
func (b *bucket) revisit(ctx context.Context) {
	g := b.generator
	key := pick(g.rng, g.keys...)
	b.run.mode = budget
	b.send(ctx, pick(g.rng,
		reference.Op{Kind: reference.Get, Key: key}, reference.Op{Kind: reference.Get, Key: key}, reference.Op{Kind: reference.List},
		reference.Op{Kind: reference.Put, Key: key, Size: 20},
	))
}

// readBackManaged reads the buckets of a managed cluster that is healthy.
func (r *run) readBackManaged(ctx context.Context) {
	time.Sleep(suppressionTime)
	for _, b := range r.buckets {
		time.Sleep(b.convergesAt() - r.world.Now())
	}
	r.mode = budget
	r.finishContract(ctx)
	for _, b := range r.buckets {
		b.readObjects(ctx)
		b.compareConsole(ctx)
		b.replicated.checkCopies(ctx)
	}
	r.retire()
}

// With their defaults, the daemons complete a failed write within these times. Replicators may have just begun a pass, and the
// object-expirer finishes a write to a versioned key in its first pass after that has become due.
const replicationTime, collectorTime = 70 * time.Second, 10*time.Minute + 30*time.Second

// convergesAt returns when the daemons of a healthy cluster have completed the bucket's failed writes.
func (b *bucket) convergesAt() time.Duration {
	isVersioned := func(s *reference.Bucket) bool { return s.Versioning != "" }
	switch {
	case !b.failedWrite || b.unchecked:
		return 0
	case b.disrupted && slices.ContainsFunc(b.checker.States(), isVersioned): // it may have failed after its commit
		return b.lastFailure + collectorTime
	}
	return b.lastFailure + replicationTime
}

// compareConsole downloads an object through the console.
func (b *bucket) compareConsole(ctx context.Context) {
	if b.unchecked || b.run.failed() {
		return
	}
	b.run.report.Checks++
	if err := b.CompareConsole(ctx, b.generator.focus); err != nil {
		b.violate("model/inconsistent", "%v", err)
	}
}

// retire ends the checks of the present buckets.
func (r *run) retire() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.finished, r.buckets = append(r.finished, r.buckets...), nil
}

// checkManagedLeaks is like checkLeaks. The number of goroutines depends on the machines, and is checked once all have stopped.
func (r *run) checkManagedLeaks() {
	if err := r.cluster.StopRepair(); err != nil {
		r.violate("drain", "", "%v", err)
	}
	synctest.Sleep(abandonedTime)
	r.report.Checks++
	anyNumber := r.baseline
	anyNumber.Count = math.MaxInt32
	r.report.Violations = append(r.report.Violations, r.findLeaks(anyNumber)...)
}

// observer implements managed.Clients.
type observer struct{ *run }

func (o observer) Outage(kind, machine string) (end func()) {
	p := &period{outage: outage{Event: plan.Event{Kind: kind, Target: machine}, to: -1}, health: reference.Impaired, planned: true}
	if machine == "" {
		p.health, p.interrupts = reference.Degraded, true
	}
	o.outages.add(p)
	return func() { o.outages.close(p) }
}

func (o observer) Interrupt() {
	o.outages.add(&period{to: o.world.Now() + recoveryTime, interrupts: true})
}

func (o observer) ForgetData() {
	o.turn <- struct{}{}
	defer func() { <-o.turn }()
	o.forgotten.Store(true)
	if o.contract != nil {
		o.contract.check()
		o.contract = nil
	}
	o.retire()
}

func (o observer) Note(text string)           { o.note("%s", text) }
func (o observer) CountFault(kind string)     { o.countFault(kind) }
func (o observer) Violate(v engine.Violation) { o.addViolation(v) }
func (o observer) Failed() bool               { return o.failed() }
