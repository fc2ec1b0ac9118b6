package web

import (
	"context"

	"apus/impl/swift"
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
	// CopyOf is set by the copy filter on the PUT that stores a copy.
	CopyOf *CopySource
}

// CopySource is the object that a PUT copies.
type CopySource struct {
	swift.Path
	ByVersionID bool
}

// Authorizer returns the response that denies a request, or nil if it is allowed.
type Authorizer = func(context.Context, *Request) *Response

// Decide sets Authorize to an auth filter's authorizer, combined with Review, Veto and
// Bar.
func (g *Grant) Decide(authorize Authorizer) {
	if review, inner := g.Review, authorize; review != nil {
		authorize = func(ctx context.Context, req *Request) *Response { return review(ctx, req, inner) }
	}
	denyNonOwner, denyAny := g.Veto, g.Bar
	if denyNonOwner == nil && denyAny == nil {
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

// inherited returns the part of a Grant that a sub-request keeps. Reseller privilege is not
// inherited: as in Swift, a filter's sub-requests for a reseller are subject to normal quotas.
func (g *Grant) inherited() Grant {
	return Grant{
		Authorize: g.Authorize, Veto: g.Veto, Bar: g.Bar, AuthorizeOverride: g.AuthorizeOverride, CleanACL: g.CleanACL, Owner: g.Owner, Proof: g.Proof,
		Review: g.Review,
	}
}
