// Package container measures the apus container and account servers with a million rows, and
// fails if a result misses its target.
//
// The servers run as separate processes on loopback, in a new directory under --dir. Rows are
// inserted one by one (an object row PUT, acknowledged once durable, over --clients keep-alive
// connections) and in bulk (REPLICATE merge_items, UPDATE, and broker.MergeItems in this
// process), until the database has --rows rows. Single rows arrive in scattered name order;
// bulk inserts are measured first in name order and then in scattered order. Listings are
// measured on the container that was filled row by row, with the server limited to one core.
package container

import (
	"context"
	"fmt"
	"os"
	"runtime"
	"strconv"
	"strings"
	"time"

	"apus/ci/bench/load"
	"apus/ci/interop/peer"
	"apus/impl/tools/layout"
)

type options struct{ rows, batch, clients int }

// Targets: rows per second, and the maximum latency of a listing page.
const (
	singleRowTarget = 5_000
	bulkTarget      = 50_000
	pageTarget      = 150 * time.Millisecond
)

// node is one run: an apus container server and account server that share one device.
type node struct {
	*load.Run
	layout.Node
	servers map[string]*load.Server // by kind, such as "container"
	table   *load.Table
}

// Benchmark declares the flags of the benchmark and returns it.
func Benchmark(r *load.Run) func(context.Context) error {
	var o options
	r.IntFlag(&o.rows, "rows", 1_000_000, 2*pageSize, "rows in each database; a multiple of --batch and not of 7919")
	r.IntFlag(&o.batch, "batch", 10_000, 1, "rows in a bulk request")
	r.IntFlag(&o.clients, "clients", 32, 1, "concurrent connections")
	r.Require(func() error {
		return load.Unless(o.rows%o.batch == 0 && o.rows%stride != 0, "--rows %d: must be a multiple of --batch %d, and not of %d", o.rows, o.batch, stride)
	})
	return func(ctx context.Context) error {
		l, err := r.WriteNodes("node", 1, 4, load.ServerOptions(0, "ERROR"))
		if err != nil {
			return err
		}
		n := &node{r, l.Nodes[0], map[string]*load.Server{}, load.NewTable("measured | got | target | verdict")}
		if err := n.measure(ctx, o); err != nil {
			return err
		}
		fmt.Printf("%s%d rows, %d clients, %d in a bulk request; listings: medians of %d, one core\n", n.table, o.rows, o.clients, o.batch, pageFetches)
		return nil
	}
}

// serve starts or restarts the server of the given kind, limited to that many cores.
func (n *node) serve(ctx context.Context, kind string, cores int) (err error) {
	if d := n.servers[kind]; d != nil {
		d.Stop()
	}
	if err = os.Setenv("GOMAXPROCS", strconv.Itoa(cores)); err == nil {
		n.servers[kind], err = n.Serve(ctx, peer.Apus, n.Node, kind)
	}
	return err
}

func (n *node) add(name, got, target string, met bool) {
	n.Logf("%s: %s", name, got)
	n.table.Add(name, got, target, n.Target(name, met))
}

func (n *node) addRate(name string, rows int, took time.Duration, target float64) {
	got := float64(rows) / took.Seconds()
	n.add(name, fmt.Sprintf("%.0f rows/s", got), fmt.Sprintf("> %.0f", target), got > target)
}

func (n *node) measure(ctx context.Context, o options) error {
	for _, kind := range []string{"container", "account"} {
		if err := n.serve(ctx, kind, runtime.NumCPU()); err != nil {
			return err
		}
	}
	all, last, err := n.insertRowByRow(ctx, o)
	if err != nil {
		return fmt.Errorf("rows one by one: %w", err)
	}
	n.addRate("rows one by one over HTTP", o.rows, all, singleRowTarget)
	n.addRate("the last tenth of them", o.rows/10, last, singleRowTarget)
	for _, order := range orders {
		for _, b := range bulkMethods() {
			what := b.name + ", " + order.name
			took, err := b.run(ctx, n, o, order.by, strings.ReplaceAll(order.name, " ", "-"))
			if err != nil {
				return fmt.Errorf("%s: %w", what, err)
			}
			n.addRate(what, o.rows, took, bulkTarget)
		}
	}
	if err := n.serve(ctx, "container", 1); err != nil {
		return err
	}
	for _, l := range listings(o) {
		took, err := n.list(l)
		if err != nil {
			return fmt.Errorf("%s: %w", l.name, err)
		}
		n.add(l.name, fmt.Sprintf("%.1f ms", took.Seconds()*1e3), "< "+pageTarget.String(), took < pageTarget)
	}
	return ctx.Err()
}
