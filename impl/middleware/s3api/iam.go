package s3api

import (
	"cmp"
	"io"
	"net/http"
	"net/url"
	"strings"

	"apus/impl/client/iamapi"
	"apus/impl/middleware/iam"
	"apus/impl/middleware/s3api/policy"
	"apus/impl/middleware/s3api/s3err"
	"apus/impl/middleware/s3api/signature"
	"apus/impl/web"
)

// The policies of an IAM user or session are evaluated together with the bucket policy, so its operation either runs trusted or is
// refused here. It must never fall back on the auth filter, which would judge the operation by its sub-requests: to that filter,
// PutBucketLifecycle and PutBucketTagging are the same POST.

// caller returns the IAM user or session that has signed the request, or nil.
func (c *call) caller() *iam.Caller { return iam.CallerOf(c.requester().proof) }

// rulesFor returns the policies that apply to the client in a bucket, or nil if there are none.
func (a *authorizer) rulesFor(bucket string) (*policy.Policy, error) {
	rules, err := a.config.policyOf(bucket)
	if caller := a.call.caller(); caller != nil && err == nil {
		return rules.For(caller.Rights), nil
	}
	return rules, err
}

// denial returns the error for an action that a policy has denied, or that none has allowed. Only IAM users are told why.
func (c *call) denial(r *policy.Request) error {
	e := s3err.AccessDenied.WithReason("policy")
	if caller := c.caller(); caller != nil {
		return e.WithMessage("%s", caller.Denial(r))
	}
	c.client.Meta.Explain(r.Reason)
	return e
}

// requirePublic returns an error unless Swift's read ACL lets everyone perform an action that no policy has allowed an IAM user.
func (a *authorizer) requirePublic(target resourceRef, action string) error {
	c := a.call
	if action == "GetObject" || action == "ListBucket" {
		have, err := c.container(target.bucket)
		if err != nil && !hasErrorCode(err, s3err.NoSuchBucket) {
			return err
		}
		if err == nil && iam.IsPublic(effectiveACL(have, have.ReadACL), c.client.Sub(http.MethodGet, "", source), target.key != "") {
			return nil
		}
	}
	return c.denial(&policy.Request{Action: action, Bucket: target.bucket, Key: target.key})
}

// authorizeCallerByACL is authorizeByGrants for an IAM user whose policies do not allow all of the actions.
func (a *authorizer) authorizeCallerByACL(op operation, unallowed string) error {
	c := a.call
	if c.s3ACL {
		if err := a.enforceGrants(op); !hasErrorCode(err, s3err.AccessDenied) {
			return err
		}
		return c.denial(&policy.Request{Action: unallowed, Bucket: c.bucket, Key: c.key})
	}
	err := a.requirePublic(c.object(), unallowed)
	c.trusted = err == nil
	return err
}

// authorizeCallerNew is authorizeNew for an IAM user. One who may list only some buckets gets those from ListBuckets, as with MinIO.
func (a *authorizer) authorizeCallerNew(op operation) (err error) {
	c := a.call
	target, needs := resourceRef{bucket: "*"}, []requiredAction{{action: "ListAllMyBuckets"}}
	if a.policy = a.policy.For(c.caller().Rights); op.createsBucket {
		target, needs = resourceRef{bucket: c.bucket}, c.creationActions()
	}
	unallowed, err := a.firstUnallowed(target, needs)
	a.listsSome = unallowed == "ListAllMyBuckets" && a.policy.MayAllow(c.requester().principal(), "ListBucket")
	if err == nil && unallowed != "" && !a.listsSome {
		err = c.denial(&policy.Request{Action: unallowed, Bucket: target.bucket})
	}
	c.trusted = err == nil
	return err
}

// creationActions returns what a CreateBucket needs with the settings in its headers.
func (c *call) creationActions() []requiredAction {
	needs := []requiredAction{{action: "CreateBucket"}}
	if cmp.Or(c.header.Get("X-Amz-Acl"), "private") != "private" || hasKeyPrefix(c.header, "X-Amz-Grant-") {
		needs = append(needs, requiredAction{action: "PutBucketAcl"})
	}
	if strings.EqualFold(c.header.Get("X-Amz-Bucket-Object-Lock-Enabled"), "true") {
		needs = append(needs, requiredAction{action: "PutBucketObjectLockConfiguration"}, requiredAction{action: "PutBucketVersioning"})
	}
	if c.header.Get("X-Amz-Object-Ownership") != "" {
		needs = append(needs, requiredAction{action: "PutBucketOwnershipControls"})
	}
	return needs
}

// hidesBucket reports whether ListBuckets must omit a bucket.
func (a *authorizer) hidesBucket(name string) bool {
	if !a.listsSome {
		return false
	}
	for _, action := range [...]string{"ListBucket", "GetBucketLocation"} { // the second also finds those of which the caller may list a prefix
		if d, _ := a.decide(a.policy, resourceRef{bucket: name}, action); d == policy.Allow {
			return false
		}
	}
	return true
}

// maxQueryBody bounds a request to IAM or STS. It fits the largest policy with every byte escaped.
const maxQueryBody = 128 << 10

// serveQueryProtocol authenticates a request to IAM or STS, and passes it to the iam filter.
func (c *call) serveQueryProtocol() *web.Response {
	service := c.iam()
	if service == nil {
		return service.ErrorResponse(c.client, iamapi.Errorf("NotImplemented", "%s", noSTS))
	}
	caller, params, err := c.readQueryProtocol()
	if err != nil {
		return service.ErrorResponse(c.client, err)
	}
	return service.Serve(c.ctx, c.client, caller, params)
}

func (c *call) readQueryProtocol() (*iam.Caller, url.Values, error) {
	body, err := io.ReadAll(io.LimitReader(c.client.Body, maxQueryBody+1))
	params, parseErr := url.ParseQuery(c.client.RawQuery + "&" + string(body))
	switch {
	case err != nil:
		return nil, nil, s3err.RequestTimeout.New()
	case parseErr != nil || len(body) > maxQueryBody:
		return nil, nil, iamapi.Errorf("ValidationError", "The request must be a URL-encoded form of at most %d bytes.", maxQueryBody)
	case c.client.Query().Has("SecretAccessKey"):
		return nil, nil, iamapi.Errorf("ValidationError", "SecretAccessKey must be in the body, because URLs are logged.")
	}
	for name, values := range params {
		if len(values) > 1 {
			return nil, nil, iamapi.Errorf("ValidationError", "The parameter %.64q is repeated.", name)
		}
	}
	if params.Get("Action") == "AssumeRoleWithWebIdentity" {
		return nil, params, nil
	}
	sig, s3Err := signature.ReadQueryProtocol(c.client, body, c.signing, c.clock.Now())
	if s3Err != nil {
		return nil, nil, s3Err
	} else if sig == nil {
		return nil, params, nil
	}
	c.sig, c.client.Proof = sig, sig.Proof()
	if err := c.identify(); err != nil {
		return nil, nil, err
	}
	own := &iam.Caller{Account: c.account(), Principal: c.requester().principal(), Owner: c.swiftOwner, Reseller: c.reseller}
	return cmp.Or(c.caller(), own), params, nil
}
