// Package scale measures whether the CPU time per object grows with the number of objects on a
// device, and how much memory a node and a proxy need. It prints Markdown tables. A missed
// target is reported but is not an error.
//
//	make bench-scale ARGS="--small 2000 --large 20000 --readers 0"
//
// The cluster has a proxy and two nodes, which run separately. Each node has one device with
// a replica of every object, so that the replicator has a peer to compare with. The objects
// have 64 bytes and share one container. At both counts the benchmark measures:
//
//   - the last PUTs before the count is reached;
//   - GETs of random objects;
//   - a replicator pass that has to hash the new objects, and then one that finds nothing new;
//   - an auditor pass without rate limits.
//
// CPU time is that of all processes of the cluster. The passes run on the first node, each in a
// new process, whose startup is included. The node's memory is the sum of the peaks of its
// servers, its replicator and its auditor: an upper bound for one process that runs them all.
//
// Finally, 1,000 clients read an object of 1 GiB slowly while the proxy's memory is monitored.
package scale

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"apus/ci/bench/load"
	"apus/ci/interop/peer"
	"apus/impl/tools/layout"
)

type options struct {
	dir                   string
	small, large, readers int
}

const (
	nodes      = 2
	partPower  = 6
	clients    = 32
	objectSize = 64
	getLength  = 5 * time.Second

	maxGrowth      = 1.2 // of the CPU time per object, from the small to the large count
	maxNodeMemory  = 200 << 20
	maxProxyMemory = 300 << 20
)

// Benchmark declares the flags of the benchmark and returns it.
func Benchmark(r *load.Run) func(context.Context) error {
	b := &bench{Run: r}
	r.BinaryFlag()
	r.IntFlag(&b.small, "small", 10_000, 1000, "number of objects on a device at the first measurement")
	r.IntFlag(&b.large, "large", 500_000, 2000, "number of objects on a device at the second measurement; a million take 28 GiB")
	r.IntFlag(&b.readers, "readers", 1000, 0, "clients that read 1 GiB slowly while the proxy's memory is monitored; 0 skips this")
	r.Require(func() error { return load.Unless(b.large >= 2*b.small, "--large must be at least twice --small") })
	return b.run
}

// checkSpace returns an error if the file system has too few free inodes or bytes.
func (o options) checkSpace(fs syscall.Statfs_t) error {
	// An object takes a directory, a file and, on ext4, a block of extended attributes.
	objects, suffixes := uint64(o.large), uint64(min(o.large, 4096<<partPower))
	inodes := nodes * (2*objects + suffixes)
	size := nodes * ((3*objects+suffixes)*4096 + 512*objects)
	if o.readers > 0 {
		size += nodes << 30
	}
	if fs.Files > 0 && fs.Ffree < inodes { // Files is 0 where inodes are unlimited
		return fmt.Errorf("%d objects need %d inodes, but %s has %d free; lower --large or choose another --dir", o.large, inodes, o.dir, fs.Ffree)
	}
	if free := fs.Bavail * uint64(fs.Bsize); free < size {
		return fmt.Errorf("%d objects need %d MiB, but %s has %d MiB free; lower --large or choose another --dir", o.large, size>>20, o.dir, free>>20)
	}
	return nil
}

// bench is one run.
type bench struct {
	*load.Run
	options
	cluster  load.Cluster
	nodePIDs []int // the first node's manager and worker
	stored   int
}

// result holds the measurements at one object count.
type result struct {
	cpu    [5]time.Duration // PUT, GET, two replicator passes and an auditor pass, per object
	memory [3]int64         // peaks of the servers, the replicator and the auditor
}

func (b *bench) run(ctx context.Context) (err error) {
	var fs syscall.Statfs_t
	b.dir = filepath.Dir(b.Dir)
	if err := syscall.Statfs(b.dir, &fs); err != nil {
		return err
	}
	if err := b.checkSpace(fs); err != nil {
		return err
	}
	plan := b.Plan("cluster", peer.Apus, nodes, nodes)
	plan.OneProcess, plan.Tune = false, func(l *layout.Cluster) { l.PartPower = partPower }
	if b.cluster, err = b.Up(ctx, plan); err != nil {
		return err
	}
	var others []int
	for node := nodes - 1; node >= 0; node-- { // restart each node as "apus node", the first one last
		b.cluster.End(node, false)
		others = b.cluster.PIDs()
		if err := b.cluster.Begin(ctx, node, peer.Apus); err != nil {
			return err
		}
	}
	b.cluster.Retain, b.cluster.Flush = math.MaxInt64, b.Sync
	if err := b.cluster.Prepare(ctx, []load.Row{{Op: load.Put, Size: objectSize}}); err != nil {
		return err
	}
	pids := b.cluster.PIDs() // in start order, each process after its children
	b.nodePIDs = pids[slices.Index(pids, others[len(others)-1])+1:]
	small, err := b.measure(ctx, b.small)
	if err != nil {
		return err
	}
	large, err := b.measure(ctx, b.large)
	if err != nil {
		return err
	}
	b.print(small, large)
	if b.readers == 0 {
		return nil
	}
	peak, err := b.cluster.SlowReaders(ctx, b.readers, b.cluster.Proxies[0])
	if err == nil {
		fmt.Printf("Peak memory of the proxy with %d slow readers: %d MiB; target under %d MiB: %s.\n",
			b.readers, peak>>20, maxProxyMemory>>20, load.Verdict(peak < maxProxyMemory))
	}
	return err
}

// fill stores objects until there are count, and returns the CPU time per PUT.
func (b *bench) fill(ctx context.Context, count int) (time.Duration, error) {
	row := load.Row{Op: load.Put, Size: objectSize, Clients: clients, MaxOps: count - b.stored - clients}
	s, err := b.cluster.Measure(ctx, row, math.MaxInt64)
	if err == nil {
		b.stored = count
		b.Logf("%d objects, %.0f PUTs/s", count, s.PerSec)
	}
	return s.CPU, err
}

func (b *bench) measure(ctx context.Context, count int) (r result, err error) {
	// The last step is the measured one. It is long enough to include periodic work.
	step := max(b.small/2, count/10)
	for left := (count-b.stored)/step - 1; left >= 0; left-- {
		if r.cpu[0], err = b.fill(ctx, count-left*step); err != nil {
			return r, err
		}
	}
	get, err := b.cluster.Measure(ctx, load.Row{Op: load.GetAny, Size: objectSize, Clients: clients}, getLength)
	if err != nil {
		return r, err
	}
	r.cpu[1] = get.CPU
	for i, daemon := range []string{"object-replicator", "object-replicator", "object-auditor"} {
		cpu, memory, err := b.pass(ctx, daemon)
		if err != nil {
			return r, fmt.Errorf("%s: %w", daemon, err)
		}
		r.cpu[2+i], r.memory[1+i/2] = cpu/time.Duration(count), max(r.memory[1+i/2], memory)
	}
	r.memory[0], err = load.PeakMemory(b.nodePIDs...)
	return r, err
}

const daemonSections = `
[object-replicator]
[object-auditor]
log_time = 86400
files_per_second = 1000000000
bytes_per_second = 1000000000000
zero_byte_files_per_second = 0
`

// pass runs one pass of a daemon on the first node. It returns the CPU time of the daemon and
// the cluster, and the daemon's peak memory.
func (b *bench) pass(ctx context.Context, daemon string) (cpu time.Duration, memory int64, err error) {
	l, conf := b.cluster.Layout, filepath.Join(b.cluster.Dir, "daemons.conf")
	if err := os.WriteFile(conf, []byte(l.ServerConf(l.Nodes[0], "object")+daemonSections), 0o600); err != nil {
		return 0, 0, err
	}
	var log bytes.Buffer
	cmd, before := exec.CommandContext(ctx, b.cluster.Programs.Path("apus"), daemon, conf, "--once"), b.cluster.CPU()
	cmd.Stdout, cmd.Stderr = &log, &log
	if err := cmd.Start(); err != nil {
		return 0, 0, err
	}
	exited := make(chan error, 1)
	go func() { exited <- cmd.Wait() }()
	for { // The peak in the exit status would include the memory of this process.
		select {
		case <-time.After(5 * time.Millisecond):
			peak, _ := load.PeakMemory(cmd.Process.Pid) // 0 once it has exited
			memory = max(memory, peak)
		case err := <-exited:
			if err == nil {
				err = b.checkPass(daemon)
			}
			if err != nil {
				return 0, 0, fmt.Errorf("%w\n%s", err, &log)
			}
			return b.cluster.CPU() - before + cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime(), memory, nil
		}
	}
}

// checkPass checks in the recon cache that the daemon's last pass did its work without errors.
func (b *bench) checkPass(daemon string) error {
	text, err := os.ReadFile(filepath.Join(b.cluster.Layout.Nodes[0].ConfDir, "recon", "object.recon"))
	if err != nil {
		return err
	}
	var stats struct {
		Audit       struct{ Passes int }             `json:"object_auditor_stats_ALL"`
		Replication struct{ Hashmatch, Failure int } `json:"replication_stats"`
	}
	if err := json.Unmarshal(text, &stats); err != nil {
		return err
	}
	if daemon == "object-auditor" && stats.Audit.Passes != b.stored {
		return fmt.Errorf("%d of %d objects passed the audit: %s", stats.Audit.Passes, b.stored, text)
	}
	if r := stats.Replication; r.Hashmatch != 1<<partPower || r.Failure > 0 {
		return fmt.Errorf("the %d partitions were not all in sync: %s", 1<<partPower, text)
	}
	return nil
}

func (b *bench) print(small, large result) {
	counts := fmt.Sprintf("%d objects | %d objects", b.small, b.large)
	cpu, memory := load.NewTable("CPU µs per object | "+counts+" | ratio | target | result"), load.NewTable("peak memory, MiB | "+counts+" | target | result")
	for i, name := range []string{"PUT", "GET", "replicator pass after the PUTs", "replicator pass in sync", "auditor pass"} {
		growth := load.Ratio(large.cpu[i], small.cpu[i])
		cpu.Add(name, small.cpu[i].Seconds()*1e6, large.cpu[i].Seconds()*1e6, growth, fmt.Sprint("at most ", maxGrowth), load.Verdict(growth <= maxGrowth))
	}
	var sum [2]int64
	for i, name := range []string{"servers", "replicator", "auditor"} {
		memory.Add(name, small.memory[i]>>20, large.memory[i]>>20)
		sum[0], sum[1] = sum[0]+small.memory[i], sum[1]+large.memory[i]
	}
	memory.Add("node: the sum", sum[0]>>20, sum[1]>>20, fmt.Sprint("under ", maxNodeMemory>>20), load.Verdict(max(sum[0], sum[1]) < maxNodeMemory))
	fmt.Printf("%s%s", cpu, memory)
}
