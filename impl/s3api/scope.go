package s3api

import (
	"context"
	"net/http"
	"slices"
	"strings"

	"apus/impl/access"
	"apus/impl/swift"
	"apus/impl/swift/effect"
	"apus/impl/swift/objectlock"
	"apus/impl/web"
)

// The decision on an operation covers the sub-requests for its own key, and for the source of a copy. Symlinks and
// large objects lead elsewhere. The gate decides about those sub-requests, as it does in the Swift API.

var _ subrequestAuthorizer = (*authorizer)(nil)

// authorizerFor implements subrequestAuthorizer.
func (a *authorizer) authorizerFor(c *call) web.Authorizer { return a.withCall(c).authorizeSubrequest }

// narrowed returns an authorizer for a copy of the call and of the client's request. The caller can then reduce its scope,
// such as to one key of DeleteObjects or to the source of a copy, without affecting the original.
func (a *authorizer) narrowed() *authorizer {
	own, client := *a.call, *a.call.client
	auth := a.withCall(&own)
	own.client, own.subrequests = &client, auth
	client.Gate = auth.gate
	if own.unsignedAccount != "" {
		own.setAnonymous()
	}
	return auth
}

// checkAuthFilter returns the auth filter's denial, or nil, for a request that does not pass through that filter. It sends
// a TEST sub-request, on which the filter sets its Authorize callback, and applies that callback to req.
func (a *authorizer) checkAuthFilter(ctx context.Context, req *web.Request) *web.Response {
	c := a.call
	r := c.client.Sub("TEST", "", source)
	r.Logged = true
	r.SetSwift("v1", swift.Path{Account: c.account()})
	c.next.Serve(ctx, r).Discard()
	if r.Authorize == nil {
		return web.NewResponse(http.StatusForbidden)
	}
	return r.DenialOf(ctx, req)
}

// inScope reports whether the authorization of the operation already covers a sub-request. That is so if the sub-request
// concerns the operation's own bucket or key, or the source of its copy, including their versions and parts. Other
// sub-requests, such as those that follow a symlink to another key, need a decision of their own.
//
// A part is in scope only if the operation itself addresses it or a manifest reads it: a symlink, a DLO or a nested
// manifest that is being deleted can name the parts of any version.
func (a *authorizer) inScope(req *web.Request) bool {
	c := a.call
	_, path, _ := req.Swift()
	// Other accounts are never in scope. The client's own account is only for a ListBuckets that filters the listing.
	if path.Account != c.account() || path.IsAccount() {
		return path.Account == c.account() && a.listsSome && req.Source == source
	}
	if isRead(c.client.Method) && effect.Writes(req.Method) {
		return false
	}
	if isPart(path) && !addressesParts(req) {
		return false
	}
	target := resourceRef{bucket: c.bucket, key: c.key}
	if a.readsSource {
		target = a.copySource
	}
	// If the client has named a version, the decision does not cover the current version, to which a link may lead.
	namesVersion := c.query.Has("versionId") || a.copySource.version != ""
	if namesVersion && path.Container == bucketOf(path.Container) && path.IsObject() && followsToCurrent(req) {
		return false // the decision has been about the link or the manifest, which may be another version of that key
	}
	if path.IsContainer() && req.Method == http.MethodGet && (req.Source == dloSource || req.Source == staticwebSource) {
		// Permission to read an object does not include listing other keys. The prefix "key/" also matches
		// the parts of some of those, so it must not be one that another user has chosen.
		prefix := req.Query().Get("prefix")
		return (target.hasSegments(path.Container, prefix) || a.copySource.hasSegments(path.Container, prefix)) && !a.mayFollowForeignLink()
	}
	_, inParts := partsBucket(path.Container)
	swiftSegment := inParts && path.IsObject() && !isPart(path)
	if swiftSegment && req.Source != source && a.mayFollowForeignLink() {
		return false // the segments of Swift clients have no upload ID, which would tell their key
	}
	return target.contains(path) || a.copySource.contains(path)
}

// followsToCurrent reports whether a sub-request for a key reads its current version because a symlink or a manifest names
// the key.
func followsToCurrent(req *web.Request) bool {
	switch req.Source {
	case symlinkSource:
		return true
	case dloSource, sloSource: // these filters also read the manifest itself again
		return isRead(req.Method) && !req.Query().Has("version-id")
	}
	return false
}

// addressesParts reports whether a sub-request for a part comes from a filter that may access parts on behalf of the
// operation: s3api itself, the slo filter when it reads, or the versioning filter when it writes. The versioning filter
// takes over the PUT of a part if someone has enabled versioning in the parts container.
func addressesParts(req *web.Request) bool {
	switch req.Source {
	case sloSource:
		return isRead(req.Method)
	case versioningSource:
		return req.Method == http.MethodPut
	}
	return req.Source == source
}

// The Source of the sub-requests of filters that list a container to respond to the GET of an object.
const (
	dloSource       = "DLO"
	staticwebSource = "SW"
)

// symlinkSource is the Source of the sub-requests that follow a symlink.
const symlinkSource = "SYM"

// hasSegments reports whether a listing of container with prefix is confined to the segments of t, which are below "key/"
// in "bucket+segments".
func (t resourceRef) hasSegments(container, prefix string) bool {
	return t.key != "" && container == t.bucket+uploadsSuffix && strings.HasPrefix(prefix, t.key+"/")
}

// contains reports whether path is t, or one of its parts or versions. A bucket contains all its keys. The containers of
// t's bucket always count.
func (t resourceRef) contains(path swift.Path) bool {
	switch {
	case t.bucket == "" || bucketOf(path.Container) != t.bucket:
		return false
	case path.IsContainer(), t.key == "":
		return true
	case path.Container == t.bucket:
		return path.Object == t.key
	}
	// path is in the parts container, or in the versions container, where names begin with NUL, the key, and NUL.
	key, id := objectlock.SplitPartName(path.Object)
	return key == t.key || path.Object == t.key && !objectlock.IsUploadID(id) || strings.HasPrefix(path.Object, "\x00"+t.key+"\x00")
}

// bucketOf returns the bucket that a parts or versions container belongs to, or else the
// container itself.
func bucketOf(container string) string {
	bucket, _ := objectlock.BucketOf(container[strings.LastIndexByte(container, 0)+1:])
	return bucket
}

// gate is the web.Gate of an S3 request, for the sub-requests that reach the auth filter. For a sub-request in scope, the
// policies have been evaluated with the operation, so Swift's ACLs remain to be checked. For any other, both are.
func (a *authorizer) gate(ctx context.Context, req *web.Request, _ any, authorize web.Authorizer) *web.Response {
	if req.Method == "TEST" {
		return authorize(ctx, req)
	}
	reviewed := func(ctx context.Context, req *web.Request) *web.Response { return a.review(ctx, req, authorize) }
	if !a.inScope(req) {
		return a.decideOutOfScope(ctx, req, reviewed)
	} else if denial := reviewed(ctx, req); denial != nil {
		req.Meta.Explain(access.Verdict{Outcome: access.NotAllowed}.Explain())
		return denial
	}
	req.Meta.Explain("") // the proxy asks again, with the container's ACL
	return a.decideDeclared(ctx, req)
}

// decideDeclared checks the side effects of a sub-request that is in scope. A filter can declare that the sub-request also
// affects other keys, as when legacy versioning copies the old object to its archive. The authorization of the operation
// does not cover those keys, so the policies are evaluated for them. It returns the denial, or nil.
func (a *authorizer) decideDeclared(ctx context.Context, req *web.Request) *web.Response {
	c := a.call
	others := slices.DeleteFunc(slices.Clone(req.Declared), func(e effect.Effect) bool { return e.On.SameKey(req.Target()) })
	if len(others) == 0 {
		return nil
	}
	return c.gate.CheckEffects(ctx, req, access.Attempt{Sender: c.identity(), Effects: others, Signature: c.signatureValue}, web.Allow)
}

// readsKey reports whether the client's request is a GET or HEAD of a key.
func (c *call) readsKey() bool { return isRead(c.client.Method) && c.key != "" }

// decideOutOfScope evaluates the policies for a sub-request that the authorization of the operation does not cover, and
// returns the denial or nil. authorize gives the decision of the ACLs. If a read follows a symlink, the client needs the
// operation's own actions, such as GetObjectTagging, on the link's target.
func (a *authorizer) decideOutOfScope(ctx context.Context, req *web.Request, authorize web.Authorizer) *web.Response {
	c := a.call
	effects := req.Effects()
	followsLink := req.Source == symlinkSource && c.readsKey()
	if followsLink && !c.readsTags && !effects[0].On.Part {
		target := effects[0].On // the operation reveals the target's tags, ACL or lock instead of the link's
		effects = nil
		for _, e := range a.effects {
			effects = append(effects, effect.ForAction(strings.Replace(e.Action, "ObjectVersion", "Object", 1), target, e.Need))
		}
	}
	if effects == nil { // the operation is not authorized yet
		effects = req.Effects()
	}
	return c.gate.CheckEffects(ctx, req, access.Attempt{Sender: c.identity(), Effects: effects, Signature: c.signatureValue}, authorize)
}

// authorizeSubrequest takes the place of the auth filter for the sub-requests of a trusted operation, which a policy or
// the S3 grants have allowed. A sub-request out of scope, such as one that follows a symlink, is left to the auth filter
// after all, unless the grants extend to it. Even then a policy can deny it.
func (a *authorizer) authorizeSubrequest(ctx context.Context, req *web.Request) *web.Response {
	if a.inScope(req) {
		return a.decideDeclared(ctx, req)
	}
	_, path, _ := req.Swift()
	a.noteTarget(path)
	switch {
	case !a.grantsReach(req, path):
		return a.checkAuthFilter(ctx, req)
	case path.IsAccount(), path.IsContainer() && req.Method == http.MethodHead:
		return nil
	}
	check := *req
	check.Owner = a.call.swiftOwner
	return a.decideOutOfScope(ctx, &check, web.Allow)
}

// grantsReach reports whether the S3 grants that have allowed an operation also cover a sub-request out of its scope. They
// extend to reading the entire account, except for the parts of other objects, and only through objects that no one but
// the account owner can have turned into links. A policy extends only to the objects that it lets the client read.
func (a *authorizer) grantsReach(req *web.Request, path swift.Path) bool {
	c := a.call
	switch {
	case !c.s3ACL, c.isIAM(), c.identity().Buckets != nil:
		return false
	case path.Account != c.account(), isPart(path):
		return false
	case c.swiftOwner, path.IsAccount():
		return true
	case !isRead(req.Method):
		return false
	case req.Source == staticwebSource && !a.policyAllowsRead(path):
		return false
	}
	// checkRead is set if a policy has allowed the read, and the grants have not been checked. To reveal data of another
	// object, either a policy must allow reading that object too, or the grants must allow the original read.
	revealsData := !c.readsTags && (path.IsObject() || req.Method == http.MethodGet)
	if revealsData && a.checkRead != nil && !a.policyAllowsRead(path) && a.checkRead() != nil {
		return false
	}
	return !a.mayFollowForeignLink() || a.downloadsAllowedSegment(req, path)
}

// policyAllowsRead reports whether the policy of the request's bucket, or of the copy source's,
// lets the client read another object in that bucket: a symlink's target, a segment, or a page
// that the staticweb filter serves.
func (a *authorizer) policyAllowsRead(path swift.Path) bool {
	on := effect.TargetOf(path)
	isKey, inScope := on.Key != "" && !on.Part, on.Bucket == a.call.bucket || on.Bucket == a.copySource.bucket
	if a.call.readsTags || !isKey || !inScope {
		return false
	}
	return a.policiesAllow("GetObject", resourceRef{bucket: on.Bucket, key: on.Key}) // only a key's link leads to a version
}
