package repair

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"apus/impl/ring"
)

// Stats holds the results of a pass, under the names that OpenStack Swift's object-replicator
// uses.
type Stats struct {
	// Attempted counts partitions. Success and Failure count remote devices, once per
	// partition.
	Attempted, Success, Failure int64
	// Hashmatch counts devices that were already in sync, Rsync those that data was pushed to
	// by any method, and Remove the handoff partitions that were reverted.
	Hashmatch, Rsync, Remove int64
	// Suffixes that were compared, hashed and pushed.
	SuffixCount, SuffixHash, SuffixSync int64
	// FailureNodes counts failures by address and device.
	FailureNodes map[string]map[string]int64
}

// Report holds the results of a full pass.
type Report struct {
	Stats
	Elapsed time.Duration
	End     time.Time
	Devices map[string]Stats // by local device
}

// Counters accumulates Stats concurrently.
type Counters struct {
	Attempted, Success, Failure, Hashmatch, Rsync, Remove atomic.Int64
	SuffixCount, SuffixHash, SuffixSync                   atomic.Int64

	mu    sync.Mutex
	nodes map[string]map[string]int64
}

// Failed records a failure for each of the devices.
func (s *Counters) Failed(devs ...*ring.Device) {
	s.Failure.Add(int64(len(devs)))
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range devs {
		s.nodeLocked(d.ReplicationIP, d.Device, 1)
	}
}

func (s *Counters) nodeLocked(ip, device string, n int64) {
	if s.nodes == nil {
		s.nodes = map[string]map[string]int64{}
	}
	if s.nodes[ip] == nil {
		s.nodes[ip] = map[string]int64{}
	}
	s.nodes[ip][device] += n
}

// Add adds o to s.
func (s *Counters) Add(o *Counters) { s.addAll(o.sum()) }

func (s *Counters) addAll(o Stats) {
	for to, n := range map[*atomic.Int64]int64{
		&s.Attempted: o.Attempted, &s.Success: o.Success, &s.Failure: o.Failure, &s.Hashmatch: o.Hashmatch,
		&s.Rsync: o.Rsync, &s.Remove: o.Remove,
		&s.SuffixCount: o.SuffixCount, &s.SuffixHash: o.SuffixHash, &s.SuffixSync: o.SuffixSync,
	} {
		to.Add(n)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for ip, devices := range o.FailureNodes {
		for device, n := range devices {
			s.nodeLocked(ip, device, n)
		}
	}
}

func (s *Counters) sum() Stats {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := Stats{
		Attempted: s.Attempted.Load(), Success: s.Success.Load(), Failure: s.Failure.Load(), Hashmatch: s.Hashmatch.Load(),
		Rsync: s.Rsync.Load(), Remove: s.Remove.Load(),
		SuffixCount: s.SuffixCount.Load(), SuffixHash: s.SuffixHash.Load(), SuffixSync: s.SuffixSync.Load(),
		FailureNodes: map[string]map[string]int64{},
	}
	for ip, devices := range s.nodes {
		out.FailureNodes[ip] = maps.Clone(devices)
	}
	return out
}

// PassStats holds the statistics of a running pass.
type PassStats struct {
	mu            sync.Mutex
	devices       map[string]*Counters
	jobs          int
	lastAttempted int64 // partitions attempted at the last progress report
	done          int64
	min, max      time.Duration // time per partition
	total         time.Duration
}

func (f *PassStats) expect(jobs int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.jobs = jobs
}

// ForDevice returns the counters of a local device.
func (f *PassStats) ForDevice(device string) *Counters {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.devices == nil {
		f.devices = map[string]*Counters{}
	}
	if f.devices[device] == nil {
		f.devices[device] = &Counters{}
	}
	return f.devices[device]
}

// Took records the time that a partition took.
func (f *PassStats) Took(d time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.done++; f.done == 1 || d < f.min {
		f.min = d
	}
	f.max = max(f.max, d)
	f.total += d
}

func (f *PassStats) report(elapsed time.Duration, end time.Time) Report {
	f.mu.Lock()
	defer f.mu.Unlock()
	var all Counters
	r := Report{Elapsed: elapsed, End: end, Devices: map[string]Stats{}}
	for _, name := range slices.Sorted(maps.Keys(f.devices)) {
		r.Devices[name] = f.devices[name].sum()
		all.addAll(r.Devices[name])
	}
	r.Stats = all.sum()
	return r
}

// logProgress logs the progress and the errors of the pass.
func (p *Pass) logProgress(ctx context.Context, level slog.Level) {
	d := p.daemon
	p.Errors.flush(ctx, d.Host.Log)
	elapsed := p.Watch.Elapsed()
	r := p.Stats.report(elapsed, time.Time{})
	f := &p.Stats
	f.mu.Lock()
	jobs, advanced, done := f.jobs, r.Attempted > f.lastAttempted, f.done
	f.lastAttempted = r.Attempted
	shortest, longest, mean := f.min, f.max, f.total/time.Duration(max(f.done, 1))
	f.mu.Unlock()
	info := func(format string, args ...any) { d.Log(ctx, level, fmt.Sprintf(format, args...)) }
	if !advanced {
		info(d.Messages.NoProgress, elapsed.Seconds())
		return
	}
	rate := float64(r.Attempted) / max(elapsed.Seconds(), 1e-6)
	info(d.Messages.Progress, r.Attempted, jobs,
		float64(r.Attempted)*100/float64(max(jobs, 1)), elapsed.Seconds(), rate, float64(int64(jobs)-r.Attempted)/rate)
	info("%d successes, %d failures", r.Success, r.Failure)
	if r.SuffixCount > 0 && done > 0 {
		info("%d suffixes checked - %.2f%% hashed, %.2f%% synced", r.SuffixCount,
			float64(r.SuffixHash)*100/float64(r.SuffixCount), float64(r.SuffixSync)*100/float64(r.SuffixCount))
		info("Partition times: max %.4fs, min %.4fs, mean %.4fs", longest.Seconds(), shortest.Seconds(), mean.Seconds())
	}
}
