package versioning

import (
	"context"
	"math/rand/v2"
	"net/http"
	"strings"
	"time"

	"apus/impl/client/info"
	"apus/impl/client/metaupdate"
	"apus/impl/middleware/versionedwrites/archive"
	"apus/impl/swift"
	"apus/impl/web"
)

// Sysmeta, such as an S3 ACL, changes only when an object is written. A rewrite stores a version again,
// with other sysmeta but the same id, data and ETag. The s3api filter asks for it with web.MethodRewrite. The
// request's X-Object-Sysmeta headers are the change, and its version-id is a StoredHeader, or absent for a plain object.

const (
	// RewriteHeader is the data timestamp that the version must still have.
	RewriteHeader = "X-Backend-Rewrite-Of"

	// rewriteTag is the first byte of a rewrite's timestamp offset. The time in ticks and a random byte follow.
	rewriteTag = 0x0a
)

// RewriteTimestamp returns the timestamp for a rewrite of data. It is one tick newer than the upload, so that
// a concurrent write, deletion or metadata update wins. All rewrites of an upload have that tick. The offset
// lets the latest one win, even over one that has failed and is only on a replica that was not read.
func RewriteTimestamp(data swift.Timestamp, now time.Time) swift.Timestamp {
	ticks, order := data.Ticks()+1, rewriteOrder(swift.TimestampOf(now))
	if isRewrite(data) {
		ticks, order = data.Ticks(), max(order, data.Offset()>>8+1)
	}
	offset := order<<8 | (offsetStep + rand.Uint64N(1<<8-offsetStep))
	return swift.NewTimestamp(ticks, offset-offset%offsetStep)
}

// rewriteOrder returns the offset of a rewrite at a time, without its last byte.
func rewriteOrder(now swift.Timestamp) uint64 { return rewriteTag<<48 | uint64(now.Ticks()) }

func isRewrite(t swift.Timestamp) bool { return t.Offset()>>56 == rewriteTag }

// rewrites reports whether a request asks for a rewrite. A client of the Swift API cannot.
func rewrites(req *web.Request) bool { return req.Method == web.MethodRewrite && req.Meta.S3Versioning }

// rewrite serves web.MethodRewrite. It returns 503 if the version is no longer the one that the caller has read.
func (o *objectRequest) rewrite(ctx context.Context, versionID string) *web.Response {
	expected, err := swift.ParseTimestamp(o.req.Header.Get(RewriteHeader))
	id, noID := swift.ParseTimestamp(versionID)
	if err != nil || noID == nil && o.hidden == "" {
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	ctx = context.WithoutCancel(ctx)
	if noID == nil {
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
	resp = o.storeAgain(ctx, o.versionPath(versionOf(expected)), func(found *web.Response) bool { return found.Header.Get("Etag") == etag })
	if resp.Status == http.StatusNotFound {
		resp.Discard()
		return web.NewResponse(http.StatusCreated)
	}
	return resp
}

// storeAgain rewrites what is stored at a path, if it is the expected object.
func (o *objectRequest) storeAgain(ctx context.Context, path swift.Path, expected func(*web.Response) bool) *web.Response {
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
	for name, values := range o.req.Header {
		if strings.HasPrefix(name, "X-Object-Sysmeta-") {
			found.Header[name] = values
		}
	}
	return o.storeCopy(ctx, path, found, RewriteTimestamp(metaupdate.DataTimestamp(found.Header), o.mover.Clock.Now()))
}

// storeCopy writes a stored object to a path. The target of a static symlink is not verified again, or a
// link whose target has changed could be neither overwritten nor deleted.
func (o *objectRequest) storeCopy(ctx context.Context, to swift.Path, from *web.Response, stamp swift.Timestamp) *web.Response {
	req := *o.req
	req.Verbatim = req.Verbatim || archive.IsStaticSymlink(from.Header)
	return o.mover.Store(ctx, &req, o.version, to, from, stamp)
}
