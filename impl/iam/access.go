package iam

import (
	"cmp"
	"context"
	"net/http"

	"apus/impl/access"
	"apus/impl/iam/directory"
	"apus/impl/s3/accesspolicy"
	"apus/impl/swift/acl"
	"apus/impl/swift/effect"
	"apus/impl/web"
)

// Identity returns the IAM user or session as the sender of a request for data.
func (c *Caller) Identity() *access.Identity {
	root := c.Owner && c.claims.User.Kind == directory.Account
	return &access.Identity{Class: access.IAM, Principal: c.Principal, Account: c.Account, Name: c.ARN(), Rights: c.Rights, Root: root}
}

// admit sets up the authorization of a request that c has sent: later access checks apply c's policies, and then
// authorizeByACL. It also records the user for logs. For a caller who is no owner it sets web.Meta.WithinLimit, so that
// filters use their own rights only in containers where the caller's policies allow reading, writing and deleting every
// key.
func (f *filter) admit(req *web.Request, c *Caller) {
	who, m := c.Identity(), req.Meta
	m.Mu.Lock() // the sub-requests of an earlier filter may be concurrent
	if m.User != user {
		m.User, m.UserID = user, c.Principal.DisplayName
		if !c.Owner {
			client := req.Sub(req.Method, req.Path, req.Source) // later filters change the header of req
			m.WithinLimit = func(account, container string) bool {
				return f.gate.OwnPoliciesAllow(client, who, effect.OnEveryKey(account, container))
			}
		}
	}
	m.Mu.Unlock()
	if req.Gate == nil { // the pipeline has no s3api
		req.Gate = f.gate.Check
	}
	req.DecideFor(who, c.authorizeByACL)
	req.CleanACL, req.Reseller = acl.Clean, false
}

// serveSwift passes on a request of the Swift API after admit. Swift responds to a POST to a symlink with a 307 that
// names the link's target. That reveals as much as a read, so a caller who may not read the link gets a plain 202
// instead.
func (f *filter) serveSwift(ctx context.Context, req *web.Request, c *Caller) *web.Response {
	link := req.Target()
	resp := f.next.Serve(ctx, req)
	if resp.Status == http.StatusTemporaryRedirect && !f.gate.Allows(ctx, req, c.Identity(), []effect.Effect{{Kind: effect.Read, On: link}}) {
		resp.Discard()
		return web.NewResponse(http.StatusAccepted)
	}
	return resp
}

// authorizeByACL decides as other auth filters do, without policies. ACLs cannot name IAM users, so it admits only an
// owner of the account, and the reads that a container's ACL allows everyone. No IAM user may create or delete a Swift
// account, or set its ACL.
func (c *Caller) authorizeByACL(_ context.Context, req *web.Request) *web.Response {
	_, path, ok := req.Swift()
	changesAccount := path.IsAccount() && (req.Method == http.MethodPut || req.Method == http.MethodDelete)
	switch {
	case req.Method == http.MethodOptions:
		return nil
	case !ok || changesAccount || req.Header["X-Account-Access-Control"] != nil: // account ACLs name the users of tempauth
	case path.Account == c.Account && c.Owner:
		req.Owner = true
		return nil
	case IsPublic(req.ACL, req, path.IsObject()):
		return nil
	}
	return web.NewResponse(http.StatusForbidden)
}

// IsPublic reports whether a container's read ACL lets anyone make a request.
func IsPublic(readACL string, req *web.Request, object bool) bool {
	list := acl.Parse(readACL)
	reads := req.Method == http.MethodGet || req.Method == http.MethodHead
	return reads && list.ReferrerAllowed(req.Header.Get("Referer")) && (object || list.HasGroup(acl.ReferrerListings))
}

// Denial returns the message for an action of IAM or STS that the caller's policies have not allowed.
func (c *Caller) Denial(r *accesspolicy.Request) string {
	return access.Refusal(c.ARN(), r.Service+":"+r.Action, r.ARN, cmp.Or(r.Reason, "no policy allows it"))
}
