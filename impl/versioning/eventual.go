package versioning

import (
	"context"
	"net/http"

	"apus/impl/client/info"
	"apus/impl/swift"
	"apus/impl/swift/objectlock"
	"apus/impl/web"
)

// The files eventual*.go serve versioned keys that have no record. A write changes the version and the link one after
// the other, and then reads both again to repair what a concurrent write has disturbed.

// eventualRequest is a request for a key that has no record.
type eventualRequest struct {
	*objectRequest
	// bucket has the settings with which the request has begun.
	bucket *info.ContainerInfo
	// mayBeSuspended reports that a concurrent PUT may store a plain object.
	mayBeSuspended bool
	// coded and lockedBucket report that the container is erasure-coded, and that it has Object Lock.
	coded, lockedBucket bool
}

// eventual returns the request as an eventualRequest.
func (o *objectRequest) eventual(bucket *info.ContainerInfo) *eventualRequest {
	p := o.policies.ByIndex(bucket.PolicyIndex)
	return &eventualRequest{
		objectRequest:  o,
		bucket:         bucket,
		mayBeSuspended: !enabled(bucket) || bucket.Unconfirmed,
		coded:          p != nil && p.EC != nil,
		lockedBucket:   bucket.Sysmeta[objectlock.BucketKey] != "",
	}
}

// serve dispatches the request. client is the unchanged request, id is its version-id, and at is that ID as a
// timestamp.
func (o *eventualRequest) serve(ctx context.Context, client *web.Request, id string, at swift.Timestamp) *web.Response {
	switch {
	case IsRewrite(client):
		return o.rewrite(ctx, at)
	case id != "":
		return o.serveVersionID(ctx, id, at, enabled(o.bucket))
	}
	return o.serveCurrent(ctx, client)
}

// serveCurrent serves a request without a version-id in an eventually consistent policy.
func (o *eventualRequest) serveCurrent(ctx context.Context, client *web.Request) *web.Response {
	req, enabled := o.req, enabled(o.bucket)
	switch {
	case req.Method == http.MethodPut && enabled:
		return o.put(ctx)
	case req.Method == http.MethodPut && o.s3() && o.bucket.Unconfirmed: // it would replace an archived null version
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
