package s3api

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"

	"apus/impl/client/info"
	"apus/impl/middleware/s3api/policy"
	"apus/impl/middleware/s3api/s3err"
	"apus/impl/middleware/s3api/tags"
	"apus/impl/queue/multipart"
	"apus/impl/swift"
	"apus/impl/swift/objectlock"
	"apus/impl/web"
)

// The bucket policy is evaluated first. A Deny applies to every caller. An operation that it
// allows runs with the rights of the account owner. If no statement applies, ACLs decide as if
// there were no policy: the S3 grants, or Swift's ACLs when the sub-request reaches the auth
// filter.

// authorizer decides whether the client may perform an operation, from the bucket policy, the S3
// ACLs and Swift's ACLs. It records what it has allowed, and confines the sub-requests of the
// operation to that. Its fields do not change after authorize has returned.
type authorizer struct {
	call   *call
	config *bucketConfig
	acls   *aclStore

	policy        *policy.Policy // the bucket policy; nil if there is none
	copySource    resourceRef    // the copy source that has been authorized
	sourcePolicy  *policy.Policy // of the copy source's bucket; nil if there is none
	sourceAllowed bool           // the source bucket's policy allows the read
	readsSource   bool           // only the copy source is in scope
	formTags      tags.List      // tags of a POST upload, or of a copy
	steps         *atomic.Int64  // of policy evaluation, shared by the keys of DeleteObjects
	listsSome     bool           // ListBuckets shows only the buckets that the policies mention
	checkWrite    func() error   // checks write permission against the bucket's grants or ACLs
	// checkRead checks the grants of an object that the policy lets the client read or copy. It
	// is nil for all other operations.
	checkRead func() error
}

var _ subrequestAuthorizer = (*authorizer)(nil)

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

func (a *authorizer) authorizerFor(c *call) web.Authorizer { return a.withCall(c).authorizeSubrequest }

// resourceRef identifies a bucket, an object or a version.
type resourceRef struct{ bucket, key, version string }

// authorize returns an error if the client may not perform op. It runs before the body is
// read.
func (a *authorizer) authorize(op operation) error {
	if err := a.call.identify(); err != nil {
		return err
	}
	if err := a.call.checkBucketLimit(a.call.bucket); err != nil {
		return err
	}
	check := a.authorizeExisting
	if a.call.bucket == "" || op.createsBucket {
		check = a.authorizeNew
	}
	if err := check(op); err != nil {
		return err
	}
	if err := a.authorizeWrite(op); err != nil {
		return err
	}
	if err := a.checkExpectedOwner(); err != nil || !op.writesInternal {
		return err
	}
	return a.call.checkWritable()
}

// authorizeExisting applies the policy and the grants of the bucket, and those of the
// source of a copy.
func (a *authorizer) authorizeExisting(op operation) error {
	c := a.call
	if err := a.config.refreshSettings(); err != nil {
		return err
	}
	var err error
	if a.policy, err = a.rulesFor(c.bucket); err != nil && !a.ownerMayReadDespite(err) {
		return err
	}
	if a.policy == nil {
		err = a.authorizeByGrants(op)
	} else {
		err = a.authorizeByPolicy(op)
	}
	if err == nil && c.header.Get(copySource) != "" && c.client.Method == http.MethodPut && op.action == "PutObject" {
		err = a.authorizeCopySource()
	}
	return err
}

// authorizeWrite rejects a write early if neither policy nor grants have allowed it and
// Swift's ACLs would reject it later, after its body has been read and parsed.
func (a *authorizer) authorizeWrite(op operation) error {
	c := a.call
	switch {
	case isRead(c.client.Method):
		return nil
	case op.action != eachKey:
		return a.probeWrite(c.key)
	case a.policy != nil && a.policy.MayAllow(c.requester().principal(), "DeleteObject", "DeleteObjectVersion"):
		return nil // authorizeDelete decides for each key
	case a.policy != nil:
		return a.checkWrite()
	}
	return a.probeWrite(anyKey)
}

// anyKey stands for all keys of a bucket: a container's ACL is the same for each.
const anyKey = "*"

// probeWrite checks Swift's ACLs for a write to key, or to the bucket if key is empty.
func (a *authorizer) probeWrite(key string) error {
	c := a.call
	if c.trusted || c.swiftOwner {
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

// ownerMayReadDespite reports whether the account owner may read although err has made the
// policy unavailable. The owner could change the policy anyway, or read through the Swift API.
func (a *authorizer) ownerMayReadDespite(err error) bool {
	return a.call.ownerReads() && hasErrorCode(err, s3err.ServiceUnavailable)
}

// authorizeByGrants checks the S3 grants if s3_acl is enabled.
func (a *authorizer) authorizeByGrants(op operation) error {
	if !a.call.s3ACL {
		return nil
	}
	return a.enforceGrants(op)
}

// authorizeNew authorizes ListBuckets and CreateBucket, which need no existing bucket.
// CreateBucket on an existing bucket would change its ACL, which its policy may deny.
func (a *authorizer) authorizeNew(op operation) error {
	c := a.call
	if c.caller() != nil {
		return a.authorizeCallerNew(op)
	} else if c.s3ACL || !op.createsBucket {
		return a.authorizeByGrants(op)
	}
	if err := c.identify(); err != nil || c.swiftOwner {
		return err
	}
	rules, err := a.config.policyOf(c.bucket)
	if err == nil && rules != nil && rules.Denies() {
		return s3err.AccessDenied.WithReason("policy")
	}
	return err
}

func (a *authorizer) authorizeByPolicy(op operation) error {
	c := a.call
	if op.action == eachKey { // see authorizeDelete
		a.steps = new(atomic.Int64)
		c.trusted, a.checkWrite = c.s3ACL, sync.OnceValue(func() error {
			switch {
			case c.s3ACL:
				return a.requirePermission(c.bucket, "", nil, permWrite)
			case c.caller() != nil:
				return c.denial(&policy.Request{Action: "DeleteObject", Bucket: c.bucket})
			}
			return a.probeWrite(anyKey)
		})
		return nil
	}
	if op.managesPolicy && c.caller() != nil && c.swiftOwner {
		c.trusted = true
		return nil
	} else if op.managesPolicy && c.caller() == nil {
		if err := a.authorizeByGrants(op); !hasErrorCode(err, s3err.AccessDenied) && (c.s3ACL || c.swiftOwner) {
			return err // a policy must not lock out the owner
		}
	}
	unallowed, err := a.firstUnallowed(c.policyTarget(op.action), a.requiredActions(op.action, c.header))
	if err != nil {
		return err
	}
	if unallowed == "" {
		if isRead(c.client.Method) && c.key != "" {
			a.checkRead = a.deferReadGrant(c.object())
		}
		c.trusted = true
		return nil
	} else if c.caller() != nil {
		return a.authorizeCallerByACL(op, unallowed)
	}
	return a.authorizeByGrants(op)
}

// deferReadGrant returns a function that checks once whether the grants of an object let the
// client read it.
func (a *authorizer) deferReadGrant(object resourceRef) func() error {
	return sync.OnceValue(func() error {
		own := *a.call
		auth := a.withCall(&own)
		auth.checkRead, own.subrequests = nil, auth // reading the grants follows the same links
		auth.readsSource = object == a.copySource
		query := url.Values{}
		if object.version != "" {
			query.Set("version-id", object.version)
		}
		return auth.requirePermission(object.bucket, object.key, query, permRead)
	})
}

// firstUnallowed returns the first action in list that the policies do not allow, or "". It returns an
// error if they deny one.
func (a *authorizer) firstUnallowed(target resourceRef, list []requiredAction) (action string, err error) {
	for _, n := range list {
		d, err := a.decide(a.policy, target, n.action)
		if err != nil {
			return n.action, err
		}
		if d != policy.Allow && !n.implied {
			action = cmp.Or(action, n.action)
		}
	}
	return action, nil
}

// decide evaluates a policy for one action. It returns an error if the policy denies it.
func (a *authorizer) decide(rules *policy.Policy, target resourceRef, action string) (policy.Decision, error) {
	c := a.call
	q := &conditionContext{call: c, formTags: a.formTags, target: target, action: action}
	q.remembersTags = c.client.Method != http.MethodPost && (target.key == c.key || target == a.copySource)
	request := &policy.Request{
		Action: action, Bucket: target.bucket, Key: target.key, Principal: c.requester().principal(), Value: q.value, Steps: a.steps,
	}
	d, err := rules.Decide(request)
	if err == nil && d != policy.Deny && q.forgetAnonymous() { // stored policies may exclude unsigned requests by the absence of these keys
		var without policy.Decision
		if without, err = rules.Decide(request); without != policy.Allow {
			d = without
		}
	}
	if err != nil {
		return d, err
	}
	if d == policy.Deny {
		return d, c.denial(request)
	}
	if d == policy.Allow && (c.unsignedAccount != "" || c.isVisitor()) && rules.Public() {
		switches, err := a.config.publicAccessBlock(target.bucket)
		if err != nil {
			return d, err
		}
		if flagEnabled(switches, restrictPolicy) {
			d = policy.NoDecision
		}
	}
	return d, nil
}

// authorizeCopySource decides whether the client may read the source of a copy.
func (a *authorizer) authorizeCopySource() error {
	c, o := a.call, a.call.source
	var err error
	if _, parts := partsBucket(o.bucket); parts { // no policy or grant covers parts containers
		return s3err.AccessDenied.WithReason("parts")
	}
	if err := c.checkBucketLimit(o.bucket); err != nil {
		return err
	}
	rules := a.policy
	if o.bucket != c.bucket {
		if rules, err = a.rulesFor(o.bucket); err != nil {
			return err
		}
	}
	d := policy.NoDecision
	a.copySource, a.sourcePolicy = o, rules
	if rules != nil {
		if d, err = a.decide(rules, a.copySource, actionName("GetObject", o.version != "")); err != nil {
			return err
		}
	}
	if a.sourceAllowed = d == policy.Allow; a.sourceAllowed {
		a.checkRead = a.deferReadGrant(a.copySource)
	}
	switch {
	case c.s3ACL || a.sourceAllowed == c.trusted:
		return nil // the grants are checked when the source is read, or one authority covers source and destination
	case c.caller() != nil:
		err = a.requirePublic(o, actionName("GetObject", o.version != ""))
	case a.sourceAllowed:
		err = a.checkSwiftACL(http.MethodPut, c.bucket, c.key)
	default:
		from := o.bucket
		if o.version != "" { // old versions are in a container without ACLs
			have, err := c.container(o.bucket)
			if err != nil {
				return err
			}
			from = cmp.Or(have.VersionsContainer(), from)
		}
		err = a.checkSwiftACL(http.MethodGet, from, o.key)
	}
	c.trusted = err == nil
	return err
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

// checkAuthFilter returns the auth filter's decision on a request that bypasses it.
func (a *authorizer) checkAuthFilter(ctx context.Context, req *web.Request) *web.Response {
	c := a.call
	r := c.client.Sub("TEST", "", source)
	r.Logged = true
	r.SetSwift("v1", swift.Path{Account: c.account()})
	c.next.Serve(ctx, r).Discard()
	if r.Authorize == nil {
		return web.NewResponse(http.StatusForbidden)
	}
	return r.Authorize(ctx, req)
}

// inScope reports whether a sub-request concerns a resource that the policy was evaluated for.
// A part is in scope only if the operation itself addresses it or a manifest reads it: a symlink,
// a DLO or a nested manifest that is being deleted can name the parts of any version.
func (a *authorizer) inScope(req *web.Request) bool {
	c := a.call
	_, path, _ := req.Swift()
	if path.Account != c.account() || path.IsAccount() {
		return path.Account == c.account() && a.listsSome && req.Source == source
	}
	if isPart(path) && req.Source != source && (req.Source != sloSource || !isRead(req.Method)) {
		return false
	}
	target := resourceRef{bucket: c.bucket, key: c.key}
	if a.readsSource {
		target = a.copySource
	}
	if path.IsContainer() && req.Method == http.MethodGet && (req.Source == dloSource || req.Source == staticwebSource) {
		// Permission to read an object does not include listing other keys. The prefix "key/" also matches
		// the parts of some of those, so it must not be one that another user has chosen.
		prefix := req.Query().Get("prefix")
		return (target.hasSegments(path.Container, prefix) || a.copySource.hasSegments(path.Container, prefix)) && !a.mayFollowForeignLink()
	}
	if _, inParts := partsBucket(path.Container); inParts && path.IsObject() && !isPart(path) && req.Source != source && a.mayFollowForeignLink() {
		return false // the segments of Swift clients have no upload ID, which would tell their key
	}
	return target.contains(path) || a.copySource.contains(path)
}

// The Source of the sub-requests of filters that list a container to respond to the GET of an object.
const (
	dloSource       = "DLO"
	staticwebSource = "SW"
)

// hasSegments reports whether a listing is confined to the segments of t.
func (t resourceRef) hasSegments(container, prefix string) bool {
	return t.key != "" && container == t.bucket+uploadsSuffix && strings.HasPrefix(prefix, t.key+"/")
}

// contains reports whether path is t, or one of its parts or versions.
func (t resourceRef) contains(path swift.Path) bool {
	switch {
	case t.bucket == "" || bucketOf(path.Container) != t.bucket:
		return false
	case path.IsContainer(), t.key == "":
		return true
	case path.Container == t.bucket:
		return path.Object == t.key
	}
	key, id := multipart.SplitPartName(path.Object)
	return key == t.key || path.Object == t.key && !multipart.IsUploadID(id) || strings.HasPrefix(path.Object, "\x00"+t.key+"\x00")
}

// bucketOf returns the bucket that a parts or versions container belongs to, or else the
// container itself.
func bucketOf(container string) string {
	bucket, _ := objectlock.BucketOf(container[strings.LastIndexByte(container, 0)+1:])
	return bucket
}

// authorizeSubrequest authorizes a sub-request of an operation that a policy or grants have
// allowed. Symlinks and large objects may lead out of scope, where Swift's ACLs decide. Grants
// extend to reading the entire account, except for the parts of other objects and for buckets
// whose policy has a Deny, and only through objects that no one but the account owner can have
// turned into links. A policy extends only to the objects that it lets the client read.
func (a *authorizer) authorizeSubrequest(ctx context.Context, req *web.Request) *web.Response {
	c := a.call
	if a.inScope(req) {
		return nil
	}
	_, path, _ := req.Swift()
	a.noteTarget(path)
	switch {
	case !c.s3ACL || path.Account != c.account() || isPart(path) || c.requester().limited() || c.caller() != nil:
		return a.checkAuthFilter(ctx, req)
	case c.swiftOwner || path.IsAccount():
		return nil
	case req.Source == staticwebSource && !a.policyAllowsRead(path):
		return a.checkAuthFilter(ctx, req)
	case a.checkRead != nil && !c.readsTags && (path.IsObject() || req.Method == http.MethodGet) && !a.policyAllowsRead(path) && a.checkRead() != nil:
		return a.checkAuthFilter(ctx, req)
	case !isRead(req.Method) || a.mayFollowForeignLink() && !a.downloadsAllowedSegment(req, path):
		return a.checkAuthFilter(ctx, req)
	case path.IsObject() || req.Method == http.MethodGet:
		return c.deniedByPolicy(ctx, req)
	}
	return nil
}

// policyAllowsRead reports whether the policy of the request's bucket, or of the copy source's,
// lets the client read another object in that bucket: a symlink's target, a segment, or a page
// that the staticweb filter serves.
func (a *authorizer) policyAllowsRead(path swift.Path) bool {
	bucket, rules := a.call.bucket, a.policy
	if from := a.copySource.bucket; from != "" && bucketOf(path.Container) == from {
		bucket, rules = from, a.sourcePolicy
	}
	if path.Container == multipart.VersionsContainer(bucket) { // only a key's link leads there
		path = multipart.UploadOf(path, "").Object()
	}
	if rules == nil || a.call.readsTags || !path.IsObject() || path.Container != bucket {
		return false
	}
	d, err := a.decide(rules, resourceRef{bucket: bucket, key: path.Object}, "GetObject")
	return err == nil && d == policy.Allow
}

// denyOutOfScope is the Veto hook of an S3 request. It applies deniedByPolicy to
// out-of-scope sub-requests that Swift's ACLs allow.
func (a *authorizer) denyOutOfScope(ctx context.Context, req *web.Request) *web.Response {
	if a.inScope(req) {
		return nil
	}
	return a.call.deniedByPolicy(ctx, req)
}

// authorizeDelete authorizes one key of DeleteObjects and returns the authorizer to delete it
// with. If the bucket has a policy, that authorizer belongs to a copy of the call for this key.
// The copy bypasses Swift's ACLs if the policy or, with s3_acl, a grant allows the deletion.
func (a *authorizer) authorizeDelete(d *deleteEntry) (*authorizer, error) {
	c := a.call
	if a.policy == nil {
		return a, nil
	}
	target := resourceRef{c.bucket, d.key, d.version}
	unallowed, err := a.firstUnallowed(target, a.requiredActions(actionName("DeleteObject", d.version != ""), d.conditions))
	all := unallowed == ""
	if err == nil && !all {
		err = a.checkWrite()
	}
	auth := a.narrowed() // the policy was evaluated for this key only
	auth.call.key, auth.call.trusted = d.key, all || c.s3ACL
	return auth, err
}

// narrowed returns an authorizer for a copy of the call, whose scope the caller can then reduce.
func (a *authorizer) narrowed() *authorizer {
	own, client := *a.call, *a.call.client
	auth := a.withCall(&own)
	own.client, own.subrequests = &client, auth
	client.Veto, client.Review = auth.denyOutOfScope, auth.review
	if own.unsignedAccount != "" {
		own.setAnonymous()
	}
	return auth
}

// maskNotFound applies maskMissingKey to the error of a GET or HEAD. With s3_acl,
// requirePermission has already done so.
func (a *authorizer) maskNotFound(err error) error {
	c := a.call
	if a.policy == nil || c.key == "" || !isRead(c.client.Method) {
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
	rules, denied := a.rulesFor(bucket)
	d := policy.NoDecision
	if rules != nil {
		listing := *c
		listing.query = url.Values{"prefix": {key}}
		d, denied = a.withCall(&listing).decide(rules, resourceRef{bucket: bucket}, "ListBucket")
	}
	switch {
	case denied != nil, d == policy.Allow:
	case c.s3ACL:
		denied = a.requirePermission(bucket, "", nil, permRead)
	case c.caller() != nil:
		denied = a.requirePublic(resourceRef{bucket: bucket}, "ListBucket")
	case c.trusted && rules != nil:
		denied = a.checkSwiftACL(http.MethodGet, bucket, "")
	}
	return cmp.Or(denied, err)
}
