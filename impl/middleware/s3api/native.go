package s3api

import (
	"context"
	"net/http"

	"apus/impl/client/info"
	"apus/impl/client/metaupdate"
	"apus/impl/queue/registry"
	"apus/impl/swift"
	"apus/impl/swift/acl"
	"apus/impl/web"
)

// mutableMetaSysmeta marks containers whose objects may have metadata that a Swift API POST
// must preserve. POSTs to other containers need not read the object first.
const (
	mutableMetaSysmeta = "X-Container-Sysmeta-S3api-Keeps"
	mutableMetaKey     = "s3api-keeps"
)

// writersKey is acl.HadWritersHeader in the container's sysmeta.
const writersKey = "s3api-swift-writers"

// serveNative passes on a Swift API request.
func (f *filter) serveNative(ctx context.Context, req *web.Request) *web.Response {
	f.guardPolicies(req)
	f.watchManifests(req)
	if req.Verbatim { // container sync has verified a signature, and no auth filter runs Bar
		if denial := f.protectLocked(ctx, req); denial != nil {
			return denial
		}
	}
	path, ok := req.API()
	if ok && path.IsContainer() && req.Method == http.MethodPost && req.AuthorizeOverride && req.Header.Get(registry.Header) != "" {
		return f.serveLifecyclePass(ctx, req, path)
	}
	if ok && path.IsContainer() && (req.Method == http.MethodPut || req.Method == http.MethodPost) {
		if denial := f.denyNativePublicACL(ctx, req, path); denial != nil {
			return denial
		}
		if req.Header["X-Container-Read"] != nil || req.Header["X-Remove-Container-Read"] != nil {
			req.Header.Set(ignoredSysmeta, "") // or removing the public access block would restore the replaced ACL
		}
		f.noteSwiftWriters(ctx, req, path)
	}
	if ok && path.IsObject() && req.Method == http.MethodPost {
		// After a failed lookup, that of the proxy app may succeed.
		if have := info.Container(ctx, f.next, req, path.Account, path.Container); have.Sysmeta[mutableMetaKey] != "" || have.Status >= http.StatusInternalServerError {
			metaupdate.Keep(req.Header, mutableMeta)
		}
	}
	return f.next.Serve(ctx, req)
}

// noteSwiftWriters adds acl.HadWritersHeader to a request that sets or replaces a setting that admits writers.
func (f *filter) noteSwiftWriters(ctx context.Context, req *web.Request, path swift.Path) {
	changes, admits := false, false
	for _, name := range [...]string{"Container-Write", "Container-Sync-Key", "Versions-Location", "History-Location"} {
		changes = changes || req.Header["X-"+name] != nil || req.Header["X-Remove-"+name] != nil
		admits = admits || grantsWrites(req.Header.Get("X-"+name))
	}
	if !f.s3ACL || !changes {
		return
	}
	if have := info.Container(ctx, f.next, req, path.Account, path.Container); admits || admitsWriters(have) || have.Status >= http.StatusInternalServerError {
		req.Header.Set(acl.HadWritersHeader, "true")
	}
}

// admitsWriters reports whether other users can store objects in a container: by its write ACL, or through
// another container from which container sync or legacy versioning copies them.
func admitsWriters(have *info.ContainerInfo) bool {
	return grantsWrites(have.WriteACL) || have.SyncKey != "" || hasArchive(have)
}

func grantsWrites(acl string) bool { return acl != "" && acl != privateACL }

// admitNative is the Bar hook of a Swift API request. It marks the bucket into which a copy brings tags: only
// the PUT that the copy filter sends shows them, and the hook runs when that PUT has been authorized.
func (f *filter) admitNative(ctx context.Context, req *web.Request) *web.Response {
	if denial := f.protectLocked(ctx, req); denial != nil {
		return denial
	}
	_, path, _ := req.Swift()
	if req.Method != http.MethodPut || !path.IsObject() || !hasMutableMeta(req.Header) {
		return nil
	}
	if have := info.Container(ctx, f.next, req, path.Account, path.Container); have.Status >= http.StatusInternalServerError {
		return web.NewResponse(http.StatusServiceUnavailable)
	} else if !have.OK() || have.Sysmeta[mutableMetaKey] != "" {
		return nil
	}
	resp := f.next.Serve(ctx, mutableMetaRequest(req, path.Parent()))
	if resp.Discard(); !resp.OK() {
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	return nil
}
