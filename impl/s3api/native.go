package s3api

import (
	"context"
	"net/http"

	"apus/impl/access"
	"apus/impl/client/info"
	"apus/impl/client/metaupdate"
	"apus/impl/queue/registry"
	"apus/impl/swift"
	"apus/impl/web"
)

// mutableMetaSysmeta marks containers whose objects may have metadata that a Swift API POST
// must preserve. POSTs to other containers need not read the object first.
const (
	mutableMetaSysmeta = "X-Container-Sysmeta-S3api-Keeps"
	mutableMetaKey     = "s3api-keeps"
)

// serveNative passes on a Swift API request, and makes it respect what was set through the S3 API: bucket policies, the
// public access block, and the tags and locks of objects. The exception is an object-expirer's request to apply lifecycle
// rules, which this filter serves itself.
func (f *filter) serveNative(ctx context.Context, req *web.Request) *web.Response {
	req.Gate = f.gateNative
	if req.Authorize != nil { // set by tempurl, or by an auth filter that precedes s3api
		req.Decide(req.Authorize)
	}
	f.watchManifests(req)
	if req.Verbatim { // container_sync has verified a signature
		if denial := access.CheckSyncPeer(ctx, req); denial != nil {
			return denial
		}
	}
	path, ok := req.API()
	if ok && path.IsContainer() && req.Method == http.MethodPost && req.AuthorizeOverride && req.Header.Get(registry.Header) != "" {
		return f.serveLifecyclePass(ctx, req, path)
	}
	if ok && path.IsContainer() && (req.Method == http.MethodPut || req.Method == http.MethodPost) {
		return f.writeNativeSettings(ctx, req, path)
	}
	if ok && path.IsObject() && req.Method == http.MethodPost {
		// A Swift POST replaces all metadata, so it must be told to keep tags and locks if the bucket may have any. That
		// includes a bucket that cannot be looked up here, because the proxy app's own lookup may succeed.
		if have := info.Container(ctx, f.next, req, path.Account, path.Container); have.Sysmeta[mutableMetaKey] != "" || have.Status >= http.StatusInternalServerError {
			metaupdate.Keep(req.Header, mutableMeta)
		}
	}
	return f.next.Serve(ctx, req)
}

// gateNative is the web.Gate of a Swift API request. It combines the auth filter's decision with bucket policies and
// Object Lock, and calls prepareNativeWrite for a request that is allowed.
func (f *filter) gateNative(ctx context.Context, req *web.Request, sender any, authorize web.Authorizer) *web.Response {
	byEffectiveACL := func(ctx context.Context, req *web.Request) *web.Response {
		return f.reviewAccess(ctx, req, authorize, direct)
	}
	if denial := f.gate.Check(ctx, req, sender, byEffectiveACL); denial != nil {
		return denial
	}
	return f.prepareNativeWrite(ctx, req)
}

// prepareNativeWrite records two facts about a Swift API write of an object. With s3_acl, it notes whether another user
// than the account's owner stores a symlink or a manifest (see foreign_links.go). If a copy brings tags into a bucket, it
// sets mutableMetaSysmeta on that bucket, so that later POSTs keep them. It returns nil, or an error response.
//
// The gate calls it, because only the PUT that the copy filter sends shows the tags, and that PUT must have been
// authorized.
func (f *filter) prepareNativeWrite(ctx context.Context, req *web.Request) *web.Response {
	_, path, _ := req.Swift()
	if !path.IsObject() {
		return nil
	}
	if f.s3ACL {
		if errResp := f.noteAuthor(ctx, req); errResp != nil {
			return errResp
		}
	}
	if req.Method != http.MethodPut || !hasMutableMeta(req.Header) {
		return nil
	}
	return f.markBucket(ctx, req, path.Parent())
}

// markBucket sets mutableMetaSysmeta on an existing container that lacks it.
func (f *filter) markBucket(ctx context.Context, req *web.Request, bucket swift.Path) *web.Response {
	if have := info.Container(ctx, f.next, req, bucket.Account, bucket.Container); have.Status >= http.StatusInternalServerError {
		return web.NewResponse(http.StatusServiceUnavailable)
	} else if !have.OK() || have.Sysmeta[mutableMetaKey] != "" {
		return nil
	}
	resp := f.next.Serve(ctx, markRequest(req, bucket))
	if resp.Discard(); !resp.OK() {
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	return nil
}
