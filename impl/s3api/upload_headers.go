package s3api

import (
	"maps"
	"net/http"
	"slices"
	"strings"

	"apus/impl/access"
	"apus/impl/s3/s3err"
	"apus/impl/web"
)

// conditionSysmeta, followed by the name of a header, holds a condition of CreateMultipartUpload in the upload's marker.
const conditionSysmeta = objectSysmeta + "Upload-"

// setUploadConditions stores the client's conditions in the marker r, so that the completion evaluates them. minio-go
// sends them only with CreateMultipartUpload.
func (c *call) setUploadConditions(r *web.Request) error {
	if c.encrypts && comparesETag(c.header) { // sysmeta is not encrypted, and an ETag reveals content
		return s3err.NotImplemented.WithMessage("With encryption, CreateMultipartUpload cannot have a condition on an ETag. Send it only with CompleteMultipartUpload.")
	}
	for _, name := range etagConditions {
		if v := c.header.Get(name); v != "" {
			r.Header.Set(conditionSysmeta+name, v)
		}
	}
	return nil
}

// inheritUploadConditions adds the conditions with which an upload was created to those of its completion.
func (c *call) inheritUploadConditions(u *upload) error {
	for _, name := range etagConditions {
		stored, own := u.header.Get(conditionSysmeta+name), c.header.Get(name)
		if stored == "" {
			continue
		}
		if own != "" && own != stored {
			return differsFromUpload(name)
		}
		c.header.Set(name, stored)
	}
	return nil
}

// checkRepeatedConditions checks If-Match and If-None-Match in UploadPart, ListParts and AbortMultipartUpload, which
// cannot evaluate them. Some clients send the conditions of CreateMultipartUpload with every step, and the completion
// evaluates those. Any other condition would have no effect, so it is refused.
func (c *call) checkRepeatedConditions(u *upload) error {
	for _, name := range etagConditions {
		if v := c.header.Get(name); u.hasMarker && v != "" && v != u.header.Get(conditionSysmeta+name) {
			return differsFromUpload(name)
		}
	}
	return nil
}

// checkRepeatedHeaders checks the headers of UploadPart or CompleteMultipartUpload that describe the object, such as its
// metadata, tags and ACL. They take effect only in CreateMultipartUpload, but some clients repeat them with every step. It
// returns an error if one differs from what the upload's marker has, rather than ignore it.
func (h *multipartHandler) checkRepeatedHeaders(u *upload) error {
	c := h.call
	canned := c.header.Get("X-Amz-Acl")
	if u.hasMarker && canned != "" && isPrivateACL(canned) != access.IsPrivate(u.header) {
		return differsFromUpload("X-Amz-Acl")
	}
	for _, attribute := range [...]struct {
		sent   string // the name of the client's header, or a prefix that ends in a dash
		stored string // the prefix of the marker's headers
		set    func(*web.Request) error
	}{
		{amzMeta, objectMeta, func(r *web.Request) error { c.setUserMetadata(r); return nil }},
		{storageClassHeader, storageClassSysmeta, func(r *web.Request) error { c.setStorageClass(r); return nil }},
		{tagHeader, objectTags, h.tags.setObjectTags},
		{lockModeHeader, retentionMeta, h.locks.setObjectLock},
		{lockUntilHeader, retentionMeta, h.locks.setObjectLock},
		{lockHoldHeader, holdMeta, h.locks.setObjectLock},
		{"X-Amz-Acl", "", h.acls.setUploadGrants},
		{"X-Amz-Grant-", "", h.acls.setUploadGrants},
	} {
		if !u.hasMarker || !c.hasHeader(attribute.sent) {
			continue
		}
		// This request is never sent. It collects the headers that CreateMultipartUpload would store, for the comparison.
		r := c.request(http.MethodPut, u.Container, u.Marker().Object)
		r.Header = http.Header{}
		if err := attribute.set(r); err != nil {
			return err
		}
		names := slices.AppendSeq([]string{attribute.stored}, maps.Keys(r.Header))
		for _, name := range names {
			if strings.HasPrefix(name, attribute.stored) && r.Header.Get(name) != u.header.Get(name) {
				return differsFromUpload(attribute.sent)
			}
		}
	}
	return nil
}

func differsFromUpload(header string) error {
	if strings.HasSuffix(header, "-") {
		header += "*"
	}
	return s3err.InvalidRequest.WithMessage("The header %s differs from that of CreateMultipartUpload, and would have no effect. Send it with that request.", strings.ToLower(header))
}
