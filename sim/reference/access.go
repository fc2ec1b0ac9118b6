package reference

import (
	"slices"
	"strings"
)

// Action is what a request needs the right to do.
type Action string

// The actions. A bucket policy names one of the exported ones.
const (
	ReadObject   Action = "GetObject"
	WriteObject  Action = "PutObject"
	DeleteObject Action = "DeleteObject"

	// An upload that sets these attributes needs their actions too. Policies only deny them.
	SetTags      Action = "PutObjectTagging"
	SetRetention Action = "PutObjectRetention"
	SetLegalHold Action = "PutObjectLegalHold"

	listBucket Action = "ListBucket"
	administer Action = "administer"
)

// decision returns what the policy says about a request, whose version ID may be empty: whether it applies, and whether it allows.
func (s Settings) decision(u User, a Action, key, id string) (applies, allows bool) {
	p, byID := s.Policy, id != "" && a != WriteObject
	if p.Action != a || p.Key != key || byID && !p.Versioned || !byID && !p.Plain || !p.Everyone && u != Guest || p.NullID != "" && id != Null {
		return false, false
	}
	if !p.Deny && s.Block && u == Anonymous {
		return false, false
	}
	return true, !p.Deny
}

// aclAllows reports whether the Swift ACL, being the owner or a limit gives a user a right.
func (s Settings) aclAllows(u User, a Action) bool {
	switch {
	case u == Owner:
		return true
	case u == Limited, u == Excluded:
		return u == Limited
	case a == ReadObject || a == listBucket:
		return s.ACL.Public && !s.Block && (a == ReadObject || !s.ACL.Unlisted) || u == Guest && s.ACL.GuestReads
	case a == WriteObject || a == DeleteObject:
		return u == Guest && s.ACL.GuestWrites
	}
	return false
}

// may reports whether the request's user has a right.
func (x *execution) may(s Settings, a Action, key string) bool {
	switch {
	case key == Vault, x.User == Excluded:
		return x.User == Owner
	case !x.obeysAllows() && x.User != Owner && s.Policy.Deny:
		return false
	case x.User == TempURL:
		return key == x.Key
	}
	if applies, allows := s.decision(x.User, a, key, x.VersionID); applies && (!allows || x.obeysAllows()) {
		return allows
	}
	if x.usesGrants() {
		return x.bucketGrantsAllow(s, a)
	}
	return s.aclAllows(x.User, a)
}

// hasOnlyWriteACL reports whether the user of a deletion that is admitted has no other right to it than the Swift ACL.
func (x *execution) hasOnlyWriteACL(s Settings) bool {
	applies, _ := s.decision(x.User, DeleteObject, x.Key, x.VersionID)
	return x.User == Guest && !applies && !x.usesGrants()
}

// obeysAllows reports whether the bucket's policy can allow the request. Otherwise any Deny closes the bucket to all but its owner.
func (x *execution) obeysAllows() bool { return !x.Swift || x.PoliciesInSwift && x.User != TempURL }

// isPrivate reports whether a version is closed to a user whom only the bucket's ACL admits.
func (x *execution) isPrivate(v Version) bool {
	if v.Privacy.ACL == "" || v.Privacy.Owner == x.User && x.User != Anonymous {
		return false
	}
	return !slices.Contains([]User{Owner, Limited, TempURL}, x.User)
}

// keepsPrivate is isPrivate for a version that the request names, which the policy may open.
func (x *execution) keepsPrivate(s Settings, v Version, key, id string) bool {
	_, allows := s.decision(x.User, ReadObject, key, id)
	return x.isPrivate(v) && !(allows && x.obeysAllows())
}

// admit checks that the bucket exists and that the user may act on the request's key. It returns
// the settings, or false and the refusal.
func (x *execution) admit(a Action) (Settings, Result, bool) {
	s := x.settings()
	writes := a == WriteObject || a == DeleteObject
	switch {
	case !s.Exists && (x.User == Owner || x.maybe()):
		return s, notFound(), false
	case !s.Exists, !x.may(s, a, x.Key), x.Swift && writes && s.Lock, writes && s.Block && x.ACL.public():
		return s, forbidden(), false
	case writes && x.comparesDeniedETag(s, a), x.setsDeniedAttribute(s), writes && x.setsDeniedExpiry(s):
		return s, forbidden(), false
	case x.User != Owner && !x.elementary() && x.maybe(), x.mayNeedDeniedAction(s) && x.maybe():
		return s, forbidden(), false
	}
	return s, Result{}, true
}

// comparesDeniedETag reports whether a write depends on the ETag of an object that the policy forbids the user to read.
func (x *execution) comparesDeniedETag(s Settings, write Action) bool {
	id := x.VersionID
	if write == WriteObject {
		id = ""
	}
	applies, allows := s.decision(x.User, ReadObject, x.Key, id)
	return applies && !allows && strings.Trim(x.IfMatch+x.IfNoneMatch, "*") != ""
}

// denies reports whether the policy applies to the request, and denies it an action on a key.
func (x *execution) denies(s Settings, a Action, key string) bool {
	applies, allows := s.decision(x.User, a, key, "")
	return applies && !allows
}

// setsDeniedExpiry reports whether a write sets an expiry time, although the policy denies the deletion of the key.
func (x *execution) setsDeniedExpiry(s Settings) bool {
	return x.ExpiresAfter > 0 && x.denies(s, DeleteObject, x.Key)
}

// mayNeedDeniedAction reports whether a Swift request may need a further action that the policy denies everyone. That depends on
// what is stored: a POST changes a version for good, and a copy keeps the tags and the expiry time of its source.
func (x *execution) mayNeedDeniedAction(s Settings) bool {
	denied := s.Policy.Deny && s.Policy.Everyone && s.Policy.Key == x.Key
	dependsOnObject := x.Kind == Copy || x.Kind == Post && s.Versioning != ""
	return denied && dependsOnObject && x.Swift
}

// setsDeniedAttribute reports whether a request sets tags, a retention or a legal hold that the policy denies.
func (x *execution) setsDeniedAttribute(s Settings) bool {
	uploads, sets := x.Kind == Put || x.Kind == Copy || x.Kind == CreateUpload, false
	switch s.Policy.Action {
	case SetTags:
		sets = x.Tagged && (uploads || x.Kind == PutTags && x.VersionID == "") // tagging a version is another action
	case SetRetention:
		sets = uploads && x.Mode != "" || x.Kind == PutRetention
	case SetLegalHold:
		sets = uploads && x.Hold || x.Kind == PutHold
	}
	applies, allows := s.decision(x.User, s.Policy.Action, x.Key, "")
	return sets && applies && !allows && !x.Swift
}

// elementary reports whether one right is documented to suffice for the request.
func (x *execution) elementary() bool {
	if x.User == Limited && x.Key != "" && !x.Swift && x.ACL == "" && x.Kind != PutACL && x.Kind != GetACL {
		return true
	}
	switch x.Kind {
	case Put, Get, Head, Delete, List:
		return x.VersionID == "" && !x.Bulk && !x.Tagged && x.ACL == "" && !x.Hold && x.Mode == "" && !x.Bypass && (x.Kind.Reads() || !x.conditional())
	}
	return false
}
