package proxy

import (
	"net/http"
	"slices"
	"strings"
	"time"

	"apus/impl/client/backend"
	"apus/impl/config"
	"apus/impl/policy"
	"apus/impl/proxy/fanout"
	"apus/impl/queue/expiry"
)

// options holds the settings of [app:proxy-server].
type options struct {
	backend                backend.Config
	fanout                 fanout.Config
	accountAutocreate      bool
	allowAccountManagement bool
	exposeInfo             bool
	hiddenInfo             []string // dotted section names
	recheckAccount         int      // seconds
	recheckContainer       int
	recheckNamespaces      time.Duration
	strictSharding         bool
	maxContainers          int64
	maxContainersExempt    []string
	denyHosts              []string
	ownerHeaders           []string // canonical
	queue                  expiry.Queue
	adminKey               string
	allowOpenExpired       bool
	cors                   corsOptions
	logHandoffs            bool
	legacyCRC              bool // for EC fragments
	// Fractions of lookups that bypass the cache, so that an entry whose invalidation was
	// missed is eventually refreshed.
	skipAccountCache, skipContainerCache float64
	skipNamespaceCache                   float64
	preferences                          preferences
}

const defaultOwnerHeaders = "x-container-read, x-container-write, x-container-sync-key, x-container-sync-to, " +
	"x-account-meta-temp-url-key, x-account-meta-temp-url-key-2, " +
	"x-container-meta-temp-url-key, x-container-meta-temp-url-key-2, x-account-access-control"

// inlinePut is the default of inline_put_size, an apus-specific option. Bodies up to this size
// are sent to object servers together with the headers. With 0, the proxy always waits for 100
// Continue, as Python Swift does.
const inlinePut = 16 << 10

func readOptions(s *config.Section, policies *policy.Set) options {
	const maxValue = 1 << 31
	o := options{
		backend: backend.Config{
			ConnTimeout: s.Seconds("conn_timeout", 500*time.Millisecond),
			NodeTimeout: s.Seconds("node_timeout", 10*time.Second),
		},
		fanout: fanout.Config{
			NodeTimeout:         s.Seconds("node_timeout", 10*time.Second),
			PostQuorumTimeout:   max(1, s.Seconds("post_quorum_timeout", 500*time.Millisecond)), // zero means default
			ClientChunkSize:     int(s.Int("client_chunk_size", 65536, 1, 64<<20)),
			InlinePut:           int(s.Int("inline_put_size", inlinePut, 0, 1<<20)),
			HashAbove:           64 << 10, // for less, the footer costs about as much as it saves
			SuppressionInterval: max(1, s.Seconds("error_suppression_interval", time.Minute)),
			SuppressionLimit:    int(s.Int("error_suppression_limit", 10, 0, maxValue)),
		},
		accountAutocreate:      s.Bool("account_autocreate", false),
		allowAccountManagement: s.Bool("allow_account_management", false),
		exposeInfo:             s.Bool("expose_info", true),
		hiddenInfo:             s.List("disallowed_sections", "swift.auto_create_account_prefix", "swift.valid_api_versions"),
		recheckAccount:         int(s.Int("recheck_account_existence", 60, 0, maxValue)),
		recheckContainer:       int(s.Int("recheck_container_existence", 60, 0, maxValue)),
		recheckNamespaces:      time.Duration(s.Int("recheck_updating_shard_ranges", 3600, 0, maxValue)) * time.Second,
		strictSharding:         s.Bool("strict_sharding", true),
		maxContainers:          s.Int("max_containers_per_account", 0, 0, maxValue),
		maxContainersExempt:    s.List("max_containers_whitelist"),
		denyHosts:              s.List("deny_host_headers"),
		queue:                  expiry.ReadQueue(s),
		adminKey:               s.String("admin_key", ""),
		allowOpenExpired:       s.Bool("allow_open_expired", false),
		cors:                   readCORS(s),
		logHandoffs:            s.Bool("log_handoffs", true),
		legacyCRC:              s.Bool("write_legacy_ec_crc", false),
		skipAccountCache:       s.Float("account_existence_skip_cache_pct", 0, 0, 100) / 100,
		skipContainerCache:     s.Float("container_existence_skip_cache_pct", 0, 0, 100) / 100,
		skipNamespaceCache:     s.Float("container_updating_shard_ranges_skip_cache_pct", 0, 0, 100) / 100,
	}
	if o.fanout.SuppressionLimit == 0 {
		o.fanout.SuppressionLimit = -1
	}
	o.fanout.RecoverableNodeTimeout = s.Seconds("recoverable_node_timeout", o.fanout.NodeTimeout)
	for _, h := range config.SplitList(s.String("swift_owner_headers", defaultOwnerHeaders)) {
		o.ownerHeaders = append(o.ownerHeaders, http.CanonicalHeaderKey(h))
	}
	o.preferences = readPreferences(s, policies)
	o.fanout.Timed = o.preferences.sortsByTiming()
	o.fanout.TimingExpiry = max(1, s.Seconds("timing_expiry", 5*time.Minute))
	f, err := config.PerReplica(s.String("request_node_count", "2 * replicas"))
	if err != nil {
		s.Fail("request_node_count", err.Error())
	}
	o.fanout.RequestNodes = f
	return o
}

// hostDenied reports whether host is listed in deny_host_headers.
func (o *options) hostDenied(host string) bool {
	name, _, _ := strings.Cut(host, ":")
	return len(o.denyHosts) > 0 && slices.Contains(o.denyHosts, name)
}
