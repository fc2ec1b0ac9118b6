package versioning

import (
	"context"
	"net/http"
	"slices"
	"strings"

	"apus/impl/client/info"
	"apus/impl/swift"
	"apus/impl/swift/linkmeta"
	"apus/impl/swift/objectlock"
	"apus/impl/swift/versioned"
	"apus/impl/web"
)

// In S3 an object keeps the id "null" when newer versions are written, and a DELETE with versioning
// suspended writes a delete marker with that id. Both are stored as ordinary versions, which Python
// Swift proxies show under their timestamps, with the parameter swift_null_version=<timestamp>
// in their row of the versions container. It is a parameter of the content type for an object and of
// the hash for a delete marker: the fields that S3 listings do not show. Because it names the
// version, it means nothing on a copy of the object.
//
// A key has one null version. If a failure leaves several, it is the plain object, else the one
// that the link leads to, else the newest that is not the marker of an unfinished DELETE. The others
// are hidden until the next write or deletion of the null version removes them, unless they have had a lock.

// listingType overrides an object's content type in container listings.
const listingType = "X-Object-Sysmeta-Container-Update-Override-Content-Type"

// markNull marks a version as the null version. h is the header of its PUT, and id the ID under which it is stored. The
// mark appears in the version's row, as in "text/plain;swift_null_version=1700000000.00000".
func markNull(h http.Header, id swift.Timestamp) {
	if isMarker(h) {
		h.Set(linkmeta.ListingEtag, swift.EmptyMD5+versioned.NullParameter+id.Internal())
		return
	}
	listed := swift.WithoutReservedParameters(h.Get("Content-Type")) + versioned.NullParameter + id.Internal()
	if size := h.Get(sloSize); size != "" {
		listed += ";swift_bytes=" + size
	}
	h.Set(listingType, listed)
}

// isNull reports whether the version that is stored under id with header h is a null version.
func isNull(h http.Header, id string) bool {
	_, nullObject := versioned.CutNull(h.Get(listingType), id)
	_, nullMarker := versioned.CutNull(h.Get(linkmeta.ListingEtag), id)
	return nullObject || nullMarker
}

// setVersionIDs changes the response header h of the version that is stored under id. It sets the version ID for the
// client, which in S3 is "null" for a null version, and the stored ID for other filters. It removes this filter's
// internal headers.
func (o *objectRequest) setVersionIDs(h http.Header, id string) {
	null := isNull(h, id)
	if strings.Contains(h.Get(listingType), versioned.NullParameter) {
		h.Del(listingType)
	}
	h.Del(tentativeHeader)
	h.Set(versioned.StoredIDHeader, id)
	if o.s3() && null {
		id = versioned.NullID
	}
	h.Set(versioned.IDHeader, id)
}

// listNulls returns the ids of the null versions in the versions container, newest first.
func (o *objectRequest) listNulls(ctx context.Context) (ids []swift.Timestamp, errResp *web.Response) {
	list := o.versionRows(o.limits.ContainerListingLimit)
	swift.ListingFilter{Parameter: versioned.NullParameter}.SetHeader(list.Request.Header)
	for ; list.Peek(ctx) != nil; list.Pop() {
		row := list.Peek(ctx)
		if _, id, ok := versioned.ParseName(row.Key()); ok && row.TakeNull(id.Internal()) {
			ids = append(ids, id)
		}
	}
	return ids, list.ErrResp
}

// chooseNull returns the ID of the null version that clients see, or zero if the key has none. stored are the IDs from
// listNulls, of which failed writes can leave several. The comment at the top of this file gives the order of
// preference.
func (o *objectRequest) chooseNull(
	ctx context.Context, cur versioned.Current, stored []swift.Timestamp,
) (swift.Timestamp, *web.Response) {
	switch {
	case cur.Plain, cur.Linked && slices.Contains(stored, cur.ID):
		return cur.ID, nil
	case len(stored) == 0:
		return swift.Timestamp{}, nil
	case len(stored) == 1:
		return stored[0], nil
	}
	chosen := stored[0]
	for _, id := range stored {
		head := o.head(ctx, id)
		if head.Discard(); isTombstone(head) { // such as a marker that was rolled back; the listing lags behind
			continue
		}
		if !head.OK() && head.Status != http.StatusNotFound {
			return id, web.NewResponse(http.StatusServiceUnavailable)
		}
		if chosen = id; !isMarker(head.Header) {
			break
		}
		if replaces, errResp := o.markerReplacesNull(ctx, id, head.Header); replaces || errResp != nil {
			return id, errResp
		}
	}
	return chosen, nil
}

// markerReplacesNull serves a key that has both a null delete marker and older null versions. A DELETE removes those
// before it succeeds, so the marker's DELETE has failed or is in progress. markerReplacesNull reports whether the
// marker, which is stored under id with header h, has taken effect all the same, and so hides the older null versions.
func (o *objectRequest) markerReplacesNull(ctx context.Context, id swift.Timestamp, h http.Header) (bool, *web.Response) {
	cur, errResp := o.loadCurrent(ctx) // the state that a listing has does not include the tombstone
	switch {
	case errResp != nil:
		return false, errResp
	case h.Get(tentativeHeader) == "":
		return !cur.Linked || cur.ID.After(id), nil
	case !cur.Absent() || cur.ID != id: // its condition is known to have held only if its own DELETE has removed the link
		return false, nil
	}
	current, errResp := o.newest(ctx, cur, swift.Timestamp{})
	return current != nil && current.id == id, errResp
}

// readArchivedNull serves GET and HEAD of the null version for S3, whether that is a plain object in the bucket or has
// been archived in the versions container. A concurrent write can move it, so that a search misses it in both places.
// After a 404, the search is therefore repeated unless the key is still in the state that the search saw.
func (o *objectRequest) readArchivedNull(ctx context.Context) *web.Response {
	for range maxRepairs {
		resp, seen := o.searchNull(ctx)
		if resp.Status != http.StatusNotFound || isMarker(resp.Header) {
			return resp
		}
		cur, errResp := o.loadCurrent(ctx)
		if errResp == nil && cur.Written == seen {
			return resp
		}
		if resp.Discard(); errResp != nil {
			return errResp
		}
		info.RequireMajority(o.req)
	}
	return web.NewResponse(http.StatusServiceUnavailable)
}

// searchNull looks for the null version once, first in the bucket and then in the versions container, and returns the
// response for the client. It also returns the write time of the key's link, plain object or tombstone, by which the
// caller detects a concurrent write.
func (o *objectRequest) searchNull(ctx context.Context) (*web.Response, swift.Timestamp) {
	probe := o.req.Sub(http.MethodHead, o.req.Path, Source) // with the client's permissions, but without its conditions
	probe.RawQuery = "symlink=get"
	info.InheritMajority(probe, o.req)
	resp := o.next.Serve(ctx, probe)
	if !resp.OK() && resp.Status != http.StatusNotFound {
		return resp, swift.Timestamp{}
	}
	resp.Discard()
	cur := o.parseCurrent(resp)
	seen := cur.Written
	if cur.Plain {
		resp := o.readNull(ctx)
		if resp.Status != http.StatusNotFound {
			return resp, seen
		}
		resp.Discard() // it has just been archived or deleted
		if cur = (versioned.Current{}); !info.RequiresMajority(o.req) {
			seen = swift.Timestamp{} // or another replica has responded, a stale one
		}
	}
	stored, errResp := o.listNulls(ctx)
	if errResp != nil {
		return errResp, seen
	}
	id, errResp := o.chooseNull(ctx, cur, stored)
	if errResp != nil {
		return errResp, seen
	}
	if id.IsZero() {
		return web.NewResponse(http.StatusNotFound), seen
	}
	return o.readVersion(ctx, id, id.Internal()), seen
}

// hasHadLock reports whether a version has a retention or a legal hold, even one that has ended. Callers ask this about
// a null version that a newer one has replaced, which a proxy can do if its cached settings predate Object Lock. Such a
// version is not deleted: it remains as an ordinary version, with its timestamp as its ID.
func (o *objectRequest) hasHadLock(ctx context.Context, id swift.Timestamp) (bool, *web.Response) {
	head := o.head(ctx, id)
	if head.Discard(); !head.OK() && head.Status != http.StatusNotFound {
		return false, web.NewResponse(http.StatusServiceUnavailable)
	}
	return head.OK() && head.Header.Get(objectlock.RetentionHeader)+head.Header.Get(objectlock.HoldHeader) != "", nil
}
