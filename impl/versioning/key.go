package versioning

import (
	"cmp"
	"context"
	"net/http"
	"net/url"

	"apus/impl/client/info"
	"apus/impl/swift"
	"apus/impl/swift/linkmeta"
	"apus/impl/swift/versioned"
	"apus/impl/versioning/archive"
	"apus/impl/versioning/listing"
	"apus/impl/web"
)

// This file reads the state of a key, for both protocols.

// loadCurrent reads from a majority of the replicas what the bucket holds under the key: a link to a version, a plain
// object (one that was written while versioning was off), or neither.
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

// isTombstone reports whether a read has found that the object was deleted, as opposed to finding no trace of it.
func isTombstone(resp *web.Response) bool {
	return resp.Status == http.StatusNotFound && resp.Header.Get(swift.BackendTimestamp) != ""
}

func isMarker(h http.Header) bool { return h.Get("Content-Type") == archive.DeleteMarker }

// storedVersion is a version or delete marker that exists.
type storedVersion struct {
	id     swift.Timestamp
	header http.Header
	size   int64
}

// versionRows lists the object's versions from a majority, newest first.
func (o *objectRequest) versionRows(limit int) *listing.Rows {
	req := o.versionListing()
	info.RequireMajority(req)
	return o.lister.Rows(req, limit)
}

// versionListing returns the GET of the versions container that lists the versions of this key, newest first.
func (o *objectRequest) versionListing() *web.Request {
	req := o.mover.Request(o.req, http.MethodGet, "v1", swift.Path{Account: o.path.Account, Container: o.hidden})
	req.SetQuery(url.Values{"prefix": {versioned.Prefix(o.path.Object)}})
	return req
}

// newest returns the key's newest version or delete marker other than skip, or nil if there is none. It confirms each
// row of the listing with a HEAD. cur is the state of the key, which tells whether a conditional write is still
// undecided.
func (o *objectRequest) newest(ctx context.Context, cur versioned.Current, skip swift.Timestamp) (*storedVersion, *web.Response) {
	list := o.versionRows(listing.FirstPage)
	for ; list.Peek(ctx) != nil; list.Pop() {
		_, id, ok := versioned.ParseName(list.Peek(ctx).Key())
		if !ok || id == skip {
			continue
		}
		head := o.head(ctx, id)
		head.Discard()
		switch {
		case head.Status == http.StatusNotFound: // the listing lags behind
		case !head.OK():
			return nil, web.NewResponse(http.StatusServiceUnavailable)
		case head.Header.Get(tentativeHeader) != "" && id.After(cur.Modified) && id.After(skip) && !cur.Modified.IsZero():
			// A conditional write has stored this version, and its condition has not been evaluated yet. If the
			// condition holds, that write links the version itself.
		default:
			return &storedVersion{id, head.Header, head.ContentLength}, nil
		}
	}
	return nil, list.ErrResp
}
