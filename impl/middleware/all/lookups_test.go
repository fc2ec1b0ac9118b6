package all_test

import (
	"context"
	"log/slog"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/client/info"
	"apus/impl/client/memcache"
	"apus/impl/host"
	"apus/impl/middleware/all"
	"apus/impl/middleware/filtertest"
	"apus/impl/web"
)

// A later filter's lookup may succeed, and the request would then be served as if the setting were absent.
func TestFailedLookupIsNoPass(t *testing.T) {
	const account, container = "/v1/a", "/v1/a/c"
	for _, tt := range []struct{ filter, options, method, path, failing string }{
		{"account_quotas", "", "PUT", "/v1/a/c/o", account},
		{"account_quotas", "", "PUT", "/v1/a/c/o", container},
		{"container_quotas", "", "PUT", "/v1/a/c/o", container},
		{"etag_quoter", "", "GET", "/v1/a/c/o", account},
		{"etag_quoter", "", "GET", "/v1/a/c/o", container},
		{"ratelimit", "", "GET", "/v1/a/c/o", account},
		{"ratelimit", "container_ratelimit_10 = 1", "PUT", "/v1/a/c/o", container},
		{"read_only", "", "PUT", "/v1/a/c/o", account},
		{"staticweb", "", "GET", "/v1/a/c/", container},
		{"staticweb", "", "GET", "/v1/a/c/directory/", container},
	} {
		t.Run(tt.filter+" "+tt.path+" "+tt.failing, func(t *testing.T) {
			h := &host.Host{Clock: filtertest.NewClock(1e9), Log: slog.New(slog.DiscardHandler)}
			filter, _ := filtertest.Filter(t, all.Registry()[tt.filter], h, tt.options, nil)
			next := func(_ context.Context, req *web.Request) *web.Response {
				switch {
				case !info.IsLookup(req):
					return web.NewResponse(http.StatusNotFound)
				case req.Path == tt.failing:
					return web.NewResponse(http.StatusServiceUnavailable)
				}
				return filtertest.Response(http.StatusNoContent, "", "X-Account-Sysmeta-Quota-Bytes-Policy-0", "1")
			}
			req := filtertest.Request(tt.method, tt.path)
			req.Meta.Cache = memcache.NewLocal(1<<20, h.Clock)
			req.Authorize = func(context.Context, *web.Request) *web.Response { return nil }
			require.Equal(t, http.StatusServiceUnavailable, filtertest.Do(filter(web.HandlerFunc(next)), req).Status)
		})
	}
}
