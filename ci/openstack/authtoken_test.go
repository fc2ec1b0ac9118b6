package openstack

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os/exec"
	"os/user"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/ci/harness"
	api "apus/impl/client/keystone"
	"apus/impl/client/memcache"
	"apus/impl/middleware/authtoken"
	"apus/impl/middleware/filtertest"
	"apus/impl/web"
	"apus/sim/keystone"
	"apus/sim/keystone/keystonetest"
)

// startTokenCache starts a memcached server and returns its address.
func startTokenCache(t *testing.T) string {
	me, err := user.Current()
	require.NoError(t, err)
	port := fmt.Sprint(harness.Port(t))
	memcached, err := harness.Start(exec.Command("memcached", "-l", "127.0.0.1", "-p", port, "-u", me.Username, "-t", "1"))
	require.NoError(t, err)
	memcached.KillAfter(t)
	require.NoError(t, memcached.AwaitListener(t.Context(), 10*time.Second, "127.0.0.1:"+port))
	return "127.0.0.1:" + port
}

// An authenticator returns the identity headers for a pair of tokens, from a new process or filter.
type authenticator func(t *testing.T, options string, servers []string, token, serviceToken string) map[string]string

func pythonAuthtoken(t *testing.T, options string, servers []string, token, serviceToken string) (headers map[string]string) {
	values := map[string]string{}
	for line := range strings.Lines(options) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), " = ")
		values[name] = value
	}
	text, err := json.Marshal(values)
	require.NoError(t, err)
	var log strings.Builder
	cmd := exec.Command(Python, "authtoken.py", string(text), strings.Join(servers, ","), token, serviceToken)
	cmd.Stderr = &log
	out, err := cmd.Output()
	require.NoError(t, err, log.String())
	require.NoError(t, json.Unmarshal(out, &headers), log.String())
	return headers
}

func apusAuthtoken(t *testing.T, options string, servers []string, token, serviceToken string) map[string]string {
	h := Host()
	cache, err := memcache.NewClient(h.Net, h.Clock, memcache.ClientConfig{Servers: servers})
	require.NoError(t, err)
	defer cache.Close()
	filter, _ := filtertest.Filter(t, authtoken.New, h, options, nil)
	req := filtertest.Request("GET", "/v1/a", "X-Auth-Token", token, "X-Service-Token", serviceToken)
	req.Meta.Cache = cache
	filtertest.Do(filter(web.HandlerFunc(func(context.Context, *web.Request) *web.Response { return web.Empty(http.StatusNoContent) })), req)
	headers := map[string]string{}
	for name := range req.Header {
		headers[name] = req.Header.Get(name)
	}
	return headers
}

// Each implementation sets the same headers from a cache entry as the other did when it wrote it.
// The tokens are revoked in between, so the entry is the only source.
func TestAuthtokenSharesCacheWithPython(t *testing.T) {
	k := SharedKeystone(t)
	alice := k.AddUser(keystone.User{Name: "authtoken-alice", Domain: "authtoken", Roles: []string{"member"}})
	swift := k.AddUser(keystone.User{Name: "authtoken-swift", Roles: []string{"service"}})
	servers := []string{startTokenCache(t), startTokenCache(t), startTokenCache(t)}
	for cacheName, cache := range map[string]string{"swift.cache": "cache = swift.cache", "own servers": "memcached_servers = " + strings.Join(servers, ",")} {
		for _, strategy := range []string{"None", "MAC", "ENCRYPT"} {
			t.Run(cacheName+"/"+strategy, func(t *testing.T) {
				options := swift.Options(k.URL()) + cache + "\ndelay_auth_decision = true\nwww_authenticate_uri = " + k.URL() +
					"\nmemcache_secret_key = secret\nmemcache_security_strategy = " + strategy
				for _, pair := range [][2]authenticator{{pythonAuthtoken, apusAuthtoken}, {apusAuthtoken, pythonAuthtoken}} {
					token, serviceToken := k.IssueToken(alice, time.Hour), k.IssueToken(swift, time.Hour)
					want := pair[0](t, options, servers, token, serviceToken)
					require.Equal(t, []string{alice.ID, swift.ID}, []string{want["X-User-Id"], want["X-Service-User-Id"]})
					k.Revoke(token)
					k.Revoke(serviceToken)
					got := pair[1](t, options, servers, token, serviceToken)
					require.JSONEq(t, want["X-Service-Catalog"], got["X-Service-Catalog"])
					got["X-Service-Catalog"] = want["X-Service-Catalog"]
					require.Equal(t, want, got)
				}
			})
		}
	}
}

func TestAuthtokenInCluster(t *testing.T) {
	k := OwnKeystone(t)
	alice := k.AddUser(keystone.User{Name: "alice", Roles: []string{"swiftoperator"}})
	swift := k.AddUser(keystone.User{Name: "swift", Roles: []string{"service"}})
	for i := range 14 { // the catalog exceeds max_header_size
		k.AddEndpoint("object-store", fmt.Sprint("region", i), "http://swift.invalid/"+strings.Repeat("x", 200))
	}
	_, proxy := startAuthProxies(t, swift.Options(k.URL())+"service_type = object-store\n")
	status := func(method, path string, header ...string) int {
		req, err := http.NewRequest(method, "http://"+proxy+"/v1/AUTH_"+alice.ProjectID+path, nil)
		require.NoError(t, err)
		for i := 0; i < len(header); i += 2 {
			req.Header[header[i]] = []string{header[i+1]}
		}
		req.Close = true
		resp, err := http.DefaultClient.Do(req)
		require.NoError(t, err)
		require.NoError(t, resp.Body.Close())
		return resp.StatusCode
	}
	const auth = "X-Auth-Token"
	token, uncached := k.IssueToken(alice, time.Hour), k.IssueToken(alice, time.Hour)
	require.Equal(t, 201, status("PUT", "/private", auth, token))
	require.Equal(t, 201, status("PUT", "/private/a b", auth, token))
	require.Equal(t, 201, status("PUT", "/public", auth, token, "X-Container-Read", ".r:*"))
	require.Equal(t, 201, status("PUT", "/public/o", auth, token))
	require.Equal(t, 200, status("GET", "/private/a b", auth, token))
	require.Equal(t, 401, status("GET", "/private/a b", auth, "unknown"))
	for _, separator := range []string{"-", "_"} {
		name := strings.NewReplacer("-", separator).Replace
		require.Equal(t, 401, status("GET", "/private/a b",
			name("X-Identity-Status"), "Confirmed", name("X-Roles"), "ResellerAdmin", name("X-Project-Id"), alice.ProjectID))
	}

	id, secret := k.AddApplicationCredential(alice, "reader", api.AccessRule{Service: "object-store", Method: "GET", Path: "/v1/*/private/a%20*"})
	restricted := keystonetest.LogIn(t, Host(), keystonetest.ApplicationOptions(k.URL(), id, secret))
	require.Equal(t, 200, status("GET", "/private/a b", auth, restricted))
	require.Equal(t, 401, status("GET", "/private", auth, restricted))
	require.Equal(t, 401, status("GET", "/private", auth, restricted, "X-Service-Token", "unknown"))
	require.Equal(t, 200, status("GET", "/private", auth, restricted, "X-Service-Token", k.IssueToken(swift, time.Hour)))

	k.Stop()
	require.Equal(t, 200, status("GET", "/private/a b", auth, token))
	require.Equal(t, 503, status("GET", "/private/a b", auth, uncached))
	require.Equal(t, 200, status("GET", "/public/o", auth, uncached))
	require.Equal(t, 401, status("GET", "/private/a b"))
}
