package accesspolicy

import (
	"slices"
	"strings"
	"time"

	"apus/impl/s3/iamapi"
	"apus/impl/s3/s3err"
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
	// ID is the unique ID of an IAM user or role, and is empty for other principals. If it is set, a policy must use
	// one of Names to refer to the principal. The first of Names is its ARN.
	ID    string
	Names []string
	// Issued is when the principal's session began, or zero.
	Issued time.Time
	// Web is set in a session that AssumeRoleWithWebIdentity has begun.
	Web WebIdentity `json:"-"`
	// Tags holds those of the IAM user or role, and of the session.
	Tags []iamapi.Tag `json:"-"`
}

// WebIdentity is a user of an OIDC provider. Subject and Audience are empty if they are unknown.
type WebIdentity struct{ Provider, Subject, Audience string }

const iamPrefix = "arn:aws:iam::"

// ARNs returns the values of aws:PrincipalArn. An IAM user or role has one ARN. Another user has one for each name of
// the account.
func (p Principal) ARNs() (arns []string) {
	if p.ID != "" {
		return p.Names[:1]
	}
	for _, account := range p.Accounts {
		arns = append(arns, iamPrefix+account+":user/"+p.User)
	}
	return arns
}

// hasName reports whether a name in a Principal element refers to p, which is not an IAM user or role. It can be the
// name or the ARN of the user or of the user's account.
func (p Principal) hasName(name string) bool {
	rest, isARN := strings.CutPrefix(name, iamPrefix)
	if !isARN { // an alias in the form of an ARN must not match
		return name != "" && (name == p.Key || slices.Contains(p.Aliases, name) || slices.Contains(p.Accounts, name))
	}
	account, user, ok := strings.Cut(rest, ":")
	return ok && slices.Contains(p.Accounts, account) && (user == "root" || user == "user/"+p.User)
}

// InAccount reports whether a principal name in a policy is that of p's account.
func (p Principal) InAccount(name string) bool {
	if rest, ok := strings.CutPrefix(name, iamPrefix); ok {
		name, _ = strings.CutSuffix(rest, ":root")
	}
	return slices.Contains(p.Accounts, name)
}

// principals is the set of principals that a statement applies to.
type principals struct {
	names    []string
	everyone bool
	not      bool
}

// appliesTo reports whether the Principal or NotPrincipal element of the statement selects principal. bound holds the
// IDs that Policy.Bind has recorded. For an IAM user or role, the rules depend on what the name does in the statement:
//
//   - In an Allow, or in the NotPrincipal of a Deny, a name gives a right. It counts only if the principal's ID is in
//     bound, which means that the principal had the name when the policy was stored. A later holder of the name thus
//     inherits nothing. As at Amazon, the name of the account gives its IAM users and roles no right.
//   - In the Principal of a Deny, a name takes a right away. It counts whatever the ID is, and so does the name of the
//     account. The path in an ARN is ignored, so that a change of path does not escape the Deny. That is exact, because
//     a user or role cannot be renamed, and its name is unique whatever its path is.
func (s *statement) appliesTo(principal Principal, bound []string) bool {
	p := &s.principals
	restricts := s.deny && !p.not
	switch {
	case p.everyone:
		return !p.not
	case restricts && slices.Contains(p.names, principal.DisplayName):
		return true
	case principal.ID == "":
		return p.not != slices.ContainsFunc(p.names, principal.hasName)
	}
	anyPath := restricts || slices.Contains(bound, AnyPath(principal.ID))
	named := slices.ContainsFunc(p.names, func(name string) bool {
		if anyPath {
			name = withoutPath(name)
		}
		return slices.ContainsFunc(principal.Names, func(own string) bool { return strings.EqualFold(own, name) })
	})
	if restricts {
		return named || slices.ContainsFunc(p.names, principal.InAccount)
	}
	return p.not != (named && slices.Contains(bound, principal.ID))
}

// AnyPath returns an extra entry for Policy.Bind, with which the user or role with this ID keeps its rights when its
// path changes. (In "user/apps/backup", the path is "apps".) The caller adds the entry only if each ARN with a path
// that the policy has for the principal has its current path. Such entries belong to storage format version 14.
func AnyPath(id string) string { return id + "/" }

// withoutPath removes the path from the ARN of a user or role, so that "…:user/apps/backup" becomes "…:user/backup". It
// returns other names unchanged, including the ARN of a session, "…:assumed-role/ROLE/SESSION".
func withoutPath(name string) string {
	if strings.Count(name, "/") < 2 {
		return name
	}
	arn, ok := iamapi.ParseARN(name)
	if !ok || arn.Kind == "assumed-role" {
		return name
	}
	arn.Name = arn.Base()
	return arn.String()
}

// principals parses Principal and NotPrincipal: "*", or names grouped by principal type.
func (r *parser) principals(n *node, not bool) (p principals, err error) {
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
			if r.kind == trustPolicy && m.name == "Federated" {
				break
			}
			return p, s3err.NotImplemented.WithMessage("Principals of the type %s are not supported.", m.name)
		default:
			return p, malformed("Invalid principal in policy: %s", m.name)
		}
		names, err := m.scalars()
		if err != nil {
			return p, err
		}
		for _, name := range names {
			if m.name == "Federated" {
				p.names = append(p.names, FederatedName(name))
			} else if err := p.add(name); err != nil {
				return p, err
			}
		}
	}
	return p, nil
}

// add validates a name from a Principal element and adds it. The name is "*", a plain name or ID, or the ARN of a user,
// a role, a role's session or an account.
func (p *principals) add(name string) error {
	if name == "*" {
		p.everyone = true
		return nil
	}
	if name == "" || strings.ContainsAny(name, "*?") {
		return malformed("Invalid principal in policy: %q", name)
	}
	if strings.HasPrefix(name, "arn:") {
		arn, ok := iamapi.ParseARN(name)
		switch supported := arn.Kind == "user" || arn.Kind == "role" || arn.Kind == "assumed-role"; {
		case !ok || arn.Account == "" || supported && arn.Name == "":
			return malformed("Invalid principal in policy: %q", name)
		case !supported && (arn.Kind != "root" || arn.Name != ""):
			return s3err.NotImplemented.WithMessage("Only user, role and account principals are supported, not %s.", name)
		}
	}
	p.names = append(p.names, name)
	return nil
}
