package apicheck

import (
	"context"
	"net/http"
	"slices"
	"strings"

	"apus/impl/client/info"
	"apus/impl/swift"
	"apus/impl/swift/effect"
	"apus/impl/web"
)

// The sysmeta with the ETag that clients see of a static large object, and of a static symlink or a version's link.
const (
	largeObjectETag = "X-Object-Sysmeta-Slo-Etag"
	linkETag        = "X-Object-Sysmeta-Symlink-Target-Etag"
)

// checkConditions returns the refusal of a write with a precondition that nothing would evaluate, or nil.
func checkConditions(req *web.Request, path swift.Path) *web.Response {
	if !effect.Writes(req.Method) {
		return nil
	}
	for _, name := range web.ConditionHeaders {
		if req.Header[name] != nil && !slices.Contains(supportedConditions(req, path), name) {
			return web.Plain(http.StatusBadRequest, "This request cannot have the condition %s. An object's PUT takes If-Match and "+
				"If-None-Match: *, and its DELETE takes If-Match, unless they name a version-id.", name)
		}
	}
	return nil
}

// supportedConditions returns the preconditions that are evaluated for a write.
func supportedConditions(req *web.Request, path swift.Path) []string {
	switch {
	case !path.IsObject():
		return nil
	case isCopy(req): // they apply to the source
		return web.ConditionHeaders[:]
	case req.Method == http.MethodDelete && req.Query().Get("multipart-manifest") == "delete": // slo reads the manifest with them
		return web.ConditionHeaders[:]
	case hasVersionID(req):
		return nil
	case req.Method == http.MethodPut:
		return []string{"If-Match", "If-None-Match"}
	case req.Method == http.MethodDelete:
		return []string{"If-Match"}
	}
	return nil
}

func isCopy(req *web.Request) bool {
	return req.Method == "COPY" || req.Method == http.MethodPut && req.Header.Get("X-Copy-From") != ""
}

func hasVersionID(req *web.Request) bool { return req.Query().Get("version-id") != "" }

// comparesAndSwaps reports whether a request is a write with an If-Match that refers to the object that it replaces.
func comparesAndSwaps(req *web.Request, path swift.Path) bool {
	if req.Header["If-Match"] == nil || !path.IsObject() {
		return false
	}
	replaces := req.Method == http.MethodPut || req.Method == http.MethodDelete
	return replaces && !isCopy(req) && !hasVersionID(req)
}

// writeIfMatch passes a write on as a conditional write, which the object's nodes decide together.
func (f *filter) writeIfMatch(ctx context.Context, client *web.Request) *web.Response {
	etags := strings.Join(client.Header["If-Match"], ",")
	if strings.Trim(etags, ", ") == "" {
		return web.Plain(http.StatusBadRequest, "If-Match is empty. It must be a list of ETags, or *.")
	}
	if etags != "*" {
		if denial := f.authorizeComparison(ctx, client); denial != nil {
			return denial
		}
	}
	req := *client
	req.Header = client.Header.Clone()
	req.Header.Del("If-Match")
	req.Header.Set(swift.BackendIfMatch, etags)
	if req.Method == http.MethodPut && web.MatchesAny(req.Header.Get("If-None-Match"), []string{"*"}) { // one vote decides both
		req.Header.Del("If-None-Match")
		req.Header.Set(swift.BackendIfNoneMatch, "*")
	}
	web.AddEtagIsAt(&req, linkETag)
	web.AddEtagIsAt(&req, largeObjectETag)
	return f.next.Serve(ctx, &req)
}

// authorizeComparison denies a client to whom a policy denies reading the object. The outcome of the condition would confirm a guess of its content.
func (f *filter) authorizeComparison(ctx context.Context, client *web.Request) *web.Response {
	req := *client
	req.Declared = append(client.Effects(), effect.ForAction("GetObject", client.Target(), effect.Implied))
	return info.AuthorizeWrite(ctx, f.next, &req)
}
