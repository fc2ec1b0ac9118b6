// Command replicator compares a pass of the apus object-replicator with one of Debian's Python
// Swift, on the same disks: three nodes that are fully in sync. It fails unless apus is at
// least --factor times as fast.
//
//	go run ./ci/bench/replicator
//	go run ./ci/bench/replicator --objects 100000 --dir /dev/shm
//
// The objects are empty files with valid names, because a pass over nodes that are in sync
// opens none of them. Each replicator runs against servers of its own implementation, Python
// Swift first. The first passes of each are not measured: Python Swift has to hash everything,
// and apus finds that already done. The duration of a pass is the one that the replicator
// reports (object_replication_time), which excludes startup. Memory is the sum of the
// peaks of its processes.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"apus/ci/bench/load"
	"apus/ci/interop/peer"
	"apus/impl/ring"
	"apus/impl/swift"
	"apus/impl/tools/layout"
)

type options struct {
	dir                        string
	objects, partPower, rounds int
	factor                     float64
}

const (
	nodes      = 3
	hashSuffix = "bench"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	if err := command().ExecuteContext(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "bench-replicator:", err)
		os.Exit(1)
	}
}

func command() *cobra.Command {
	var o options
	cmd := &cobra.Command{
		Use: "replicator", Short: "Compare a pass of the apus object-replicator with Debian's Python Swift",
		Args: cobra.NoArgs, SilenceUsage: true, SilenceErrors: true,
		RunE: func(cmd *cobra.Command, _ []string) error { return run(cmd.Context(), o) },
	}
	f := cmd.Flags()
	f.StringVar(&o.dir, "dir", "out", "directory on the disk to measure; a temporary subdirectory is created and removed")
	f.IntVar(&o.objects, "objects", 10_000, "number of objects, each on all three nodes; 12 KiB per replica")
	f.IntVar(&o.partPower, "part-power", 10, "base-2 logarithm of the number of partitions")
	f.IntVar(&o.rounds, "rounds", 3, "measured passes per implementation")
	f.Float64Var(&o.factor, "factor", 10, "minimum speedup of apus over Python Swift")
	return cmd
}

func run(ctx context.Context, o options) error {
	if o.rounds < 1 || o.objects < 1 || o.partPower < 1 || o.partPower > 20 {
		return errors.New("--rounds and --objects must be positive, --part-power from 1 to 20")
	}
	if err := peer.CheckPythonSwift(); err != nil {
		return err
	}
	if err := os.MkdirAll(o.dir, 0o755); err != nil {
		return err
	}
	dir, err := os.MkdirTemp(o.dir, "bench-replicator")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if dir, err = filepath.Abs(dir); err != nil {
		return err
	}
	c, err := newCluster(dir, o)
	if err != nil {
		return err
	}
	if err := c.fill(ctx, o.objects); err != nil {
		return err
	}
	results := map[peer.Implementation]result{}
	for _, m := range []peer.Implementation{peer.PythonSwift, peer.Apus} {
		if results[m], err = c.measure(ctx, m, o.rounds); err != nil {
			return fmt.Errorf("%s: %w", m, err)
		}
	}
	return compare(results, o)
}

// cluster describes the nodes on disk.
type cluster struct {
	dir    string
	bin    *peer.Binaries
	layout layout.Cluster
	ring   *ring.Ring
}

func newCluster(dir string, o options) (*cluster, error) {
	bin := filepath.Join(dir, "bin")
	if err := os.MkdirAll(bin, 0o755); err != nil {
		return nil, err
	}
	b, err := peer.Build(".", bin)
	if err != nil {
		return nil, err
	}
	c := &cluster{dir: dir, bin: b.Quiet(), layout: layout.Cluster{
		Replicas: nodes, PartPower: o.partPower, RingSeed: 1, HashSuffix: hashSuffix, Default: serverOptions(),
	}}
	ports := peer.NewPorts()
	for i := range nodes {
		n, err := peer.NewNode(ports, dir, i+1)
		if err != nil {
			return nil, err
		}
		c.layout.Nodes = append(c.layout.Nodes, n)
	}
	rings, err := c.layout.Rings()
	if err != nil {
		return nil, err
	}
	c.ring = rings["object"]
	for _, n := range c.layout.Nodes {
		if err := c.layout.WriteNode(peer.FS(), n, rings); err != nil {
			return nil, err
		}
		text, err := os.ReadFile(conf(n))
		if err != nil {
			return nil, err
		}
		if err := os.WriteFile(conf(n), append(text, "\n[object-replicator]\ninterval = 1\n"...), 0o644); err != nil {
			return nil, err
		}
	}
	return c, nil
}

// serverOptions returns the options of both implementations, without request logging.
func serverOptions() []string {
	lines := slices.DeleteFunc(peer.Common(), func(line string) bool { return strings.HasPrefix(line, "log_level") })
	return append(lines, "log_level = WARNING")
}

// fill creates the objects.
func (c *cluster) fill(ctx context.Context, objects int) error {
	hasher, err := swift.NewHasher("", hashSuffix)
	if err != nil {
		return err
	}
	stamp := swift.TimestampOf(time.Now()).Internal()
	for i := range objects {
		if err := ctx.Err(); err != nil {
			return err
		}
		hash := hasher.Hash(swift.Path{Account: "AUTH_bench", Container: "c", Object: strconv.Itoa(i)})
		part := strconv.FormatUint(uint64(c.ring.Partition(hash)), 10)
		for _, n := range c.layout.Nodes {
			dir := filepath.Join(n.DeviceDir, n.Devices[0], "objects", part, hash.Suffix(), hash.String())
			if err := os.MkdirAll(dir, 0o755); err != nil {
				return err
			}
			if err := os.WriteFile(filepath.Join(dir, stamp+".data"), nil, 0o600); err != nil {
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

func (c *cluster) measure(ctx context.Context, m peer.Implementation, rounds int) (r result, err error) {
	for _, n := range c.layout.Nodes {
		addr := n.IP + ":" + strconv.Itoa(n.Ports.Object)
		d, err := c.bin.Serve(ctx, m, "object-server", n.SwiftDir, conf(n), filepath.Join(c.dir, "log", n.Name+string(m)), addr)
		if err != nil {
			return r, err
		}
		defer d.Stop()
	}
	n := c.layout.Nodes[0]
	if err := os.RemoveAll(reconPath(n)); err != nil {
		return r, err
	}
	d, err := c.bin.Start(m, "object-replicator", n.SwiftDir, conf(n), filepath.Join(c.dir, "log", "replicator"+string(m)))
	if err != nil {
		return r, err
	}
	defer d.Stop()
	var passes []time.Duration
	for last := 0.0; len(passes) < rounds+warmupPasses; {
		took, at, err := lastPass(n)
		if err != nil {
			return r, fmt.Errorf("%w\n%s", err, d.Tail())
		}
		if at != last {
			last, passes = at, append(passes, took)
		}
		select {
		case <-ctx.Done():
			return r, ctx.Err()
		case <-time.After(50 * time.Millisecond):
		}
	}
	passes = passes[warmupPasses:]
	slices.Sort(passes)
	r.pass = passes[len(passes)/2]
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

func compare(results map[peer.Implementation]result, o options) error {
	t := tabwriter.NewWriter(os.Stdout, 0, 8, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(t, "object-replicator\tobjects\tpass\tmemory\t")
	for _, m := range []peer.Implementation{peer.PythonSwift, peer.Apus} {
		r := results[m]
		fmt.Fprintf(t, "%s\t%d\t%v\t%d MB\t\n", m, o.objects, r.pass.Round(time.Millisecond), r.memory>>20)
	}
	if err := t.Flush(); err != nil {
		return err
	}
	faster := float64(results[peer.PythonSwift].pass) / float64(max(results[peer.Apus].pass, 1))
	fmt.Printf("apus is %.1f times as fast\n", faster)
	if faster < o.factor {
		return fmt.Errorf("apus must be at least %g times as fast", o.factor)
	}
	return nil
}
