package containersync_test

import (
	"net/http"
	"strings"
	"testing"

	"apus/impl/config/realms"
	"apus/impl/host"
	"apus/impl/middleware"
	"apus/impl/middleware/bulk"
	copyfilter "apus/impl/middleware/copy"
	"apus/impl/middleware/dlo"
	"apus/impl/middleware/filtertest"
	"apus/impl/middleware/symlink"
	"apus/impl/web"
)

// withReferences returns a pipeline with the filters that follow references, in front of a proxy
// that has the symlink /v1/a/c/link and the manifest /v1/a/c/large.
func withReferences(t *testing.T, seen *[]*web.Request) web.Handler {
	t.Helper()
	proxy := fakeProxy(seen)
	var h web.Handler = web.HandlerFunc(func(ctx filtertest.Context, req *web.Request) *web.Response {
		resp := proxy.Serve(ctx, req)
		switch req.Path {
		case "/v1/a/c/link":
			resp.Header.Set("X-Object-Sysmeta-Symlink-Target", "private/o")
			resp.Header.Set("X-Object-Sysmeta-Symlink-Target-Account", "other")
		case "/v1/a/c/large":
			resp.Header.Set("X-Object-Manifest", "private/o")
		}
		return resp
	})
	for _, construct := range []middleware.Constructor{symlink.New, dlo.New, copyfilter.New, bulk.New} {
		f, _ := filtertest.Filter(t, construct, &host.Host{Clock: filtertest.NewClock(0)}, "", nil)
		h = f(h)
	}
	f, _, _ := build(t, "")
	return f(h)
}

func TestSignatureReachesOnlyItsObject(t *testing.T) {
	filtertest.TrackBodies(t)
	for _, tt := range []struct {
		name, method, path, query, body string
		header                          []string
		allowed                         bool
	}{
		{name: "HEAD of a symlink", method: "HEAD", path: "/v1/a/c/link", allowed: true},
		{name: "HEAD of a manifest", method: "HEAD", path: "/v1/a/c/large", allowed: true},
		{name: "PUT of a manifest", method: "PUT", path: "/v1/a/c/o", header: []string{"X-Object-Manifest", "private/o"}, allowed: true},
		{name: "PUT of a symlink", method: "PUT", path: "/v1/a/c/o", allowed: true, header: []string{
			"X-Symlink-Target", "private/o", "X-Symlink-Target-Account", "other", "X-Symlink-Target-Etag", "e", "X-Symlink-Target-Bytes", "1",
		}},
		{name: "DELETE", method: "DELETE", path: "/v1/a/c/link", allowed: true},
		{name: "GET of a symlink", method: "GET", path: "/v1/a/c/link"},
		{name: "GET of a manifest", method: "GET", path: "/v1/a/c/large"},
		{name: "POST", method: "POST", path: "/v1/a/c/o"},
		{name: "COPY", method: "COPY", path: "/v1/a/c/o", header: []string{"Destination", "private/o", "Destination-Account", "other"}},
		{name: "X-Copy-From", method: "PUT", path: "/v1/a/c/o", header: []string{"X-Copy-From", "private/o", "X-Copy-From-Account", "other"}},
		{name: "bulk delete", method: "DELETE", path: "/v1/a/c/o", query: "bulk-delete", body: "private/o\n"},
		{name: "archive", method: "PUT", path: "/v1/a/c/o", query: "extract-archive=tar"},
		{name: "version", method: "DELETE", path: "/v1/a/c/o", query: "version-id=1"},
		{name: "container", method: "PUT", path: "/v1/a/c", header: []string{"X-Versions-Location", "private"}},
		{name: "container with a slash", method: "DELETE", path: "/v1/a/c/"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var seen []*web.Request
			req := filtertest.Request(tt.method, tt.path, tt.header...)
			req.Header.Set("X-Container-Sync-Auth", "US nonce "+realms.Sign(tt.method, tt.path, "0", "nonce", "first", "userkey"))
			req.RawQuery, req.Body, req.ContentLength = tt.query, strings.NewReader(tt.body), int64(len(tt.body))
			got := filtertest.Do(withReferences(t, &seen), req)
			for _, r := range seen {
				if !tt.allowed || r.Path != tt.path {
					t.Errorf("the proxy received %s %s", r.Method, r.Path)
				}
			}
			want := http.StatusForbidden
			if tt.allowed {
				want = 299
			}
			if got.Status != want {
				t.Errorf("status %d, want %d", got.Status, want)
			}
		})
	}
}
