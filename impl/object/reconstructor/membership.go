package reconstructor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"apus/impl/object/ssync"
	"apus/impl/ring"
	"apus/impl/storage/diskfile"
)

var errMisplaced = errors.New("the local device has an object only as a fragment of another index, and must receive its own first")

var errUnhashed = fmt.Errorf("%w: a suffix cannot be hashed, and so cannot be checked for fragments of other indexes", ssync.ErrUnread)

// syncFully rehashes all suffixes from disk, ignoring cached hashes, and rebuilds the fragments that
// the device lacks. After an error the device may still lack some.
func (w *partitionSync) syncFully(ctx context.Context, to *ring.Device, urgent bool) error {
	// A proxy with another ring may have written to the other partition only, or the relinker has missed the device.
	if err := w.Device.MergeInto(ctx, w.Policy, w.Part, w.Ring.PartPower(), w.NextPartPower() != 0); err != nil {
		return err
	}
	suffixes, err := w.Device.Suffixes(w.Policy, w.Part)
	if err != nil || len(suffixes) == 0 {
		return err
	}
	if err := w.hash(ctx, suffixes); err != nil {
		return err
	}
	if slices.Contains(slices.Collect(maps.Values(w.hashes)), "") {
		return errUnhashed
	}
	// Equal hashes prove nothing, because they omit the backdated tombstones that votes report.
	job, index := ssync.Job{Suffixes: slices.Sorted(maps.Keys(w.hashes)), CatchUp: true, Urgent: urgent}, w.Policy.EC.Index(positionOf(w.nodes, to))
	if w.Handoff {
		return w.sendEachIndex(ctx, to, job, index)
	}
	others := slices.Concat(slices.Collect(maps.Values(misplaced(w.hashes, []int{w.localIndex})))...)
	slices.Sort(others)
	if lacks, err := w.Device.LacksFragment(w.Policy, w.Part, w.Ring.PartPower(), slices.Compact(others), w.localIndex); err != nil || lacks {
		return cmp.Or(err, errMisplaced) // such an object counts in votes, but sendSuffixes ignores it
	}
	_, err = w.sendSuffixes(ctx, to, job, index)
	return err
}

// handOver is repair.Pass.HandOver. It acquires the transfer first, because the last one must not wait.
func (w *partitionSync) handOver(ctx context.Context) (busy bool) {
	if !w.Policy.Strong || !w.HasBallots {
		return false
	}
	done, ok := w.AcquireTransfer(ctx)
	if !ok {
		return false
	}
	defer done()
	return w.HandOver(ctx, w.Job, w.syncFully)
}

// sendEachIndex catches up a device from an incumbent, which has no fragment index of its own. It has that of its
// heir, unless several replicas are moving.
func (w *partitionSync) sendEachIndex(ctx context.Context, to *ring.Device, job ssync.Job, index int) error {
	defer func() { w.localIndex = diskfile.NoFragment }()
	for _, w.localIndex = range append([]int{index}, slices.Sorted(maps.Keys(misplaced(w.hashes, []int{index})))...) {
		if _, err := w.transferSuffixes(ctx, to, job, index); err != nil {
			return err
		}
	}
	return nil
}
