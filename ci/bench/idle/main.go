// Command idle sets up a managed cluster of three machines with two disks each and two policies, on loopback addresses.
// It measures how soon the cluster is healthy, and its CPU time and logs while idle, first empty and then with buckets.
//
//	make bench-idle ARGS='--part-power 16'
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/pflag"

	"apus/ci/bench/load"
)

type options struct {
	binary, dir           string
	power, buckets        int
	settle, idle, timeout time.Duration
}

func main() {
	var o options
	pflag.StringVar(&o.binary, "binary", "bin/apus", "apus binary to measure")
	pflag.StringVar(&o.dir, "dir", "out", "directory on the disk to measure; a temporary subdirectory is created and removed")
	pflag.IntVar(&o.power, "part-power", 12, "partition power of all rings; above 12 the targets are doubled")
	pflag.IntVar(&o.buckets, "buckets", 1000, "buckets in the second idle period; 0 omits it")
	pflag.DurationVar(&o.settle, "settle", 8*time.Minute, "time for the daemons to report and compare the new buckets; the empty cluster gets at most a minute")
	pflag.DurationVar(&o.idle, "idle", 5*time.Minute, "duration of each idle period; the default includes one pass of each auditor")
	pflag.DurationVar(&o.timeout, "timeout", 30*time.Minute, "time after which to stop waiting for a healthy cluster")
	pflag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	if err := run(ctx, o); err != nil {
		fmt.Fprintln(os.Stderr, "bench-idle:", err)
		os.Exit(1)
	}
}

// The targets up to partition power 12. Those of an idle cluster apply to each machine.
const (
	maxSecondsToHealthy = 15
	maxPercentOfCore    = 2
	maxLogMBPerHour     = 1
)

func run(ctx context.Context, o options) error {
	if o.buckets < 0 || o.idle <= 0 {
		return errors.New("--idle must be positive, and --buckets must not be negative")
	}
	root, remove, err := load.TempDir(o.dir, "bench-idle")
	if err != nil {
		return err
	}
	defer remove()
	c, t := newCluster(o, root), &table{factor: 1}
	defer c.stop()
	if o.power > 12 {
		t.factor = 2
	}
	if err := c.setUp(ctx); err != nil {
		return err
	}
	if err := t.addStartup(ctx, c); err != nil {
		return err
	}
	err = t.addIdle(ctx, c, "empty", min(o.settle, time.Minute))
	if err == nil && o.buckets > 0 {
		if err = c.createBuckets(ctx); err == nil {
			err = t.addIdle(ctx, c, fmt.Sprint(o.buckets, " buckets"), o.settle)
		}
	}
	load.PrintTable(os.Stdout, fmt.Sprintf("partition power %d | measured | target | verdict", o.power), 1, t.lines)
	if err == nil && t.missed {
		err = errors.New("a target is missed")
	}
	return err
}

type table struct {
	factor float64 // of the targets
	lines  []string
	missed bool
}

// add adds a line, which has no target if limit is 0. It also reports it as progress.
func (t *table) add(name string, value, limit float64) {
	target := " | "
	if limit *= t.factor; limit > 0 {
		target, t.missed = fmt.Sprintf("%g | %s", limit, load.Verdict(value < limit)), t.missed || value >= limit
	}
	t.lines = append(t.lines, fmt.Sprintf("%s | %.2f | %s", name, value, target))
	fmt.Fprintf(os.Stderr, "%s: %.2f\n", name, value)
}

// addStartup adds the second policy once the cluster is healthy, because a cluster without rings refuses it.
func (t *table) addStartup(ctx context.Context, c *cluster) error {
	if err := c.awaitHealthy(ctx, "replicated"); err != nil {
		return err
	}
	t.add("last join to healthy, s", time.Since(c.joined).Seconds(), maxSecondsToHealthy)
	t.add("CPU time of a machine until then, s", c.busiest(make([]usage, machines)).cpu.Seconds(), 0)
	begun := time.Now()
	_, err := c.command(ctx, 0, "add-policy", "archive", "--erasure-coding", "2+1", "--yes")
	if err == nil {
		err = c.awaitHealthy(ctx, "archive")
	}
	if err == nil {
		t.add("add-policy to healthy, s", time.Since(begun).Seconds(), maxSecondsToHealthy)
	}
	return err
}

func (t *table) addIdle(ctx context.Context, c *cluster, state string, settle time.Duration) error {
	if err := sleep(ctx, settle); err != nil {
		return err
	}
	before := c.usages()
	if err := sleep(ctx, c.idle); err != nil {
		return err
	}
	used := c.busiest(before)
	t.add(state+": CPU, % of a core", 100*used.cpu.Seconds()/c.idle.Seconds(), maxPercentOfCore)
	t.add(state+": logs, MB an hour", float64(used.logBytes)/1e6/c.idle.Hours(), maxLogMBPerHour)
	return c.awaitHealthy(ctx, "archive") // a process that has exited is idle too
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
