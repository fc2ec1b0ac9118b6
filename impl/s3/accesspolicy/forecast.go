package accesspolicy

import (
	"slices"
	"strings"
	"sync/atomic"
)

// This file tells a user interface what to offer. Its results must not be used to authorize a request.

// Possible reports whether the policy could allow a request that is only partly known. Unlike Decide, it assumes the
// best for the principal: a condition on an unknown value holds in an Allow and fails in a Deny, and with r.Prefix it
// is enough that some key with the prefix may be allowed.
func (p *Policy) Possible(r Request) bool {
	r.optimistic = true
	d, _ := p.Decide(&r) // an error denies
	return d == Allow
}

// Locations returns the places where the rights may allow reading or writing objects, as sorted strings BUCKET/PREFIX.
// It omits resources with a wildcard in the bucket's name, and locations that lie within another one: of "b/logs/" and
// "b/logs/2026/", it returns only the first. r supplies the values of policy variables such as ${aws:username}.
func (rights *Rights) Locations(r Request) []string {
	all := locations(r, rights.Policies...)
	if rights.Session != nil { // both must allow a request
		own := locations(r, rights.Session)
		all = slices.Concat(within(own, r, rights.Policies...), within(all, r, rights.Session))
	}
	slices.Sort(all)
	var outer []string
	for _, location := range all {
		if len(outer) == 0 || !strings.HasPrefix(location, outer[len(outer)-1]) {
			outer = append(outer, location)
		}
	}
	return outer
}

// within returns those locations in some that begin with one of the resourcePrefixes of the policies. It modifies some.
func within(some []string, r Request, policies ...*Policy) []string {
	prefixes := resourcePrefixes(r, policies)
	return slices.DeleteFunc(some, func(location string) bool {
		return !slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(arnPrefix+location, prefix) })
	})
}

// locations returns the resourcePrefixes of the policies in the form BUCKET/PREFIX. It drops those that do not contain
// the whole name of a bucket.
func locations(r Request, policies ...*Policy) (all []string) {
	for _, prefix := range resourcePrefixes(r, policies) {
		if location, ok := strings.CutPrefix(prefix, arnPrefix); ok && strings.Index(location, "/") > 0 {
			all = append(all, location)
		}
	}
	return all
}

// resourcePrefixes returns the fixed beginning of each Resource on which the policies allow GetObject or PutObject. It
// expands variables with the values in r, and cuts the resource at its first wildcard. For the user ann:
//
//	arn:aws:s3:::home/${aws:username}/*  gives  arn:aws:s3:::home/ann/
//
// It ignores conditions and Deny statements, so a request within a prefix can still be denied.
func resourcePrefixes(r Request, policies []*Policy) (all []string) {
	e := &evaluation{Request: &r, steps: new(atomic.Int64)}
	for _, p := range policies {
		for i := range p.statements {
			s := &p.statements[i]
			// Only an Allow that lists its resources, and has one of the two actions, tells where the objects are.
			if s.deny || s.resources.not || !s.actions.match([]rune("s3:getobject"), nil) && !s.actions.match([]rune("s3:putobject"), nil) {
				continue
			}
			e.statement = s
			for _, resource := range s.resources.list {
				runes, _ := resource.expand(e) // empty without the value of a variable
				// Wildcards are negative runes. A resource without a wildcard names an object only if it has a slash.
				if wildcard := slices.IndexFunc(runes, func(r rune) bool { return r < 0 }); wildcard >= 0 {
					all = append(all, string(runes[:wildcard]))
				} else if slices.Contains(runes, '/') {
					all = append(all, string(runes))
				}
			}
		}
	}
	return all
}
