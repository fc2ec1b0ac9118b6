package accesspolicy

import (
	"math"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"apus/impl/s3/s3err"
)

// condition is one comparison in a Condition element: an operator, a key and the values to compare with, as in
// {"StringLike": {"s3:prefix": ["a/*", "b/*"]}}. An operator with several keys gives one condition for each.
type condition struct {
	key      string
	operator string // without quantifier prefix, IfExists suffix or negation
	negated  bool
	optional bool // …IfExists
	set      quantifier
	values   []value
}

// quantifier determines how many of a request's values must match.
type quantifier int

const (
	single quantifier = iota // the key has a single value
	forAny
	forAll
)

// value is a condition value in the policy.
type value struct {
	text  string
	match func(got string, vars variables) bool
}

// matcherParser parses a condition value for a group of operators, and returns its matcher.
type matcherParser func(operator, text string, vars bool) (func(string, variables) bool, error)

var operators = map[string]matcherParser{
	"StringEquals": stringMatcher, "StringEqualsIgnoreCase": stringMatcher, "StringLike": stringMatcher,
	"NumericEquals": numericMatcher, "NumericLessThan": numericMatcher, "NumericLessThanEquals": numericMatcher, "NumericGreaterThan": numericMatcher, "NumericGreaterThanEquals": numericMatcher,
	"DateEquals": dateMatcher, "DateLessThan": dateMatcher, "DateLessThanEquals": dateMatcher, "DateGreaterThan": dateMatcher, "DateGreaterThanEquals": dateMatcher,
	"Bool": boolMatcher, "IpAddress": ipMatcher, "ArnEquals": arnMatcher, "ArnLike": arnMatcher, "Null": boolMatcher,
}

// negations maps each negated operator to its positive form.
var negations = map[string]string{
	"StringNotEquals": "StringEquals", "StringNotEqualsIgnoreCase": "StringEqualsIgnoreCase", "StringNotLike": "StringLike",
	"NumericNotEquals": "NumericEquals", "DateNotEquals": "DateEquals", "NotIpAddress": "IpAddress",
	"ArnNotEquals": "ArnEquals", "ArnNotLike": "ArnLike",
}

// conditions parses a Condition element, which has the form {OPERATOR: {KEY: VALUES, …}, …}.
func (r *parser) conditions(n *node) (out []condition, err error) {
	if n.kind != kindObject {
		return nil, malformed("Condition must be an object")
	}
	for _, m := range n.members {
		of, err := readOperator(m.name)
		if err != nil {
			return nil, err
		}
		if m.kind != kindObject || len(m.members) == 0 {
			return nil, malformed("Condition %s must have keys", m.name)
		}
		for _, k := range m.members {
			c := of
			if c.key, err = readKey(k.name); err != nil {
				return nil, err
			}
			if err := r.values(&c, &k.node); err != nil {
				return nil, err
			}
			out = append(out, c)
		}
	}
	return out, nil
}

// readOperator parses the name of an operator, such as "ForAnyValue:StringNotLikeIfExists". It returns a condition that
// still lacks its key and its values.
func readOperator(name string) (c condition, err error) {
	text := name
	for prefix, q := range map[string]quantifier{"ForAnyValue:": forAny, "ForAllValues:": forAll} {
		if rest, ok := strings.CutPrefix(text, prefix); ok {
			text, c.set = rest, q
			break
		}
	}
	text, c.optional = strings.CutSuffix(text, "IfExists")
	c.operator = text
	if positive, ok := negations[text]; ok {
		c.operator, c.negated = positive, true
	}
	switch {
	case text == "BinaryEquals":
		return c, s3err.NotImplemented.WithMessage("The condition operator %s is not supported.", name)
	case operators[c.operator] == nil, c.operator == "Null" && (c.optional || c.set != single):
		return c, malformed("Invalid Condition type: %s", name)
	}
	return c, nil
}

// values parses the value or list of values in n for the operator of c, and appends them to c.values.
func (r *parser) values(c *condition, n *node) error {
	list, err := n.scalars()
	if err != nil {
		return err
	}
	for _, text := range list {
		if err := r.checkVariables(text); err != nil {
			return err
		}
		match, err := operators[c.operator](c.operator, text, r.variables)
		if err != nil {
			return err
		}
		c.values = append(c.values, value{text, match})
	}
	return nil
}

// holds reports whether the request satisfies the condition. If the value of the key is unknown, appliesInDoubt
// decides, so the condition normally holds in a Deny and not in an Allow.
func (e *evaluation) holds(c *condition) bool {
	got, known := e.values(c.key)
	if !known {
		return e.appliesInDoubt()
	}
	e.negated = c.negated
	matches := func(text string) bool {
		return slices.ContainsFunc(c.values, func(v value) bool { return e.charge(1) && v.match(text, e) })
	}
	switch {
	case c.operator == "Null":
		return matches(strconv.FormatBool(len(got) == 0))
	case len(got) == 0:
		// As at Amazon, an absent key satisfies …IfExists, ForAllValues, and a negated operator without a quantifier.
		return c.optional || c.set == forAll || c.set == single && c.negated
	// Several names for one thing count as a single value, so the quantifier is ignored.
	case hasSpellings(c.key):
	case c.set == forAll:
		return !slices.ContainsFunc(got, func(text string) bool { return matches(text) == c.negated })
	case c.set == forAny:
		return slices.ContainsFunc(got, func(text string) bool { return matches(text) != c.negated })
	}
	return slices.ContainsFunc(got, matches) != c.negated
}

func stringMatcher(operator, text string, vars bool) (func(string, variables) bool, error) {
	p := compile(text, operator == "StringLike", vars)
	if operator == "StringEqualsIgnoreCase" {
		p.fold = true
		toLower(p.runes)
	}
	return p.match, nil
}

// orderSatisfies reports whether a numeric or date operator holds. order is negative, zero or positive if the request's
// value is less than, equal to or greater than the policy's.
func orderSatisfies(operator string, order int) bool {
	switch {
	case strings.HasSuffix(operator, "LessThan"):
		return order < 0
	case strings.HasSuffix(operator, "LessThanEquals"):
		return order <= 0
	case strings.HasSuffix(operator, "GreaterThan"):
		return order > 0
	case strings.HasSuffix(operator, "GreaterThanEquals"):
		return order >= 0
	}
	return order == 0
}

func parseNumber(text string) (float64, bool) {
	n, err := strconv.ParseFloat(text, 64)
	return n, err == nil && !math.IsNaN(n) && !math.IsInf(n, 0)
}

func numericMatcher(operator, text string, _ bool) (func(string, variables) bool, error) {
	want, ok := parseNumber(text)
	if !ok {
		return nil, malformed("Invalid number in a condition: %s", text)
	}
	return func(got string, _ variables) bool {
		n, ok := parseNumber(got)
		order := 0
		if n < want {
			order = -1
		} else if n > want {
			order = 1
		}
		return ok && orderSatisfies(operator, order)
	}, nil
}

// parseDate parses an ISO 8601 date, or seconds since 1970.
func parseDate(text string) (time.Time, bool) {
	for _, layout := range [...]string{time.RFC3339, "2006-01-02T15:04Z07:00", time.DateOnly} {
		if at, err := time.Parse(layout, text); err == nil {
			return at, true
		}
	}
	n, err := strconv.ParseInt(text, 10, 64)
	return time.Unix(n, 0), err == nil
}

func dateMatcher(operator, text string, _ bool) (func(string, variables) bool, error) {
	want, ok := parseDate(text)
	if !ok {
		return nil, malformed("Invalid date in a condition: %s", text)
	}
	return func(got string, _ variables) bool {
		at, ok := parseDate(got)
		return ok && orderSatisfies(operator, at.Compare(want))
	}, nil
}

func boolMatcher(_, text string, _ bool) (func(string, variables) bool, error) {
	if !strings.EqualFold(text, "true") && !strings.EqualFold(text, "false") {
		return nil, malformed("Invalid boolean in a condition: %s", text)
	}
	return func(got string, _ variables) bool { return strings.EqualFold(got, text) }, nil
}

// parseNetwork parses an IP address or a CIDR range.
func parseNetwork(text string) (netip.Prefix, bool) {
	p, err := netip.ParsePrefix(text)
	if err != nil {
		a, err := netip.ParseAddr(text)
		if err != nil || a.Zone() != "" {
			return p, false
		}
		p = netip.PrefixFrom(a, a.BitLen())
	}
	if p.Addr().Is4In6() {
		p = netip.PrefixFrom(p.Addr().Unmap(), p.Bits()-96)
	}
	return p.Masked(), p.IsValid()
}

func ipMatcher(_, text string, _ bool) (func(string, variables) bool, error) {
	want, ok := parseNetwork(text)
	if !ok {
		return nil, malformed("Invalid IP address or range in a condition: %s", text)
	}
	return func(got string, _ variables) bool {
		a, err := netip.ParseAddr(got)
		return err == nil && want.Contains(a.Unmap().WithZone(""))
	}, nil
}

// arnMatcher returns the matcher for ArnEquals and ArnLike. It compares the six colon-separated parts of an ARN one by
// one, so that a wildcard cannot span parts.
func arnMatcher(_, text string, vars bool) (func(string, variables) bool, error) {
	const parts = 6
	whole := compile(text, true, vars)
	want := whole.split(':', parts)
	if text == "*" || len(want) < parts && len(whole.vars) > 0 { // a variable may stand for several parts
		return whole.match, nil
	}
	if len(want) != parts || !strings.HasPrefix(text, "arn:") {
		return nil, malformed("Invalid ARN in a condition: %s", text)
	}
	return func(got string, vars variables) bool {
		have := strings.SplitN(got, ":", parts)
		if len(have) != parts {
			return false
		}
		for i := range want {
			if !want[i].match(have[i], vars) {
				return false
			}
		}
		return true
	}, nil
}
