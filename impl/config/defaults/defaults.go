// Package defaults defines the configuration of a new store. Every way to start apus is built from it:
// "apus aio", the image, package aio, a managed cluster, the Helm chart, the sample files and the manual's set-up by hand.
//
// These are not the values that a daemon assumes for an option that its file lacks. Those are Swift's,
// so that an operator's files keep their meaning.
//
// The tests in ci/defaults generate the copies that are not Go, and compare what each deployment runs with.
package defaults

import (
	"slices"

	"apus/impl/config"
)

// Option is an option that a new store sets.
type Option struct {
	// Section names a filter as [Pipeline] does, such as "filter:s3api".
	Section, Name, Value string
	Scope                Scope
	// Effect tells the manual's reader what the option gives them.
	Effect string
}

// Scope says which stores get an option that their files do not set.
type Scope int

const (
	// NewStores is for an option that needs a decision in an existing store, because it could open a bucket,
	// change what clients see of stored data, or depend on the rest of the pipeline.
	NewStores Scope = iota
	// AllStores is for an option that upgraded, recovered and adopted stores get too.
	AllStores
)

// Sections that deployments treat specially.
const (
	PolicySection      = "storage-policy:0"
	ConstraintsSection = "swift-constraints"
	ProxySection       = "app:proxy-server"
	ExpirerSection     = "object-expirer"
)

// Set is a list of options.
type Set []Option

// For returns the options of a new store. account is the tempauth account of its first user, whose buckets can be public.
// It is empty for a store without such a user.
func For(account string) Set {
	const s3 = "filter:s3api"
	all := Set{
		{PolicySection, "consistency", "strong", NewStores, "Reads reflect every acknowledged write, and overlapping requests lose nothing."},

		{ConstraintsSection, "max_meta_name_length", "2048", AllStores, "Amazon's 2 KB of metadata can be one long name."},
		{ConstraintsSection, "max_meta_value_length", "2048", AllStores, "Amazon's 2 KB of metadata can be one long value."},
		{ConstraintsSection, "max_meta_count", "1024", AllStores, "Amazon's 2 KB of metadata can be many short items."},
		{ConstraintsSection, "max_header_size", "16384", AllStores, "A signature can list the names of all metadata items."},

		{ProxySection, "account_autocreate", "true", NewStores, "A new user can create a bucket at once."},
		{"filter:healthcheck", "check_storage", "true", AllStores, "A load balancer drops a proxy that cannot reach the storage servers."},

		{s3, "immutable_parts", "true", AllStores, "A late or repeated part cannot damage a completed multipart object."},
		{s3, "max_upload_part_num", "10000", NewStores, "A multipart upload can have as many parts as at Amazon."},
		{s3, "any_region", "true", NewStores, "Clients can sign for any region."},
		{s3, "lifecycle", "true", AllStores, "Buckets can have lifecycle rules."},
		{s3, "round_up_last_modified", "false", NewStores, "In the S3 API, a new object is not dated in the future."},
		{s3, "list_display_names", "false", NewStores, "Owners in listings of objects have no `DisplayName`, as at Amazon."},
		{s3, "default_checksum", "true", NewStores, "Every object that S3 stores has a checksum, as at Amazon."},
		{s3, "policies_in_swift_api", "true", NewStores, "What a bucket policy allows is allowed in the Swift API too."},
		{s3, "cors_preflight_allow_origin", "*", NewStores, "A bucket's CORS rules can name any origin."},
		{s3, anonymousAccount, "AUTH_" + account, NewStores, "S3 clients without a key can use the public buckets of the first user's account."},

		{"filter:slo", "max_manifest_segments", "10000", NewStores, "The largest multipart upload fits into a manifest."},
		{"filter:slo", "max_manifest_size", "16777216", NewStores, "A manifest has room for the names of 10,000 parts."},
		{"filter:versioned_writes", "allow_object_versioning", "true", NewStores, "S3's versioning and Swift's `X-Versions-Enabled` work."},
		{"filter:versioned_writes", "allow_versioned_writes", "true", AllStores, "Swift's `X-Versions-Location` and `X-History-Location` work."},

		{"account-auditor", "interval", "300", NewStores, "Damage to an account database is found within minutes."},
		{"container-auditor", "interval", "300", NewStores, "Damage to a container database is found within minutes."},
		{"object-updater", "interval", "30", NewStores, "A listing soon gets the updates that it has missed."},
		{ExpirerSection, "dequeue_from_legacy", "true", AllStores, "Expired objects and unused parts are deleted."},
		{ExpirerSection, "s3_lifecycle_interval", "3600", AllStores, "Lifecycle rules are applied."},
	}
	if account == "" {
		return all.Without(anonymousAccount)
	}
	return all
}

const anonymousAccount = "anonymous_account"

// Line returns the option as a line of a configuration file.
func (o Option) Line() string { return o.Name + " = " + config.Escape(o.Value) }

// In returns the options of one section.
func (s Set) In(section string) Set {
	return slices.DeleteFunc(slices.Clone(s), func(o Option) bool { return o.Section != section })
}

// Without returns the options that do not have one of the names.
func (s Set) Without(names ...string) Set {
	return slices.DeleteFunc(slices.Clone(s), func(o Option) bool { return slices.Contains(names, o.Name) })
}

// Lines returns the options as lines of a configuration file.
func (s Set) Lines() (lines []string) {
	for _, o := range s {
		lines = append(lines, o.Line())
	}
	return lines
}

// Missing returns the options that an existing store gets in a section, given what its file has there.
// A value that the operator has chosen always stays.
func Missing(section string, have *config.Section) Set {
	return slices.DeleteFunc(For("").In(section), func(o Option) bool {
		_, isSet := have.Lookup(o.Name)
		return isSet || o.Scope != AllStores
	})
}

// MissingInPipeline is like [Missing] for all filters of a proxy. The options name their sections as the file does.
func MissingInPipeline(proxy *config.File) (missing Set, err error) {
	filters, _, err := proxy.Pipeline()
	if err != nil {
		return nil, err
	}
	for _, f := range filters {
		for _, o := range Missing("filter:"+f.Use, f.Options) {
			o.Section = "filter:" + f.Name
			missing = append(missing, o)
		}
	}
	return missing, nil
}
