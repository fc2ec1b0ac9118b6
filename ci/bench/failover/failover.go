// Package failover measures what clients notice of nodes that restart or hang.
//
// It starts a proxy, memcached and storage nodes as separate processes with default timeouts. Clients
// write and read objects in four policies: replicated and erasure-coded, each eventually and strongly
// consistent. First every node is restarted as soon as the previous one is listening again. Then one
// node is paused with SIGSTOP. The benchmark fails if any request fails, or if a 99th percentile reaches 3 s.
package failover

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"apus/ci/bench/load"
	"apus/ci/interop/peer"
	"apus/impl/host"
	"apus/impl/tools/layout"
)

const (
	maxP99     = 3 * time.Second
	thinkTime  = 100 * time.Millisecond
	parity     = 2
	partPower  = 4
	maxReports = 3 // failures per row
)

// bench is one run. Its cluster has one endpoint per policy.
type bench struct {
	*load.Run
	nodes, clients int
	down, paused   time.Duration
	kill           bool
	cluster        load.Cluster
	endpoints      []*load.Endpoint
}

// Benchmark declares the flags of the benchmark and returns it.
func Benchmark(r *load.Run) func(context.Context) error {
	b := &bench{Run: r}
	r.BinaryFlag()
	r.IntFlag(&b.nodes, "nodes", 4, parity+1, "storage nodes; erasure coding uses all of them, two for parity")
	r.IntFlag(&b.clients, "clients", 4, 1, "concurrent connections per policy")
	r.Flags.DurationVar(&b.down, "down", 5*time.Second, "how long each node is down during its restart")
	r.Flags.DurationVar(&b.paused, "paused", 30*time.Second, "how long a node is paused")
	r.Flags.BoolVar(&b.kill, "kill", false, "stop nodes with SIGKILL instead of SIGTERM")
	return b.run
}

func (b *bench) policies() []layout.Policy {
	code := &layout.EC{Type: "liberasurecode_rs_vand", Data: b.nodes - parity, Parity: parity, Segment: 1 << 20}
	return []layout.Policy{
		{Name: "eventual", Replicas: 3}, {Name: "strong", Replicas: 3, Strong: true},
		{Name: "coded", Replicas: b.nodes, EC: code}, {Name: "strong-coded", Replicas: b.nodes, EC: code, Strong: true},
	}
}

func (b *bench) run(ctx context.Context) (err error) {
	plan := b.Plan("cluster", peer.Apus, b.nodes, 3)
	plan.OneProcess, plan.Tune = false, func(l *layout.Cluster) { l.Policies, l.PartPower = b.policies(), partPower }
	if b.cluster, err = b.Up(ctx, plan); err != nil {
		return err
	}
	if err := b.prepare(ctx); err != nil {
		return err
	}
	t := load.NewTable(fmt.Sprint("fault | policy | method | requests | failed | median ms | p99 ms | max ms | p99 under ", maxP99))
	defer fmt.Print(t)
	return errors.Join(b.measure(ctx, t, "rolling restart", b.restartAll), b.measure(ctx, t, "one node paused", b.pauseOne))
}

// prepare starts the background daemons of all nodes, and creates a container in each policy.
func (b *bench) prepare(ctx context.Context) error {
	for node := range b.nodes {
		b.cluster.End(node, false)
		if err := b.cluster.Begin(ctx, node, peer.Apus); err != nil {
			return err
		}
	}
	for _, p := range b.policies() {
		e := *b.cluster.Endpoint
		e.Policy, b.endpoints = p.Name, append(b.endpoints, &e)
		var rows []load.Row
		if p.Strong { // the first voter configuration of a partition needs all nodes, so write to every partition
			e.Objects, rows = 10<<partPower, []load.Row{{Op: load.Get, Size: 1}}
		}
		if err := e.Prepare(ctx, rows); err != nil {
			return err
		}
	}
	return nil
}

func (b *bench) restartAll(ctx context.Context) error {
	for node := range b.nodes {
		b.cluster.End(node, b.kill)
		if err := errors.Join(host.Sleep(ctx, b.down), b.cluster.Begin(ctx, node, peer.Apus)); err != nil {
			return err
		}
	}
	return nil
}

func (b *bench) pauseOne(ctx context.Context) error {
	return errors.Join(b.cluster.PauseNode(0), host.Sleep(ctx, b.paused), b.cluster.Resume())
}

// measure runs clients in all policies during a fault, and writes a row for each policy and method.
func (b *bench) measure(ctx context.Context, t *load.Table, name string, fault func(context.Context) error) error {
	observing, stop := context.WithCancel(ctx)
	seen := make([][2]load.Observation, len(b.endpoints))
	var clients sync.WaitGroup
	for i, e := range b.endpoints {
		clients.Go(func() {
			// Bodies that are sent with the headers, after 100 Continue, and in several segments.
			seen[i][0], seen[i][1] = e.Observe(observing, b.clients, []int{4 << 10, 100_000, 4 << 10, 100_000, 3 << 20}, thinkTime)
		})
	}
	err := errors.Join(host.Sleep(ctx, time.Second), fault(ctx))
	stop()
	clients.Wait()
	for i, e := range b.endpoints {
		for k, method := range []string{"PUT", "GET"} {
			o := &seen[i][k]
			t.Add(name, e.Policy, method, len(o.Latencies), len(o.Failures), o.Percentile(50), o.Percentile(99), o.Percentile(100),
				b.Target(fmt.Sprintf("%s, %s: the p99 of %s", name, e.Policy, method), o.Percentile(99) < maxP99))
			for _, p := range o.Failures[:min(len(o.Failures), maxReports)] {
				err = errors.Join(err, fmt.Errorf("%s, %s: %w", name, e.Policy, p))
			}
		}
	}
	return err
}
