package info

import (
	"context"
	"net/http"
	"testing"

	"apus/impl/web"
)

// Only the proxy's 405 shows that a probe without an authorizer has passed every filter.
func TestProbeWriteWithoutAuthorizer(t *testing.T) {
	for status, allowed := range map[int]bool{405: true, 400: false, 401: false, 497: false, 500: false, 503: false} {
		next := web.HandlerFunc(func(context.Context, *web.Request) *web.Response { return web.NewResponse(status) })
		denial := ProbeWrite(t.Context(), next, web.NewRequest(http.MethodPost, "/v1/a/c"))
		if (denial == nil) != allowed {
			t.Errorf("status %d: denial %v", status, denial)
		}
		if denial != nil {
			denial.Discard()
		}
	}
}
