package accesspolicy

import (
	"slices"
	"strings"
)

// Minimum prefix lengths, in bits, of an address range that keeps a statement from being
// public.
const (
	minPrefix4 = 8
	minPrefix6 = 32
)

// originKeys holds the keys besides those of the principal with which Amazon takes a statement for not public.
// Their values are absent or unknown in every request, so an Allow that requires one never applies.
var originKeys = set("aws:PrincipalOrgID aws:SourceAccount aws:SourceArn aws:SourceOwner aws:SourceVpc aws:SourceVpce s3:DataAccessPointAccount s3:DataAccessPointArn")

// Public reports whether the policy allows any action to everyone. As in Amazon S3, a
// statement is not public if a condition restricts it to fixed addresses or users.
func (p *Policy) Public() bool {
	return slices.ContainsFunc(p.statements, func(s statement) bool {
		return !s.deny && s.principals.everyone && !slices.ContainsFunc(s.conditions, func(c condition) bool { return c.restrictsCallers() })
	})
}

// restrictsCallers reports whether only the addresses or users that the condition names can
// satisfy it.
func (c *condition) restrictsCallers() bool {
	if c.negated || c.optional || c.set == forAll {
		return false
	}
	var fixed func(text string) bool
	comparesText := strings.HasPrefix(c.operator, "String") || strings.HasPrefix(c.operator, "Arn")
	switch {
	case c.operator == "IpAddress" && c.key == "aws:sourceip":
		fixed = func(text string) bool {
			n, _ := parseNetwork(text) // validated by Parse
			return n.Addr().Is4() && n.Bits() >= minPrefix4 || n.Addr().Is6() && n.Bits() >= minPrefix6
		}
	case comparesText && (isIdentity(c.key) || originKeys[c.key]):
		fixed = func(text string) bool {
			anyone := NamesAnonymous(c.key) && strings.EqualFold(text, Anonymous)
			return !anyone && !strings.ContainsAny(text, "*?$")
		}
	}
	return fixed != nil && !slices.ContainsFunc(c.values, func(v value) bool { return !fixed(v.text) })
}
