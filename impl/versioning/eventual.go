package versioning

import (
	"context"
	"net/http"

	"apus/impl/client/info"
	"apus/impl/web"
)

// serveCurrent serves a request without a version-id in an eventually consistent policy.
func (o *objectRequest) serveCurrent(ctx context.Context, client *web.Request, bucket *info.ContainerInfo) *web.Response {
	req, enabled := o.req, enabled(bucket)
	switch {
	case req.Method == http.MethodPut && enabled:
		return o.put(ctx)
	case req.Method == http.MethodPut && o.s3() && bucket.Unconfirmed: // it would replace an archived null version
		return web.NewResponse(http.StatusServiceUnavailable)
	case req.Method == http.MethodPut && o.s3():
		return o.putSuspended(ctx)
	case req.Method == http.MethodDelete && (enabled || o.s3()):
		return o.delete(ctx, !enabled)
	case req.Method == http.MethodPut, req.Method == http.MethodDelete:
		return o.next.Serve(ctx, client)
	case req.Method == http.MethodPost:
		return o.post(ctx)
	case o.s3():
		return o.addVersionHeaders(o.readCurrent(ctx, func(ctx context.Context) *web.Response { return o.forRepair().repairLink(ctx) }))
	}
	return o.addVersionHeaders(o.next.Serve(ctx, req))
}
