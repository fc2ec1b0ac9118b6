// Package auditor implements the object-auditor. It reads stored objects so that disk
// corruption is detected while other copies still exist.
//
// # Scanners
//
// ALL reads every object in full, limited by files_per_second and bytes_per_second, and
// compares it with its ETag. ZBF ("zero byte files") reads only names, sizes and metadata, so
// it finishes quickly and finds files that a power cut left empty. The two run concurrently,
// and ZBF restarts as long as ALL is running. With zero_byte_fps (the -z flag), only ZBF runs.
//
// A corrupt object is quarantined and its suffix invalidated, so that the replicators restore
// it from another node; package diskfile defines the rules. An object that is unreadable for
// another reason is counted as an error and left in place. Many consecutive errors indicate a
// faulty device, and the rest of it is skipped until the next pass. The same happens if, after
// a quarantine, the last good object has become unreadable, and if most of a sample of the
// device is corrupt. The sample is taken before the first quarantine, so that nothing is then moved.
//
// ALL adds block checksums to intact files that lack them, within the same limits.
//
// ALL also detects files that have vanished, as after a file system repair. After each
// partition it recomputes the suffix hashes and compares them with the cached ones, so that
// the replicators restore those files too.
//
// # Resuming
//
// As in Swift, <device>/objects[-N]/auditor_status_{ALL,ZBF}.json lists the partitions that
// remain to be read, the current one first:
//
//	{"partitions": ["1023", "1024"]}
//
// The file is written once a minute, and a new process resumes from it. It is removed when the
// pass is complete.
//
// # Watchers
//
// A watcher receives every object that passes the ALL audit. The only watcher is dark_data.
package auditor

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"apus/impl/config"
	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/lib/panics"
	"apus/impl/ring"
	"apus/impl/storage/diskfile"
	"apus/impl/storage/health"
	"apus/impl/storage/sweep"
)

// Rings looks up rings by name. *ring.Store implements it.
type Rings interface {
	Ring(name string) (*ring.Ring, error)
}

// Auditor is the object-auditor daemon.
type Auditor struct {
	host   *host.Host
	swift  *config.Swift
	rings  Rings
	events *event.Sink
	disks  *diskfile.Manager
	only   sweep.Overrides

	interval        time.Duration
	logTime         time.Duration
	concurrency     int
	filesPerSecond  float64 // per second
	bytesPerSecond  float64
	zbfPerSecond    float64 // files per second for ZBF; 0 disables it
	zbfOnly         bool
	keepMisplaced   bool
	chunkSize       int
	tempfileTimeout time.Duration
	sizes           []int64
	watchers        []func() watcher
	swiftDir        string
	quiet           sweep.Quiet

	// Report, if set before the first pass, receives values for the object recon cache.
	Report func(map[string]any)
	// Observer, if set before the first pass, is notified of each partition that was read in
	// full.
	Observer health.Observer
}

// kind is the type of a scanner, as named in logs and file names.
type kind string

const (
	all kind = "ALL"
	zbf kind = "ZBF"
)

// New reads the options of diskfile, interval, log_time, concurrency, files_per_second,
// bytes_per_second, zero_byte_files_per_second, zero_byte_fps, disk_chunk_size,
// rsync_tempfile_timeout, object_size_stats, quarantine_when_hash_location_mismatch and watchers.
func New(h *host.Host, sw *config.Swift, opts *config.Section, rings Rings, ev *event.Sink) (*Auditor, error) {
	cfg := diskfile.ReadConfig(opts)
	replicator := opts.Sibling("object-replicator")
	if _, own := opts.Lookup("reclaim_age"); !own {
		cfg.ReclaimAge = replicator.Seconds("reclaim_age", cfg.ReclaimAge)
	}
	a := &Auditor{
		host: h, swift: sw, rings: rings, events: ev, only: sweep.ReadOverrides(opts),
		disks:           diskfile.New(h, sw.Hasher, cfg, ev),
		interval:        opts.Seconds("interval", 30*time.Second),
		logTime:         opts.Seconds("log_time", time.Hour),
		concurrency:     int(opts.Int("concurrency", 1, 1, 1024)),
		filesPerSecond:  opts.Float("files_per_second", 20, 0, 1e9),
		bytesPerSecond:  opts.Float("bytes_per_second", 10e6, 0, 1e15),
		zbfPerSecond:    opts.Float("zero_byte_files_per_second", 50, 0, 1e9),
		chunkSize:       int(cfg.DiskChunk),
		tempfileTimeout: readTempfileTimeout(opts, replicator),
		sizes:           readSizes(opts),
		swiftDir:        opts.SwiftDir(),
		keepMisplaced:   !opts.Bool("quarantine_when_hash_location_mismatch", true),
	}
	if fps := opts.Float("zero_byte_fps", 0, 0, 1e9); fps > 0 {
		a.zbfPerSecond, a.zbfOnly = fps, true
	}
	a.readWatchers(opts)
	return a, nil
}

// readTempfileTimeout returns the age at which an rsync temporary file is removed. It must
// exceed the run time of any rsync.
func readTempfileTimeout(opts, replicator *config.Section) time.Duration {
	const key = "rsync_tempfile_timeout"
	fallback := 24 * time.Hour
	if len(replicator.Keys()) > 0 {
		fallback = replicator.Seconds("rsync_timeout", 15*time.Minute) + 15*time.Minute
	}
	if text, ok := opts.Lookup(key); !ok || strings.EqualFold(strings.TrimSpace(text), "auto") {
		return fallback
	}
	return opts.Seconds(key, fallback)
}

func readSizes(opts *config.Section) []int64 {
	const key = "object_size_stats"
	var sizes []int64
	for _, text := range opts.List(key) {
		n, err := strconv.ParseInt(text, 10, 64)
		if err != nil || n < 0 {
			opts.Fail(key, "must be integers, separated by commas")
			return nil
		}
		sizes = append(sizes, n)
	}
	slices.Sort(sizes)
	return slices.Compact(sizes)
}

// Run makes one pass after another until ctx ends.
func (a *Auditor) Run(ctx context.Context) error {
	for {
		watch := host.StartStopwatch()
		switch err := panics.Catch(a.host.Log, "a pass", func() error { return a.pass(ctx, "forever") }); {
		case ctx.Err() != nil:
		case err != nil:
			a.host.Log.LogAttrs(ctx, slog.LevelError, "ERROR auditing", slog.Any("error", err))
		default:
			a.events.EmitPass(event.Pass{Duration: watch.Elapsed()})
		}
		if host.Sleep(ctx, a.interval) != nil {
			return a.disks.Close()
		}
	}
}

// Once makes one pass.
func (a *Auditor) Once(ctx context.Context) error {
	return errors.Join(a.pass(ctx, "once"), a.disks.Close())
}

// pass runs ALL once, and ZBF concurrently.
func (a *Auditor) pass(ctx context.Context, mode string) error {
	a.report(map[string]any{statsKey + string(all): map[string]any{}, statsKey + string(zbf): map[string]any{}})
	usable, err := a.disks.Devices()
	if err != nil {
		return err
	}
	a.only.Warn(a.host.Log, sweep.Available{Devices: usable})
	devices := slices.DeleteFunc(usable, func(name string) bool { return !a.only.Device(name) })
	// Shuffle, so that passes that never finish do not always miss the same devices.
	rand.Shuffle(len(devices), func(i, j int) { devices[i], devices[j] = devices[j], devices[i] })
	if a.zbfOnly {
		return a.scan(ctx, zbf, mode, devices)
	}
	var wg panics.WaitGroup
	done := make(chan struct{})
	if a.zbfPerSecond > 0 {
		wg.Go(func() { a.runZBF(ctx, mode, devices, done) })
	}
	err = panics.Catch(a.host.Log, "a pass", func() error { return a.runAll(ctx, mode, devices) }) // ZBF must be stopped
	close(done)
	wg.Wait()
	return errors.Join(err, ctx.Err())
}

// runZBF repeats the ZBF scan until done is closed.
func (a *Auditor) runZBF(ctx context.Context, mode string, devices []string, done <-chan struct{}) {
	for {
		_ = a.scan(ctx, zbf, mode, devices) // fails only if ctx has ended
		if mode == "once" || ctx.Err() != nil {
			return
		}
		timer := time.NewTimer(a.interval)
		select {
		case <-timer.C:
		case <-done:
			timer.Stop()
			return
		case <-ctx.Done():
			timer.Stop()
			return
		}
	}
}

// runAll runs the ALL scan on every device, up to concurrency devices at a time.
func (a *Auditor) runAll(ctx context.Context, mode string, devices []string) error {
	if a.concurrency == 1 {
		return a.scan(ctx, all, mode, devices)
	}
	next := make(chan string)
	complete := make([][]string, a.concurrency) // by worker
	var wg panics.WaitGroup
	for i := range min(a.concurrency, len(devices)) {
		wg.Go(func() {
			for name := range next {
				panics.Run(a.host.Log, "an audit", func() {
					complete[i] = append(complete[i], a.newScan(ctx, all, mode, []string{name}, true).run()...)
				}, "device", name)
			}
		})
	}
	for _, name := range devices {
		next <- name // does not block for long once ctx has ended
	}
	close(next)
	wg.Wait()
	if ctx.Err() == nil {
		a.removeStatus(slices.Concat(complete...), all)
	}
	return ctx.Err()
}

// scan runs one scanner over all devices.
func (a *Auditor) scan(ctx context.Context, k kind, mode string, devices []string) error {
	complete := a.newScan(ctx, k, mode, devices, a.only.Any()).run()
	if ctx.Err() == nil {
		a.removeStatus(complete, k)
	}
	return ctx.Err()
}

func (a *Auditor) report(values map[string]any) {
	if a.Report != nil {
		a.Report(values)
	}
}
