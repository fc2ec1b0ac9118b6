package versioning

import (
	"context"
	"net/http"
	"time"

	"apus/impl/swift"
	"apus/impl/swift/versioned"
	"apus/impl/web"
)

// serveVersionID serves requests with a version-id. Versioning need not be enabled now.
func (o *eventualRequest) serveVersionID(ctx context.Context, id string, at swift.Timestamp, enabled bool) *web.Response {
	switch {
	case o.req.Method == http.MethodDelete && o.s3() && o.hidden != "":
		return o.deleteForS3(ctx, at, id)
	case o.req.Method == http.MethodDelete && id == versioned.NullID:
		return o.next.Serve(ctx, o.req)
	case o.req.Method == http.MethodDelete:
		return o.deleteVersion(ctx, at, id)
	case o.req.Method == http.MethodPut:
		return o.restore(ctx, at, enabled)
	}
	return o.readVersionID(ctx, id, at)
}

// deleteForS3 deletes the version or delete marker that an S3 client names.
func (o *eventualRequest) deleteForS3(ctx context.Context, at swift.Timestamp, id string) (resp *web.Response) {
	if id == versioned.NullID {
		resp = o.deleteNull(ctx)
	} else {
		resp = o.deleteAndRelink(ctx, at)
	}
	resp.Header.Set(versioned.IDHeader, id)
	return resp
}

// deleteVersion serves a DELETE with a version-id for the Swift API. It permanently removes the version, and the link
// if that targets the version. Unlike in S3, no older version becomes current.
func (o *eventualRequest) deleteVersion(ctx context.Context, at swift.Timestamp, id string) *web.Response {
	link, errResp := o.loadCurrent(ctx)
	if errResp != nil {
		return errResp
	}
	del := o.versionRequest(at)
	if link.LinksTo(at) {
		// Remove the link first, so that it never dangles, but only after checking that the
		// client may delete the version.
		if errResp := o.prepareDelete(ctx, del); errResp != nil {
			return errResp
		}
		ctx = context.WithoutCancel(ctx)
		if errResp = o.unlink(ctx, link); errResp == nil {
			errResp = o.linkOutranked(ctx, link)
		}
		if errResp != nil {
			return errResp
		}
	}
	resp := o.next.Serve(ctx, del)
	if !resp.OK() && resp.Status != http.StatusNotFound {
		return resp
	}
	// A concurrent request may have made the version current without seeing its deletion.
	if link, errResp = o.loadCurrent(ctx); errResp == nil && link.LinksTo(at) {
		if errResp = o.unlinkPreAuthorized(ctx, link); errResp == nil {
			errResp = o.linkOutranked(ctx, link)
		}
		link = versioned.Current{}
	}
	if errResp != nil {
		resp.Discard()
		return errResp
	}
	resp.Header.Set(versioned.IDHeader, id)
	resp.Header.Set(currentHeader, versioned.NullID)
	if link.Linked {
		resp.Header.Set(currentHeader, link.ID.Internal())
	}
	return resp
}

// restore serves PUT ?version-id=, which makes an old version the current one. Like any PUT, it archives a plain object
// if versioning is enabled. After it has written the link, it reads the version again, because a concurrent deletion or
// a lifecycle rule may not have seen that link.
func (o *eventualRequest) restore(ctx context.Context, at swift.Timestamp, enabled bool) *web.Response {
	if errResp := requireEmptyBody(o.req); errResp != nil {
		return errResp
	}
	head := o.head(ctx, at)
	if head.Status == http.StatusNotFound {
		head.Discard()
		return o.nothingToRestore(ctx)
	}
	if errResp := translateError(head); errResp != nil {
		return errResp
	}
	head.Discard()
	t := targetOf(&storedVersion{at, head.Header, head.ContentLength}, o.req.Header)
	if isMarker(head.Header) {
		// A link cannot have this content type. The error response still identifies the
		// version.
		return t.addHeaders(web.HTML(http.StatusBadRequest, "Invalid Content-Type, swift_* is not a valid parameter name."))
	}
	if o.expiring(head.Header) {
		return web.Plain(http.StatusConflict, "A lifecycle rule is deleting the specified version")
	}
	previous, errResp := o.loadCurrent(ctx)
	if errResp == nil && enabled && previous.Plain {
		_, errResp = o.archiveCurrent(ctx)
	}
	if errResp != nil {
		return errResp
	}
	replaces := !enabled && previous.Plain && previous.ID != at
	if replaces && isNull(head.Header, at.Internal()) { // the write of the plain object may be about to delete it
		return web.Plain(http.StatusConflict, "The specified version is a null version that the current object has replaced")
	}
	t.existed = true
	ctx = context.WithoutCancel(ctx)
	resp := o.link(ctx, t)
	if !resp.OK() {
		return resp
	}
	head = o.head(ctx, at)
	if head.Discard(); head.OK() && !o.expiring(head.Header) {
		return resp
	}
	resp.Discard()
	if head.Status != http.StatusNotFound { // a lifecycle rule may have missed the link
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	if errResp := o.undoRestore(ctx, at, previous); errResp != nil {
		return errResp
	} else if replaces { // the plain object is gone, so the request has not been refused
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	return versionNotFound()
}

// undoRestore runs if a concurrent request has deleted the version that a restore has just linked. That request may not
// have seen the new link, which would then dangle. undoRestore returns the key to previous, its state before the
// restore, unless a newer write has replaced the link.
func (o *eventualRequest) undoRestore(ctx context.Context, restored swift.Timestamp, previous versioned.Current) *web.Response {
	cur, errResp := o.loadCurrent(ctx)
	if errResp != nil || !cur.LinksTo(restored) && (!cur.Absent() || cur.Modified.DeletedAt() == cur.Modified) { // a newer write has won
		return errResp
	}
	cur.Modified = swift.NewTimestamp(cur.Modified.Ticks()+1, 0) // the deletion may still write a tombstone one tick after the link
	var want *storedVersion
	if !previous.Absent() {
		head := o.head(ctx, previous.ID)
		if head.Discard(); head.OK() {
			want = &storedVersion{previous.ID, head.Header, head.ContentLength}
		} else if head.Status != http.StatusNotFound {
			return web.NewResponse(http.StatusServiceUnavailable)
		}
	}
	if errResp := o.relink(ctx, cur, want); errResp != nil {
		return errResp
	}
	newest, errResp := o.newest(ctx, cur, restored)
	switch {
	case errResp != nil:
		return errResp
	case o.mayHaveLost(newest, previous):
		return o.repairLink(ctx)
	case want != nil:
		return o.repairIfDeleted(ctx, want.id)
	}
	return nil
}

// mayHaveLost serves undoRestore. It reports whether v, the key's newest version or nil, may belong to a concurrent PUT
// or DELETE that lost to the restore's link, and should therefore be current instead of previous.
//
// A version that is newer than previous can also be noncurrent for another reason: the key's tombstone has been
// reclaimed, or the version's condition has failed. If either is possible, v counts only if it is recent.
func (o *eventualRequest) mayHaveLost(v *storedVersion, previous versioned.Current) bool {
	if v == nil || !v.id.After(previous.Written) {
		return false
	}
	explained := previous.Written.IsZero() || v.header.Get(tentativeHeader) != ""
	return !explained || o.mover.Clock.Now().Sub(v.id.Time()) < restoredLinkAge
}

// maxExpiryDelay is how long after marking a version a lifecycle rule may still delete it.
const maxExpiryDelay = time.Hour

// expiring reports whether a lifecycle rule may be about to delete the version with header h.
func (o *eventualRequest) expiring(h http.Header) bool {
	at, err := swift.ParseTimestamp(h.Get(ExpiringHeader))
	return err == nil && o.mover.Clock.Now().Sub(at.Time()) < maxExpiryDelay
}
