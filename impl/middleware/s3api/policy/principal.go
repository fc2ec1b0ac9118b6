package policy

import (
	"slices"
	"strings"

	"apus/impl/middleware/s3api/s3err"
)

// Principal identifies the sender of a request. The zero value is the anonymous user.
type Principal struct {
	// Key is the canonical name of the user, and Aliases are other names of no one else.
	Key     string
	Aliases []string
	// DisplayName may be shared with other users, so it matches only where that denies access.
	DisplayName string
	// Accounts holds the names of the user's account, which may have several.
	Accounts []string
	User     string
}

const iamPrefix = "arn:aws:iam::"

// ARNs returns the user's ARN under each name of the account.
func (p Principal) ARNs() (arns []string) {
	for _, account := range p.Accounts {
		arns = append(arns, iamPrefix+account+":user/"+p.User)
	}
	return arns
}

// hasName reports whether a principal name in a policy refers to p.
func (p Principal) hasName(name string) bool {
	rest, isARN := strings.CutPrefix(name, iamPrefix)
	if !isARN { // an alias in the form of an ARN must not match
		return name != "" && (name == p.Key || slices.Contains(p.Aliases, name) || slices.Contains(p.Accounts, name))
	}
	account, user, ok := strings.Cut(rest, ":")
	return ok && slices.Contains(p.Accounts, account) && (user == "root" || user == "user/"+p.User)
}

// principals is the set of principals that a statement applies to.
type principals struct {
	names    []string
	everyone bool
	not      bool
}

// appliesTo reports whether a principal is among those of the statement.
func (s *statement) appliesTo(principal Principal) bool {
	p := &s.principals
	if s.deny && !p.not && slices.Contains(p.names, principal.DisplayName) {
		return true
	}
	return p.not != (p.everyone || slices.ContainsFunc(p.names, principal.hasName))
}

// readPrincipals parses Principal and NotPrincipal: "*", or names grouped by principal type.
func readPrincipals(n *node, not bool) (p principals, err error) {
	p.not = not
	if n.kind == kindScalar && n.text == "*" {
		p.everyone = true
		return p, nil
	}
	if n.kind != kindObject || len(n.members) == 0 {
		return p, malformed("Invalid principal in policy")
	}
	for _, m := range n.members {
		switch m.name {
		case "AWS", "CanonicalUser":
		case "Service", "Federated":
			return p, s3err.NotImplemented.WithMessage("Principals of the type %s are not supported.", m.name)
		default:
			return p, malformed("Invalid principal in policy: %s", m.name)
		}
		names, err := m.scalars()
		if err != nil {
			return p, err
		}
		for _, name := range names {
			if err := p.add(name); err != nil {
				return p, err
			}
		}
	}
	return p, nil
}

func (p *principals) add(name string) error {
	if name == "*" {
		p.everyone = true
		return nil
	}
	if name == "" || strings.ContainsAny(name, "*?") {
		return malformed("Invalid principal in policy: %q", name)
	}
	if strings.HasPrefix(name, "arn:") {
		account, user, _ := strings.Cut(strings.TrimPrefix(name, iamPrefix), ":")
		named, isUser := strings.CutPrefix(user, "user/")
		switch {
		case !strings.HasPrefix(name, iamPrefix) || account == "" || user == "" || isUser && named == "":
			return malformed("Invalid principal in policy: %q", name)
		case !isUser && user != "root":
			return s3err.NotImplemented.WithMessage("Only user and account principals are supported, not %s.", name)
		}
	}
	p.names = append(p.names, name)
	return nil
}
