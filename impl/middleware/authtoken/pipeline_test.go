package authtoken

import (
	"context"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/client/info"
	api "apus/impl/client/keystone"
	"apus/impl/config"
	"apus/impl/middleware"
	"apus/impl/middleware/filtertest"
	"apus/impl/middleware/keystoneauth"
	"apus/impl/middleware/segments"
	"apus/impl/web"
	"apus/sim/keystone"
	"apus/sim/keystone/keystonetest"
)

// authorizing returns authtoken and keystoneauth in front of a handler that only authorizes.
func (f *fixture) authorizing() web.Handler {
	authorize, _ := filtertest.Filter(f.t, func(env *middleware.Env, opts *config.Section) (web.Filter, error) {
		env.Before = []string{"authtoken"}
		return keystoneauth.New(env, opts)
	}, nil, "operator_roles = member", nil)
	return f.filter(delay + "service_type = object-store\n")(authorize(web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
		if req.Authorize != nil {
			if denial := req.Authorize(ctx, req); denial != nil {
				return denial
			}
		}
		return web.Empty(http.StatusOK)
	})))
}

// restrictedToken returns a token of alice that allows one method in the container "open".
func (f *fixture) restrictedToken(t *testing.T, method string) string {
	f.AddEndpoint("object-store", keystone.Region, "http://swift")
	id, secret := f.AddApplicationCredential(f.alice, "application", api.AccessRule{Service: "object-store", Method: method, Path: "/v1/*/open/**"})
	return keystonetest.LogIn(t, f.Host, keystonetest.ApplicationOptions(f.URL(), id, secret))
}

// The sub-requests of an earlier filter inherit the authorizer of the client's request. It must
// not outlast the refusal of their own token.
func TestSubRequestsWithRefusedToken(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		h, account := f.authorizing(), "/v1/AUTH_"+f.alice.ProjectID
		token := f.restrictedToken(t, "GET")
		for _, name := range []string{"X-Auth-Token", "X-Storage-Token"} {
			req := filtertest.Request("GET", account+"/open/manifest", name, token)
			require.Equal(t, http.StatusOK, filtertest.Do(h, req).Status)
			segment := func(path string) int {
				return filtertest.Do(h, segments.Sub(req, "GET", account+path, "SLO", "")).Status
			}
			require.Equal(t, http.StatusOK, segment("/open/segment"), name)
			require.Equal(t, http.StatusUnauthorized, segment("/closed/segment"), name)
			require.Equal(t, http.StatusUnauthorized, filtertest.Do(h, req.Sub("GET", account+"/closed/o", "X")).Status, "no token")
		}
	})
}

// The bulk filter sends many sub-requests for one client, and Keystone may fail between two.
func TestOutageBetweenSubRequests(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		h, path := f.authorizing(), "/v1/AUTH_"+f.alice.ProjectID+"/c/o"
		req := filtertest.Request("POST", path, "X-Auth-Token", f.token())
		require.Equal(t, http.StatusOK, filtertest.Do(h, segments.Sub(req, "DELETE", path, "BD", "")).Status)
		f.Stop()
		time.Sleep(defaultCacheSeconds * time.Second)
		require.Equal(t, http.StatusServiceUnavailable, filtertest.Do(h, segments.Sub(req, "DELETE", path, "BD", "")).Status)
	})
}

// The bulk filter probes before it writes. Access rules apply to the writes.
func TestProbeWithAccessRules(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		h, account := f.authorizing(), "/v1/AUTH_"+f.alice.ProjectID
		req := filtertest.Request("PUT", account+"/open/", "X-Auth-Token", f.restrictedToken(t, "PUT"))
		put := func(path string) *web.Request { return segments.Sub(req, "PUT", account+path, "BULK", "") }
		denial := info.ProbeWrite(t.Context(), h, put("/open/o"))
		if denial != nil {
			denial.Discard()
		}
		require.Nil(t, denial)
		require.Equal(t, http.StatusOK, filtertest.Do(h, put("/open/o")).Status)
		require.Equal(t, http.StatusUnauthorized, filtertest.Do(h, put("/closed/o")).Status)
		direct := filtertest.Request("TEST", account, "X-Auth-Token", req.Header.Get("X-Auth-Token"))
		require.Equal(t, http.StatusUnauthorized, filtertest.Do(h, direct).Status, "a client cannot probe")
	})
}
