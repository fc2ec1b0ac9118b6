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

// originKeys holds condition keys about the origin of a request. At Amazon, a statement that requires a fixed value for
// one of them is not public. In apus their values are absent or unknown in every request, so such an Allow never
// applies.
var originKeys = set("aws:PrincipalOrgID aws:SourceAccount aws:SourceArn aws:SourceOwner aws:SourceVpc aws:SourceVpce s3:DataAccessPointAccount s3:DataAccessPointArn")

// Public reports whether the policy allows any action to everyone. As in Amazon S3, a
// statement is not public if a condition restricts it to fixed addresses or users.
func (p *Policy) Public() bool {
	return slices.ContainsFunc(p.statements, func(s statement) bool {
		return !s.deny && s.principals.everyone && !slices.ContainsFunc(s.conditions, func(c condition) bool { return c.restrictsCallers() })
	})
}

// restrictsCallers reports whether the condition limits a statement to specific addresses or users, so that the
// statement is not public. Every value must be specific: a narrow address range, or a name without wildcards and
// variables.
func (c *condition) restrictsCallers() bool {
	// These kinds of condition also hold for callers that they do not name, such as those whose request lacks the key.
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
