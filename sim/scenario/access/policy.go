package access

import (
	"encoding/json"
	"slices"
	"strings"
)

const (
	allow, deny = "Allow", "Deny"
	bucketARN   = "arn:aws:s3:::"
)

// The condition keys that policies use.
const (
	prefixKey      = "s3:prefix"
	existingTagKey = "s3:ExistingObjectTag/" + classTag
	requestTagKey  = "s3:RequestObjectTag/" + classTag
	copySourceKey  = "s3:x-amz-copy-source"
	versionIDKey   = "s3:VersionId"
)

// facts are the values of condition keys. An empty value is absent. A key that is missing is open: the manual does not
// say which value it has.
type facts map[string]string

// A bound says how to decide where the manual allows either outcome.
type bound bool

const (
	possibly  bound = true
	certainly bound = false
)

// policy is an identity, session or bucket policy. A nil policy has no statements.
type policy struct {
	statements []statement
	text       string // as it was last sent
}

type statement struct {
	effect      string
	principal   *principal // only in a bucket policy
	actions     []string
	notAction   bool
	resources   []string // without bucketARN
	notResource bool
	condition   *condition
}

// principal is one user or role, all users of the account, or everyone.
type principal struct {
	user    *identity
	byName  bool // otherwise by its ARN
	account bool
}

type condition struct {
	key, pattern string
	negated      bool
}

// matches reports whether a statement with an effect applies to a need of a client.
func (p *policy) matches(effect string, who *identity, n need, b bound) bool {
	return p != nil && slices.ContainsFunc(p.statements, func(s statement) bool {
		return s.effect == effect && s.principal.includes(who, effect) && s.covers(n) && s.condition.holds(n.facts, b)
	})
}

func (p *policy) hasDeny() bool {
	return p != nil && slices.ContainsFunc(p.statements, func(s statement) bool { return s.effect == deny })
}

func (p *policy) onlyDenies() *policy {
	if p == nil {
		return nil
	}
	return &policy{text: p.text, statements: slices.DeleteFunc(slices.Clone(p.statements), func(s statement) bool { return s.effect != deny })}
}

func (s statement) covers(n need) bool {
	return matchesAny(s.actions, n.action) != s.notAction && matchesAny(s.resources, n.resource()) != s.notResource
}

func (p *principal) includes(who *identity, effect string) bool {
	switch {
	case p == nil:
		return true
	case p.user != nil:
		return p.user == who || p.user == who.parent
	case p.account:
		return who.kind == tempauthOwner || who.kind == tempauthUser || !who.isAnonymous() && effect == deny
	}
	return true
}

func (c *condition) holds(f facts, b bound) bool {
	if c == nil {
		return true
	}
	value, known := f[c.key]
	if !known {
		return b == possibly
	}
	return (value != "" && matchesPattern(c.pattern, value)) != c.negated
}

func matchesAny(patterns []string, text string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool { return matchesPattern(pattern, text) })
}

// matchesPattern matches a pattern in which an asterisk stands for any text.
func matchesPattern(pattern, text string) bool {
	literal, rest, wild := strings.Cut(pattern, "*")
	text, ok := strings.CutPrefix(text, literal)
	if !ok || !wild {
		return ok && text == ""
	}
	for i := range len(text) + 1 {
		if matchesPattern(rest, text[i:]) {
			return true
		}
	}
	return false
}

// render sets and returns the text of the policy. It names users by their present paths.
func (p *policy) render(id string) string {
	var statements []map[string]any
	for _, s := range p.statements {
		statements = append(statements, s.document())
	}
	document := map[string]any{"Version": "2012-10-17", "Statement": statements}
	if id != "" {
		document["Id"] = id
	}
	text, _ := json.Marshal(document) // strings cannot fail
	p.text = string(text)
	return p.text
}

func (s statement) document() map[string]any {
	not := map[bool]string{true: "Not"}
	document := map[string]any{
		"Effect": s.effect, not[s.notAction] + "Action": prefixed("s3:", s.actions), not[s.notResource] + "Resource": prefixed(bucketARN, s.resources),
	}
	conditions := map[string]map[string]string{}
	if c := s.condition; c != nil {
		conditions["String"+not[c.negated]+"Like"] = map[string]string{c.key: c.pattern}
	}
	if s.principal != nil {
		document["Principal"] = map[string]string{"AWS": s.principal.String()}
	}
	if s.principal != nil && s.principal.user == nil && s.effect == deny {
		conditions["StringNotEquals"] = map[string]string{"aws:UserAgent": observerAgent}
	}
	if len(conditions) > 0 {
		document["Condition"] = conditions
	}
	return document
}

func (p *principal) String() string {
	switch {
	case p.user != nil && p.byName:
		return accountName + ":" + p.user.name
	case p.user != nil:
		return p.user.arn()
	case p.account:
		return "arn:aws:iam::" + accountName + ":root"
	}
	return "*"
}

func (p *policy) String() string {
	if p == nil {
		return "none"
	}
	return p.text
}

func prefixed(prefix string, names []string) (out []string) {
	for _, name := range names {
		out = append(out, prefix+name)
	}
	return out
}
