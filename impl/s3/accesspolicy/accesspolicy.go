// Package accesspolicy implements Amazon's policy language, for buckets, users, sessions and the trust of
// roles: it parses policy documents and evaluates requests against them.
//
// Nothing in a document is ignored in a way that gives a right: what cannot be enforced is rejected,
// or else counts against the request. An action that is not implemented matches no request.
//
// # Condition keys
//
//   - A value is present, absent or unknown. A condition on an unknown value holds in a Deny and
//     not in an Allow, whatever its operator, and so does a pattern with an unknown variable. Keys
//     that are not implemented are unknown.
//   - In an unsigned request, aws:userid and aws:PrincipalAccount are anonymous. Unlike at Amazon,
//     the policy must also allow the request if these keys are absent, so that a Null condition
//     excludes anonymous clients. A condition that accepts anonymous does not keep a statement from
//     being public.
//   - Header conditions apply to each request separately. A multipart upload sends most headers
//     only on creation, so a policy that denies PutObject without such a header denies the parts.
//     The exception is s3:x-amz-server-side-encryption, which is AES256 for parts and their
//     completion if new data is encrypted.
//   - s3:if-match and s3:if-none-match are absent if the header is empty, and in DeleteObjects and
//     writes of tags, ACLs and locks, which ignore these headers. In other writes, s3:if-none-match
//     is present only if it is *.
//   - An empty x-amz-… header or form field counts as absent. s3:x-amz-content-sha256 is absent in
//     presigned URLs; deny those by s3:authType.
//   - Tag names in condition keys are case-sensitive. Tags that a copy inherits from its source are
//     checked only for PutObjectTagging.
//   - s3:VersionId is the ID in the request, and absent in operations that ignore versionId. A null
//     version also has a timestamp ID. The key then has both values, whichever the request uses, so
//     a condition on it costs up to two reads from a majority, without which the request gets 503.
//     A request for null that is allowed by the timestamp ID can reach a null version that replaces
//     it meanwhile.
//
// # Actions that a request implies
//
//   - A Deny of PutObjectAcl also applies to uploads with an ACL. Unlike at Amazon, only IAM users
//     need an Allow for it, and only with s3_acl. With s3_acl, use the public access block or BucketOwnerEnforced to keep
//     uploaders from publishing their objects.
//   - A Deny of DeleteObject also applies to uploads and copies with X-Delete-At or X-Delete-After,
//     and to copies that inherit an expiry time. Only IAM users need an Allow for it.
//   - A Deny of GetObject also applies to writes and deletions with an ETag in If-Match or
//     If-None-Match, as does one of GetObjectVersion to deletions by version ID. Unlike at Amazon,
//     they need no Allow for it, so a user who may only write can test guesses of an object's MD5.
//   - Unlike at Amazon, a client that may read an object also gets the headers with its lock and
//     its number of tags.
//   - Permission to read an object does not extend to the listings of other keys that staticweb or
//     a dynamic large object needs. Swift's ACLs decide about those, and about symlink targets and
//     segments under other keys. With s3_acl, the client can also read such an object if the
//     bucket's policy allows GetObject on it, and a grant on the requested object extends to all of
//     them. Behind a link that another user may have stored, the policy extends only to the
//     segments of a static large object, and only without conditions on tags.
package accesspolicy

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"sync/atomic"

	"apus/impl/s3/s3err"
)

// Decision is the result of evaluating a policy for a request.
type Decision int

// NoDecision means that no statement applies, so something else decides, such as ACLs.
const (
	NoDecision Decision = iota
	Allow
	Deny
)

// Policy is a parsed policy.
type Policy struct {
	statements []statement
	// bound holds the unique IDs of the IAM users and roles that the policy's Principal elements named at the time when
	// the policy was stored. See Bind and statement.appliesTo.
	bound []string
	// rights are those of the caller; see For.
	rights *Rights
}

// Request is an action that a principal wants to perform.
type Request struct {
	Service string // "s3" if it is empty
	Action  string // without the service
	// Bucket and Key identify the resource. Key is empty for the bucket itself.
	Bucket, Key string
	// Prefix makes Key stand for all keys that begin with it. An Allow must then apply to all of them, and a Deny to any.
	Prefix    bool
	ARN       string // identifies a resource of another service
	Principal Principal
	// Value returns the values of a condition key, or none if the request lacks it. Keys are
	// in lower case, except for tag names. It returns ErrUnknown if it cannot tell.
	Value func(key string) ([]string, error)
	// Steps, if set, counts the work of matching for all decisions of one client request.
	Steps *atomic.Int64
	// Reason is set by a decision to deny, such as `statement 2 ("NoLogs") of the bucket policy denies it`.
	Reason string

	// optimistic makes unknown values count in the principal's favor, and not against it; see Possible.
	optimistic bool
}

type statement struct {
	name       string // for messages
	in         attachedTo
	deny       bool
	principals principals
	actions    patterns
	resources  patterns
	conditions []condition
}

// patterns matches text that any pattern in list matches or, if not is set, that none does.
type patterns struct {
	list []pattern
	not  bool
	// listens reports that the list has a pattern, other than "s3:List*", that matches s3:ListenBucketNotification. See
	// the constant listen.
	listens bool
}

func (p *patterns) match(text []rune, vars variables) bool {
	return p.not != slices.ContainsFunc(p.list, func(one pattern) bool { return one.matchRunes(text, vars) })
}

// matchPrefix is like match, but asks about the whole set of texts that begin with prefix. If all is set, it reports
// whether p matches every such text, and otherwise whether p matches at least one.
//
// It looks at one pattern at a time, so it misses the case that only several patterns together cover the set. It may
// then return false although all texts match, or true although none does.
func (p *patterns) matchPrefix(prefix []rune, all bool, vars variables) bool {
	return p.not != slices.ContainsFunc(p.list, func(one pattern) bool {
		// For a negated list the question is reversed: all texts match it if no pattern matches any of them.
		if all == p.not {
			return one.matchesAnyWith(prefix, vars)
		}
		// A pattern that matches the prefix and ends in * also matches every longer text.
		return len(one.runes) > 0 && one.runes[len(one.runes)-1] == anyText && one.matchRunes(prefix, vars)
	})
}

// Decide evaluates all statements, including those of the caller's Rights. A Deny overrides any Allow, and
// a session is denied what its session policy does not allow. If a limit is exceeded, or Value fails
// other than with ErrUnknown, Decide returns an error and the decision must not be used.
func (p *Policy) Decide(r *Request) (Decision, error) {
	e := &evaluation{Request: r, action: []rune(strings.ToLower(cmp.Or(r.Service, "s3") + ":" + r.Action))}
	e.isListen = strings.EqualFold(r.Action, listen[len("s3:"):])
	switch {
	case r.ARN != "":
		e.resource = []rune(r.ARN)
	case r.Key != "" || r.Prefix:
		e.resource = []rune(arnPrefix + r.Bucket + "/" + r.Key)
	default:
		e.resource = []rune(arnPrefix + r.Bucket)
	}
	if e.steps = r.Steps; e.steps == nil {
		e.steps = &e.ownSteps
	}
	var rights Rights
	if p.rights != nil {
		rights = *p.rights
	}
	d, by := NoDecision, (*statement)(nil)
	if by = e.findDeny(p, rights); by != nil {
		d = Deny
	} else if rights.Session != nil && e.find(false, rights.Session) == nil {
		d, r.Reason = Deny, "the session policy does not allow it"
	} else if e.find(false, rights.Policies...) != nil || e.find(false, p) != nil {
		d = Allow
	}
	if e.err != nil {
		return Deny, e.err
	} else if by != nil && e.unknownKey != "" {
		r.Reason = by.name + " denies it, since the value of " + e.unknownKey + " is unknown"
	} else if by != nil {
		r.Reason = by.name + " denies it"
	}
	return d, nil
}

// findDeny returns the first Deny statement that applies, from p, the caller's own policies or the session policy, or
// nil. It evaluates nothing after that statement, so e.unknownKey still refers to it when Decide words the reason.
func (e *evaluation) findDeny(p *Policy, rights Rights) *statement {
	if s := e.find(true, p); s != nil {
		return s
	} else if s := e.find(true, rights.Policies...); s != nil {
		return s
	}
	return e.find(true, rights.Session)
}

// find returns the first statement of the policies that applies to the request, or nil. It looks only at Deny
// statements if deny is set, and otherwise only at Allow statements. It skips nil policies.
func (e *evaluation) find(deny bool, policies ...*Policy) *statement {
	for _, p := range policies {
		for i := 0; p != nil && i < len(p.statements); i++ {
			if s := &p.statements[i]; s.deny == deny && s.appliesTo(e.Principal, p.bound) && e.applies(s) {
				return s
			}
		}
	}
	return nil
}

// DenyAll returns a policy that denies every action to every principal. It stands in for a stored policy that cannot be
// parsed.
func DenyAll() *Policy {
	all := patterns{list: []pattern{compile("*", true, false)}}
	return &Policy{statements: []statement{{name: "an unreadable policy", deny: true, principals: principals{everyone: true}, actions: all, resources: all}}}
}

// Denies reports whether the policy has any Deny statement.
func (p *Policy) Denies() bool {
	return slices.ContainsFunc(p.statements, func(s statement) bool { return s.deny })
}

// OnlyDenies returns the policy without its Allow statements.
func (p *Policy) OnlyDenies() *Policy {
	denies := slices.DeleteFunc(slices.Clone(p.statements), func(s statement) bool { return !s.deny })
	return &Policy{statements: denies, bound: p.bound, rights: p.rights}
}

// MayAllow reports whether any statement could allow the principal one of the actions,
// on some resource and under some conditions.
func (p *Policy) MayAllow(principal Principal, actions ...string) bool {
	if p.rights != nil && slices.ContainsFunc(p.rights.Policies, func(own *Policy) bool { return own.MayAllow(principal, actions...) }) {
		return true
	}
	return slices.ContainsFunc(p.statements, func(s statement) bool {
		return !s.deny && s.appliesTo(principal, p.bound) && slices.ContainsFunc(actions, func(name string) bool {
			return s.actions.match([]rune(strings.ToLower("s3:"+name)), nil)
		})
	})
}

// evaluation is one request under one policy.
type evaluation struct {
	*Request
	action, resource []rune
	isListen         bool
	err              error // the first error
	expanded         int   // bytes that variables have expanded to
	steps            *atomic.Int64
	ownSteps         atomic.Int64

	statement  *statement // the one being evaluated
	negated    bool       // its element being evaluated holds if no pattern matches
	unknownKey string     // the last of its keys whose value was unknown
}

// maxSteps bounds the matching for one client request to a fraction of a second. Wildcards take
// quadratic time in the worst case, and DeleteObjects repeats the decision for each key.
const maxSteps = 64 << 20

// charge adds steps to the matching work of the client's request, and reports whether the evaluation may go on. Beyond
// maxSteps it sets e.err, which makes Decide fail.
func (e *evaluation) charge(steps int) bool {
	if e.steps.Add(int64(steps)) > maxSteps && e.err == nil {
		e.err = s3err.AccessDenied.WithMessage("The bucket's policy takes too long to evaluate for this request.")
	}
	return e.err == nil
}

// maxExpanded limits the total expansion of a policy's variables in one request. Clients
// control some of them, and the time to match grows with their length.
const maxExpanded = 32 << 10

// listen is an action of MinIO that streams a bucket's events, which include the metadata of objects. Its name happens
// to match "s3:List*", but the author of a policy for Amazon did not mean to allow it by that pattern.
const listen = "s3:listenbucketnotification"

// applies reports whether the action, the resource and all conditions of s match the request. The caller checks the
// principal. applies also makes s the current statement of e.
func (e *evaluation) applies(s *statement) bool {
	e.statement, e.unknownKey = s, ""
	hasAction := s.actions.match(e.action, e)
	// "s3:List*" must not permit the action listen, either as the Action of an Allow or as the NotAction of a Deny.
	if e.isListen && s.deny == s.actions.not { // the patterns name what the statement leaves allowed
		hasAction = s.actions.listens != s.actions.not
	}
	return hasAction && e.hasResource(s) && !slices.ContainsFunc(s.conditions, func(c condition) bool { return !e.holds(&c) })
}

// hasResource reports whether the Resource or NotResource of s matches the request. If the request stands for all keys
// with a prefix, an Allow must match all of them and a Deny at least one. Possible reverses that.
func (e *evaluation) hasResource(s *statement) bool {
	if e.negated = s.resources.not; e.Prefix {
		return s.resources.matchPrefix(e.resource, !e.appliesInDoubt(), e)
	}
	return s.resources.match(e.resource, e)
}

// appliesInDoubt reports whether the current statement counts as applying when that cannot be determined, because it
// depends on an unknown value or on the part of a key after a prefix. To be safe, a Deny then applies and an Allow does
// not. For Possible it is the other way round.
func (e *evaluation) appliesInDoubt() bool { return e.statement.deny != e.optimistic }

// unknownMatches reports whether a pattern with an unknown variable counts as matching. It chooses the result with
// which the statement follows appliesInDoubt, so the result is inverted in a negated element such as NotResource.
func (e *evaluation) unknownMatches() bool { return e.appliesInDoubt() != e.negated }

// values returns the request's values for a condition key. known is false if they cannot be determined, and the key is
// then recorded in e.unknownKey. Any other failure is recorded in e.err, which makes Decide fail.
func (e *evaluation) values(key string) (values []string, known bool) {
	if e.err != nil {
		return nil, true
	}
	values, err := e.lookUp(key, e.statement.in)
	if errors.Is(err, ErrUnknown) {
		e.unknownKey = key
		return nil, false
	}
	e.err = err
	return values, true
}

// variable returns the text that replaces ${key}. A key with several values counts as absent, unless they are spellings
// of one name (see hasSpellings), in which case the first is used. Beyond maxExpanded, variable sets e.err.
func (e *evaluation) variable(key string) (string, presence) {
	values, known := e.values(key)
	if !known {
		return "", unknown
	} else if len(values) == 0 || len(values) > 1 && !hasSpellings(key) {
		return "", absent
	}
	if e.expanded += len(values[0]); e.expanded > maxExpanded {
		e.err = s3err.AccessDenied.WithMessage("The variables of the bucket's policy expand to more than %d bytes in this request.", maxExpanded)
		return "", absent
	}
	return values[0], present
}
