// Package replicator compares a pass of the apus object-replicator with one of Debian's Python
// Swift, on the same disks: three nodes that are fully in sync. It fails unless apus is at
// least --factor times as fast.
//
//	go run ./ci/bench replicator --objects 100000 --dir /dev/shm
//
// The objects are empty files with valid names, because a pass over nodes that are in sync
// opens none of them. Each replicator runs against servers of its own implementation, Python
// Swift first. The first passes of each are not measured: Python Swift has to hash everything,
// and apus finds that already done. The duration of a pass is the one that the replicator
// reports (object_replication_time), which excludes startup. Memory is the sum of the
// peaks of its processes.
package replicator

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"apus/ci/bench/load"
	"apus/ci/interop/peer"
	"apus/impl/host"
	"apus/impl/swift"
	"apus/impl/tools/layout"
)

const nodes = 3

// cluster is one run.
type cluster struct {
	*load.Run
	objects, partPower int
	factor             float64
	layout             *layout.Cluster
}

// Benchmark declares the flags of the benchmark and returns it.
func Benchmark(r *load.Run) func(context.Context) error {
	c := &cluster{Run: r}
	r.IntFlag(&c.objects, "objects", 10_000, 1, "number of objects, each on all three nodes; 12 KiB per replica")
	r.IntFlag(&c.partPower, "part-power", 10, 1, "base-2 logarithm of the number of partitions, up to 20")
	r.IntFlag(&r.Rounds, "rounds", 3, 1, "measured passes per implementation")
	r.Flags.Float64Var(&c.factor, "factor", 10, "minimum speedup of apus over Python Swift")
	r.Require(func() error {
		return load.Unless(c.partPower <= 20, "--part-power %d: must be at most 20", c.partPower)
	})
	r.Require(peer.CheckPythonSwift)
	return c.run
}

func (c *cluster) run(ctx context.Context) (err error) {
	if c.layout, err = c.WriteNodes("nodes", nodes, c.partPower, load.ServerOptions(0, "WARNING")); err != nil {
		return err
	}
	first := c.layout.Nodes[0]
	if err := os.WriteFile(conf(first), []byte(c.layout.ServerConf(first, "object")+"\n[object-replicator]\ninterval = 1\n"), 0o644); err != nil {
		return err
	}
	if err := c.fill(ctx); err != nil {
		return err
	}
	t := load.NewTable("object-replicator | objects | pass, ms | memory, MiB")
	var passes []time.Duration
	for _, m := range []peer.Implementation{peer.PythonSwift, peer.Apus} {
		r, err := c.measure(ctx, m)
		if err != nil {
			return fmt.Errorf("%s: %w", m, err)
		}
		passes = append(passes, r.pass)
		t.Add(m, c.objects, r.pass, r.memory>>20)
	}
	faster := float64(passes[0]) / float64(max(passes[1], 1))
	fmt.Printf("%sapus is %.1f times as fast; target at least %g: %s\n", t, faster, c.factor, c.Target("speed of a pass", faster >= c.factor))
	return nil
}

// fill creates the objects.
func (c *cluster) fill(ctx context.Context) error {
	rings, err := c.layout.Rings()
	if err != nil {
		return err
	}
	hasher, err := swift.NewHasher("", load.HashSuffix)
	if err != nil {
		return err
	}
	stamp := swift.TimestampOf(time.Now()).Internal()
	for i := range c.objects {
		if err := ctx.Err(); err != nil {
			return err
		}
		hash := hasher.Hash(swift.Path{Account: "AUTH_bench", Container: "c", Object: strconv.Itoa(i)})
		part := strconv.FormatUint(uint64(rings["object"].Partition(hash)), 10)
		for _, n := range c.layout.Nodes {
			dir := filepath.Join(n.DeviceDir, n.Devices[0], "objects", part, hash.Suffix(), hash.String())
			if err := os.MkdirAll(dir, 0o755); err != nil {
				return err
			}
			file := filepath.Join(dir, stamp+".data")
			if err := os.WriteFile(file, nil, 0o600); err != nil {
				return err
			}
			// apus takes a device out of service if its files have no metadata. The value is an empty pickled dict.
			if err := syscall.Setxattr(file, "user.swift.metadata", []byte("\x80\x02}."), 0); err != nil {
				return err
			}
		}
	}
	return nil
}

type result struct {
	pass   time.Duration // median
	memory int64         // bytes
}

// warmupPasses is the number of initial passes that are not measured.
const warmupPasses = 2

func (c *cluster) measure(ctx context.Context, m peer.Implementation) (r result, err error) {
	for _, n := range c.layout.Nodes {
		d, err := c.Serve(ctx, m, n, "object")
		if err != nil {
			return r, err
		}
		defer d.Stop()
	}
	n := c.layout.Nodes[0]
	if err := os.RemoveAll(reconPath(n)); err != nil {
		return r, err
	}
	programs, err := c.Programs()
	if err != nil {
		return r, err
	}
	d, err := programs.Start(m, "object-replicator", n.SwiftDir, conf(n), filepath.Join(c.Dir, "replicator"+string(m)))
	if err != nil {
		return r, err
	}
	defer d.Stop()
	var passes []time.Duration
	for last := 0.0; len(passes) < c.Rounds+warmupPasses; {
		took, at, err := lastPass(n)
		if err != nil {
			return r, fmt.Errorf("%w\n%s", err, d.Tail())
		}
		if at != last {
			last, passes = at, append(passes, took)
		}
		if err := host.Sleep(ctx, 50*time.Millisecond); err != nil {
			return r, err
		}
	}
	r.pass = load.Median(passes[warmupPasses:])
	r.memory, err = load.PeakMemory(d.PIDs()...)
	return r, err
}

func conf(n layout.Node) string      { return filepath.Join(n.ConfDir, "object-server.conf") }
func reconPath(n layout.Node) string { return filepath.Join(n.ConfDir, "recon", "object.recon") }

// lastPass returns the duration and end time of the last pass, or zeros before the first.
func lastPass(n layout.Node) (took time.Duration, at float64, err error) {
	text, err := os.ReadFile(reconPath(n))
	if errors.Is(err, os.ErrNotExist) || len(text) == 0 {
		return 0, 0, nil
	}
	if err != nil {
		return 0, 0, err
	}
	var stats struct {
		Minutes float64                      `json:"object_replication_time"`
		Last    float64                      `json:"object_replication_last"`
		Stats   struct{ Failure, Rsync int } `json:"replication_stats"`
	}
	if err := json.Unmarshal(text, &stats); err != nil {
		return 0, 0, err
	}
	if stats.Stats.Failure+stats.Stats.Rsync > 0 {
		return 0, 0, fmt.Errorf("the nodes are not in sync: %s", text)
	}
	return time.Duration(stats.Minutes * float64(time.Minute)), stats.Last, nil
}
