package proxy

import (
	"net/http"
	"slices"

	"apus/impl/client/info"
	"apus/impl/db/broker"
	"apus/impl/db/merge"
	"apus/impl/proxy/fanout"
	"apus/impl/swift"
	"apus/impl/web"
)

// A replica may have accepted a container DELETE that has failed. Replication spreads its timestamp, and the container
// then exists only while it has objects. A versioned bucket would vanish with its last current object, although it has
// versions. So the proxy cancels such a deletion, unless it has already taken effect; see merge.CancelDeletion.

// cancelFailedDeletion completes the call's DELETE, which has failed with resp after it was sent to the replicas.
func (r *reservation) cancelFailedDeletion(resp *web.Response) *web.Response {
	r.release()
	if resp.Status == http.StatusConflict { // after a 5xx, the DELETE may still be on its way
		if at, complete := r.pendingDeletion(); at.IsZero() && complete {
			return resp
		}
	}
	if r.cancelDeletion(r.stamp) == http.StatusNoContent {
		return resp
	}
	resp.Discard()
	resp = web.NewResponse(http.StatusServiceUnavailable)
	resp.Header.Set(merge.DeletionPending, "true")
	return resp
}

// cancelPendingDeletion serves a POST with merge.CancelDeletion.
func (c *call) cancelPendingDeletion() *web.Response {
	switch at, complete := c.pendingDeletion(); {
	case !complete && c.req.Header.Get(merge.CancelDeletion) == merge.AskAllPrimaries:
		return web.NewResponse(http.StatusServiceUnavailable)
	case !at.IsZero():
		if status := c.cancelDeletion(at); status != http.StatusNotImplemented { // or the client could never proceed
			return web.NewResponse(status)
		}
	}
	return web.NewResponse(http.StatusNoContent)
}

// pendingDeletion returns the timestamp of a deletion that is the call's own, that is newer than the container on the
// primaries, or that no majority has canceled, or else zero.
// complete reports that all of them have responded.
func (c *call) pendingDeletion() (at swift.Timestamp, complete bool) {
	m, errResp := c.headPrimaries(c.path, nil)
	if errResp != nil {
		errResp.Discard()
		return at, false
	}
	responded := slices.DeleteFunc(heads(m.responses), func(h merge.Head) bool { return h.Status >= 500 })
	put, deleted := merge.Timestamps(responded)
	agreeing := slices.DeleteFunc(slices.Clone(responded), func(h merge.Head) bool { return h.PutTimestamp() != put })
	if deleted.After(put) || deleted == c.stamp && !deleted.IsZero() {
		at = deleted
	} else if len(agreeing) < m.poll.Majority() {
		at = broker.CanceledDeletion(put)
	}
	return at, len(responded) == m.get.Nodes.Replicas()
}

// cancelDeletion cancels the container's deletion with the timestamp at. It returns 204 if that deletion can
// no longer take effect, 404 if it has, 501 if too many container servers run Python Swift, and 503 otherwise.
func (c *call) cancelDeletion(at swift.Timestamp) int {
	r, errResp := c.reserve(merge.ReserveToCreate)
	if errResp != nil {
		errResp.Discard()
		return http.StatusServiceUnavailable
	}
	defer info.Changed(c.ctx, c.req, c.path)
	defer r.release()
	base := r.base()
	exists := base != nil && r.exists(base)
	switch put, deleted := merge.Timestamps(heads(r.responses)); {
	case !r.poll.HasMajority(r.responses) || r.unconfirmed != nil, !exists && c.isStrong(r.responses) && !r.confirm():
		return http.StatusServiceUnavailable
	case !exists:
		return http.StatusNotFound
	case deleted.After(at) && deleted.After(put): // the deletion of another request
		return http.StatusServiceUnavailable
	case slices.ContainsFunc(heads(r.responses), func(h merge.Head) bool { return h.CreatedAfter(at) }):
		return http.StatusNoContent
	case len(withDatabase(r.with(""))) > r.get.Nodes.Replicas()-r.poll.Majority():
		return http.StatusNotImplemented
	case !r.spreadSavedSettings() || !r.spreadSettings() || !r.sendCancellation(at):
		return http.StatusServiceUnavailable
	}
	return http.StatusNoContent
}

// live returns the replicas that show the container. It omits Python servers, which know no reservations.
func (r *reservation) live() []fanout.Result {
	return slices.DeleteFunc(r.without(""), func(a fanout.Result) bool { return !headOf(a).Live() })
}

// spreadSavedSettings gives the live replicas the settings that the deleted ones have saved, unless
// they are a majority and so have the current ones. It reports whether it has succeeded.
func (r *reservation) spreadSavedSettings() bool {
	live := r.live()
	return r.poll.HasMajority(live) || !slices.ContainsFunc(r.responses, func(from fanout.Result) bool {
		return headOf(from).Deleted() && len(r.poll.WriteBack(r.ctx, from.Node, otherNodes(live, from), nil)) < len(live)
	})
}

// sendCancellation reports whether a majority has stored the cancellation. Replicas that do not show
// the container have no settings to keep, and so get the state of one that does.
func (r *reservation) sendCancellation(at swift.Timestamp) bool {
	h := http.Header{
		merge.CancelDeletion: {"true"}, "X-Timestamp": {at.Internal()},
		swift.BackendNoTimestampUpdate: {"true"}, swift.BackendAllowReservedNames: {"true"},
	}
	r.identify(h)
	canceled := slices.DeleteFunc(r.poll.Requery(r.ctx, r.live(), http.MethodPost, "", h), func(a fanout.Result) bool {
		return a.Header.Get(merge.CancelDeletion) == ""
	})
	if len(canceled) == 0 {
		return false
	}
	from := canceled[0]
	return r.poll.HasMajority(append(r.poll.WriteBack(r.ctx, from.Node, otherNodes(r.responses, from), nil), from))
}
