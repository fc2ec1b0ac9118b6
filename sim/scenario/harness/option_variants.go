package harness

import (
	"fmt"

	"apus/impl/daemon"
	"apus/impl/tools/layout"
	"apus/sim/engine"
)

// optionVariant is an unusual value for an option that must not affect the guarantees to
// clients. Small values let a short run reach code that otherwise needs millions of objects.
type optionVariant struct {
	kind string // of server or daemon; "updater" means both updaters
	line string
}

// NoBlockChecksums makes object servers write files as Swift does. Auditors still add block checksums.
const NoBlockChecksums = "block_checksums = false"

// ShortPostQuorumTimeout lets a proxy respond before a node that is slow without any fault.
const ShortPostQuorumTimeout = "post_quorum_timeout = 0.02"

// optionVariants returns the variants from which each run selects some.
func optionVariants() []optionVariant {
	return []optionVariant{
		{"proxy", "concurrent_gets = true"},
		{"proxy", "concurrency_timeout = 0.05"},
		{"proxy", "recheck_container_existence = 2"},
		{"proxy", "recheck_account_existence = 2"},
		{"proxy", "container_existence_skip_cache_pct = 50"},
		{"proxy", "account_existence_skip_cache_pct = 50"},
		{"proxy", ShortPostQuorumTimeout},
		{"proxy", "client_chunk_size = 1000"},
		{"object", "disk_chunk_size = 1000"},
		{"object", "network_chunk_size = 1000"},
		{"object", "keep_cache_private = true"},
		{"object", "keep_cache_size = 0"},
		{"object", NoBlockChecksums},
		{"object", "mb_per_sync = 1"},
		{"object", "slow = 0.05"},
		{"object", "container_update_timeout = 0.01"},
		{"object", "replication_concurrency = 1"},

		{"updater", "concurrency = 1"},
		{"object-updater", "max_objects_per_container_per_second = 20"},
		{"object-updater", "per_container_ratelimit_buckets = 2"},
		{"object-updater", "max_deferred_updates = 3"},
		{"object-updater", "async_tracker_max_entries = 1"},
		{"object-updater", "report_interval = 0.1"},

		{"account-replicator", "per_diff = 2"},
		{"account-replicator", "concurrency = 1"},
		{"container-replicator", "per_diff = 2"},
		{"container-replicator", "max_diffs = 2"},
		{"container-replicator", "concurrency = 1"},
		{"object-replicator", "concurrency = 3"},
		{"object-replicator", "handoffs_first = true"},
		{"object-replicator", "handoff_delete = 2"},
		{"object-auditor", "concurrency = 2"},
		{"object-auditor", "object_size_stats = 10, 1000"},
		{"object-auditor", "watchers = swift#dark_data"}, // only logs, by default
		{"object-expirer", "round_robin_task_cache_size = 2"},
		{"object-expirer", "report_interval = 1"},
		{"container-reconciler", "concurrency = 3"},
		{"container-sync", "sync_row_concurrency = 1"},
	}
}

// enabled reports whether a run uses the variant. Half of the runs use none. The others use
// each variant with probability 1/4.
func (s optionVariant) enabled(w *engine.World) bool {
	return w.Stream("settings").IntN(2) == 0 && w.Stream("setting "+s.kind+" "+s.line).IntN(4) == 0
}

// VaryOptions applies the option variants of the run to the servers and updaters.
func VaryOptions(w *engine.World, l *layout.Cluster) {
	lines := map[string]*[]string{
		"proxy": &l.Proxy, "object": &l.Object, "updater": &l.Updater, string(daemon.ObjectUpdater): &l.ObjectUpdater,
	}
	for _, s := range optionVariants() {
		if to := lines[s.kind]; to != nil && s.enabled(w) {
			*to = append(*to, s.line)
		}
	}
}

// DaemonOptionVariants returns the option variants of the run for the repair daemons.
func DaemonOptionVariants(w *engine.World) map[daemon.Kind][]string {
	out := map[daemon.Kind][]string{}
	for _, s := range optionVariants() {
		if s.enabled(w) {
			out[daemon.Kind(s.kind)] = append(out[daemon.Kind(s.kind)], s.line)
		}
	}
	return out
}

// SharderOptions returns the options that stay the same during a run. In most runs every replica
// acts as the leader at once.
func SharderOptions(w *engine.World) []string {
	rng := w.Stream("sharder options")
	oneOf := func(key string, values ...int) string { return fmt.Sprint(key, " = ", values[rng.IntN(len(values))]) }
	return []string{
		"auto_shard = true", "auto_shard_all_containers = true", "recon_sharded_timeout = 30", oneOf("auto_shard_takeover_delay", 0, 0, 0, 5),
		oneOf("shard_scanner_batch_size", 1, 2, 10), oneOf("cleave_batch_size", 1, 2, 10), oneOf("cleave_row_batch_size", 1, 3, 10000),
		oneOf("max_shrinking", 1, 2, 10, 10),
	}
}
