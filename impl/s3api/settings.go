package s3api

import (
	"math"
	"path"
	"slices"
	"strings"
	"time"

	"apus/impl/config"
	"apus/impl/middleware"
	"apus/impl/s3/cors"
	"apus/impl/s3/signature"
)

// settings holds the filter's options, which have Swift's names and defaults.
type settings struct {
	signing           signature.Settings
	dates             dateRounding
	domains           []string // each begins with a dot
	compliantNames    bool
	maxListing        int64 // keys in a listing
	maxPartsListing   int64
	maxDeletes        int64 // objects in one request
	deleteConcurrency int64 // concurrent deletions per request
	maxParts          int64 // the highest part number
	minSegment        int64
	allowMultipart    bool
	s3ACL             bool // S3 grants are stored and enforced
	policiesInSwift   bool // an Allow in a bucket policy counts for all users of the Swift API
	listsDisplayNames bool // owners in listings of objects have a DisplayName
	allowNoOwner      bool
	checkOwner        bool
	logSubrequests    bool // each sub-request gets a line in the access log
	slowDownIs429     bool
	preflightOrigins  []string
	defaultOrigins    cors.Default
	defaultChecksum   bool   // objects without a checksum get a CRC64NVME
	lifecycleEnabled  bool   // object-expirers apply lifecycle rules
	recreateOwnBucket bool   // CreateBucket succeeds on the caller's identical bucket
	anonymousAccount  string // account of unsigned requests; "" leaves them to the Swift API

	// immutableParts reports whether each UploadPart request writes a new object.
	immutableParts func() bool
}

// readImmutableParts reads the option immutable_parts, and returns a function that reports whether parts get immutable
// names (see partGuard). A Python proxy cannot complete an upload with such parts. If the option is not set, they are
// therefore used only where no Python proxy can serve the same buckets: with a strong policy, if TLS between nodes is
// required, or in a managed cluster.
func readImmutableParts(env *middleware.Env, opts *config.Section) func() bool {
	if opts.String("immutable_parts", "") != "" {
		chosen := opts.Bool("immutable_parts", false)
		return func() bool { return chosen }
	}
	if env.Swift.Policies.HasStrong() || env.Swift.NodeTLS.Mode == config.TLSRequire {
		return func() bool { return true }
	}
	agentFile := path.Join(opts.SwiftDir(), config.ClusterVersionFile)
	return func() bool { // a cluster is adopted while its proxies run
		_, err := env.Host.FS.Stat(agentFile)
		return err == nil
	}
}

func readSettings(opts *config.Section) *settings {
	positive := func(key string, def int64) int64 { return opts.Int(key, def, 1, math.MaxInt32) }
	s := &settings{
		signing: signature.Settings{
			Keys:      &signature.KeyCache{},
			Region:    opts.String("location", "us-east-1"),
			AnyRegion: opts.Bool("any_region", false),
			Skew:      time.Duration(positive("allowable_clock_skew", 15*60)) * time.Second,
		},
		dates:             dateRounding{down: !opts.Bool("round_up_last_modified", true)},
		compliantNames:    opts.Bool("dns_compliant_bucket_names", true),
		maxListing:        positive("max_bucket_listing", 1000),
		maxPartsListing:   positive("max_parts_listing", 1000),
		maxDeletes:        positive("max_multi_delete_objects", 1000),
		deleteConcurrency: positive("multi_delete_concurrency", 2),
		maxParts:          positive("max_upload_part_num", 1000),
		minSegment:        positive("min_segment_size", 5<<20),
		allowMultipart:    opts.Bool("allow_multipart_uploads", true),
		s3ACL:             opts.Bool("s3_acl", false),
		policiesInSwift:   opts.Bool("policies_in_swift_api", false),
		listsDisplayNames: opts.Bool("list_display_names", true),
		allowNoOwner:      opts.Bool("allow_no_owner", false),
		checkOwner:        opts.Bool("check_bucket_owner", false),
		logSubrequests:    opts.Bool("force_swift_request_proxy_log", false),
		slowDownIs429:     opts.Bool("ratelimit_as_client_error", false),
		preflightOrigins:  opts.List("cors_preflight_allow_origin"),
		defaultOrigins:    opts.List("default_cors_origins"),
		defaultChecksum:   opts.Bool("default_checksum", false),
		lifecycleEnabled:  opts.Bool("lifecycle", false),
		recreateOwnBucket: opts.Bool("recreate_own_bucket", false),
		anonymousAccount:  opts.String("anonymous_account", ""),
	}
	for _, d := range opts.List("storage_domain") {
		s.domains = append(s.domains, "."+strings.TrimPrefix(d, "."))
	}
	opts.Bool("auth_pipeline_check", true) // the order of filters is checked for every pipeline
	if len(s.preflightOrigins) > 1 && slices.Contains(s.preflightOrigins, "*") {
		opts.Fail("cors_preflight_allow_origin", "must be either * alone or a list of origins")
	}
	for _, origin := range s.defaultOrigins {
		if origin == cors.Loopback {
			continue
		}
		if _, host, _ := strings.Cut(origin, "://"); origin != "*" && (host == "" || strings.Contains(host, "/") || strings.Count(origin, "*") > 1) {
			opts.Fail("default_cors_origins", "must be * or a list of origins such as https://*.example.com:8443, each without a path and with at most one *")
		}
	}
	return s
}

// publish registers the limits in GET /info.
func (s *settings) publish(info *middleware.Capabilities) {
	section := map[string]any{
		"max_bucket_listing":       s.maxListing,
		"max_parts_listing":        s.maxPartsListing,
		"max_upload_part_num":      s.maxParts,
		"max_multi_delete_objects": s.maxDeletes,
		"allow_multipart_uploads":  s.allowMultipart,
		"min_segment_size":         s.minSegment,
		"s3_acl":                   s.s3ACL,
	}
	for name, isOn := range map[string]bool{"any_region": s.signing.AnyRegion, "lifecycle": s.lifecycleEnabled} {
		if isOn { // otherwise the section is the same as Swift's
			section[name] = true
		}
	}
	if origins := slices.Concat(s.preflightOrigins, []string(s.defaultOrigins)); len(origins) > 0 {
		section["cors_origins"] = origins
	}
	info.Register("s3api", section)
}
