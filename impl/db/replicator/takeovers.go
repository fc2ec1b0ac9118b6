package replicator

import (
	"context"
	"sync"

	"apus/impl/db/store"
	"apus/impl/lib/caspaxos"
	"apus/impl/lib/panics"
	"apus/impl/ring"
	"apus/impl/storage/voterindex"
)

// takeoverWatch finishes the takeovers of the container ring. It runs beside the passes, which may take hours.
type takeoverWatch struct {
	*Replicator
	pool    *store.Pool
	indexes voterindex.Cache
	devices map[int]*voterindex.Takeovers // by the ID of a local device
}

// watchTakeovers runs a takeoverWatch until ctx ends.
func (r *Replicator) watchTakeovers(ctx context.Context, pool *store.Pool) {
	w := &takeoverWatch{Replicator: r, pool: pool, devices: map[int]*voterindex.Takeovers{}}
	voterindex.WatchTakeovers(ctx, func() (expected bool) {
		panics.Run(r.host.Log, "a takeover", func() { expected = w.look(ctx) })
		return expected
	})
}

// look catches up the heirs that wait for a local device, and reports whether takeovers are expected. It leaves the errors
// of rings and devices to the passes.
func (w *takeoverWatch) look(ctx context.Context) (expected bool) {
	found, err := w.rings.Ring(w.kind.name)
	if err != nil || !w.tracker.ExpectsTakeovers(found) {
		clear(w.devices)
		return false
	}
	p, err := w.newPass(w.pool)
	if err != nil {
		return false
	}
	defer p.client.Close()
	prepare := sync.OnceValue(func() error { return p.findDevices(ctx) })
	local, _ := w.machine.Local(w.host.Net, p.ring)
	for _, self := range local {
		if !caspaxos.IsHeld(self.Meta) { // it may hang
			w.finish(ctx, p, self, prepare)
		}
	}
	return true
}

// finish catches up the heirs that wait for one device. It calls prepare before it sends databases.
func (w *takeoverWatch) finish(ctx context.Context, p *pass, self *ring.Device, prepare func() error) {
	device := p.voters(self)
	device.Indexes = &w.indexes
	resp, err := device.Vote("", &caspaxos.Request{Op: caspaxos.OpQuery, WantIndex: true})
	if err != nil {
		return
	}
	if w.devices[self.ID] == nil {
		w.devices[self.ID] = &voterindex.Takeovers{}
	}
	down := map[string]bool{}
	w.devices[self.ID].Finish(resp.Index, func(number uint32) bool {
		if ctx.Err() != nil || int64(number) >= int64(p.ring.Partitions()) {
			return true
		}
		done, err := p.maintainer(ctx, self, number, down).FinishTakeover(func(to int, _ bool) error {
			if err := prepare(); err != nil {
				return err
			}
			return device.WhileMounted(func() error { return p.syncFully(ctx, self, number, p.ring.Slots()[to]) })
		})
		if err != nil && ctx.Err() == nil {
			w.host.Log.Info("cannot yet catch up a new voter", "device", self.Device, "partition", number, "error", err.Error())
		}
		return done
	})
}
