package versioning

import (
	"context"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"apus/impl/client/info"
	"apus/impl/host"
	"apus/impl/s3/replication"
	"apus/impl/swift"
	"apus/impl/swift/linkmeta"
	"apus/impl/swift/objectlock"
	"apus/impl/swift/versioned"
	"apus/impl/versioning/archive"
	"apus/impl/web"
)

// In S3 an object keeps the id "null" when newer versions are written, and a DELETE with versioning
// suspended writes a delete marker with that id. Both are stored as ordinary versions, which Python
// Swift proxies show under their timestamps, with the parameter swift_null_version=<timestamp>
// in their row of the versions container. It is a parameter of the content type for an object and of
// the hash for a delete marker: the fields that S3 listings do not show. Because it names the
// version, it means nothing on a copy of the object.
//
// A key has one null version. If a failure leaves several, it is the plain object, else the one
// that the link leads to, else the newest that is not the marker of an unfinished DELETE. The others
// are hidden until the next write or deletion of the null version removes them, unless they have had a lock.
//
// Only its row leads to a null version in the versions container, and a row in async_pending is in no
// listing. A write therefore replaces the plain object or the link only after confirmNullRow.

const (
	// listingType overrides an object's content type in container listings.
	listingType = "X-Object-Sysmeta-Container-Update-Override-Content-Type"

	// confirmNullRow repeats its listing after delays that double from firstRowDelay to lastRowDelay,
	// about 3 seconds in total.
	firstRowDelay = 50 * time.Millisecond
	lastRowDelay  = 32 * firstRowDelay
)

// markNull makes the version that is written with header h the null version.
func markNull(h http.Header, id swift.Timestamp) {
	if isMarker(h) {
		h.Set(linkmeta.ListingEtag, swift.EmptyMD5+versioned.NullParameter+id.Internal())
		return
	}
	listed := swift.WithoutReservedParameters(h.Get("Content-Type")) + versioned.NullParameter + id.Internal()
	if size := h.Get(sloSize); size != "" {
		listed += ";swift_bytes=" + size
	}
	h.Set(listingType, listed)
}

// isNull reports whether the version that is stored under id with header h is a null version.
func isNull(h http.Header, id string) bool {
	_, nullObject := versioned.CutNull(h.Get(listingType), id)
	_, nullMarker := versioned.CutNull(h.Get(linkmeta.ListingEtag), id)
	return nullObject || nullMarker
}

// setVersionIDs sets the id headers of a stored version and removes the filter's internal
// markers from h.
func (o *objectRequest) setVersionIDs(h http.Header, id string) {
	null := isNull(h, id)
	if strings.Contains(h.Get(listingType), versioned.NullParameter) {
		h.Del(listingType)
	}
	h.Del(tentativeHeader)
	h.Set(versioned.StoredIDHeader, id)
	if o.s3() && null {
		id = versioned.NullID
	}
	h.Set(versioned.IDHeader, id)
}

// listNulls returns the ids of the null versions in the versions container, newest first.
func (o *objectRequest) listNulls(ctx context.Context) (ids []swift.Timestamp, errResp *web.Response) {
	list := o.versionRows(o.limits.ContainerListingLimit)
	swift.ListingFilter{Parameter: versioned.NullParameter}.SetHeader(list.Request.Header)
	for ; list.Peek(ctx) != nil; list.Pop() {
		row := list.Peek(ctx)
		if _, id, ok := versioned.ParseName(row.Key()); ok && row.TakeNull(id.Internal()) {
			ids = append(ids, id)
		}
	}
	return ids, list.ErrResp
}

// confirmNullRow returns 503 unless every later listNulls finds the null version that has just been
// stored under id. It waits for the row, because object servers respond after container_update_timeout
// even if the update is still in progress.
func (o *objectRequest) confirmNullRow(ctx context.Context, id swift.Timestamp) *web.Response {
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
func (o *objectRequest) lacksNullRow(ctx context.Context, id swift.Timestamp) (bool, *web.Response) {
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

func isTombstone(resp *web.Response) bool {
	return resp.Status == http.StatusNotFound && resp.Header.Get(swift.BackendTimestamp) != ""
}

// chooseNull returns the id of the key's null version, given those in the versions container,
// or zero if there is none.
func (o *objectRequest) chooseNull(ctx context.Context, cur versioned.Current, stored []swift.Timestamp) (swift.Timestamp, *web.Response) {
	switch {
	case cur.Plain, cur.Linked && slices.Contains(stored, cur.ID):
		return cur.ID, nil
	case len(stored) == 0:
		return swift.Timestamp{}, nil
	case len(stored) == 1:
		return stored[0], nil
	}
	chosen := stored[0]
	for _, id := range stored {
		head := o.head(ctx, id)
		if head.Discard(); isTombstone(head) { // such as a marker that was rolled back; the listing lags behind
			continue
		}
		if !head.OK() && head.Status != http.StatusNotFound {
			return id, web.NewResponse(http.StatusServiceUnavailable)
		}
		if chosen = id; !isMarker(head.Header) {
			break
		}
		if replaces, errResp := o.markerReplacesNull(ctx, id, head.Header); replaces || errResp != nil {
			return id, errResp
		}
	}
	return chosen, nil
}

// markerReplacesNull reports whether the null marker id, with header h, hides older null versions. A DELETE
// removes those before it succeeds, so if any exist, the marker's DELETE has failed or is in progress.
func (o *objectRequest) markerReplacesNull(ctx context.Context, id swift.Timestamp, h http.Header) (bool, *web.Response) {
	cur, errResp := o.loadCurrent(ctx) // the state that a listing has does not include the tombstone
	switch {
	case errResp != nil:
		return false, errResp
	case h.Get(tentativeHeader) == "":
		return !cur.Linked || cur.ID.After(id), nil
	case !cur.Absent() || cur.ID != id: // its condition is known to have held only if its own DELETE has removed the link
		return false, nil
	}
	current, errResp := o.newest(ctx, cur, swift.Timestamp{})
	return current != nil && current.id == id, errResp
}

// readArchivedNull serves GET and HEAD of the null version for S3, wherever it is stored. A write
// moves it between the two containers, so a search that began with a stale state of the object can
// miss it in both.
func (o *objectRequest) readArchivedNull(ctx context.Context) *web.Response {
	for range maxRepairs {
		resp, seen := o.searchNull(ctx)
		if resp.Status != http.StatusNotFound || isMarker(resp.Header) {
			return resp
		}
		cur, errResp := o.loadCurrent(ctx)
		if errResp == nil && cur.Written == seen {
			return resp
		}
		if resp.Discard(); errResp != nil {
			return errResp
		}
		info.RequireMajority(o.req)
	}
	return web.NewResponse(http.StatusServiceUnavailable)
}

// searchNull reads the null version. It also returns the write time of the current object or
// tombstone that it found.
func (o *objectRequest) searchNull(ctx context.Context) (*web.Response, swift.Timestamp) {
	probe := o.req.Sub(http.MethodHead, o.req.Path, Source) // with the client's permissions, but without its conditions
	probe.RawQuery = "symlink=get"
	info.InheritMajority(probe, o.req)
	resp := o.next.Serve(ctx, probe)
	if !resp.OK() && resp.Status != http.StatusNotFound {
		return resp, swift.Timestamp{}
	}
	resp.Discard()
	cur := o.parseCurrent(resp)
	seen := cur.Written
	if cur.Plain {
		resp := o.readNull(ctx)
		if resp.Status != http.StatusNotFound {
			return resp, seen
		}
		resp.Discard() // it has just been archived or deleted
		if cur = (versioned.Current{}); !info.RequiresMajority(o.req) {
			seen = swift.Timestamp{} // or another replica has responded, a stale one
		}
	}
	stored, errResp := o.listNulls(ctx)
	if errResp != nil {
		return errResp, seen
	}
	id, errResp := o.chooseNull(ctx, cur, stored)
	if errResp != nil {
		return errResp, seen
	}
	if id.IsZero() {
		return web.NewResponse(http.StatusNotFound), seen
	}
	return o.readVersion(ctx, id, id.Internal()), seen
}

// deleteVersions deletes noncurrent versions with pre-authorized requests. It reports in h
// which multipart upload has lost its object.
func (o *objectRequest) deleteVersions(ctx context.Context, ids []swift.Timestamp, h http.Header) *web.Response {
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

// dropHiddenNulls removes all null versions except the key's visible one, whose id it returns.
// It must run before that one is archived or deleted, or a hidden one could take its place. A request
// that may still be refused must set keepNewer, because a newer one can belong to a DELETE in progress.
func (o *objectRequest) dropHiddenNulls(ctx context.Context, cur versioned.Current, keepNewer bool) (id swift.Timestamp, droppedNewer bool, errResp *web.Response) {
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

// hasHadLock reports whether a replaced null version has a retention or a legal hold, even one that has ended. A proxy
// whose settings predate Object Lock has replaced it, and it remains as a version with its timestamp ID.
func (o *objectRequest) hasHadLock(ctx context.Context, id swift.Timestamp) (bool, *web.Response) {
	head := o.head(ctx, id)
	if head.Discard(); !head.OK() && head.Status != http.StatusNotFound {
		return false, web.NewResponse(http.StatusServiceUnavailable)
	}
	return head.OK() && head.Header.Get(objectlock.RetentionHeader)+head.Header.Get(objectlock.HoldHeader) != "", nil
}

// deleteNull deletes the null version or null delete marker for S3.
func (o *objectRequest) deleteNull(ctx context.Context) *web.Response {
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

// deletePlain deletes a null version that is stored under the object's own name.
func (o *objectRequest) deletePlain(ctx context.Context, cur versioned.Current) *web.Response {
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

// deleteReplacedPlain continues a conditional DELETE that got resp, a 404 or 412, for the plain object cur.
// A concurrent write may have archived the object, and the condition then applies to the copy.
func (o *objectRequest) deleteReplacedPlain(ctx context.Context, cur versioned.Current, resp *web.Response) *web.Response {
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

// dropTentativeNulls removes the null markers of earlier conditional DELETEs, after another conditional
// request has deleted the object that they were for.
func (o *objectRequest) dropTentativeNulls(ctx context.Context, before swift.Timestamp) *web.Response {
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
func (o *objectRequest) replacePlain(ctx context.Context, next *storedVersion) *web.Response {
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
func (o *objectRequest) markerHeader(id swift.Timestamp, null bool) http.Header {
	h := http.Header{"Content-Type": {archive.DeleteMarker}}
	if null {
		markNull(h, id)
	}
	o.markTentative(h)
	maps.Copy(h, o.replicaMark())
	return h
}

// replicaMark returns the header of a delete marker that another cluster has sent, which keeps it from being sent back. It is nil for any other.
func (o *objectRequest) replicaMark() http.Header {
	if !o.req.Meta.Replica {
		return nil
	}
	return http.Header{replication.MarkSysmeta: {replication.Replica}}
}
