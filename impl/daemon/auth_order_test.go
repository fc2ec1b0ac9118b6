package daemon

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/middleware"
	"apus/impl/middleware/filtertest"
	"apus/impl/policy"
	"apus/impl/swift"
	"apus/impl/telemetry/metrics"
	"apus/impl/versioning/archivetest"
	"apus/impl/web"
)

func TestAuthorizeFirst(t *testing.T) {
	const documented = "container_sync bulk tempurl formpost authtoken s3api s3token keystoneauth tempauth staticweb copy " +
		"container_quotas account_quotas slo dlo versioned_writes symlink keymaster encryption proxy_logging"
	for _, tt := range []struct{ given, want string }{
		{documented, documented},
		{"slo s3api versioned_writes tempurl", "slo s3api versioned_writes tempurl"},
		{"bulk copy slo memcache tempauth dlo", "bulk memcache tempauth copy slo dlo"},
		{"authtoken slo s3api s3token symlink keystoneauth", "authtoken s3api s3token keystoneauth slo symlink"},
		{"tempauth account_quotas authtoken keystoneauth", "tempauth authtoken keystoneauth account_quotas"},
		{"tempauth versioned_writes domain_remap", "tempauth domain_remap versioned_writes"},
		{"versioned_writes tempauth tempurl", "tempauth tempurl versioned_writes"},
		{"versioned_writes kms_keymaster encryption tempauth", "tempauth versioned_writes kms_keymaster encryption"},
	} {
		var filters []config.Part
		for use := range strings.FieldsSeq(tt.given) {
			filters = append(filters, config.Part{Name: use, Use: use})
		}
		ordered, moved := authorizeFirst(filters)
		var got []string
		for _, f := range ordered {
			got = append(got, f.Use)
		}
		require.Equal(t, tt.want, strings.Join(got, " "))
		require.Equal(t, tt.given == tt.want, len(moved) == 0, tt.given)
	}
}

func TestCopyPrecedesQuotas(t *testing.T) {
	for given, want := range map[string]string{
		"tempauth copy container_quotas slo":                "tempauth copy container_quotas slo",
		"tempauth account_quotas slo":                       "tempauth account_quotas slo",
		"tempauth account_quotas container_quotas copy slo": "tempauth copy account_quotas container_quotas slo",
	} {
		var filters []config.Part
		for use := range strings.FieldsSeq(given) {
			filters = append(filters, config.Part{Name: use, Use: use})
		}
		var got []string
		for _, f := range copyBeforeQuotas(filters) {
			got = append(got, f.Use)
		}
		require.Equal(t, want, strings.Join(got, " "))
	}
}

// wrapStore returns a pipeline of the named filters around a fake proxy.
func wrapStore(t *testing.T, uses []string, clock host.Clock, store web.Handler) web.Handler {
	file, err := config.Parse(`[filter:all]
memcache_backend = local
reseller_prefix =
user_a_owner = key .admin
user_b_stranger = key .admin
allow_versioned_writes = true
allow_object_versioning = true
`, "test.conf")
	require.NoError(t, err)
	var filters []config.Part
	for _, use := range uses {
		filters = append(filters, config.Part{Name: use, Use: use, Options: file.Section("filter:all")})
	}
	h := &host.Host{Clock: clock, Log: slog.New(slog.DiscardHandler)}
	env := &middleware.Env{
		Swift: &config.Swift{Limits: swift.DefaultLimits(), Policies: policy.Default()},
		Info:  middleware.NewCapabilities(), Lifecycle: new(middleware.Lifecycle),
	}
	p := &buildEnv{kind: ProxyServer, filterHost: h, conf: file, log: h.Log, metrics: metrics.New("proxy", nil, env.Swift.Policies, nil, nil)}
	t.Cleanup(func() { p.metrics.Close() })
	handler, err := wrap(p, env, filters, store)
	require.NoError(t, err)
	return handler
}

// Wherever tempauth is listed, other clients change and learn nothing, and the owner is served.
func TestAuthFilterAtEveryPosition(t *testing.T) {
	others := strings.Fields("copy container_quotas account_quotas slo dlo versioned_writes symlink")
	for at := range len(others) + 1 {
		t.Run(fmt.Sprint(at), func(t *testing.T) {
			clock := filtertest.NewClock(1_800_000_000)
			store := archivetest.New(clock, "plain", "versioned", "history", "archive", "full")
			store.Set("full", "X-Container-Meta-Quota-Count", "0")
			h := wrapStore(t, slices.Concat([]string{"memcache"}, others[:at], []string{"tempauth"}, others[at:]), clock, store)
			login := func(user string) string {
				return filtertest.Do(h, filtertest.Request("GET", "/auth/v1.0", "X-Auth-User", user, "X-Auth-Key", "key")).Header.Get("X-Auth-Token")
			}
			send := func(token, method, path string, header ...string) int {
				return filtertest.Do(h, filtertest.Request(method, "/v1/a/"+path, append(header, "X-Auth-Token", token)...)).Status
			}
			stored := func() [][]string {
				return [][]string{store.Names("versioned"), store.Names("\x00versions\x00versioned"), store.Names("history"), store.Names("archive")}
			}
			owner := login("a:owner")
			store.Set("history", "X-Container-Sysmeta-Versions-Location", "archive", "X-Container-Sysmeta-Versions-Mode", "history")
			require.Less(t, send(owner, "POST", "versioned", "X-Versions-Enabled", "true"), 300)
			require.Equal(t, 201, send(owner, "PUT", "versioned/o"))
			require.Equal(t, 201, send(owner, "PUT", "history/o"))
			before := stored()
			for token, want := range map[string]int{"": 401, login("b:stranger"): 403} {
				for _, request := range []string{
					"PUT versioned/o", "DELETE versioned/o", "GET versioned/o", "DELETE versioned", "PUT history/o", "DELETE history/o", "PUT full/o",
				} {
					method, path, _ := strings.Cut(request, " ")
					require.Equal(t, want, send(token, method, path), request)
					require.Equal(t, before, stored(), request)
				}
				require.Equal(t, want, send(token, "POST", "plain", "X-Versions-Enabled", "true"))
				require.Nil(t, store.Container("\x00versions\x00plain"))
			}
			require.Equal(t, 413, send(owner, "PUT", "full/o"))
			require.Equal(t, 204, send(owner, "DELETE", "history/o"))
			require.Len(t, store.Names("archive"), 2)
		})
	}
}
