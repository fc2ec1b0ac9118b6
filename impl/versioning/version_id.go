package versioning

import (
	"cmp"
	"context"
	"io"
	"net/http"
	"strings"
	"time"

	"apus/impl/client/info"
	"apus/impl/s3/replication"
	"apus/impl/swift"
	"apus/impl/swift/linkmeta"
	"apus/impl/swift/versioned"
	"apus/impl/versioning/archive"
	"apus/impl/web"
)

// parseVersionID returns the request's version-id as a timestamp, which is zero for none and for the null version. It returns
// a response instead if the request cannot be for such a version.
func (o *objectRequest) parseVersionID(ctx context.Context, id string) (swift.Timestamp, *web.Response) {
	at, err := swift.ParseTimestamp(id)
	switch {
	case id == "":
	case o.req.Method == http.MethodPost:
		return at, web.HTML(http.StatusBadRequest, "POST to a specific version is not allowed")
	case o.hidden == "" && IsRewrite(o.req): // the caller has read the version with later settings
		return at, web.NewResponse(http.StatusServiceUnavailable)
	case o.hidden == "" && id != versioned.NullID && o.req.Method == http.MethodDelete && o.s3():
		return at, o.deleteInUnversioned(ctx, id)
	case o.hidden == "" && id != versioned.NullID:
		return at, web.HTML(http.StatusBadRequest, "version-aware operations require that the container is versioned")
	case err != nil && (id != versioned.NullID || o.req.Method == http.MethodPut):
		return at, web.HTML(http.StatusBadRequest, "Invalid version parameter")
	}
	return at, nil
}

// serveVersionID serves requests with a version-id. Versioning need not be enabled now.
func (o *objectRequest) serveVersionID(ctx context.Context, id string, at swift.Timestamp, enabled bool) *web.Response {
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

// readVersionID serves GET and HEAD with a version-id.
func (o *objectRequest) readVersionID(ctx context.Context, id string, at swift.Timestamp) *web.Response {
	switch {
	case id == versioned.NullID && o.s3() && o.hidden != "":
		return o.readArchivedNull(ctx)
	case id == versioned.NullID:
		return o.readNull(ctx)
	}
	return o.readVersion(ctx, at, id)
}

// versionRequest returns a copy of the client's request that addresses a version, with the
// client's permissions.
func (o *objectRequest) versionRequest(id swift.Timestamp) *web.Request {
	req := *o.req
	req.Header = o.req.Header.Clone()
	req.SetSwift(o.version, o.versionPath(id))
	req.Header.Set(swift.BackendAllowReservedNames, "true")
	return &req
}

// readVersion serves GET and HEAD of a version. A delete marker yields 404.
func (o *objectRequest) readVersion(ctx context.Context, at swift.Timestamp, id string) *web.Response {
	resp := o.next.Serve(ctx, o.versionRequest(at))
	if isMarker(resp.Header) {
		resp.Discard()
		o.setVersionIDs(resp.Header, id)
		notFound := web.NewResponse(http.StatusNotFound)
		notFound.Header.Set("Content-Type", archive.DeleteMarker)
		notFound.Header.Set(versioned.IDHeader, resp.Header.Get(versioned.IDHeader))
		notFound.Header.Set(versioned.StoredIDHeader, id)
		if v, ok := resp.Header[replication.MarkSysmeta]; ok {
			notFound.Header[replication.MarkSysmeta] = v
		}
		if v, ok := resp.Header["Last-Modified"]; ok && o.s3() {
			notFound.Header["Last-Modified"] = v
		}
		return notFound
	}
	if resp.OK() {
		o.setVersionIDs(resp.Header, id)
	}
	return resp
}

func isMarker(h http.Header) bool { return h.Get("Content-Type") == archive.DeleteMarker }

// readNull serves GET and HEAD of an object that was written while versioning was off. If the current object is
// a version, the response is 404: the request has been authorized only for the null version.
func (o *objectRequest) readNull(ctx context.Context) *web.Response {
	req := *o.req
	resp := o.next.Serve(ctx, &req)
	isLink := resp.Header.Get(versionsSymlinkHeader) == "true" // the request has symlink=get
	hasFollowedLink := resp.Header.Get(swift.BackendVersionLink) != ""
	if isLink || hasFollowedLink {
		resp.Abandon() // the current object is a version
		return web.NewResponse(http.StatusNotFound)
	}
	if resp.OK() {
		resp.Header.Set(versioned.IDHeader, versioned.NullID)
	}
	return resp
}

// deleteForS3 deletes the version or delete marker that an S3 client names.
func (o *objectRequest) deleteForS3(ctx context.Context, at swift.Timestamp, id string) (resp *web.Response) {
	if id == versioned.NullID {
		resp = o.deleteNull(ctx)
	} else {
		resp = o.deleteAndRelink(ctx, at)
	}
	resp.Header.Set(versioned.IDHeader, id)
	return resp
}

// deleteInUnversioned responds to an S3 DELETE of a version in a container that seems never to have been
// versioned. S3 reports a 404 as success, so the version must be known not to exist: the cached settings may
// be stale, or a failed request may have enabled versioning on a replica that was not read.
func (o *objectRequest) deleteInUnversioned(ctx context.Context, id string) *web.Response {
	at, err := swift.ParseTimestamp(id)
	hidden, ok := versioned.Container(o.path.Container)
	if err != nil || !ok {
		return web.NewResponse(http.StatusNotFound)
	}
	o.hidden = hidden
	versions := info.CurrentContainer(ctx, o.next, o.req, o.path.Account, hidden)
	if versions.Status == http.StatusNotFound || versions.OK() && o.deleted(ctx, at) {
		return web.NewResponse(http.StatusNotFound)
	}
	info.Clear(ctx, o.req, o.path.Parent()) // a retry reads the settings again
	return web.NewResponse(http.StatusServiceUnavailable)
}

// deleteVersion permanently removes a version, and the link if it targets that version.
func (o *objectRequest) deleteVersion(ctx context.Context, at swift.Timestamp, id string) *web.Response {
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

// restore makes an old version the current one. Like any PUT, it archives a plain object if versioning is enabled.
func (o *objectRequest) restore(ctx context.Context, at swift.Timestamp, enabled bool) *web.Response {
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

// undoRestore makes the previous version current again, because the restored one has been deleted concurrently,
// by a request that may not have seen the link.
func (o *objectRequest) undoRestore(ctx context.Context, restored swift.Timestamp, previous versioned.Current) *web.Response {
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

// maxExpiryDelay is how long after marking a version a lifecycle rule may still delete it.
const maxExpiryDelay = time.Hour

// expiring reports whether a lifecycle rule may be about to delete the version with header h.
func (o *objectRequest) expiring(h http.Header) bool {
	at, err := swift.ParseTimestamp(h.Get(ExpiringHeader))
	return err == nil && o.mover.Clock.Now().Sub(at.Time()) < maxExpiryDelay
}

// targetOf returns the link target for an existing version, and sets the S3 metadata and the ETag
// for container listings in the link's header.
func targetOf(v *storedVersion, link http.Header) target {
	for name, values := range v.header {
		if strings.HasPrefix(name, "X-Object-Sysmeta-S3api-") || strings.HasPrefix(name, "X-Object-Sysmeta-Swift3-") {
			link[name] = values // conditions on writes are evaluated against the link
		}
	}
	if _, params, ok := strings.Cut(v.header.Get(linkmeta.ListingEtag), ";"); ok {
		link.Set(linkmeta.ListingEtag, swift.EmptyMD5+";"+params) // such as the ETag that S3 shows
	} else if etag := v.header.Get(sloEtag); etag != "" {
		link.Set(linkmeta.ListingEtag, swift.EmptyMD5+"; slo_etag="+etag) // as in the PUT of a large object
	}
	// A link to a static symlink must name the ETag and size of that symlink's target.
	return target{
		id: v.id, etag: cmp.Or(v.header.Get(linkmeta.EtagHeader), web.BareETag(v.header.Get("Etag"))), contentType: v.header.Get("Content-Type"),
		bytes: cmp.Or(v.header.Get(linkmeta.BytesHeader), v.header.Get(sloSize), formatLength(v.size)),
	}
}

func versionNotFound() *web.Response {
	return web.Plain(http.StatusNotFound, "The specified version does not exist")
}

// requireEmptyBody returns an error response unless the request has an empty body.
func requireEmptyBody(req *web.Request) *web.Response {
	nonEmpty := req.ContentLength > 0
	switch {
	case lacksLength(req):
		return web.NewResponse(http.StatusLengthRequired)
	case req.ContentLength < 0:
		n, err := io.ReadFull(req.Body, make([]byte, 1))
		if err != nil && err != io.EOF {
			return web.FromError(err)
		}
		nonEmpty = n > 0
	}
	if nonEmpty {
		return web.Plain(http.StatusBadRequest, "PUT version-id requests require a zero byte body")
	}
	return nil
}

// lacksLength reports whether a client's request has no Content-Length, as opposed to an
// explicitly empty body.
func lacksLength(req *web.Request) bool {
	return req.ContentLength == 0 && req.Header.Get("Content-Length") == "" && req.Source == ""
}

// mayHaveLost reports whether v, which may be nil, belongs to a PUT or DELETE whose effect the restore's link has superseded.
// A version can also be noncurrent because its tombstone was reclaimed or its condition failed, so such a one counts only if it is recent.
func (o *objectRequest) mayHaveLost(v *storedVersion, previous versioned.Current) bool {
	if v == nil || !v.id.After(previous.Written) {
		return false
	}
	explained := previous.Written.IsZero() || v.header.Get(tentativeHeader) != ""
	return !explained || o.mover.Clock.Now().Sub(v.id.Time()) < restoredLinkAge
}

// nothingToRestore returns the response to the restore of a version that was not found.
func (o *objectRequest) nothingToRestore(ctx context.Context) *web.Response {
	switch versions := info.Container(ctx, o.next, o.req, o.path.Account, o.hidden); {
	case versions.Status >= http.StatusInternalServerError:
		return web.NewResponse(http.StatusServiceUnavailable)
	case !versions.OK():
		return missingVersionsContainer()
	}
	return versionNotFound()
}
