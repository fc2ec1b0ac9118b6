// Package repair holds the code that the object-replicator and the object-reconstructor share:
// passes over a node's partitions, each of which is compared with its copies on other devices.
//
// A [Daemon] runs one [Pass] after another. Each daemon lists its partitions ([Pass.Collect])
// and supplies the function that processes them ([Pass.Work]). This package handles
// concurrency, ring changes, unmounted and hung devices, unresponsive nodes, logging and recon stats.
//
// # Failed devices
//
// Within a pass, both daemons skip a failed device for ten times as long as the failed request
// took, at most a minute. They skip a whole node if two of its devices in a row do not respond. A
// local disk that hangs holds up the pass for lockup_timeout, and is then skipped until it
// responds. On a disk that cannot be written, a partition that takes more than half of that may be
// continued in the next pass. All workers share one pass, so the next pass begins when the slowest
// device has finished.
//
// # Handoffs
//
// Object handoffs are removed object by object, as each is confirmed. The partition is locked
// meanwhile, so two nodes with different rings cannot both remove their copy. A .meta file whose
// data is gone is sent as a POST, and stays until the primaries have the object or any tombstone of
// it.
//
// handoffs_first ends a replicator pass early only if a remaining handoff made progress, and at
// most three times in a row. A stuck handoff therefore cannot stop the repair of primary
// partitions.
//
// # During a partition power increase
//
//   - partitions: A directory holds links of both powers. A daemon covers only the objects that its
//     own ring assigns to it.
//   - receivers: They store an object as they would for a proxy with the sender's ring.
//   - handoffs: A reverted object loses both links.
//   - corrupt files: One link is quarantined and the other removed, so that replication restores
//     the object.
//   - sync_method = rsync: SSYNC is used until the increase has finished, and afterwards for
//     suffixes with leftover links.
//   - Python object servers: Nothing is sent to them until the increase has finished, and handoffs
//     keep the data meanwhile. The log and apus health report these nodes.
//   - links of the previous power afterwards: A daemon that comes across one moves it to its
//     partition. A vote on a conditional write first links the newest files of both adjacent
//     powers.
//   - links of a higher power than the ring's: A daemon removes one only if the lower partition has
//     the same file or a newer one, because its ring may be outdated. Others stay; in a partition
//     that the ring lacks, they are logged.
//   - tombstones: Before one is reclaimed, the files that it supersedes under the adjacent powers
//     are removed.
//
// Suffix hashes cover the links of both powers. Where a directory has both, they differ between
// nodes until the cleanup, and each pass compares those suffixes object by object. No data is sent
// needlessly.
package repair

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"apus/impl/client/backend"
	"apus/impl/config"
	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/lib/panics"
	"apus/impl/object/ssync"
	"apus/impl/policy"
	"apus/impl/ring"
	"apus/impl/storage/devices"
	"apus/impl/storage/diskfile"
	"apus/impl/storage/health"
	"apus/impl/storage/sweep"
)

// Rings looks up rings by name. *ring.Store implements it.
type Rings interface {
	Ring(name string) (*ring.Ring, error)
}

var _ Rings = (*ring.Store)(nil)

// Sender sends objects to another device with SSYNC.
type Sender interface {
	Send(ctx context.Context, j ssync.Job) (ssync.Result, error)
}

var _ Sender = (*ssync.Sender)(nil)

// Daemon is the state that the replicator and the reconstructor have in common.
type Daemon struct {
	Host    *host.Host
	Swift   *config.Swift
	Rings   Rings
	Events  *event.Sink
	Disks   *diskfile.Manager
	Machine devices.Machine
	Sender  Sender
	Config

	// Report, if set before the first pass, receives the results of each pass that ran without
	// overrides.
	Report func(Report)
	// Observer, if set before the first pass, receives the result of each partition's
	// comparison.
	Observer health.Observer

	counts    objectCounts
	devices   devices.Config
	readOnly  devices.ReadOnlyCheck
	lockups   lockups
	overrides sweep.Overrides
	// votesEarly has the voters of policy 0 established in advance even if it is eventually consistent.
	votesEarly bool
	trackers   sync.Map // a *voterindex.Tracker for each policy index
	quiet      sweep.Quiet
	continuous bool // set by Run
	runPass    func(context.Context, *Pass) (complete bool)
}

// New returns a Daemon configured by a section of object-server.conf. runPass makes one pass
// and reports whether it processed everything.
func New(h *host.Host, sw *config.Swift, opts *config.Section, rings Rings, ev *event.Sink, cfg Config, runPass func(context.Context, *Pass) bool) *Daemon {
	port := defaultPort
	if cfg.AnyPort {
		port = 0
	}
	storage := diskfile.ReadConfig(opts)
	return &Daemon{
		Host: h, Swift: sw, Rings: rings, Events: ev, Config: cfg,
		Disks:     diskfile.New(h, sw.Hasher, storage, ev),
		Machine:   devices.ReadMachine(opts, port),
		Sender:    ssync.NewSender(h, ssync.ReadConfig(opts)),
		overrides: sweep.ReadOverrides(opts), runPass: runPass, votesEarly: opts.Bool("establish_voters", false),
		devices: storage.Devices, readOnly: devices.ReadOnlyCheck{Host: h, ReclaimAge: storage.ReclaimAge},
	}
}

const defaultPort = 6200

// Run makes passes until ctx ends, with a pause between them.
func (d *Daemon) Run(ctx context.Context) error {
	d.Log(ctx, slog.LevelInfo, d.Messages.DaemonMode)
	d.continuous = true
	awaitWatchers := d.startWatching(ctx)
	for ctx.Err() == nil {
		d.Log(ctx, slog.LevelInfo, d.Messages.PassStarted)
		panics.Run(d.Host.Log, "a pass", func() { d.pass(ctx, sweep.Overrides{}, d.Messages.PassComplete) })
		_ = host.Sleep(ctx, d.Interval)
	}
	awaitWatchers()
	d.lockups.goroutines.Wait()
	return d.Disks.Close()
}

// Once makes one pass, restricted by the overrides.
func (d *Daemon) Once(ctx context.Context) error {
	d.Log(ctx, slog.LevelInfo, d.Messages.ScriptMode)
	d.pass(ctx, d.overrides, d.Messages.OnceComplete)
	d.lockups.goroutines.Wait()
	return ctx.Err()
}

// newPass returns a pass, whose Client the caller must close.
func (d *Daemon) newPass(o sweep.Overrides) *Pass {
	return &Pass{
		Overrides: o, Watch: host.StartStopwatch(), daemon: d,
		Client: backend.New(d.Host.NodeNet(), backend.Config{ConnTimeout: d.ConnTimeout, NodeTimeout: d.HTTPTimeout}),
	}
}

// pass makes one pass and logs its duration in minutes with doneFormat.
func (d *Daemon) pass(ctx context.Context, o sweep.Overrides, doneFormat string) {
	p := d.newPass(o)
	defer p.Client.Close()
	complete := d.runPass(ctx, p)
	elapsed := p.Watch.Elapsed()
	if ctx.Err() != nil {
		return
	}
	d.Log(ctx, slog.LevelInfo, fmt.Sprintf(doneFormat, elapsed.Minutes()))
	if complete && !o.Any() {
		d.Events.EmitPass(event.Pass{Duration: elapsed})
	}
	if d.Report != nil && !o.Any() {
		d.Report(p.Stats.report(elapsed, d.Host.Clock.Now()))
	}
}

// Log writes a line to the daemon's log.
func (d *Daemon) Log(ctx context.Context, level slog.Level, msg string, attrs ...slog.Attr) {
	d.Host.Log.LogAttrs(ctx, level, msg, attrs...)
}

// Config holds the options that both daemons have, with OpenStack Swift's names and defaults.
type Config struct {
	Interval      time.Duration
	Concurrency   int
	Workers       int
	StatsInterval time.Duration
	RingCheck     time.Duration
	ConnTimeout   time.Duration
	HTTPTimeout   time.Duration
	LockupTimeout time.Duration
	AnyPort       bool // a ring device with a local address is local, whatever its port

	// PolicyType is the type of the policies that the daemon serves.
	PolicyType policy.Type
	// SyncOf returns the function that catches up the voters of a job's partition.
	SyncOf func(*Pass, *Job) SyncFunc
	// Messages are the daemon's own log lines.
	Messages Messages
	// Agent is the User-Agent in requests to other nodes.
	Agent string
	// IsolateRingChanges makes a ring change skip only the partitions of that ring's policy.
	// Otherwise the change ends the pass.
	IsolateRingChanges bool
}

// MaxCount is the upper limit of options that are counts.
const MaxCount = 1024

// ReadConfig reads the options from a daemon's section. workersOption names the option that sets
// the number of workers, such as "replicator_workers".
func ReadConfig(s *config.Section, h *host.Host, workersOption string, messages Messages) Config {
	c := Config{
		Interval:      s.Seconds("interval", s.Seconds("run_pause", 30*time.Second)),
		Concurrency:   int(s.Int("concurrency", 1, 1, MaxCount)),
		Workers:       int(s.Int(workersOption, 0, 0, MaxCount)),
		StatsInterval: s.Seconds("stats_interval", 5*time.Minute),
		RingCheck:     s.Seconds("ring_check_interval", 15*time.Second),
		ConnTimeout:   s.Seconds("conn_timeout", 500*time.Millisecond),
		HTTPTimeout:   s.Seconds("http_timeout", time.Minute),
		LockupTimeout: s.Seconds("lockup_timeout", 30*time.Minute),
		AnyPort:       s.Int("servers_per_port", 0, 0, MaxCount) > 0,
		Messages:      messages,
	}
	if _, old := s.Lookup("run_pause"); old {
		if _, both := s.Lookup("interval"); both {
			h.Log.Warn(messages.RunPauseIgnored)
		} else {
			h.Log.Warn(messages.RunPauseDeprecated)
		}
	}
	return c
}
