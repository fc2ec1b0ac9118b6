package defaults

import (
	"slices"
	"strings"
)

// Filter is an element of the proxy's pipeline.
type Filter struct {
	Name string
	// Optional means that the filter is of use only with options that an operator chooses.
	Optional bool
}

// Filters returns the filters of a proxy with tempauth and without encryption, outermost first.
func Filters() []Filter {
	const always, optional = false, true
	return []Filter{
		{"catch_errors", always}, {"gatekeeper", always}, {"healthcheck", always}, {"proxy-logging", always}, {"cache", always},
		{"etag-quoter", optional}, {"cname_lookup", optional}, {"domain_remap", optional},
		{"listing_formats", always}, {"name_check", optional}, {"bulk", always}, {"list_endpoints", optional},
		{"tempurl", always}, {"formpost", always}, {"ratelimit", optional}, {"crossdomain", optional}, {"container_sync", always},
		{"s3api", always}, {"tempauth", always}, {"iam", always},
		{"ratelimit", optional}, {"read_only", optional}, // the account of an S3 request is known only from here on
		{"staticweb", always}, {"copy", always}, {"container-quotas", always}, {"account-quotas", always},
		{"slo", always}, {"dlo", always}, {"versioned_writes", always}, {"symlink", always}, {"proxy-logging", always},
	}
}

// Pipeline returns the names of the filters that every new store has, outermost first.
func Pipeline() (names []string) {
	for _, f := range slices.DeleteFunc(Filters(), func(f Filter) bool { return f.Optional }) {
		names = append(names, f.Name)
	}
	return names
}

// Use returns the value of the option "use" in the section of a filter.
func Use(filter string) string {
	if filter == "cache" {
		return "egg:swift#memcache"
	}
	return "egg:swift#" + strings.ReplaceAll(filter, "-", "_")
}
