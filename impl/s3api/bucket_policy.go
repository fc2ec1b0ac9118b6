package s3api

import (
	"encoding/xml"
	"net/http"
	"slices"

	"apus/impl/access"
	"apus/impl/s3/accesspolicy"
	"apus/impl/s3/imports"
	"apus/impl/s3/s3err"
	"apus/impl/swift/acl"
	"apus/impl/web"
)

// policySysmeta holds a bucket policy in the form of [access.PackPolicy].
const policySysmeta = "X-Container-Sysmeta-S3api-Policy"

// policyHandler serves the bucket policy operations. The authorizer evaluates the policy.
type policyHandler struct {
	call   *call
	config *bucketConfig
	acls   *aclStore
	auth   *authorizer
}

func (h *policyHandler) getBucketPolicy() (*web.Response, error) {
	if err := h.auth.requireBucketAdmin(); err != nil {
		return nil, err
	}
	stored, err := h.config.readSetting(policySysmeta)
	if err != nil {
		return nil, err
	}
	if stored == "" {
		return nil, s3err.NoSuchBucketPolicy.New("BucketName", h.call.bucket)
	}
	text, _, err := access.UnpackPolicy(stored)
	if err != nil {
		return nil, err
	}
	return web.Text(http.StatusOK, string(text), "application/json"), nil
}

func (h *policyHandler) putBucketPolicy() (*web.Response, error) {
	c := h.call
	if err := h.auth.requireBucketAdmin(); err != nil {
		return nil, err
	}
	text, err := c.readDocument(accesspolicy.MaxSize)
	if hasErrorCode(err, s3err.MalformedXML) {
		return nil, s3err.MalformedPolicy.WithMessage("Policies must not be larger than %d bytes", accesspolicy.MaxSize)
	}
	if err != nil {
		return nil, err
	}
	rules, err := accesspolicy.Parse(text, c.bucket)
	if err != nil {
		return nil, err
	}
	if rules.Public() {
		if err := h.checkPublicPolicyAllowed(); err != nil {
			return nil, err
		}
	}
	// The policy is stored with the present IDs of the IAM users and roles that it names.
	var ids []string
	if service := c.services.IAM; service != nil {
		if ids, err = service.Bind(c.ctx, c.client, rules.Principals()); err != nil {
			return nil, err
		}
	}
	return h.config.writeSetting(policySysmeta, access.PackPolicy(text, ids...), http.StatusNoContent)
}

// checkPublicPolicyAllowed returns an error if the public access block forbids a public policy. An import is exempt,
// because the source bucket may have got its public policy before it got the block.
func (h *policyHandler) checkPublicPolicyAllowed() error {
	c := h.call
	switches, err := h.config.publicAccessBlock(c.bucket)
	if err != nil || !flagEnabled(switches, blockPolicy) {
		return err
	}
	have, err := c.container(c.bucket)
	if err != nil || c.imports() && have.Sysmeta[imports.ClosedKey] != "" {
		return err
	}
	return s3err.AccessDenied.WithReason("public_access_block")
}

func (h *policyHandler) deleteBucketPolicy() (*web.Response, error) {
	if err := h.auth.requireBucketAdmin(); err != nil {
		return nil, err
	}
	return h.config.writeSetting(policySysmeta, "", http.StatusNoContent)
}

type policyStatus struct {
	XMLName  xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ PolicyStatus"`
	IsPublic bool     `xml:"IsPublic"`
}

// getBucketPolicyStatus reports whether the bucket's policy or ACL allows any public access.
func (h *policyHandler) getBucketPolicyStatus() (*web.Response, error) {
	c := h.call
	if err := h.auth.requireBucketAdmin(); err != nil {
		return nil, err
	}
	if h.auth.rules != nil && h.auth.rules.Public() {
		return xmlResponse(policyStatus{IsPublic: true})
	}
	if c.s3ACL {
		list, err := h.acls.grantsOf(c.bucket, "", nil)
		if err == nil {
			list, err = h.acls.effectiveGrants(c.bucket, list)
		}
		if err != nil {
			return nil, err
		}
		return xmlResponse(policyStatus{IsPublic: slices.ContainsFunc(list.Grants, isPublicGrant)})
	}
	resp, err := c.do(c.request(http.MethodHead, c.bucket, ""))
	if err != nil {
		return nil, err
	}
	resp.Discard()
	return xmlResponse(policyStatus{IsPublic: acl.IsPublic(resp.Header.Get("X-Container-Read"))})
}
