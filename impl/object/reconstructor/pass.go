package reconstructor

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"

	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/object/repair"
	"apus/impl/object/ssync"
	"apus/impl/ring"
	"apus/impl/storage/diskfile"
	"apus/impl/storage/health"
)

// pass is one run over all local partitions.
type pass struct {
	*Reconstructor
	*repair.Pass
	cycle      int          // a copy, because a job on a hung device outlasts its pass
	unreverted atomic.Int64 // partitions that still hold misplaced data
}

// run makes a pass and reports whether it processed all jobs.
func (r *Reconstructor) run(ctx context.Context, all *repair.Pass) (complete bool) {
	r.cycle = (r.cycle + 1) % surveyEvery
	p := &pass{Reconstructor: r, Pass: all, cycle: r.cycle}
	jobs := slices.DeleteFunc(p.Collect(ctx), func(j *repair.Job) bool {
		return p.handoffsOnly && !j.Handoff
	})
	defer p.StartProgress(ctx, len(jobs))()
	complete = p.Work(ctx, jobs, p.processJob) && p.Complete()
	if !p.handoffsOnly || ctx.Err() != nil {
		return complete
	}
	if p.unreverted.Load() > 0 {
		p.Log(ctx, slog.LevelInfo, "Handoffs only mode still has handoffs remaining. Next pass will continue to revert handoffs.")
	} else {
		p.Log(ctx, slog.LevelWarn, "Handoffs only mode found no handoffs remaining. You should disable handoffs_only once all nodes are reporting no handoffs remaining.")
	}
	return false
}

// partitionSync is the state of one partition while it is processed.
type partitionSync struct {
	*pass
	*repair.Job
	nodes        []*ring.Device // the partition's primaries
	localIndex   int            // the local fragment index; diskfile.NoFragment on a handoff
	hashes       map[string]string
	stats        repair.Counters
	comparison   health.Comparison
	moved        bool // fragments were sent to other nodes
	busy         bool // a receiver was busy
	hasMisplaced bool // misplaced data remains
	sentAll      bool // a handoff has sent all its data, except to the devices that it has marked as unknown
}

func (p *pass) newPartitionSync(j *repair.Job) *partitionSync {
	w := &partitionSync{pass: p, Job: j, nodes: j.Ring.Primaries(j.Part), localIndex: diskfile.NoFragment, comparison: p.Comparison(j)}
	if at := positionOf(w.nodes, j.Self); at >= 0 {
		w.localIndex = j.Policy.EC.Index(at)
	}
	return w
}

func (p *pass) processJob(ctx context.Context, j *repair.Job) {
	if !j.Deferred {
		p.Stats.ForDevice(j.Self.Device).Attempted.Add(1)
	}
	watch := host.StartStopwatch()
	defer func() { p.Stats.Took(watch.Elapsed()) }()
	w := p.newPartitionSync(j)
	if !p.Mounted(ctx, j) {
		p.Stats.ForDevice(j.Self.Device).Failed(repair.Others(w.nodes, j.Self)...)
		return
	}
	if j.Handoff && w.handOver(ctx) && p.RetryLater(j) {
		return
	}
	if j.BallotsOnly {
		if !j.Handoff {
			p.UpdateMembership(ctx, j, w.syncFully)
		}
		return
	}
	shouldReport := true
	if err := w.loadHashes(ctx); err != nil {
		w.stats.Failed(repair.Others(w.nodes, j.Self)...)
		w.markUnknown(w.nodes...)
		p.LogLocalError(ctx, j, "Error syncing partition", err)
	} else {
		w.repair(ctx)
		shouldReport = j.Handoff || p.Observer != nil && w.survey(ctx)
	}
	if ctx.Err() != nil {
		return
	}
	if w.busy && p.RetryLater(j) {
		p.surveys.set(w.comparison.Location, surveyResult{}) // force a survey, because data may have moved already
		return
	}
	if j.HasBallots && !j.Handoff {
		p.UpdateMembership(ctx, j, w.syncFully)
	}
	if shouldReport {
		w.reportHealth(ctx)
	}
	if w.hasMisplaced {
		p.unreverted.Add(1)
	}
	w.stats.SuffixCount.Add(int64(len(w.hashes)))
	p.Stats.ForDevice(j.Self.Device).Add(&w.stats)
}

// repair syncs the partition with its partners, and then reverts misplaced fragments.
func (w *partitionSync) repair(ctx context.Context) {
	if !w.Handoff {
		watch := host.StartStopwatch()
		w.Events.Tick("", "partition.update.count."+w.Self.Device)
		w.compare(ctx)
		w.Events.EmitTiming(event.Timing{Name: "partition.update.timing", Duration: watch.Elapsed()})
	}
	var assigned []int
	for _, place := range w.Positions {
		assigned = append(assigned, w.Policy.EC.Index(place))
	}
	theirs := misplaced(w.hashes, assigned)
	if ctx.Err() != nil || !w.Handoff && len(theirs) == 0 {
		return
	}
	watch := host.StartStopwatch()
	w.Events.Tick("", "partition.delete.count."+w.Self.Device)
	w.hasMisplaced = !w.revert(ctx, theirs)
	switch {
	case !w.hasMisplaced:
		w.moved, w.comparison.Gone = true, w.Handoff
	case w.sentAll: // it may still vote, or hold the fragments of a primary that is down
	case w.Handoff:
		w.markUnknown(w.nodes...)
	default:
		for number := range theirs {
			w.markUnknown(primariesFor(w.Policy.EC, w.nodes, number)...)
		}
	}
	w.Events.EmitTiming(event.Timing{Name: "partition.delete.timing", Duration: watch.Elapsed()})
}

// loadHashes loads the suffix hashes, and rehashes suffixes that appeared or vanished without
// being invalidated. On a handoff it rehashes all suffixes, which cleans up obsolete files
// that would otherwise prevent the partition's removal.
func (w *partitionSync) loadHashes(ctx context.Context) error {
	if err := w.hash(ctx, nil); err != nil {
		return err
	}
	var suffixes []string
	var err error
	if w.Handoff {
		suffixes, err = w.SuffixesToRevert()
	} else {
		suffixes, err = w.Device.Suffixes(w.Policy, w.Part)
		if (int(w.Part)+w.cycle)%surveyEvery == 0 {
			w.FindOtherLinks(ctx, w.Job, suffixes)
		}
		suffixes = repair.MismatchedSuffixes(suffixes, w.hashes)
	}
	if err != nil || len(suffixes) == 0 {
		return err
	}
	return w.hash(ctx, suffixes)
}

// hash rehashes the given suffixes and any invalidated ones.
func (w *partitionSync) hash(ctx context.Context, suffixes []string) error {
	hashes, hashed, err := w.Device.CountedHashes(ctx, w.Policy, w.Part, suffixes)
	if hashed > 0 {
		w.stats.SuffixHash.Add(int64(hashed))
		w.Events.EmitCount(event.Count{Name: "suffix.hashes", Value: int64(hashed)})
	}
	if err == nil {
		w.hashes = hashes
	}
	return err
}

// recordSyncError records that a device could not be synced.
func (w *partitionSync) recordSyncError(ctx context.Context, d *ring.Device, err error) {
	if errors.Is(err, ssync.ErrBusy) && !w.Deferred {
		w.busy = true
		return
	}
	w.stats.Failed(d)
	w.NoteFailure(d, err)
	if ctx.Err() == nil {
		w.Errors.Add(w.Job, "Error syncing with node: "+d.ReplicationAddr()+"/"+d.Device, err)
	}
}
