package access

import (
	"context"
	"errors"
	"net/http"

	"apus/impl/assert"
	"apus/impl/host"
	"apus/impl/s3/s3err"
	"apus/impl/swift/effect"
	"apus/impl/web"
)

// Gate applies [Decide] to the requests of the Swift API, and to the sub-requests with which an S3 operation follows links.
type Gate struct {
	// Next serves the lookups of facts.
	Next  web.Handler
	Clock host.Clock
	// ObeysAllows is the result of [Facts.ObeysAllows]. A Deny binds without it.
	ObeysAllows bool
	Settings    Settings
}

// Check is a [web.Gate] for the Swift API.
func (g *Gate) Check(ctx context.Context, req *web.Request, sender any, authorize web.Authorizer) *web.Response {
	known, _ := sender.(Sender)
	return g.CheckEffects(ctx, req, Attempt{Sender: known, Effects: req.Effects()}, authorize)
}

// CheckSyncPeer applies the Gate hook of a request, if it has one, after container_sync has verified the request's
// signature. Auth filters pass such a request on without setting Authorize, so nothing else would call the hook.
func CheckSyncPeer(ctx context.Context, req *web.Request) *web.Response {
	if req.Gate == nil {
		return nil
	}
	return req.Gate(ctx, req, SyncPeer(), web.Allow)
}

// Attempt is what a Gate decides about.
type Attempt struct {
	Sender  Sender // nil if it is unidentified
	Effects []effect.Effect
	// Signature returns the values of the condition keys that describe an S3 request's signature. It is nil in the Swift API.
	Signature func(key string) []string
}

// CheckEffects returns the response that refuses an attempt, or nil. authorize is the auth filter's decision by the
// ACLs. It runs even if the policies suffice, because auth filters also validate headers in it and set web.Grant.Owner.
//
// An allowed request can be changed: a copy may lose the S3 ACL of its source, and a read that only the ACLs have
// allowed is kept from private objects (see private.go).
func (g *Gate) CheckEffects(ctx context.Context, req *web.Request, a Attempt, authorize web.Authorizer) *web.Response {
	denial := authorize(ctx, req)
	failed := denial != nil && denial.Status != http.StatusUnauthorized && denial.Status != http.StatusForbidden
	if failed || req.Method == http.MethodOptions {
		return denial
	}
	facts := &lookUp{Gate: g, ctx: ctx, req: req, signature: a.Signature, refused: denial != nil}
	v := facts.decide(a)
	if v.Allowed() && req.CopyOf != nil {
		dropCopiedPrivacy(req.Header, req.CopyOf, a.Effects[0].On)
		if err := facts.dropCopiedGrants(a.Effects[0].On); err != nil {
			v = Verdict{Outcome: Undecided, Err: err}
		}
	}
	if v.Outcome == ByACL {
		facts.guardPrivateObjects(a.Effects[0].On, authorize)
	}
	req.Meta.Explain(v.Explain())
	if denial != nil {
		if !v.Allowed() && v.Outcome != Undecided {
			return denial // a 401 asks for credentials, and reveals nothing about the policy
		}
		denial.Discard()
		assert.That(!v.Allowed() || facts.who.Class != Unidentified, "the refusal of an auth filter stands for a sender whom no policy can name")
	}
	return v.response()
}

// dropCopiedGrants removes the S3 ACL from the header of a copy, unless the sender may perform PutObjectAcl on the
// destination. A Swift copy takes over its source's sysmeta, which includes the ACL, whereas an S3 copy does not
// inherit grants.
func (l *lookUp) dropCopiedGrants(on effect.Target) error {
	const grants, legacyGrants = "X-Object-Sysmeta-S3api-Acl", "X-Object-Sysmeta-Swift3-Acl"
	h := l.req.Header
	if h[grants] == nil && h[legacyGrants] == nil {
		return nil
	}
	switch v := Decide(l.who, []effect.Effect{effect.ForAction("PutObjectAcl", on, effect.Incidental)}, l); {
	case v.Outcome == Undecided:
		return v.Err
	case !v.Allowed():
		delete(h, grants)
		delete(h, legacyGrants)
	}
	return nil
}

// Allows reports whether the policies alone allow effects, as if the ACLs had refused the sender.
func (g *Gate) Allows(ctx context.Context, req *web.Request, who *Identity, effects []effect.Effect) bool {
	facts := &lookUp{Gate: g, ctx: ctx, req: req, refused: true}
	return facts.decide(Attempt{Sender: who, Effects: effects}).Allowed()
}

// OwnPoliciesAllow reports whether the identity and session policies of an IAM user allow effects. It ignores bucket
// policies, ACLs and Object Lock, and so looks up no bucket.
func (g *Gate) OwnPoliciesAllow(req *web.Request, who *Identity, effects []effect.Effect) bool {
	return Decide(who, effects, withoutBuckets{&lookUp{Gate: g, req: req, who: who, refused: true}}).Allowed()
}

// withoutBuckets are facts in which no bucket has settings.
type withoutBuckets struct{ *lookUp }

func (withoutBuckets) Bucket(effect.Target) (Bucket, error) { return Bucket{}, nil }
func (withoutBuckets) Locked(effect.Target) (bool, error)   { return false, nil }

// response returns the response with which the Swift API refuses a request, or nil if the verdict allows it. Only a
// client whom the ACLs have admitted is told the reason. Undecided becomes 503, unless its error is itself a 403.
func (v Verdict) response() *web.Response {
	switch v.Outcome {
	case ByACL, ByPolicy:
		return nil
	case Closed, Locked: // the ACLs have admitted the client
		return web.Plain(http.StatusForbidden, "%s", v.Explain())
	case Undecided:
		if e, ok := errors.AsType[*s3err.Error](v.Err); !ok || e.Status != http.StatusForbidden {
			return web.NewResponse(http.StatusServiceUnavailable)
		}
	}
	return web.NewResponse(http.StatusForbidden)
}
