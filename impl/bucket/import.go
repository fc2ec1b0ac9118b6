package bucket

import (
	"context"
	"net/http"
	"strings"

	"apus/impl/client/info"
	"apus/impl/swift"
	"apus/impl/swift/objectlock"
	"apus/impl/versioning"
	"apus/impl/web"
)

// This file keeps the bucket of an import closed; see package imports. It is closed from its creation, so no write can have begun before.

// isFromDaemon reports whether a request comes from a daemon's internal client, whose requests have no remote address.
func isFromDaemon(req *web.Request) bool { return req.RemoteAddr == "" }

// isInternal reports whether a path is in one of the cluster's own accounts, whose names begin with a dot.
func isInternal(p swift.Path) bool { return strings.HasPrefix(p.Account, info.AutoCreatePrefix) }

// guardImport returns the response that refuses an object write because of an import, or nil. While "apus import" fills
// a bucket, the bucket is closed: only the import may write to it. Once the bucket is open, the import no longer may.
func (f fence) guardImport(ctx context.Context, req *web.Request, path swift.Path) *web.Response {
	writes := req.Method == http.MethodPut || req.Method == http.MethodPost || req.Method == http.MethodDelete || versioning.IsRewrite(req)
	switch _, role := objectlock.BucketOf(path.Container); {
	case !writes, req.Header[swift.BackendPrechecked] != nil, isInternal(path):
		return nil
	case role == objectlock.Parts && (isFromDaemon(req) || req.Meta.Import != ""): // the collector, or the abort of an upload
		return nil
	}
	refusal := info.RefuseForImport(ctx, f.next, req, path)
	if refusal == nil || refusal.Status != http.StatusConflict {
		return refusal
	}
	return deniedOr(f.mover.AuthorizeWrite(ctx, req), refusal)
}

// guardImportedSettings is guardImport for a container PUT or POST. Daemons are exempt, because they only finish
// changes that have already committed.
func guardImportedSettings(ctx context.Context, req *web.Request, path swift.Path, bucket *info.ContainerInfo) *web.Response {
	if _, role := objectlock.BucketOf(path.Container); role == objectlock.Parts || isInternal(path) || isFromDaemon(req) {
		return nil
	} else if refusal := info.ImportRefusal(req, bucket); refusal != nil {
		return deniedOr(authorizeContainerWrite(ctx, req), refusal)
	}
	return nil
}

// deniedOr returns denial, the result of authorization, or refusal if that is nil. Thus only a client that may write to
// the bucket learns that it is being imported.
func deniedOr(denial, refusal *web.Response) *web.Response {
	if denial == nil {
		return refusal
	}
	refusal.Discard()
	return denial
}
