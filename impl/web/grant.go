package web

import (
	"context"

	"apus/impl/swift/effect"
)

// Grant holds the decisions of auth filters about a request, and the inputs to those
// decisions. Sub-requests inherit it.
type Grant struct {
	// Authorize decides whether the request may proceed once ACL is known, like Swift's swift.authorize. An auth
	// filter sets it, preferably with [Grant.Decide] or [Grant.DecideFor]. Other filters call it through
	// [Request.CheckAccess] or [Request.Denial]. A sub-request keeps it unless created with PreAuthorized.
	Authorize Authorizer
	// Gate applies policies and Object Lock. s3api sets it before the auth filter runs, and Decide then makes it
	// part of Authorize. In a pipeline without s3api, the iam filter sets it for its own users. No other filter
	// may set it. To deny further requests, a filter that follows the auth filter wraps Authorize.
	Gate Gate
	// AuthorizeOverride is set together with Authorize by a filter that makes its own
	// decision, such as tempurl. Auth filters then pass the request through, unless configured
	// not to.
	AuthorizeOverride bool
	// CleanACL, set by an auth filter, validates and normalises the ACL in a header such as
	// X-Container-Read. If it is nil, the ACL is stored as is.
	CleanACL func(header, value string) (string, error)
	// Owner is set by the auth filter for requests of the account's owner,
	// who may see and change ACLs and sync settings.
	Owner bool
	// Reseller is set by the auth filter for requests of a reseller admin,
	// who may also change quotas.
	Reseller bool
	// ACL is the container or account ACL that applies, set by the proxy
	// before it calls Authorize.
	ACL string
	// SyncKey is the X-Container-Sync-Key of the target container. The proxy sets it before it
	// calls Authorize if the request carries a timestamp, as container-sync requests do.
	SyncKey string
	// Proof is the client's signature, for auth filters. It is nil for token and anonymous
	// requests.
	Proof *Proof
	// Verbatim is set for requests from another cluster's container-sync. A large object
	// manifest or a symlink arrives in its stored form, possibly before its target, and is
	// stored unchanged. Object versioning also sets it to archive a static symlink.
	Verbatim bool
	// Declared and CopyOf are what filters know about the request's effects; see [effect.Request]. Sub-requests do not inherit them.
	Declared []effect.Effect
	CopyOf   []effect.Target

	confined        bool // see Request.Permitted
	ownerByOverride bool // see ActsAsOwner
	gated           bool // a Gate has allowed the request in the last call of Authorize, or the request is exempt
}

// Authorizer returns the response that denies a request, or nil if it is allowed.
type Authorizer = func(context.Context, *Request) *Response

// Allow is an Authorizer that allows every request.
func Allow(context.Context, *Request) *Response { return nil }

// Gate returns the response that denies a request, or nil if it is allowed. It calls authorize for the decision of
// the auth filter, and may overrule that in either direction. sender is what was passed to [Grant.DecideFor].
type Gate = func(ctx context.Context, req *Request, sender any, authorize Authorizer) *Response

// Decide sets Authorize to an auth filter's authorizer, combined with Gate. Bucket policies do not know the sender,
// so an Allow gives it nothing, and any Deny closes a bucket to all but owners.
func (g *Grant) Decide(authorize Authorizer) { g.DecideFor(nil, authorize) }

// DecideFor is like Decide, for an auth filter that knows the sender as an access.Sender.
func (g *Grant) DecideFor(sender any, authorize Authorizer) {
	if g.Gate != nil {
		authorize = withGate(g.Gate, sender, authorize)
	}
	g.Authorize = authorize
}

func withGate(gate Gate, sender any, authorize Authorizer) Authorizer {
	return func(ctx context.Context, req *Request) *Response {
		// The gate must see only what authorize finds out about this request: the owner of
		// the source of a copy need not own its destination.
		byOverride := req.Owner && req.AuthorizeOverride
		req.Owner, req.ownerByOverride = false, byOverride
		denial := gate(ctx, req, sender, authorize)
		req.Owner, req.gated = req.Owner || byOverride, denial == nil
		return denial
	}
}

// DecideWithoutGate sets Authorize to an authorizer that applies policies and Object Lock by itself. Gate then runs only
// if an auth filter replaces that authorizer.
func (g *Grant) DecideWithoutGate(authorize Authorizer) {
	g.Authorize = func(ctx context.Context, req *Request) *Response {
		denial := authorize(ctx, req)
		req.gated = denial == nil
		return denial
	}
}

// Denial returns the response that denies the request, or nil if it is allowed. Unlike [Request.CheckAccess], it does
// not extend the permit.
func (r *Request) Denial(ctx context.Context) *Response { return r.DenialOf(ctx, r) }

// DenialOf is like [Request.Denial] for another request of the same client.
func (g *Grant) DenialOf(ctx context.Context, req *Request) *Response {
	return denialOf(ctx, req, g.Authorize, g.Gate)
}

// Except returns an authorizer that allows the requests for which isExempt is true, and decides about all others as g
// does. It is for a sub-request that a filter makes partly for itself, and partly with the client's rights.
func (g *Grant) Except(isExempt func(*Request) bool) Authorizer {
	authorize, gate := g.Authorize, g.Gate
	return func(ctx context.Context, req *Request) *Response {
		if isExempt(req) {
			req.gated = true
			return nil
		}
		return denialOf(ctx, req, authorize, gate)
	}
}

// denialOf calls authorize. It allows no request that has not passed the gate, even if an auth filter has assigned
// Authorize instead of calling Decide. Without an authorizer, every request is allowed, as in Swift.
func denialOf(ctx context.Context, req *Request, authorize Authorizer, gate Gate) *Response {
	if authorize == nil {
		return nil
	}
	if gate == nil {
		return authorize(ctx, req)
	}
	owner := req.Owner
	req.gated = false
	if denial := authorize(ctx, req); denial != nil || req.gated {
		return denial
	}
	req.Owner = owner
	return withGate(gate, nil, authorize)(ctx, req)
}

// ActsAsOwner returns, while Gate runs, the value that Owner will have afterwards. Unlike Owner at that time,
// it is also true if a filter has set Owner together with AuthorizeOverride.
func (g *Grant) ActsAsOwner() bool { return g.Owner || g.ownerByOverride }

// inherited returns the part of a Grant that a sub-request keeps. Reseller privilege is not
// inherited: as in Swift, a filter's sub-requests for a reseller are subject to normal quotas.
func (g *Grant) inherited() Grant {
	return Grant{
		Authorize: g.Authorize, Gate: g.Gate, AuthorizeOverride: g.AuthorizeOverride,
		CleanACL: g.CleanACL, Owner: g.Owner, Proof: g.Proof,
	}
}
