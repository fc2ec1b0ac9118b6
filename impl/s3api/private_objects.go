package s3api

import (
	"net/http"

	"apus/impl/access"
	"apus/impl/s3/replication"
	"apus/impl/swift"
	"apus/impl/swift/effect"
)

// Swift has no ACLs for objects. An object that S3 has made private has a mark instead, which keeps its container's
// ACL from opening it; see [access.PrivateHeader]. An object without the mark has the ACL of its bucket.

// objectACLHeader, an extension of GetObjectAcl, is "private" for an object with the mark. In a private bucket, the
// object's grants do not show whether it has the mark.
const objectACLHeader = replication.ACLHeader

// isPrivateACL reports whether a canned ACL names only the owners of the object and the bucket.
func isPrivateACL(canned string) bool {
	return canned == "private" || canned == "bucket-owner-read" || canned == ownerFullControlACL
}

// copyKeepsACL reports whether a copy replaces its own source and names no ACL, which is how clients change metadata. Such
// a copy of a private object stays private.
func (c *call) copyKeepsACL() bool {
	namesACL := c.header.Get("X-Amz-Acl") != "" || c.hasGrantHeaders()
	return c.on(c.source).SameKey(c.on(c.object())) && !namesACL && !c.query.Has("uploadId")
}

// changePrivacy adds to change the sysmeta that sets or removes an object's private mark. object is the object's current
// header. If the object is already as private asks, nothing is added.
func (c *call) changePrivacy(change, object http.Header, private bool) {
	switch {
	case private && !access.IsPrivate(object):
		change.Set(access.PrivateHeader, c.identity().PrivateMark())
	case !private && access.IsPrivate(object):
		change.Set(access.PrivateHeader, "")
	}
}

// guardPrivateObjects is called for a read that no policy has allowed, so that Swift's ACLs decide. It makes the read fail
// if the object turns out to be private, unless the client owns it or needs no container ACL. It does nothing for the
// account's owner, or with s3_acl, where the object's grants decide.
func (a *authorizer) guardPrivateObjects(object resourceRef) {
	c := a.call
	if c.s3ACL || c.swiftOwner {
		return
	}
	access.GuardPrivateObjects(c.client, c.identity(), c.on(object), func() bool { return a.allowedWithoutACL(http.MethodGet, object) })
}

// mayPublish reports whether the client may remove the private mark from the request's object while s3_acl is off. object
// is the object's header. The bucket's write ACL does not suffice for that.
func (a *authorizer) mayPublish(object http.Header) bool {
	c := a.call
	return a.byPolicy || c.identity().Owns(object) || a.allowedWithoutACL(http.MethodPut, c.object())
}

// checkChangeOfPrivacy checks a PutObjectAcl that sets or removes an object's private mark. The bucket's write ACL allows
// such a change only because its holder could also upload the object again with that canned ACL. If the client has no more
// than the write ACL, checkChangeOfPrivacy therefore returns an error if a policy would deny that PutObject.
func (a *authorizer) checkChangeOfPrivacy(canned string) error {
	c := a.call
	if a.byPolicy || c.swiftOwner || a.allowedWithoutACL(http.MethodPut, c.object()) {
		return nil
	}
	upload := *c
	upload.header = c.header.Clone()
	upload.header.Set("X-Amz-Acl", canned) // the request may have a document instead
	putObject := effect.ForAction("PutObject", c.on(c.object()), effect.Implied)
	if v := a.withCall(&upload).decide([]effect.Effect{putObject}, noACL); !v.Allowed() {
		return c.refusal(v)
	}
	return nil
}

// allowedWithoutACL reports whether the auth filter admits a request for an object whatever the container's ACLs say.
func (a *authorizer) allowedWithoutACL(method string, object resourceRef) bool {
	c := a.call
	r := c.client.Sub(method, "", source)
	r.SetSwift("v1", swift.Path{Account: c.account(), Container: object.bucket, Object: object.key})
	denial := a.checkAuthFilter(c.ctx, r)
	if denial != nil {
		denial.Discard()
	}
	return denial == nil
}
