package reconstructor

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"apus/impl/assert"
	"apus/impl/object/repair"
	"apus/impl/object/ssync"
	"apus/impl/ring"
	"apus/impl/storage/diskfile"
	"apus/impl/swift"
)

const (
	// revertBatchSize is how many suffixes are reverted together. Their confirmations are held
	// in memory until the batch ends.
	revertBatchSize = 256
	// revertLockTimeout is how long to wait for a partition that another node is pushing to.
	revertLockTimeout = 200 * time.Millisecond
)

// reverter is the state of one partition's revert.
type reverter struct {
	*partitionSync
	readOnly     bool         // the device is read-only or too full for a lock file, but its data is still sent
	forUnmounted bool         // the device has fragments of a primary that is unmounted
	incomplete   bool         // some data could not be reverted
	unsent       bool         // a failed device is not the only reason for that
	tried        map[int]bool // devices, by id
	failed       map[int]bool // devices that failed, skipped for the rest of the revert
}

// revert sends misplaced fragments to their primaries and removes them locally. On a handoff
// it reverts tombstones too. It reports whether no misplaced data remains.
func (w *partitionSync) revert(ctx context.Context, theirs map[int][]string) (done bool) {
	moved, ok := w.AcquireTransfer(ctx)
	if !ok {
		return false
	}
	defer moved()
	g := &reverter{partitionSync: w, tried: map[int]bool{}, failed: map[int]bool{}}
	unlock, err := w.Device.LockPartition(ctx, w.Policy, w.Part, revertLockTimeout)
	g.readOnly = repair.Unwritable(err)
	switch {
	case errors.Is(err, diskfile.ErrBusy):
		w.Events.Tick("", "partition.lock-failure.count")
		w.Log(ctx, slog.LevelInfo, fmt.Sprintf("Unable to lock handoff partition %d for revert on device %s policy %d",
			w.Part, w.Self.Device, w.Policy.Index))
		w.busy = true
		return false
	case err != nil:
		w.LogLocalError(ctx, w.Job, revertErrorMessage, err)
		if !g.readOnly {
			return false
		}
	default:
		defer unlock()
	}
	if err := g.revertAll(ctx, theirs); err != nil {
		w.LogLocalError(ctx, w.Job, revertErrorMessage, err)
		return false
	}
	w.stats.Success.Add(int64(len(g.tried) - len(g.failed)))
	if !w.Handoff {
		return !g.readOnly && !g.incomplete
	}
	waits := len(g.failed) > 0 || g.Votes()
	if w.sentAll = waits && !g.unsent && !g.readOnly; w.sentAll {
		w.markUnknown(slices.DeleteFunc(slices.Clone(w.nodes), func(d *ring.Device) bool { return !g.failed[d.ID] })...)
	}
	if g.keepsAll() {
		return false
	}
	gone, err := w.RemoveHandoff(ctx, w.Job, &w.stats)
	if err != nil {
		w.LogLocalError(ctx, w.Job, revertErrorMessage, err)
	}
	return gone
}

// keepsAll reports whether the device sends its data, but removes none.
func (g *reverter) keepsAll() bool { return g.readOnly || g.Handoff && g.Votes() }

const revertErrorMessage = "Error syncing handoff partition"

// revertAll reverts the fragments and, on a handoff, the tombstones and orphaned metadata.
func (g *reverter) revertAll(ctx context.Context, theirs map[int][]string) error {
	for _, index := range slices.Sorted(maps.Keys(theirs)) {
		to := primariesFor(g.Policy.EC, g.nodes, index)
		if len(to) == 0 {
			g.incomplete, g.unsent = true, true
			g.Log(ctx, slog.LevelWarn, fmt.Sprintf("Bad fragment index %d", index), g.LogAttrs()...)
			continue
		}
		l := objectLimit{maxObjects: g.maxPerRevert, taken: map[swift.Hash]bool{}}
		if g.keepsAll() { // nothing is removed, so every pass would send the same objects
			l.maxObjects = 0
		}
		for batch := range slices.Chunk(theirs[index], revertBatchSize) {
			if err := g.revertBatch(ctx, batch, index, to, len(to), &l); err != nil {
				return err
			}
		}
		g.incomplete, g.unsent = g.incomplete || l.exceeded, g.unsent || l.exceeded
	}
	if !g.Handoff {
		return nil
	}
	shuffled := slices.Clone(g.nodes)
	rand.Shuffle(len(shuffled), func(i, j int) { shuffled[i], shuffled[j] = shuffled[j], shuffled[i] })
	for batch := range slices.Chunk(slices.Sorted(maps.Keys(g.hashes)), revertBatchSize) {
		if err := g.revertBatch(ctx, batch, diskfile.NoFragment, shuffled, tombstonesNeeded(len(shuffled), g.Policy.EC.Data), &objectLimit{}); err != nil {
			return err
		}
	}
	return nil
}

// revertBatch sends one fragment index, or the tombstones, of some suffixes to the required
// number of devices. It then removes the files that all of those devices have.
func (g *reverter) revertBatch(ctx context.Context, suffixes []string, index int, to []*ring.Device, required int, l *objectLimit) error {
	have, succeeded := repair.Tally{}, 0
	for _, d := range to {
		if succeeded == required {
			break
		}
		if g.failed[d.ID] {
			continue
		}
		res, err := g.Send(ctx, g.Job, d, ssync.Job{
			Suffixes: suffixes, Only: l.admit, Fragment: g.fragment(index, d), Orphaned: index == diskfile.NoFragment,
			Proved: func(p ssync.Proof) error {
				if (p.Deleted || p.Data.IsZero()) == (index == diskfile.NoFragment) {
					have.Add(p)
				}
				return nil
			},
		})
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if res.Objects+res.Tombstones == 0 && err == nil {
			return nil // nothing to revert
		}
		g.tried[d.ID] = true
		switch {
		case errors.Is(err, ssync.ErrUnread):
			g.incomplete, g.unsent = true, true
			g.LogLocalError(ctx, g.Job, revertErrorMessage, err)
		case err != nil:
			g.failed[d.ID], g.incomplete = true, true
			g.forUnmounted = g.forUnmounted || index != diskfile.NoFragment && swift.Is(err, swift.NoDevice)
			g.partitionSync.recordSyncError(ctx, d, err)
			continue
		case index != diskfile.NoFragment && res.Lacking() > 0: // a fragment could not be opened
			g.unsent = true
		}
		succeeded++
	}
	if g.keepsAll() || g.forUnmounted && index == diskfile.NoFragment { // the primary's partners would send the tombstones again
		return nil
	}
	if err := g.CheckRing(g.Job); err != nil {
		return err
	}
	_, err := g.Purge(have.ConfirmedBy(required), func(partition uint32, objects []diskfile.RemoteState) (int64, error) {
		if err := g.checkPurge(have, objects, index); err != nil {
			return 0, err
		}
		if !g.HasBallots || g.Handoff {
			return g.Device.PurgeFragments(ctx, g.Policy, partition, index, objects)
		}
		purged, err := g.Device.PurgeSpareFragments(ctx, g.Policy, partition, index, g.localIndex, objects)
		g.incomplete = g.incomplete || partition == g.Part && purged < int64(len(objects))
		return purged, err
	})
	if err != nil && ctx.Err() == nil { // a file that cannot be removed must not hold up the other batches
		g.incomplete = true
		g.LogLocalError(ctx, g.Job, revertErrorMessage, err)
		return nil
	}
	return err
}

// checkPurge returns an error unless a fragment index of the objects, or their tombstones, may be removed.
func (g *reverter) checkPurge(have repair.Tally, objects []diskfile.RemoteState, index int) error {
	own := index == g.localIndex || index == diskfile.NoFragment
	if err := assert.Check(g.Handoff || !own, "a primary keeps its own fragments and its tombstones", index); err != nil {
		return err
	}
	if index == diskfile.NoFragment { // the other nodes must be too few to restore the object
		return have.Check(objects, len(g.nodes)-g.Policy.EC.Data+1, len(g.nodes))
	}
	n := len(primariesFor(g.Policy.EC, g.nodes, index))
	return have.Check(objects, n, n)
}

// fragment selects the data to send to a device: the fragment, or only tombstones.
func (g *reverter) fragment(index int, d *ring.Device) *ssync.Fragment {
	f := &ssync.Fragment{Local: diskfile.FragmentPrefs{Only: true, Fragment: index, Unconfirmed: true}, RemoteIndex: index}
	if index == diskfile.NoFragment {
		f.Local.Unconfirmed = false
		f.RemoteIndex = g.Policy.EC.Index(positionOf(g.nodes, d))
	}
	return f
}

// objectLimit admits a fixed number of distinct objects, each any number of times.
type objectLimit struct {
	maxObjects int // 0 means unlimited
	taken      map[swift.Hash]bool
	exceeded   bool // an object was rejected
}

func (l *objectLimit) admit(h swift.Hash) bool {
	switch {
	case l.maxObjects == 0 || l.taken[h]:
		return true
	case len(l.taken) >= l.maxObjects:
		l.exceeded = true
		return false
	}
	l.taken[h] = true
	return true
}
