package s3api

import (
	"bytes"
	"compress/flate"
	"encoding/base64"
	"encoding/xml"
	"io"
	"net/http"
	"slices"
	"strings"

	"apus/impl/middleware/s3api/policy"
	"apus/impl/middleware/s3api/s3err"
	"apus/impl/swift/acl"
	"apus/impl/web"
)

// A bucket policy is stored verbatim but compressed, because the largest one would not
// otherwise fit in headers. The IDs of the IAM users and roles that it names follow the compressed
// stream, separated by spaces (format version 13). Earlier releases ignore them.
const (
	policySysmeta = "X-Container-Sysmeta-S3api-Policy"
	policyKey     = "s3api-policy"
)

func packPolicy(text []byte, ids ...string) string {
	var b bytes.Buffer
	w, _ := flate.NewWriter(&b, flate.BestCompression) // the level is valid
	_, _ = w.Write(text)                               // in-memory writes cannot fail
	_ = w.Close()
	b.WriteString(strings.Join(ids, " "))
	return base64.StdEncoding.EncodeToString(b.Bytes())
}

func unpackPolicy(stored string) (text []byte, ids []string, err error) {
	packed, err := base64.StdEncoding.DecodeString(stored)
	if err != nil {
		return nil, nil, err
	}
	rest := bytes.NewBuffer(packed) // flate does not read ahead from an io.ByteReader
	text, err = io.ReadAll(io.LimitReader(flate.NewReader(rest), policy.MaxSize+1))
	return text, strings.Fields(rest.String()), err
}

// readPolicy returns the parsed form of a stored policy. A policy that cannot be parsed
// denies everything, since it is unknown what it was meant to deny.
func (f *filter) readPolicy(req *web.Request, stored, bucket string) *policy.Policy {
	rules, err := f.parsed.policies.get(bucket, stored, func() (*policy.Policy, int, error) {
		text, ids, err := unpackPolicy(stored)
		if err != nil {
			return nil, 0, err
		}
		rules, err := policy.Parse(text, bucket)
		if err == nil {
			rules.Bind(ids)
		}
		return rules, len(text), err
	})
	if err != nil {
		req.Meta.Log.Error("cannot parse the bucket policy; denying all requests", "path", req.Path, "bucket", bucket, "err", err)
		return policy.DenyAll()
	}
	return rules
}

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
	text, _, err := unpackPolicy(stored)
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
	text, err := c.readDocument(policy.MaxSize)
	if hasErrorCode(err, s3err.MalformedXML) {
		return nil, s3err.MalformedPolicy.WithMessage("Policies must not be larger than %d bytes", policy.MaxSize)
	}
	if err != nil {
		return nil, err
	}
	rules, err := policy.Parse(text, c.bucket)
	if err != nil {
		return nil, err
	}
	if rules.Public() {
		switches, err := h.config.publicAccessBlock(c.bucket)
		if err != nil {
			return nil, err
		}
		if flagEnabled(switches, blockPolicy) {
			return nil, s3err.AccessDenied.WithReason("public_access_block")
		}
	}
	var ids []string
	if service := c.iam(); service != nil {
		if ids, err = service.Bind(c.ctx, c.client, rules.Principals()); err != nil {
			return nil, err
		}
	}
	return h.config.writeSetting(policySysmeta, packPolicy(text, ids...), http.StatusNoContent)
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
	if h.auth.policy != nil && h.auth.policy.Public() {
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
