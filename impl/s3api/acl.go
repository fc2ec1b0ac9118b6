package s3api

import (
	"net/http"
	"net/url"

	"apus/impl/access"
	"apus/impl/s3/document"
	"apus/impl/s3/grants"
	"apus/impl/s3/s3err"
	"apus/impl/swift/acl"
	"apus/impl/web"
)

// If s3_acl is off, Swift's own ACLs decide, and S3 ACLs are translated where an equivalent
// exists. Only containers have Swift ACLs, one for readers and one for writers. An object has the
// ACL of its bucket, unless it is private (private_objects.go).

// maxACL limits the size of an ACL document.
const maxACL = 200 << 10

const (
	publicRead  = ".r:*,.rlistings"
	publicWrite = ".r:*"
	privateACL  = "."
)

// applyCannedACL translates x-amz-acl for a request that creates a bucket, an object or a multipart upload.
func (s *aclStore) applyCannedACL(r *web.Request) error {
	canned := s.call.header.Get("X-Amz-Acl")
	if isPrivateACL(canned) && swiftPath(r).IsObject() {
		r.Header.Set(access.PrivateHeader, s.call.identity().PrivateMark())
	}
	if canned == "" || s.call.s3ACL {
		return nil
	}
	read, write, err := translateACL(canned)
	if err == nil && swiftPath(r).IsContainer() {
		r.Header.Set("X-Container-Read", read)
		r.Header.Set("X-Container-Write", write)
	}
	return err
}

// translateACL returns the values of X-Container-Read and X-Container-Write that correspond to a canned ACL.
func translateACL(canned string) (read, write string, err error) {
	switch canned {
	case "private", "bucket-owner-read", "bucket-owner-full-control":
		return privateACL, privateACL, nil
	case "public-read":
		return publicRead, privateACL, nil
	case "public-read-write":
		return publicRead, publicWrite, nil
	case "authenticated-read", "log-delivery-write":
		return "", "", s3err.NotImplemented.WithMessage("The ACL %s is not supported.", canned)
	}
	return "", "", s3err.Argument("x-amz-acl", canned, "Invalid Argument.")
}

// aclHandler serves GetBucketAcl, PutBucketAcl, GetObjectAcl and PutObjectAcl.
type aclHandler struct {
	call     *call
	acls     *aclStore
	auth     *authorizer
	versions *versioningHandler
	metadata *metadataUpdater
}

// getACL serves GetBucketAcl and GetObjectAcl.
func (h *aclHandler) getACL() (*web.Response, error) {
	c := h.call
	if c.s3ACL {
		return h.getGrants()
	}
	r := c.request(http.MethodHead, c.bucket, c.key)
	if c.key != "" {
		query := url.Values{}
		if err := h.versions.addVersionID(query); err != nil {
			return nil, err
		}
		r.SetQuery(withoutSegments(query))
	}
	resp, err := c.do(r)
	if err != nil {
		return nil, err
	}
	resp.Discard()
	if c.key != "" && !access.IsPrivate(resp.Header) { // it has its bucket's ACL
		have, err := c.container(c.bucket)
		if err != nil {
			return nil, err
		}
		resp.Header.Set("X-Container-Read", have.ReadACL)
	}
	list := c.requester().privateGrants()
	for _, p := range [...]struct {
		header     string
		permission grants.Permission
	}{{"X-Container-Read", grants.Read}, {"X-Container-Write", grants.Write}} {
		if acl.Parse(joinACLs(resp.Header.Get(p.header), resp.Header.Get(ignoredACLHeaders[p.header]))).ReferrerAllowed("unknown") {
			list.Grants = append(list.Grants, grants.Grant{Permission: p.permission, Grantee: grants.AllUsers})
		}
	}
	return aclResponse(list, resp.Header)
}

// aclResponse returns the response to GetBucketAcl or GetObjectAcl. h is the header of the bucket or the object, which
// tells whether an object is marked as private.
func aclResponse(list *grants.List, h http.Header) (*web.Response, error) {
	resp, err := xmlResponse(list.Document())
	if err == nil && access.IsPrivate(h) {
		resp.Header.Set(objectACLHeader, "private")
	}
	return resp, err
}

// putACL serves PutBucketAcl and PutObjectAcl.
func (h *aclHandler) putACL() (*web.Response, error) {
	c := h.call
	if c.s3ACL {
		return h.putGrants()
	}
	text, err := c.readDocument(maxACL)
	if err != nil {
		return nil, err
	}
	canned := c.header.Get("X-Amz-Acl")
	switch {
	case canned != "" && len(text) > 0:
		return nil, s3err.UnexpectedContent.New()
	case canned == "" && len(text) == 0:
		return nil, s3err.MissingSecurityHeader.New("MissingHeaderName", "x-amz-acl")
	case canned == "":
		if canned, err = cannedACLOf(text); err != nil {
			return nil, err
		}
	}
	read, write, err := translateACL(canned)
	if err != nil {
		return nil, err
	}
	switches, err := h.acls.checkCannedACLAllowed(canned)
	if err != nil {
		return nil, err
	}
	if c.key != "" {
		return h.putCannedObjectACL(canned)
	}
	r := c.request(http.MethodPost, c.bucket, "")
	setReaders(r.Header, read, flagEnabled(switches, ignoreACLs))
	r.Header.Set("X-Container-Write", write)
	given := r.Header.Clone()
	if err := c.doDiscard(r); err != nil {
		return nil, err
	}
	if err := h.acls.copyACLsToParts(given); err != nil {
		return nil, err
	}
	return web.Empty(http.StatusOK), nil
}

// putCannedObjectACL serves PutObjectAcl without s3_acl. An object can be private, or as public as its bucket.
func (h *aclHandler) putCannedObjectACL(canned string) (*web.Response, error) {
	c, version := h.call, url.Values{}
	if err := h.versions.addVersionID(version); err != nil {
		return nil, err
	}
	err := h.changeObjectACL(version, func(object http.Header) (http.Header, error) {
		if !isPrivateACL(canned) {
			if err := h.checkPublicObjectACL(canned, object); err != nil {
				return nil, err
			}
		}
		change := http.Header{}
		if c.changePrivacy(change, object, isPrivateACL(canned)); len(change) == 0 {
			return change, nil
		}
		return change, h.auth.checkChangeOfPrivacy(canned)
	})
	if err != nil {
		return nil, err
	}
	return web.Empty(http.StatusOK), nil
}

// checkPublicObjectACL returns an error unless the client may give an object a public canned ACL. Without s3_acl an
// object has no ACL of its own, so only public-read is possible, and only in a bucket that is public already.
func (h *aclHandler) checkPublicObjectACL(canned string, object http.Header) error {
	have, err := h.call.container(h.call.bucket)
	switch {
	case err != nil:
		return err
	case canned != "public-read" || !acl.IsPublic(effectiveACL(have, have.ReadACL)):
		return s3err.NotImplemented.WithMessage("An object can be private or have the read ACL of its bucket, so this object cannot be %s. Use a bucket policy.", canned)
	case access.IsPrivate(object) && !h.auth.mayPublish(object):
		return s3err.AccessDenied.WithReason("grants")
	}
	return nil
}

// cannedACLOf returns the canned ACL that is equivalent to an ACL document. If there is none
// it returns an error, so that no grantee gets more or less access than requested.
func cannedACLOf(text []byte) (string, error) {
	if _, err := document.Parse(text, grants.Root); err != nil {
		return "", s3err.MalformedACL.New()
	}
	list, err := grants.Parse(text)
	if err != nil {
		return "", err
	}
	reads, writes := false, false
	for _, g := range list.Grants {
		switch {
		case g.Grantee == list.Owner && g.Permission == grants.FullControl:
		case g.Grantee == grants.AllUsers && g.Permission == grants.Read:
			reads = true
		case g.Grantee == grants.AllUsers && g.Permission == grants.Write:
			writes = true
		default:
			return "", s3err.NotImplemented.WithMessage("A grant of %s to %s is not supported.", g.Permission, g.Grantee)
		}
	}
	switch {
	case reads && writes:
		return "public-read-write", nil
	case reads:
		return "public-read", nil
	case writes:
		return "", s3err.NotImplemented.WithMessage("A public WRITE grant requires a public READ grant.")
	}
	return "private", nil
}

// getGrants serves GetBucketAcl and GetObjectAcl with s3_acl.
func (h *aclHandler) getGrants() (*web.Response, error) {
	query := url.Values{}
	if err := h.versions.addVersionID(query); err != nil {
		return nil, err
	}
	header, err := h.acls.headForGrants(h.call.bucket, h.call.key, query)
	if err != nil {
		return nil, err
	}
	list, err := h.acls.grantsIn(h.call.bucket, h.call.key, header)
	if err != nil {
		return nil, err
	}
	return aclResponse(list, header)
}

// putGrants serves PutBucketAcl and PutObjectAcl with s3_acl. It refuses an ACL that names another owner.
func (h *aclHandler) putGrants() (*web.Response, error) {
	c := h.call
	bucket, err := h.acls.grantsOf(c.bucket, "", nil)
	if err != nil {
		return nil, err
	}
	have, version := bucket, url.Values{}
	if c.key != "" {
		if err := h.versions.addVersionID(version); err != nil {
			return nil, err
		}
		if have, err = h.acls.grantsOf(c.bucket, c.key, version); err != nil {
			return nil, err
		}
	}
	list, err := h.requestedGrants(bucket.Owner, have.Owner)
	if err != nil {
		return nil, err
	}
	h.acls.resolveNames(list, have, bucket, c.requester().privateGrants())
	list.CopyNames(bucket, have)
	if c.requester().canonicalize(list); have.Owner != "" && list.Owner != have.Owner {
		return nil, s3err.AccessDenied.WithReason("owner")
	}
	if err := h.acls.checkGrantsAllowed(list, c.header.Get("X-Amz-Acl")); err != nil {
		return nil, err
	}
	if c.key != "" {
		err = h.changeObjectACL(version, func(object http.Header) (http.Header, error) {
			change := http.Header{objectGrants: {list.Encode()}}
			c.changePrivacy(change, object, !list.HasOtherGrantees() || isPrivateACL(c.header.Get("X-Amz-Acl")))
			return change, nil
		})
	} else {
		r := c.request(http.MethodPost, c.bucket, "")
		r.Header.Set(containerGrants, list.Encode())
		err = c.doDiscard(r)
	}
	if err != nil {
		return nil, err
	}
	return web.Empty(http.StatusOK), nil
}

// requestedGrants parses the ACL from the headers or from the body; sending both is an error.
func (h *aclHandler) requestedGrants(bucketOwner, owner string) (*grants.List, error) {
	text, err := h.call.readDocument(maxACL)
	if err != nil {
		return nil, err
	}
	list, err := grants.FromHeader(h.call.header, bucketOwner, owner)
	switch {
	case err != nil:
		return nil, err
	case list != nil && len(text) > 0:
		return nil, s3err.UnexpectedContent.New()
	case list != nil:
		return list, nil
	case len(text) == 0:
		return nil, s3err.MissingSecurityHeader.New("MissingHeaderName", "x-amz-acl")
	}
	return grants.Parse(text)
}
