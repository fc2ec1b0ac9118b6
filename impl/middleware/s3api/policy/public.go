package policy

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
	switch {
	case c.operator == "IpAddress" && c.key == "aws:sourceip":
		fixed = func(text string) bool {
			n, _ := parseNetwork(text) // validated by Parse
			return n.Addr().Is4() && n.Bits() >= minPrefix4 || n.Addr().Is6() && n.Bits() >= minPrefix6
		}
	case (strings.HasPrefix(c.operator, "String") || strings.HasPrefix(c.operator, "Arn")) && isIdentity(c.key):
		fixed = func(text string) bool {
			anyone := NamesAnonymous(c.key) && strings.EqualFold(text, Anonymous)
			return !anyone && !strings.ContainsAny(text, "*?$")
		}
	}
	return fixed != nil && !slices.ContainsFunc(c.values, func(v value) bool { return !fixed(v.text) })
}
