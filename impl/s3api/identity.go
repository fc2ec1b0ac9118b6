package s3api

import (
	"cmp"
	"slices"

	"apus/impl/access"
	"apus/impl/iam"
	"apus/impl/s3/grants"
	"apus/impl/swift/effect"
	"apus/impl/web"
)

// requester is the user who sent a request, under the names that ACLs and bucket policies use.
type requester struct {
	proof *web.Proof // nil for an anonymous request
}

func (c *call) requester() requester {
	if c.unsignedAccount != "" {
		return requester{}
	}
	return requester{c.client.Proof}
}

// owner returns the canonical name of the authenticated user, whichever access key signed
// the request. It is empty for an anonymous request.
func (u requester) owner() string {
	if u.proof == nil {
		return ""
	}
	return cmp.Or(u.proof.User, u.proof.AccessKey)
}

// displayName returns the name under which the user is shown. It must not decide on access.
func (u requester) displayName() string {
	if u.proof == nil {
		return ""
	}
	return cmp.Or(u.proof.DisplayName, u.owner())
}

// projects returns the user's Keystone project, if any.
func (u requester) projects() []string {
	if u.proof == nil {
		return nil
	}
	return nonEmpty(u.proof.Project)
}

// isVisitor reports whether the client is a user of another account, without the rights of this
// account's owner. identify must have succeeded.
func (c *call) isVisitor() bool {
	p := c.requester().proof
	return p != nil && p.HomeAccount != "" && !c.swiftOwner
}

// isUser reports whether an id is one of the names of the authenticated user.
func (u requester) isUser(id string) bool {
	return u.owner() != "" && (id == u.owner() || slices.Contains(u.proof.Aliases, id))
}

// caller returns the IAM user or session that has signed the request, or nil.
func (c *call) caller() *iam.Caller { return iam.CallerOf(c.requester().proof) }

// isIAM reports whether an IAM user or session has signed the request, as opposed to a user of an auth filter such as
// tempauth.
func (c *call) isIAM() bool { return c.caller() != nil }

// identity returns the client as policies know it. It is unidentified until identify has succeeded.
func (c *call) identity() *access.Identity {
	switch {
	case c.who != nil:
		return c.who
	case c.unsignedAccount != "":
		return access.Anyone()
	}
	return &access.Identity{}
}

// resolveIdentity returns the identity of the user whom an auth filter has authenticated.
func (c *call) resolveIdentity() *access.Identity {
	if caller := c.caller(); caller != nil {
		return caller.Identity()
	}
	p := c.client.Proof
	who := access.ConfiguredUser(c.requester().owner(), cmp.Or(p.HomeAccount, p.Account), p.Aliases, p.DisplayName)
	if who.Buckets = p.Buckets; !c.isVisitor() {
		who.Account = p.Account
	}
	return who
}

// on converts a bucket, object or version in the client's account to the form in which package access decides about it.
func (c *call) on(r resourceRef) effect.Target {
	return effect.Target{Account: c.account(), Bucket: r.bucket, Key: r.key, Version: r.version}
}

// storedGrants decodes a stored ACL and replaces the user's aliases in it with the canonical
// name.
func (u requester) storedGrants(current, legacy string) (*grants.List, error) {
	list, err := storedGrants(current, legacy)
	u.canonicalize(list)
	return list, err
}

// canonicalize replaces the aliases of the authenticated user in an ACL. Group names stay.
func (u requester) canonicalize(list *grants.List) {
	list.SetName(u.owner(), u.displayName())
	if u.isUser(list.Owner) {
		list.Owner = u.owner()
	}
	for i, g := range list.Grants {
		if u.isUser(g.Grantee) && !isPublicGrant(g) && g.Grantee != grants.LogDelivery {
			list.Grants[i].Grantee = u.owner()
		}
	}
}

// privateGrants returns an ACL that the user owns and that gives no one else access.
func (u requester) privateGrants() *grants.List {
	list, _ := grants.Canned("private", u.owner(), u.owner())
	list.SetName(u.owner(), u.displayName())
	return list
}

// xmlUser returns the requester as it appears in response documents.
func (u requester) xmlUser() user { return user{u.displayName(), u.displayName()} }
