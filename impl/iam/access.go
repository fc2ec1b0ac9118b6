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

// admit makes a request the caller's.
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

// serveSwift passes on an admitted request of the Swift API. The response to a POST to a symlink names its target, as a read does.
func (f *filter) serveSwift(ctx context.Context, req *web.Request, c *Caller) *web.Response {
	link := req.Target()
	resp := f.next.Serve(ctx, req)
	if resp.Status == http.StatusTemporaryRedirect && !f.gate.Allows(ctx, req, c.Identity(), []effect.Effect{{Kind: effect.Read, On: link}}) {
		resp.Discard()
		return web.NewResponse(http.StatusAccepted)
	}
	return resp
}

// authorizeByACL decides as other auth filters do, without policies. ACLs cannot name IAM users, so only an administrator has more rights than anyone.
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
