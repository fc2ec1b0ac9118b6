package reconstructor

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"apus/impl/object/ssync"
	"apus/impl/ring"
)

var errMisplaced = errors.New("the local device has an object only as a fragment of another index, and must receive its own first")

var errUnhashed = errors.New("a suffix cannot be hashed, and so cannot be checked for fragments of other indexes")

// syncFully rehashes all suffixes from disk, ignoring cached hashes, and rebuilds the fragments that
// the device lacks. After an error the device may still lack some.
func (w *partitionSync) syncFully(ctx context.Context, to *ring.Device) error {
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
	others := slices.Concat(slices.Collect(maps.Values(misplaced(w.hashes, []int{w.localIndex})))...)
	slices.Sort(others)
	if lacks, err := w.Device.LacksFragment(w.Policy, w.Part, w.Ring.PartPower(), slices.Compact(others), w.localIndex); err != nil || lacks {
		return cmp.Or(err, errMisplaced) // such an object counts in votes, but sendSuffixes ignores it
	}
	// Equal hashes prove nothing, because they omit the backdated tombstones that votes report.
	_, err = w.sendSuffixes(ctx, to, ssync.Job{Suffixes: slices.Sorted(maps.Keys(w.hashes)), CatchUp: true}, w.Policy.EC.Index(positionOf(w.nodes, to)))
	return err
}
