package s3api

import (
	"sync/atomic"

	"apus/impl/access"
	"apus/impl/iam"
	"apus/impl/s3/accesspolicy"
	"apus/impl/s3/imports"
	"apus/impl/s3/s3err"
	"apus/impl/swift/effect"
)

// decide returns whether the policies, or else the ACLs, allow all the effects. acl returns the error with which the ACLs
// refuse them, or nil. Its argument is the first action that no policy has allowed.
func (a *authorizer) decide(effects []effect.Effect, acl func(unallowed string) error) access.Verdict {
	return access.Decide(a.call.identity(), effects, &facts{a, acl})
}

var errNoACL error = s3err.AccessDenied.WithReason("policy")

// noACL is the verdict of the ACLs on an action that only a policy can allow.
func noACL(string) error { return errNoACL }

// refusal returns the error for a verdict that has not allowed a request, and records the reason for the log. Only IAM
// users get that reason in the response.
func (c *call) refusal(v access.Verdict) error {
	if v.Outcome == access.Undecided || v.Err != nil && !hasErrorCode(v.Err, s3err.AccessDenied) {
		return v.Err
	}
	reason := v.Explain()
	switch c.client.Meta.Explain(reason); {
	case c.isIAM():
		return s3err.AccessDenied.WithReason("policy").WithMessage("%s", reason)
	case v.Outcome == access.OffLimits:
		return s3err.AccessDenied.WithReason("forbidden")
	case v.Err != nil && v.Err != errNoACL:
		return v.Err
	}
	return s3err.AccessDenied.WithReason("policy")
}

// facts supplies [access.Decide] with what it needs to know about an S3 operation: bucket settings, ACLs and condition
// keys.
type facts struct {
	*authorizer
	acl func(unallowed string) error
}

var _ access.Facts = (*facts)(nil)

// Bucket implements [access.Facts]. Another account is reached only through a link, whose sub-request the gate decides.
func (f *facts) Bucket(on effect.Target) (access.Bucket, error) {
	if f.newBucket || on.Bucket == "" || on.Account != f.call.account() {
		return access.Bucket{}, nil
	}
	return f.settingsOf(on.Bucket)
}

// settingsOf returns the settings of a bucket that affect access. They are zero if the bucket does not exist, which the
// operation reports itself. The import that is filling the bucket gets them without the bucket policy (see
// [access.IsImporter]).
func (a *authorizer) settingsOf(bucket string) (access.Bucket, error) {
	c := a.call
	switch have, err := c.container(bucket); {
	case err == nil:
		settings := c.gate.Settings.Of(bucket, have, c.client.Meta.Log)
		if access.IsImporter(have, c.header.Get(imports.SourceHeader), c.identity(), c.swiftOwner) {
			settings.Policy = nil
		}
		return settings, nil
	case hasErrorCode(err, s3err.NoSuchBucket):
		return access.Bucket{}, nil
	}
	return access.Bucket{}, s3err.ServiceUnavailable.WithReason("policy")
}

// rulesFor returns the policies that apply to the client in a bucket, or nil if there are none.
func (a *authorizer) rulesFor(bucket string) (*accesspolicy.Policy, error) {
	settings, err := a.settingsOf(bucket)
	if rights := a.call.identity().Rights; rights != nil {
		return settings.Policy.For(rights), err
	}
	return settings.Policy, err
}

// ACL implements [access.Facts]. With s3_acl it calls every client that passes the ACLs an owner, because only the
// bucket's owner has the permission that the operations on a bucket policy require.
func (f *facts) ACL(unallowed string) (owner bool, refusal error) {
	return f.call.s3ACL || f.call.swiftOwner, f.acl(unallowed)
}

// Conditions implements [access.Facts].
func (f *facts) Conditions(e effect.Effect, action string) func(key string) ([]string, error) {
	return (&conditionContext{call: f.call, auth: f.authorizer, effect: e, action: action}).value
}

// ObeysAllows implements [access.Facts].
func (f *facts) ObeysAllows() bool { return true }

// Locked implements [access.Facts]. It is always false, because the S3 operations enforce Object Lock themselves.
func (f *facts) Locked(effect.Target) (bool, error) { return false, nil }

// Steps implements [access.Facts].
func (f *facts) Steps() *atomic.Int64 { return f.steps }

// requirePublic is the ACL check for an IAM user whom no policy has allowed an action. Such a user has only the rights of
// the public, so it returns an error unless the action is GetObject or ListBucket and Swift's read ACL allows it to
// everyone.
func (a *authorizer) requirePublic(target resourceRef, action string) error {
	c := a.call
	if action != "GetObject" && action != "ListBucket" {
		return errNoACL
	}
	switch have, err := c.container(target.bucket); {
	case err == nil && iam.IsPublic(effectiveACL(have, have.ReadACL), c.client.Sub("GET", "", source), target.key != ""):
		return nil
	case err != nil && !hasErrorCode(err, s3err.NoSuchBucket):
		return err
	}
	return errNoACL
}
