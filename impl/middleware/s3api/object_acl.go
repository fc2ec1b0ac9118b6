package s3api

import (
	"cmp"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"

	"apus/impl/client/info"
	"apus/impl/client/metaupdate"
	"apus/impl/config"
	"apus/impl/middleware/copy"
	"apus/impl/middleware/s3api/grants"
	"apus/impl/middleware/s3api/s3err"
	"apus/impl/middleware/versionedwrites/versioning"
	"apus/impl/swift"
	"apus/impl/web"
)

// An object's grants are sysmeta, which changes only when the object is written. PutObjectAcl
// therefore copies the object onto itself.

// replaceObjectGrants replaces the ACL old of an object or version with list.
func (h *aclHandler) replaceObjectGrants(version url.Values, old, list *grants.List) error {
	c := h.call
	bucket, err := c.container(c.bucket)
	if err != nil {
		return err
	}
	if bucket.Sysmeta[lockKey] != "" {
		return s3err.NotImplemented.WithMessage("The ACL of an object cannot be changed in a bucket with object lock.")
	}
	head, err := c.headNewest(c.key, version, true)
	if err != nil {
		return err
	}
	header := head.Header
	if err := c.checkAuthorized(c.object(), header); err != nil {
		return err
	}
	id, noID := swift.ParseTimestamp(versionOf(header))
	r := c.request(http.MethodPut, c.bucket, c.key)
	if at, ok := contentLocation(header); ok && at != swiftPath(r) {
		return s3err.NotImplemented.WithMessage("The object is a symlink, which has the ACL of its target. Change that ACL instead.")
	}
	r.Header.Set(objectGrants, list.Encode())
	if noID == nil && !config.Truth(header.Get(largeObject)) && header.Get("X-Object-Manifest") == "" {
		err = h.copyVersion(r, bucket.VersionsContainer(), id, header)
	} else {
		enabled := config.Truth(bucket.Sysmeta["versions-enabled"])
		if noID == nil && !enabled { // the copy would replace the null version
			return s3err.NotImplemented.WithMessage("The ACL of a version that is a multipart object cannot be changed while versioning is suspended.")
		}
		if err := h.checkSelfCopy(header, enabled, old, list); err != nil {
			return err
		}
		switch { // lose to an upload that is in progress, or was acknowledged since the HEAD
		case bucket.VersionsContainer() == "":
			r.Header.Set("X-Timestamp", justAfterData(header))
		case header.Get(info.Incomplete) != "": // an unavailable replica may have a failed ACL change with that timestamp
		case !enabled && header.Get("Content-Location") == "": // a plain object, not a link
			r.Header.Set(versioning.SelfCopyHeader, justAfterData(header))
		}
		err = h.copyCurrent(r, header, bucket.VersionsContainer() != "")
	}
	if !hasErrorCode(err, s3err.NoSuchKey) && !hasErrorCode(err, s3err.NoSuchBucket) {
		return err
	}
	// The source of the copy has been deleted. If another version has taken its place, the client must
	// retry: it was authorized by the grants of the deleted one.
	if _, err := c.headVersion(c.key, version); err != nil {
		return err
	}
	return s3err.ServiceUnavailable.WithReason("overwritten")
}

// justAfterData returns the timestamp for a copy of an object onto itself. It is one tick newer than the data,
// so that a concurrent write, deletion or metadata update wins; the random offset orders two such copies.
func justAfterData(h http.Header) string {
	return swift.NewTimestamp(metaupdate.DataTimestamp(h).Ticks()+1, rand.Uint64N(1<<16)).Internal()
}

// copyVersion copies a version onto itself with the PUT request r.
func (h *aclHandler) copyVersion(r *web.Request, versionsContainer string, id swift.Timestamp, header http.Header) error {
	at := versioning.Stored(swiftPath(r), versionsContainer, id)
	r.SetSwift("v1", at)
	r.SetQuery(url.Values{"symlink": {"get"}})
	r.Header.Set("X-Copy-From", swift.QuotePath(at.Container+"/"+at.Object))
	r.Header.Set("Content-Length", "0")
	r.Header.Set(swift.BackendAllowReservedNames, "true")
	r.Header.Set("X-Timestamp", justAfterData(header))
	return h.call.doDiscard(r)
}

// checkSelfCopy rejects an ACL change that a copy under the object's name cannot achieve.
// keepsSource indicates that the source remains as a version, with its old grants.
func (h *aclHandler) checkSelfCopy(header http.Header, keepsSource bool, old, list *grants.List) error {
	c := h.call
	if !keepsSource && !c.query.Has("versionId") {
		return nil
	}
	current, err := c.headVersion(c.key, nil)
	switch {
	case err != nil && !hasErrorCode(err, s3err.NoSuchKey):
		return err
	case err != nil || versionOf(current.Header) != versionOf(header):
		return s3err.NotImplemented.WithMessage("The ACL of a noncurrent version of a multipart object cannot be changed.")
	case keepsSource && slices.ContainsFunc(old.Grants, func(g grants.Grant) bool {
		return g.Grantee != old.Owner && !slices.Contains(list.Grants, g)
	}):
		return s3err.NotImplemented.WithMessage("Grants cannot be revoked from a version that is a multipart object or has no version ID. " +
			"Copy it with the new ACL, and delete it.")
	}
	return nil
}

// copyCurrent copies the current object, whose header is given, onto its own name with the PUT request r.
// A multipart object keeps its parts, unless the bucket has versions. The copy filter cannot read the
// source, because it would give the new grants to an object that has overwritten it.
func (h *aclHandler) copyCurrent(r *web.Request, header http.Header, versions bool) error {
	c := h.call
	get := c.request(http.MethodGet, c.bucket, c.key)
	info.RequireMajority(get)
	joinsParts := versions && config.Truth(header.Get(largeObject))
	if joinsParts {
		get.SetQuery(url.Values{"version-id": {versionOf(header)}})
	} else {
		get.SetQuery(url.Values{"multipart-manifest": {"get"}, "format": {"raw"}})
		r.SetQuery(url.Values{"multipart-manifest": {"get"}})
	}
	src, err := c.readAuthorized(c.object(), get)
	if err != nil {
		return err
	}
	o := &sourceObject{resp: src, header: src.Header, size: src.ContentLength}
	defer o.close()
	if o.size < 0 || o.size > c.limits.MaxFileSize {
		return s3err.EntityTooLarge.New()
	}
	if joinsParts {
		clearUploadSysmeta(r.Header)
		o.inheritChecksum(r, o.checksumAlgorithm(), o.size)
	} else if etag := cmp.Or(o.header.Get(etagSysmeta), o.header.Get(oldEtagSysmeta)); etag != "" {
		r.Header.Set(listingOverride, "; s3_etag="+etag)
	}
	err = c.doDiscard(copy.Put(r, src))
	if o.header.Get(largeObject) != "" && !joinsParts && hasErrorCode(err, s3err.InvalidRequest) { // the slo filter could not read a part
		return s3err.ServiceUnavailable.New()
	}
	return err
}
