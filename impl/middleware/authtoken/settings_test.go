package authtoken

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/host/memory"
	"apus/impl/middleware"
	"apus/impl/middleware/filtertest"
)

const (
	factory = "paste.filter_factory = keystonemiddleware.auth_token:filter_factory\n"
	login   = "auth_url = http://keystone:5000\nusername = swift\npassword = hunter2\nuser_domain_id = default\n"
)

// build builds the filter of a pipeline, without a network. It returns the warnings.
func build(t *testing.T, section string) ([]string, error) {
	t.Helper()
	file, err := config.Parse("[pipeline:main]\npipeline = auth egg:swift#proxy\n[filter:auth]\n"+section, "proxy-server.conf")
	require.NoError(t, err)
	filters, _, err := file.Pipeline()
	require.NoError(t, err)
	require.Equal(t, "authtoken", filters[0].Use)
	clock := filtertest.NewClock(0)
	h := &host.Host{FS: memory.New(1<<20, clock), Clock: clock}
	_, err = New(&middleware.Env{Host: h, Swift: new(config.Swift), Lifecycle: new(middleware.Lifecycle)}, filters[0].Options)
	return file.Advice("filter:auth"), file.Join(err)
}

// The options that deployment tools write cause no warning.
func TestKnownOptions(t *testing.T) {
	for _, section := range []string{
		factory + login + "auth_type = password\nwww_authenticate_uri = http://keystone:5000\ninsecure = False\nregion_name = RegionOne\n" +
			"project_domain_id = default\nproject_name = service\ndelay_auth_decision = True\ninclude_service_catalog = False\n" +
			"service_token_roles_required = True\nservice_token_roles = service\nservice_type = object-store\ncache = swift.cache\n" +
			"memcached_servers = 10.0.0.1:11211,inet6:[fd00::1]:11211\ntoken_cache_time = 300\nrevocation_cache_time = 60\n" +
			"memcache_security_strategy = ENCRYPT\nmemcache_secret_key = hunter2\n",
		factory + login + "auth_plugin=password\nlog_name = swift\nsystem_scope = all\ninterface = public\ncafile = /missing/ca-bundle.pem\n",
		factory + login + "auth_type = v3password\nauth_version = 3\nsigning_dir = /var/cache/swift\nmemcache_security_strategy = None\n",
		"use = egg:keystonemiddleware#auth_token\nauth_url = https://keystone/identity\nauth_type = v3applicationcredential\n" +
			"application_credential_id = 1\napplication_credential_secret = hunter2\n",
	} {
		warnings, err := build(t, section)
		require.NoError(t, err)
		require.Empty(t, warnings)
	}
}

func TestInvalidOptions(t *testing.T) {
	for options, want := range map[string]string{
		"admin_user = swift\nadmin_password = hunter2":                                                `auth_type = "": must be set`,
		"oslo_config_file = /etc/swift/keystone.conf":                                                 "move the options",
		login + "memcache_security_strategy = rot13":                                                  "must be None, MAC or ENCRYPT",
		login + "memcache_security_strategy = mac":                                                    "memcache_secret_key",
		login + "token_cache_time = soon":                                                             "token_cache_time",
		login + "enforce_token_bind = required":                                                       "would reject every token",
		login + `www_authenticate_uri = "http://keystone"`:                                            "without quotes",
		strings.Replace(login, "http:", "https:", 1) + "cafile = /no/ca.pem":                          "/no/ca.pem",
		login + "memcached_servers = a\nmemcache_tls_enabled = yes\nmemcache_tls_cafile = /no/ca.pem": "memcache_tls_enabled",
	} {
		_, err := build(t, factory+options)
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), "hunter2")
	}
	for options, want := range map[string]string{"cache = memcached": "swift.cache", "memcache_sasl_enabled = true": "SASL is not supported"} {
		warnings, err := build(t, factory+login+options)
		require.NoError(t, err)
		require.Contains(t, strings.Join(warnings, "\n"), want)
	}
}

func TestBind(t *testing.T) {
	for mode, want := range map[string][]bool{bindDisabled: {true, true, true}, bindPermissive: {true, true, false}, bindStrict: {true, false, false}} {
		s := &settings{bindMode: mode}
		require.Equal(t, want, []bool{s.acceptsBind(nil), s.acceptsBind(map[string]any{"x509": "a"}), s.acceptsBind(map[string]any{"kerberos": "a"})}, mode)
	}
}
