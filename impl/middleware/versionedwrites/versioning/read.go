package versioning

import (
	"context"
	"net/http"
	"strings"

	"apus/impl/swift"
	"apus/impl/swift/effect"
	"apus/impl/web"
)

// serveUnversioned passes on a request for a container that is not known to be versioned. The container's
// replica may be stale, so a response that comes from a version or from its link still gets its id.
func (f *filter) serveUnversioned(ctx context.Context, req *web.Request, version string, path swift.Path) *web.Response {
	resp := f.next.Serve(ctx, req)
	location, target := resp.Header.Get("Content-Location"), resp.Header.Get(targetHeader)
	if location == "" && target == "" {
		return resp
	}
	o := &objectRequest{filter: f, req: req, version: version, path: path}
	o.hidden, _ = hiddenContainer(path.Container)
	_, isVersion := o.versionAt(location)
	_, isLink := o.versionOfTarget(target)
	if !isVersion && !isLink {
		return resp
	}
	if resp.Status == http.StatusNotFound && o.s3() { // an older version may take its place; see readCurrent
		resp.Discard()
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	return o.finishRead(ctx, resp)
}

// finishRead turns what a read of the key has found into the response for the client.
func (o *objectRequest) finishRead(ctx context.Context, resp *web.Response) *web.Response {
	if denial := o.guardLink(ctx, resp.Header); denial != nil {
		resp.Abandon()
		return denial
	}
	return o.addVersionHeaders(resp)
}

// guardLink returns an error response if a read with symlink=get has found a link whose version the client may not see.
// The link has a copy of the version's metadata, but its ACL may be outdated.
func (o *objectRequest) guardLink(ctx context.Context, link http.Header) *web.Response {
	if o.hidden == "" { // the settings may be from before versioning was enabled
		versioned := *o
		versioned.hidden, _ = hiddenContainer(o.path.Container)
		o = &versioned
	}
	text, isLink := o.versionOfTarget(link.Get(targetHeader))
	key, permit := effect.TargetOf(o.path), &o.req.Meta.Permit
	if !isLink || !o.req.NeedsPermit() || !permit.Guards(key) {
		return nil
	}
	id, _ := swift.ParseTimestamp(text) // versionOfTarget has checked it
	head := o.head(ctx, id)
	head.Discard()
	version := head.Header
	switch {
	case head.Status == http.StatusNotFound: // only the link remembers it
		version = link.Clone()
		version.Del(versionsSymlinkHeader)
	case !head.OK():
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	if !permit.Opens(key, version) {
		return web.NewResponse(http.StatusForbidden)
	}
	return nil
}

// addVersionHeaders sets the version id on a response and replaces reserved names in its
// headers with public ones.
func (o *objectRequest) addVersionHeaders(resp *web.Response) *web.Response {
	h := resp.Header
	h.Set(versionHeader, nullVersion)
	if id, ok := o.versionAt(h.Get("Content-Location")); ok {
		o.setVersionIDs(h, id)
		p := swift.Path{Account: o.path.Account, Container: o.path.Container, Object: o.path.Object}
		if o.s3() { // a symlink may have led to a version of another key
			_, name, _ := strings.Cut(swift.Unquote(h.Get("Content-Location")), o.hidden+"/")
			p.Object, _, _ = splitVersionName(name)
		}
		h.Set("Content-Location", swift.QuotePath("/"+o.version+p.String())+"?version-id="+id)
	}
	if id, ok := o.versionOfTarget(h.Get(targetHeader)); ok {
		o.setVersionIDs(h, id)
		h.Set(targetHeader, swift.QuotePath(o.path.Container+"/"+o.path.Object)+"?version-id="+id)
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
	_, id, ok := parseVersionName(name)
	return id, ok
}
