package expirer

import (
	"context"
	"errors"
	"net/http"
	"slices"

	"apus/impl/assert"
	"apus/impl/client/internalclient"
	"apus/impl/lib/quorum"
	"apus/impl/rare"
	"apus/impl/s3/notification"
	"apus/impl/swift"
)

var (
	// errEarly and errChanged defer a row to a later pass and are not counted as errors.
	errEarly   = errors.New("object is not yet due by the clocks of its nodes")
	errChanged = errors.New("object has changed since its nodes were queried")
	errUnseen  = errors.New("no node has the write that set the expiration time")
)

// remove performs the deletion that a row requests. After an error the row remains for a later
// pass.
func (p *pass) remove(ctx context.Context, t task) error {
	if t.async {
		// 403 is for an object that object lock protects. It stays, and the task is dropped.
		if err := p.delete(ctx, t, t.at, http.Header{}, internalclient.OK(403, 404, 409)); err != nil {
			return err
		}
		return p.pop(ctx, t, p.now())
	}
	states, err := p.prober.probe(ctx, t.object)
	if err == nil {
		verdict, modified := decide(t, states)
		switch verdict {
		case remove:
			stamp := p.tombstone(t, modified)
			if err := checkExpiry(t, states, stamp); err != nil {
				return err
			}
			err = p.delete(ctx, t, stamp, http.Header{
				"X-If-Delete-At": {t.at.Normal()}, swift.BackendCleanExpiringObjectQueue: {"no"}, swift.BackendEvent: {string(notification.Expire)},
			}, nil)
			if err == nil { // a newer row belongs to an upload that has survived the tombstone
				return p.pop(ctx, t, stamp)
			} else if internalclient.Status(err) == http.StatusConflict {
				return errChanged
			}
		case drop:
			rare.ExpiredOverwritten.Hit()
			// Delete the row with the timestamp of the newest known write, because a newer row
			// of the same name belongs to a write that the nodes did not report. The row's own
			// timestamp is unknown: listings show the data timestamp, and a POST is newer than
			// that. The row of a failed POST is newer than every write, and stays until reclaim_age.
			if p.reclaimable(t) {
				modified = p.now()
			}
			return p.pop(ctx, t, modified)
		case early:
			rare.ExpiredEarly.Hit()
			return errEarly
		case unseen:
			rare.ExpiredUnseen.Hit()
			err = errUnseen
		}
	}
	if status := internalclient.Status(err); (errors.Is(err, errUnseen) || status == 404 || status == 412) && p.reclaimable(t) {
		return p.pop(ctx, t, p.now())
	}
	return err
}

// checkExpiry returns an error unless the states that the nodes have reported justify a tombstone.
func checkExpiry(t task, states []replicaState, tombstone swift.Timestamp) error {
	newest := slices.MaxFunc(states, func(a, b replicaState) int { return a.modified.Compare(b.modified) })
	return errors.Join(
		assert.Check(newest.found && newest.expires*swift.TicksPerSecond == t.at.Ticks(), "an object is deleted only if its newest state expires at the row's time", newest, t.at),
		assert.Check(tombstone.After(newest.modified), "the tombstone supersedes the expired object", tombstone, newest.modified),
		assert.Check(tombstone.Ticks() <= max(t.at.Ticks(), newest.modified.Ticks())+1, "the tombstone spares writes after the expiration time", tombstone, t.at),
	)
}

// tombstone returns the timestamp for the deletion of an expired object that was last written at modified.
// It precedes the expiration time, because an overwrite that began before then may still be in progress. It precedes
// it by at most a seventh of reclaim_age, because Python Swift reclaims a tombstone by its timestamp.
func (p *pass) tombstone(t task, modified swift.Timestamp) swift.Timestamp {
	earliest := t.at.Ticks() - int64(p.reclaimAge.Seconds()/7*swift.TicksPerSecond)
	seen := max(earliest, modified.Ticks(), min(modified.Ticks()+markTicks, t.at.Ticks()-1))
	return swift.TombstoneAfter(swift.NewTimestamp(seen, 0), p.host.Clock.Now())
}

// markTicks leaves room below a tombstone for the metadata updates with which a proxy marks a deletion in a
// versioned container. They add the queue's row again, and their container updates must not outrank the deletion's.
// In a strong policy, the tombstone still precedes every later overwrite.
const markTicks = quorum.Margin - 2

// reclaimable reports whether a row has been due for longer than reclaim_age.
func (p *pass) reclaimable(t task) bool {
	return p.host.ConfirmsAge(t.at.Time(), p.reclaimAge)
}

func (p *pass) now() swift.Timestamp { return swift.TimestampOf(p.host.Clock.Now()) }

// delete writes a tombstone with the given timestamp, so all newer writes survive.
func (p *pass) delete(ctx context.Context, t task, stamp swift.Timestamp, header http.Header, acceptable func(int) bool) error {
	req := internalclient.Request(http.MethodDelete, t.object)
	req.Header = header
	req.Header.Set("X-Timestamp", stamp.Internal())
	_, err := p.client.Send(ctx, req, acceptable)
	return err
}

// pop removes the row unless it is newer than at.
func (p *pass) pop(ctx context.Context, t task, at swift.Timestamp) error {
	return p.rows.Delete(ctx, swift.Path{Account: p.queue.Account, Container: t.container, Object: t.row}, at)
}
