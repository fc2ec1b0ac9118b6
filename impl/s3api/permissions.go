package s3api

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"apus/impl/access"
	"apus/impl/client/info"
	"apus/impl/s3/grants"
	"apus/impl/s3/s3err"
	"apus/impl/swift/objectlock"
)

// enforceGrants returns an error unless the S3 grants allow op. It sets c.trusted, so that a permitted operation runs with
// the rights of the account owner. It does so before the check, because the sub-request that reads the grants needs those
// rights too.
func (a *authorizer) enforceGrants(op operation) error {
	c := a.call
	if err := c.identify(); err != nil {
		return err
	}
	c.trusted = true
	switch {
	case c.bucket == "": // no grant covers ListBuckets, which is open only to the account's own users
		c.trusted = c.unsignedAccount == "" && !c.isVisitor() && c.identity().Buckets == nil
		return nil
	case op.createsBucket && !c.swiftOwner:
		return s3err.AccessDenied.WithReason("owner") // without revealing whether the bucket exists
	case op.createsBucket:
		return nil
	}
	if op.aclScope == objectScope || op.aclScope == anyScope && c.key != "" {
		query := url.Values{}
		if id, ok := c.query["versionId"]; ok {
			query.Set("version-id", id[0])
		}
		return a.requirePermission(c.bucket, c.key, query, op.permission)
	}
	return a.requirePermission(c.bucket, "", nil, op.permission)
}

// requirePermission returns an error unless the grants of a bucket, or of an object if key is not empty, give the client
// the permission p. query can select a version. A missing key is reported only to a client that may list the bucket.
func (a *authorizer) requirePermission(bucket, key string, query url.Values, p permission) error {
	c := a.call
	list, err := a.acls.grantsOf(bucket, key, query)
	if hasErrorCode(err, s3err.InvalidArgument) { // a malformed version ID, which has no grants
		if denied := a.maskMissingKey(s3err.NoSuchVersion.New(), bucket, key); !hasErrorCode(denied, s3err.NoSuchVersion) {
			return denied
		}
	}
	if err != nil {
		return a.maskMissingKey(err, bucket, key)
	}
	if list, err = a.acls.effectiveGrants(bucket, list); err != nil {
		return err
	}
	// With allow_no_owner, a bucket or object that has no recorded owner is open to the account's own users.
	u, ownerless := c.requester(), c.allowNoOwner && !c.isVisitor()
	grantee := u.owner()
	if c.isIAM() { // as at Amazon, an IAM user has only the grants of groups, even on what it has created
		grantee, ownerless = "\x00", false
	}
	if p == permOwner && list.OwnedBy(grantee, ownerless) || p != permOwner && list.Allows(grantee, grants.Permission(p), ownerless, u.projects()...) {
		return nil
	}
	return s3err.AccessDenied.WithReason("grants")
}

// requireBucketOwner returns an error unless the client owns the bucket.
func (a *authorizer) requireBucketOwner(bucket string) error {
	return a.requirePermission(bucket, "", nil, permOwner)
}

// checkSourceGrants returns an error if the grants do not let the client read a copy source.
func (a *authorizer) checkSourceGrants(o resourceRef) error {
	if !a.call.s3ACL || a.sourceAllowed {
		return nil
	}
	return a.requirePermission(o.bucket, o.key, o.versionQuery(), permRead)
}

// requireBucketAdmin guards the bucket policy, the public access block, and the notification and replication rules. It
// returns an error unless the client owns the account or a policy has allowed the operation: Swift's ACLs do not suffice.
// With s3_acl the grants have already decided.
func (a *authorizer) requireBucketAdmin() error {
	c := a.call
	if c.s3ACL || c.trusted || c.swiftOwner {
		return nil
	}
	return s3err.AccessDenied.WithReason("owner")
}

func (a *authorizer) requestsBypass() bool {
	return strings.EqualFold(a.call.header.Get(bypassHeader), "true")
}

// bypassGovernance exempts a sub-request from governance mode retention, if the client
// requests that and is allowed to.
func (a *authorizer) bypassGovernance(h http.Header, target resourceRef) error {
	bypass, err := a.mayBypass(target)
	if bypass {
		objectlock.BypassGovernance(h)
	}
	return err
}

// mayBypass reports whether the client bypasses governance mode: it must request that, and either own the bucket or be
// allowed by its policy. A client that merely lacks the permission gets false and no error, so that the version's lock
// decides. An explicit Deny, or a failure to decide, is an error.
func (a *authorizer) mayBypass(target resourceRef) (bool, error) {
	c := a.call
	if !a.requestsBypass() {
		return false, nil
	}
	v := a.decideAction("BypassGovernanceRetention", target, func(string) error {
		switch {
		case c.s3ACL:
			return a.requireBucketOwner(c.bucket)
		case c.swiftOwner:
			return nil
		}
		return errNoACL
	})
	if v.Allowed() || v.Outcome == access.NotAllowed && hasErrorCode(v.Err, s3err.AccessDenied) {
		return v.Allowed(), nil
	}
	return false, c.refusal(v)
}

// namesAccount reports whether text identifies the account that the request addresses. It can be the account's name in
// Swift or, if the client belongs to that account, the ID that GetCallerIdentity returns.
func (c *call) namesAccount(text string) bool {
	who := c.identity()
	return text == c.account() || who.Account == c.account() && c.requester().proof.HomeAccount == "" && slices.Contains(who.Principal.Accounts, text)
}

// checkExpectedOwner evaluates x-amz-expected-bucket-owner, and the corresponding header for the bucket of a copy's
// source. It returns AccessDenied unless the value names the account, or the user whom responses show as the bucket's
// owner. With s3_acl that user is the owner in the bucket's ACL; without it, the client itself.
func (a *authorizer) checkExpectedOwner() error {
	c := a.call
	for _, e := range [...]struct{ header, bucket string }{
		{"X-Amz-Expected-Bucket-Owner", c.bucket}, {"X-Amz-Source-Expected-Bucket-Owner", a.copySource.bucket},
	} {
		expected := c.header.Get(e.header)
		if expected == "" {
			continue
		}
		if c.namesAccount(expected) {
			continue
		}
		owner, shown := c.requester().owner(), c.requester().displayName()
		if c.s3ACL && e.bucket != "" {
			have := info.Container(c.ctx, c.next, c.client, c.account(), e.bucket)
			if have.Status >= http.StatusInternalServerError {
				return s3err.ServiceUnavailable.New()
			}
			list, err := c.requester().storedGrants(have.Sysmeta["s3api-acl"], have.Sysmeta["swift3-acl"])
			if err != nil {
				return err
			}
			owner, shown = cmp.Or(list.Owner, owner), cmp.Or(list.Name(list.Owner), shown)
		}
		if expected != owner && expected != shown && !(c.requester().isUser(expected) && c.requester().isUser(owner)) {
			return s3err.AccessDenied.WithReason("bucket_owner")
		}
	}
	return nil
}
