// Package keystoneauth is the keystoneauth filter. It authorizes the requests of Keystone users,
// whom authtoken or s3token has authenticated and described in the headers of package identity.
//
// The accounts of a project are its ID with each reseller prefix. Roles on the project give
// access to those accounts, and the reseller admin and system reader roles to all accounts.
// Container ACLs grant access to "project:user", to roles on the account's own project, and to
// referrers.
//
// Names are unique only within a Keystone domain. The domain of an account's project is
// therefore recorded as the account's sysmeta Project-Domain-Id, and a name in an ACL matches
// only if no user of another domain can have been meant.
//
// If a reseller admin creates the account, its domain is _unknown until one of its operators sends
// a POST to it.
//
// # Differences from Swift
//
//   - Swift starts without authtoken, and then accepts forged identity headers.
//   - A token without a project owns no account. In Swift it can own AUTH_None.
//   - An ACL element is split at its first colon, so a project with a colon in its name must be
//     given by ID.
//   - If one prefix begins with another, an account has the roles of its own prefix.
//   - An operator who also has a system reader role sees the owner's headers.
//   - If the account cannot be read, a request that depends on its domain gets 503.
package keystoneauth

import (
	"context"
	"net/http"

	"apus/impl/client/info"
	"apus/impl/config"
	"apus/impl/middleware"
	"apus/impl/middleware/authtoken/identity"
	"apus/impl/swift/acl"
	"apus/impl/web"
)

// User is the web.Meta.User of every Keystone user. It contains no name from Keystone, because a
// tempauth filter in the same pipeline reads that field as a list of its own groups. The slash
// keeps it from being the name of an account.
const User = "keystone/user"

type filter struct {
	*settings
	next web.Handler
}

var _ middleware.Constructor = New

// New constructs the filter from its options. It fails if clients could forge identity headers.
func New(env *middleware.Env, opts *config.Section) (web.Filter, error) {
	s := readSettings(opts)
	if err := s.checkPipeline(env.Before, env.After); err != nil {
		return nil, err
	}
	return func(next web.Handler) web.Handler { return &filter{s, next} }, nil
}

func (f *filter) Serve(ctx context.Context, req *web.Request) *web.Response {
	u := f.userOf(req)
	if u != nil && req.Proof != nil && req.Proof.User == "" { // write only once: sub-requests share the Proof
		if !f.nameS3User(ctx, req, u) {
			return web.NewResponse(http.StatusServiceUnavailable)
		}
	}
	if f.allowOverrides && req.AuthorizeOverride || req.IsPreAuthorized() {
		if u != nil { // s3api may be about to create the account
			if failure := f.recordProjectDomain(ctx, req, u); failure != nil {
				return failure
			}
		}
		return f.next.Serve(ctx, req)
	}
	if u != nil {
		f.setUser(req, u)
	}
	if u != nil || f.authorizesAnonymous(req) {
		c := &caller{filter: f, user: u, unverified: identity.IsUnavailable(req.Header)}
		req.DecideFor(c, c.authorize)
		req.CleanACL = acl.Clean
	}
	resp := f.next.Serve(ctx, req)
	if id := resp.Header[projectDomainSysmeta]; len(id) > 0 && id[0] != "" {
		resp.Header.Set(projectDomainHeader, id[0])
	}
	return resp
}

// userOf returns the authenticated user of a request, or nil.
func (f *filter) userOf(req *web.Request) *user {
	switch {
	case req.Proof != nil && req.Proof.Project == "": // s3token has not accepted the signature
		return nil
	case req.Proof == nil && f.s3Only:
		identity.Strip(req.Header)
		return nil
	}
	return readUser(req.Header)
}

// setUser marks req as authenticated.
func (f *filter) setUser(req *web.Request, u *user) {
	m := req.Meta
	m.Mu.Lock() // the sub-requests of an earlier filter may be concurrent
	if m.User != User || m.UserID != u.id {
		m.User, m.UserID = User, u.id
	}
	m.Mu.Unlock()
	req.Reseller = u.roles.has(f.resellerAdminRole)
}

// currentUser returns Meta.User and Meta.UserID, which a concurrent sub-request may be setting.
func currentUser(req *web.Request) (name, id string) {
	req.Meta.Mu.Lock()
	defer req.Meta.Mu.Unlock()
	return req.Meta.User, req.Meta.UserID
}

// authorizesAnonymous reports whether this filter decides about a request without a Keystone
// user. An earlier auth filter keeps its own users and the accounts with other prefixes.
func (f *filter) authorizesAnonymous(req *web.Request) bool {
	if req.Authorize == nil || req.AuthorizeOverride {
		return true
	}
	name, _ := currentUser(req)
	// A sub-request has inherited the user's authorizer, but authtoken has found no valid token in it.
	if name == User && req.Header[identity.Status] != nil {
		return true
	}
	return req.Proof == nil && name == "" && f.manages(targetOf(req.Path).account)
}

// caller is the sender of a request. Its sub-requests are authorized for the same caller.
type caller struct {
	*filter
	user       *user // nil if anonymous
	unverified bool  // the client sent a token, but Keystone could not be asked
}

// authorize returns a denial, or nil if the request is allowed. It sets req.Owner.
func (c *caller) authorize(ctx context.Context, req *web.Request) *web.Response {
	a := accessOf(req)
	if !a.valid {
		return web.NewResponse(http.StatusNotFound)
	}
	v := c.decide(c.user, a)
	if c.user == nil && req.Proof != nil { // a signature that was refused does not make a request anonymous
		v = denied
	}
	if v == allowedInDefaultDomain {
		account := info.Account(ctx, c.next, req, a.account)
		if account.Status >= http.StatusInternalServerError {
			return web.NewResponse(http.StatusServiceUnavailable)
		}
		if v = denied; c.inDefaultDomain(account) {
			v = allowed
		}
	}
	req.Owner = v == owner
	switch {
	case v == denied:
		return c.denial(req)
	case c.user == nil:
		return nil
	}
	return c.recordProjectDomain(ctx, req, c.user)
}

// denial returns 403 for an authenticated user, 503 for one who may be, and 401 otherwise.
func (c *caller) denial(req *web.Request) *web.Response {
	name, id := currentUser(req)
	req.Meta.Log.Debug("denied", "user", id, "method", req.Method, "path", req.Path)
	switch {
	case c.user != nil, name != "" && name != User: // User may be left from an earlier sub-request
		return web.NewResponse(http.StatusForbidden)
	case c.unverified:
		req.Meta.Failures.Add(web.KeystoneDown)
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	return web.Unauthorized(web.Realm(req.Path))
}
