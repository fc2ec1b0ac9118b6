package info

import (
	"context"
	"net/http"

	"apus/impl/lib/quorum"
	"apus/impl/s3/imports"
	"apus/impl/swift"
	"apus/impl/swift/objectlock"
	"apus/impl/web"
)

// RefuseForImport returns the refusal of a write to an object whose bucket an import has closed, or of an import's write to any
// other, and otherwise nil. Versions and parts belong to their bucket. A filter that schedules a write must ask before it does.
func RefuseForImport(ctx context.Context, next web.Handler, req *web.Request, object swift.Path) *web.Response {
	bucket := Container(ctx, next, req, object.Account, object.Container)
	if name, _ := objectlock.BucketOf(object.Container); name != object.Container && Strong(req, bucket) {
		bucket = Container(ctx, next, req, object.Account, name)
	}
	if bucket.Status >= http.StatusInternalServerError {
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	return ImportRefusal(req, bucket)
}

// ImportRefusal is like RefuseForImport for a write to a bucket with some settings.
func ImportRefusal(req *web.Request, bucket *ContainerInfo) *web.Response {
	closed := bucket.Sysmeta[imports.ClosedKey]
	if !bucket.OK() || closed == req.Meta.Import {
		return nil
	}
	resp := web.Plain(http.StatusConflict, "%s", imports.Refusal(closed, req.Meta.Import))
	resp.Header.Set(quorum.RefusedHeader, "true")
	return resp
}
