package managed

import (
	"context"
	"fmt"
	"os"
	"time"

	"apus/ci/bench/load"
	"apus/impl/host"
)

// The targets up to partition power 12. Those of an idle cluster apply to each machine.
const (
	maxSecondsToHealthy = 15
	maxPercentOfCore    = 2
	maxLogMBPerHour     = 1
)

// idle is one run of Idle.
type idle struct {
	*load.Run
	cluster
	power, buckets int
	settle, period time.Duration
	table          *load.Table
}

// Idle sets up a cluster with two policies on loopback addresses. It measures how soon the cluster is healthy,
// and its CPU time and logs while idle, first empty and then with buckets.
func Idle(r *load.Run) func(context.Context) error {
	b := &idle{Run: r}
	r.BinaryFlag()
	r.IntFlag(&b.power, "part-power", 12, 1, "partition power of all rings; above 12 the targets are doubled")
	r.IntFlag(&b.buckets, "buckets", 1000, 0, "buckets in the second idle period; 0 omits it")
	r.Flags.DurationVar(&b.settle, "settle", 8*time.Minute, "time for the daemons to report and compare the new buckets; the empty cluster gets at most a minute")
	r.DurationFlag(&b.period, "idle", 5*time.Minute, "duration of each idle period; the default includes one pass of each auditor")
	r.DurationFlag(&b.timeout, "timeout", 30*time.Minute, "time after which to stop waiting for a healthy cluster")
	return b.run
}

func (b *idle) run(ctx context.Context) (err error) {
	b.binary, b.table = b.Binary, load.NewTable(fmt.Sprintf("partition power %d | measured | target | verdict", b.power))
	defer fmt.Print(b.table)
	if b.machines, err = newMachines(b.Run, "apus"); err != nil {
		return err
	}
	if err := b.setUp(ctx, b.Run, "--part-power", fmt.Sprint(b.power)); err != nil {
		return err
	}
	if err := b.measureStartup(ctx); err != nil {
		return err
	}
	if err := b.measureIdle(ctx, "empty", min(b.settle, time.Minute)); err != nil || b.buckets == 0 {
		return err
	}
	e := &load.Endpoint{Host: b.machines[0].endpoint(), S3: &b.admin}
	for n := range b.buckets {
		if err := e.Create(ctx, fmt.Sprint("bucket-", n), nil); err != nil {
			return err
		}
	}
	return b.measureIdle(ctx, fmt.Sprint(b.buckets, " buckets"), b.settle)
}

// add adds a line to the table, which has no target if limit is 0. It also reports it as progress.
func (b *idle) add(name string, value, limit float64) {
	if b.Logf("%s: %.2f", name, value); b.power > 12 {
		limit *= 2
	}
	if limit == 0 {
		b.table.Add(name, value)
	} else {
		b.table.Add(name, value, fmt.Sprint(limit), b.Target(name, value < limit))
	}
}

// measureStartup adds the second policy once the cluster is healthy, because a cluster without rings refuses it.
func (b *idle) measureStartup(ctx context.Context) error {
	if err := b.awaitHealthy(ctx, "replicated"); err != nil {
		return err
	}
	b.add("last join to healthy, s", time.Since(b.joined).Seconds(), maxSecondsToHealthy)
	b.add("CPU time of a machine until then, s", b.busiest(make([]usage, machines)).cpu.Seconds(), 0)
	begun := time.Now()
	_, err := b.command(b.machines[0], "add-policy", "archive", "--erasure-coding", "2+1", "--yes")
	if err == nil {
		err = b.awaitHealthy(ctx, "archive")
	}
	if err == nil {
		b.add("add-policy to healthy, s", time.Since(begun).Seconds(), maxSecondsToHealthy)
	}
	return err
}

func (b *idle) measureIdle(ctx context.Context, state string, settle time.Duration) error {
	if err := host.Sleep(ctx, settle); err != nil {
		return err
	}
	before := b.usages()
	if err := host.Sleep(ctx, b.period); err != nil {
		return err
	}
	used := b.busiest(before)
	b.add(state+": CPU, % of a core", 100*used.cpu.Seconds()/b.period.Seconds(), maxPercentOfCore)
	b.add(state+": logs, MB an hour", float64(used.logBytes)/1e6/b.period.Hours(), maxLogMBPerHour)
	return b.awaitHealthy(ctx, "archive") // a process that has exited is idle too
}

// usage is what the processes of a machine have used.
type usage struct {
	cpu      time.Duration
	logBytes int64
}

func (b *idle) usages() (all []usage) {
	for _, m := range b.machines {
		u := usage{cpu: load.CPUTime(m.pids()...)}
		if info, err := os.Stat(m.path("log")); err == nil {
			u.logBytes = info.Size()
		}
		all = append(all, u)
	}
	return all
}

// busiest returns the most that any machine has used since before.
func (b *idle) busiest(before []usage) (most usage) {
	for n, u := range b.usages() {
		most = usage{max(most.cpu, u.cpu-before[n].cpu), max(most.logBytes, u.logBytes-before[n].logBytes)}
	}
	return most
}
