package daemon

import (
	"slices"

	"apus/impl/config"
)

// isAuthFilter reports whether a filter denies clients without valid credentials.
func isAuthFilter(f config.Part) bool {
	return f.Use == "tempauth" || f.Use == "authtoken" || f.Use == "keystoneauth" || f.Use == "iam"
}

// affectsDecision reports whether a filter sets the authorizer, or changes the path to which it
// applies, as domain_remap does.
func affectsDecision(f config.Part) bool {
	return isAuthFilter(f) || f.Use == "tempurl" || f.Use == "formpost" || f.Use == "s3api" || f.Use == "domain_remap"
}

// needsAuthorizer reports whether a filter must follow all that affect the decision. Such a filter
// takes a request without an authorizer as allowed, and then sends pre-authorized sub-requests or
// reveals settings; or else it must keep its position relative to a filter that does.
func needsAuthorizer(f config.Part) bool {
	switch f.Use {
	case "account_quotas", "container_quotas", "copy", "dlo", "encryption", "slo", "symlink", "versioned_writes":
		return true
	}
	return isKeymaster(f)
}

// authorizeFirst moves the filters that need the authorizer, in their order, to just after the
// last filter that affects the decision. It returns the new pipeline and the names of the moved
// filters. A pipeline without an auth filter is unchanged.
func authorizeFirst(filters []config.Part) (ordered []config.Part, moved []string) {
	if !slices.ContainsFunc(filters, isAuthFilter) {
		return filters, nil
	}
	end := len(filters)
	for !affectsDecision(filters[end-1]) {
		end--
	}
	var early []config.Part
	for _, f := range filters[:end] {
		if needsAuthorizer(f) {
			early, moved = append(early, f), append(moved, f.Name)
		} else {
			ordered = append(ordered, f)
		}
	}
	return slices.Concat(ordered, early, filters[end:]), moved
}

// apiCheckIndex returns the index of the filter before which package apicheck checks requests: the first that needs the
// authorizer. It returns -1 for a pipeline without gatekeeper, which serves no clients.
func apiCheckIndex(filters []config.Part) int {
	if indexOf(filters, "gatekeeper") < 0 {
		return -1
	}
	return slices.IndexFunc(filters, needsAuthorizer)
}

// copyBeforeQuotas moves copy ahead of the quota filters, which would otherwise not see the size of a copy.
func copyBeforeQuotas(filters []config.Part) []config.Part {
	at := indexOf(filters, "copy")
	first := slices.IndexFunc(filters, func(f config.Part) bool { return f.Use == "account_quotas" || f.Use == "container_quotas" })
	if first < 0 || at < first {
		return filters
	}
	return slices.Concat(filters[:first], filters[at:at+1], filters[first:at], filters[at+1:])
}
