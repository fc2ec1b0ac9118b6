package versioning

import (
	"context"
	"io"
	"net/http"
	"strconv"
	"strings"

	"apus/impl/config"
	"apus/impl/queue/expiry"
	"apus/impl/swift"
	"apus/impl/swift/linkmeta"
	"apus/impl/swift/versioned"
	"apus/impl/versioning/archive"
	"apus/impl/web"
)

// put stores the client's object as a version and links to it.
func (o *eventualRequest) put(ctx context.Context) *web.Response {
	// Expiry applies to the link. Validate it first, so that an invalid value leaves no
	// version behind.
	if err := expiry.NormalizeHeaders(o.req.Header.Clone(), o.mover.Now(), false); err != nil {
		return web.Plain(http.StatusBadRequest, "%v", err)
	}
	cur, errResp := o.archiveCurrent(ctx)
	if errResp != nil {
		return errResp
	}
	// A caller that has chosen the timestamp may be repeating an earlier attempt, whose version can already exist.
	mayRepeat := o.req.Header.Get("X-Timestamp") != ""
	if o.conditional() {
		o.orderAfter(ctx, cur)
	}
	at, errResp := o.ensureTimestamp()
	if errResp != nil {
		return errResp
	}
	// A disconnect after the body is fully sent must not cancel the write, or it would leave a
	// version without a link.
	putCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	ignoreDisconnect := context.AfterFunc(ctx, cancel)
	defer ignoreDisconnect()
	t, errResp := o.putVersion(putCtx, at.VersionID(), ignoreDisconnect)
	if t.existed && !mayRepeat && (errResp == nil || errResp.OK()) { // another proxy has chosen the same timestamp
		if errResp != nil {
			errResp.Discard()
		}
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	if errResp != nil {
		return errResp
	}
	t.repeatable = mayRepeat
	ctx = context.WithoutCancel(ctx)
	resp := o.link(ctx, t)
	if !resp.OK() {
		return resp
	}
	lost := resp.Status == http.StatusAccepted
	if errResp = o.checkLink(ctx, t.id, lost); lost && !o.s3() && !mayRepeat {
		errResp = o.linkIfNewest(ctx, t.id)
	}
	if errResp != nil {
		resp.Discard()
		return errResp
	}
	return resp
}

// countingBody counts the bytes of a body whose length may be unknown.
type countingBody struct {
	web.Reader
	n, length  int64
	onComplete func() bool // called once the entire body has been read
}

func (c *countingBody) Read(p []byte) (int, error) {
	n, err := c.Reader.Read(p)
	if c.n += int64(n); c.n == c.length || err == io.EOF {
		c.onComplete()
	}
	return n, err
}

// putVersion stores the client's body as the version id, and returns what the link needs to know about it. It calls
// onSent once the body has been read. If the ID already has a write, putVersion sets target.existed and reads what is
// stored. A response that it returns ends the request; this is a 202 if the version has been deleted since.
func (o *eventualRequest) putVersion(ctx context.Context, id swift.Timestamp, onSent func() bool) (target, *web.Response) {
	put := o.versionUpload(id)
	o.markTentative(put.Header)
	body := &countingBody{Reader: o.req.Body, length: o.req.ContentLength, onComplete: onSent}
	if body.length == 0 {
		onSent()
	}
	put.Body = body
	resp := o.next.Serve(ctx, put)
	if errResp := o.checkVersionWrite(resp); errResp != nil {
		return target{}, errResp
	}
	t := target{id: id, etag: web.BareETag(resp.Header.Get("Etag")), bytes: strconv.FormatInt(body.n, 10)}
	if resp.Status == http.StatusAccepted { // a repeated PUT with the same timestamp; the body may not have been read
		t.existed = true
		head := o.head(ctx, id)
		switch head.Discard(); {
		case head.Status == http.StatusNotFound && o.conditional(): // perhaps deleted because the condition failed
			conflict := web.NewResponse(http.StatusConflict)
			conflict.Header.Set(swift.BackendCondition, "conflict")
			return t, conflict
		case head.Status == http.StatusNotFound && head.Header.Get(swift.BackendTimestamp) == "" &&
			config.Truth(put.Header.Get(swift.BackendRequireQuorum)): // no tombstone: handoff nodes have the version
			return t, web.NewResponse(http.StatusServiceUnavailable)
		case head.Status == http.StatusNotFound && config.Truth(put.Header.Get(FirstAttemptHeader)):
			return t, superseded()
		case head.Status == http.StatusNotFound: // deleted since, so there is nothing to link
			return t, t.addHeaders(web.NewResponse(http.StatusAccepted))
		case !head.OK():
			return t, web.NewResponse(http.StatusServiceUnavailable)
		case config.Truth(put.Header.Get(swift.BackendRequireQuorum)) && !hasETag(head.Header, put.Header.Get("Etag")):
			return t, superseded() // another write has the same timestamp
		}
		t.etag, t.bytes = web.BareETag(head.Header.Get("Etag")), formatLength(head.ContentLength)
	}
	if size := put.Header.Get(sloSize); size != "" {
		t.bytes = size
	}
	t.contentType = put.Header.Get("Content-Type")
	if t.contentType == "" { // the symlink filter has chosen one
		head := o.head(ctx, id)
		head.Discard()
		t.contentType = head.Header.Get("Content-Type")
	}
	t.contentType, _, _ = strings.Cut(t.contentType, ";")
	return t, nil
}

// hasETag reports whether an object has the ETag that a PUT names, if it names one.
func hasETag(object http.Header, etag string) bool {
	return etag == "" || web.BareETag(etag) == web.BareETag(object.Get("Etag"))
}

// link makes a version current. The client's request becomes the PUT of the link, with the
// client's metadata and permissions.
func (o *eventualRequest) link(ctx context.Context, t target) *web.Response {
	at, errResp := o.ensureTimestamp()
	if errResp != nil {
		return errResp
	}
	req, h := *o.req, o.req.Header
	for _, name := range nonLinkHeaders {
		h.Del(name)
	}
	o.setLinkHeaders(h, t, at.Link())
	if h.Del(tentativeHeader); h.Get(swift.BackendVersionID) != "" {
		h.Set(tentativeHeader, "true")
	}
	h.Del("Transfer-Encoding")
	h.Del("Expect")
	req.Method, req.Body, req.ContentLength, req.Phases, req.Source = http.MethodPut, http.NoBody, 0, nil, Source
	req.Footers = nil // they describe the version's body

	static := archive.IsStaticSymlink(h) // the symlink filter verifies it again, through the version
	if static && req.Authorize != nil {
		version := o.versionPath(t.id)
		req.Authorize = o.req.Except(func(r *web.Request) bool {
			_, path, _ := r.Swift()
			return r.Method == http.MethodHead && path == version
		})
	}
	// The version is kept even if the link is rejected, unless this request wrote it under a condition or
	// as a static symlink, or the bucket has been deleted. Its row would then resurrect the versions container.
	resp := o.next.Serve(ctx, &req)
	bucketDeleted := resp.Status == http.StatusNotFound && o.req.Meta.StrictContainers
	if (o.conditional() || bucketDeleted || static && !t.repeatable && resp.Status/100 == 4) && !t.existed {
		resp = o.rollBackVersion(ctx, t.id, resp)
	}
	return t.addHeaders(resp)
}

// setLinkHeaders sets the headers for the PUT of a link in h.
func (o *eventualRequest) setLinkHeaders(h http.Header, t target, at swift.Timestamp) {
	to := o.versionPath(t.id)
	h.Set("X-Timestamp", at.Internal())
	h.Set("Content-Type", t.contentType)
	h.Set(linkmeta.TargetHeader, swift.QuotePath(to.Container+"/"+to.Object))
	h.Set(linkmeta.StoredEtag, t.etag)
	h.Set(linkmeta.StoredBytes, t.bytes)
	for _, mark := range linkFlags {
		h.Set(mark, "true")
	}
}

// addHeaders sets the version's ETag and id on resp.
func (t *target) addHeaders(resp *web.Response) *web.Response {
	resp.Header.Set("Etag", t.etag)
	resp.Header.Set(versioned.IDHeader, t.id.Internal())
	return resp
}

// delete serves a DELETE without a version-id: it writes a delete marker, and then deletes the link or plain object.
// null is set if versioning is suspended. The marker then has the ID "null" and replaces the null version.
func (o *eventualRequest) delete(ctx context.Context, null bool) *web.Response {
	hasTimestamp := o.req.Header.Get("X-Timestamp") != ""
	cur, errResp := o.prepareMarker(ctx, null)
	if errResp != nil {
		return errResp
	}
	id, errResp := o.putMarker(ctx, cur, null, hasTimestamp)
	if errResp != nil {
		return errResp
	}
	ctx = context.WithoutCancel(ctx) // otherwise the marker could be the newest version of an object that still exists
	if null {
		if errResp := o.confirmNullRow(ctx, id); errResp != nil && o.ownsMarker(hasTimestamp) {
			return o.removeUnlinked(ctx, id, errResp)
		} else if errResp != nil {
			return errResp
		}
	}
	resp := o.next.Serve(ctx, o.req)
	// A 409 means that this DELETE has lost to another write of the key.
	lost := resp.Status == http.StatusConflict
	switch {
	case o.conditional() && !resp.OK(), lost && o.s3() && hasTimestamp:
		return o.rollBackVersion(ctx, id, resp)
	case resp.Status == http.StatusNotFound && o.BucketDeleted(ctx, o.req, o.path): // the marker would outlive it
		return o.rollBackVersion(ctx, id, resp)
	case lost && o.s3() && !hasTimestamp:
		resp.Discard()
		resp = web.NewResponse(http.StatusNoContent)
	case !resp.OK() && resp.Status != http.StatusNotFound:
		return resp
	}
	if errResp := o.checkLink(ctx, id, lost); errResp != nil {
		resp.Discard()
		return errResp
	}
	resp.Header.Set(versioned.IDHeader, id.Internal())
	resp.Header.Set(swift.BackendContentType, archive.DeleteMarker)
	if !null {
		return resp
	}
	resp.Header.Set(versioned.IDHeader, versioned.NullID)
	return o.dropNullsBefore(ctx, id, cur, resp)
}

// prepareMarker returns the state of the key before a delete marker is written. It first archives a plain object,
// unless the marker is a null marker, which replaces that object.
func (o *eventualRequest) prepareMarker(ctx context.Context, null bool) (versioned.Current, *web.Response) {
	if !null {
		return o.archiveCurrent(ctx)
	}
	return o.loadCurrent(ctx)
}

// putMarker writes the delete marker and returns its ID. cur is the state of the key, null asks for a null marker, and
// hasTimestamp tells whether the caller has sent an X-Timestamp. If it has not, putMarker sets that header in the
// request, so that the DELETE of the link has the marker's timestamp.
func (o *eventualRequest) putMarker(
	ctx context.Context, cur versioned.Current, null, hasTimestamp bool,
) (id swift.Timestamp, errResp *web.Response) {
	if o.conditional() && !hasTimestamp {
		o.orderAfter(ctx, cur)
	} else if o.s3() && !hasTimestamp && cur.Modified.Ticks()+1 >= swift.TimestampOf(o.mover.Clock.Now()).Ticks() {
		// The clock of the proxy that wrote the object is ahead. The offset beats a concurrent rewrite.
		o.req.Header.Set("X-Timestamp", swift.NewTimestamp(max(cur.Modified.Ticks(), o.mover.Now().Ticks()-1), 0).MovedLink(0).Internal())
	}
	at, errResp := o.ensureTimestamp()
	if errResp != nil {
		return id, errResp
	}
	// A lifecycle rule backdates its DELETE, but a version is noncurrent only from now on. The ID of the marker
	// stays older than those of the uploads in progress, unless they would replace it anyway.
	backdated := o.s3() && hasTimestamp
	id = at.VersionID()
	if backdated {
		at = o.mover.Now()
	}
	if null {
		id = at.VersionID()
	}
	h := o.markerHeader(id, null)
	if backdated && !null {
		h.Set("If-None-Match", "*") // its timestamp would beat a version with that ID
	}
	marker := o.mover.PutMarker(context.WithoutCancel(ctx), o.req, o.version, o.versionPath(id), at, h)
	// A 202 means that another write has the same ID. The request fails unless it can use that write as its marker.
	if marker.Status == http.StatusAccepted && (o.ownsMarker(hasTimestamp) || !hasTimestamp && !o.canShareMarker(ctx, id)) {
		marker.Discard()
		return id, web.NewResponse(http.StatusServiceUnavailable)
	}
	if o.req.Meta.StrictContainers { // S3 clients would take a 412 for a failed condition
		return id, o.checkVersionWrite(marker)
	}
	if errResp := translateError(marker); errResp != nil {
		return id, errResp
	}
	marker.Discard()
	return id, nil
}

// ownsMarker reports whether this DELETE removes its delete marker again if the deletion of the link is rejected. Such
// a DELETE must not use a marker that another request has stored under the same ID. All other DELETEs leave their
// marker in place, so two of them with the same timestamp can share one.
func (o *eventualRequest) ownsMarker(hasTimestamp bool) bool {
	return o.conditional() || o.s3() && hasTimestamp
}

// canShareMarker reports whether the version that another request has stored under id can serve as
// this request's delete marker. The other request must not be conditional, or it could remove the marker again.
func (o *eventualRequest) canShareMarker(ctx context.Context, id swift.Timestamp) bool {
	head := o.head(ctx, id)
	head.Discard()
	return head.OK() && isMarker(head.Header) && head.Header.Get(tentativeHeader) == ""
}

// post updates the metadata of the link and, if the link targets a version, of that version.
func (o *eventualRequest) post(ctx context.Context) *web.Response {
	versionPost := o.mover.Request(o.req, http.MethodPost, o.version, o.path)
	versionPost.Header = withoutExpiry(o.req.Header) // as the client sent them
	versionPost.Header.Set(swift.BackendAllowReservedNames, "true")
	resp := o.next.Serve(ctx, o.req)
	if resp.Status != http.StatusTemporaryRedirect || !config.Truth(resp.Header.Get(versionsSymlinkHeader)) {
		return resp
	}
	versionPost.Path = swift.Unquote(resp.Header.Get("Location"))
	if _, to, ok := versionPost.Swift(); !ok || to.Account != o.path.Account || to.Container != o.hidden {
		return resp
	}
	resp.Discard()
	return o.next.Serve(ctx, versionPost)
}
