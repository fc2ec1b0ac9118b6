package s3api

import (
	"context"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/client/info"
	"apus/impl/config"
	"apus/impl/middleware"
	"apus/impl/middleware/filtertest"
	"apus/impl/web"
)

// staleAccount responds to account listings like replicas of which the first has missed the bucket.
func staleAccount(*middleware.Env, *config.Section) (web.Filter, error) {
	return func(next web.Handler) web.Handler {
		return web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
			switch _, p, _ := req.Swift(); {
			case !p.IsAccount() || req.Method != http.MethodGet && req.Method != http.MethodDelete:
				return next.Serve(ctx, req)
			case req.Method == http.MethodDelete:
				if denial := req.Denial(ctx); denial != nil {
					return denial
				}
				return web.NewResponse(http.StatusNoContent)
			case info.RequiresMajority(req) && req.Query().Get("marker") == "":
				return web.Plain(http.StatusOK, `[{"name": "bucket"}]`)
			}
			return web.Plain(http.StatusOK, "[]")
		})
	}, nil
}

func TestAccountWithObjectLockIsNotDeleted(t *testing.T) {
	for lock, want := range map[string]int{"true": http.StatusForbidden, "false": http.StatusNoContent} {
		t.Run(lock, func(t *testing.T) {
			w := newWorld(t, "")
			w.start("[filter:s3api]", ownerAuthFilter, namedFilter{"stale", staleAccount})
			w.ok("PUT", "/bucket", "", "X-Amz-Bucket-Object-Lock-Enabled", lock)
			require.Equal(t, want, filtertest.Do(w.h, filtertest.Request("DELETE", "/v1/a")).Status)
		})
	}
}
