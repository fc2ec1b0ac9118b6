package accesspolicy

import (
	"slices"
	"strings"
	"sync/atomic"
)

// This file tells a user interface what to offer. Its results must not be used to authorize a request.

// Possible reports whether the policy may allow a request, for some of the unknown values and, with Prefix, for some key.
func (p *Policy) Possible(r Request) bool {
	r.optimistic = true
	d, _ := p.Decide(&r) // an error denies
	return d == Allow
}

// Locations returns where the rights may allow reading or writing objects, as BUCKET/PREFIX. It omits the resources with a wildcard
// in the bucket's name, and those within others. r has the principal and its values.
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

// within returns those of some locations that are within a resource of the policies.
func within(some []string, r Request, policies ...*Policy) []string {
	prefixes := resourcePrefixes(r, policies)
	return slices.DeleteFunc(some, func(location string) bool {
		return !slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(arnPrefix+location, prefix) })
	})
}

func locations(r Request, policies ...*Policy) (all []string) {
	for _, prefix := range resourcePrefixes(r, policies) {
		if location, ok := strings.CutPrefix(prefix, arnPrefix); ok && strings.Index(location, "/") > 0 {
			all = append(all, location)
		}
	}
	return all
}

// resourcePrefixes returns the resources in which the policies allow reading or writing objects, up to their first wildcard.
func resourcePrefixes(r Request, policies []*Policy) (all []string) {
	e := &evaluation{Request: &r, steps: new(atomic.Int64)}
	for _, p := range policies {
		for i := range p.statements {
			s := &p.statements[i]
			if s.deny || s.resources.not || !s.actions.match([]rune("s3:getobject"), nil) && !s.actions.match([]rune("s3:putobject"), nil) {
				continue
			}
			e.statement = s
			for _, resource := range s.resources.list {
				runes, _ := resource.expand(e) // empty without the value of a variable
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
