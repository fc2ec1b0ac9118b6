package replicator

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"apus/impl/object/ssync"
	"apus/impl/ring"
)

// syncFully rehashes all suffixes from disk, ignoring cached hashes, and sends the data that
// the device lacks. After an error the device may still lack data.
func (u *update) syncFully(ctx context.Context, to *ring.Device, urgent bool) error {
	// A proxy with another ring may have written to the other partition only, or the relinker has missed the device.
	if err := u.Device.MergeInto(ctx, u.Policy, u.Part, u.Ring.PartPower(), u.NextPartPower() != 0); err != nil {
		return err
	}
	if err := u.Device.AlignPacked(ctx, u.Policy, u.Ring.PartPower()); err != nil {
		return err
	}
	suffixes, err := u.Device.Suffixes(u.Policy, u.Part)
	if err != nil || len(suffixes) == 0 {
		return err
	}
	if err := u.hash(ctx, suffixes); err != nil {
		return err
	}
	suffixes = slices.DeleteFunc(suffixes, func(s string) bool { _, remains := u.hashes[s]; return !remains })
	// The query shows that the device is mounted, which rsync does not check.
	if peer := u.queryPeer(ctx, u.Job, to, ""); peer.err != nil || len(suffixes) == 0 {
		return peer.err
	}
	// Equal hashes prove nothing, because they omit the backdated tombstones that votes report.
	res, err := u.push(ctx, u.Job, to, ssync.Job{Suffixes: suffixes, CatchUp: true, Urgent: urgent})
	if errors.Is(err, errSentBySsync) {
		err = nil
	}
	if err == nil && res.Lacking() > 0 {
		err = fmt.Errorf("the device still lacks %d objects", res.Lacking())
	}
	return err
}
