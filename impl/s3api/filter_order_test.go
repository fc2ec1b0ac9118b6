package s3api

import (
	"context"
	"net/http"
	"testing"

	"apus/impl/host"
	"apus/impl/middleware"
	"apus/impl/middleware/domainremap"
	"apus/impl/middleware/etagquoter"
	"apus/impl/middleware/filtertest"
	"apus/impl/web"
	"apus/sim/keystone"
)

// s3token verifies a signature even if an earlier filter has overridden authorization, and
// keystoneauth then sets no authorizer.
func TestSyncSignatureDoesNotAuthorizeS3Requests(t *testing.T) {
	withKeystone(t, "admin", "", "", func(t *testing.T, c *cloud) {
		stranger, pipeline := c.add(keystone.User{Name: "bob", Project: "other"}), c.h
		c.h = web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
			req.AuthorizeOverride, req.Verbatim = true, true // as container_sync does
			return pipeline.Serve(ctx, req)
		})
		c.expect(403, stranger, "GET", "/bucket/o", "")
		c.expect(403, stranger, "PUT", "/bucket/new", "data")
	})
}

// A client without write access must not learn anything about a bucket's public access block,
// even if a later filter would copy the request.
func TestPublicACLProbeKeepsAuthorizer(t *testing.T) {
	auth := web.HandlerFunc(func(_ context.Context, req *web.Request) *web.Response {
		if req.Method == http.MethodHead {
			return web.NewResponse(http.StatusServiceUnavailable)
		}
		req.Decide(func(context.Context, *web.Request) *web.Response { return web.Unauthorized("a") })
		return web.NewResponse(http.StatusMethodNotAllowed)
	})
	for name, construct := range map[string]middleware.Constructor{"domain_remap": domainremap.New, "etag_quoter": etagquoter.New} {
		s3, _ := filtertest.Filter(t, New, &host.Host{Clock: filtertest.NewClock(0)}, "", nil)
		between, _ := filtertest.Filter(t, construct, nil, "", nil)
		req := filtertest.Request("POST", "/v1/AUTH_a/bucket", "X-Container-Read", ".r:*", "X-Account-Rfc-Compliant-Etags", "yes")
		req.Host = "AUTH-other.example.com"
		if got := filtertest.Do(s3(between(auth)), req).Status; got != http.StatusUnauthorized {
			t.Errorf("%s: status %d", name, got)
		}
	}
}
