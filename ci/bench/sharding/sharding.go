// Package sharding measures container sharding on real processes, with three nodes and three
// replicas on loopback, and fails if a result misses its target.
//
// The part "cleave" gives the same container of --cleave-rows rows, with the same shard ranges, to
// an apus cluster and to one of Debian's Python Swift. The three sharders of a cluster make one pass
// each, one after the other. A pass is timed by the sharder's own report to recon, which leaves out
// the start of the process. CPU time is that of all processes.
//
// The part "load" lets automatic sharding split a container of --rows rows into 20 shards, while
// clients PUT empty objects and list pages through the proxy, and the replicators run. The servers,
// the updaters and the proxy are one process; each sharder and replicator is another. All share the
// machine with the clients. The PUT rate of each window is compared with the rate before the
// sharders start.
package sharding

import (
	"context"
	"fmt"
	"time"

	"apus/ci/bench/load"
	"apus/ci/interop/peer"
)

// Targets.
const (
	rateTarget    = 0.5 // of the PUT rate before sharding
	pageTarget    = 50 * time.Millisecond
	memoryTarget  = 200 << 20
	speedupTarget = 5
)

const (
	minRows = 20_000
	maxRate = 100_000
)

// bench is one run.
type bench struct {
	*load.Run
	only                      string
	rows, cleaveRows          int
	clients, rate, nice       int
	window, timeout, interval time.Duration
	alone                     bool
}

// Benchmark declares the flags of the benchmark and returns it.
func Benchmark(r *load.Run) func(context.Context) error {
	b, f := &bench{Run: r}, r.Flags
	f.StringVar(&b.only, "only", "", "run one part: cleave or load")
	r.IntFlag(&b.rows, "rows", 10_000_000, minRows, "rows of the container that is sharded under load")
	r.IntFlag(&b.cleaveRows, "cleave-rows", 1_000_000, minRows, "rows of the container that both implementations cleave")
	r.IntFlag(&b.clients, "clients", 8, 1, "clients that PUT objects")
	r.IntFlag(&b.rate, "rate", 200, 1, "PUTs per second that the clients offer together; a high rate leaves them no pause")
	f.IntVar(&b.nice, "nice", 10, "nice value of the sharders under load; the default is that of their systemd unit")
	r.DurationFlag(&b.window, "window", 5*time.Second, "period over which the PUT rate is measured")
	r.DurationFlag(&b.interval, "interval", 10*time.Second, "interval of the sharders under load")
	r.DurationFlag(&b.timeout, "timeout", 10*time.Minute, "longest time that sharding under load may take")
	f.BoolVar(&b.alone, "alone", false, "cleave only with apus, without a ratio")
	f.BoolVar(&r.Keep, "keep", false, "keep the directory, with its logs and databases")
	r.Require(b.validate)
	return func(ctx context.Context) (err error) {
		if b.only != "load" {
			err = b.compareCleaving(ctx)
		}
		if err == nil && b.only != "cleave" {
			err = b.shardUnderLoad(ctx)
		}
		return err
	}
}

func (b *bench) validate() error {
	switch {
	case b.only != "" && b.only != "cleave" && b.only != "load":
		return fmt.Errorf("--only %s: choose cleave or load", b.only)
	case b.rows%prefixes != 0 || b.cleaveRows%prefixes != 0:
		return fmt.Errorf("--rows %d --cleave-rows %d: both must be multiples of %d", b.rows, b.cleaveRows, prefixes)
	case b.rate > maxRate:
		return fmt.Errorf("--rate %d: choose 1 to %d", b.rate, maxRate)
	case b.only != "load" && !b.alone:
		return peer.CheckPythonSwift()
	}
	return nil
}

// note prints a measurement.
func note(name, format string, args ...any) {
	fmt.Printf("%-52s %s\n", name, fmt.Sprintf(format, args...))
}

// check prints a measurement that has a target.
func (b *bench) check(ok bool, name, format string, args ...any) {
	note(name, "%s: %s", fmt.Sprintf(format, args...), b.Target(name, ok))
}
