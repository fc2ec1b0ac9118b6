package s3api

import (
	"context"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/config"
	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/middleware"
	"apus/impl/middleware/filtertest"
	"apus/impl/middleware/tempauth"
	"apus/impl/s3/signature/signtest"
	"apus/impl/web"
)

func TestAuthenticationNeedsSubrequestOnlyForOtherFilters(t *testing.T) {
	for _, c := range []struct {
		name    string
		after   []string
		wrapped bool // a handler without a name is between s3api and tempauth
		tests   int
	}{
		{"tempauth", []string{"tempauth", "copy", "slo", "proxy_logging"}, false, 0},
		{"no names", nil, false, 1},
		{"a second auth filter", []string{"tempauth", "s3token", "keystoneauth"}, false, 1},
		{"an unknown filter", []string{"tempauth", "copy", "audit"}, false, 1},
		{"a filter in between", []string{"ratelimit", "tempauth"}, true, 1},
		{"an unnamed filter in between", []string{"tempauth"}, true, 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			h, tests, served := &host.Host{Clock: filtertest.NewClock(1_500_000_000)}, 0, 0
			auth, _ := filtertest.Filter(t, tempauth.New, h, "user_test_tester = testing .admin", nil)
			s3, _ := filtertest.Filter(t, func(env *middleware.Env, opts *config.Section) (web.Filter, error) {
				env.After = c.after
				return New(env, opts)
			}, h, "", nil)
			next := auth(web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
				if req.Method == "TEST" {
					tests++
					return web.NewResponse(http.StatusMethodNotAllowed)
				} else if denial := req.CheckAccess(ctx); denial != nil {
					return denial
				}
				served++
				return web.Empty(http.StatusNoContent)
			}))
			if c.wrapped {
				next = web.HandlerFunc(next.Serve)
			}
			head := func(key, secret string) (*web.Request, int) {
				req := filtertest.Request("HEAD", "/bucket")
				req.Host = "localhost"
				(&signtest.Client{Key: key, Secret: secret, Region: "us-east-1", Now: h.Clock.Now()}).Sign(req)
				return req, filtertest.Do(s3(next), req).Status
			}

			for _, wrong := range [][2]string{{"test:tester", "guess"}, {"test:other", "testing"}} {
				_, status := head(wrong[0], wrong[1])
				require.Equal(t, http.StatusForbidden, status)
			}
			require.Zero(t, served)

			tests = 0
			req, status := head("test:tester", "testing")
			require.Equal(t, http.StatusOK, status)
			require.Equal(t, c.tests, tests)
			if c.tests == 0 {
				require.Equal(t, event.Subject{Resource: "account", Account: "AUTH_test"}, req.Meta.Subject, "the labels of metrics")
			}
		})
	}
}
