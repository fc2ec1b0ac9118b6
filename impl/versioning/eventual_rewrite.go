package versioning

import (
	"context"
	"net/http"

	"apus/impl/client/info"
	"apus/impl/client/metaupdate"
	"apus/impl/swift"
	"apus/impl/versioning/archive"
	"apus/impl/web"
)

// rewrite serves web.MethodRewrite, which stores a version again with other sysmeta (see rewrite.go). id is zero for a
// plain object, whose archived copy is then rewritten too if there is one. rewrite returns 503 if the version is no
// longer the one that the caller has read.
func (o *eventualRequest) rewrite(ctx context.Context, id swift.Timestamp) *web.Response {
	expected, err := swift.ParseTimestamp(o.req.Header.Get(RewriteHeader))
	if err != nil {
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	ctx = context.WithoutCancel(ctx)
	if !id.IsZero() {
		return o.storeAgain(ctx, o.versionPath(id), func(found *web.Response) bool { return metaupdate.DataTimestamp(found.Header) == expected })
	}
	var etag string
	resp := o.storeAgain(ctx, o.path, func(found *web.Response) bool {
		etag = found.Header.Get("Etag")
		return metaupdate.DataTimestamp(found.Header) == expected
	})
	if !resp.OK() || o.hidden == "" {
		return resp
	}
	resp.Discard()
	// A write that has failed or is in progress may have archived the object. If it does so only now, it
	// notices the rewrite; see archiveCurrent.
	resp = o.storeAgain(ctx, o.versionPath(expected.VersionID()), func(found *web.Response) bool { return found.Header.Get("Etag") == etag })
	if resp.Status == http.StatusNotFound {
		resp.Discard()
		return web.NewResponse(http.StatusCreated)
	}
	return resp
}

// storeAgain reads the object at path and writes it back with the request's sysmeta. It returns 503 instead if expected
// returns false for the response to that read.
func (o *eventualRequest) storeAgain(ctx context.Context, path swift.Path, expected func(*web.Response) bool) *web.Response {
	get := o.mover.Request(o.req, http.MethodGet, o.version, path)
	get.RawQuery = "symlink=get"
	if info.RequireMajority(get); path == o.path {
		get.Header.Del(swift.BackendAllowReservedNames) // the name comes from the client
	}
	found := o.next.Serve(ctx, get)
	if !found.OK() {
		return found
	} else if !expected(found) {
		found.Abandon()
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	copySysmeta(found.Header, o.req.Header)
	return o.storeCopy(ctx, path, found, RewriteTimestamp(metaupdate.DataTimestamp(found.Header), o.mover.Clock.Now()))
}

// storeCopy writes a stored object to a path. The target of a static symlink is not verified again, or a
// link whose target has changed could be neither overwritten nor deleted.
func (o *eventualRequest) storeCopy(ctx context.Context, to swift.Path, from *web.Response, stamp swift.Timestamp) *web.Response {
	req := *o.req
	req.Verbatim = req.Verbatim || archive.IsStaticSymlink(from.Header)
	return o.mover.Store(ctx, &req, o.version, to, from, stamp)
}
