// Package auditor implements the account-auditor and the container-auditor. They open every
// database on the node and quarantine the corrupt ones, so that the replicators replace them.
//
// Every row of a database must be readable and present in the index. A large database is read
// incrementally, so that servers can write to it meanwhile. The totals of an account must
// equal the sums over its storage policies. A device is skipped if most of a sample of its
// databases is corrupt.
package auditor

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path"
	"strconv"
	"strings"
	"time"

	"apus/impl/config"
	"apus/impl/db/broker"
	"apus/impl/db/store"
	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/host/throttle"
	"apus/impl/storage/devices"
	"apus/impl/storage/health"
	"apus/impl/storage/label"
	"apus/impl/storage/sweep"
	"apus/impl/swift"
)

// Kind selects the account-auditor or the container-auditor.
type Kind struct {
	name       string // "account"
	title      string
	dir        string
	data       *broker.Kind
	HealthKind health.Kind // the kind of data that it audits
	open       func(p *store.Pool, file string) *store.Database
}

// Kinds.
var (
	Accounts = Kind{"account", "Account", broker.AccountsDir, broker.Accounts, health.Accounts, func(p *store.Pool, file string) *store.Database {
		return &p.AccountFile(file).Database
	}}
	Containers = Kind{"container", "Container", broker.ContainersDir, broker.Containers, health.Containers, func(p *store.Pool, file string) *store.Database {
		return &p.ContainerFile(file).Database
	}}
)

// Auditor is the account-auditor or container-auditor daemon.
type Auditor struct {
	host      *host.Host
	hasher    swift.Hasher
	events    *event.Sink
	kind      Kind
	broker    store.Config
	devices   devices.Config
	overrides sweep.Overrides
	interval  time.Duration
	rate      float64
	swiftDir  string

	passed, failed int64 // counted from the time in since
	since          time.Time
	sinceReport    host.Stopwatch

	// Report, if set before the first pass, receives values for the recon file.
	Report func(map[string]any)
	// Observer, if set before the first pass, is notified of each audited partition.
	Observer health.Observer
}

// logEvery is the interval between progress reports during a long pass.
const logEvery = time.Hour

// New reads the options devices, mount_check, interval and accounts_per_second or
// containers_per_second.
func New(h *host.Host, sw *config.Swift, opts *config.Section, kind Kind, ev *event.Sink) (*Auditor, error) {
	return &Auditor{
		host: h, hasher: sw.Hasher, events: ev, kind: kind,
		broker: store.ReadDaemonConfig(h.FS, opts, 1), devices: devices.ReadConfig(opts), overrides: sweep.ReadOverrides(opts),
		interval: opts.Seconds("interval", 30*time.Minute),
		rate:     opts.Float(kind.name+"s_per_second", 200, 0, 1e9),
		swiftDir: opts.SwiftDir(),
	}, nil
}

// Run makes a pass every interval until ctx ends. The first pass starts after a random part of
// the interval.
func (a *Auditor) Run(ctx context.Context) error {
	pool := a.newPool()
	defer pool.Close()
	sweep.Every(ctx, a.interval, a.host.Log, a.events, func() error {
		a.host.Log.Info("Begin " + a.kind.name + " audit pass.")
		took, err := a.pass(ctx, pool)
		switch {
		case ctx.Err() != nil:
		case err != nil:
			a.events.Tick("", "errors")
			a.host.Log.Error("ERROR auditing", "error", err)
		default:
			a.host.Log.Info(fmt.Sprintf("%s audit pass completed: %.02fs", a.kind.title, took.Seconds()))
		}
		return err
	})
	return nil
}

// Once makes one pass.
func (a *Auditor) Once(ctx context.Context) error {
	a.host.Log.Info(fmt.Sprintf("Begin %s audit \"once\" mode", a.kind.name))
	pool := a.newPool()
	took, err := a.pass(ctx, pool)
	err = errors.Join(err, pool.Close())
	if err == nil {
		a.host.Log.Info(fmt.Sprintf("%s audit \"once\" mode completed: %.02fs", a.kind.title, took.Seconds()))
	}
	return err
}

func (a *Auditor) newPool() *store.Pool { return store.NewPool(a.host, a.hasher, a.broker, a.events) }

func (a *Auditor) pass(ctx context.Context, pool *store.Pool) (took time.Duration, err error) {
	watch := host.StartStopwatch()
	if a.since.IsZero() {
		a.since, a.sinceReport = a.host.Clock.Now(), watch
	}
	names, err := a.devices.UsableOrWarn(a.host)
	if err != nil {
		return 0, err
	}
	a.overrides.Warn(a.host.Log, sweep.Available{Devices: names})
	pace := throttle.New(throttle.Config{PerSecond: a.rate, CatchUp: time.Second, MinSleep: 50 * time.Millisecond})
	for _, device := range names {
		if a.overrides.Device(device) {
			a.auditDevice(ctx, pool, pace, device)
		}
	}
	took = watch.Elapsed()
	if err = ctx.Err(); err == nil {
		a.report(map[string]any{a.kind.name + "_auditor_pass_completed": took.Seconds()})
	}
	return took, err
}

func (a *Auditor) report(values map[string]any) {
	if a.Report != nil {
		a.Report(values)
	}
}

// auditDevice audits the databases of a device.
func (a *Auditor) auditDevice(ctx context.Context, pool *store.Pool, pace *throttle.Limiter, device string) {
	root := path.Join(a.devices.Root, device, a.kind.dir)
	partitions, err := a.list(root)
	if err != nil {
		a.host.Log.Error("Cannot list directory", "dir", root, "error", err)
	}
	dev := label.Device{FS: a.host.FS, Dir: path.Dir(root), Data: store.LabelData(a.host, a.hasher, a.kind.data), Hasher: a.hasher, SwiftDir: a.swiftDir}
	refusal := dev.CheckQuarantine(ctx, a.host.Clock.Now())
	for _, name := range partitions {
		n, err := strconv.ParseUint(name, 10, 32)
		if err != nil || !a.overrides.Partition(uint32(n)) {
			continue
		}
		r := health.AuditResult{Kind: a.kind.HealthKind, Device: device, Partition: uint32(n), At: a.host.Clock.Now()}
		if refusal != nil {
			a.fail(fmt.Sprintf("skipping device until the next pass: %s. %s", refusal.Reason, refusal.Remedy))
			if r.Partial, r.Damaged = true, 1; a.Observer != nil {
				a.Observer.Audited(r)
			}
			return
		}
		complete := a.auditPartition(ctx, pool, pace, path.Join(root, name), &r)
		// An unmounted device looks empty, which would be reported as healthy.
		if ctx.Err() != nil || a.devices.Check(a.host, device) != nil {
			return
		}
		r.Partial = !complete
		if (complete || r.Damaged > 0) && a.Observer != nil {
			a.Observer.Audited(r)
		}
	}
}

// auditPartition audits the databases of a partition. It returns false if it skipped any,
// because they stayed locked or ctx ended.
func (a *Auditor) auditPartition(ctx context.Context, pool *store.Pool, pace *throttle.Limiter, dir string, r *health.AuditResult) (complete bool) {
	complete = true
	suffixes, err := a.list(dir)
	a.handleListError(dir, err, r)
	for _, suffix := range suffixes {
		hashes, err := a.list(path.Join(dir, suffix))
		a.handleListError(path.Join(dir, suffix), err, r)
		for _, hash := range hashes {
			hashDir := path.Join(dir, suffix, hash)
			files, err := a.list(hashDir)
			a.handleListError(hashDir, err, r)
			for _, file := range files {
				if !strings.HasSuffix(file, ".db") {
					continue
				}
				if !a.auditDatabase(ctx, a.kind.open(pool, path.Join(hashDir, file)), r) {
					complete = false
				}
				if pace.Wait(ctx, 1) != nil {
					return false
				}
				break // any other files belong to the same container
			}
		}
	}
	return complete
}

// list returns the names in a directory, or none if the directory does not exist.
func (a *Auditor) list(dir string) ([]string, error) {
	entries, err := a.host.FS.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, host.ErrNotDir) {
		return nil, nil
	}
	names := make([]string, len(entries))
	for i, e := range entries {
		names[i] = e.Name()
	}
	return names, err
}

// handleListError records an error from listing dir. If the file system reports the directory
// as corrupt it is quarantined, since it can be neither read nor written.
func (a *Auditor) handleListError(dir string, err error, r *health.AuditResult) {
	if err == nil {
		return
	}
	a.fail(fmt.Sprintf("ERROR Could not list %s: %v", dir, err))
	if !errors.Is(err, host.ErrCorrupt) && !errors.Is(err, host.ErrNoXattr) {
		r.Damaged++
		return
	}
	if err := store.QuarantineDir(a.host.FS, path.Join(a.devices.Root, r.Device), a.kind.dir, dir); err != nil {
		r.Damaged++
		a.host.Log.Error("cannot quarantine a damaged directory", "path", dir, "error", err)
		return
	}
	a.host.Log.Error("Quarantined a directory that cannot be listed", "path", dir)
	a.events.EmitQuarantine(event.Quarantine{Path: dir, Reason: err.Error()})
}

func (a *Auditor) fail(text string) {
	a.events.Tick("", "failures")
	a.failed++
	a.host.Log.Error(text)
}

// auditDatabase audits one database. It returns false if the database was unavailable.
func (a *Auditor) auditDatabase(ctx context.Context, b *store.Database, r *health.AuditResult) (read bool) {
	watch := host.StartStopwatch()
	deleted, err := b.Check(ctx)
	switch {
	case ctx.Err() != nil, swift.Is(err, swift.NotFound), err == nil && deleted:
		return true
	case swift.Is(err, swift.Unavailable):
		a.fail(fmt.Sprintf("ERROR Could not get %s info %s: %v", a.kind.name, b.File(), err))
		return false
	case err == nil:
		r.Items++
		a.passed++
		a.events.Tick("", "passes")
	case broker.IsTotalsMismatch(err):
		r.Items++
		r.Damaged++
		a.fail(fmt.Sprintf("Audit Failed for %s: %v", b.File(), err))
	default:
		if !swift.Is(err, swift.Corrupt) { // a corrupt database is already quarantined
			r.Damaged++
		}
		a.fail(fmt.Sprintf("ERROR Could not get %s info %s: %v", a.kind.name, b.File(), err))
	}
	a.events.EmitTiming(event.Timing{Name: "timing", Duration: watch.Elapsed()})
	if a.sinceReport.Elapsed() >= logEvery {
		a.reportProgress()
	}
	return true
}

// reportProgress logs and reports the counts since the last report, and resets them.
func (a *Auditor) reportProgress() {
	a.host.Log.LogAttrs(context.Background(), slog.LevelInfo, fmt.Sprintf("Since %s: %s audits: %d passed audit, %d failed audit",
		a.since.UTC().Format(time.ANSIC), a.kind.name, a.passed, a.failed))
	a.report(map[string]any{
		a.kind.name + "_audits_since":  float64(swift.TimestampOf(a.since).Ticks()) / swift.TicksPerSecond,
		a.kind.name + "_audits_passed": a.passed, a.kind.name + "_audits_failed": a.failed,
	})
	a.passed, a.failed, a.since, a.sinceReport = 0, 0, a.host.Clock.Now(), host.StartStopwatch()
}
