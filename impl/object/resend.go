package object

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"apus/impl/host"
	"apus/impl/lib/panics"
	"apus/impl/lib/quorum"
	"apus/impl/storage/diskfile"
	"apus/impl/swift"
)

const (
	// A device is scanned scanDelay after a slot is abandoned, or rescanDelay after a scan has failed to finish one.
	scanDelay, rescanDelay = time.Second, 10 * time.Second
	// resendPause separates the attempts to reach a container server, which is probably starting too.
	resendPause = 100 * time.Millisecond
	// confirmationWait is how long an update waits at least for the reconstructor to confirm its fragment.
	confirmationWait = 10 * time.Minute
)

// resender sends the container updates in abandoned slots. It is idle unless there are any.
type resender struct {
	s       *Server
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
	scans   atomic.Int32 // in progress
	mu      struct {
		sync.Mutex
		scheduled map[string]bool // by device
	}
}

func newResender(s *Server) *resender {
	r := &resender{s: s}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	r.mu.scheduled = map[string]bool{}
	return r
}

// close saves the updates in progress in async_pending. Other slots remain for the next process.
func (r *resender) close() {
	r.mu.Lock()
	r.cancel()
	r.mu.Unlock()
	r.running.Wait()
}

func (r *resender) spawn(do func()) {
	r.running.Go(func() { panics.Run(r.s.log, "resending container updates", do) })
}

// schedule scans a device soon.
func (r *resender) schedule(device string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.mu.scheduled[device] {
		return
	}
	r.mu.scheduled[device] = true
	delay := scanDelay
	if r.scans.Load() > 0 {
		delay = rescanDelay
	}
	time.AfterFunc(delay, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		if delete(r.mu.scheduled, device); r.ctx.Err() == nil {
			r.spawn(func() { r.scan(device) })
		}
	})
}

// scanScheduled scans the scheduled devices at once. It waits for that until ctx ends, but not for a device that hangs.
func (r *resender) scanScheduled(ctx context.Context) {
	r.mu.Lock()
	names := slices.Sorted(maps.Keys(r.mu.scheduled))
	r.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, 2*r.s.cfg.nodeTimeout)
	defer cancel()
	done := make(chan struct{}, len(names))
	for _, name := range names {
		r.spawn(func() {
			r.scan(name)
			done <- struct{}{}
		})
	}
	for range names {
		select {
		case <-done:
		case <-ctx.Done():
		}
	}
}

// scan returns when the abandoned updates of a device are delivered, in async_pending, or left for another scan.
func (r *resender) scan(device string) {
	r.scans.Add(1)
	defer r.scans.Add(-1)
	var sending sync.WaitGroup
	defer sending.Wait()
	dev, err := r.s.disks.Device(device)
	if err == nil {
		err = dev.EachAbandonedSlot(func(slot *diskfile.Slot) {
			for _, u := range r.updatesToSend(dev, slot) {
				sending.Go(func() { u.resend(r.ctx) })
			}
		})
	}
	if err != nil {
		r.s.log.Debug("cannot read all update slots", "device", device, "error", err)
		r.schedule(device)
	}
}

// updatesToSend passes a slot on to its updates if their write has taken effect, and otherwise releases it.
func (r *resender) updatesToSend(dev *diskfile.Device, slot *diskfile.Slot) []update {
	obj, list, err := r.s.decodeUpdates(dev, slot.Update())
	if err != nil {
		r.s.log.Error("container update is lost", "device", dev.Name, "error", err)
		slot.Free()
		return nil
	}
	stored, err := list[0].isStored(obj, diskfile.FragmentPrefs{})
	if stored {
		shareSlot(slot, list)
		return list
	}
	unconfirmed := false
	if err == nil && obj.Policy.EC != nil && slot.Age() < confirmationWait { // a node without an update may have confirmed the write
		prefer := []diskfile.Preference{{Timestamp: list[0].timestamp("X-Timestamp")}}
		unconfirmed, err = list[0].isStored(obj, diskfile.FragmentPrefs{Unconfirmed: true, Prefer: prefer})
	}
	switch {
	case err != nil:
		slot.Abandon()
	case unconfirmed:
		slot.AwaitConfirmation()
	default:
		slot.Free()
	}
	return nil
}

// isStored reports whether the object shows the update's write.
func (u *update) isStored(obj *diskfile.Object, prefs diskfile.FragmentPrefs) (bool, error) {
	if err := obj.SyncFailedWrites(); err != nil {
		return false, err
	}
	f, err := obj.Open(diskfile.OpenOptions{Expired: true, Prefs: prefs})
	if err == nil {
		f.Close()
	}
	state, err := stateOf(f, err)
	row := quorum.State{
		Deleted: u.op == http.MethodDelete, Data: u.timestamp("X-Timestamp"),
		Meta: u.timestamp("X-Meta-Timestamp"), Type: u.timestamp("X-Content-Type-Timestamp"),
	}
	return err == nil && showsWrite(state, row), err
}

// showsWrite reports whether an object's state includes the write with the given row. If not, the write has
// either not taken effect, or been replaced by one that has its own update.
func showsWrite(object, row quorum.State) bool {
	switch {
	case object.Deleted != row.Deleted:
		return false
	case row.Meta.IsZero(): // a PUT or DELETE
		return object.Data == row.Data
	case object.Type.Before(row.Type):
		return false
	}
	return object.Meta == row.Meta || object.Type == row.Type && object.Meta.After(row.Meta)
}

// timestamp returns zero if the row lacks the header.
func (u *update) timestamp(header string) swift.Timestamp {
	ts, _ := swift.ParseTimestamp(u.header.Get(header))
	return ts
}

// resend delivers an abandoned update or saves it in async_pending.
func (u *update) resend(ctx context.Context) {
	u.slot.finish(panics.Catch(u.s.log, "a container update", func() error {
		if u.hasServer() && u.sendWhenReachable(ctx) {
			return nil
		}
		return u.queue()
	}))
}

// sendWhenReachable waits up to node_timeout for a response of the container server, and reports whether that has stored the row.
func (u *update) sendWhenReachable(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, u.s.cfg.nodeTimeout)
	defer cancel()
	for {
		if resp, err := u.s.updates.client.Do(ctx, u.request()); err == nil {
			resp.Discard()
			return resp.OK()
		}
		if host.Sleep(ctx, resendPause) != nil {
			return false
		}
	}
}
