package s3

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"apus/impl/daemon"
	"apus/impl/proxy/fanout"
	"apus/impl/rare"
	"apus/impl/ring"
	"apus/impl/swift"
	"apus/impl/tools/layout"
	"apus/impl/web"
	"apus/sim/cluster"
	"apus/sim/engine"
	simnet "apus/sim/net"
	"apus/sim/scenario/harness"
)

// Parameters of TestConditionalWrites.
const (
	numCounters           = 3
	counterClients        = 6
	counterProxies        = 3
	counterFaultTime      = 45 * time.Second
	counterPassInterval   = 5 * time.Second // between passes of the replicators
	counterRequestTimeout = 20 * time.Second
	// counterRecoveryTimeout is how long after the last fault each counter must be writable
	// again.
	counterRecoveryTimeout = 3 * time.Minute
	counterContainer       = "contended"
	maxCounterSize         = 100_000 // in bytes; more than one chunk
	// counterLatency makes a write slow enough for others to overlap it.
	counterLatency = 5 * time.Millisecond
	counterExpiry  = 24 * time.Hour
	// fullClusterOdds makes one in this many seeds use a complete cluster.
	fullClusterOdds = 16
)

// TestConditionalWrites lets clients increment counters: each reads an object and writes the next
// number on the condition that the object is unchanged. The proxies' clocks differ, nodes lose
// power, disks and connectivity, rings change, and the partition power may increase.
// Some clients create and delete the objects conditionally, and others write unconditionally. No
// increment may be lost except to an unconditional write, no value may have two successors, and
// every precondition failure must be justified. After the faults end, each object must be writable
// again.
//
// Most seeds run only object servers and send them requests as a proxy would, which makes a
// write three times cheaper to simulate.
func TestConditionalWrites(t *testing.T) {
	t.Run("random", func(t *testing.T) { harness.RunSeeds(t, 4, 40, nil, runCounters) })
	t.Run("relink", func(t *testing.T) {
		before := rare.LinkedOnDemand.Hits()
		harness.RunSeeds(t, 1, 16, map[string]string{relinkOption: "on"}, runCounters)
		// Three seeds in five hit the mark, so fewer seeds could miss it by chance.
		if !testing.Short() && os.Getenv(harness.SeedsVariable) == "" && rare.LinkedOnDemand.Hits() == before {
			t.Errorf("the coverage mark %s was not hit", rare.LinkedOnDemand.Name)
		}
	})
}

func runCounters(ctx context.Context, w *engine.World) (*engine.Report, error) {
	r := &counterRun{world: w, report: &engine.Report{Faults: map[string]int{}, Artifacts: map[string][]byte{}, Marks: map[string]int{}}}
	r.full = w.Stream("cluster").IntN(fullClusterOdds) == 0
	cfg := cluster.Config{
		Nodes: 4 + w.Stream("nodes").IntN(2), Proxies: counterProxies, Clients: 1, PartPower: 2, Objects: !r.full,
		Repair: cluster.Repair{Interval: counterPassInterval, Only: []daemon.Kind{
			daemon.ObjectReplicator, daemon.ContainerReplicator, daemon.AccountReplicator, daemon.ObjectAuditor,
		}},
		Tune: func(l *layout.Cluster) {
			harness.Tune(l)
			l.Object = append(l.Object, "log_requests = false") // the run keeps its own log of requests
		},
		Net: simnet.Config{Latency: counterLatency, Tail: counterLatency},
	}
	r.report.Judge = r.checkHistory
	report, err := harness.RunCluster(ctx, w, cfg, r.report, func(c *cluster.Cluster) error {
		r.c, r.rings = c, []*ring.Ring{c.Ring("object")}
		return r.run(ctx)
	})
	r.report.Requests = int64(len(r.mu.ops))
	r.report.Artifacts["requests.txt"] = []byte(strings.Join(r.mu.lines, "\n") + "\n")
	return report, err
}

// counterRun is the state of one seed of TestConditionalWrites.
type counterRun struct {
	world      *engine.World
	full       bool // a complete cluster, with accounts and containers
	c          *cluster.Cluster
	rings      []*ring.Ring // all object rings so far; guarded by mu
	proxies    []frontend
	report     *engine.Report
	active     []activeFault
	nextLossAt time.Duration // when daemons have the new ring and corrupt files are repaired
	faults     int
	mu         struct {
		sync.Mutex
		ops   []counterOp
		lines []string
	}
}

// counterOp is one write, or the final read, of an object. States are ETags, or "" if the
// object does not exist.
type counterOp struct {
	client       int
	name         string
	number       int // the value that is written
	expect, next string
	start, end   time.Duration
	at           swift.Timestamp // of the write; zero if the proxy does not reveal it
	outcome      opOutcome
}

type opOutcome string

const (
	outcomeWritten            opOutcome = "written"
	outcomePreconditionFailed opOutcome = "condition fails"
	outcomeNotFound           opOutcome = "nothing there"
	outcomeNotWritten         opOutcome = "not written"
	outcomeUnknown            opOutcome = "unknown"
	outcomeRead               opOutcome = "read"
	// Outcomes of unconditional writes. A write on a majority is visible to every later
	// condition check.
	outcomeOnMajority   opOutcome = "arrived"
	outcomeInFlight     opOutcome = "under way"
	outcomeEndOfHistory opOutcome = "all is over"
)

func (r *counterRun) run(ctx context.Context) (err error) {
	if r.full {
		k, err := harness.Dial(ctx, r.c, 0)
		if err != nil {
			return err
		}
		if _, err = k.Expect(ctx, http.StatusCreated, "PUT", "/"+counterContainer, "", nil); err != nil {
			return err
		}
	}
	for i := range counterProxies {
		p, err := r.newFrontend(i)
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, p.Close(ctx)) }()
		r.proxies = append(r.proxies, p)
	}
	over := make(chan struct{})
	var clients sync.WaitGroup
	for i := range counterClients {
		rng := r.world.Stream(fmt.Sprint("client ", i))
		clients.Go(func() { r.runClient(ctx, over, i, rng) })
	}
	var increase *harness.Increase
	if rng := r.world.Stream("relink"); rng.IntN(4) == 0 || r.world.Options[relinkOption] == "on" {
		increase = harness.NewIncrease(ctx, r.world, r.c, counterFaultTime/10, rng.IntN(4) == 0)
	}
	if err = r.injectFaults(ctx); err == nil {
		err = increase.Await(r.report)
	} else {
		increase.Abort()
	}
	close(over)
	clients.Wait()
	if err != nil {
		return err
	}
	return r.finish(ctx)
}

func (r *counterRun) newFrontend(i int) (frontend, error) {
	if !r.full {
		return newFanoutFrontend(r.c, i), nil
	}
	p, err := r.c.Inner(i)
	return proxyFrontend{p}, err
}

// runClient runs one client until over is closed.
func (r *counterRun) runClient(ctx context.Context, over <-chan struct{}, client int, rng *rand.Rand) {
	maxPause := 50 + rng.IntN(1000) // some clients are busy, others occasional
	won := map[string]counterOp{}   // the client's last successful writes, which save a read
	for n := 0; ; n++ {
		select {
		case <-over:
			return
		case <-time.After(time.Duration(rng.IntN(maxPause)) * time.Millisecond):
		}
		p := r.proxies[rng.IntN(len(r.proxies))]
		if rng.IntN(10) == 0 { // an unconditional write
			r.overwrite(ctx, p, rng, client, n)
			continue
		}
		name := fmt.Sprint("counter", rng.IntN(numCounters))
		last, ok := won[name]
		have, number := last.next, last.number
		if !ok || rng.IntN(2) == 0 {
			have, number, ok = r.read(ctx, p, name, rng.IntN(2) == 0)
		}
		delete(won, name)
		if !ok {
			continue
		}
		op := r.write(ctx, p, rng, counterOp{client: client, name: name, number: number + 1, expect: have}, n)
		if op.outcome == outcomeWritten {
			won[name] = op
		}
	}
}

// read gets a counter. It reports false if the state could not be determined.
func (r *counterRun) read(ctx context.Context, p frontend, name string, newest bool) (etag string, number int, ok bool) {
	a := r.send(ctx, p, counterRequest{method: http.MethodGet, name: name, newest: newest})
	switch a.status {
	case http.StatusOK:
		_, err := fmt.Sscan(a.body, &number)
		return web.BareETag(a.header.Get("Etag")), number, err == nil
	case http.StatusNotFound:
		return "", 0, true
	}
	return "", 0, false
}

// write conditionally writes the next number or deletes the object. Sometimes it tries to
// create the object although it exists.
func (r *counterRun) write(ctx context.Context, p frontend, rng *rand.Rand, op counterOp, n int) counterOp {
	if rng.IntN(10) == 0 {
		op.expect = ""
	}
	a := r.change(ctx, p, rng, &op, counterRequest{conditional: true, expect: op.expect}, n)
	switch a.status {
	case http.StatusCreated, http.StatusNoContent:
		op.outcome = outcomeWritten
	case http.StatusPreconditionFailed:
		op.outcome = outcomePreconditionFailed
	case http.StatusNotFound:
		op.outcome = outcomeNotFound
	case http.StatusConflict:
		op.outcome = outcomeNotWritten
		if a.header.Get(swift.BackendCondition) != fanout.ConditionConflict {
			r.violate("answer", "a 409 response lacks the header that marks a conflict between conditional writes")
		}
	case http.StatusNotImplemented:
		r.violate("answer", "a conditional write of %s returned 501 although all nodes support it", op.name)
	default:
		if op.outcome = outcomeUnknown; a.notWritten {
			op.outcome = outcomeNotWritten
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.ops = append(r.mu.ops, op)
	return op
}

// change sends the PUT or, at random, a DELETE for op.
func (r *counterRun) change(
	ctx context.Context, p frontend, rng *rand.Rand, op *counterOp, q counterRequest, n int,
) counterResponse {
	q.method, q.name = http.MethodPut, op.name
	if (!q.conditional || q.expect != "") && rng.IntN(8) == 0 {
		q.method = http.MethodDelete
	} else {
		q.body = fmt.Sprintf("%d %d %d ", op.number, op.client, n)
		if rng.IntN(12) == 0 {
			q.body += strings.Repeat("x", rng.IntN(maxCounterSize))
		}
		op.next, q.expires = harness.ETagOf(q.body), rng.IntN(4) == 0
	}
	op.start = r.world.Elapsed()
	a := r.send(ctx, p, q)
	op.end, op.at = r.world.Elapsed(), a.at
	return a
}

// overwrite writes unconditionally to a counter. In a complete cluster, which does not reveal
// the timestamps of writes, it uses a different object.
func (r *counterRun) overwrite(ctx context.Context, p frontend, rng *rand.Rand, client, n int) {
	op := counterOp{client: client, name: fmt.Sprint("counter", rng.IntN(numCounters)), outcome: outcomeInFlight}
	if r.full {
		op.name = "beside " + op.name
	}
	a := r.change(ctx, p, rng, &op, counterRequest{}, n)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.onMajorityLocked(op.name, a.holders) {
		op.outcome = outcomeOnMajority
	}
	r.mu.ops = append(r.mu.ops, op)
}

// onMajorityLocked reports whether a majority of an object's primaries are among holders. Only
// devices that are primaries in every ring so far are counted.
func (r *counterRun) onMajorityLocked(name string, holders []string) bool {
	have := 0
	for _, d := range r.rings[0].Primaries(r.rings[0].Partition(r.c.Hasher().Hash(counterPath(name)))) {
		always := !slices.ContainsFunc(r.rings, func(o *ring.Ring) bool {
			return !slices.ContainsFunc(o.Primaries(o.Partition(r.c.Hasher().Hash(counterPath(name)))), func(p *ring.Device) bool { return p.ID == d.ID })
		})
		if always && slices.Contains(holders, d.Addr()+"/"+d.Device) {
			have++
		}
	}
	return have >= swift.Majority(r.rings[0].Replicas())
}

func (r *counterRun) send(ctx context.Context, p frontend, q counterRequest) counterResponse {
	ctx, cancel := context.WithTimeout(ctx, counterRequestTimeout)
	defer cancel()
	start := r.world.Now()
	a, err := p.send(ctx, q)
	if err != nil && q.method == http.MethodGet {
		a.status = 0
	}
	r.logf("%v to %v %v: %v %v", start, r.world.Now(), q, a, a.holders)
	if a.status == http.StatusBadRequest {
		r.violate("answer", "%v returned 400", q)
	}
	return a
}

func (r *counterRun) logf(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.lines = append(r.mu.lines, fmt.Sprintf(format, args...))
}

func (r *counterRun) violate(property, format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.report.Violations = append(r.report.Violations, engine.Violation{
		Check: "contended/" + property, Message: fmt.Sprintf(format, args...), At: r.world.Now(),
	})
}

// finish waits until each counter accepts a write, and records its final state.
func (r *counterRun) finish(ctx context.Context) error {
	rng := r.world.Stream("finish")
	for i := range numCounters {
		name := fmt.Sprint("counter", i)
		for begun, n := time.Now(), 0; ; n++ {
			p := r.proxies[n%len(r.proxies)]
			have, number, ok := r.read(ctx, p, name, true)
			if ok {
				last := r.write(ctx, p, rng, counterOp{client: counterClients, name: name, number: number + 1, expect: have}, n)
				if last.outcome == outcomeWritten {
					r.mu.ops = append(r.mu.ops, counterOp{
						client: counterClients, name: name, expect: last.next, outcome: outcomeRead, start: last.end, end: r.world.Elapsed(),
					})
					break
				}
			}
			if time.Since(begun) > counterRecoveryTimeout {
				r.violate("stuck", "%s is still not writable %v after the last fault; voter memberships:%s", name, counterRecoveryTimeout, r.describeMemberships(name))
				break
			}
			time.Sleep(time.Second)
		}
	}
	return nil
}

// relinkOption makes every seed increase the partition power.
const relinkOption = "relink"
