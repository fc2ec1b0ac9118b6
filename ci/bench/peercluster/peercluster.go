// Package peercluster compares an apus cluster with one of Debian's Python Swift. Both have a
// proxy, four storage nodes and three replicas, and are measured on the same disk, with the
// same clients, in one run.
//
// Rounds alternate between the clusters, and the table shows the medians of the rounds with
// the ratios of the rates and of the 99th percentiles. The benchmark fails if a ratio is below
// its target. Each client's first operation in a round is not measured. The processes of the
// cluster that is not being measured are stopped (SIGSTOP), because an idle Python Swift uses
// a fifth of a CPU.
//
// In both clusters a PUT is durable on a quorum of three nodes before the response. A round of
// PUTs creates new objects and ends once everything is in its final place on disk, so that
// deferred work is measured as well.
//
// Then 200 clients each read a 1 GiB object slowly from the apus proxy for a while, and the
// memory of its process must stay below 200 MiB.
//
// With --erasure-coding there are six nodes, objects have 4 data and 2 parity fragments, and
// only the 1 MiB rows are measured. The proxy may then also buffer two segments per slow
// reader.
//
// The apus cluster is one process ("apus node") with the storage nodes, the updaters and the
// proxy: its daemons share disk syncs and communicate in memory. --proxy-apart runs the proxy
// in a separate process, as on a dedicated machine. Python Swift has no such mode, so it runs
// a process for every server, with one worker per CPU. The rows of the listed container are
// written directly to the container servers.
package peercluster

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"apus/ci/bench/load"
	"apus/ci/interop/peer"
	"apus/impl/swift"
	"apus/impl/tools/layout"
)

const (
	replicas = 3
	// Erasure coding parameters.
	data, parity = 4, 2
	segment      = 1 << 20
	// p99Ratio is the minimum ratio of Python Swift's 99th percentile latency to that of apus.
	p99Ratio = 5
	// maxProxyMemory limits the proxy's resident memory while it serves the slow readers.
	maxProxyMemory = 200 << 20
)

// bench is one run.
type bench struct {
	*load.Run
	clients, readers               int
	names                          []string
	check, apusOnly, separateProxy bool
	ecType                         string
	sides                          []load.Cluster // apus is the first
}

// Benchmark declares the flags of the benchmark and returns it.
func Benchmark(r *load.Run) func(context.Context) error {
	b, f := &bench{Run: r}, r.Flags
	r.RoundFlags(5, 4*time.Second)
	r.IntFlag(&b.clients, "clients", 32, 1, "concurrent connections")
	f.StringSliceVar(&b.names, "rows", nil, "rows to measure: "+strings.Join(b.rowNames(), ", ")+"; default all")
	f.BoolVar(&b.check, "check", true, "fail if a target is missed")
	f.BoolVar(&b.apusOnly, "alone", false, "measure only apus, without ratios; useful for profiling")
	f.BoolVar(&b.separateProxy, "proxy-apart", false, "run the apus proxy in a separate process, as on a dedicated machine")
	r.IntFlag(&b.readers, "readers", 200, 0, "clients that read 1 GiB slowly while the proxy's memory is monitored; 0 skips this check")
	f.StringVar(&b.ecType, "erasure-coding", "", "measure a 4+2 policy of this ec_type, such as isa_l_rs_vand")
	r.Require(func() error {
		if err := load.CheckNames("--rows", b.names, b.rowNames()); err != nil || b.apusOnly {
			return err
		}
		return peer.CheckPythonSwift()
	})
	return b.run
}

// target is a row and the speedup that apus must reach on it.
type target struct {
	name  string
	op    load.Operation
	size  int
	ratio float64
}

func (b *bench) targets() []target {
	if b.ecType != "" {
		return []target{{"put-1m", load.Put, 1 << 20, 5}, {"get-1m", load.Get, 1 << 20, 8}}
	}
	return []target{
		{"put-4k", load.Put, 4 << 10, 12},
		{"get-4k", load.Get, 4 << 10, 15},
		{"put-1m", load.Put, 1 << 20, 2},
		{"get-1m", load.Get, 1 << 20, 5},
		{"list-10k", load.List, 10000, 10},
	}
}

func (b *bench) rowNames() (names []string) {
	for _, t := range b.targets() {
		names = append(names, t.name)
	}
	return names
}

func (b *bench) run(ctx context.Context) error {
	runtime.GOMAXPROCS(1) // enough for the clients; idle threads would take time from the servers
	targets := slices.DeleteFunc(b.targets(), func(t target) bool { return len(b.names) > 0 && !slices.Contains(b.names, t.name) })
	var rows []load.Row
	for _, t := range targets {
		rows = append(rows, load.Row{Op: t.op, Size: t.size, Clients: b.clients})
	}
	err := b.start(ctx, peer.Apus, rows)
	if err == nil && !b.apusOnly {
		err = b.start(ctx, peer.PythonSwift, rows)
	}
	if err != nil {
		return err
	}
	results, err := load.Alternate(b.Run, rows, b.sides, func(r load.Row, c load.Cluster) (load.Sample, error) {
		if err := b.switchTo(c); err != nil {
			return load.Sample{}, err
		}
		return c.Measure(ctx, r, b.Length)
	})
	if err != nil {
		return err
	}
	b.print(targets, rows, results)
	if err := b.switchTo(b.sides[0]); err != nil || b.readers == 0 {
		return err
	}
	limit := int64(maxProxyMemory)
	if b.ecType != "" {
		limit += int64(b.readers) * 2 * segment
	}
	peak, err := b.sides[0].SlowReaders(ctx, b.readers, b.sides[0].Proxies[0])
	if err == nil {
		fmt.Printf("Peak memory of the proxy with %d slow readers of 1 GiB: %d MiB; target at most %d MiB: %s.\n",
			b.readers, peak>>20, limit>>20, b.Target("memory of the proxy", peak <= limit))
	}
	return err
}

// start starts a cluster and stores what the rows read.
func (b *bench) start(ctx context.Context, m peer.Implementation, rows []load.Row) error {
	plan := b.Plan(string(m), m, 4, replicas)
	plan.SeparateProxy, plan.Default = b.separateProxy, load.ServerOptions(runtime.NumCPU(), "ERROR")
	if b.ecType != "" {
		plan.Storage = slices.Repeat([]peer.Implementation{m}, data+parity)
		plan.Tune = func(l *layout.Cluster) {
			l.Policies = []layout.Policy{{
				Name: "coded", Replicas: data + parity, EC: &layout.EC{Type: b.ecType, Data: data, Parity: parity, Segment: segment},
			}}
		}
	}
	c, err := b.Up(ctx, plan)
	if err != nil {
		return err
	}
	b.sides, c.Flush = append(b.sides, c), b.Sync
	err = c.Prepare(ctx, rows)
	if last := rows[len(rows)-1]; err == nil && last.Op == load.List {
		err = fillListing(ctx, c, last.Size)
	}
	return err
}

// fillListing inserts n rows into every replica of the listed container, with one UPDATE
// request each.
func fillListing(ctx context.Context, c load.Cluster, n int) error {
	rings, err := c.Layout.Rings()
	if err != nil {
		return err
	}
	hasher, err := swift.NewHasher("", c.Layout.HashSuffix)
	if err != nil {
		return err
	}
	path := swift.Path{Account: filepath.Base(c.Base), Container: load.Listing}
	ring := rings["container"]
	part := ring.Partition(hasher.Hash(path))
	body, err := listingRows(n)
	if err != nil {
		return err
	}
	for _, d := range ring.Primaries(part) {
		url := fmt.Sprintf("http://%s/%s/%d%s", d.Addr(), d.Device, part, path)
		req, err := http.NewRequestWithContext(ctx, "UPDATE", url, bytes.NewReader(body))
		if err != nil {
			return err
		}
		req.Header.Set("X-Timestamp", "1700000000.00000")
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			return err
		}
		resp.Body.Close()
		if resp.StatusCode/100 != 2 {
			return fmt.Errorf("UPDATE %s: %s", url, resp.Status)
		}
	}
	return nil
}

// listingRows returns n rows in the format that container replicators send.
func listingRows(n int) ([]byte, error) {
	rows := make([]map[string]any, n)
	for i := range rows {
		rows[i] = map[string]any{
			"name": fmt.Sprintf("object-%08d", i), "created_at": "1700000000.00000", "size": 4096, "content_type": "application/octet-stream",
			"etag": "d41d8cd98f00b204e9800998ecf8427e", "deleted": 0, "storage_policy_index": 0,
			"ctype_timestamp": "1700000000.00000", "meta_timestamp": "1700000000.00000",
		}
	}
	return json.Marshal(rows)
}

// switchTo resumes c and pauses the other cluster, which would use CPU even when idle:
// thirteen Python servers and their workers wake up often enough to use a fifth of a CPU.
func (b *bench) switchTo(c load.Cluster) error {
	for _, other := range b.sides {
		if other.Cluster != c.Cluster {
			if err := other.Pause(); err != nil {
				return err
			}
		}
	}
	return c.Resume()
}

func (b *bench) print(targets []target, rows []load.Row, results [][]load.Samples) {
	verdict := func(name string, met bool) string {
		if b.check {
			return b.Target(name, met)
		}
		return load.Verdict(met)
	}
	t := load.NewTable("request | cluster | ops/s | p50 ms | p99 ms | rate ratio | target | p99 ratio | target")
	for i, target := range targets {
		ours := results[i][0].Median()
		if b.apusOnly {
			t.Add(rows[i], "apus", ours.PerSec, ours.P50, ours.P99)
			continue
		}
		theirs := results[i][1].Median()
		rate, tail := ours.PerSec/theirs.PerSec, load.Ratio(theirs.P99, ours.P99)
		t.Add(rows[i], "apus", ours.PerSec, ours.P50, ours.P99, rate, fmt.Sprint(target.ratio, ": ", verdict("rate of "+target.name, rate >= target.ratio)),
			"1/"+load.Number(tail), fmt.Sprint("1/", p99Ratio, ": ", verdict("p99 of "+target.name, tail >= p99Ratio)))
		t.Add("", "swift "+peer.Version, theirs.PerSec, theirs.P50, theirs.P99)
	}
	b.Print(t)
}
