// Command failover measures what clients notice of nodes that restart or hang.
//
//	make bench-failover
//
// It starts a proxy, memcached and storage nodes as separate processes with default timeouts. Clients
// write and read objects in four policies: replicated and erasure-coded, each eventually and strongly
// consistent. First every node is restarted as soon as the previous one is listening again. Then one
// node is paused with SIGSTOP. The command fails if any request fails, or if a 99th percentile reaches 3 s.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"sync"
	"syscall"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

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

type options struct {
	binary, dir    string
	nodes, clients int
	down, paused   time.Duration
	kill           bool
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	if err := command().ExecuteContext(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "bench-failover:", err)
		os.Exit(1)
	}
}

func command() *cobra.Command {
	var o options
	cmd := &cobra.Command{
		Use: "failover", Short: "Measure what clients notice of nodes that restart or hang",
		Args: cobra.NoArgs, SilenceUsage: true, SilenceErrors: true,
		RunE: func(cmd *cobra.Command, _ []string) error { return run(cmd.Context(), o, cmd.OutOrStdout()) },
	}
	f := cmd.Flags()
	f.StringVar(&o.binary, "binary", "bin/apus", "the apus binary")
	f.StringVar(&o.dir, "dir", "out", "directory for the cluster; a temporary subdirectory is created and removed")
	f.IntVar(&o.nodes, "nodes", 4, "storage nodes; erasure coding uses all of them, two for parity")
	f.IntVar(&o.clients, "clients", 4, "concurrent connections per policy")
	f.DurationVar(&o.down, "down", 5*time.Second, "how long each node is down during its restart")
	f.DurationVar(&o.paused, "paused", 30*time.Second, "how long a node is paused")
	f.BoolVar(&o.kill, "kill", false, "stop nodes with SIGKILL instead of SIGTERM")
	return cmd
}

func (o options) policies() []layout.Policy {
	code := &layout.EC{Type: "liberasurecode_rs_vand", Data: o.nodes - parity, Parity: parity, Segment: 1 << 20}
	return []layout.Policy{
		{Name: "eventual", Replicas: 3}, {Name: "strong", Replicas: 3, Strong: true},
		{Name: "coded", Replicas: o.nodes, EC: code}, {Name: "strong-coded", Replicas: o.nodes, EC: code, Strong: true},
	}
}

// bench is a running cluster with one endpoint per policy.
type bench struct {
	options
	cluster   *peer.Cluster
	endpoints []*load.Endpoint
}

func run(ctx context.Context, o options, out io.Writer) error {
	if o.nodes <= parity || o.clients < 1 {
		return fmt.Errorf("--nodes %d --clients %d: use at least %d nodes and one client", o.nodes, o.clients, parity+1)
	}
	dir, remove, err := load.TempDir(o.dir, "bench-failover")
	if err != nil {
		return err
	}
	defer remove()
	bin, err := peer.Prebuilt(o.binary, dir)
	if err != nil {
		return err
	}
	plan := load.Plan(dir, o.nodes, 3)
	plan.OneProcess, plan.Tune = false, func(l *layout.Cluster) { l.Policies, l.PartPower = o.policies(), partPower }
	b := &bench{options: o}
	if b.cluster, err = peer.Up(ctx, bin, peer.NewPorts(), plan); err != nil {
		return err
	}
	defer b.cluster.Down()
	if err := b.prepare(ctx); err != nil {
		return fmt.Errorf("%w\n%s", err, b.cluster.Logs())
	}
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "fault\tpolicy\tmethod\trequests\tfailed\tmedian\tp99\tmax")
	err = errors.Join(b.measure(ctx, table, "rolling restart", b.restartAll), b.measure(ctx, table, "one node paused", b.pauseOne))
	return errors.Join(table.Flush(), err)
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
		e, err := load.Login(b.cluster.Auth[0], "test:tester", "testing")
		if err != nil {
			return err
		}
		e.Policy, b.endpoints = p.Name, append(b.endpoints, e)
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
func (b *bench) measure(ctx context.Context, table io.Writer, name string, fault func(context.Context) error) error {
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
			ms := func(p int) time.Duration { return o.Percentile(p).Round(time.Millisecond) }
			fmt.Fprintf(table, "%s\t%s\t%s\t%d\t%d\t%v\t%v\t%v\n", name, e.Policy, method, len(o.Latencies), len(o.Failures), ms(50), ms(99), ms(100))
			problems := slices.Clone(o.Failures[:min(len(o.Failures), maxReports)])
			if o.Percentile(99) >= maxP99 {
				problems = append(problems, fmt.Errorf("the p99 of %s is %v, and must be below %v", method, ms(99), maxP99))
			}
			for _, p := range problems {
				err = errors.Join(err, fmt.Errorf("%s, %s: %w", name, e.Policy, p))
			}
		}
	}
	return err
}
