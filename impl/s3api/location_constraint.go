package s3api

import (
	"strings"

	"apus/impl/s3/s3err"
	"apus/impl/web"
)

// Amazon's LocationConstraint is a region. Ceph's can also be REGION:PLACEMENT, with an optional region, and its placement
// targets correspond to storage policies. apus accepts both, and also the name of a policy alone.

const storagePolicyHeader = "X-Storage-Policy"

// splitLocation returns the region and the storage policy in a location constraint. The cluster's own region takes precedence
// over a policy of the same name.
func (f *filter) splitLocation(text string) (region, policy string) {
	own := f.signing
	own.AnyRegion = false
	switch region, policy, hasBoth := strings.Cut(text, ":"); {
	case own.AcceptsRegion(text):
	case hasBoth && region == "":
		return own.Region, policy
	case hasBoth:
		return region, policy
	case f.policies.ByName(text) != nil:
		return own.Region, text
	}
	return text, ""
}

// applyLocation checks a location constraint, and makes the container PUT r select its storage policy.
func (f *filter) applyLocation(r *web.Request, constraint string) error {
	refuse := func(format string, args ...any) error {
		return s3err.InvalidLocationConstraint.New("LocationConstraint", constraint).
			WithMessage("The specified location constraint is not valid. "+format, args...)
	}
	region, name := f.splitLocation(strings.TrimSpace(constraint))
	switch p, inHeader := f.policies.ByName(name), r.Header.Get(storagePolicyHeader); {
	case !f.signing.AcceptsRegion(region), name != "" && (p == nil || p.Deprecated):
		return refuse("Use the region %s, a storage policy (%s), or REGION:POLICY.", f.signing.Region, strings.Join(f.policies.Offered(), ", "))
	case name == "":
	case inHeader != "" && !f.isSamePolicy(name, inHeader):
		return refuse("The header %s names another storage policy; send only one of them.", storagePolicyHeader)
	default:
		r.Header.Set(storagePolicyHeader, p.Name)
	}
	return nil
}

// isSamePolicy reports whether two names or aliases are those of one storage policy.
func (f *filter) isSamePolicy(a, b string) bool {
	p := f.policies.ByName(a)
	return p != nil && p == f.policies.ByName(b)
}
