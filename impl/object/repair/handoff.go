package repair

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"apus/impl/rare"
)

var errRing = errors.New("the ring has changed")

// CheckRing returns an error if the job's ring has changed, in which case other devices may
// have to confirm the data. Call it before removing anything.
func (d *Daemon) CheckRing(j *Job) error {
	if d.RingIsCurrent(j) {
		return nil
	}
	rare.RingChanged.Hit()
	return errRing
}

// RemoveHandoff removes a handoff partition if no object is left in it. If something remains
// although no other device has failed, it quarantines the stray files and tries again.
func (d *Daemon) RemoveHandoff(ctx context.Context, j *Job, stats *Counters) (gone bool, err error) {
	gone, err = j.Device.RemovePartition(j.Policy, j.Part)
	if !gone && err == nil && j.NextPartPower() != 0 { // the directory stays for the links of the other power
		if left, err := j.SuffixesToRevert(); err != nil || len(left) == 0 {
			return err == nil, err
		}
	}
	if !gone && err == nil && !j.peerFailed() {
		var moved int
		if moved, err = j.Device.QuarantineStrays(j.Policy, j.Part); moved > 0 && err == nil {
			gone, err = j.Device.RemovePartition(j.Policy, j.Part)
		}
	}
	if gone && err == nil {
		stats.Remove.Add(1)
		rare.HandoffReleased.Hit()
		d.Log(ctx, slog.LevelInfo, fmt.Sprintf("Removing partition: %s/%s/%d", j.Device.Path, j.Policy.DataDir(), j.Part))
	}
	return gone, err
}
