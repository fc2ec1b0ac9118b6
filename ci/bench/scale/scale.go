// Package scale measures what a small object costs on a device whose inodes fit into memory, and on one whose
// inodes do not. It needs root.
//
//	make bench-scale ARGS="--small 2000 --large 20000 --memory 128 --sample 500"
//
// The cluster is a managed one with its defaults, one machine and one XFS device. The servers and daemons run in a
// cgroup with a memory limit. At both object counts the benchmark measures:
//
//   - a replicator pass with valid suffix hashes, which has no peer to compare them with;
//   - the replicator on a sample of the partitions, whose hashes.pkl has been removed;
//   - the auditor, without rate limits, on another sample;
//   - S3 GETs of random objects, and S3 PUTs of new ones.
//
// Each pass is a new process, whose startup is included. A new replicator also counts the objects, for which it lists
// their directories even if the hashes are valid.
//
// The cgroup alone would hide most cache misses, because Linux does not charge it for XFS's buffers, which hold the
// inodes as they are on disk. The benchmark therefore also limits the bytes that the device has read since it was
// mounted: see warmUp. That limit applies only between measurements, which is why they use samples. The pass with
// valid hashes is complete and exceeds it, so its reads are a lower bound.
package scale

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"apus/ci/bench/load"
)

const (
	clients      = 32
	objectSize   = 1 << 10
	bucket       = "bench"
	roundTimeout = 10 * time.Minute
	startTimeout = 2 * time.Minute // also for stopping
)

// bench is one run.
type bench struct {
	*load.Run
	small, large, sample, memoryMiB int

	disk   *disk
	cgroup *cgroup
	node   *node
	store  *store
	// The tables of the results.
	costs, sizes *load.Table
}

// Benchmark declares the flags of the benchmark and returns it.
func Benchmark(r *load.Run) func(context.Context) error {
	b := &bench{Run: r}
	r.BinaryFlag()
	r.IntFlag(&b.small, "small", 200_000, 1000, "number of objects at the first measurement")
	r.IntFlag(&b.large, "large", 2_000_000, 2000, "number of objects at the second measurement; a million take 5 GiB")
	r.IntFlag(&b.memoryMiB, "memory", 2048, 128, "memory limit of the node in MiB, including the kernel's caches")
	r.IntFlag(&b.sample, "sample", 4000, 100, "number of objects in each measurement")
	r.Require(func() error { return load.Unless(b.large >= 2*b.small, "--large must be at least twice --small") })
	r.Require(func() error {
		return load.Unless(b.small >= 4*b.sample, "--small must be at least four times --sample")
	})
	r.Require(func() error { return load.Unless(os.Getuid() == 0, "mounting a file system needs root") })
	r.Require(enterMountNamespace)
	return b.run
}

func (b *bench) run(ctx context.Context) (err error) {
	b.costs = load.NewTable("per object | objects | per second | CPU µs | device reads | KiB read | KiB written | peak RSS, MiB")
	b.sizes = load.NewTable("objects | disk KiB per object | cgroup, MiB | its slab, MiB | read since the mount, MiB")
	defer func() { fmt.Print(b.costs, b.sizes) }()
	if b.disk, err = newDisk(b.Run, int64(b.large)*6<<10+3<<30); err != nil {
		return err
	}
	if b.cgroup, err = newCgroup(b.Run, int64(b.memoryMiB)<<20); err != nil {
		return err
	}
	if b.node, err = newNode(ctx, b.Run, b.disk, b.cgroup); err != nil {
		return err
	}
	if b.store, err = newStore(b.node); err != nil {
		return err
	}
	empty := b.disk.used()
	for _, count := range []int{b.small, b.large} {
		if err := b.store.fill(ctx, b.Run, count); err != nil {
			return err
		}
		perObject := float64(b.disk.used()-empty) / float64(count) / 1024
		if err := b.warmUp(ctx); err != nil {
			return err
		}
		total, slab := b.cgroup.usage()
		b.sizes.Add(count, perObject, total>>20, slab>>20, b.disk.readSinceMount()>>20)
		if err := b.measureAll(ctx, count); err != nil {
			return err
		}
		if err := b.node.stop(ctx); err != nil {
			return err
		}
	}
	b.Logf("wrote %d MiB in all", b.disk.stats().written>>20)
	return nil
}

// warmUp empties the caches by remounting the device, and starts the node. It then reads each object once, but stops when
// the device has delivered 7/8 of the memory limit. The rest is for the processes and for the next measurement.
func (b *bench) warmUp(ctx context.Context) error {
	if err := b.node.stop(ctx); err != nil {
		return err
	}
	if err := b.disk.remount(); err != nil {
		return err
	}
	if err := b.node.start(ctx); err != nil {
		return err
	}
	var next atomic.Int64
	order := rand.Perm(b.store.count) // neighbors share blocks of inodes
	row := load.Row{Op: load.Get, Clients: clients, MaxOps: b.sample / 4}
	for int(next.Load()) < len(order) && b.disk.readSinceMount() < b.cgroup.limit/8*7 {
		_, err := b.node.MeasureRequests(ctx, row, roundTimeout, func(int) load.Request { return get(order[int(next.Add(1))%len(order)]) })
		if err != nil {
			return err
		}
		if err := os.Truncate(b.node.log, 0); err != nil { // its pages are charged to the cgroup
			return err
		}
	}
	b.Logf("warmed up with %d GETs", next.Load())
	return nil
}

func get(i int) load.Request {
	return load.Request{Method: "GET", Path: "/" + bucket + "/" + objectName(i), Status: 200, Body: objectBody(i)}
}

// work is what a measurement has done.
type work struct {
	objects int
	cpu     time.Duration
	memory  int64 // peak resident set size
}

func (b *bench) measureAll(ctx context.Context, count int) error {
	for _, m := range []struct {
		name string
		do   func() (work, error)
	}{
		{"GET", func() (work, error) {
			return b.requests(ctx, func() load.Request { return get(rand.IntN(b.store.count)) })
		}},
		{"replicator, no hashes", func() (work, error) { return b.rehash(ctx) }},
		{"auditor", func() (work, error) { return b.audit(ctx) }},
		{"replicator, valid hashes", func() (work, error) { return b.node.pass(ctx, b.store.count, hashed("0.00"), "object-replicator") }},
		{"PUT", func() (work, error) { return b.put(ctx) }},
	} {
		if b.disk.readSinceMount() > b.cgroup.limit {
			if err := b.warmUp(ctx); err != nil {
				return err
			}
		}
		before, begun := b.disk.stats(), time.Now()
		w, err := m.do()
		took := time.Since(begun)
		if err == nil {
			err = b.store.host.FS.SyncAll(b.disk.dir)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", m.name, err)
		}
		after, n := b.disk.stats(), float64(w.objects)
		b.costs.Add(m.name, count, n/took.Seconds(), w.cpu.Seconds()*1e6/n, float64(after.reads-before.reads)/n,
			float64(after.read-before.read)/1024/n, float64(after.written-before.written)/1024/n, w.memory>>20)
	}
	return nil
}

func (b *bench) requests(ctx context.Context, next func() load.Request) (work, error) {
	before, row := load.ProcessCPU(b.node.process), load.Row{Clients: clients, MaxOps: b.sample}
	s, err := b.node.MeasureRequests(ctx, row, roundTimeout, func(int) load.Request { return next() })
	if err != nil {
		return work{}, err
	}
	peak, err := load.PeakMemory(b.node.process.PIDs()...)
	return work{s.Ops + clients, load.ProcessCPU(b.node.process) - before, peak}, err // Ops lacks each client's first request
}

func (b *bench) put(ctx context.Context) (work, error) {
	var puts atomic.Int64
	defer func() { b.store.extend(b.store.count + int(puts.Load())) }()
	return b.requests(ctx, func() load.Request {
		q := get(b.store.count + int(puts.Add(1)) - 1)
		q.Method = "PUT"
		return q
	})
}

// partitions returns partitions from first onwards that together hold a sample, and the number of their objects.
func (b *bench) partitions(first int) (names []string, objects int) {
	for p := first; objects < b.sample; p++ {
		if n := b.store.perPartition[p]; n > 0 {
			names, objects = append(names, strconv.Itoa(p)), objects+n
		}
	}
	return names, objects
}

// hashed returns a pattern for the log of a replicator that has hashed this percentage of the suffixes.
func hashed(percent string) string { return ` 0 failures\n.* - ` + percent + `% hashed` }

func (b *bench) rehash(ctx context.Context) (work, error) {
	names, objects := b.partitions(0)
	for _, name := range names {
		if err := os.Remove(filepath.Join(b.disk.dir, "objects", name, "hashes.pkl")); err != nil {
			return work{}, err
		}
	}
	return b.node.pass(ctx, objects, hashed("100.00"), "object-replicator", "--partitions", strings.Join(names, ","))
}

// audit lets the auditor resume a pass of which only a sample remains.
func (b *bench) audit(ctx context.Context) (work, error) {
	names, objects := b.partitions(len(b.store.perPartition) / 2)
	status := `{"partitions": ["` + strings.Join(names, `", "`) + `"]}`
	if err := os.WriteFile(filepath.Join(b.disk.dir, "objects", "auditor_status_ALL.json"), []byte(status), 0o644); err != nil {
		return work{}, err
	}
	return b.node.pass(ctx, objects, fmt.Sprintf("Locally: %d passed, 0 quarantined, 0 errors", objects), "object-auditor")
}
