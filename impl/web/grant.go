package web

import (
	"context"

	"apus/impl/swift/effect"
)

// Grant holds the decisions of auth filters about a request, and the inputs to those
// decisions. Sub-requests inherit it.
type Grant struct {
	// Authorize, when set by an auth filter, decides whether the request may proceed once ACL
	// is known; a nil result allows it. A sub-request keeps it unless created with
	// PreAuthorized.
	Authorize func(ctx context.Context, req *Request) *Response
	// Veto, when set by a filter ahead of the auth filter, runs after the auth filter
	// has allowed a caller other than the account owner. A non-nil result denies the request.
	Veto func(ctx context.Context, req *Request) *Response
	// Bar is like Veto, but runs for every caller, including the account owner.
	Bar func(ctx context.Context, req *Request) *Response
	// Review, when set by a filter in front of the auth filter, is called in place of
	// the auth filter's decision. It can apply that decision with a different ACL.
	Review func(ctx context.Context, req *Request, authorize Authorizer) *Response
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
	// Gate, when set by a filter in front of the auth filter, combines that filter's decision with policies. It can
	// allow what the auth filter has refused.
	Gate Gate
	// Declared and CopyOf are what filters know about the request's effects; see [effect.Request]. Sub-requests do not inherit them.
	Declared []effect.Effect
	CopyOf   []effect.Target

	confined   bool // see Request.Permitted
	passedGate bool
}

// Gate decides about a request from the decision of an auth filter, and from the sender that this has passed to [Grant.DecideFor].
type Gate = func(ctx context.Context, req *Request, sender any, authorize Authorizer) *Response

// Authorizer returns the response that denies a request, or nil if it is allowed.
type Authorizer = func(context.Context, *Request) *Response

// Decide sets Authorize to an auth filter's authorizer, combined with Review, Gate, Veto and
// Bar. Bucket policies do not know the sender, so any Deny closes a bucket to all but owners.
func (g *Grant) Decide(authorize Authorizer) { g.DecideFor(nil, authorize) }

// DecideFor is like Decide, for an auth filter that knows the sender as an access.Sender.
func (g *Grant) DecideFor(sender any, authorize Authorizer) {
	authorize = g.reviewed(sender, authorize)
	denyNonOwner, denyAny := g.Veto, g.Bar
	if g.Gate == nil && denyNonOwner == nil && denyAny == nil {
		g.Authorize = authorize
		return
	}
	g.Authorize = func(ctx context.Context, req *Request) *Response {
		// Owning the source of a copy is independent of owning its destination.
		preAuthorized := req.Owner && req.AuthorizeOverride
		req.Owner = false
		denial := authorize(ctx, req)
		owner := req.Owner
		req.Owner = preAuthorized || owner
		if denial == nil && denyAny != nil {
			denial = denyAny(ctx, req)
		}
		if denial != nil || owner || denyNonOwner == nil {
			return denial
		}
		return denyNonOwner(ctx, req)
	}
}

// reviewed returns an authorizer with Gate and Review applied. A Review can refuse what the Gate has allowed, but cannot allow what it refuses.
func (g *Grant) reviewed(sender any, authorize Authorizer) Authorizer {
	gate, review, gated := g.Gate, g.Review, authorize
	if gate != nil {
		gated = func(ctx context.Context, req *Request) *Response {
			denial := gate(ctx, req, sender, authorize)
			req.passedGate = denial == nil
			return denial
		}
	}
	if review == nil {
		return gated
	}
	return func(ctx context.Context, req *Request) *Response {
		req.passedGate = false
		denial := review(ctx, req, gated)
		if denial == nil && gate != nil && !req.passedGate {
			denial = gate(ctx, req, sender, Allow)
			req.passedGate = denial == nil
		}
		return denial
	}
}

// Allow is an Authorizer that allows every request.
func Allow(context.Context, *Request) *Response { return nil }

// PassedGate reports whether Gate has allowed the request. It has not run if a filter calls Veto or Bar in place of Authorize.
func (g *Grant) PassedGate() bool { return g.passedGate }

// inherited returns the part of a Grant that a sub-request keeps. Reseller privilege is not
// inherited: as in Swift, a filter's sub-requests for a reseller are subject to normal quotas.
func (g *Grant) inherited() Grant {
	return Grant{
		Authorize: g.Authorize, Veto: g.Veto, Bar: g.Bar, AuthorizeOverride: g.AuthorizeOverride, CleanACL: g.CleanACL, Owner: g.Owner, Proof: g.Proof,
		Review: g.Review, Gate: g.Gate,
	}
}
