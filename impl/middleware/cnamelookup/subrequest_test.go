package cnamelookup_test

import (
	"context"
	"net/http"
	"testing"
	"time"

	"apus/impl/client/info"
	"apus/impl/middleware/cnamelookup"
	"apus/impl/middleware/filtertest"
	"apus/impl/web"
)

// fixedTarget resolves every domain to the same target, which must not be cached.
type fixedTarget string

func (f fixedTarget) CNAME(context.Context, string) (string, time.Duration, error) {
	return string(f), 0, nil
}

// The access checks of an earlier filter do not depend on the DNS records of the client's Host.
func TestAccessChecksIgnoreHost(t *testing.T) {
	for _, target := range []fixedTarget{"", "c.example.com"} {
		f, _ := filtertest.Filter(t, cnamelookup.With(target), nil, "", nil)
		next := f(web.HandlerFunc(func(_ context.Context, req *web.Request) *web.Response {
			req.Decide(func(context.Context, *web.Request) *web.Response { return web.NewResponse(http.StatusForbidden) })
			return filtertest.Response(http.StatusNoContent, "", "X-Container-Sysmeta-Setting", "kept")
		}))
		req := filtertest.Request("POST", "/v1/AUTH_a/c")
		req.Host, req.Source = "www.example.org", "S3"
		if got := info.Container(t.Context(), next, req, "AUTH_a", "c"); got.Sysmeta["setting"] != "kept" {
			t.Errorf("target %q: status %d, sysmeta %v", target, got.Status, got.Sysmeta)
		}
		if denial := info.ProbeWrite(t.Context(), next, req); denial == nil {
			t.Errorf("target %q: the auth filter's denial was lost", target)
		} else {
			denial.Discard()
		}
	}
}
