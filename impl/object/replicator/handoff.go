package replicator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"apus/impl/assert"
	"apus/impl/object/repair"
	"apus/impl/object/ssync"
	"apus/impl/perturb"
	"apus/impl/ring"
	"apus/impl/storage/diskfile"
)

const (
	// revertBatchSize is how many suffixes are reverted together. Their confirmations are held
	// in memory until the batch ends.
	revertBatchSize = 256
	// revertLockTimeout is how long to wait for a partition that another node is pushing to.
	revertLockTimeout = 200 * time.Millisecond
)

// reverter is the state of one handoff partition's revert.
type reverter struct {
	*pass
	*repair.Job
	stats      *repair.Counters
	devs       []*ring.Device
	failed     map[int]bool  // IDs of the devices that failed during this revert
	full       map[int]bool  // failed devices that can still report which objects they have
	lacks      map[int]int64 // objects that each device still lacks afterwards
	readOnly   bool          // the local device is read-only or too full for a lock file, but its data is still sent
	localError bool          // some local data could not be read or removed
	busy       bool          // a receiver was busy
	moved      bool          // objects were sent or removed
}

func (p *pass) revert(ctx context.Context, j *repair.Job) {
	done, ok := j.AcquireTransfer(ctx)
	if !ok {
		return
	}
	defer done()
	u := &update{pass: p, Job: j, stats: &repair.Counters{}}
	if busy := p.HandOver(ctx, j, u.syncFully); busy && p.RetryLater(j) || j.BallotsOnly {
		return
	}
	h := &reverter{pass: p, Job: j, stats: &repair.Counters{}, devs: j.Ring.Primaries(j.Part), failed: map[int]bool{}, full: map[int]bool{}, lacks: map[int]int64{}}
	found := p.Comparison(j)
	gone, err := h.run(ctx)
	switch {
	case ctx.Err() != nil:
		return
	case errors.Is(err, diskfile.ErrBusy):
		p.Events.Tick("", "partition.lock-failure.count")
		p.Log(ctx, slog.LevelInfo, fmt.Sprintf("Unable to lock handoff partition %d for replication on device %s policy %d",
			j.Part, j.Self.Device, j.Policy.Index))
		h.busy, h.localError = true, true
		j.NoteFailure(j.Self, err)
	case err != nil:
		h.localError = true
		p.LogLocalError(ctx, j, "Error syncing handoff partition", err)
	}
	if !gone && h.busy && p.RetryLater(j) {
		return
	}
	found.Gone = gone
	for _, d := range h.devs {
		if lacks := h.lacks[d.ID]; lacks > 0 {
			found.Missing += lacks
			found.Lacking = append(found.Lacking, d.ID)
		}
		if h.failed[d.ID] || h.localError {
			h.stats.Failed(d)
			found.Unknown = append(found.Unknown, d.ID)
		} else {
			h.stats.Success.Add(1)
		}
	}
	p.Stats.ForDevice(j.Self.Device).Add(h.stats)
	if !gone && h.moved {
		p.draining.Add(1)
	}
	p.ReportHealth(ctx, j, found, "")
}

// run sends the partition to all its primaries and removes the objects that they have
// confirmed.
func (h *reverter) run(ctx context.Context) (gone bool, err error) {
	if err := assert.Check(len(repair.Others(h.devs, h.Self)) == len(h.devs), "a primary does not revert its partition"); err != nil {
		return false, err
	}
	unlock, err := h.Device.LockPartition(ctx, h.Policy, h.Part, revertLockTimeout)
	switch h.readOnly = repair.Unwritable(err); {
	case h.readOnly:
		h.recordLocalError(ctx, err)
	case err != nil:
		return false, err
	default:
		defer unlock()
	}
	suffixes, err := h.SuffixesToRevert()
	if err != nil {
		return false, err
	}
	// Hashing cleans up obsolete files, which would otherwise prevent the partition's removal.
	hashes, _, err := h.Device.CountedHashes(ctx, h.Policy, h.Part, suffixes)
	if err != nil {
		return false, err
	}
	suffixes = slices.DeleteFunc(suffixes, func(s string) bool { _, there := hashes[s]; return !there })
	if len(suffixes) > 0 {
		h.stats.Rsync.Add(int64(len(h.devs)))
	}
	for batch := range slices.Chunk(suffixes, perturb.Choose(perturb.RevertBatchOfOne, revertBatchSize, 1)) {
		if err := h.revertBatch(ctx, batch); err != nil {
			return false, err
		}
	}
	if h.readOnly || h.Votes() {
		return false, nil
	}
	return h.RemoveHandoff(ctx, h.Job, h.stats)
}

// revertBatch reverts some of the partition's suffixes.
func (h *reverter) revertBatch(ctx context.Context, suffixes []string) error {
	have := repair.Tally{}
	regions := map[int]bool{}
	for _, d := range h.devs {
		if h.failed[d.ID] && !h.full[d.ID] {
			continue // retrying a failed device costs time, and it can no longer get everything
		}
		s := ssync.Job{Suffixes: suffixes, CheckOnly: regions[d.Region] || h.full[d.ID], Proved: func(p ssync.Proof) error { have.Add(p); return nil }}
		s.Orphaned, s.SendTombstones = true, !h.full[d.ID] // the region's replicators do not pass on those that suffix hashes omit
		res, err := h.push(ctx, h.Job, d, s)
		h.lacks[d.ID] += res.Lacking()
		h.moved = h.moved || res.Sent > 0
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case errors.Is(err, ssync.ErrUnread):
			h.recordLocalError(ctx, err)
		case err != nil:
			h.failed[d.ID], h.full[d.ID] = true, errors.Is(err, ssync.ErrUpdatesFailed)
			h.NoteFailure(d, err)
			if errors.Is(err, ssync.ErrBusy) && !h.Deferred {
				h.busy = true
				continue
			}
			h.Errors.Add(h.Job, "Error syncing with node: "+nodeName(d), err)
			continue
		}
		if d.Region != h.Self.Region && !h.full[d.ID] {
			regions[d.Region] = true
		}
	}
	if h.readOnly || h.Votes() {
		return nil
	}
	if err := h.CheckRing(h.Job); err != nil {
		return err
	}
	handoffDelete := h.handoffDeleteOf(h.Ring)
	if handoffDelete > 0 && h.Machine.MayBeAlias(h.Host.Net, h.Self, h.devs) {
		handoffDelete = 0 // a primary may be this same device, which confirms nothing while the partition is locked
	}
	objects := have.ConfirmedBy(requiredConfirmations(len(h.devs), handoffDelete))
	released, err := h.Purge(objects, func(partition uint32, objects []diskfile.RemoteState) (int64, error) {
		if err := have.Check(objects, min(cmp.Or(h.handoffDelete, len(h.devs)), len(h.devs)), len(h.devs)); err != nil {
			return 0, err
		}
		return h.Device.Purge(ctx, h.Policy, partition, objects)
	})
	h.moved = h.moved || released > 0
	if err != nil && ctx.Err() == nil { // a file that cannot be removed must not hold up the other batches
		h.recordLocalError(ctx, err)
		return nil
	}
	return err
}

// recordLocalError records that local data cannot be read or removed. The rest of the
// partition is still reverted.
func (h *reverter) recordLocalError(ctx context.Context, err error) {
	h.localError = true
	h.LogLocalError(ctx, h.Job, "Error syncing handoff partition", err)
}

// handoffDeleteOf returns handoff_delete, or 0 if it is not less than the ring's replica
// count.
func (o *options) handoffDeleteOf(r *ring.Ring) int {
	if o.handoffDelete >= r.Replicas() {
		return 0
	}
	return o.handoffDelete
}
