// Package access decides whether the sender of a request may bring about its effects (package effect). [Decide] is the only
// place that combines identity policies, session policies, bucket policies, ACLs and Object Lock, for both APIs. It is pure,
// and asks for the [Facts] that it needs.
//
// s3api calls Decide for each operation. A [Gate] calls it for all other requests and sub-requests, whenever the
// proxy or a filter calls web.Request.CheckAccess or Denial. docs/concepts/access.md describes the rules.
//
// An auth filter sets Authorize with web.Grant.Decide or DecideFor, which combine it with the hook web.Grant.Gate.
// If a filter assigns Authorize instead, web.Request.Denial applies the hook, as for a sender whom no policy can name.
//
// Package effect derives effects from the header that the proxy will store. A filter that gives a parameter a meaning declares its
// effects in web.Request.Declared, as versioned_writes does for version-id. An effect that no one knows needs an owner.
//
// An allowed request adds its key to the permit. A filter acts for the client with web.Request.Permitted, which the proxy refuses
// outside the permit. web.Request.PreAuthorized is for a filter's own data and lookups.
package access

import (
	"cmp"
	"sync/atomic"

	"apus/impl/assert"
	"apus/impl/s3/accesspolicy"
	"apus/impl/swift/effect"
	"apus/impl/swift/objectlock"
)

// Facts is the state on which a decision depends. An error means that a fact is unavailable, and refuses the request.
type Facts interface {
	// Bucket returns the settings of a target's bucket, which are zero if it does not exist.
	Bucket(on effect.Target) (Bucket, error)
	// Conditions returns the source of the condition keys of one action. See [accesspolicy.Request.Value].
	Conditions(e effect.Effect, action string) func(key string) ([]string, error)
	// ACL returns the refusal of the ACLs or the auth filter, or else whether they know the sender as the owner.
	// unallowed is the first action that no policy has allowed, if there is one.
	ACL(unallowed string) (owner bool, refusal error)
	// ObeysAllows reports whether an Allow in a bucket policy gives rights to configured users and anonymous clients.
	ObeysAllows() bool
	// Locked reports whether Object Lock closes a bucket, or any bucket of an account, to this request's changes.
	Locked(on effect.Target) (bool, error)
	// Steps returns the counter that bounds the work of several decisions together, or nil.
	Steps() *atomic.Int64
}

// Bucket holds the settings of a bucket that affect access.
type Bucket struct {
	Policy *accesspolicy.Policy // nil if it has none
	// RestrictsPublic confines a public policy to the users of the bucket's account.
	RestrictsPublic bool
	// Versioned is set once versioning has been enabled or suspended, and Archived while the bucket has legacy versioning.
	Versioned, Archived bool
}

// Decide returns whether a sender may bring about all of a request's effects.
//
// A Deny of any action refuses the request. If the policies allow all actions, ACLs do not matter. Otherwise the ACLs
// decide about the whole request. Object Lock comes last, so that it reveals nothing to strangers.
//
// A sender to whom an Allow gives nothing must first pass the ACLs, and is kept out of a bucket with any Deny unless it is an owner.
func Decide(who *Identity, effects []effect.Effect, facts Facts) Verdict {
	d := decision{who, facts}
	var v Verdict
	switch {
	case who.Class == Peer:
		v = Verdict{Outcome: ByACL}
	case d.countsAllows():
		v = d.byPolicies(effects)
	default:
		v = d.withoutAllows(effects)
	}
	if v.Allowed() {
		v = d.unlessLocked(effects, v)
	}
	d.assertJustified(v, effects)
	v.who = who
	return v
}

// decision holds the inputs of one call of Decide.
type decision struct {
	who   *Identity
	facts Facts
}

// countsAllows reports whether an Allow in a policy can give the sender a right. If not, only Deny statements apply to
// it.
func (d decision) countsAllows() bool {
	switch d.who.Class {
	case IAM:
		return true
	case Anonymous, Configured:
		return d.facts.ObeysAllows()
	}
	return false
}

// assertJustified asserts the invariants that hold for every verdict that allows a request. It causes no lookups.
func (d decision) assertJustified(v Verdict, effects []effect.Effect) {
	if !v.Allowed() {
		return
	}
	assert.That(v.Err == nil && v.Action == "", "a request is not allowed after an error or a refused action", v.Action)
	if !d.countsAllows() {
		assert.That(v.Outcome == ByACL, "no policy allows a sender for whom only its Deny counts")
		return
	}
	for _, e := range effects {
		assert.That(d.who.MayUse(e.On), "a sender who is limited to some buckets is allowed nothing in others")
		assert.That(e.Kind != effect.Unknown || v.Outcome == ByACL, "no policy allows an unknown effect")
	}
}

// withoutAllows decides about a sender to whom an Allow gives nothing. The ACLs must admit the sender, and no policy
// may deny an action. Unless the sender owns the account, the bucket's policy must have no Deny at all.
func (d decision) withoutAllows(effects []effect.Effect) Verdict {
	owner, refusal := d.facts.ACL("")
	if refusal != nil {
		return Verdict{Outcome: NotAllowed, Err: refusal, On: effects[0].On}
	}
	if !owner {
		if v := d.unlessClosed(effects); !v.Allowed() {
			return v
		}
	}
	if v := d.byPolicies(effects); !v.Allowed() {
		return v
	}
	return Verdict{Outcome: ByACL}
}

// unlessClosed returns the outcome Closed if the client asks for anything in a bucket whose policy has a Deny
// statement, whatever that statement is about. Otherwise it returns ByACL. Effects that only accompany the request do
// not count.
func (d decision) unlessClosed(effects []effect.Effect) Verdict {
	for _, e := range effects {
		if e.Need != effect.Required {
			continue // a link is decided when it is followed, and only an owner can have chosen an archive
		}
		switch bucket, err := d.facts.Bucket(e.On); {
		case err != nil:
			return Verdict{Outcome: Undecided, Err: err}
		case bucket.denies():
			return Verdict{Outcome: Closed, On: e.On}
		}
	}
	return Verdict{Outcome: ByACL}
}

func (b Bucket) denies() bool { return b.Policy != nil && b.Policy.Denies() }

// byPolicies judges each effect by the policies. A Deny or any other definite refusal ends the decision. If some effect
// merely lacks an Allow, the ACLs decide about the whole request.
func (d decision) byPolicies(effects []effect.Effect) Verdict {
	v := Verdict{Outcome: ByPolicy}
	for _, e := range effects {
		switch one := d.judge(e); one.Outcome {
		case ByPolicy:
		case ByACL:
			v.Outcome = min(v.Outcome, ByACL)
		case NotAllowed, NeedsOwner:
			// Keep the strictest verdict so far; see the order of the outcomes.
			if one.Outcome < v.Outcome {
				v = one
			}
		default:
			return one
		}
	}
	if v.Allowed() {
		return v
	}
	switch owner, refusal := d.facts.ACL(v.Action); {
	case refusal != nil:
		v.Err = refusal
	// The ACLs admit the sender. That suffices, except for an IAM user and an effect that needs an owner. Users of
	// other auth filters need not be owners then, because Swift's account ACLs let them change most settings.
	case owner || v.Outcome == NotAllowed || d.who.Class != IAM:
		return Verdict{Outcome: ByACL}
	}
	return v
}

// judge applies the policies to one effect. The outcomes NotAllowed and NeedsOwner are not final: byPolicies then asks
// the ACLs.
func (d decision) judge(e effect.Effect) Verdict {
	if !d.who.MayUse(e.On) {
		return Verdict{Outcome: OffLimits, On: e.On}
	}
	bucket, err := d.facts.Bucket(e.On)
	switch {
	case err != nil:
		return Verdict{Outcome: Undecided, Err: err}
	// A bucket policy cannot keep the account's root from reading, replacing or deleting that policy.
	case bucket.Policy != nil && managesPolicy(e.Action) && d.isRoot(e.On):
		return Verdict{Outcome: ByACL}
	// A Deny cannot match such an object, so any Deny closes it to all but owners.
	case bucket.denies() && isClientSegment(e.On) && !d.isOwner():
		return Verdict{Outcome: Closed, On: e.On}
	}
	v := Verdict{Outcome: ByPolicy}
	for _, action := range actionsOf(e, bucket) {
		if action == "" {
			continue
		}
		result, cause, err := d.evaluate(e, bucket, action)
		switch {
		case err != nil:
			return Verdict{Outcome: Undecided, Err: err}
		case result == accesspolicy.Deny:
			return Verdict{Outcome: Denied, Action: action, On: e.On, Cause: cause}
		case e.Kind == effect.Unknown:
			v = Verdict{Outcome: NeedsOwner, On: e.On}
		case result != accesspolicy.Allow && d.needsAllow(e) && v.Allowed():
			v = Verdict{Outcome: NotAllowed, Action: action, On: e.On}
		}
	}
	return v
}

// needsAllow reports whether the sender needs an Allow for an effect, or only the absence of a Deny; see [effect.Need].
func (d decision) needsAllow(e effect.Effect) bool {
	return e.Need == effect.Required || e.Need == effect.Incidental && d.who.Class == IAM
}

func managesPolicy(action string) bool {
	return action == "GetBucketPolicy" || action == "PutBucketPolicy" || action == "DeleteBucketPolicy"
}

// isRoot reports whether the sender is the root of the target's account: the IAM user root, or an owner according to
// another auth filter. A bucket policy must not keep such a sender from repairing the policy.
func (d decision) isRoot(on effect.Target) bool {
	if d.who.Class == IAM {
		return d.who.Root && d.who.Account == on.Account
	}
	return d.isOwner()
}

func (d decision) isOwner() bool {
	owner, refusal := d.facts.ACL("")
	return owner && refusal == nil
}

// isClientSegment reports whether a target is an object that a Swift client has stored in a bucket's parts container,
// and that is not part of a multipart upload. Such an object belongs to no key of the bucket, so no resource in the
// bucket's policy matches it.
func isClientSegment(on effect.Target) bool {
	_, role := objectlock.BucketOf(on.Bucket)
	return role == objectlock.Parts
}

// evaluate returns what the sender's and the bucket's policies say about an action, and the cause of a Deny.
func (d decision) evaluate(e effect.Effect, bucket Bucket, action string) (_ accesspolicy.Decision, cause string, err error) {
	who := d.who
	if bucket.Policy == nil && who.Rights == nil {
		return accesspolicy.NoDecision, "", nil
	}
	values := conditionValues{source: d.facts.Conditions(e, action), anonymous: who.Class == Anonymous}
	r := &accesspolicy.Request{
		Action: action, Bucket: cmp.Or(e.On.Bucket, "*"), Key: e.On.Key, Prefix: e.On.Prefix,
		Principal: who.Principal, Value: values.get, Steps: d.facts.Steps(),
	}
	rules := bucket.Policy.For(who.Rights)
	result, err := rules.Decide(r)
	// In an unsigned request, aws:userid and aws:PrincipalAccount have the value "anonymous". A stored policy may
	// instead recognize unsigned requests by the absence of these keys. If the policy has used one, it is therefore
	// evaluated again without them, and the stricter result counts.
	if err == nil && result != accesspolicy.Deny && values.forgetAnonymous() {
		var without accesspolicy.Decision
		if without, err = rules.Decide(r); without != accesspolicy.Allow {
			result = without
		}
	}
	if result == accesspolicy.Allow && who.Account != e.On.Account && !d.admitsVisitor(bucket) {
		result = accesspolicy.NoDecision
	}
	return result, r.Reason, err
}

// admitsVisitor reports whether an Allow counts for a sender from outside the bucket's account. It never does for an
// IAM user or a session. For others it does, unless the policy is public and the bucket has RestrictPublicBuckets.
func (d decision) admitsVisitor(bucket Bucket) bool {
	return d.who.Class != IAM && !(bucket.RestrictsPublic && bucket.Policy.Public())
}

// unlessLocked returns v, or the outcome Locked if a request of the Swift API would change a bucket with Object Lock.
// locks.go gives the reason.
func (d decision) unlessLocked(effects []effect.Effect, v Verdict) Verdict {
	for _, e := range effects {
		if !mayDefeatLock(e) {
			continue
		}
		switch locked, err := d.facts.Locked(e.On); {
		case err != nil:
			return Verdict{Outcome: Undecided, Err: err}
		case locked:
			return Verdict{Outcome: Locked, On: e.On}
		}
	}
	return v
}

// mayDefeatLock reports whether an effect can store an object without the default retention, suspend versioning or delete data.
func mayDefeatLock(e effect.Effect) bool {
	switch e.Kind {
	case effect.Add, effect.Hide, effect.Alter, effect.Destroy:
		return true
	}
	return e.Action == "PutBucketVersioning"
}
