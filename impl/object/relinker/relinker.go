// Package relinker implements the two steps of a partition power increase that run on the storage
// nodes. [Relink] links every object into its partition at the next power. [Cleanup], after the
// ring has switched or the increase was cancelled, removes the links that the ring no longer uses.
// Both run next to the object server, and resume after an interruption. In a managed cluster a [Follower] runs them.
//
// # State files
//
// As in Swift, <device>/.relink.objects[-N].lock is locked with flock during a step, and
// <device>/relink.objects[-N].json records the partitions that are done:
//
//	{"part_power": 10, "next_part_power": 11, "state": {"7": true, "3": false}, "ring_md5": "…"}
//
// A partition is recorded only once its changes are durable. In a cleanup, "prev_part_power" is
// the power before the increase, if known. "ring_md5", the MD5 of the ring file, is specific to
// apus: it tells this increase from an earlier one between the same powers, which was cancelled.
// Swift ignores the key. A file without it is trusted unless it is older than the ring file.
//
// # Hardlink collisions
//
// A hardlink collision is a file name that refers to different files in the old and the new
// partition:
//
//   - tombstones, or intact copies of one object: accepted
//   - one is corrupt: the new partition gets or keeps the intact one
//   - different objects with one timestamp: an error; with --clobber-hardlink-collisions, relink
//     quarantines the new partition's file and cleanup keeps it
//
// # Differences from Swift
//
//   - Links are synced before a partition is recorded as done or an old link is removed.
//   - Swift reports every collision other than of tombstones as an error.
//   - A late cleanup does not restore a deleted object, because apus's object servers remove it
//     from both partitions.
//   - It also processes partitions that have appeared since the step began, and starts again if the
//     ring file has changed.
//   - Workers are threads of one process, so /recon/relinker shows one worker. A run that exits
//     with 2 leaves that report unchanged.
//   - If the file has no [object-relinker] section, it uses the object server's.
//   - Started by root without --user, it runs as the owner of the data. A --device that does not
//     exist is an error.
package relinker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"apus/impl/config"
	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/policy"
	"apus/impl/ring"
	"apus/impl/storage/diskfile"
	"apus/impl/storage/sweep"
	"apus/impl/telemetry/recon"
)

// Section is the relinker's section of object-server.conf.
const Section = "object-relinker"

// Step is a step of the relinker, as named on the command line and in the recon cache.
type Step string

// The steps.
const (
	Relink  Step = "relink"
	Cleanup Step = "cleanup"
)

// StepFor returns the step that a ring calls for, or "" if no increase is in progress.
func StepFor(r *ring.Ring) Step {
	switch r.Info().NextPartPower {
	case 0:
		return ""
	case r.PartPower():
		return Cleanup
	}
	return Relink
}

// Job describes one run. An empty list selects everything.
type Job struct {
	Step       Step
	Policies   []*policy.Policy
	Devices    []string
	Partitions []uint32
}

// Errors of Run.
var (
	// ErrNoPolicy means that no selected policy has a ring that calls for the step.
	ErrNoPolicy = errors.New("no policy's ring calls for this step")
	// ErrIncomplete means that there were errors, which have been logged. Another run retries the
	// affected partitions.
	ErrIncomplete = errors.New("the relinker did not finish")
)

// ExitCode returns Swift's exit code for a result of Run.
func ExitCode(err error) int {
	switch {
	case err == nil:
		return 0
	case errors.Is(err, ErrNoPolicy):
		return 2
	}
	return 1
}

// Relinker is the object-relinker of one node.
type Relinker struct {
	host     *host.Host
	swift    *config.Swift
	events   *event.Sink
	disks    diskfile.Config
	recon    *recon.Cache
	swiftDir string

	workers       int // -1 means one per device
	perSecond     float64
	hasRate       bool // files_per_second is set
	statsInterval time.Duration
	clobber       bool
}

// New reads the options of diskfile, swift_dir, workers, files_per_second, stats_interval,
// recon_cache_path and clobber_hardlink_collisions. It does no I/O.
func New(h *host.Host, sw *config.Swift, opts *config.Section, ev *event.Sink) (*Relinker, error) {
	r := &Relinker{
		host: h, swift: sw, events: ev, disks: diskfile.ReadConfig(opts), swiftDir: opts.SwiftDir(),
		recon:         recon.New(h.FS, opts.String("recon_cache_path", recon.DefaultPath)),
		workers:       -1,
		perSecond:     opts.Float("files_per_second", 0, 0, 1e9),
		hasRate:       opts.String("files_per_second", "") != "",
		statsInterval: opts.Seconds("stats_interval", 5*time.Minute),
		clobber:       opts.Bool("clobber_hardlink_collisions", false),
	}
	if !strings.EqualFold(strings.TrimSpace(opts.String("workers", "auto")), "auto") {
		r.workers = int(opts.Int("workers", 0, 0, 1<<20))
	}
	return r, opts.Err()
}

// DeviceRoot returns the directory that holds the devices.
func (r *Relinker) DeviceRoot() string { return r.disks.Devices.Root }

// run is the state of one call to Run.
type run struct {
	*Relinker
	Job
	log      *slog.Logger
	manager  *diskfile.Manager
	rings    *ring.Store // follows the ring files during the run
	progress *progress
	ordered  bool // it carries out an Order
}

// Run performs a step for the policies whose ring files call for it, and returns the totals.
func (r *Relinker) Run(ctx context.Context, job Job) (total diskfile.RelinkStats, err error) {
	n := r.newRun(job)
	rings, err := n.loadRings()
	if err != nil {
		return total, err
	}
	if len(rings) == 0 { // the recon cache keeps the results of the last run that did something
		n.log.Warn("No policy found to increase the partition power.")
		return total, ErrNoPolicy
	}
	for _, part := range job.Partitions {
		if !slices.ContainsFunc(rings, func(rg *RingFile) bool { return uint64(part) < 2*uint64(rg.Partitions()) }) {
			return total, fmt.Errorf("--partition %d: no ring that is being increased has that partition", part)
		}
	}
	return n.perform(ctx, rings)
}

func (r *Relinker) newRun(job Job) *run {
	return &run{Relinker: r, Job: job, log: r.host.Log.With("step", string(job.Step))}
}

// perform performs the step for some rings.
func (n *run) perform(ctx context.Context, rings []*RingFile) (total diskfile.RelinkStats, err error) {
	r := n.Relinker
	names, err := n.deviceNames()
	if err != nil {
		return total, err
	}
	n.manager, n.rings = diskfile.New(r.host, r.swift.Hasher, r.disks, r.events), ring.NewStore(r.host.FS, r.swiftDir)
	n.progress = newProgress(ctx, n, names)
	workers := len(names)
	if r.workers >= 0 {
		workers = min(workers, max(r.workers, 1))
	}
	n.log.Info(fmt.Sprintf("Starting relinker using %d workers", workers))
	var g errgroup.Group
	g.SetLimit(workers)
	for _, name := range names {
		g.Go(func() error {
			limiter := sweep.NewLimiter(r.perSecond)
			for _, rg := range rings {
				n.device(ctx, name, rg, limiter)
			}
			return nil
		})
	}
	_ = g.Wait() // the functions return no errors
	total, failed := n.progress.totals()
	level := slog.LevelInfo
	if err = errors.Join(ctx.Err(), n.manager.Close()); failed || err != nil {
		level, err = slog.LevelWarn, errors.Join(ErrIncomplete, err)
	}
	n.log.Log(ctx, level, fmt.Sprintf("%d hash dirs processed (%d files, %d linked, %d removed, %d errors)",
		total.HashDirs, total.Files, total.Linked, total.Removed, total.Errors))
	n.progress.finish(ctx, ExitCode(err))
	return total, err
}

// loadRings returns the rings that call for the step.
func (n *run) loadRings() (rings []*RingFile, err error) {
	for _, p := range n.swift.Policies.All() {
		if len(n.Policies) > 0 && !slices.Contains(n.Policies, p) {
			continue
		}
		rg, err := LoadRing(n.host.FS, n.swiftDir, p)
		if err != nil {
			return nil, err
		}
		if StepFor(rg.Ring) == n.Step {
			rings = append(rings, rg)
		}
	}
	return rings, nil
}

// deviceNames returns the selected devices, mounted or not.
func (n *run) deviceNames() ([]string, error) {
	if len(n.Devices) > 0 {
		return slices.Compact(slices.Sorted(slices.Values(n.Devices))), nil
	}
	root := n.DeviceRoot()
	entries, err := n.host.FS.ReadDir(root)
	if err != nil {
		return nil, fmt.Errorf("cannot list the devices: %w", err)
	}
	var names []string
	for _, e := range entries {
		if info, err := n.host.FS.Stat(path.Join(root, e.Name())); err != nil || info.IsDir() {
			names = append(names, e.Name())
		}
	}
	if len(names) == 0 {
		return nil, fmt.Errorf("found no device in %s; check the option devices", root)
	}
	return names, nil
}
