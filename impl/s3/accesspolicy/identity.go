package accesspolicy

import (
	"slices"
	"strings"

	"apus/impl/s3/iamapi"
)

// Rights are the policies of an IAM user, or of a session.
type Rights struct {
	Policies []*Policy
	Session  *Policy // nil if there is no session policy
}

// ParseIdentity parses a policy of a user, role or session. name is how Request.Reason refers to it, such as "the
// policy backup".
func ParseIdentity(text []byte, name string) (*Policy, error) {
	return (&parser{kind: identityPolicy, name: name}).parse(text)
}

// ParseTrust parses the policy that says who may assume a role.
func ParseTrust(text []byte) (*Policy, error) {
	return (&parser{kind: trustPolicy, name: "the trust policy"}).parse(text)
}

// For returns a policy whose Decide evaluates both p and the caller's own policies in rights. p may be nil, as for a
// bucket without a policy. p itself is not changed.
func (p *Policy) For(rights *Rights) *Policy {
	if p == nil {
		return &Policy{rights: rights}
	}
	return &Policy{statements: p.statements, bound: p.bound, rights: rights}
}

// Decide evaluates a request against the caller's own policies only, without a bucket policy or a trust policy.
func (r *Rights) Decide(req *Request) (Decision, error) { return (&Policy{rights: r}).Decide(req) }

// Principals returns the names of the principals to whom the policy gives a right, or an exemption from a Deny.
func (p *Policy) Principals() []string { return p.principalNames(false) }

// DeniedPrincipals returns the names of the principals to whom a Deny applies by name.
func (p *Policy) DeniedPrincipals() []string { return p.principalNames(true) }

// principalNames returns sorted, unique names from the policy's statements. If denied is set, they are those in the
// Principal of a Deny. Otherwise they are those in the Principal of an Allow or the NotPrincipal of a Deny.
func (p *Policy) principalNames(denied bool) (names []string) {
	for _, s := range p.statements {
		if denied == (s.deny && !s.principals.not) {
			names = append(names, s.principals.names...)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Bind records the unique IDs of the IAM users and roles that the names in Principals referred to when the policy was
// stored. A name gives rights to no other IAM user or role, so one that is later created under that name inherits
// nothing. ids can also have entries from AnyPath.
func (p *Policy) Bind(ids []string) { p.bound = ids }

// AllowEverything reports whether the rights are an administrator's: every action on every resource, without exception.
func (r *Rights) AllowEverything() bool {
	if r.Session != nil || slices.ContainsFunc(r.Policies, (*Policy).Denies) {
		return false
	}
	return slices.ContainsFunc(r.Policies, func(p *Policy) bool {
		return slices.ContainsFunc(p.statements, func(s statement) bool { return s.actions.isAll() && s.resources.isAll() && s.conditions == nil })
	})
}

// isAll reports whether the list has the pattern "*" and is not negated.
func (p *patterns) isAll() bool {
	return !p.not && slices.ContainsFunc(p.list, func(one pattern) bool { return len(one.runes) == 1 && one.runes[0] == anyText })
}

// FederatedName returns the principal name that stands for all users of an OIDC provider, such as "*id.example.com". A
// trust policy gives provider as an ARN or as a URL. The asterisk prevents collisions, because the names of other
// principals cannot contain one.
func FederatedName(provider string) string {
	if arn, ok := iamapi.ParseARN(provider); ok {
		provider = arn.Name
	}
	return "*" + strings.ToLower(iamapi.ProviderName(provider))
}

// ConfiguredPrincipal returns the Principal for a user of tempauth or Keystone, as opposed to an IAM user. name is the
// user's canonical name, such as "test:tester", and account is the account in Swift, such as "AUTH_test". A policy can
// then call the account either "test" or "AUTH_test".
func ConfiguredPrincipal(name, account string) Principal {
	p := Principal{Key: name, User: name}
	if own, user, ok := strings.Cut(name, ":"); ok {
		p.Accounts, p.User = []string{own}, user
	}
	if !slices.Contains(p.Accounts, account) {
		p.Accounts = append(p.Accounts, account)
	}
	return p
}
