package repair

import (
	"context"
	"log/slog"
	"slices"
	"sync/atomic"

	"apus/impl/lib/caspaxos"
	"apus/impl/lib/panics"
	"apus/impl/policy"
	"apus/impl/ring"
	"apus/impl/storage/sweep"
	"apus/impl/storage/voterindex"
)

// watchTakeovers finishes the takeovers of a strongly consistent policy until ctx ends. It runs beside the passes, which may take hours.
func (d *Daemon) watchTakeovers(ctx context.Context, pol *policy.Policy) {
	watched := map[int]*voterindex.Takeovers{} // by the ID of a local device
	voterindex.WatchTakeovers(ctx, func() (expected bool) {
		r, err := d.Rings.Ring(pol.RingName())
		if err != nil || !d.tracker(pol).ExpectsTakeovers(r) { // the passes report errors
			clear(watched)
			return false
		}
		local, _ := d.Machine.Local(d.Host.Net, r)
		p := d.newPass(sweep.Overrides{})
		defer p.Client.Close()
		for _, self := range local {
			if caspaxos.IsHeld(self.Meta) { // it may hang
				continue
			}
			if watched[self.ID] == nil {
				watched[self.ID] = &voterindex.Takeovers{}
			}
			takeovers := watched[self.ID]
			finish := func(ctx context.Context) { p.finishTakeovers(ctx, pol, r, self, takeovers) }
			if !d.unlessLockedUp(ctx, self.Device, new(atomic.Bool), finish) {
				delete(watched, self.ID) // finish may still use it
			}
		}
		return true
	})
}

// startWatching runs watchTakeovers for each strongly consistent policy of the daemon, and returns a function that waits for them.
func (d *Daemon) startWatching(ctx context.Context) (wait func()) {
	var watchers panics.WaitGroup
	for _, pol := range d.Swift.Policies.All() {
		if pol.Strong && pol.Type == d.PolicyType {
			watchers.Go(func() { d.watchTakeovers(ctx, pol) })
		}
	}
	return watchers.Wait
}

// finishTakeovers catches up the heirs that wait for a local device.
func (p *Pass) finishTakeovers(ctx context.Context, pol *policy.Policy, r *ring.Ring, self *ring.Device, takeovers *voterindex.Takeovers) {
	device, err := p.daemon.Disks.Device(self.Device)
	if err != nil {
		return
	}
	resp, err := device.VoterIndex(pol, &caspaxos.Request{Op: caspaxos.OpQuery, WantIndex: true})
	if err != nil {
		return
	}
	takeovers.Finish(resp.Index, func(part uint32) bool {
		if ctx.Err() != nil || int64(part) >= int64(r.Partitions()) {
			return true
		}
		j := &Job{
			Device: device, Self: self, Ring: r, Policy: pol, Part: part, HasBallots: true,
			Handoff: !slices.Contains(voterindex.PrimaryIDs(r, part), self.ID), transfers: make(chan struct{}, 1),
		}
		done, err := p.maintainer(ctx, j).FinishTakeover(func(to int, urgent bool) error {
			return device.WhileMounted(pol, func() error { return p.daemon.SyncOf(p, j)(ctx, r.Slots()[to], urgent) })
		})
		if err != nil && ctx.Err() == nil {
			p.daemon.Log(ctx, slog.LevelInfo, "cannot yet catch up a new voter", append(j.LogAttrs(), slog.Any("error", err))...)
		}
		return done
	})
}
