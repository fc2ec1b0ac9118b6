package access

import (
	"maps"
	"net/http"
	"slices"
	"strings"
)

// Two needs that no policy can allow.
const (
	ownership = "the rights of an owner"
	unlocking = "the end of its lock"
)

// need is an action on the account, a bucket or a key.
type need struct {
	action      string
	bucket, key string
	facts       facts
	version     *version // whose ACL applies; may be nil
	// private means that the ACL of its container does not open the version, or the one to which a part belongs.
	private bool
	// implied means that the action needs no Allow, but must not be denied.
	implied bool
}

func (n need) resource() string { return strings.TrimSuffix(n.bucket+"/"+n.key, "/") }

func (n need) String() string {
	if n.bucket == "" {
		return n.action
	}
	return n.action + " on " + n.resource()
}

// with returns the need with the value of a condition key.
func (n need) with(key, value string) need {
	known := facts{}
	maps.Copy(known, n.facts)
	known[key], n.facts = value, known
	return n
}

// as returns the need with another action. At Amazon, only PutObject has the source of a copy as a condition key.
func (n need) as(action string) need {
	n.action, n.facts = action, maps.Clone(n.facts)
	delete(n.facts, copySourceKey)
	return n
}

func onBucket(action, bucket string) need {
	return need{action: action, bucket: bucket, facts: facts{prefixKey: ""}}
}

func onKey(action, bucket, key string) need { return need{action: action, bucket: bucket, key: key} }

// onVersion returns the need of a request that names a version by its ID, or else by its key alone.
func onVersion(action string, v *version, byID bool) need {
	n := need{action: action, bucket: v.bucket, key: v.key, version: v, private: v.private, facts: facts{versionIDKey: ""}}
	if byID {
		n.action, n.facts[versionIDKey] = strings.Replace(action, "Object", "ObjectVersion", 1), v.id
	}
	if byID && v.replaced { // it is listed under its ID, but a policy for null versions still covers it
		delete(n.facts, versionIDKey)
	}
	if v.symlink == "" {
		n.facts[existingTagKey] = v.tags[classTag]
	}
	return n
}

// waysTo returns the needs of which each allows an action on a version.
func waysTo(action string, v *version) []need {
	ways := []need{onVersion(action, v, true)}
	if v.current {
		ways = append(ways, onVersion(action, v, false))
	}
	return ways
}

// accompanying returns a need that accompanies a write. Only IAM users need an Allow for it: as in Python Swift, a write ACL covers it.
func (who *identity) accompanying(n need) need {
	n.implied = !who.isIAM()
	return n
}

// allAccompanying applies accompanying to some needs.
func (who *identity) allAccompanying(needs []need) (all []need) {
	for _, n := range needs {
		all = append(all, who.accompanying(n))
	}
	return all
}

// evaluator decides what the client of a request may do.
type evaluator struct {
	deployment
	view *view // before the request
	q    *request
}

// permitsAny reports whether the client possibly has one of some needs.
func (e evaluator) permitsAny(needs []need) bool {
	return slices.ContainsFunc(needs, func(n need) bool { return e.permits(n, possibly) })
}

func (e evaluator) permits(n need, b bound) bool {
	who, rules := e.q.who, e.view.bucketOf(n.bucket).policy
	if b == possibly && e.view.bucketOf(n.bucket).closed && e.q.header[importHeader] != nil { // no policy binds the import itself
		rules = nil
	}
	obeysAllows := who.isIAM() || e.q.api == s3API || e.policiesInSwift
	switch {
	case n.action == unlocking:
		return false
	case who.kind == keyHolder && e.signatureCovers(n) && !rules.hasDeny():
		return b == possibly
	case n.action == ownership:
		return who.isOwner() && (n.bucket == "" || e.permits(n.as("PutBucketPolicy"), b))
	case who.kind == iamRoot && matchesPattern("*BucketPolicy", n.action):
		return true
	case who.kind == tempauthOwner && matchesPattern("*BucketPolicy", n.action): // with s3_acl, only if it has created the bucket
		return e.aclAllows(n, b)
	case rules.matches(deny, who, n, !b), who.policy.matches(deny, who, n, !b), who.parent != nil && who.parent.policy.matches(deny, who, n, !b):
		return false
	case !obeysAllows:
		return who.kind == tempauthOwner || n.implied || !rules.hasDeny() && e.aclAllows(n, b)
	}
	return n.implied || e.policiesAllow(rules, n, b) || e.aclAllows(n, b)
}

func (e evaluator) policiesAllow(rules *policy, n need, b bound) bool {
	who := e.q.who
	if who.kind == iamSession {
		if who.policy != nil && !who.policy.matches(allow, who, n, b) {
			return false
		}
		who = who.parent
	}
	return who.kind == iamAdmin || who.kind == iamRoot || who.policy.matches(allow, who, n, b) || rules.matches(allow, who, n, b)
}

// signatureCovers reports whether a TempURL or a form allows a need. Links and copies can lead to other objects of the container.
func (e evaluator) signatureCovers(n need) bool {
	switch q := e.q; {
	case q.signedKey == "" || n.bucket != strings.TrimSuffix(q.container, segmentsSuffix) && n.bucket != q.container:
		return false
	case strings.HasPrefix(n.action, "GetObject"):
		return true
	case q.method == http.MethodGet || q.method == http.MethodHead:
		return false
	}
	return n.key != "" && (strings.HasPrefix(e.q.object, n.key) || e.q.isForm() && strings.HasPrefix(n.key, e.q.object))
}
