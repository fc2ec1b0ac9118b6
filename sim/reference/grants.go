package reference

import (
	"fmt"
	"net/http"
	"slices"
)

// ObjectACL is the ACL that an S3 request gives an object. All but GuestRead are canned ACLs.
type ObjectACL string

// The ACLs.
const (
	Private            ObjectACL = "private"
	PublicRead         ObjectACL = "public-read"
	AuthenticatedRead  ObjectACL = "authenticated-read"
	BucketOwnerControl ObjectACL = "bucket-owner-full-control"
	GuestRead          ObjectACL = "guest-read"
)

func (a ObjectACL) public() bool { return a == PublicRead || a == AuthenticatedRead }

// Grants are the owner and the ACL of an object, if [Config.S3ACL] is set. The zero value stands for
// an object of the Swift API, which has no owner and is closed to all S3 clients.
type Grants struct {
	Owner User
	ACL   ObjectACL
}

// newGrants returns the grants of an ACL. One that names only the object's owner is Private.
func newGrants(owner User, acl ObjectACL) Grants {
	if acl == "" || acl == BucketOwnerControl && owner == Owner || acl == GuestRead && owner == Guest {
		acl = Private
	}
	return Grants{owner, acl}
}

// String returns the value of the field Value in the response to GetACL.
func (g Grants) String() string { return fmt.Sprintf("%s(%s)", g.ACL, g.Owner) }

// permission is what a request needs of an object's grants.
type permission int

const (
	toRead permission = iota
	toControl
	toOwn
)

func (g Grants) allow(s Settings, u User, p permission) bool {
	switch {
	case g.ACL == "":
		return false
	case u == g.Owner && u != Anonymous, g.ACL == BucketOwnerControl && u == Owner && p != toOwn:
		return true
	case p != toRead, g.ACL.public() && s.Block:
		return false
	}
	return g.ACL == PublicRead || g.ACL == AuthenticatedRead && u != Anonymous || g.ACL == GuestRead && u == Guest
}

// usesGrants reports whether S3 grants decide about the request instead of Swift's ACLs.
func (x *execution) usesGrants() bool { return x.S3ACL && !x.Swift }

// grantsOfWrite returns the grants that the request gives a new object.
func (x *execution) grantsOfWrite() Grants {
	if !x.usesGrants() {
		return Grants{}
	}
	return newGrants(x.User, x.ACL)
}

// bucketGrantsAllow is aclAllows for S3 grants. It leaves the grants of objects to lookUpGranted.
func (x *execution) bucketGrantsAllow(s Settings, a Action) bool {
	switch k := x.Kind; {
	case x.User == Forger:
		return false
	case a == ReadObject, k == PutACL, k == GetACL, k == PutTags, k == GetTags, k == PutRetention, k == PutHold:
		return true
	case a != administer:
	case k == Abort, k == PutSetting && x.Setting == VersioningSetting:
		a = WriteObject
	case k == ListParts, k == ListUploads, k == ListVersions, k == GetSetting && (x.Setting == VersioningSetting || x.Setting == LockSetting):
		a = listBucket
	}
	return s.aclAllows(x.User, a)
}

// lookUpGranted is like lookUp, but also applies the grants of the version.
func (x *execution) lookUpGranted(s Settings, l level, name, id string, p permission) (Version, Result, bool) {
	v, refusal, ok := x.lookUp(l, name, id)
	if !x.usesGrants() {
		if ok && p == toRead && x.keepsPrivate(s, v, name, id) {
			return Version{}, forbidden(), false
		}
		return v, refusal, ok
	}
	_, byPolicy := s.decision(x.User, ReadObject, name, id)
	byPolicy = byPolicy && p == toRead && x.Kind != GetTags
	if x.User != Owner && x.contended() { // each check reads the settings anew
		s = x.settings()
	}
	if ok && v.Layout == Symlink { // the grants are the target's
		target, _, found := x.lookUp(l, v.Source, "")
		_, reachable := s.decision(x.User, ReadObject, v.Source, "")
		byPolicy = byPolicy && (reachable || x.User == Owner) // Swift's ACLs decide about the target
		if v.Source == Vault && x.Kind == GetACL {            // its own bucket may disable them
			return Version{}, unspecified(), false
		}
		if v.Grants = target.Grants; (!found || v.SourceETag != "") && !x.Result.OK() || target.Layout > Multipart {
			return Version{}, unspecified(), false
		}
	}
	// A key that is deleted after its grants were read gets 404 from every client.
	hidden := !ok && !s.aclAllows(x.User, listBucket) && (refusal.Status == http.StatusNotFound && !x.inFlux() || !x.maybe())
	if ok && !byPolicy && !v.Grants.allow(s, x.User, p) || hidden {
		return Version{}, forbidden(), false
	}
	return v, refusal, ok
}

// followsLink reports whether the user may read the objects of the bucket to which a version refers.
func (x *execution) followsLink(s Settings, v Version) bool {
	if x.usesGrants() {
		return v.Layout == Symlink // lookUpGranted has checked the target
	}
	return s.aclAllows(x.User, ReadObject)
}

func (x *execution) getACL() Result {
	s, refusal, ok := x.admit(administer)
	if !ok {
		return refusal
	}
	v, refusal, ok := x.lookUpGranted(s, anyReplica, x.Key, x.VersionID, toControl)
	if !ok {
		return refusal
	}
	return success().with(Value, v.Grants)
}

func (x *execution) putACL() Result {
	s, refusal, ok := x.admit(administer)
	if !ok {
		return refusal
	}
	v, refusal, ok := x.target(s, toControl)
	if refusal.Status == http.StatusForbidden && x.overlaps(func(o *Record) bool { return o.Kind == PutACL && o.Key == x.Key }) {
		v, refusal, ok = x.lookUpGranted(s, anyReplica, x.Key, x.VersionID, toControl) // it was authorized before the other took effect
	}
	switch {
	case !ok:
		return refusal
	case s.Block && x.ACL.public():
		return forbidden()
	case v.Layout == Symlink:
		return status(http.StatusNotImplemented)
	}
	x.amend(s, v.Step, func(v *Version) { v.Grants = newGrants(v.Grants.Owner, x.ACL) })
	return success()
}

// GrantsDiffer reports whether a key has had different grants since the replicas last agreed, or gets others in the round.
func (c *Checker) GrantsDiffer(key string, round ...*Record) bool {
	seen, states := map[Grants]bool{}, slices.Clone(c.past)
	for _, r := range round {
		if r.Key == key && !r.Kind.Reads() && (r.Result.OK() || r.Result.Indefinite()) {
			states = append(states, predict(c.Config, c.states[0], *r, success()))
		}
	}
	for _, b := range states {
		for _, v := range b.Keys[key].Versions {
			seen[v.Grants] = true
		}
	}
	return len(seen) > 1
}
