package versioning

import (
	"context"
	"net/http"
	"strings"

	"apus/impl/client/info"
	"apus/impl/swift"
	"apus/impl/swift/linkmeta"
	"apus/impl/swift/versioned"
	"apus/impl/web"
)

// serveUnversioned passes on a request for a container whose settings show no versioning. Those settings may come from
// a stale replica. So if the response turns out to come from a version or from its link, it still gets the version ID.
func (f *Filter) serveUnversioned(
	ctx context.Context, req *web.Request, version string, path swift.Path, bucket *info.ContainerInfo,
) *web.Response {
	resp := f.next.Serve(ctx, req)
	location, target := resp.Header.Get("Content-Location"), resp.Header.Get(linkmeta.TargetHeader)
	if location == "" && target == "" {
		return resp
	}
	hidden, _ := versioned.Container(path.Container) // whatever the settings say
	o := &objectRequest{Filter: f, req: req, version: version, path: path, hidden: hidden}
	_, isVersion := o.versionAt(location)
	_, isLink := versionOfTarget(o.hidden, target)
	if !isVersion && !isLink {
		return resp
	}
	// An older version may take the place of a missing one; see readCurrent. A deleted bucket has none.
	if resp.Status == http.StatusNotFound && o.s3() && bucket.Status != http.StatusNotFound {
		resp.Discard()
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	return o.addVersionHeaders(resp)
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
	if id, ok := versionOfTarget(o.hidden, h.Get(linkmeta.TargetHeader)); ok {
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
	return versionOfTarget(o.hidden, target)
}

// versionOfTarget returns the version ID in a symlink's target, which is a percent-encoded "container/object". It
// returns false unless the target is a version in hidden, the versions container.
func versionOfTarget(hidden, target string) (string, bool) {
	container, name, _ := strings.Cut(swift.Unquote(target), "/")
	if container == "" || container != hidden {
		return "", false
	}
	_, id, ok := versioned.ParseName(name)
	if !ok {
		return "", false
	}
	return id.Internal(), true
}

// maxRepairs limits the attempts of the loops that read a key and then repair or copy it. Such a loop needs another
// attempt only if a concurrent request has made progress.
const maxRepairs = 16

// readCurrent serves a GET or HEAD of the current object. A link can lead to a missing version, because the version was
// deleted after the link was read, or because a replica of either is stale. The key may still have a current version
// then. So instead of returning that 404, readCurrent calls repair and reads again, from a majority.
func (o *objectRequest) readCurrent(ctx context.Context, repair func(context.Context) *web.Response) *web.Response {
	for range maxRepairs {
		req := *o.req
		resp := o.next.Serve(ctx, &req)
		if _, followed := o.versionAt(resp.Header.Get("Content-Location")); !followed || resp.Status != http.StatusNotFound {
			return resp
		}
		resp.Discard()
		if errResp := repair(ctx); errResp != nil {
			return errResp
		}
		info.RequireMajority(o.req)
	}
	return web.NewResponse(http.StatusServiceUnavailable)
}
