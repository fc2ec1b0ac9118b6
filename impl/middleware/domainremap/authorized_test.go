package domainremap_test

import (
	"context"
	"net/http"
	"testing"

	"apus/impl/client/info"
	"apus/impl/middleware/domainremap"
	"apus/impl/middleware/filtertest"
	"apus/impl/web"
)

// An earlier filter caches the result of a lookup under the name that it asked for.
func TestLookupIgnoresHost(t *testing.T) {
	f, _ := filtertest.Filter(t, domainremap.New, nil, "", nil)
	next := f(web.HandlerFunc(func(_ context.Context, req *web.Request) *web.Response {
		if req.Path == "/v1/AUTH_a/c" {
			return filtertest.Response(http.StatusNoContent, "", "X-Container-Sysmeta-Setting", "kept")
		}
		return filtertest.Response(http.StatusOK, "")
	}))
	req := filtertest.Request("GET", "/v1/AUTH_a/c/o")
	req.Host = "AUTH-other.example.com"
	if got := info.Container(t.Context(), next, req, "AUTH_a", "c"); got.Sysmeta["setting"] != "kept" {
		t.Errorf("status %d, sysmeta %v", got.Status, got.Sysmeta)
	}
}

// A signature that an earlier filter has verified applies only to the signed path.
func TestSignedPathIsKept(t *testing.T) {
	f, _ := filtertest.Filter(t, domainremap.New, nil, "", nil)
	next := filtertest.NewNext(filtertest.Respond(http.StatusCreated, ""))
	req := filtertest.Request("PUT", "/v1/AUTH_a/c/o")
	req.Host, req.AuthorizeOverride = "c.AUTH-other.example.com", true
	filtertest.Do(f(next), req)
	if got := next.Last().Path; got != "/v1/AUTH_a/c/o" {
		t.Errorf("path %s", got)
	}
}

// s3api authorizes an operation with some sub-requests and completes it with pre-authorized ones,
// so all of them must address the same bucket.
func TestS3SubrequestIgnoresHost(t *testing.T) {
	f, _ := filtertest.Filter(t, domainremap.New, nil, "", nil)
	var path string
	next := f(web.HandlerFunc(func(_ context.Context, req *web.Request) *web.Response {
		path = req.Path
		req.Decide(func(context.Context, *web.Request) *web.Response { return web.NewResponse(http.StatusForbidden) })
		return filtertest.Response(http.StatusNoContent, "")
	}))
	req := filtertest.Request("POST", "/v1/AUTH_a/c")
	req.Host, req.Source = "c.AUTH-other.example.com", "S3"
	if denial := info.ProbeWrite(t.Context(), next, req); denial == nil {
		t.Error("the auth filter's denial was lost")
	} else {
		denial.Discard()
	}
	if filtertest.Do(next, req); path != "/v1/AUTH_a/c" {
		t.Errorf("path %s", path)
	}
}
