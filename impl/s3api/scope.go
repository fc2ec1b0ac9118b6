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

func (a *authorizer) authorizerFor(c *call) web.Authorizer { return a.withCall(c).authorizeSubrequest }

// narrowed returns an authorizer for a copy of the call, whose scope the caller can then reduce.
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
	return r.DenialOf(ctx, req)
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

// followsToCurrent reports whether a sub-request for a key reads its current version because a symlink or a manifest names it.
func followsToCurrent(req *web.Request) bool {
	switch req.Source {
	case symlinkSource:
		return true
	case dloSource, sloSource: // these filters also read the manifest itself again
		return isRead(req.Method) && !req.Query().Has("version-id")
	}
	return false
}

// addressesParts reports whether a sub-request is the operation's own, or reads for a manifest. The versioning
// filter takes over a PUT if someone has enabled it in the parts container.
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
	key, id := objectlock.SplitPartName(path.Object)
	return key == t.key || path.Object == t.key && !objectlock.IsUploadID(id) || strings.HasPrefix(path.Object, "\x00"+t.key+"\x00")
}

// bucketOf returns the bucket that a parts or versions container belongs to, or else the
// container itself.
func bucketOf(container string) string {
	bucket, _ := objectlock.BucketOf(container[strings.LastIndexByte(container, 0)+1:])
	return bucket
}

// gate is the web.Gate of an S3 request, for the sub-requests that reach the auth filter.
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

// decideDeclared decides about what a filter has declared that a sub-request in scope does to other keys, as legacy versioning does to its archive.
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

// decideOutOfScope has the gate decide about a sub-request, given the decision of the ACLs.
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

// authorizeSubrequest authorizes a sub-request of a trusted operation.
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
