package access

import (
	"context"
	"net/http"
	"net/url"
	"slices"

	"apus/impl/swift/effect"
	"apus/impl/web"
)

// An object is private if an S3 request has given it an ACL that names only its owners. As at Amazon, the ACL of its bucket
// then does not open it, in either API. All other rights do: policies, TempURLs, and those to the whole account.

// PrivateHeader marks a private object with the [Identity.PrivateMark] of the user who has made it so (format version 15).
const PrivateHeader = "X-Object-Sysmeta-S3api-Private"

// nobody is the mark of a sender who owns nothing.
const nobody = "by="

// PrivateMark returns the value of PrivateHeader for an object that the sender makes private. For a user of tempauth or
// Keystone, that is "by=" and the escaped name, as in "by=test%3Atester". For any other sender it is "by=" alone, which
// makes no one the owner: as at Amazon, an IAM user owns nothing.
func (who *Identity) PrivateMark() string {
	if who.Class != Configured {
		return nobody
	}
	return nobody + url.QueryEscape(who.Principal.Key)
}

// IsPrivate reports whether a header is that of a private object. It reports false for the symlink by which a versioned
// bucket points to a key's current version. That link's copy of the mark can be outdated, so only the version's own
// counts.
func IsPrivate(object http.Header) bool {
	return object.Get(PrivateHeader) != "" && object.Get("X-Object-Sysmeta-Versions-Symlink") == ""
}

// Owns reports whether the sender has made an object private.
func (who *Identity) Owns(object http.Header) bool {
	mark := object.Get(PrivateHeader)
	return mark != nobody && mark == who.PrivateMark()
}

// GuardPrivateObjects serves a read that an ACL has allowed, but no policy. Whether the object is private shows only in
// its response, so the function adds a check of that response to the request's permit. A private object under key
// passes only if the sender has made it private, or if allowedWithoutACL reports that the auth filter admits the sender
// whatever the container's ACL says.
func GuardPrivateObjects(req *web.Request, who *Identity, key effect.Target, allowedWithoutACL func() bool) {
	req.Meta.Permit.Guard(key, func(object http.Header) bool {
		if !IsPrivate(object) || who.Owns(object) || allowedWithoutACL() {
			return true
		}
		req.Meta.Explain("The object's ACL is private, so the bucket's ACL does not open it. A policy can.")
		return false
	})
}

// guardPrivateObjects applies GuardPrivateObjects to a read that may rest on the container's ACL.
func (l *lookUp) guardPrivateObjects(on effect.Target, authorize web.Authorizer) {
	readsObject := on.Key != "" && !on.Part && !effect.Writes(l.req.Method)
	if !readsObject || l.req.ACL == "" {
		return
	}
	withoutACL := *l.req
	withoutACL.ACL = ""
	GuardPrivateObjects(l.req, l.who, on, func() bool { return admits(l.ctx, authorize, withoutACL) })
}

// admits reports whether authorize allows a request. It takes a copy, because authorize may change the request's
// fields.
func admits(ctx context.Context, authorize web.Authorizer, req web.Request) bool {
	denial := authorize(ctx, &req)
	if denial != nil {
		denial.Discard()
	}
	return denial == nil
}

// dropCopiedPrivacy removes PrivateHeader from h, the header of a copy. The copy has inherited it from its source, but
// an ACL belongs to one object. A copy onto the same key keeps the header, because that is how clients change metadata.
func dropCopiedPrivacy(h http.Header, sources []effect.Target, to effect.Target) {
	if !slices.ContainsFunc(sources, to.SameKey) {
		delete(h, PrivateHeader)
	}
}
