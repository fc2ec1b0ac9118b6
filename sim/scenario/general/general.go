// Package general is the scenario that checks both APIs against the model of package reference.
//
// A run has a few buckets, each with its own features, keys and script. The scripts proceed in
// rounds, while sub-requests, nodes and proxies fail and daemons make passes. After each phase of
// rounds the faults end, the cluster must converge, and clients read everything back.
package general

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing/synctest"
	"time"

	"apus/impl/daemon"
	"apus/impl/event"
	"apus/impl/tools/layout"
	"apus/impl/web"
	"apus/sim/cluster"
	"apus/sim/disk"
	"apus/sim/driver"
	"apus/sim/engine"
	"apus/sim/message"
	simnet "apus/sim/net"
	"apus/sim/reference"
	"apus/sim/scenario/harness"
	"apus/sim/trace"
)

// Options that override what the seed chooses.
const (
	FeaturesOption = "features" // comma-separated names, for every bucket
	ModeOption     = "mode"
)

// The modes.
const (
	calm       = "calm"       // no faults, only overlapping requests
	budget     = "budget"     // one node or one replica fails at a time
	beyond     = "beyond"     // majorities and proxies are cut off too, but no data is destroyed
	exhaustive = "exhaustive" // one short script is repeated with a fault at each of its sub-requests
)

// Size of a run.
const (
	proxies       = 2
	buckets       = 6
	phases        = 2
	turnsPerPhase = 10
)

// run is the state of the scenario.
type run struct {
	world    *engine.World
	cluster  *cluster.Cluster
	mode     string
	features []*feature // nil if each bucket draws its own
	model    reference.Config
	policies []layout.Policy
	endpoint *driver.Endpoint
	injector message.Injector
	bodies   *web.BodyTracker
	baseline harness.GoroutineSnapshot
	buckets  []*bucket
	outages  outages

	phasesEnded int
	convergedAt time.Duration

	mu       sync.Mutex // guards the following
	report   *engine.Report
	requests []trace.Request
}

// Run runs the scenario.
func Run(ctx context.Context, w *engine.World) (*engine.Report, error) {
	r := &run{world: w, report: &engine.Report{Faults: map[string]int{}, Artifacts: map[string][]byte{}}}
	r.outages.run = r
	if err := r.readOptions(); err != nil {
		return nil, err
	}
	var untrack func()
	r.bodies, untrack = web.TrackBodies()
	defer untrack()
	var err error
	if r.cluster, err = cluster.New(w, r.clusterConfig()); err != nil {
		return nil, err
	}
	if err = r.start(ctx); err == nil && r.mode == exhaustive {
		err = r.enumerate(ctx)
	} else if err == nil {
		err = r.sample(ctx)
	}
	if err == nil && !r.failed() {
		err = r.collectGarbage(ctx)
	}
	if err != nil {
		return nil, errors.Join(err, r.cluster.Stop())
	}
	if !r.failed() {
		r.checkLeaks()
	}
	r.report.Violations = append(r.report.Violations, harness.Shutdown(r.cluster)...)
	if r.failed() || w.Kept() {
		r.report.Artifacts[trace.RequestsArtifact], err = trace.EncodeRequests(r.requests)
	}
	return r.report, err
}

func (r *run) readOptions() (err error) {
	modes := []string{calm, budget, beyond, exhaustive}
	r.mode = pick(r.world.Stream("mode"), calm, budget, budget, budget, beyond, beyond, beyond, exhaustive, exhaustive)
	if mode, given := r.world.Options[ModeOption]; given {
		if r.mode = mode; !slices.Contains(modes, mode) {
			return fmt.Errorf("the option %s is %q; use one of %s", ModeOption, mode, strings.Join(modes, ", "))
		}
	}
	if list, given := r.world.Options[FeaturesOption]; given {
		r.features, err = parseFeatures(list)
	}
	return errors.Join(err, harness.CheckEncryptionOptions(r.world))
}

// partsGrace is the time for which the part collector keeps unused parts.
const partsGrace = time.Hour

func (r *run) clusterConfig() cluster.Config {
	w, rng := r.world, r.world.Stream("cluster")
	r.model = reference.Config{MinPartSize: minPartSize, ImmutableParts: rng.IntN(4) > 0}
	r.policies = []layout.Policy{{Name: "gold", Replicas: 3}}
	if rng.IntN(3) == 0 {
		r.policies = append(r.policies, layout.Policy{Name: "coded", Replicas: 4, EC: &layout.EC{Type: "isa_l_rs_vand", Data: 2, Parity: 2, Segment: ecSegmentSize}})
	}
	cfg := cluster.Config{
		Nodes: 4 + rng.IntN(len(r.policies)), Proxies: proxies, Clients: 1, Memcacheds: rng.IntN(2), PartPower: 2, UpdaterInterval: harness.Century,
		Net: simnet.Config{Buffer: netBuffer}, Group: r.injector.Install,
		Repair: cluster.Repair{Interval: harness.Century, OnDemand: true, Options: harness.DaemonOptionVariants(w)},
		Events: func(string) *event.Sink { return &event.Sink{ErrorLimit: r.noteErrorLimit} },
		Tune: func(l *layout.Cluster) {
			harness.Tune(l)
			harness.SetReclaimAge(l, harness.HealReclaimAge)
			harness.VaryOptions(w, l)
			if w.Stream("inline").IntN(2) == 0 {
				harness.DisableInlinePut(l)
			}
			l.Policies, l.AccessKeyAccount = r.policies, "test"
			l.Filters = map[string][]string{"s3api": {
				fmt.Sprint("min_segment_size = ", minPartSize), fmt.Sprint("immutable_parts = ", r.model.ImmutableParts),
				"anonymous_account = " + cluster.Account, "lifecycle = true",
			}}
		},
	}
	expirer := cfg.Repair.Options[daemon.ObjectExpirer]
	cfg.Repair.Options[daemon.ObjectExpirer] = append(expirer, fmt.Sprint("s3_parts_grace = ", partsGrace.Seconds()))
	if rng.IntN(2) == 0 {
		cfg.Disk = disk.Config{Latency: harness.SSDLatency}
	}
	cfg.Disk.Written = r.checkPlaintext
	return harness.VaryEncryption(w, cfg)
}

// checkPlaintext reports content that reaches a disk of a cluster that encrypts.
func (r *run) checkPlaintext(file string, data []byte) {
	if r.cluster != nil && r.cluster.Encryption() != nil && bytes.Contains(data, []byte(reference.Watermark)) && !r.failed() {
		r.violate("plaintext/body", "", "an object's body was written unencrypted to %s", file)
	}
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
	r.injector.Kill = func(machine string) { r.killProxy(ctx, machine) }
	network := r.cluster.Client(0)
	r.endpoint = &driver.Endpoint{Proxies: r.cluster.ProxyAddrs(), Now: r.cluster.Host(0).Clock.Now, Client: &http.Client{
		Timeout: requestTimeout, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		Transport: &http.Transport{
			DialContext:       func(ctx context.Context, _, addr string) (net.Conn, error) { return network.Dial(ctx, addr) },
			DisableKeepAlives: true, DisableCompression: true,
		},
	}}
	return r.endpoint.Prepare(ctx)
}

// sample runs a different script on each bucket.
func (r *run) sample(ctx context.Context) error {
	for i := range buckets {
		r.addBucket(fmt.Sprint("script ", i))
	}
	for n := 1; n <= phases && !r.failed(); n++ {
		if err := r.runPhase(ctx, r.drawPhase(n)); err != nil {
			return err
		}
	}
	return nil
}

// enumerate runs a script once to count the sub-requests of its last round, and then on a new
// bucket for each of them, with a fault there. A last round repeats the request, as a client would.
func (r *run) enumerate(ctx context.Context) error {
	const stream = "script"
	probe := r.addBucket(stream)
	g := probe.generator
	script := g.rounds(4+g.rng.IntN(turnsPerPhase), nil)
	size := pick(g.rng, 1, 1, 2)
	for len(script) == 0 || script[len(script)-1][0].Kind.Reads() || len(script[len(script)-1]) < size {
		script = append(script, g.round(size))
	}
	last := len(script) - 1
	script[last][0].fault, script[last][0].client = nil, ""
	if g.oneIn(2) {
		g.queue = []reference.Op{script[last][0].Op}
	}
	script = append(script, g.round(1))
	target := script[last][0].Step
	for i, rd := range script {
		script[i] = probe.enabled(rd)
		probe.play(ctx, script[i])
	}
	for _, f := range r.faultPoints(probe.traps[target], size > 1) {
		if !r.world.Part(fmt.Sprintf("the same requests on a new bucket, where in request %d %v", target, f)) {
			continue
		}
		b := r.addBucket(stream)
		b.generator = g
		for i, rd := range script {
			if i == last {
				rd = slices.Clone(rd)
				rd[0].fault = &f
			}
			b.play(ctx, rd)
		}
	}
	return r.endPhase(ctx)
}

// maxPoints limits the buckets of a run in mode exhaustive.
const maxPoints = 40

// faultPoints returns a fault for each sub-request in one of the two places.
func (r *run) faultPoints(t *message.Trap, overlapping bool) (points []message.Fault) {
	if t == nil {
		return nil
	}
	rng := r.world.Stream("fault points")
	f := pick(rng, messageFaults(beyond)...)
	if overlapping {
		f.Effect = message.Hold
	}
	filters, servers := t.Counts()
	n := map[bool]int{true: filters, false: servers}[f.Replicas == 0]
	for f.Index = 0; f.Index < min(n, maxPoints); f.Index++ {
		points = append(points, f)
	}
	return points
}

func (r *run) failed() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.report.Violations) > 0
}

func (r *run) violate(check, path, format string, args ...any) {
	r.addViolation(engine.Violation{Check: check, Path: path, At: r.world.Now(), Message: fmt.Sprintf(format, args...)})
}

func (r *run) addViolation(v engine.Violation) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.report.Violations = append(r.report.Violations, v)
}

func (r *run) countFault(kind string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.report.Faults[kind]++
}
