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

// ParseIdentity parses a policy of a user, role or session. Messages call it name.
func ParseIdentity(text []byte, name string) (*Policy, error) {
	return (&parser{kind: identityPolicy, name: name}).parse(text)
}

// ParseTrust parses the policy that says who may assume a role.
func ParseTrust(text []byte) (*Policy, error) {
	return (&parser{kind: trustPolicy, name: "the trust policy"}).parse(text)
}

// For returns a policy that decides by p, which may be nil, together with the rights of a caller.
func (p *Policy) For(rights *Rights) *Policy {
	if p == nil {
		return &Policy{rights: rights}
	}
	return &Policy{statements: p.statements, bound: p.bound, rights: rights}
}

// Decide decides by the rights alone.
func (r *Rights) Decide(req *Request) (Decision, error) { return (&Policy{rights: r}).Decide(req) }

// Principals returns the names of the principals to whom the policy gives a right, or an exemption from a Deny.
func (p *Policy) Principals() []string { return p.principalNames(false) }

// DeniedPrincipals returns the names of the principals to whom a Deny applies by name.
func (p *Policy) DeniedPrincipals() []string { return p.principalNames(true) }

func (p *Policy) principalNames(denied bool) (names []string) {
	for _, s := range p.statements {
		if denied == (s.deny && !s.principals.not) {
			names = append(names, s.principals.names...)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Bind records the IDs that the Principals had when the policy was stored; see also AnyPath.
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

func (p *patterns) isAll() bool {
	return !p.not && slices.ContainsFunc(p.list, func(one pattern) bool { return len(one.runes) == 1 && one.runes[0] == anyText })
}

// FederatedName returns the principal's name for the users of an OIDC provider, which a trust policy gives as an ARN or as a URL.
// It is the name of no other principal, because those cannot contain an asterisk.
func FederatedName(provider string) string {
	if arn, ok := iamapi.ParseARN(provider); ok {
		provider = arn.Name
	}
	return "*" + strings.ToLower(iamapi.ProviderName(provider))
}

// ConfiguredPrincipal returns a user of tempauth or Keystone, given its canonical name and its account in Swift.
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
