package relinker

import (
	"context"
	"maps"
	"slices"
	"strconv"

	"apus/impl/host"
	"apus/impl/storage/diskfile"
	"apus/impl/telemetry/recon"
)

// Stats are the counters in the recon cache.
type Stats struct {
	HashDirs   int64 `json:"hash_dirs"`
	Files      int64 `json:"files"`
	Linked     int64 `json:"linked"`
	Removed    int64 `json:"removed"`
	Errors     int64 `json:"errors"`
	Unmounted  int64 `json:"unmounted,omitempty"`
	Unlistable int64 `json:"unlistable_partitions,omitempty"`
}

func (s *Stats) add(o Stats) {
	*s = Stats{
		s.HashDirs + o.HashDirs, s.Files + o.Files, s.Linked + o.Linked, s.Removed + o.Removed,
		s.Errors + o.Errors, s.Unmounted + o.Unmounted, s.Unlistable + o.Unlistable,
	}
}

// PolicyProgress is the recon cache's entry for one device and policy. Times are Unix seconds.
type PolicyProgress struct {
	Step          Step     `json:"step"`
	PartPower     int      `json:"part_power"`
	NextPartPower int      `json:"next_part_power"`
	RingMD5       string   `json:"ring_md5"` // absent from Swift's entries
	PartsDone     int      `json:"parts_done"`
	TotalParts    int      `json:"total_parts"`
	StartTime     float64  `json:"start_time"`
	Timestamp     float64  `json:"timestamp"`
	TotalTime     *float64 `json:"total_time,omitempty"` // set once the relinker has left the device
	Stats         Stats    `json:"stats"`
}

// DeviceProgress is the recon cache's entry for one device: its policies by index, and their totals.
type DeviceProgress struct {
	Policies   map[int]PolicyProgress `json:"policies"`
	PartsDone  int                    `json:"parts_done"`
	TotalParts int                    `json:"total_parts"`
	StartTime  float64                `json:"start_time"`
	Timestamp  float64                `json:"timestamp"`
	TotalTime  float64                `json:"total_time"`
	Stats      Stats                  `json:"stats"`
}

func summarize(policies map[int]PolicyProgress) DeviceProgress {
	d := DeviceProgress{Policies: policies}
	for _, p := range policies {
		d.PartsDone, d.TotalParts = d.PartsDone+p.PartsDone, d.TotalParts+p.TotalParts
		if d.StartTime == 0 || p.StartTime < d.StartTime {
			d.StartTime = p.StartTime
		}
		d.Timestamp = max(d.Timestamp, p.Timestamp)
		if p.TotalTime != nil {
			d.TotalTime = max(d.TotalTime, *p.TotalTime)
		}
		d.Stats.add(p.Stats)
	}
	return d
}

// progress collects the workers' reports and writes them to the recon cache. The workers are
// goroutines, so the cache shows a single worker process.
type progress struct {
	run     *run
	names   []string
	lock    chan struct{} // guards the following fields; held across I/O
	devices map[string]map[int]PolicyProgress
	written host.Stopwatch
}

func (r *Relinker) now() float64 { return float64(r.host.Clock.Now().UnixMicro()) / 1e6 }

// newProgress removes the results of the previous run from the recon cache.
func newProgress(ctx context.Context, n *run, names []string) *progress {
	p := &progress{run: n, names: names, lock: make(chan struct{}, 1), devices: map[string]map[int]PolicyProgress{}}
	p.update(ctx, map[string]any{"devices": map[string]any{}, "workers": map[string]any{}})
	p.write(ctx, nil)
	return p
}

// set records a report. It writes the cache if force is set or stats_interval has passed.
func (p *progress) set(ctx context.Context, device string, policy int, report PolicyProgress, force bool) {
	p.lock <- struct{}{}
	defer func() { <-p.lock }()
	if p.devices[device] == nil {
		p.devices[device] = map[int]PolicyProgress{}
	}
	p.devices[device][policy] = report
	if force || p.written.Elapsed() >= p.run.statsInterval {
		p.write(ctx, nil)
	}
}

// totals sums the reports once all workers have ended.
func (p *progress) totals() (total diskfile.RelinkStats, failed bool) {
	var s Stats
	for _, policies := range p.devices {
		s.add(summarize(policies).Stats)
	}
	total = diskfile.RelinkStats{HashDirs: s.HashDirs, Files: s.Files, Linked: s.Linked, Removed: s.Removed, Errors: s.Errors + s.Unlistable}
	return total, total.Errors+s.Unmounted > 0
}

func (p *progress) finish(ctx context.Context, code int) { p.write(ctx, &code) }

func (p *progress) write(ctx context.Context, code *int) {
	worker := map[string]any{"devices": p.names, "timestamp": p.run.now(), "return_code": code}
	values := map[string]any{"workers": map[string]any{strconv.Itoa(p.run.host.PID): worker}}
	devices := map[string]any{}
	for _, name := range slices.Sorted(maps.Keys(p.devices)) {
		devices[name] = summarize(p.devices[name])
		values["devices"] = devices // an empty map would remove the entries of another process
	}
	p.update(ctx, values)
	p.written = host.StartStopwatch()
}

func (p *progress) update(ctx context.Context, values map[string]any) {
	if err := p.run.recon.Update(context.WithoutCancel(ctx), recon.RelinkerFile, values); err != nil {
		p.run.log.Warn("Cannot write the recon cache", "error", err)
	}
}
