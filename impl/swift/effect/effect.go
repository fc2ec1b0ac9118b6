// Package effect describes what a request does to the keys and buckets that clients see. Access is decided on
// effects (package access), so that a rule means the same whichever API, header or filter brings one about.
//
// A [Request] derives its effects from what the proxy stores. A filter that gives a request another
// meaning, as versioned_writes does to a version ID, declares the effects itself. Whatever
// is neither derived nor declared is [Unknown], which no policy can allow.
package effect

import (
	"net/url"
	"strings"

	"apus/impl/swift"
	"apus/impl/swift/objectlock"
)

// Kind is the class of an effect.
type Kind uint8

// The kinds of effects.
const (
	Unknown   Kind = iota // anything else, such as a setting that S3 lacks
	Read                  // reveals an object, or a bucket's setting
	List                  // reveals the names of keys or buckets
	Add                   // gives a key a new current version
	Hide                  // leaves a key without a current version, now or when it expires
	Alter                 // changes a version in place
	Destroy               // removes a version, a part or a bucket for good
	Refer                 // stores a link, which others may follow with other rights than its author's
	Configure             // creates a bucket, or changes its settings
)

// Changes reports whether an effect of this kind can change its target.
func (k Kind) Changes() bool { return k != Read && k != List && k != Refer }

// Need says who needs an Allow for an effect. A Deny applies to all of them.
type Need uint8

// The needs of effects.
const (
	// Required is what the client asks for. It takes an Allow, or else an ACL.
	Required Need = iota
	// Incidental accompanies a request, as its tags do a copy. Only IAM users need an Allow, because ACLs have no such rights.
	Incidental
	// Implied needs no Allow.
	Implied
)

// Effect is one thing that a request does.
type Effect struct {
	Kind Kind
	On   Target
	// Action is the name of the effect in policies, without "s3:". If it is empty, the kind and the bucket's versioning determine it.
	Action string
	Need   Need
	// CopyOf is the source of an Add that is a copy.
	CopyOf *Target
	// Listing has the parameters prefix, delimiter and max-keys of a List.
	Listing url.Values
}

// Target is an account, a bucket or a key. Versions and the parts of multipart uploads belong to their key.
type Target struct {
	Account, Bucket, Key string
	// Version is the ID of a version, or AnyVersion. It is empty for the current version.
	Version string
	// Prefix makes Key stand for all keys that begin with it.
	Prefix bool
	// Part is set for a part of the key, or the marker of one of its uploads.
	Part bool
}

// AnyVersion is the Version of a target that may be any of its key's versions.
const AnyVersion = "*"

// TargetOf returns the key or bucket to which a path belongs. A Swift client's own object in a parts container belongs to no other key.
func TargetOf(p swift.Path) Target {
	bucket, role := objectlock.BucketOf(p.Container)
	t := Target{Account: p.Account, Bucket: bucket, Key: p.Object}
	switch {
	case role == objectlock.Versions: // a parts container can have versions too
		if t = TargetOf(swift.Path{Account: p.Account, Container: bucket, Object: keyOfVersion(p.Object)}); p.Object != "" {
			t.Version = AnyVersion
		}
	case role == objectlock.Current || p.Object == "":
	default:
		if key, id := objectlock.SplitPartName(p.Object); key != "" && objectlock.IsUploadID(id) {
			t.Key, t.Version, t.Part = key, AnyVersion, true
		} else {
			t.Bucket = p.Container
		}
	}
	return t
}

func keyOfVersion(name string) string {
	key, _, _ := strings.Cut(strings.TrimPrefix(name, swift.Reserved), swift.Reserved)
	return key
}

// Current returns the current version of t's key.
func (t Target) Current() Target { return Target{Account: t.Account, Bucket: t.Bucket, Key: t.Key} }

func (t Target) bucket() Target { return Target{Account: t.Account, Bucket: t.Bucket} }

// AtVersion returns a version of t's key.
func (t Target) AtVersion(id string) Target {
	t = t.Current()
	t.Version = id
	return t
}

// SameKey reports whether two targets belong to the same key, or are the same bucket.
func (t Target) SameKey(u Target) bool { return t.Current() == u.Current() }

// ForAction returns the effect of an S3 action.
func ForAction(action string, on Target, need Need) Effect {
	return Effect{Kind: kindOf(action), On: on, Action: action, Need: need}
}

func kindOf(action string) Kind {
	switch action {
	case "":
		return Unknown
	case "PutObject":
		return Add
	case "DeleteObject":
		return Hide
	case "DeleteObjectVersion", "DeleteBucket", "AbortMultipartUpload", "BypassGovernanceRetention":
		return Destroy
	}
	switch {
	case strings.HasPrefix(action, "Get"):
		return Read
	case strings.HasPrefix(action, "List"):
		return List
	case strings.HasPrefix(action, "PutObject"), strings.HasPrefix(action, "DeleteObject"):
		return Alter
	}
	return Configure
}
