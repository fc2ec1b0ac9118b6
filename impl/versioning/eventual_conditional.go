package versioning

import (
	"context"
	"math/rand/v2"
	"net/http"
	"time"

	"apus/impl/host"
	"apus/impl/swift"
	"apus/impl/swift/objectlock"
	"apus/impl/swift/versioned"
	"apus/impl/versioning/archive"
	"apus/impl/web"
)

// markTentative sets tentativeHeader in a version's header h if the write is conditional, and
// clears it otherwise.
func (o *eventualRequest) markTentative(h http.Header) {
	if h.Del(tentativeHeader); o.conditional() {
		h.Set(tentativeHeader, "true")
	}
}

// conditional reports whether the write has conditions. They apply to the link and not to the version,
// which is written first and must be removed if the link is rejected.
func (o *eventualRequest) conditional() bool { return archive.Conditional(o.req.Header) }

const (
	// maxClockWait is how long a conditional write waits for this proxy's clock to pass the
	// timestamp of the object.
	maxClockWait = time.Second
)

// orderAfter chooses the version ID of a conditional write, and sets it in the request's header. The ID must be newer
// than cur, the object on which the condition is evaluated, or the proxy app refuses the link. cur can be dated in the
// future if another proxy's clock is ahead. orderAfter then sleeps for up to maxClockWait, or else takes an ID just
// after cur. It never changes an X-Timestamp that the caller has set.
func (o *eventualRequest) orderAfter(ctx context.Context, cur versioned.Current) {
	lead := cur.Modified.Time().Sub(o.mover.Clock.Now())
	if given, err := swift.ParseTimestamp(o.req.Header.Get("X-Timestamp")); err == nil {
		if lead <= maxClockWait || given.After(cur.Modified) { // otherwise retries would be refused until the clock has caught up
			o.req.Header.Set(swift.BackendVersionID, given.VersionID().Internal())
		}
		return
	}
	if lead <= maxClockWait {
		_ = host.Sleep(ctx, lead) // the write itself notices a disconnect
	}
	id, last := o.mover.Now(), cur.Modified
	if !id.After(last) {
		// Concurrent writes must not share an ID, because the one that loses deletes its version. The ID is at least
		// two ticks after the object, because a rewrite of the object takes the next tick.
		id = o.idsAhead.Next(swift.NewTimestamp(last.Ticks()+2+rand.Int64N(idJitter), 0).Time())
	}
	o.req.Header.Set("X-Timestamp", id.Internal())
	o.req.Header.Set(swift.BackendVersionID, id.Internal())
}

// rollBackVersion removes a version whose link was definitely rejected. If the outcome is
// unknown, the version is kept, because it may be current. It returns the response for the
// client: resp, or 503 if a rejected version may remain.
func (o *eventualRequest) rollBackVersion(ctx context.Context, id swift.Timestamp, resp *web.Response) *web.Response {
	switch resp.Status {
	case http.StatusBadRequest, http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound,
		http.StatusConflict, http.StatusPreconditionFailed, http.StatusNotImplemented:
	default:
		return resp
	}
	return o.removeUnlinked(ctx, id, resp)
}

// removeUnlinked deletes a version or delete marker that this request has stored and has not made current. It repairs
// the link if a concurrent request has moved it to that version. It returns resp, or an error response if the version
// may remain or the link cannot be checked.
func (o *eventualRequest) removeUnlinked(ctx context.Context, id swift.Timestamp, resp *web.Response) *web.Response {
	r := o.mover.Request(o.req, http.MethodDelete, o.version, o.versionPath(id))
	r.Header.Set(swift.BackendAllowReservedNames, "true")
	objectlock.RollBack(r.Header)
	if now := o.mover.Clock.Now(); id.Ticks() >= swift.TimestampOf(now).Ticks() { // see orderAfter
		r.Header.Set("X-Timestamp", swift.TombstoneAfter(id, now).Internal())
	}
	deleted := o.next.Serve(ctx, r)
	if deleted.Discard(); !deleted.OK() && deleted.Status != http.StatusNotFound {
		resp.Discard()
		resp = web.NewResponse(http.StatusServiceUnavailable)
	}
	if !o.s3() && !o.conditional() {
		return resp
	}
	// A concurrent S3 delete may have made this version current.
	cur, errResp := o.loadCurrent(ctx)
	if errResp == nil {
		unlinkedSince := o.s3() && cur.Absent() && cur.Modified.After(id)
		if cur.LinksTo(id) || unlinkedSince {
			errResp = o.repairLink(ctx)
		}
	}
	if errResp != nil { // a rejection would promise that nothing has changed
		resp.Discard()
		return errResp
	}
	return resp
}
