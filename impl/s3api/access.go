package s3api

import (
	"cmp"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"

	"apus/impl/access"
	"apus/impl/client/info"
	"apus/impl/s3/accesspolicy"
	"apus/impl/s3/s3err"
	"apus/impl/s3/tags"
	"apus/impl/swift"
	"apus/impl/swift/effect"
)

// An operation that the policies or the S3 grants allow is trusted: it runs with the rights of the account owner, within the
// scope of scope.go. If Swift's ACLs are to decide, its sub-requests reach the auth filter as the client's own. Those of
// an IAM user never do, because that filter would judge the operation by its sub-requests: PutBucketLifecycle and
// PutBucketTagging are the same POST.

// authorizer has package access decide whether the client may perform an operation. It records what has been
// allowed. Its fields do not change after authorize has returned.
type authorizer struct {
	call   *call
	config *bucketConfig
	acls   *aclStore

	rules         *accesspolicy.Policy // the bucket policy together with the client's own; nil if there are none
	effects       []effect.Effect
	byPolicy      bool          // a policy has allowed them
	newBucket     bool          // the operation needs no existing bucket, so no bucket policy can allow it
	copySource    resourceRef   // the copy source that has been authorized
	sourceAllowed bool          // the policies allow reading it
	readsSource   bool          // only the copy source is in scope
	formTags      tags.List     // tags of a POST upload, or of a copy
	steps         *atomic.Int64 // of policy evaluation, shared by the keys of DeleteObjects
	listsSome     bool          // ListBuckets shows only the buckets that the policies mention
	checkWrite    func() error  // checks write permission against the bucket's grants or ACLs
	// checkRead checks the grants of an object that the policy lets the client read or copy. It
	// is nil for all other operations.
	checkRead func() error
}

// withCall returns an authorizer with the same decisions for c, a copy of the call.
func (a *authorizer) withCall(c *call) *authorizer {
	if c == a.call {
		return a
	}
	own := *a
	own.call, own.config = c, &bucketConfig{call: c}
	own.acls = &aclStore{call: c, config: own.config}
	return &own
}

// resourceRef identifies a bucket, an object or a version.
type resourceRef struct{ bucket, key, version string }

// authorize returns an error if the client may not perform op. It runs before the body is
// read.
func (a *authorizer) authorize(op operation) error {
	if err := a.call.identify(); err != nil {
		return err
	}
	check := a.authorizeExisting
	if a.call.bucket == "" || op.createsBucket {
		check = a.authorizeNew
	}
	if err := check(op); err != nil {
		return err
	}
	if err := a.checkExpectedOwner(); err != nil || !op.writesInternal {
		return err
	}
	return a.call.checkWritable()
}

// authorizeExisting authorizes an operation on an existing bucket or a key, and the source of a copy. It records whether
// a policy has allowed the operation, and marks the call as trusted if Swift's ACLs are not to be consulted.
func (a *authorizer) authorizeExisting(op operation) (err error) {
	c := a.call
	if !c.identity().MayUse(c.on(c.object())) {
		return s3err.AccessDenied.WithReason("forbidden")
	}
	if err = a.config.refreshSettings(); err == nil {
		a.rules, err = a.rulesFor(c.bucket)
	}
	switch {
	case err != nil:
		return err
	case op.action == eachKey:
		return a.authorizeEachKey(op)
	}
	a.effects = a.effectsOf(op.action, c.policyTarget(op.action), c.header)
	v := a.decide(a.effects, func(unallowed string) error { return a.checkACLs(op, unallowed) })
	if !v.Allowed() {
		return c.refusal(v)
	}
	a.byPolicy = v.Outcome == access.ByPolicy
	c.trusted = c.trusted || a.byPolicy || c.isIAM()
	if a.byPolicy && c.readsKey() {
		a.checkRead = a.deferReadGrant(c.object())
	} else if c.readsKey() {
		a.guardPrivateObjects(c.object())
	}
	if c.header.Get(copySource) != "" && c.client.Method == http.MethodPut && op.action == "PutObject" {
		if err := a.authorizeCopySource(); err != nil {
			return err
		}
	}
	return a.probeWrite(c.key)
}

// checkACLs returns an error if the ACLs refuse an operation. unallowed is the first action that no policy has allowed.
// Without s3_acl it returns nil for all but IAM users, because the auth filter applies Swift's ACLs later, to each
// sub-request.
func (a *authorizer) checkACLs(op operation, unallowed string) error {
	switch c := a.call; {
	case c.s3ACL:
		return a.enforceGrants(op)
	case c.isIAM():
		return a.requirePublic(c.object(), unallowed)
	}
	return nil
}

// authorizeNew authorizes ListBuckets and CreateBucket. An IAM user who may list only some buckets gets those from ListBuckets, as with MinIO.
func (a *authorizer) authorizeNew(op operation) error {
	c := a.call
	a.effects, a.newBucket = []effect.Effect{{Kind: effect.List, On: c.on(resourceRef{})}}, true
	if op.createsBucket {
		a.effects = c.creationEffects()
	}
	var v access.Verdict
	switch who := c.identity(); {
	case !who.MayUse(a.effects[0].On):
		return s3err.AccessDenied.WithReason("forbidden")
	case c.isIAM():
		a.rules = a.rules.For(who.Rights)
		v = a.decide(a.effects, noACL)
		a.listsSome = v.Outcome == access.NotAllowed && !op.createsBucket && a.rules.MayAllow(who.Principal, "ListBucket")
		c.trusted = v.Allowed() || a.listsSome
	case c.s3ACL:
		return cmp.Or(a.enforceGrants(op), a.probeWrite(""))
	case c.swiftOwner:
		return nil
	default: // the response reveals the settings of an existing bucket, which its policy may hide
		a.newBucket = false
		v = access.Decide(&access.Identity{}, a.effects, &facts{a, func(string) error { return nil }})
	}
	if !v.Allowed() && !a.listsSome {
		return c.refusal(v)
	}
	return a.probeWrite("")
}

// hidesBucket reports whether ListBuckets must omit a bucket, for an IAM user who may list only some. GetBucketLocation
// suffices to show the bucket, because a user with that right may be allowed to list just a prefix.
func (a *authorizer) hidesBucket(name string) bool {
	bucket := resourceRef{bucket: name}
	return a.listsSome && !a.policiesAllow("ListBucket", bucket) && !a.policiesAllow("GetBucketLocation", bucket)
}

// policiesAllow reports whether the policies alone allow an action.
func (a *authorizer) policiesAllow(action string, target resourceRef) bool {
	return a.decideAction(action, target, noACL).Outcome == access.ByPolicy
}

// decideAction is decide for one action.
func (a *authorizer) decideAction(action string, target resourceRef, acl func(unallowed string) error) access.Verdict {
	return a.decide([]effect.Effect{effect.ForAction(action, a.call.on(target), effect.Required)}, acl)
}

// anyKey stands for all keys of a bucket: a container's ACL is the same for each.
const anyKey = "*"

// probeWrite asks the auth filter now whether Swift's ACLs allow a write to key, or to the bucket if key is empty.
// Otherwise a forbidden request would be rejected only after its body has been read and parsed.
func (a *authorizer) probeWrite(key string) error {
	c := a.call
	if c.trusted || c.swiftOwner || isRead(c.client.Method) {
		return nil
	}
	path := swift.Path{Account: c.account(), Container: c.bucket, Object: key}
	r := c.client.Sub(http.MethodPost, "", source)
	r.SetSwift("v1", path)
	if path.IsObject() {
		r.Method = http.MethodPut
	}
	denial := info.ProbeWrite(c.ctx, c.next, r)
	if denial == nil {
		return nil
	}
	return c.translateError(r, path, denial)
}

func isRead(method string) bool { return method == http.MethodGet || method == http.MethodHead }

// deferReadGrant returns a function that checks, on its first call, whether the grants of an object let the client read
// it. If a policy has allowed the read, the grants matter only when the object turns out to be a link to something that
// the policy does not cover (see grantsReach).
func (a *authorizer) deferReadGrant(object resourceRef) func() error {
	return sync.OnceValue(func() error {
		own := *a.call
		auth := a.withCall(&own)
		auth.checkRead, own.subrequests = nil, auth // reading the grants follows the same links
		auth.readsSource = object == a.copySource
		return auth.requirePermission(object.bucket, object.key, object.versionQuery(), permRead)
	})
}

// authorizeCopySource decides whether the client may read the source of a copy.
func (a *authorizer) authorizeCopySource() error {
	c, o := a.call, a.call.source
	if _, parts := partsBucket(o.bucket); parts { // no policy or grant covers parts containers
		return s3err.AccessDenied.WithReason("parts")
	}
	a.copySource = o
	v := a.decideAction("GetObject", o, a.checkSourceACL)
	if !v.Allowed() {
		return c.refusal(v)
	}
	if v.Outcome == access.ByACL {
		a.guardPrivateObjects(o)
		return nil
	}
	a.sourceAllowed, a.checkRead = true, a.deferReadGrant(o)
	if c.trusted {
		return nil
	}
	// A policy has allowed the read, so the call must become trusted to bypass Swift's ACLs. The write will then bypass
	// them too, so the destination's ACL is checked here.
	err := a.checkSwiftACL(http.MethodPut, c.bucket, c.key)
	c.trusted = err == nil
	return err
}

// checkSourceACL is checkACLs for the source of a copy.
func (a *authorizer) checkSourceACL(unallowed string) error {
	c, o := a.call, a.copySource
	switch {
	case c.s3ACL || !c.trusted:
		return nil // they are checked when the source is read
	case c.isIAM():
		return a.requirePublic(o, unallowed)
	case o.version == "":
		return a.checkSwiftACL(http.MethodGet, o.bucket, o.key)
	}
	have, err := c.container(o.bucket)
	if err != nil {
		return err
	}
	return a.checkSwiftACL(http.MethodGet, cmp.Or(have.VersionsContainer(), o.bucket), o.key) // old versions are in a container without ACLs
}

// checkSwiftACL evaluates Swift's ACLs now, rather than when a sub-request reaches the auth
// filter.
func (a *authorizer) checkSwiftACL(method, bucket, key string) error {
	c := a.call
	have, err := c.container(bucket)
	if err != nil {
		return err
	}
	r := c.client.Sub(method, "", source)
	r.SetSwift("v1", swift.Path{Account: c.account(), Container: bucket, Object: key})
	if r.ACL = have.ReadACL; method != http.MethodGet {
		r.ACL = have.WriteACL
	}
	if denial := a.checkAuthFilter(c.ctx, r); denial != nil {
		denial.Discard()
		return s3err.AccessDenied.WithReason("forbidden")
	}
	return nil
}

// authorizeEachKey authorizes DeleteObjects before its body is read. Without policies, the ACLs decide for all keys at
// once. With policies, authorizeDelete decides later for each key: authorizeEachKey then sets a.checkWrite for it, and
// refuses the request only if neither a policy nor an ACL could allow any deletion.
func (a *authorizer) authorizeEachKey(op operation) error {
	c := a.call
	if a.rules == nil {
		return cmp.Or(a.checkACLs(op, ""), a.probeWrite(anyKey))
	}
	a.steps = new(atomic.Int64)
	c.trusted, a.checkWrite = c.s3ACL, sync.OnceValue(func() error {
		switch {
		case c.s3ACL:
			return a.requirePermission(c.bucket, "", nil, permWrite)
		case c.isIAM():
			return errNoACL
		}
		return a.probeWrite(anyKey)
	})
	if a.rules.MayAllow(c.identity().Principal, "DeleteObject", "DeleteObjectVersion") {
		return nil
	}
	err := a.checkWrite()
	if c.isIAM() && hasErrorCode(err, s3err.AccessDenied) {
		return c.refusal(a.decideAction("DeleteObject", resourceRef{bucket: c.bucket}, noACL))
	}
	return err
}

// authorizeDelete authorizes one key of DeleteObjects and returns the authorizer to delete it
// with. If there are policies, that authorizer belongs to a copy of the call for this key.
func (a *authorizer) authorizeDelete(d *deleteEntry) (*authorizer, error) {
	c := a.call
	if a.rules == nil {
		return a, nil
	}
	effects := a.effectsOf(access.ActionName("DeleteObject", d.version != ""), resourceRef{c.bucket, d.key, d.version}, d.conditions)
	v := a.decide(effects, func(string) error { return a.checkWrite() })
	if !v.Allowed() {
		return nil, c.refusal(v)
	}
	auth := a.narrowed() // the policies have been evaluated for this key only
	auth.call.key, auth.call.trusted = d.key, v.Outcome == access.ByPolicy || c.s3ACL
	return auth, nil
}

// maskNotFound applies maskMissingKey to the error of a GET or HEAD. With s3_acl,
// requirePermission has already done so.
func (a *authorizer) maskNotFound(err error) error {
	c := a.call
	if a.rules == nil || c.key == "" || !isRead(c.client.Method) {
		return err
	}
	return a.maskMissingKey(err, c.bucket, c.key)
}

// maskMissingKey turns NoSuchKey and NoSuchVersion into AccessDenied for a client that may not
// list the bucket, so that the status does not reveal which keys exist.
func (a *authorizer) maskMissingKey(err error, bucket, key string) error {
	c := a.call
	if !hasErrorCode(err, s3err.NoSuchKey) && !hasErrorCode(err, s3err.NoSuchVersion) {
		return err
	}
	listing := effect.Effect{Kind: effect.List, On: c.on(resourceRef{bucket: bucket}), Listing: url.Values{"prefix": {key}}}
	v := a.decide([]effect.Effect{listing}, func(unallowed string) error {
		switch rules, err := a.rulesFor(bucket); {
		case c.s3ACL:
			return a.requirePermission(bucket, "", nil, permRead)
		case c.isIAM():
			return a.requirePublic(resourceRef{bucket: bucket}, unallowed)
		case c.trusted && rules != nil:
			return a.checkSwiftACL(http.MethodGet, bucket, "")
		default: // as in Swift, whoever may read objects learns which exist
			return err
		}
	})
	if !v.Allowed() {
		return c.refusal(v)
	}
	return err
}
