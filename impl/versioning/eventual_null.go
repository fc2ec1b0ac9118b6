package versioning

import (
	"context"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"time"

	"apus/impl/client/info"
	"apus/impl/host"
	"apus/impl/swift"
	"apus/impl/swift/objectlock"
	"apus/impl/swift/versioned"
	"apus/impl/versioning/archive"
	"apus/impl/web"
)

// An archived null version can be found only through its row in the listing of the versions container, and a row that
// is still in async_pending appears in no listing. So a write that has stored a null version calls confirmNullRow
// before it replaces the plain object or the link.

// confirmNullRow repeats its listing after delays that double from firstRowDelay to lastRowDelay,
// about 3 seconds in total.
const (
	firstRowDelay = 50 * time.Millisecond
	lastRowDelay  = 32 * firstRowDelay
)

// confirmNullRow waits until the null version that has just been stored under id has a row that every later listNulls
// will find. It returns 503 if the row is still needed and does not appear. The wait is necessary because object
// servers respond after container_update_timeout, even if the container update is still in progress.
func (o *eventualRequest) confirmNullRow(ctx context.Context, id swift.Timestamp) *web.Response {
	for delay := firstRowDelay; ; delay *= 2 {
		if missing, errResp := o.lacksNullRow(ctx, id); !missing {
			return errResp
		}
		if delay > lastRowDelay || host.Sleep(ctx, delay) != nil {
			return web.NewResponse(http.StatusServiceUnavailable)
		}
	}
}

// lacksNullRow reports whether the null version id needs a row that no container replica has yet.
func (o *eventualRequest) lacksNullRow(ctx context.Context, id swift.Timestamp) (bool, *web.Response) {
	name := versioned.Name(o.path.Object, id)
	req := o.mover.Request(o.req, http.MethodGet, "v1", swift.Path{Account: o.path.Account, Container: o.hidden})
	req.SetQuery(url.Values{"prefix": {name}})
	info.RequireStableRows(req)
	list := o.lister.Rows(req, 1)
	if row := list.Peek(ctx); list.ErrResp != nil || row != nil && row.Key() == name && row.TakeNull(id.Internal()) {
		return false, list.ErrResp
	}
	// No row is needed if a concurrent request has deleted it, or archived it again through the Swift API.
	head := o.head(ctx, id)
	head.Discard()
	return !isTombstone(head) && (!head.OK() || isNull(head.Header, id.Internal())), nil
}

// deleteVersions deletes noncurrent versions with pre-authorized requests. If one of them came from a multipart upload,
// it copies swift.BackendReplacedUploadID, the ID of that upload, to the response header h.
func (o *eventualRequest) deleteVersions(ctx context.Context, ids []swift.Timestamp, h http.Header) *web.Response {
	for _, id := range ids {
		req := o.mover.Request(o.req, http.MethodDelete, o.version, o.versionPath(id))
		if objectlock.BypassesGovernance(o.req.Header) {
			objectlock.BypassGovernance(req.Header)
		}
		resp := o.next.Serve(ctx, req)
		resp.Discard()
		if !resp.OK() && resp.Status != http.StatusNotFound {
			return web.NewResponse(http.StatusServiceUnavailable)
		}
		if v, ok := resp.Header[swift.BackendReplacedUploadID]; ok {
			h[swift.BackendReplacedUploadID] = v
		}
	}
	return nil
}

// dropHiddenNulls cleans up after failed writes, which can leave a key with several null versions. Clients see one of
// them (see chooseNull), whose ID it returns. It deletes the others, the hidden ones, unless they have had a lock. It
// must run before the visible one is archived or deleted, or a hidden one could take its place.
//
// keepNewer spares those that are newer than the visible one, because they can belong to a DELETE in progress. A
// request that may still be refused must set it. droppedNewer reports that such a newer one has been deleted.
func (o *eventualRequest) dropHiddenNulls(
	ctx context.Context, cur versioned.Current, keepNewer bool,
) (id swift.Timestamp, droppedNewer bool, errResp *web.Response) {
	stored, errResp := o.listNulls(ctx)
	if errResp != nil {
		return id, false, errResp
	}
	if id, errResp = o.chooseNull(ctx, cur, stored); errResp != nil {
		return id, false, errResp
	}
	hidden := slices.DeleteFunc(stored, func(t swift.Timestamp) bool { return t == id || keepNewer && t.After(id) })
	if len(hidden) > 0 && hidden[0].After(id) {
		// If the object has been written since cur was read, a newer null version is not hidden.
		now, errResp := o.loadCurrent(ctx)
		if errResp != nil {
			return id, false, errResp
		}
		if now.Written != cur.Written {
			hidden = slices.DeleteFunc(hidden, func(t swift.Timestamp) bool { return t.After(id) })
		}
	}
	hidden = slices.DeleteFunc(hidden, func(t swift.Timestamp) (keep bool) {
		if errResp == nil {
			keep, errResp = o.hasHadLock(ctx, t)
		}
		return keep
	})
	if errResp != nil {
		return id, false, errResp
	}
	return id, len(hidden) > 0 && hidden[0].After(id), o.deleteVersions(ctx, hidden, http.Header{})
}

// deleteNull deletes the null version or null delete marker for S3.
func (o *eventualRequest) deleteNull(ctx context.Context) *web.Response {
	ctx = context.WithoutCancel(ctx)
	cur, errResp := o.loadCurrent(ctx)
	if errResp != nil {
		return errResp
	}
	denial := o.mover.AuthorizeWrite(ctx, o.versionRequest(cur.ID))
	mayDeleteVersions := denial == nil
	if denial != nil {
		denial.Discard()
	}
	id, droppedNewer, errResp := o.dropHiddenNulls(ctx, cur, !mayDeleteVersions && !cur.Plain || o.conditional())
	if errResp == nil && droppedNewer { // a marker, whose DELETE may have removed the link meanwhile
		errResp = o.repairLink(ctx)
	}
	switch {
	case errResp != nil:
		return errResp
	case cur.Plain:
		return o.deletePlain(ctx, cur)
	case !id.IsZero():
		return o.deleteAndRelink(ctx, id)
	}
	// An earlier attempt may have failed before it moved the link. A deletion that left no marker,
	// as Swift's does with versioning suspended, also counts as a null delete marker.
	if mayDeleteVersions {
		if errResp := o.repairLink(ctx); errResp != nil {
			return errResp
		}
	}
	return web.NewResponse(http.StatusNotFound)
}

// deletePlain serves the S3 DELETE of the null version if that is the plain object cur, which is stored under the key's
// own name. The newest remaining version becomes current.
func (o *eventualRequest) deletePlain(ctx context.Context, cur versioned.Current) *web.Response {
	next, errResp := o.newest(ctx, cur, cur.ID)
	if errResp != nil {
		return errResp
	}
	var resp *web.Response
	began := o.mover.Now()
	switch {
	case o.conditional():
		req := *o.req
		req.Header = o.req.Header.Clone()
		req.Header.Set(swift.BackendIfWritten, cur.Written.Internal()) // not the link of a concurrent PUT
		if resp = o.next.Serve(ctx, &req); resp.Status == http.StatusNotFound || resp.Status == http.StatusPreconditionFailed {
			return o.deleteReplacedPlain(ctx, cur, resp)
		}
	case next == nil || isMarker(next.header):
		resp = o.next.Serve(ctx, o.req)
	default:
		resp = o.replacePlain(ctx, next)
	}
	if !resp.OK() && resp.Status != http.StatusNotFound {
		return resp
	}
	errResp = o.deleteVersions(ctx, []swift.Timestamp{cur.ID}, resp.Header) // a PUT may be about to archive it
	if errResp == nil && o.conditional() {
		errResp = o.dropTentativeNulls(ctx, began)
	}
	// The DELETE may have removed the link of a concurrent PUT, which a retry would not restore.
	if failed := o.repairLink(ctx); errResp == nil {
		errResp = failed
	} else if failed != nil {
		failed.Discard()
	}
	if errResp != nil {
		resp.Discard()
		return errResp
	}
	return resp
}

// deleteReplacedPlain continues a conditional DELETE of the plain object cur, after the attempt got resp, a 404 or 412.
// If the object is unchanged, the 412 stands. If another plain object has replaced it, the client gets 409. Otherwise a
// concurrent write may have archived the object, so the DELETE and its condition are applied to the copy.
func (o *eventualRequest) deleteReplacedPlain(ctx context.Context, cur versioned.Current, resp *web.Response) *web.Response {
	now, errResp := o.loadCurrent(ctx)
	if errResp == nil && now.Plain && now.Written == cur.Written && resp.Status == http.StatusPreconditionFailed {
		return resp
	}
	switch resp.Discard(); {
	case errResp != nil:
		return errResp
	case now.Plain && now.Written != cur.Written: // the condition has not been evaluated on the new null version
		conflict := web.NewResponse(http.StatusConflict)
		conflict.Header.Set(swift.BackendCondition, "conflict")
		return conflict
	}
	return o.deleteAndRelink(ctx, cur.ID)
}

// dropTentativeNulls runs after a conditional request has deleted the plain object. Earlier conditional DELETEs of that
// object may have left null delete markers, which they write before their condition is evaluated (see tentativeHeader).
// dropTentativeNulls deletes those whose ID is older than before.
func (o *eventualRequest) dropTentativeNulls(ctx context.Context, before swift.Timestamp) *web.Response {
	stored, errResp := o.listNulls(ctx)
	for _, id := range stored {
		if errResp != nil {
			break
		}
		head := o.head(ctx, id)
		switch head.Discard(); {
		case !head.OK() && head.Status != http.StatusNotFound:
			errResp = web.NewResponse(http.StatusServiceUnavailable)
		case isMarker(head.Header) && head.Header.Get(tentativeHeader) != "" && id.Before(before):
			errResp = o.deleteVersions(ctx, []swift.Timestamp{id}, http.Header{})
		}
	}
	return errResp
}

// replacePlain deletes a plain object by writing the link to the next version over it.
func (o *eventualRequest) replacePlain(ctx context.Context, next *storedVersion) *web.Response {
	if errResp := o.prepareDelete(ctx, o.req); errResp != nil {
		return errResp
	}
	for range maxRepairs {
		cur, errResp := o.loadCurrent(ctx) // prepareDelete or a concurrent write has changed its timestamp
		if errResp != nil {
			return errResp
		}
		if !cur.Plain {
			return web.NewResponse(http.StatusNotFound)
		}
		link := o.moveLink(ctx, cur, next)
		link.Discard()
		if link.Status == http.StatusCreated {
			resp := web.NewResponse(http.StatusNoContent)
			if v, ok := link.Header[swift.BackendReplacedUploadID]; ok {
				resp.Header[swift.BackendReplacedUploadID] = v
			}
			return resp
		}
		if link.Status != http.StatusAccepted {
			break
		}
	}
	return web.NewResponse(http.StatusServiceUnavailable)
}

// markerHeader returns the header with which a delete marker is written.
func (o *eventualRequest) markerHeader(id swift.Timestamp, null bool) http.Header {
	h := http.Header{"Content-Type": {archive.DeleteMarker}}
	if null {
		markNull(h, id)
	}
	o.markTentative(h)
	maps.Copy(h, o.replicaMark())
	return h
}
