package authtoken

import (
	"cmp"
	"strings"
	"time"

	"apus/impl/client/keystone"
	"apus/impl/config"
)

type settings struct {
	delayDecision bool
	challenge     string // the value of WWW-Authenticate
	catalog       bool
	maxHeaderSize int
	// cacheTime is zero if tokens are not cached.
	cacheTime            time.Duration
	serviceRoles         []string
	serviceRolesRequired bool
	serviceType          string
	bindMode             string
}

const (
	defaultCacheSeconds = 300
	// maxCacheSeconds is the longest expiry that memcached interprets as a duration.
	maxCacheSeconds = 30 * 24 * 60 * 60
	defaultRetries  = 3
	maxRetries      = 10
)

// Values of enforce_token_bind.
const (
	bindDisabled   = "disabled"
	bindPermissive = "permissive"
	bindStrict     = "strict"
)

// withoutEffect lists the options that concern keystonemiddleware's Python libraries, Keystone's v2
// API or PKI tokens. Deployment tools still write them.
var withoutEffect = [...]string{
	"auth_version", "check_revocations_for_cached", "hash_algorithms", "log_name", "revocation_cache_time", "signing_dir",
	"memcache_pool_conn_get_timeout", "memcache_pool_dead_retry", "memcache_pool_socket_timeout", "memcache_pool_unused_timeout",
	"memcache_use_advanced_pool", "memcache_tls_allowed_ciphers", "memcache_username", "memcache_password",
}

func readSettings(opts *config.Section) (*settings, keystone.Config) {
	cfg := keystone.ReadConfig(opts, "internal")
	cfg.Timeout = opts.Seconds("http_connect_timeout", cfg.Timeout)
	cfg.Retries = int(min(opts.Int("http_request_max_retries", defaultRetries, 0, 1<<30), maxRetries))
	checkCredentials(opts, cfg)
	for _, name := range withoutEffect {
		opts.Lookup(name)
	}
	uri := cmp.Or(opts.String("www_authenticate_uri", ""), opts.String("auth_uri", ""), cfg.AuthURL)
	if strings.ContainsAny(uri, "\"\r\n") {
		opts.Fail("www_authenticate_uri", "must be Keystone's public URL, without quotes")
	}
	s := &settings{
		delayDecision:        opts.Bool("delay_auth_decision", false),
		challenge:            `Keystone uri="` + uri + `"`,
		catalog:              opts.Bool("include_service_catalog", true),
		cacheTime:            time.Duration(max(opts.Int("token_cache_time", defaultCacheSeconds, -1, maxCacheSeconds), 0)) * time.Second,
		serviceRoles:         opts.List("service_token_roles", "service"),
		serviceRolesRequired: opts.Bool("service_token_roles_required", true),
		serviceType:          opts.String("service_type", ""),
		bindMode:             cmp.Or(opts.String("enforce_token_bind", ""), bindPermissive),
	}
	if s.bindMode != bindDisabled && s.bindMode != bindPermissive && s.bindMode != bindStrict {
		opts.Fail("enforce_token_bind", "must be disabled, permissive or strict; other modes need Kerberos in the proxy and would reject every token")
	}
	return s, cfg
}

// checkCredentials records an error unless the section itself has the service user's credentials.
func checkCredentials(opts *config.Section, cfg keystone.Config) {
	elsewhere := false
	for _, name := range [...]string{"oslo_config_project", "oslo_config_file", "auth_section"} {
		if opts.String(name, "") != "" {
			opts.Fail(name, "is not supported; move the options that it refers to into this section")
			elsewhere = true
		}
	}
	if cfg.Credentials.Method == "" && !elsewhere && opts.String("auth_type", "")+opts.String("auth_plugin", "") == "" {
		opts.Fail("auth_type", "must be set, such as to password with auth_url, username, password, project_name, user_domain_id and project_domain_id")
	}
}

// acceptsBind reports whether a token with the given bind information may be used. The proxy can
// verify no kind of binding.
func (s *settings) acceptsBind(bind map[string]any) bool {
	_, kerberos := bind["kerberos"]
	return len(bind) == 0 || s.bindMode == bindDisabled || s.bindMode == bindPermissive && !kerberos
}
