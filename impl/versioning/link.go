package versioning

import (
	"cmp"
	"context"
	"net/http"
	"time"

	"apus/impl/client/info"
	"apus/impl/swift"
	"apus/impl/swift/linkmeta"
	"apus/impl/swift/versioned"
	"apus/impl/web"
)

// loadCurrent reads the object's state from a majority of its replicas.
func (o *objectRequest) loadCurrent(ctx context.Context) (versioned.Current, *web.Response) {
	head := o.mover.Request(o.req, http.MethodHead, o.version, o.path)
	head.Header.Del(swift.BackendAllowReservedNames) // the name comes from the client
	resp := headMajority(ctx, o.next, head)
	if resp.Status != http.StatusNotFound {
		if errResp := translateError(resp); errResp != nil {
			return versioned.Current{}, errResp
		}
	}
	resp.Discard()
	return o.parseCurrent(resp), nil
}

// parseCurrent interprets a 2xx or 404 response to a read with symlink=get.
func (o *objectRequest) parseCurrent(resp *web.Response) (cur versioned.Current) {
	if at, ok := versioned.WriteTime(resp.Header, swift.BackendTimestamp, "X-Timestamp"); ok {
		cur.Modified = at
	}
	cur.Written = cur.Modified
	if at, err := swift.ParseTimestamp(resp.Header.Get(swift.BackendDataTimestamp)); err == nil && resp.OK() {
		cur.Written = at
	}
	cur.ID = cur.Written.VersionID()
	if !resp.OK() {
		return cur
	}
	// An internal client may lack the symlink filter.
	linksTo := cmp.Or(resp.Header.Get(linkmeta.TargetHeader), resp.Header.Get(linkmeta.StoredTarget))
	id, ok := versionOfTarget(o.hidden, linksTo)
	if cur.Linked = ok && resp.Header.Get(versionsSymlinkHeader) == "true"; cur.Linked {
		cur.ID, _ = swift.ParseTimestamp(id) // versionOfTarget has parsed it
		cur.Conditional = resp.Header.Get(tentativeHeader) != ""
	}
	cur.Plain = !cur.Linked
	return cur
}

// headMajority sends a HEAD that reads an object as it is stored, from a majority of its replicas.
func headMajority(ctx context.Context, next web.Handler, head *web.Request) *web.Response {
	head.RawQuery = "symlink=get"
	info.RequireMajority(head)
	return next.Serve(ctx, head)
}

// head reads a version as it is stored from a majority of its replicas.
func (o *objectRequest) head(ctx context.Context, id swift.Timestamp) *web.Response {
	return headMajority(ctx, o.next, o.mover.Request(o.req, http.MethodHead, o.version, o.versionPath(id)))
}

// deleted reports whether a version is known not to exist. It is false if that cannot be established.
func (o *objectRequest) deleted(ctx context.Context, id swift.Timestamp) bool {
	resp := o.head(ctx, id)
	resp.Discard()
	return resp.Status == http.StatusNotFound
}

// maxHandoffTime is how long a new version may be only on handoff nodes that reads do not reach.
const maxHandoffTime = 24 * time.Hour

// isGone reports whether the version or delete marker that cur names does not exist. A recent one with a link
// has existed, and so needs a tombstone.
func (o *objectRequest) isGone(ctx context.Context, cur versioned.Current) (bool, *web.Response) {
	resp := o.head(ctx, cur.ID)
	if resp.Discard(); !resp.OK() && resp.Status != http.StatusNotFound {
		return false, web.NewResponse(http.StatusServiceUnavailable)
	}
	recent := cur.Linked && o.mover.Now().Time().Sub(cur.ID.Time()) < maxHandoffTime
	return isTombstone(resp) || resp.Status == http.StatusNotFound && !recent, nil
}

// unlink removes a link with the client's permissions. If the client sent a condition or a
// timestamp, that determines what is deleted; otherwise only the link that was read is
// deleted.
func (o *objectRequest) unlink(ctx context.Context, link versioned.Current) *web.Response {
	req := *o.req
	req.Header = o.req.Header.Clone()
	req.SetQuery(nil)
	if !o.conditional() && req.Header.Get("X-Timestamp") == "" {
		return o.deleteObservedLink(ctx, &req, link)
	}
	resp := o.next.Serve(ctx, &req)
	if errResp := translateError(resp); errResp != nil {
		return errResp
	}
	resp.Discard()
	return nil
}

// unlinkPreAuthorized removes a link with a pre-authorized request.
func (o *objectRequest) unlinkPreAuthorized(ctx context.Context, link versioned.Current) *web.Response {
	req := o.mover.Request(o.req, http.MethodDelete, o.version, o.path)
	req.Header.Del(swift.BackendAllowReservedNames)
	return o.deleteObservedLink(ctx, req, link)
}

// deleteObservedLink deletes the link that was read. Any later write wins over its tombstone.
func (o *objectRequest) deleteObservedLink(ctx context.Context, req *web.Request, link versioned.Current) *web.Response {
	req.Header.Set("X-Timestamp", swift.TombstoneAfter(link.Modified, o.mover.Clock.Now()).Internal())
	resp := o.next.Serve(ctx, req)
	if resp.Status != http.StatusNotFound && resp.Status != http.StatusConflict {
		if errResp := translateError(resp); errResp != nil {
			return errResp
		}
	}
	resp.Discard()
	return nil
}
