package auditor

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/host/throttle"
	"apus/impl/policy"
	"apus/impl/storage/devices"
	"apus/impl/storage/diskfile"
	"apus/impl/storage/health"
	"apus/impl/storage/sweep"
	"apus/impl/swift"
)

// maxErrors is the number of consecutive unreadable objects after which a device is skipped.
const maxErrors = 20

// scan is the state of one running scanner.
type scan struct {
	*Auditor
	ctx      context.Context // context of the pass; a scan does not outlive it
	kind     kind
	mode     string
	devices  []string
	named    bool // stats and log lines include the device names
	files    *throttle.Limiter
	bytes    *throttle.Limiter
	stats    scanStats
	watchers []watcher
	failures int              // consecutive failures
	lastGood *diskfile.Object // the last good object on the device

	quarantinesLeft int // until the device is sampled again
}

func (a *Auditor) newScan(ctx context.Context, k kind, mode string, devices []string, named bool) *scan {
	s := &scan{
		Auditor: a, ctx: ctx, kind: k, mode: mode, devices: devices, named: named,
		files: sweep.NewLimiter(a.filesPerSecond), bytes: sweep.NewLimiter(a.bytesPerSecond),
	}
	if k == zbf {
		s.files = sweep.NewLimiter(a.zbfPerSecond)
	} else {
		for _, make := range a.watchers {
			s.watchers = append(s.watchers, make())
		}
	}
	s.stats.begin(a.host.Clock.Now(), a.sizes)
	return s
}

// name describes the scanner in the log.
func (s *scan) name() string {
	if !s.named {
		return string(s.kind)
	}
	names := strings.Join(slices.Sorted(slices.Values(s.devices)), ",")
	if s.kind == all {
		return string(s.kind) + " - parallel, " + names
	}
	return string(s.kind) + " - " + names
}

func (s *scan) log(level slog.Level, text string, attrs ...slog.Attr) {
	s.host.Log.LogAttrs(s.ctx, level, text, attrs...)
}

// run scans the devices and returns those that it scanned completely.
func (s *scan) run() (complete []string) {
	s.log(slog.LevelInfo, fmt.Sprintf("Begin object audit %q mode (%s)", s.mode, s.name()))
	for _, name := range s.devices {
		d, err := s.disks.Device(name)
		if err != nil {
			s.log(slog.LevelWarn, "skipping device", slog.String("device", name), slog.Any("error", err))
			continue
		}
		if s.auditDevice(d) {
			complete = append(complete, name)
		}
		if s.ctx.Err() != nil {
			return nil
		}
	}
	s.publish(s.quiet.Level(s.stats.quarantined+s.stats.errors == 0))
	s.log(slog.LevelInfo, s.stats.completed(s.name(), s.mode))
	for _, w := range s.watchers {
		w.end()
	}
	if len(s.sizes) > 0 {
		s.log(slog.LevelInfo, "Object audit stats: "+s.stats.sizes())
	}
	return complete
}

// auditDevice audits a device and reports whether it finished.
func (s *scan) auditDevice(d *diskfile.Device) bool {
	s.failures, s.lastGood, s.quarantinesLeft = 0, nil, 0
	for _, p := range s.swift.Policies.All() {
		if s.only.Policy(p.Index) && !s.auditPolicy(d, p) {
			return false
		}
	}
	return true
}

// auditPolicy audits the objects of one policy and reports whether it finished.
func (s *scan) auditPolicy(d *diskfile.Device, p *policy.Policy) bool {
	found, err := d.PartitionsToAudit(p)
	if err != nil {
		s.recordError(err)
	}
	partitions := slices.DeleteFunc(slices.Clone(found), func(n uint32) bool { return !s.only.Partition(n) })
	if len(partitions) == 0 {
		return true
	}
	progress := s.status(d, p, s.kind)
	saveProgress := func([]uint32) {}
	if len(partitions) == len(found) { // the next pass must not resume from a filtered scan
		partitions, saveProgress = progress.remaining(partitions), progress.write
	}
	for i, n := range partitions {
		saveProgress(partitions[i:])
		if !s.auditPartition(d, p, n) {
			if s.ctx.Err() == nil {
				progress.written = false
				saveProgress(partitions[i+1:]) // so that the next pass does not get stuck on the same partition
			}
			return false
		}
	}
	saveProgress(nil)
	return true
}

// auditPartition audits a partition and reports whether it finished.
func (s *scan) auditPartition(d *diskfile.Device, p *policy.Policy, n uint32) bool {
	r := health.AuditResult{
		Kind: health.Objects, Policy: p.Index, Device: d.Name, Partition: n, At: s.host.Clock.Now(),
		Partial: true,
	}
	defer func() { s.reportHealth(r) }()
	certain := true
	for o, err := range d.AuditPartition(p, n) {
		ok := false
		if err == nil {
			ok, err = s.auditObject(d, o)
		}
		if s.ctx.Err() != nil {
			return false
		}
		if ok {
			r.Items++
			s.lastGood = o
		}
		if err == nil {
			s.failures = 0
			continue
		}
		if refusal := devices.RefusalOf(err); refusal != nil {
			s.recordError(fmt.Errorf("skipping device until the next pass: %s. %s", refusal.Reason, refusal.Remedy))
			r.Damaged++
			return false
		}
		if diskfile.Quarantined(err) {
			s.stats.quarantined++
			s.log(slog.LevelError, fmt.Sprintf("ERROR Object %s failed audit and was quarantined: %v", auditPath(d, o), err))
			if s.lastGood != nil && s.lastGood.HasIOError() {
				s.log(slog.LevelError, "skipping device until the next pass: an object that just passed the audit is now unreadable", slog.String("device", d.Name))
				r.Damaged++
				return false
			}
			continue
		}
		if swift.Is(err, swift.Unavailable) {
			certain = false // the object is being rewritten continuously
		} else {
			r.Damaged++
		}
		s.recordError(fmt.Errorf("ERROR Trying to audit %s: %w", auditPath(d, o), err))
		if s.failures++; s.failures >= maxErrors {
			s.log(slog.LevelError, "skipping device until the next pass: too many consecutive errors", slog.String("device", d.Name))
			return false
		}
	}
	// A device that has been unmounted appears empty, which would look healthy.
	if _, err := s.disks.Device(d.Name); err != nil {
		s.log(slog.LevelWarn, "device became unavailable during its audit", slog.String("device", d.Name), slog.Any("error", err))
		return false
	}
	if s.kind == all {
		var known bool
		r.Gone, known = s.verifyHashes(d, p, n)
		r.Partial = !known || !certain
	}
	return s.ctx.Err() == nil
}

// reportHealth passes a result to the observer. A partial one matters only if it has damage.
func (s *scan) reportHealth(r health.AuditResult) {
	if s.kind != all || s.Observer == nil || r.Partial && r.Damaged == 0 {
		return
	}
	if r.Partial {
		if _, err := s.disks.Device(r.Device); err != nil {
			return // the errors may be due to the unmount
		}
	}
	s.Observer.Audited(r)
}

// verifyHashes checks the partition's cached suffix hashes, to detect objects that vanished
// and so could not be audited. gone reports that some did, which other nodes may have copies
// of; known reports that the check succeeded.
func (s *scan) verifyHashes(d *diskfile.Device, p *policy.Policy, n uint32) (gone, known bool) {
	_, lost, err := d.VerifyHashes(s.ctx, p, n)
	if err != nil && s.ctx.Err() == nil {
		s.recordError(err)
	}
	if lost > 0 {
		s.log(slog.LevelWarn, "suffix hashes were out of date; invalidated them for replication", slog.String("device", d.Name),
			slog.Int("policy", p.Index), slog.Uint64("partition", uint64(n)), slog.Int("suffixes", lost))
	}
	return lost > 0, err == nil
}

func auditPath(d *diskfile.Device, o *diskfile.Object) string {
	if o == nil {
		return d.Path
	}
	return o.Dir
}

func (s *scan) recordError(err error) {
	s.stats.errors++
	s.events.Tick("", "errors")
	s.log(slog.LevelError, err.Error())
}

// auditObject audits one object and reports whether it exists and is intact.
func (s *scan) auditObject(d *diskfile.Device, o *diskfile.Object) (ok bool, err error) {
	watch := host.StartStopwatch()
	o.KeepMisplaced = s.keepMisplaced
	o.CheckQuarantine = func() error { return s.mayQuarantine(d) }
	out, err := o.Audit(diskfile.AuditOptions{
		ReadBody: s.kind == all, ChunkSize: s.chunkSize, RsyncTempAge: s.tempfileTimeout,
		Pace: func(n int) error { return s.bytes.Wait(s.ctx, n) },
	})
	s.stats.bytes += out.Read
	if out.ChecksumsAdded {
		s.events.Tick("", "block_checksums_added")
	}
	if s.ctx.Err() != nil {
		return false, err
	}
	ok = err == nil && out.Metadata != nil
	switch {
	case ok:
		s.stats.recordSize(out.Size)
		if !out.Expired { // an expired object's row may be deleted already
			err = s.notifyWatchers(d, o, out)
		}
	case err == nil && out.Reclaimable && s.kind == all:
		err = o.Invalidate()
	}
	took := watch.Elapsed()
	s.events.EmitTiming(event.Timing{Name: "timing", Duration: took})
	if err == nil || diskfile.Quarantined(err) {
		s.stats.passed++
	}
	s.stats.busy += took
	if s.stats.due(s.logTime) {
		s.publish(slog.LevelInfo)
	}
	_ = s.files.Wait(s.ctx, 1) // the caller checks ctx
	return ok, err
}

// notifyWatchers passes an object to the watchers.
func (s *scan) notifyWatchers(d *diskfile.Device, o *diskfile.Object, out diskfile.AuditResult) error {
	var errs []error
	for _, w := range s.watchers {
		errs = append(errs, w.observe(s.ctx, d, o, out))
	}
	return errors.Join(errs...)
}

// publish logs the stats of the current interval and reports them to recon.
func (s *scan) publish(level slog.Level) {
	line, entry := s.stats.report(s.name())
	s.log(level, line)
	var value any = entry
	if s.named {
		value = map[string]any{strings.Join(slices.Sorted(slices.Values(s.devices)), ""): entry}
	}
	s.report(map[string]any{statsKey + string(s.kind): value})
	s.stats.startInterval(s.host.Clock.Now())
}

const statsKey = "object_auditor_stats_"
