package s3api

import (
	"cmp"
	"maps"
	"net/http"
	"net/url"

	"apus/impl/client/info"
	"apus/impl/client/metaupdate"
	"apus/impl/journal"
	"apus/impl/s3/s3err"
	"apus/impl/swift/objectlock"
	"apus/impl/swift/versioned"
	"apus/impl/versioning"
	"apus/impl/web"
	"apus/impl/web/objectcopy"
)

// An object's grants are sysmeta, which changes only when the object is written. PutObjectAcl
// therefore stores the object again, under a timestamp that loses to concurrent writes.
// Object Lock forbids that; see [objectlock.ACLPrefix].

// changeObjectACL changes the ACL of the request's object, or of the version that the query version selects. derive
// receives the object's current header and returns the sysmeta headers to set, or none if nothing has to change. derive
// may be called more than once.
func (h *aclHandler) changeObjectACL(version url.Values, derive func(object http.Header) (http.Header, error)) error {
	c := h.call
	bucket, err := c.container(c.bucket)
	if err != nil {
		return err
	}
	head, err := c.headNewest(c.key, withoutSegments(version), true)
	if err != nil {
		return err
	}
	if err := c.checkAuthorized(c.object(), head.Header); err != nil {
		return err
	}
	change, err := derive(head.Header)
	if err != nil || len(change) == 0 {
		return err
	}
	if c.followedSymlink(head.Header) {
		return s3err.NotImplemented.WithMessage("The object is a symlink, which has the ACL of its target. Change that ACL instead.")
	}
	if bucket.Sysmeta[lockKey] != "" || objectlock.HasChangedACL(head.Header) {
		return h.changeInPlace(derive)
	}
	if c.supportsVersioning() {
		err = h.rewrite(head.Header, change)
	} else {
		err = h.copyOntoItself(change)
	}
	if !hasErrorCode(err, s3err.NoSuchKey) && !hasErrorCode(err, s3err.NoSuchBucket) {
		return err
	}
	// The version has been deleted. If another has taken its place, the client must
	// retry: it was authorized by the grants of the deleted one.
	if _, err := c.headNewest(c.key, withoutSegments(version), true); err != nil {
		return err
	}
	return s3err.ServiceUnavailable.WithReason("overwritten")
}

// changeInPlace is changeObjectACL for a version that may be locked, and so cannot be stored again. It stores the new ACL
// as mutable metadata, which overrides the ACL in the sysmeta. All later changes of that version's ACL must therefore be
// made in the same way.
func (h *aclHandler) changeInPlace(derive func(object http.Header) (http.Header, error)) error {
	_, err := h.metadata.update(objectlock.ACLPrefix, func(post, object http.Header) error {
		change, err := derive(object)
		objectlock.ChangeACL(post, object, change)
		return err
	})
	return err
}

// rewrite has the versioning filter store a version again, with the same ID and data, and with the sysmeta in change.
// header is the version's header as it was read. Its data timestamp keeps the rewrite from applying to a newer write.
func (h *aclHandler) rewrite(header, change http.Header) error {
	c := h.call
	r := c.request(web.MethodRewrite, c.bucket, c.key)
	if id := header.Get(versioned.StoredIDHeader); id != "" {
		r.SetQuery(url.Values{"version-id": {id}})
	}
	r.Header.Set(versioning.RewriteHeader, metaupdate.DataTimestamp(header).Internal())
	maps.Copy(r.Header, change)
	return c.doDiscard(r)
}

// copyOntoItself is rewrite for a pipeline without object versioning: it reads the object and stores it again with the
// sysmeta in change. Of a large object it copies only the manifest, so a multipart object keeps its parts.
//
// It does not leave the read to the copy filter. If the object had been overwritten meanwhile, that filter would give the
// new grants to the new object.
func (h *aclHandler) copyOntoItself(change http.Header) error {
	c := h.call
	get := c.request(http.MethodGet, c.bucket, c.key)
	get.SetQuery(url.Values{"multipart-manifest": {"get"}, "format": {"raw"}})
	info.RequireMajority(get)
	src, err := c.readAuthorized(c.object(), get)
	if err != nil {
		return err
	}
	defer src.Abandon()
	if src.ContentLength < 0 || src.ContentLength > c.limits.MaxFileSize {
		return s3err.TooLarge(src.ContentLength, c.limits.MaxFileSize)
	}
	r := c.request(http.MethodPut, c.bucket, c.key)
	nameEvent(r, journal.NoEvent)
	r.SetQuery(url.Values{"multipart-manifest": {"get"}})
	maps.Copy(r.Header, change)
	r.Header.Set("X-Timestamp", versioning.RewriteTimestamp(metaupdate.DataTimestamp(src.Header), c.clock.Now()).Internal())
	if etag := cmp.Or(src.Header.Get(etagSysmeta), src.Header.Get(oldEtagSysmeta)); etag != "" {
		r.Header.Set(listingOverride, "; s3_etag="+etag)
	}
	err = c.doDiscard(objectcopy.Put(r, src))
	if src.Header.Get(largeObject) != "" && hasErrorCode(err, s3err.InvalidRequest) { // the slo filter could not read a part
		return s3err.ServiceUnavailable.New()
	}
	return err
}
