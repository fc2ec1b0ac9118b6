package replicator

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"

	"apus/impl/host"
	"apus/impl/object/repair"
)

// listEvery is the number of passes in which every partition's suffixes are listed once.
const listEvery = 10

// maxAborted is how many passes in a row handoffs_first may end before the primary partitions.
const maxAborted = 3

// pass is one run over all local partitions.
type pass struct {
	*Replicator
	*repair.Pass
	cycle int // a copy, because a job on a hung device outlasts its pass
	// draining counts the handoff partitions that made progress in this pass and are still here.
	draining atomic.Int64
	packing  map[packKey]*packBatch
	tidied   sync.Map // by packKey
}

// run makes a pass and reports whether it processed all jobs.
func (r *Replicator) run(ctx context.Context, all *repair.Pass) (complete bool) {
	r.cycle = (r.cycle + 1) % listEvery
	p := &pass{Replicator: r, Pass: all, cycle: r.cycle}
	jobs := p.Collect(ctx)
	p.planPacking(jobs)
	defer p.StartProgress(ctx, len(jobs))()
	if !p.handoffsFirst {
		return p.Work(ctx, jobs, p.processJob)
	}
	isHandoff := func(j *repair.Job) bool { return j.Handoff }
	handoffs := slices.DeleteFunc(slices.Clone(jobs), func(j *repair.Job) bool { return !isHandoff(j) })
	if !p.Work(ctx, handoffs, p.processJob) {
		return false
	}
	// A handoff that makes no progress gains nothing from an immediate retry, and must not
	// keep the primary partitions from being repaired. Nor must one that is constantly
	// refilled.
	if p.draining.Load() > 0 && r.aborted < maxAborted {
		r.aborted++
		p.Log(ctx, slog.LevelWarn, "Handoffs first mode still has handoffs remaining.  Aborting current replication pass.")
		return false
	}
	r.aborted = 0
	return p.Work(ctx, slices.DeleteFunc(jobs, isHandoff), p.processJob)
}

func (p *pass) processJob(ctx context.Context, j *repair.Job) {
	if !j.Deferred {
		p.Stats.ForDevice(j.Self.Device).Attempted.Add(1)
	}
	watch := host.StartStopwatch()
	kind := "update"
	if j.Handoff {
		kind = "delete"
	}
	p.Events.Tick("", "partition."+kind+".count."+j.Self.Device)
	switch {
	case !p.Mounted(ctx, j):
		p.Stats.ForDevice(j.Self.Device).Failed(repair.Others(j.Ring.Primaries(j.Part), j.Self)...)
	case j.Handoff:
		p.alignPacked(ctx, j)
		p.revert(ctx, j)
	default:
		p.alignPacked(ctx, j)
		wasDeferred := j.Deferred
		p.update(ctx, j)
		if j.Deferred == wasDeferred { // otherwise it runs again
			p.pack(ctx, j)
		}
	}
	took := watch.Elapsed()
	p.Stats.Took(took)
	p.Events.EmitTiming(timing("partition."+kind+".timing", took))
}
