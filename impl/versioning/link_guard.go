package versioning

import (
	"context"
	"net/http"

	"apus/impl/swift"
	"apus/impl/swift/effect"
	"apus/impl/swift/linkmeta"
	"apus/impl/swift/versioned"
	"apus/impl/versioning/archive"
	"apus/impl/web"
)

// linkGuard hides the link to a version from a client who may not read that version. A read with symlink=get returns
// the link itself, which has a copy of the version's metadata. The link's copy of the ACL may be outdated, so the guard
// checks the ACL of the version.
//
// All requests of the filter pass through the guard. It does not use the container's settings, which may be from before
// versioning was enabled.
type linkGuard struct {
	next  web.Handler
	mover *archive.Mover
}

// Serve passes a request on. It replaces the response with an error if that is the link to a version which the client
// may not read.
func (g linkGuard) Serve(ctx context.Context, req *web.Request) *web.Response {
	if effect.Writes(req.Method) || !req.NeedsPermit() {
		return g.next.Serve(ctx, req)
	}
	client := *req // the next filter may change req
	resp := g.next.Serve(ctx, req)
	if resp.Header.Get(linkmeta.TargetHeader) == "" {
		return resp
	}
	if denial := g.check(ctx, client, resp.Header); denial != nil {
		resp.Abandon()
		return denial
	}
	return resp
}

// check returns an error response if a symlink is the link to a version that the client may not see.
func (g linkGuard) check(ctx context.Context, client web.Request, symlink http.Header) *web.Response {
	apiVersion, path, _ := client.Swift()
	key, permit := effect.TargetOf(path), &client.Meta.Permit
	if !permit.Guards(key) {
		return nil
	}
	hidden, _ := versioned.Container(path.Container)
	id, isLink := versionOfTarget(hidden, symlink.Get(linkmeta.TargetHeader))
	if !isLink {
		return nil
	}
	at, _ := swift.ParseTimestamp(id) // versionOfTarget has checked it
	head := g.mover.Request(&client, http.MethodHead, apiVersion, versioned.Path(path, hidden, at))
	version, ok := headerOfVersion(headMajority(ctx, g.next, head), symlink)
	switch {
	case !ok:
		return web.NewResponse(http.StatusServiceUnavailable)
	case !permit.Opens(key, version):
		return web.NewResponse(http.StatusForbidden)
	}
	return nil
}

// headerOfVersion consumes the response to the HEAD of a link's version, and returns the header of that version,
// or false if it could not be read. If the version is gone, the link's copy of its metadata stands in.
func headerOfVersion(head *web.Response, link http.Header) (http.Header, bool) {
	head.Discard()
	if head.Status == http.StatusNotFound {
		version := link.Clone()
		version.Del(versionsSymlinkHeader)
		return version, true
	}
	return head.Header, head.OK()
}
