// Package iam is the scenario for the iam filter. Administrators change users, roles and a managed policy through several proxies,
// while the users send requests with access keys, sessions and Swift tokens. A random fault plan runs first. Then one proxy is cut off
// from a majority of the records' replicas, for less or more than outage_grace.
//
// The same workload runs beside some cases of a managed cluster, whose proxies have a cache each; see [Workload].
//
// The option profile selects the faults of the plan. requests.txt has the faults and all operations.
//
// # Violations
//
//   - iam/order: No order of the changes of one record explains their responses.
//   - iam/revoked, iam/refused: A request succeeded, or got 401 or 403, although no state of the last 10 seconds justifies that.
//     For a proxy that may be unable to read the records, the limit is outage_grace.
//   - iam/unavailable: An operation got 5xx without a fault, or a login at the proxy that is cut off did although its user is cached.
//   - iam/status: A request got any other status.
//   - iam/secret: A secret or a token was written to a disk, a log or memcached.
//
// Accounts, OIDC providers, expiry, bucket policies and the reuse of an access key's name are not checked.
package iam

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"apus/faults/budget"
	"apus/faults/nemesis"
	"apus/faults/plan"
	"apus/impl/daemon"
	"apus/impl/host"
	"apus/impl/tools/layout"
	"apus/sim/cluster"
	"apus/sim/engine"
	"apus/sim/scenario/harness"
)

const (
	proxies = 3
	// revocationTime is the promise under test, so it is not taken from the filter.
	revocationTime = 10 * time.Second
	outageGrace    = 45 * time.Second
	planTime       = 60 * time.Second
	// recoveryTime is how long a fault can have effects after its end: requests time out, and then their nodes are error-limited.
	recoveryTime = 15 * time.Second
	outageStart  = planTime + recoveryTime + revocationTime
	filterSecret = "the filter's secret has 32 bytes"
)

// run is the state of Run.
type run struct {
	world   *engine.World
	cluster *cluster.Cluster
	clients []*harness.Client // one for each proxy, with the token of the account's owner
	clocks  []host.Clock      // likewise
	// disturbed reports whether a fault can have made an operation fail.
	disturbed func(exchange) bool
	faults    plan.Plan // without the outage
	outage    budget.Impairment
	end       time.Duration // of the workload

	mu       sync.Mutex
	report   *engine.Report
	records  []*record
	requests []*request
	roleIDs  map[string]int // the change that created a role, by the role's ID
	secrets  []string
	written  map[string][]byte // everything that must not contain a secret, by place
	lines    []string
}

// Run runs the scenario.
func Run(ctx context.Context, w *engine.World) (*engine.Report, error) {
	profile, err := nemesis.ByName(cmp.Or(w.Options[harness.ProfileOption], "swarm"))
	if err != nil {
		return nil, engine.Usage(err)
	}
	r := newRun(w)
	r.disturbed = r.meetsFault
	r.secrets = []string{filterSecret, base64.StdEncoding.EncodeToString([]byte(filterSecret))}
	cfg := r.config()
	all := r.drawFaults(profile, cfg)
	report, err := harness.RunCluster(ctx, w, cfg, r.report, func(c *cluster.Cluster) error {
		r.cluster = c
		return r.play(ctx, all)
	})
	if err != nil {
		return nil, err
	}
	r.checkHistory(r.permittedAge(cfg.Topology()))
	r.checkSecrets()
	report.Faults = r.cluster.FiredByKind(all)
	report.Artifacts = map[string][]byte{"requests.txt": []byte(all.String() + "\n" + strings.Join(r.lines, "\n") + "\n")}
	return report, nil
}

func newRun(w *engine.World) *run {
	return &run{world: w, report: &engine.Report{}, records: newRecords(), roleIDs: map[string]int{}, written: map[string][]byte{}}
}

func (r *run) config() cluster.Config {
	rng := r.world.Stream("cluster")
	cfg := cluster.Config{Nodes: 3 + rng.IntN(2), Proxies: proxies, Memcacheds: 1, Clients: proxies, PartPower: 2}
	strong := rng.IntN(3) == 0
	if strong || rng.IntN(2) == 0 { // otherwise a replica that has missed a change stays stale
		cfg.Repair = cluster.Repair{Interval: 20 * time.Second, Only: []daemon.Kind{daemon.ObjectReplicator}}
	}
	cfg.Tune = func(l *layout.Cluster) {
		harness.Tune(l)
		l.IAMSecret, l.Policies = r.secrets[1], []layout.Policy{{Name: "gold", Replicas: 3, Strong: strong}}
		l.Filters = map[string][]string{"iam": {fmt.Sprint("outage_grace = ", outageGrace.Seconds())}}
	}
	cfg.Disk.Latency = harness.SSDLatency
	cfg.Disk.Written = func(_ string, data []byte) {
		if r.cluster != nil { // the configuration files have been written
			r.observe("a disk", data)
		}
	}
	cfg.LoggedText = func(line []byte) { r.observe("a log", line) }
	cfg.Nets = func(_ string, n host.Net) host.Net { return cacheTap{n, r} }
	return cfg
}

// drawFaults returns the random plan, followed by the outage.
func (r *run) drawFaults(profile nemesis.Profile, cfg cluster.Config) plan.Plan {
	for _, e := range profile.Draw(r.world.Stream("faults"), cfg.Topology(), budget.DefaultRules(), planTime) {
		if r.world.Part(e.String()) {
			r.faults = append(r.faults, e)
		}
	}
	rng, all := r.world.Stream("outage"), slices.Clone(r.faults)
	length := []time.Duration{revocationTime, outageGrace + revocationTime}[rng.IntN(2)]
	r.outage = budget.Impairment{Node: proxyName(rng.IntN(proxies)), From: outageStart, To: outageStart + length}
	r.end = r.outage.To + recoveryTime + revocationTime
	for _, node := range rng.Perm(cfg.Nodes)[1:] {
		all = append(all, plan.Event{At: outageStart, For: length, Kind: "partition", Target: r.outage.Node, Way: plan.Both, Peer: fmt.Sprint("node", node+1)})
	}
	return all
}

func proxyName(i int) string { return fmt.Sprint("proxy", i+1) }

func (r *run) play(ctx context.Context, faults plan.Plan) error {
	for i := range proxies {
		k, err := harness.Dial(ctx, r.cluster, i)
		if err != nil {
			return err
		}
		r.clients, r.clocks = append(r.clients, k), append(r.clocks, r.cluster.Host(i).Clock)
	}
	if err := r.setUp(ctx); err != nil {
		return err
	}
	if _, err := r.world.AwaitZero(); err != nil {
		return err
	}
	var clients sync.WaitGroup
	defer clients.Wait()
	r.startClients(ctx, &clients)
	return plan.Run(ctx, faults, r.cluster, func(step plan.Step) { r.world.Trace("fault", step.String()) })
}

func (r *run) startClients(ctx context.Context, clients *sync.WaitGroup) {
	clients.Go(func() { r.administer(ctx) })
	for _, user := range r.records[:users] {
		clients.Go(func() { r.work(ctx, user) })
	}
}

func (r *run) violate(kind string, at time.Duration, detail, format string, args ...any) {
	r.report.Violations = append(r.report.Violations, engine.Violation{Check: "iam/" + kind, Message: fmt.Sprintf(format, args...), Detail: detail, At: at})
}

func (r *run) observe(place string, data []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.written[place] = append(r.written[place], data...)
}

func (r *run) checkSecrets() {
	for _, place := range slices.Sorted(maps.Keys(r.written)) {
		data := r.written[place]
		r.world.Mark("iam: searched " + place)
		for _, secret := range r.secrets {
			r.report.Checks++
			if i := bytes.Index(data, []byte(secret)); i >= 0 {
				r.violate("secret", r.end, fmt.Sprintf("%q", data[max(0, i-200):i+len(secret)]), "the secret %.40q was written to %s", secret, place)
				break
			}
		}
	}
}

// cacheTap observes what a process sends to memcached.
type cacheTap struct {
	host.Net
	run *run
}

func (t cacheTap) Dial(ctx context.Context, addr string) (net.Conn, error) {
	conn, err := t.Net.Dial(ctx, addr)
	if err == nil && strings.HasSuffix(addr, ":11211") {
		conn = cacheConn{conn, t.run}
	}
	return conn, err
}

type cacheConn struct {
	net.Conn
	run *run
}

func (c cacheConn) Write(p []byte) (int, error) {
	c.run.observe("memcached", p)
	return c.Conn.Write(p)
}
