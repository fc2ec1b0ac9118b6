package authtoken

import (
	"slices"
	"strings"

	"apus/impl/client/keystone"
	"apus/impl/swift"
)

// accessRules are the requests that an application credential may make to this service.
type accessRules struct {
	restricted bool // if false, every request is allowed
	unusable   bool // restricted, and it is unknown which rules are for this service
	rules      []keystone.AccessRule
}

// newAccessRules returns the rules of a token for a service type. A restricted token may do
// nothing if the type is empty, or if the token's catalog shows that it is mistaken.
func newAccessRules(t *keystone.Token, serviceType string) accessRules {
	r := accessRules{restricted: t.ApplicationCredential.AccessRules != nil}
	listed := t.Catalog == nil || slices.ContainsFunc(t.Catalog, func(s keystone.Service) bool { return s.Type == serviceType })
	r.unusable = r.restricted && (serviceType == "" || !listed)
	for _, rule := range t.ApplicationCredential.AccessRules {
		if !r.unusable && rule.Service == serviceType {
			r.rules = append(r.rules, rule)
		}
	}
	return r
}

// unescaped lists the punctuation that keystonemiddleware does not percent-encode in the path
// that it matches.
const unescaped = "/~!$&'()*+,;=:@"

// allow reports whether a request with a decoded path is allowed.
func (r accessRules) allow(method, path string) bool {
	if !r.restricted {
		return true
	}
	path = swift.Quote(path, unescaped)
	return slices.ContainsFunc(r.rules, func(rule keystone.AccessRule) bool { return rule.Method == method && matchPath(rule.Path, path) })
}

// maxPattern exceeds the 225 characters that Keystone allows in the path of an access rule.
const maxPattern = 255

// states is a set of numbers up to maxPattern.
type states [(maxPattern + 1) / 64]uint64

func (s *states) add(n int)      { s[n/64] |= 1 << (n % 64) }
func (s *states) has(n int) bool { return s[n/64]&(1<<(n%64)) != 0 }

// automaton is a compiled pattern. It is in state n after matching the pattern's first n elements.
// Each field is the set of states that have one kind of transition.
type automaton struct {
	literal      [128]states // to the next state, by ASCII character
	enterSegment states      // to the next state, on any character but a slash
	inSegment    states      // to the same state, on any character but a slash
	anything     states      // to the same state, on any character
	final        int
}

// compile returns false if no encoded path can match the pattern.
func (a *automaton) compile(pattern string) bool {
	if len(pattern) > maxPattern {
		return false
	}
	for pattern != "" {
		length := 1
		switch c := pattern[0]; {
		case strings.HasPrefix(pattern, "**"):
			a.anything.add(a.final)
			length = 2
		case c == '*' || c == '{' && strings.Contains(pattern, "}"):
			a.enterSegment.add(a.final)
			a.final++
			a.inSegment.add(a.final)
			if c == '{' {
				length = strings.IndexByte(pattern, '}') + 1
			}
		case int(c) < len(a.literal):
			a.literal[c].add(a.final)
			a.final++
		default:
			return false
		}
		pattern = pattern[length:]
	}
	return true
}

// matchPath reports whether a percent-encoded path matches a pattern, in which * and {name} stand
// for one or more characters other than a slash, and ** for any characters. Users choose the
// patterns, so it uses the Shift-And algorithm, which takes constant time for each character.
func matchPath(pattern, path string) bool {
	var a automaton
	if !a.compile(pattern) {
		return false
	}
	current := states{1}
	for i := 0; i < len(path) && current != (states{}); i++ {
		c := path[i]
		var carry uint64
		for w := range current {
			advance, stay := a.literal[c][w], a.anything[w]
			if c != '/' {
				advance, stay = advance|a.enterSegment[w], stay|a.inSegment[w]
			}
			advance &= current[w]
			current[w], carry = advance<<1|carry|current[w]&stay, advance>>63
		}
	}
	return current.has(a.final)
}
