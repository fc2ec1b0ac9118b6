package config

import "strings"

// ignoredOptions lists the options of Swift's daemons that have no effect in apus, or not in
// every daemon. A daemon that reads one of them does honour it.
var ignoredOptions = map[string]struct {
	off    string // the default value, which causes no warning
	silent bool   // no warning, because operators see no difference
	reason string
}{
	"cooperative_period":         {silent: true, reason: "requests need not yield to each other"},
	"eventlet_debug":             {silent: true, reason: "there is no eventlet"},
	"eventlet_tpool_num_threads": {silent: true, reason: "threads are created as disk I/O needs them"},
	"threads_per_disk":           {silent: true, reason: "threads are created as disk I/O needs them"},
	"updater_workers":            {silent: true, reason: "one process uses all processors"},
	"workers":                    {silent: true, reason: "one process uses all processors"},
	"splice":                     {silent: true, reason: "the kernel copies files to sockets wherever it can"},
	"broker_timeout":             {silent: true, reason: "the sharder tries a locked database again in its next pass"},
	"db_preallocation":           {silent: true, reason: "databases are not preallocated"},
	"disable_fallocate":          {silent: true, reason: "databases are not preallocated"}, // but object servers obey it
	"diskfile_module":            {silent: true, reason: "the policy type determines how objects are stored"},
	"object_chunk_size":          {silent: true, reason: "storage servers send data as it becomes available"},
	"recon_lock_path":            {silent: true, reason: "only swift-recon-cron uses it"},

	"container_listing_shard_ranges_skip_cache_pct": {silent: true, reason: "shard ranges are not cached for listings"},
	"namespace_avg_backend_fetch_time":              {silent: true, reason: "one request at a time fetches shard ranges; the others wait up to 0.6 s, and then update the root"},
	"namespace_cache_tokens_per_session":            {silent: true, reason: "one request at a time fetches shard ranges; the others wait up to 0.6 s, and then update the root"},
	"recheck_listing_shard_ranges":                  {silent: true, reason: "shard ranges are not cached for listings"},

	"daemonize":           {off: "true", reason: "use --once for a single pass"},
	"db_query_logging":    {off: "false", reason: "queries are not logged"},
	"ec_head_node_count":  {reason: "request_node_count limits the nodes that a HEAD asks"},
	"ionice_class":        {reason: "set IOSchedulingClass of the service"},
	"ionice_priority":     {reason: "set IOSchedulingPriority of the service"},
	"log_custom_handlers": {reason: "Python functions cannot be loaded"},
	"nice_priority":       {reason: "set Nice of the service"},

	"dump_interval":       {off: "5.0", reason: "profiles are not written to files; request them at the filter's path"},
	"dump_timestamp":      {off: "false", reason: "profiles are not written to files; request them at the filter's path"},
	"flush_at_shutdown":   {off: "false", reason: "profiles are not written to files; request them at the filter's path"},
	"log_filename_prefix": {off: "/tmp/log/swift/profile/default.profile", reason: "profiles are not written to files; request them at the filter's path"},
	"profile_module":      {off: "eventlet.green.profile", reason: "profiles come from the Go runtime"},
	"unwind":              {off: "false", reason: "profiles come from the Go runtime"},

	"auto_create_account_prefix": {off: ".", reason: "hidden accounts begin with a dot"},
}

// isDefaultValue reports whether text is empty or equivalent to the default off.
func isDefaultValue(text, off string) bool {
	return text == "" || strings.EqualFold(text, off) || off == "false" && !Truth(text) || off == "true" && Truth(text)
}

// obsoleteOptions are options that Swift or keystonemiddleware once had, and that deployment
// tools still write.
var obsoleteOptions = [...]string{
	"account_chunk_size", "allow_static_large_object", "cache", "container_chunk_size", "is_admin", "link_check_limit",
	"max_large_object_get_time", "memcache_serialization_support", "nondurable_purge_delay", "object_post_as_copy",
	"post_as_copy", "put_queue_depth", "revocation_cache_time", "signing_dir", "vm_test_mode",
}

// The warnings about options that have no effect in Swift either.
const (
	obsoleteWarning = "is obsolete; current Swift ignores it too"
	shadowedWarning = "is ignored, because [DEFAULT] also sets it"
	lenientWarning  = "unset, as in Swift, because it is not an integer"
)

// MissesS3Warning is the advice about a filter whose place in the pipeline keeps it from S3 requests.
const MissesS3Warning = "does not apply to S3 requests; list it in the pipeline after s3api and the auth filter"

// IgnoredBySwift reports whether a line of [File.Advice] is about an option that has no effect in
// Swift either.
func IgnoredBySwift(advice string) bool {
	return strings.Contains(advice, obsoleteWarning) || strings.Contains(advice, shadowedWarning) || strings.Contains(advice, lenientWarning) ||
		strings.Contains(advice, MissesS3Warning)
}
