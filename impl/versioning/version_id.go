package versioning

import (
	"context"
	"io"
	"net/http"

	"apus/impl/client/info"
	"apus/impl/s3/replication"
	"apus/impl/swift"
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
