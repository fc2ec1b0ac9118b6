package versioning

import (
	"cmp"
	"net/http"
	"strings"

	"apus/impl/lib/quorum"
	"apus/impl/s3/replication"
	"apus/impl/swift"
	"apus/impl/swift/linkmeta"
	"apus/impl/versioning/archive"
	"apus/impl/web"
)

// This file has the steps of a write that both protocols share.

// tentativeHeader marks versions that were written before their condition was evaluated, and
// their links if those were written with swift.BackendVersionID.
const tentativeHeader = "X-Object-Sysmeta-Versions-Conditional"

// idJitter serves writes whose version ID must be ahead of the clock. Such an ID is spread at random over this many
// ticks (of 10 µs), so that two proxies rarely choose the same one.
const idJitter = 256

// versionUpload returns the PUT of the client's body as a version. The caller sets its Body.
func (o *objectRequest) versionUpload(id swift.Timestamp) *web.Request {
	put := o.mover.Request(o.req, http.MethodPut, o.version, o.versionPath(id))
	put.Source, put.Logged = "", o.req.Logged // validate and log it as the client's own request
	put.Unmetered = !o.req.Metered()
	put.Verbatim = o.req.Verbatim
	if o.req.Authorize != nil && archive.IsStaticSymlink(o.req.Header) {
		// The symlink filter reads the link's target with the client's rights.
		put.Authorize = o.req.Except(func(r *web.Request) bool { return r.Method == http.MethodPut })
	}
	put.Header = withoutExpiry(o.req.Header)
	put.Header.Set(swift.BackendAllowReservedNames, "true")
	removeConditions(put.Header)
	put.ContentLength, put.Phases, put.Footers = o.req.ContentLength, o.req.Phases, o.req.Footers
	return put
}

// withoutExpiry returns a copy of h without X-Delete-At and X-Delete-After. Only the link expires; its version remains.
func withoutExpiry(h http.Header) http.Header {
	h = h.Clone()
	h.Del("X-Delete-At")
	h.Del("X-Delete-After")
	return h
}

// removeConditions removes the write conditions from the header of a version's PUT. They refer to the key's current
// object, not to the new version.
func removeConditions(h http.Header) {
	for _, name := range archive.Conditions() {
		h.Del(name)
	}
	h.Del(swift.BackendVersionID)
}

// checkVersionWrite consumes the response to a version write. It returns the error response
// for the client, or nil on success.
func (o *objectRequest) checkVersionWrite(resp *web.Response) *web.Response {
	if resp.Status == http.StatusNotFound {
		resp.Discard()
		if o.req.Meta.StrictContainers { // the bucket is being deleted, its versions container first
			return web.NewResponse(http.StatusServiceUnavailable)
		}
		return missingVersionsContainer()
	}
	if errResp := translateError(resp); errResp != nil {
		return errResp
	}
	resp.Discard()
	return nil
}

// superseded returns the response to a PUT that can only succeed with a later timestamp.
func superseded() *web.Response {
	resp := web.NewResponse(http.StatusServiceUnavailable)
	resp.Header.Set(quorum.SupersededHeader, "true")
	return resp
}

// nonLinkHeaders are the headers of an object that its link must not have.
var nonLinkHeaders = [...]string{
	"Etag", "X-If-Delete-At", linkmeta.AccountHeader, "X-Object-Manifest", "X-Static-Large-Object", sloEtag, sloSize,
}

// target holds the attributes of a version that its link records.
type target struct {
	id                       swift.Timestamp
	etag, bytes, contentType string
	existed                  bool // an earlier request wrote the version, and may have made it current
	repeatable               bool // a retry has the same timestamp, and so would lose to a tombstone
}

// targetOf prepares a link to the existing version v. It returns the attributes of v that the link records. It also
// changes link, the header of the link's PUT, by adding the S3 metadata of v and the ETag for container listings.
func targetOf(v *storedVersion, link http.Header) target {
	for name, values := range v.header {
		if strings.HasPrefix(name, "X-Object-Sysmeta-S3api-") || strings.HasPrefix(name, "X-Object-Sysmeta-Swift3-") {
			link[name] = values // conditions on writes are evaluated against the link
		}
	}
	if _, params, ok := strings.Cut(v.header.Get(linkmeta.ListingEtag), ";"); ok {
		link.Set(linkmeta.ListingEtag, swift.EmptyMD5+";"+params) // such as the ETag that S3 shows
	} else if etag := v.header.Get(sloEtag); etag != "" {
		link.Set(linkmeta.ListingEtag, swift.EmptyMD5+"; slo_etag="+etag) // as in the PUT of a large object
	}
	// A link to a static symlink must name the ETag and size of that symlink's target.
	return target{
		id: v.id, etag: cmp.Or(v.header.Get(linkmeta.EtagHeader), web.BareETag(v.header.Get("Etag"))), contentType: v.header.Get("Content-Type"),
		bytes: cmp.Or(v.header.Get(linkmeta.BytesHeader), v.header.Get(sloSize), formatLength(v.size)),
	}
}

// replicaMark serves a DELETE that bucket replication has sent from another cluster. It returns the header that marks
// the delete marker as a replica, so that it is not replicated back. For any other request it returns nil.
func (o *objectRequest) replicaMark() http.Header {
	if !o.req.Meta.Replica {
		return nil
	}
	return http.Header{replication.MarkSysmeta: {replication.Replica}}
}
