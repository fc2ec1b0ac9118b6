package s3api

import (
	"encoding/xml"
	"net/http"

	"apus/impl/client/info"
	"apus/impl/s3/document"
	"apus/impl/s3/s3err"
	"apus/impl/swift/acl"
	"apus/impl/web"
)

// Object ownership settings, which determine the owner of objects that other users write to a
// bucket. Without s3_acl all objects belong to the account, so only bucketOwnerEnforced is
// supported.
const (
	bucketOwnerEnforced  = "BucketOwnerEnforced"  // ACLs are disabled
	bucketOwnerPreferred = "BucketOwnerPreferred" // if the writer grants the bucket owner full control
	objectWriterOwns     = "ObjectWriter"

	ownerFullControlACL = "bucket-owner-full-control"

	ownershipSysmeta = "X-Container-Sysmeta-S3api-Ownership"
	ownershipKey     = "s3api-ownership"
)

type ownershipControls struct {
	XMLName   xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ OwnershipControls"`
	Ownership string   `xml:"Rule>ObjectOwnership"`
}

// ownershipHandler serves the bucket ownership controls operations, and sets the object ownership
// of new buckets.
type ownershipHandler struct {
	call   *call
	config *bucketConfig
	acls   *aclStore
}

func (h *ownershipHandler) getBucketOwnershipControls() (*web.Response, error) {
	ownership, err := h.config.readSetting(ownershipSysmeta)
	if err != nil {
		return nil, err
	}
	if ownership == "" {
		return nil, s3err.OwnershipControlsNotFound.New("BucketName", h.call.bucket)
	}
	return xmlResponse(ownershipControls{Ownership: ownership})
}

func (h *ownershipHandler) putBucketOwnershipControls() (*web.Response, error) {
	text, err := h.call.readDocument(maxSettings)
	if err != nil {
		return nil, err
	}
	doc, err := document.Parse(text, "OwnershipControls")
	if err != nil {
		return nil, err
	}
	rule := doc.Child("Rule")
	if rule == nil {
		return nil, s3err.MalformedXML.New()
	}
	ownership := rule.TrimmedValue("ObjectOwnership")
	if err := h.checkOwnership(ownership); err != nil {
		return nil, err
	}
	if ownership == bucketOwnerEnforced {
		if err := h.requirePrivateACL(); err != nil {
			return nil, err
		}
	}
	return h.config.writeSetting(ownershipSysmeta, ownership, http.StatusOK)
}

func (h *ownershipHandler) deleteBucketOwnershipControls() (*web.Response, error) {
	return h.config.writeSetting(ownershipSysmeta, "", http.StatusNoContent)
}

// checkOwnership returns MalformedXML for an unknown ownership setting, and NotImplemented for one that needs s3_acl while
// that is off.
func (h *ownershipHandler) checkOwnership(ownership string) error {
	switch {
	case ownership != bucketOwnerEnforced && ownership != bucketOwnerPreferred && ownership != objectWriterOwns:
		return s3err.MalformedXML.New()
	case ownership != bucketOwnerEnforced && !h.call.s3ACL:
		return s3err.NotImplemented.WithMessage("All objects belong to the bucket's account, so only %s is supported.", bucketOwnerEnforced)
	}
	return nil
}

// requirePrivateACL returns an error if the bucket's ACL grants anything to other users; without s3_acl, if its read ACL
// is public. As at Amazon, such a bucket cannot be set to BucketOwnerEnforced, which disables ACLs.
func (h *ownershipHandler) requirePrivateACL() error {
	foreign := false
	if h.call.s3ACL {
		list, err := h.acls.grantsOf(h.call.bucket, "", nil)
		if err != nil {
			return err
		}
		foreign = list.HasOtherGrantees()
	} else {
		// A change of the public access block moves the public elements between two headers, so one read gets both.
		head := h.call.request(http.MethodHead, h.call.bucket, "")
		info.RequireMajority(head)
		resp, err := h.call.do(head)
		if err != nil {
			return err
		}
		resp.Discard()
		foreign = acl.IsPublic(joinACLs(resp.Header.Get("X-Container-Read"), resp.Header.Get(ignoredSysmeta)))
	}
	if foreign {
		return s3err.InvalidBucketACLWithOwnership.New()
	}
	return nil
}

// setBucketOwnership adds the requested object ownership to the PUT of a new bucket.
func (h *ownershipHandler) setBucketOwnership(r *web.Request) error {
	ownership := h.call.header.Get("X-Amz-Object-Ownership")
	if ownership == "" {
		return nil
	}
	err := h.checkOwnership(ownership)
	if hasErrorCode(err, s3err.MalformedXML) {
		return s3err.Argument("x-amz-object-ownership", ownership, "Invalid x-amz-object-ownership header: %s", ownership)
	}
	if err != nil {
		return err
	}
	if ownership == bucketOwnerEnforced {
		if err := h.requirePrivateRequest(); err != nil {
			return err
		}
	}
	r.Header.Set(ownershipSysmeta, ownership)
	return nil
}

// requirePrivateRequest returns an error if the ACL in the request's headers grants anything to other users.
func (h *ownershipHandler) requirePrivateRequest() error {
	canned := h.call.header.Get("X-Amz-Acl")
	foreign := canned != "" && canned != "private" && canned != ownerFullControlACL
	if h.call.s3ACL && !foreign {
		list, err := h.acls.newBucketGrants()
		if err != nil {
			return err
		}
		foreign = list.HasOtherGrantees()
	}
	if foreign {
		return s3err.InvalidBucketACLWithOwnership.New()
	}
	return nil
}
