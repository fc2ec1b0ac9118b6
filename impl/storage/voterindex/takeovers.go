package voterindex

import (
	"context"
	"maps"
	"slices"
	"time"

	"apus/impl/host"
	"apus/impl/lib/caspaxos"
	"apus/impl/ring"
)

// This file finds the takeovers that a local device must finish. Another node's replicator begins them, and they cannot
// wait for the next pass; see "An incumbent that is away" in package caspaxos.

const (
	// watchPause is the time between two looks while takeovers are expected, and idlePause the time otherwise.
	watchPause, idlePause = 250 * time.Millisecond, 5 * time.Second
	// maxAttempts limits the attempts to finish a takeover. The passes go on with it afterwards.
	maxAttempts = 8
)

// WatchTakeovers calls look until ctx ends, and more often while that reports that it expects takeovers.
func WatchTakeovers(ctx context.Context, look func() (expected bool)) {
	for pause := idlePause; host.Sleep(ctx, pause) == nil; {
		pause = idlePause
		if look() {
			pause = watchPause
		}
	}
}

// ExpectsTakeovers reports whether the voters may soon take over from a device of the ring. It is safe for concurrent use.
func (t *Tracker) ExpectsTakeovers(r *ring.Ring) bool {
	return slices.ContainsFunc(r.Devices(), func(d *ring.Device) bool {
		// Other nodes may have noticed the absence earlier.
		return caspaxos.IsHeld(d.Meta) || t.Absences.Duration(d.ID) >= caspaxos.MaxAbsence/2
	})
}

// Takeovers follows the memberships of one local device. The zero value is ready for use.
type Takeovers struct {
	seen     *caspaxos.Index
	attempts map[uint32]int // of each partition that may have an unfinished takeover
}

// Finish calls finish for the partitions whose membership has changed since the last call, and again for those
// that were not done. index is the device's current one.
func (t *Takeovers) Finish(index *caspaxos.Index, finish func(partition uint32) (done bool)) {
	if t.attempts == nil {
		t.attempts = map[uint32]int{}
	}
	for _, partition := range index.Changed(t.seen) {
		t.attempts[partition] = 0
	}
	t.seen = index
	for _, partition := range slices.Sorted(maps.Keys(t.attempts)) {
		t.attempts[partition]++
		if finish(partition) || t.attempts[partition] == maxAttempts {
			delete(t.attempts, partition)
		}
	}
}
