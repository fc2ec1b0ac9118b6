// Package updater implements the object-updater, which delivers the container updates that
// object servers saved in async_pending.
//
// A pass visits every device and policy. An update that a newer one of its object supersedes is
// removed. Any other is sent to each primary of the container that has not accepted it yet.
// Once all have accepted it (404 is not acceptance), the file is removed; until then, the file
// records which ones have. A file that cannot be parsed is quarantined.
package updater

import (
	"cmp"
	"context"
	"encoding/binary"
	"iter"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"apus/impl/client/backend"
	"apus/impl/config"
	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/lib/panics"
	"apus/impl/policy"
	"apus/impl/ring"
	"apus/impl/storage/diskfile"
	"apus/impl/storage/sweep"
	"apus/impl/swift"
)

// Rings looks up rings by name. *ring.Store implements it.
type Rings interface {
	Ring(name string) (*ring.Ring, error)
}

var _ Rings = (*ring.Store)(nil)

// Updater is the object-updater daemon.
type Updater struct {
	host   *host.Host
	swift  *config.Swift
	rings  Rings
	events *event.Sink
	disks  *diskfile.Manager

	timeouts    backend.Config
	interval    time.Duration
	concurrency int
	pause       time.Duration // between updates

	perContainer            float64       // updates per second and container; zero means unlimited
	buckets                 int           // number of rate limit buckets that containers are hashed to
	maxDeferred             int           // maximum number of rate-limited updates kept in memory
	maxTracked, maxReported int           // how many failing containers are tracked, and how many are reported
	reportInterval          time.Duration // interval between progress log lines

	// Report, if set before the first pass, receives the stats of each pass.
	Report func(Stats)
}

// New reads the options devices, mount_check, interval, concurrency,
// objects_per_second (or the older slowdown), conn_timeout, node_timeout,
// max_objects_per_container_per_second, per_container_ratelimit_buckets,
// max_deferred_updates, async_tracker_max_entries, async_tracker_dump_count and
// report_interval.
func New(h *host.Host, sw *config.Swift, opts *config.Section, rings Rings, ev *event.Sink) (*Updater, error) {
	const maxValue = 1 << 24
	u := &Updater{
		host: h, swift: sw, rings: rings, events: ev,
		disks: diskfile.New(h, sw.Hasher, diskfile.ReadConfig(opts), ev),
		timeouts: backend.Config{
			ConnTimeout: opts.Seconds("conn_timeout", 500*time.Millisecond),
			NodeTimeout: opts.Seconds("node_timeout", 10*time.Second),
		},
		pause:          sweep.ReadPause(opts, "objects_per_second", h.Log),
		interval:       opts.Seconds("interval", 5*time.Minute),
		concurrency:    int(opts.Int("concurrency", 8, 1, 1024)),
		perContainer:   opts.Float("max_objects_per_container_per_second", 0, 0, 1e6),
		buckets:        int(opts.Int("per_container_ratelimit_buckets", 1000, 1, maxValue)),
		maxDeferred:    int(opts.Int("max_deferred_updates", 10000, 0, maxValue)),
		maxTracked:     int(opts.Int("async_tracker_max_entries", 100, 1, maxValue)),
		maxReported:    int(opts.Int("async_tracker_dump_count", 5, 1, maxValue)),
		reportInterval: opts.Seconds("report_interval", 5*time.Minute),
	}
	return u, nil
}

// Run makes a pass every interval until ctx ends. The first starts after a random part of the
// interval.
func (u *Updater) Run(ctx context.Context) error {
	sweep.Every(ctx, u.interval, u.host.Log, u.events, func() error {
		err := u.Once(ctx)
		if err != nil && ctx.Err() == nil {
			u.host.Log.LogAttrs(ctx, slog.LevelError, "object update pass failed", slog.Any("error", err))
		}
		return err
	})
	return nil
}

// Once makes one pass over all devices. Devices that cannot be used are
// skipped; an error means that no pass was possible, or that ctx ended.
func (u *Updater) Once(ctx context.Context) error {
	if _, err := u.rings.Ring("container"); err != nil {
		return err
	}
	devices, err := u.disks.Devices()
	if err != nil {
		return err
	}
	p := &pass{Updater: u, client: backend.New(u.host.NodeNet(), u.timeouts), watch: host.StartStopwatch()}
	defer p.client.Close()
	for _, name := range devices {
		d, err := u.disks.Device(name)
		if err != nil {
			p.log(ctx, slog.LevelWarn, "skipping device", slog.String("device", name), slog.Any("error", err))
			continue
		}
		for _, pol := range u.swift.Policies.All() {
			p.processDevice(ctx, d, pol)
		}
	}
	sum := p.stats(p.watch.Elapsed(), u.maxReported)
	u.events.EmitTiming(event.Timing{Name: "timing", Duration: sum.Elapsed})
	if ctx.Err() != nil { // a report would claim that no other updates are left
		u.host.Log.LogAttrs(ctx, slog.LevelInfo, "object update pass interrupted", sum.attrs()...)
		return ctx.Err()
	}
	u.events.EmitWaiting(sum.waiting())
	u.host.Log.LogAttrs(ctx, slog.LevelInfo, "object update pass completed", sum.attrs()...)
	if u.Report != nil {
		u.Report(sum)
	}
	return nil
}

// pass is one run over all local devices.
type pass struct {
	*Updater
	counters
	client     *backend.Client
	watch      host.Stopwatch
	lastReport time.Duration // when progress was last logged
}

// logProgress logs the progress of the pass every report_interval.
func (p *pass) logProgress(ctx context.Context, device string) {
	if now := p.watch.Elapsed(); now-p.lastReport >= p.reportInterval {
		p.lastReport = now
		p.log(ctx, slog.LevelInfo, "object update pass in progress",
			append(p.stats(now, 0).attrs(), slog.String("device", device), slog.Duration("elapsed", now))...)
	}
}

// count increments a counter of the pass and the metric with the given name.
func (p *pass) count(c *atomic.Int64, name string) {
	c.Add(1)
	p.events.Tick("", name)
}

func (p *pass) log(ctx context.Context, level slog.Level, msg string, attrs ...slog.Attr) {
	p.host.Log.LogAttrs(ctx, level, msg, attrs...)
}

// job is an update that has been read but not yet sent.
type job struct {
	diskfile.Pending
	update *diskfile.Update
}

// processDevice sends the pending updates on d concurrently.
func (p *pass) processDevice(ctx context.Context, d *diskfile.Device, pol *policy.Policy) {
	var g panics.Group
	defer func() { _ = g.Wait() }() // the functions return no errors
	g.SetLimit(p.concurrency)
	start := func(j job) (more bool) {
		g.Go(func() error {
			p.update(ctx, d, pol, j)
			return nil
		})
		p.logProgress(ctx, d.Name)
		return host.Sleep(ctx, p.pause) == nil
	}
	l := newLimiter[job](p.perContainer, p.buckets, p.maxDeferred)
	for j := range p.jobs(ctx, d, pol) {
		v := l.offer(p.watch.Elapsed(), p.containerHash(j.update), j)
		if v.skipped {
			p.count(&p.skips, "skips")
		}
		if !v.admitted {
			p.count(&p.deferrals, "deferrals")
			continue
		}
		if !start(j) {
			return
		}
	}
	p.drain(ctx, l, start)
}

// drain sends the deferred updates until the next pass is due.
func (p *pass) drain(ctx context.Context, l *limiter[job], start func(job) bool) {
	for ctx.Err() == nil && p.watch.Elapsed() < p.interval {
		now := p.watch.Elapsed()
		j, at, ok := l.next(now)
		if !ok {
			return
		}
		if host.Sleep(ctx, at-now) != nil {
			p.count(&p.skips, "skips")
			break
		}
		p.count(&p.drains, "drains")
		if !start(j) {
			break
		}
	}
	if left := int64(l.discard()); left > 0 {
		p.skips.Add(left)
		p.events.EmitCount(event.Count{Name: "skips", Value: left})
	}
}

// containerHash hashes an update's destination container for rate limiting.
func (p *pass) containerHash(u *diskfile.Update) uint32 {
	h := p.swift.Hasher.Hash(destination(u))
	return binary.BigEndian.Uint32(h[:4])
}

// jobs yields the pending updates. It removes those that the newest update of their object
// supersedes, and quarantines files that cannot be parsed.
func (p *pass) jobs(ctx context.Context, d *diskfile.Device, pol *policy.Policy) iter.Seq[job] {
	return func(yield func(job) bool) {
		var newest job // of the current object
		for pending, err := range d.Updates(pol) {
			if ctx.Err() != nil {
				return
			}
			if err != nil {
				p.errors.Add(1)
				p.log(ctx, slog.LevelError, "cannot list pending updates", slog.Any("error", err))
				continue
			}
			j := job{Pending: pending, update: p.load(ctx, d, pending)}
			switch {
			case j.update == nil:
				continue
			case j.Hash != newest.Hash:
				newest = j
			case supersedes(newest.update, j.update):
				p.count(&p.outdated, "outdated_unlinks")
				if err := p.remove(d, pending); err != nil {
					p.log(ctx, slog.LevelError, "cannot remove an outdated update", slog.Any("error", err))
				}
				continue
			}
			if !yield(j) {
				return
			}
		}
	}
}

// supersedes reports whether an update makes one with older metadata unnecessary. The row of a POST repeats the data
// and the content type that its server had, and so says nothing about a slower request that the POST has overtaken.
func supersedes(newer, older *diskfile.Update) bool {
	const data, contentType = "X-Timestamp", "X-Content-Type-Timestamp"
	at := func(u *diskfile.Update, header string) swift.Timestamp {
		ts, _ := swift.ParseTimestamp(cmp.Or(u.Headers[header], u.Headers[data])) // zero if the update is invalid
		return ts
	}
	newerType := older.Op == "PUT" && at(older, contentType).After(at(newer, contentType))
	return !at(older, data).After(at(newer, data)) && !newerType
}

// load reads one file. It returns nil if there is nothing to send.
func (p *pass) load(ctx context.Context, d *diskfile.Device, pending diskfile.Pending) *diskfile.Update {
	u, err := d.LoadUpdate(pending.Path)
	switch {
	case swift.Is(err, swift.NotFound):
		return nil
	case swift.Is(err, swift.Corrupt):
		p.quarantined.Add(1)
		qerr := d.QuarantineUpdate(pending.Path)
		p.events.EmitQuarantine(event.Quarantine{Path: pending.Path, Reason: err.Error()})
		p.log(ctx, slog.LevelError, "quarantined a corrupt pending update", slog.Any("reason", err), slog.Any("error", qerr))
		return nil
	case err != nil:
		p.count(&p.errors, "errors")
		p.log(ctx, slog.LevelError, "cannot read a pending update", slog.Any("error", err))
		return nil
	}
	return u
}

// update delivers one update, and retries once if a container server redirects it.
func (p *pass) update(ctx context.Context, d *diskfile.Device, pol *policy.Policy, j job) {
	u := j.update
	before := len(u.Successes)
	out := p.deliver(ctx, pol, u)
	changed := out.redirected || len(u.Successes) != before
	if out.redirected {
		p.count(&p.redirects, "redirects")
		if out = p.deliver(ctx, pol, u); out.redirected {
			p.count(&p.redirects, "redirects")
		}
	}
	var err error
	switch {
	case out.done:
		p.sent.Add(1)
		p.unlinks.Add(1)
		err = p.remove(d, j.Pending)
		p.events.EmitAsyncUpdate(event.AsyncUpdate{Path: "/" + u.Account + "/" + u.Container + "/" + u.Object, Sent: true})
	default:
		p.count(&p.failed, "failures")
		p.trackFailure(u, j.Timestamp, p.maxTracked)
		if changed {
			err = d.RewriteUpdate(pol, j.Path, u)
		}
	}
	if err != nil {
		p.log(ctx, slog.LevelError, "cannot rewrite or remove a pending update", slog.Any("error", err))
	}
}

// syncedAge is the age from which the removal of an update is synced. If a power cut brought the update back, it
// could be sent after reclaim_age, when no tombstone hides its row any more.
const syncedAge = 24 * time.Hour

func (p *pass) remove(d *diskfile.Device, pending diskfile.Pending) error {
	if err := d.RemoveUpdate(pending.Path); err != nil || p.host.Clock.Now().Sub(pending.Timestamp.Time()) < syncedAge {
		return err
	}
	return d.SyncUpdateRemoval(pending.Path)
}

// outcome is the result of one delivery attempt. done is set if every primary has the row, and
// redirected if the update now names another container.
type outcome struct{ done, redirected bool }

// follow redirects u to the shard that a container server named, or back to the root container
// if u has already been sent to that shard.
func follow(u *diskfile.Update, target string) {
	u.Successes = nil
	if slices.Contains(u.Redirects, target) {
		u.ContainerPath, u.Redirects = "", nil
		return
	}
	u.ContainerPath = target
	u.Redirects = append(u.Redirects, target)
}
