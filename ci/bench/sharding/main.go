// Command sharding measures container sharding on real processes, with three nodes and three
// replicas on loopback, and fails if a result misses its target.
//
//	make bench-sharding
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
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"apus/ci/interop/peer"
)

type options struct {
	dir, only           string
	rows, cleaveRows    int
	clients, rate, nice int
	window, timeout     time.Duration
	interval            time.Duration
	alone, keep         bool
}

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

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	if err := command().ExecuteContext(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "bench-sharding:", err)
		os.Exit(1)
	}
}

func command() *cobra.Command {
	var o options
	cmd := &cobra.Command{
		Use: "sharding", Short: "Measure container sharding under load, and cleaving against Python Swift",
		Args: cobra.NoArgs, SilenceUsage: true, SilenceErrors: true,
		RunE: func(cmd *cobra.Command, _ []string) error { return run(cmd.Context(), o) },
	}
	f := cmd.Flags()
	f.StringVar(&o.dir, "dir", "out", "directory on the disk to measure; a temporary subdirectory is created and removed")
	f.StringVar(&o.only, "only", "", "run one part: cleave or load")
	f.IntVar(&o.rows, "rows", 10_000_000, "rows of the container that is sharded under load")
	f.IntVar(&o.cleaveRows, "cleave-rows", 1_000_000, "rows of the container that both implementations cleave")
	f.IntVar(&o.clients, "clients", 8, "clients that PUT objects")
	f.IntVar(&o.rate, "rate", 200, "PUTs per second that the clients offer together; a high rate leaves them no pause")
	f.IntVar(&o.nice, "nice", 10, "nice value of the sharders under load; the default is that of their systemd unit")
	f.DurationVar(&o.window, "window", 5*time.Second, "period over which the PUT rate is measured")
	f.DurationVar(&o.interval, "interval", 10*time.Second, "interval of the sharders under load")
	f.DurationVar(&o.timeout, "timeout", 10*time.Minute, "longest time that sharding under load may take")
	f.BoolVar(&o.alone, "alone", false, "cleave only with apus, without a ratio")
	f.BoolVar(&o.keep, "keep", false, "keep the directory, with its logs and databases")
	return cmd
}

func (o options) validate() error {
	switch {
	case o.only != "" && o.only != "cleave" && o.only != "load":
		return fmt.Errorf("--only %s: choose cleave or load", o.only)
	case min(o.rows, o.cleaveRows) < minRows || o.rows%prefixes != 0 || o.cleaveRows%prefixes != 0:
		return fmt.Errorf("--rows %d --cleave-rows %d: both must be multiples of %d, and at least %d", o.rows, o.cleaveRows, prefixes, minRows)
	case o.clients < 1 || min(o.window, o.interval, o.timeout) <= 0:
		return fmt.Errorf("--clients %d --window %v --interval %v --timeout %v: all must be positive", o.clients, o.window, o.interval, o.timeout)
	case o.rate < 1 || o.rate > maxRate:
		return fmt.Errorf("--rate %d: choose 1 to %d", o.rate, maxRate)
	case o.only != "load" && !o.alone:
		return peer.CheckPythonSwift()
	}
	return nil
}

// bench is one run.
type bench struct {
	options
	root   string // the temporary directory
	bin    *peer.Binaries
	ports  *peer.Ports
	missed []string
}

func run(ctx context.Context, o options) error {
	if err := o.validate(); err != nil {
		return err
	}
	if err := os.MkdirAll(o.dir, 0o755); err != nil {
		return err
	}
	dir, err := os.MkdirTemp(o.dir, "bench-sharding")
	if err != nil {
		return err
	}
	if !o.keep {
		defer func() {
			_ = os.RemoveAll(dir)
			_ = exec.Command("fstrim", "--all").Run() // returns the space of a virtual disk; needs root
		}()
	}
	b := &bench{options: o, ports: peer.NewPorts()}
	if b.root, err = filepath.Abs(dir); err != nil {
		return err
	}
	if b.bin, err = peer.Build(".", b.root); err != nil {
		return err
	}
	if o.only != "load" {
		err = b.compareCleaving(ctx)
	}
	if err == nil && o.only != "cleave" {
		err = b.shardUnderLoad(ctx)
	}
	if len(b.missed) > 0 {
		err = errors.Join(err, errors.New("target missed: "+strings.Join(b.missed, ", ")))
	}
	return err
}

// note prints a measurement.
func note(name, format string, args ...any) {
	fmt.Printf("%-52s %s\n", name, fmt.Sprintf(format, args...))
}

// check prints a measurement that has a target.
func (b *bench) check(ok bool, name, format string, args ...any) {
	if !ok {
		b.missed, format = append(b.missed, name), format+"  MISSED"
	}
	note(name, format, args...)
}
