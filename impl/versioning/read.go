package versioning

import (
	"context"
	"net/http"
	"strings"

	"apus/impl/swift"
	"apus/impl/swift/linkmeta"
	"apus/impl/swift/versioned"
	"apus/impl/web"
)

// serveUnversioned passes on a request for a container that is not known to be versioned. The container's
// replica may be stale, so a response that comes from a version or from its link still gets its id.
func (f *Filter) serveUnversioned(ctx context.Context, req *web.Request, version string, path swift.Path) *web.Response {
	resp := f.next.Serve(ctx, req)
	location, target := resp.Header.Get("Content-Location"), resp.Header.Get(linkmeta.TargetHeader)
	if location == "" && target == "" {
		return resp
	}
	o := f.assumeVersioned(req, version, path)
	_, isVersion := o.versionAt(location)
	_, isLink := o.versionOfTarget(target)
	if !isVersion && !isLink {
		return resp
	}
	if resp.Status == http.StatusNotFound && o.s3() { // an older version may take its place; see readCurrent
		resp.Discard()
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	return o.addVersionHeaders(resp)
}

// assumeVersioned returns a request for which the container counts as versioned, whatever its settings say.
func (f *Filter) assumeVersioned(req *web.Request, version string, path swift.Path) *objectRequest {
	hidden, _ := versioned.Container(path.Container)
	return &objectRequest{Filter: f, req: req, version: version, path: path, hidden: hidden}
}

// addVersionHeaders sets the version id on a response and replaces reserved names in its
// headers with public ones.
func (o *objectRequest) addVersionHeaders(resp *web.Response) *web.Response {
	h := resp.Header
	h.Set(versioned.IDHeader, versioned.NullID)
	if id, ok := o.versionAt(h.Get("Content-Location")); ok {
		o.setVersionIDs(h, id)
		p := swift.Path{Account: o.path.Account, Container: o.path.Container, Object: o.path.Object}
		if o.s3() { // a symlink may have led to a version of another key
			_, name, _ := strings.Cut(swift.Unquote(h.Get("Content-Location")), o.hidden+"/")
			p.Object, _, _ = versioned.ParseName(name)
		}
		h.Set("Content-Location", swift.QuotePath("/"+o.version+p.String())+"?version-id="+id)
	}
	if id, ok := o.versionOfTarget(h.Get(linkmeta.TargetHeader)); ok {
		o.setVersionIDs(h, id)
		h.Set(linkmeta.TargetHeader, swift.QuotePath(o.path.Container+"/"+o.path.Object)+"?version-id="+id)
	}
	return resp
}

// versionAt returns the id of the version at an encoded API path, or false if it is not a
// version of this container.
func (o *objectRequest) versionAt(path string) (string, bool) {
	_, rest, _ := strings.Cut(strings.TrimPrefix(path, "/"), "/")
	account, target, _ := strings.Cut(rest, "/")
	if swift.Unquote(account) != o.path.Account {
		return "", false
	}
	return o.versionOfTarget(target)
}

// versionOfTarget returns the id of the version that an encoded "container/object" names.
func (o *objectRequest) versionOfTarget(target string) (string, bool) {
	container, name, _ := strings.Cut(swift.Unquote(target), "/")
	if container == "" || container != o.hidden {
		return "", false
	}
	_, id, ok := versioned.ParseName(name)
	if !ok {
		return "", false
	}
	return id.Internal(), true
}
