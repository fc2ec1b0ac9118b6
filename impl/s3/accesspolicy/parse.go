package accesspolicy

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// MaxSize is the maximum size of a policy document.
const MaxSize = 20 << 10

const (
	arnPrefix   = "arn:aws:s3:::"
	version2012 = "2012-10-17" // the version that supports variables
	version2008 = "2008-10-17" // the default version
)

// Parse parses the policy of a bucket.
func Parse(text []byte, bucket string) (*Policy, error) {
	return (&parser{bucket: bucket, name: "the bucket policy"}).parse(text)
}

func (r *parser) parse(text []byte) (*Policy, error) {
	if len(text) > MaxSize {
		return nil, malformed("Policies must not be larger than %d bytes", MaxSize)
	}
	doc, err := readJSON(text)
	if err != nil {
		return nil, err
	}
	if doc.kind != kindObject {
		return nil, malformed("Policies must be valid JSON and the first byte must be '{'")
	}
	var statements []*node
	for _, m := range doc.members {
		switch {
		case m.name == "Version" && m.kind == kindScalar && (m.text == version2012 || m.text == version2008):
			r.variables = m.text == version2012
		case m.name == "Id" && m.kind == kindScalar:
		case m.name == "Statement" && m.kind == kindObject:
			statements = []*node{&m.node}
		case m.name == "Statement" && m.kind == kindList:
			statements = m.list
		default:
			return nil, malformed("Policy has an invalid or unknown field: %s", m.name)
		}
	}
	if len(statements) == 0 {
		return nil, malformed("Missing required field Statement")
	}
	p := &Policy{}
	for i, n := range statements {
		s, err := r.statement(n)
		if err != nil {
			return nil, err
		}
		if s.name != "" && r.kind != bucketPolicy && slices.Contains(r.sids, s.name) {
			return nil, malformed("Statement IDs (Sid) must be unique: %s", s.name)
		} else if r.sids = append(r.sids, s.name); s.name != "" {
			s.name = fmt.Sprintf(" (%.64q)", s.name)
		}
		s.name = fmt.Sprintf("statement %d%s of %s", i+1, s.name, r.name)
		p.statements = append(p.statements, *s)
	}
	return p, nil
}

// parser parses the statements of a document.
type parser struct {
	kind      attachedTo
	name      string // of the policy, for messages
	bucket    string
	variables bool
	sids      []string
}

// attachedTo is what a policy is attached to.
type attachedTo int

const (
	bucketPolicy attachedTo = iota
	identityPolicy
	trustPolicy
)

// statement parses one element of Statement, and checks that it has the fields that this kind of policy requires.
func (r *parser) statement(n *node) (*statement, error) {
	if n.kind != kindObject {
		return nil, malformed("Policy has a statement that is not an object")
	}
	s := &statement{in: r.kind}
	seen := map[string]bool{}
	for _, m := range n.members {
		kind := strings.TrimPrefix(m.name, "Not")
		if seen[kind] {
			return nil, malformed("Statement has both %s and Not%s", kind, kind)
		}
		seen[kind] = true
		if err := r.element(s, m, m.name != kind); err != nil {
			return nil, err
		}
	}
	seen["Resource"] = seen["Resource"] || r.kind == identityPolicy && needsNoResource(n)
	// An identity policy has no Principal, because it applies to its holder. A trust policy has no Resource, because it
	// applies to its role. Further down, the implied field is set to match everything.
	implied := [...]string{identityPolicy: "Principal", trustPolicy: "Resource"}[r.kind]
	for _, name := range [...]string{"Effect", "Principal", "Action", "Resource"} {
		if name == implied && seen[name] {
			return nil, malformed("This kind of policy must not have the field %s", name)
		} else if name != implied && !seen[name] {
			return nil, malformed("Missing required field %s", name)
		}
	}
	if r.kind == identityPolicy {
		s.principals.everyone = true
	} else if r.kind == trustPolicy {
		s.resources.not = true // of none
	}
	if s.principals.not && !s.deny {
		return nil, malformed("Allow with NotPrincipal is not allowed")
	}
	return s, nil
}

// element parses one field of a statement into s. not is set for NotPrincipal, NotAction and NotResource.
func (r *parser) element(s *statement, m member, not bool) (err error) {
	switch {
	case m.name == "Sid" && m.kind == kindScalar:
		s.name = m.text
	case m.name == "Effect" && m.kind == kindScalar && (m.text == "Allow" || m.text == "Deny"):
		s.deny = m.text == "Deny"
	case m.name == "Principal", m.name == "NotPrincipal":
		s.principals, err = r.principals(&m.node, not)
	case m.name == "Action", m.name == "NotAction":
		s.actions, err = r.actions(&m.node, not)
	case m.name == "Resource", m.name == "NotResource":
		s.resources, err = r.resources(&m.node, not)
	case m.name == "Condition":
		s.conditions, err = r.conditions(&m.node)
	default:
		return malformed("Policy has an invalid or unknown field: %s", m.name)
	}
	return err
}

func (r *parser) actions(n *node, not bool) (patterns, error) {
	out := patterns{not: not}
	names, err := n.scalars()
	for _, name := range names {
		p := compile(strings.ToLower(name), true, false)
		if !r.isAction(name, p) {
			return out, malformed("Policy has invalid action: %s", name)
		}
		out.list = append(out.list, p)
		out.listens = out.listens || !strings.EqualFold(name, "s3:List*") && p.match(listen, nil)
	}
	return out, err
}

var actionSyntax = regexp.MustCompile(`^[\w*?-]+:[\w*?-]+$`)

// isAction reports whether name, whose compiled form is p, is valid in an Action element. As at Amazon, an action in a
// bucket policy must match a known one. Other policies may name any action of any service, such as s3:CreateJob or
// kms:Decrypt, which then matches no request.
func (r *parser) isAction(name string, p pattern) bool {
	service, action, _ := strings.Cut(strings.ToLower(name), ":")
	if r.kind != bucketPolicy && (actionSyntax.MatchString(name) || service != "s3" && action != "") {
		return true
	}
	return slices.ContainsFunc(actions, func(known string) bool { return p.match("s3:"+known, nil) })
}

// needsNoResource reports whether all actions of a statement begin with "admin:" or "kms:". Policies written for MinIO
// have no Resource in such statements. Accepting them is harmless, because no request to apus has those actions.
func needsNoResource(statement *node) bool {
	element := statement.member("Action")
	if element == nil {
		return false
	}
	names, _ := element.scalars() // it has been parsed
	return !slices.ContainsFunc(names, func(name string) bool {
		return !strings.HasPrefix(name, "admin:") && !strings.HasPrefix(name, "kms:")
	})
}

func (r *parser) resources(n *node, not bool) (patterns, error) {
	out := patterns{not: not}
	names, err := n.scalars()
	for _, name := range names {
		if name != "*" && !r.isResource(name) {
			return out, malformed("Policy has invalid resource: %s", name)
		}
		if err := r.checkVariables(name); err != nil {
			return out, err
		}
		out.list = append(out.list, compile(name, true, r.variables))
	}
	return out, err
}

// checkVariables returns an error if text has a variable ${…} whose name does not have the form of a condition key.
func (r *parser) checkVariables(text string) error {
	for _, v := range compile(text, false, r.variables).vars {
		if _, err := readKey(v.key); err != nil {
			return err
		}
	}
	return nil
}

// isResource reports whether name is valid in a Resource element. It must be an ARN. In a bucket policy it must also be
// able to match the policy's own bucket, or an object in that bucket.
func (r *parser) isResource(name string) bool {
	if r.kind != bucketPolicy {
		return strings.HasPrefix(name, "arn:") && (strings.Count(name, ":") >= 5 || strings.HasSuffix(name, "*"))
	}
	rest, ok := strings.CutPrefix(name, arnPrefix)
	if !ok || rest == "" {
		return false
	}
	bucket, _, _ := strings.Cut(rest, "/")
	if i := strings.IndexAny(bucket, "*?$"); i >= 0 {
		return strings.HasPrefix(r.bucket, bucket[:i])
	}
	return bucket == r.bucket
}
