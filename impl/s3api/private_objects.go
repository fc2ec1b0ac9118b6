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

// objectACLHeader, an extension of GetObjectAcl, is "private" for an object with the mark. In a private bucket, its grants do not show that.
const objectACLHeader = replication.ACLHeader

// isPrivateACL reports whether a canned ACL names only the owners of the object and the bucket.
func isPrivateACL(canned string) bool {
	return canned == "private" || canned == "bucket-owner-read" || canned == ownerFullControlACL
}

// copyKeepsACL reports whether a copy replaces its own source and names no ACL, which is how clients change metadata.
func (c *call) copyKeepsACL() bool {
	namesACL := c.header.Get("X-Amz-Acl") != "" || c.hasGrantHeaders()
	return c.on(c.source).SameKey(c.on(c.object())) && !namesACL && !c.query.Has("uploadId")
}

// changePrivacy adds to the change of an object's sysmeta what makes it private, or no longer so.
func (c *call) changePrivacy(change, object http.Header, private bool) {
	switch {
	case private && !access.IsPrivate(object):
		change.Set(access.PrivateHeader, c.identity().PrivateMark())
	case !private && access.IsPrivate(object):
		change.Set(access.PrivateHeader, "")
	}
}

// guardPrivateObjects guards an object that no policy lets the client read. With s3_acl, its grants decide instead of Swift's ACLs.
func (a *authorizer) guardPrivateObjects(object resourceRef) {
	c := a.call
	if c.s3ACL || c.swiftOwner {
		return
	}
	access.GuardPrivateObjects(c.client, c.identity(), c.on(object), func() bool { return a.allowedWithoutACL(http.MethodGet, object) })
}

// mayPublish reports whether the client may end the privacy of the request's object without s3_acl. The bucket's write ACL does not suffice.
func (a *authorizer) mayPublish(object http.Header) bool {
	c := a.call
	return a.byPolicy || c.identity().Owns(object) || a.allowedWithoutACL(http.MethodPut, c.object())
}

// checkChangeOfPrivacy returns an error if the client has only the bucket's write ACL, and a policy denies it PutObject.
// That ACL covers the privacy of the request's object only because its holder could also upload the object again,
// with the canned ACL that it asks for.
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
