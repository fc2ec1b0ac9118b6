package reconstructor

import (
	"context"
	"errors"
	"iter"

	"apus/impl/event"
	"apus/impl/object/repair"
	"apus/impl/object/ssync"
	"apus/impl/ring"
	"apus/impl/storage/diskfile"
)

// compare compares the partition with this node's partners and sends them the data that they
// lack.
func (w *partitionSync) compare(ctx context.Context) {
	for _, at := range partners(positionOf(w.nodes, w.Self), len(w.nodes)) {
		if ctx.Err() != nil {
			return
		}
		index := w.Policy.EC.Index(at)
		to, theirs, err := w.remoteHashes(ctx, w.nodes[at], index)
		var res ssync.Result
		if err == nil {
			res, err = w.syncTo(ctx, to, theirs, index)
		}
		if to == w.nodes[at] {
			w.recordResult(to, res, err)
		} else {
			w.markUnknown(w.nodes[at])
		}
		w.moved = w.moved || res.Sent > 0
		if err != nil {
			w.recordSyncError(ctx, to, err)
		} else {
			w.stats.Success.Add(1)
		}
	}
}

// remoteHashes requests the hashes of a device, or of the handoff that replaces it if it is
// not mounted.
func (w *partitionSync) remoteHashes(ctx context.Context, d *ring.Device, index int) (to *ring.Device, hashes map[string]string, err error) {
	hashes, err = w.Hashes(ctx, w.Job, d, "")
	if !errors.Is(err, repair.ErrUnmounted) {
		return d, hashes, err
	}
	w.recordSyncError(ctx, d, err)
	for h := range w.handoffs(index) {
		if hashes, err = w.Hashes(ctx, w.Job, h, ""); !errors.Is(err, repair.ErrUnmounted) {
			return h, hashes, err
		}
	}
	return d, nil, errNoHandoff
}

var errNoHandoff = errors.New("is not mounted, and neither is any handoff that could replace it")

// handoffs yields the handoffs that may replace the primary for a fragment index. Like
// primaries, each handoff has its own index, so that different fragments do not end up on one
// device.
func (w *partitionSync) handoffs(index int) iter.Seq[*ring.Device] {
	return func(yield func(*ring.Device) bool) {
		position, count := 0, 0
		for h := range w.Ring.Handoffs(w.Part) {
			if w.rebuildHandoffs >= 0 && count == w.rebuildHandoffs {
				return
			}
			if w.Policy.EC.Index(position) == index {
				count++
				if !yield(h) {
					return
				}
			}
			position++
		}
	}
}

// maxSourceRetries is how many times a partition's sync is retried after a source node fails.
const maxSourceRetries = 3

// suffixesToSync returns the suffixes in which the device for a fragment index may lack data.
func (w *partitionSync) suffixesToSync(ctx context.Context, theirs map[string]string, index int) ([]string, error) {
	suffixes := differingSuffixes(w.hashes, theirs, w.localIndex, index)
	if len(suffixes) == 0 {
		return nil, nil
	}
	err := w.hash(ctx, suffixes)
	return differingSuffixes(w.hashes, theirs, w.localIndex, index), err
}

// fragmentFor pairs the local fragment index with a remote one for SSYNC.
func (w *partitionSync) fragmentFor(index int) *ssync.Fragment {
	return &ssync.Fragment{Local: diskfile.FragmentPrefs{Only: true, Fragment: w.localIndex}, RemoteIndex: index}
}

// syncTo sends a device the data that it lacks.
func (w *partitionSync) syncTo(ctx context.Context, to *ring.Device, theirs map[string]string, index int) (none ssync.Result, err error) {
	suffixes, err := w.suffixesToSync(ctx, theirs, index)
	if err != nil {
		return none, err
	}
	if len(suffixes) == 0 {
		w.stats.Hashmatch.Add(1)
		return none, nil
	}
	return w.sendSuffixes(ctx, to, ssync.Job{Suffixes: suffixes}, index)
}

// sendSuffixes offers a device the objects of the job's suffixes, and sends those that it lacks.
func (w *partitionSync) sendSuffixes(ctx context.Context, to *ring.Device, job ssync.Job, index int) (none ssync.Result, err error) {
	done, ok := w.AcquireTransfer(ctx)
	if !ok {
		return none, ctx.Err()
	}
	defer done()
	return w.transferSuffixes(ctx, to, job, index)
}

// transferSuffixes is sendSuffixes for a caller that has acquired a transfer.
func (w *partitionSync) transferSuffixes(ctx context.Context, to *ring.Device, job ssync.Job, index int) (ssync.Result, error) {
	w.stats.Rsync.Add(1)
	w.stats.SuffixSync.Add(int64(len(job.Suffixes)))
	w.Events.EmitCount(event.Count{Name: "suffix.syncs", Value: int64(len(job.Suffixes))})
	job.Fragment = w.fragmentFor(index)
	r := &rebuilder{partitionSync: w, to: to, index: index, avoid: map[location]bool{}}
	if index != w.localIndex {
		job.Fragment.Rebuild = r.rebuild
	}
	for try := 0; ; try++ {
		r.sourceFailed = false
		res, err := w.Send(ctx, w.Job, to, job)
		if err != nil && r.sourceFailed && try < maxSourceRetries && ctx.Err() == nil {
			continue
		}
		if err == nil && res.Lacking() > 0 {
			err = errNotRebuilt
		}
		return res, err
	}
}

var errNotRebuilt = errors.New("the node lacks fragments that could not be rebuilt")
