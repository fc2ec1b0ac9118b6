package general

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"testing/synctest"
	"time"

	"apus/impl/tools/layout"
	"apus/impl/web"
	"apus/sim/cluster"
	"apus/sim/driver"
	"apus/sim/engine"
	"apus/sim/message"
	"apus/sim/reference"
	"apus/sim/scenario/apply"
	"apus/sim/scenario/backend"
	"apus/sim/scenario/harness"
	"apus/sim/scenario/iam"
	"apus/sim/scenario/managed"
	"apus/sim/trace"
)

// The modes.
const (
	calm        = "calm"       // no server fails, but requests overlap
	budget      = "budget"     // one node or one replica fails at a time
	beyond      = "beyond"     // majorities and proxies are cut off too, but no data is destroyed
	exhaustive  = "exhaustive" // small cases whose requests are repeated with a fault at each sub-request
	backendMode = "backend"    // see package backend
)

// Size of a run.
const (
	proxies       = 2
	replicas      = 3
	buckets       = 4
	phases        = 2
	turnsPerPhase = 8
)

// run is the state of the scenario.
type run struct {
	world        *engine.World
	cluster      *cluster.Cluster
	deployment   string
	mode         string
	consistency  string
	short, small bool       // see LengthOption
	cases        caseSet    // if small
	outageKind   string     // empty if each phase draws its own
	plan         *faultPlan // nil unless the first phase has a fault plan
	// clocksTooWrong reports that the plan gives a proxy a clock with which the policies promise nothing.
	clocksTooWrong bool
	// lostVoter reports that a device may have stopped voting, which leaves no room for another fault.
	lostVoter     atomic.Bool
	features      []*feature // nil if each bucket draws its own
	task          task
	watchesHealth bool
	fuzzes        bool
	rotSpreads    bool // the replicators precede the auditors when data is corrupted at the end
	onlyCoded     bool
	twoRegions    bool
	readOrder     []string // of the nodes; nil if reads choose at random
	s3ACL         bool
	codeName      string // empty if the seed draws the code
	code          layout.EC
	listingLimit  int // 0 for the default
	// blockChecksums reports that object servers store block checksums and have room for them.
	blockChecksums bool
	variations     map[string]string // by stream; see VaryOption
	model          reference.Config
	policies       []layout.Policy
	endpoint       *driver.Endpoint
	scheduler      message.Scheduler
	stalls         atomic.Int64                         // numbers the rules of stallDisk
	delay          atomic.Pointer[func() time.Duration] // see delayRequests
	bodies         *web.BodyTracker
	baseline       harness.GoroutineSnapshot
	buckets        []*bucket
	finished       []*bucket // those of small cases that have ended
	outages        outages
	replicas       *replicaLog
	services       services
	// unfinishedAudits holds the nodes whose object-auditor may have been killed in its last pass, or stopped by a fault.
	unfinishedAudits sync.Map
	// uselessSince holds, by ID, when a connection was first seen with only its dialer's end open.
	uselessSince sync.Map

	shortPostQuorum bool // the proxies have harness.ShortPostQuorumTimeout

	operator  *managed.Operator // nil unless the deployment is managed
	iam       *iam.Workload     // nil unless it runs on that cluster
	turn      chan struct{}     // is full while the clients of a managed cluster use their buckets
	forgotten atomic.Bool       // the operator has given up data
	nextCase  time.Duration

	contract *contractClients // nil unless they work beside the buckets
	apply    *apply.Workload  // nil unless an administrator applies files

	targets *targets    // nil unless buckets may have event notifications or replication
	site    *secondSite // nil unless buckets may be replicated

	phasesEnded   int
	convergedAt   time.Duration
	changedAt     time.Time     // of the last write by a client or a daemon, on the cluster's clocks
	skipped       time.Duration // by advancing the clocks
	disksMayFail  bool          // a disk has failed, or will before the next repair
	faulted       bool          // a node has crashed or its disk has had a fault since the last check of the databases
	excused       bool          // an object may lack its row, or a row its object
	handoffCopies int           // the copies that must exist before a handoff deletes its own

	mu       sync.Mutex // guards the following
	report   *engine.Report
	requests []trace.Request
	passes   []*runningPass
	// newMetadata holds what the first requests of new accounts have set.
	newMetadata []metadataItem
	// tempFilesAtKills holds the temporary files that existed when a daemon was killed, which cannot remove its own.
	tempFilesAtKills []string
}

// Run runs the scenario.
func Run(ctx context.Context, w *engine.World) (*engine.Report, error) {
	if chosen, err := choosesBackend(w); err != nil {
		return nil, err
	} else if chosen {
		return backend.Run(ctx, w, w.Options[VaryOption])
	}
	r := &run{world: w, deployment: manual, report: &engine.Report{Faults: map[string]int{}, Artifacts: map[string][]byte{}}}
	r.outages.run, r.replicas = r, newReplicaLog(r)
	r.scheduler.Serving, r.scheduler.StallDisk, r.scheduler.Decide = r.replicas.serving, r.stallDisk, r.holdRequest
	if err := r.readOptions(); err != nil {
		return nil, err
	} else if err := r.readVariations(); err != nil {
		return nil, err
	}
	if r.plan != nil {
		w.Reseed("the cluster") // a run must not depend on whether its plan was drawn or parsed
	}
	if !r.small { // each case has its own
		defer w.Perturb("the run")()
	}
	var untrack func()
	r.bodies, untrack = web.TrackBodies()
	defer untrack()
	var err error
	if r.cluster, err = cluster.New(w, r.clusterConfig()); err != nil {
		return nil, err
	}
	if r.plan != nil {
		if err := r.settlePlan(); err != nil {
			return nil, errors.Join(err, r.cluster.Stop())
		}
		w.Reseed("the run")
	}
	switch err = r.start(ctx); {
	case err != nil, r.failed():
	case r.operator != nil:
		err = r.runManaged(ctx)
	case r.small:
		err = r.runCases(ctx)
	case r.short:
		err = r.runShort(ctx)
	default:
		err = r.runFull(ctx)
	}
	if err == nil && !r.failed() && w.Options[ReadOnlyOption] == "on" {
		err = r.outlastTombstones(ctx)
	}
	if err == nil && !r.failed() && r.operator == nil {
		err = r.makeMistakes(ctx)
	}
	r.task.abort()
	r.stopSite()
	if err != nil {
		r.closeTargets()
		return nil, errors.Join(err, r.cluster.Stop())
	}
	r.stop(ctx)
	if r.failed() || w.Kept() {
		r.report.Artifacts[trace.RequestsArtifact], err = trace.EncodeRequests(r.requests)
	}
	return r.report, err
}

// stop shuts the cluster down, and checks that it has released everything.
func (r *run) stop(ctx context.Context) {
	if r.operator != nil {
		r.operator.Finish(ctx, r.report)
	}
	if !r.failed() && r.operator != nil {
		r.checkManagedLeaks()
	} else if !r.failed() {
		r.checkLeaks()
	}
	r.report.Violations = append(r.report.Violations, harness.Shutdown(r.cluster)...)
	r.closeTargets()
	if !r.failed() && r.operator != nil {
		synctest.Sleep(harness.LeakTimeout)
		r.report.Violations = harness.FindLeaks(r.cluster, r.bodies, r.baseline)
	}
	if r.iam != nil {
		r.finishIAM()
	}
	r.reportApply()
}

// runFull runs all phases, and then the checks that need a repaired cluster.
func (r *run) runFull(ctx context.Context) (err error) {
	err = r.sample(ctx)
	if err == nil && !r.failed() {
		err = r.collectGarbage(ctx)
	}
	if err == nil && !r.failed() && r.skipped < harness.HealReclaimAge && r.world.Stream("at rest").IntN(2) == 0 {
		r.checkNoResync(ctx)
	}
	if err == nil && !r.failed() && r.fuzzes {
		err = r.fuzz(ctx)
	}
	if err == nil && !r.failed() && r.watchesHealth {
		err = r.checkLossIsReported(ctx)
	} else if _, corrupts := r.task.(*diskLoss); err == nil && !r.failed() && (corrupts || !r.blockChecksums || r.world.Stream("rot at the end").IntN(3) == 0) {
		err = r.rotOneNode(ctx)
	} else if err == nil && !r.failed() && r.world.Stream("read-only disk").IntN(2) == 0 {
		err = r.outlastTombstones(ctx)
	}
	return err
}

// runShort runs only the last phase, which has both the faults and the operator's task. Without a fault plan, it has one bucket.
func (r *run) runShort(ctx context.Context) (err error) {
	r.phasesEnded = phases - 1
	if r.plan != nil {
		r.addBuckets()
		err = r.runPlannedPhase(ctx, phases)
	} else {
		r.addBucket("script 0")
		p := r.drawPhase(phases)
		p.age, p.first = 0, true
		err = r.runPhase(ctx, p)
	}
	if err != nil {
		return err
	}
	time.Sleep(2 * suppressionTime)
	r.buckets[0].writeOnceMore(ctx)
	return nil
}

// requestTimeout exceeds the longest time for which the proxy lets a client wait.
const requestTimeout = 3 * time.Minute

func (r *run) start(ctx context.Context) error {
	if err := r.cluster.Start(ctx); err != nil {
		return err
	}
	if _, err := r.world.AwaitZero(); err != nil {
		return err
	}
	synctest.Wait()
	r.baseline = harness.SnapshotGoroutines()
	r.scheduler.Kill = func(machine string) { r.killProxy(ctx, machine) }
	addrs := r.cluster.ProxyAddrs()
	if r.operator != nil {
		addrs = []string{loadBalancer + proxyPort}
		if r.found(ctx); r.failed() {
			return nil
		}
	}
	r.endpoint = &driver.Endpoint{Proxies: addrs, Now: r.cluster.Host(0).Clock.Now, Limited: true, Varied: true, ListingLimit: r.listingLimit, Client: &http.Client{
		Timeout: requestTimeout, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		Transport: &http.Transport{DialContext: r.dial, DisableKeepAlives: true, DisableCompression: true},
	}}
	r.endpoint.S3ACL = r.s3ACL
	r.endpoint.SyncRealm = pick(r.world.Stream("sync realm"), "", "//"+syncRealm+"/here")
	r.endpoint.Vault = pick(r.world.Stream("vault"), driver.NoGrant, driver.DenyPolicy, driver.DenyPolicy, driver.PublicBlock)
	r.model.VaultGrants = r.endpoint.VaultGrants()
	if r.consistency != eventual && r.mode != calm && r.deployment == manual { // otherwise the proxies create the voters
		r.updateVoters(ctx, 1)
	}
	err := r.endpoint.Prepare(ctx)
	if err == nil && r.operator != nil {
		r.endpoint.ConsoleAddr = loadBalancer + consolePort
		err = r.endpoint.AddDelegate(ctx)
	}
	if repairs := !r.short && r.deployment == manual; err == nil && repairs && r.world.Stream("new accounts").IntN(8) == 0 {
		err = r.createAccounts(ctx)
	}
	if err == nil {
		err = errors.Join(r.addTargets(ctx), r.startSite(ctx))
	}
	if r.operator == nil { // its policies are strong
		time.Sleep(cacheTime)
	}
	return err
}

// addBuckets adds the buckets of a long run.
func (r *run) addBuckets() {
	for i := range r.task.buckets() {
		r.addBucket(fmt.Sprint("script ", i))
	}
}

// sample runs a different script on each bucket.
func (r *run) sample(ctx context.Context) (err error) {
	r.addBuckets()
	for n := 1; n <= phases && !r.failed(); n++ {
		if n == 1 && r.plan != nil {
			err = r.runPlannedPhase(ctx, n)
		} else {
			err = r.runPhase(ctx, r.drawPhase(n))
		}
		if err != nil {
			return err
		}
	}
	for _, b := range r.buckets {
		b.probe(ctx)
	}
	return nil
}

// probe sends requests whose outcome is exact in a cluster that has converged. Each bucket gets some of them.
func (b *bucket) probe(ctx context.Context) {
	_, sharded := b.run.task.(*sharding)
	b.writeOnceMore(ctx)
	for _, send := range []func(context.Context){
		b.readWithoutEachItem, b.copyElsewhere, b.sendWrongDigest, b.replaceMultipartObject, b.probeWithoutRights, b.probeNullVersion,
	} {
		if sharded || b.generator.oneIn(2) {
			send(ctx)
		}
	}
}

func (r *run) failed() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.report.Violations) > 0 || r.world.FailedAssertion() != nil
}

func (r *run) violate(check, path, format string, args ...any) {
	r.addViolation(engine.Violation{Check: check, Path: path, At: r.world.Now(), Message: fmt.Sprintf(format, args...)})
}

func (r *run) addViolation(v engine.Violation) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.report.Violations = append(r.report.Violations, v)
}

func (r *run) count(w engine.Workload) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.report.Workload.Add(w)
}

func (r *run) countFault(kind string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.report.Faults[kind]++
}

// note adds a line to the history of every bucket.
func (r *run) note(format string, args ...any) {
	r.mu.Lock()
	buckets := r.buckets
	r.mu.Unlock()
	for _, b := range buckets {
		b.note(format, args...)
	}
}

func (r *run) noteChange() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.changedAt = r.endpoint.Now()
}
