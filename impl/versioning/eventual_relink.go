package versioning

import (
	"context"
	"math/rand/v2"
	"net/http"
	"time"

	"apus/impl/swift"
	"apus/impl/swift/objectlock"
	"apus/impl/swift/versioned"
	"apus/impl/web"
)

// In S3 the current version is the newest one that exists, so the link is derived from the
// versions container. Requests keep the two consistent without a lock or a conditional write,
// which Python Swift nodes lack:
//
//   - A link is moved or removed with a timestamp one tick after the one that was read. A
//     newer PUT or DELETE therefore wins over the move.
//   - After each of its writes a request reads the link and the versions again, from a
//     majority, and repairs the link (repairLink). Of several concurrent requests the last
//     one to write sees the writes of all the others.

// restoredLinkAge is how far a link is backdated where a tombstone has been reclaimed. The link must be
// newer than that tombstone, whose age exceeds reclaim_age, and should be older than the writes in progress.
const restoredLinkAge = time.Hour

// repairLink makes the newest version current, or removes the link if that is a delete marker.
func (o *eventualRequest) repairLink(ctx context.Context) *web.Response {
	for range maxRepairs {
		cur, errResp := o.loadCurrent(ctx)
		if errResp != nil || cur.Plain {
			return errResp
		}
		want, errResp := o.newest(ctx, cur, swift.Timestamp{})
		if errResp != nil || matches(cur, want) {
			return errResp
		}
		if mayPrecede(cur, want) {
			if gone, errResp := o.isGone(ctx, cur); !gone {
				return errResp
			}
		}
		if errResp := o.relink(ctx, cur, want); errResp != nil {
			return errResp
		}
	}
	return web.NewResponse(http.StatusServiceUnavailable)
}

// checkLink runs after an S3 PUT or DELETE has stored the version or marker id and has written or removed the link. It
// repairs the link in two cases: the link write has lost to a later timestamp (lost), perhaps of a request that had not
// seen the new version; or the version was deleted before it became current. For the Swift API it does nothing.
func (o *eventualRequest) checkLink(ctx context.Context, id swift.Timestamp, lost bool) *web.Response {
	if !o.s3() {
		return nil
	}
	head := o.head(ctx, id)
	if head.Discard(); head.Status >= http.StatusInternalServerError { // the write is complete, so a second failure is not reported
		head = o.head(ctx, id)
		head.Discard()
	}
	// A 404 without a tombstone means that reads do not reach its nodes yet, and a repair would pass it over.
	if !isTombstone(head) && (!lost || head.Status == http.StatusNotFound) {
		return nil
	}
	return o.repairLink(ctx)
}

// linkIfNewest runs after the link of a Swift PUT has lost to a write with a later timestamp. That write may be the
// deletion of an older version, which has not seen the new version id. So linkIfNewest links id after all if it is the
// newest version, unless the key has a plain object or a link that a client's PUT has written.
func (o *eventualRequest) linkIfNewest(ctx context.Context, id swift.Timestamp) *web.Response {
	cur, errResp := o.loadCurrent(ctx)
	if errResp != nil || cur.Plain {
		return errResp
	}
	want, errResp := o.newest(ctx, cur, swift.Timestamp{})
	isNewest, linkedByClient := want != nil && want.id == id, cur.Linked && !cur.Written.IsMovedLink()
	if errResp != nil || !isNewest || linkedByClient {
		return errResp
	}
	if errResp := o.relink(ctx, cur, want); errResp != nil {
		return errResp
	}
	return o.repairIfDeleted(ctx, id)
}

// repairIfDeleted repairs the link if the version that it has just been moved to was deleted meanwhile.
func (o *eventualRequest) repairIfDeleted(ctx context.Context, id swift.Timestamp) *web.Response {
	head := o.head(ctx, id)
	switch head.Discard(); {
	case head.OK():
		return nil
	case head.Status == http.StatusNotFound:
		return o.repairLink(ctx)
	}
	return web.NewResponse(http.StatusServiceUnavailable)
}

// linkOutranked runs after the Swift API has removed a link, whose last state was removed. The tombstone is dated after
// the last POST to that link. It therefore also wins against the link of a PUT that began before the POST and has
// finished meanwhile. linkOutranked looks for the version of such a PUT, and makes it current.
func (o *eventualRequest) linkOutranked(ctx context.Context, removed versioned.Current) *web.Response {
	since := removed.Written
	if since.IsMovedLink() { // a moved link may have taken over the time of a POST
		since = removed.ID
	} else if removed.Modified == since {
		return nil
	}
	want, errResp := o.newest(ctx, removed, removed.ID)
	if want == nil || !want.id.After(since) || want.id.After(removed.Modified) {
		return errResp
	}
	return o.linkIfNewest(ctx, want.id)
}

// matches reports whether a key in the state c already has want as its current version. If want is a delete marker or
// nil, that means that the key has no object.
func matches(c versioned.Current, want *storedVersion) bool {
	if want == nil || isMarker(want.header) {
		return c.Absent()
	}
	return c.LinksTo(want.id)
}

// mayPrecede serves repairLink when the state c of a key disagrees with want, the newest listed version. It reports
// whether the version or marker that c names should stay current, provided that it exists. This is so in two cases:
//   - It is newer than want, or nothing is listed. The listing then does not have it yet.
//   - A client made it current after want was written. If that client's PUT was conditional, this counts only if the
//     write of want is conditional too, because that write is then refused.
func mayPrecede(c versioned.Current, want *storedVersion) bool {
	return want == nil || want.id.Before(c.ID) ||
		c.Linked && !c.Written.IsMovedLink() && !want.id.After(c.Written) &&
			(!c.Conditional || want.header.Get(tentativeHeader) != "")
}

// relink makes want current with one write: it moves the link to want, or removes the link if want is a delete marker
// or nil. cur is the state that the write replaces. Losing to a newer write is not a failure.
func (o *eventualRequest) relink(ctx context.Context, cur versioned.Current, want *storedVersion) *web.Response {
	switch {
	case matches(cur, want):
		return nil
	case want == nil || isMarker(want.header):
		return o.unlinkPreAuthorized(ctx, cur)
	}
	resp := o.moveLink(ctx, cur, want)
	resp.Discard()
	if !resp.OK() && resp.Status != http.StatusConflict {
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	return nil
}

// moveLink writes a link to the version to, with a pre-authorized request. The link is dated one tick after cur, the
// state that it replaces, so that any newer PUT or DELETE wins over it. If cur has no timestamp, the clock is used.
func (o *eventualRequest) moveLink(ctx context.Context, cur versioned.Current, to *storedVersion) *web.Response {
	req := o.mover.Request(o.req, http.MethodPut, o.version, o.path)
	swift.UseReserve(req.Header, swift.WholeReserve) // a full device must be able to delete the current version
	if objectlock.BypassesGovernance(o.req.Header) {
		objectlock.BypassGovernance(req.Header) // the link may replace a plain object
	}
	ticks := cur.Modified.Ticks() + 1
	if cur.Modified.IsZero() { // the tombstone was reclaimed, but its row in the container may not be
		if ticks = o.mover.Now().Ticks(); o.mayBeSuspended { // a plain object that the link replaced would be lost
			ticks = max(swift.TimestampOf(o.mover.Clock.Now().Add(-restoredLinkAge)).Ticks(), to.id.Ticks()+1)
		}
	}
	t := targetOf(to, req.Header)
	o.setLinkHeaders(req.Header, t, swift.NewTimestamp(ticks-1, 0).MovedLink(rand.Uint64()))
	return o.next.Serve(ctx, req)
}

// deleteChangesCurrent reports whether deleting a version changes the current version, or did
// so in an earlier attempt that failed. If so, it also returns the version that should become
// current.
func (o *eventualRequest) deleteChangesCurrent(
	ctx context.Context, cur versioned.Current, id swift.Timestamp,
) (next *storedVersion, changes bool, errResp *web.Response) {
	if !cur.Absent() && !cur.LinksTo(id) {
		return nil, false, nil
	}
	if next, errResp = o.newest(ctx, cur, id); errResp != nil || cur.Linked {
		return next, errResp == nil, errResp
	}
	// The key has no link, so the deletion changes the current version if id is the current delete marker. That is the
	// newest marker, or the one whose DELETE has removed the link, even if a failed PUT has left a newer version. If
	// the tombstone has replaced a moved link, it does not identify that marker, so the deletion of any version repairs
	// the link. Lifecycle rules (NoncurrentHeader) follow the listing, in which such a marker is noncurrent.
	unlinked := next != nil && !cur.Modified.IsZero() && next.id.After(cur.Modified)
	removedLink := (cur.ID == id || unlinked) && o.req.Header.Get(NoncurrentHeader) == ""
	if next == nil || next.id.After(id) && !removedLink {
		return nil, false, nil
	}
	if cur.ID.After(id) { // a newer delete marker may be current
		if gone, errResp := o.isGone(ctx, cur); !gone {
			return nil, false, errResp
		}
	}
	// Deleting an id that never existed must not restore an object that the Swift API has
	// unlinked.
	head := o.head(ctx, id)
	head.Discard()
	if !head.OK() && head.Status != http.StatusNotFound {
		return nil, false, web.NewResponse(http.StatusServiceUnavailable)
	}
	return next, !o.parseCurrent(head).Modified.IsZero(), nil
}

// deleteAndRelink deletes a version or delete marker as S3 does: if it was current, the newest remaining one becomes
// current.
func (o *eventualRequest) deleteAndRelink(ctx context.Context, id swift.Timestamp) *web.Response {
	del := o.versionRequest(id)
	if denial := o.mover.AuthorizeWrite(ctx, del); denial != nil {
		return denial
	}
	ctx = context.WithoutCancel(ctx)
	moved, errResp := o.moveLinkAway(ctx, id)
	if errResp != nil {
		return errResp
	}
	resp := o.next.Serve(ctx, del)
	if !moved && (resp.OK() || resp.Status == http.StatusNotFound && o.conditional()) { // it may have become current
		var cur versioned.Current
		if cur, errResp = o.loadCurrent(ctx); errResp == nil {
			_, moved, errResp = o.deleteChangesCurrent(ctx, cur, id)
		}
	}
	if moved { // if the version is still there, this moves the link back
		errResp = o.repairLink(ctx)
	}
	if errResp != nil {
		resp.Discard()
		return errResp
	}
	return resp
}

// moveLinkAway makes the next version current if id is current, so that the link never
// dangles. A conditional delete may still be rejected, so its link is moved only afterwards.
func (o *eventualRequest) moveLinkAway(ctx context.Context, id swift.Timestamp) (moved bool, errResp *web.Response) {
	if o.conditional() {
		return false, nil
	}
	cur, errResp := o.loadCurrent(ctx)
	if errResp != nil {
		return false, errResp
	}
	next, exposed, errResp := o.deleteChangesCurrent(ctx, cur, id)
	if !exposed {
		return false, errResp
	}
	if o.req.Header.Get(NoncurrentHeader) != "" {
		return false, web.NewResponse(http.StatusPreconditionFailed)
	}
	if errResp := o.prepareDelete(ctx, o.versionRequest(id)); errResp != nil {
		return false, errResp
	}
	return true, o.relink(ctx, cur, next)
}

// prepareDelete makes the first step of the DELETE del: the proxy authorizes it, checks Object Lock and sets the
// deletion mark, but deletes nothing. It returns the error response that the DELETE would get. If it returns nil, no
// lock can refuse the DELETE later, so the caller can safely change the link first.
func (o *eventualRequest) prepareDelete(ctx context.Context, del *web.Request) *web.Response {
	req := *del
	req.Header = del.Header.Clone()
	objectlock.Prepare(req.Header)
	resp := o.next.Serve(ctx, &req)
	if !resp.OK() {
		return resp
	}
	resp.Discard()
	return nil
}

// maxHandoffTime is how long a new version may be only on handoff nodes that reads do not reach.
const maxHandoffTime = 24 * time.Hour

// isGone reports whether the version or delete marker that cur names does not exist. For a linked version that is
// younger than maxHandoffTime, a 404 is no proof, because the version may be only on handoff nodes. It counts as gone
// only if it has a tombstone.
func (o *eventualRequest) isGone(ctx context.Context, cur versioned.Current) (bool, *web.Response) {
	resp := o.head(ctx, cur.ID)
	if resp.Discard(); !resp.OK() && resp.Status != http.StatusNotFound {
		return false, web.NewResponse(http.StatusServiceUnavailable)
	}
	recent := cur.Linked && o.mover.Now().Time().Sub(cur.ID.Time()) < maxHandoffTime
	return isTombstone(resp) || resp.Status == http.StatusNotFound && !recent, nil
}

// unlink removes a link with the client's permissions. If the client sent a condition or a
// timestamp, that determines what is deleted; otherwise only the link that was read is
// deleted.
func (o *eventualRequest) unlink(ctx context.Context, link versioned.Current) *web.Response {
	req := *o.req
	req.Header = o.req.Header.Clone()
	req.SetQuery(nil)
	if !o.conditional() && req.Header.Get("X-Timestamp") == "" {
		return o.deleteObservedLink(ctx, &req, link)
	}
	resp := o.next.Serve(ctx, &req)
	if errResp := translateError(resp); errResp != nil {
		return errResp
	}
	resp.Discard()
	return nil
}

// unlinkPreAuthorized removes a link with a pre-authorized request.
func (o *eventualRequest) unlinkPreAuthorized(ctx context.Context, link versioned.Current) *web.Response {
	req := o.mover.Request(o.req, http.MethodDelete, o.version, o.path)
	req.Header.Del(swift.BackendAllowReservedNames)
	return o.deleteObservedLink(ctx, req, link)
}

// deleteObservedLink deletes the link that was read. Any later write wins over its tombstone.
func (o *eventualRequest) deleteObservedLink(ctx context.Context, req *web.Request, link versioned.Current) *web.Response {
	req.Header.Set("X-Timestamp", swift.TombstoneAfter(link.Modified, o.mover.Clock.Now()).Internal())
	resp := o.next.Serve(ctx, req)
	if resp.Status != http.StatusNotFound && resp.Status != http.StatusConflict {
		if errResp := translateError(resp); errResp != nil {
			return errResp
		}
	}
	resp.Discard()
	return nil
}

// forRepair returns a copy of the request whose writes are pre-authorized and need no permit. A read uses it to repair
// a link, which finishes another client's write and must not depend on the reader's right to write.
func (o *eventualRequest) forRepair() *eventualRequest {
	repair := *o
	repair.objectRequest = new(*o.objectRequest)
	repair.req = o.req.PreAuthorized(o.req.Method, o.req.Path, Source)
	repair.req.Header = o.req.Header
	return &repair
}
