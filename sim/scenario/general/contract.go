package general

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"apus/conformance/consistency"
	"apus/conformance/spec"
	"apus/conformance/target"
	"apus/impl/tools/layout"
	"apus/sim/cluster"
	"apus/sim/engine"
	"apus/sim/reference"
	"apus/sim/trace"
)

// contractClients are the clients of "apus-conform consistency" on a bucket in a strong policy. Package spec checks their
// history, which can have any number of faults.
type contractClients struct {
	*consistency.Session
	run         *run
	bucket      *bucket // tells the checks of the disks which rows may be missing
	describe    string
	zero        time.Duration       // of the history, on the simulator's clock
	numbers     map[contractKey]int // of the requests in the timeline
	sent, limit int                 // of requests; stop is called at the limit
	stop        context.CancelFunc
}

// contractKey identifies a request of contractClients.
type contractKey struct {
	client int
	call   time.Duration
}

// impatient is a timeout after which requests go on at the servers, although their clients have left.
const impatient = 5 * time.Second

// contractBurst is the number of requests that the clients send beside a turn or a round of other buckets.
const contractBurst = 25

// addContract adds the clients to a phase or a case, if the run promises them the contract. The cluster must be healthy.
func (r *run) addContract(ctx context.Context, name string) (err error) {
	switch r.task.(type) {
	case *sharding, *accountDeletion, *policyConflict, revocation: // their checks must know all buckets and clients
		return nil
	}
	readsOnePage := r.listingLimit == 0
	if r.consistency != eventual && !r.clocksTooWrong && readsOnePage && r.world.Part(name+", the clients of the consistency checker") {
		r.contract, err = r.startContractClients(ctx, r.world.Stream("contract of "+name), requestTimeout)
	}
	return err
}

// sendBurst lets the clients of addContract work, if there are any.
func (r *run) sendBurst(ctx context.Context) {
	if r.contract != nil && !r.failed() {
		r.contract.send(ctx, contractBurst)
	}
}

// finishContract checks and removes the run's clients, if there are any.
func (r *run) finishContract(ctx context.Context) {
	if r.contract != nil && r.contract.sent > 0 {
		r.contract.finish(ctx)
	}
	r.contract = nil
}

// startContractClients creates a bucket, and draws what the clients do with it.
func (r *run) startContractClients(ctx context.Context, rng *rand.Rand, timeout time.Duration) (_ *contractClients, err error) {
	c := &contractClients{run: r, zero: r.world.Now(), numbers: map[contractKey]int{}}
	o := consistency.Defaults()
	policies := slices.DeleteFunc(slices.Clone(r.policies), func(p layout.Policy) bool { return !p.Strong })
	o.API, o.Owner, o.Policy = "s3", target.User{Name: cluster.AuthUser, Key: cluster.AuthKey}, pick(rng, policies...).Name
	o.Clients, o.Keys, o.Seed = pick(rng, 2, 3, 5), pick(rng, 1, 2, 2), rng.Uint64()
	o.Pause, o.Timeout = pick[time.Duration](rng, 5, 20, 100)*time.Millisecond, timeout
	o.Duration = 365 * day // send ends the work, but no retention period ends before this
	o.Transport, o.Now = r.endpoint.Client.Transport.(*http.Transport), r.endpoint.Now
	o.LargeSize, o.Completed = 3*ecSegmentSize, c.completed
	for _, addr := range r.endpoint.Proxies {
		o.Endpoints = append(o.Endpoints, "http://"+addr)
	}
	if o.Features = drawContractFeatures(rng); o.Features == nil && r.small { // in a long run, a Swift token would expire
		o.API = pick(rng, "s3", "swift")
	}
	c.describe = fmt.Sprintf("%d clients of the %s API, storage policy %s, features %v", o.Clients, o.API, o.Policy, o.Features)
	if c.Session, err = consistency.Start(ctx, o); err != nil {
		return nil, err
	}
	c.bucket = &bucket{Bucket: r.endpoint.Bucket(c.Container(), o.Policy), run: r, created: true}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.finished = append(r.finished, c.bucket)
	return c, nil
}

func drawContractFeatures(rng *rand.Rand) (features []consistency.Feature) {
	if versioning := pick(rng, "", "", consistency.Versions, consistency.Suspension, consistency.Locks); versioning != "" {
		features = append(features, versioning)
	}
	for _, f := range []consistency.Feature{
		consistency.Conditional, consistency.ConditionalDeletes, consistency.Tags, consistency.Multipart,
	} {
		if rng.IntN(3) == 0 {
			features = append(features, f)
		}
	}
	return features
}

// send returns when the clients have sent a number of requests, or the run has failed.
func (c *contractClients) send(ctx context.Context, requests int) {
	ctx, c.stop = context.WithCancel(ctx)
	defer c.stop()
	c.limit = c.sent + requests
	c.Work(ctx)
	c.run.noteChange()
}

func (c *contractClients) completed(op consistency.Op) {
	r := c.run
	failed := r.failed()
	c.record(op)
	mayLoseRow := r.outages.health(c.zero+op.Call) == reference.Degraded || r.losesUnlisted()
	r.mu.Lock()
	defer r.mu.Unlock()
	if op.Response.Outcome == spec.Indefinite && !op.Request.Kind.Reads() && mayLoseRow {
		c.bucket.failedOnMajority, r.excused = append(c.bucket.failedOnMajority, op.Request.Key), true
	}
	if c.sent++; c.sent >= c.limit || failed {
		c.stop()
	}
}

// record adds a request to the run's timeline, unless that has it already.
func (c *contractClients) record(op consistency.Op) {
	r := c.run
	r.mu.Lock()
	defer r.mu.Unlock()
	id, key := contractKey{op.Client, op.Call}, op.Request.Key
	if _, known := c.numbers[id]; known {
		return
	}
	if op.Request.Kind.Lists() {
		key = ""
	}
	code, _, _ := strings.Cut(op.Status, " ")
	status, _ := strconv.Atoi(code) // 0 without a response
	r.report.Requests++
	c.numbers[id] = len(r.requests)
	r.requests = append(r.requests, trace.Request{
		Client: op.Client, Path: c.Container(), Kind: string(op.Request.Kind), Status: status, Txn: op.RequestID,
		Indefinite: op.Response.Outcome == spec.Indefinite, Start: c.zero + op.Call, End: c.zero + op.Return,
		Text: fmt.Sprintf("%v (%s)", op.Op, op.Status), Key: key, Write: !op.Request.Kind.Reads(),
	})
}

// check checks the history so far.
func (c *contractClients) check() {
	r, history := c.run, c.History()
	if r.failed() {
		return
	}
	var results int64
	for i := range history.Operations { // the timeline and the messages count from the start of the run
		op := &history.Operations[i]
		if op.HasResult() {
			results++
		}
		c.record(*op)
		op.Call, op.Return = c.zero+op.Call, c.zero+op.Return
	}
	report, err := consistency.Check(history, consistency.CheckOptions{CheckTimeout: time.Hour}) // no simulated time passes
	if err != nil {
		r.violate("error", c.Container(), "%v", err)
		return
	}
	responses := int64(len(history.Operations))
	r.count(engine.Workload{Responses: responses})
	if r.report.Checks += results; 2*results < responses {
		r.world.Mark("not checked: most requests of the consistency checker's clients have failed")
	}
	if report.Unfinished > 0 { // as for the reference model, that is counted and is no failure
		r.world.Mark("not checked: a key has too many orders of requests to try")
		c.save(report)
	}
	if len(report.Anomalies) > 0 {
		c.violate(report)
	}
}

// violate reports one anomaly. The artifacts have the others.
func (c *contractClients) violate(report *consistency.Report) {
	r := c.run
	first := report.Anomalies[0]
	r.addViolation(engine.Violation{
		Check: "strong/linearizable", Path: c.Container(), At: first.Op.Return,
		Message: fmt.Sprintf("%s: %.300s", first.Kind, first.Op.Op),
		Detail:  c.describe + "\n" + report.Example(first),
		Ops:     []int{c.numbers[contractKey{first.Op.Client, first.Op.Call - c.zero}]},
	})
	c.save(report)
}

// save adds the files of the consistency checker to the run's artifacts.
func (c *contractClients) save(report *consistency.Report) {
	for name, render := range map[string]func() ([]byte, error){"history.json": report.JSON, "history.html": report.HTML} {
		if data, err := render(); err == nil {
			c.run.report.Artifacts[name] = data
		}
	}
}

// finish reads everything back from a healthy cluster, which must serve every read, and checks the history.
func (c *contractClients) finish(ctx context.Context) {
	defer c.Close()
	healthy := time.Since(c.History().Start)
	c.ReadBack(ctx)
	c.check()
	for _, op := range c.History().Operations {
		if op.Call >= healthy && !op.HasResult() && !c.run.failed() {
			c.run.violate("available/after", c.Container(), "after the repair, %v got %s; %s", op.Request, op.Status, c.describe)
		}
	}
}
