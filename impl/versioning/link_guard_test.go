package versioning_test

import (
	"context"
	"maps"
	"net/http"
	"strings"
	"testing"

	"apus/impl/middleware/filtertest"
	"apus/impl/versioning/archivetest"
	"apus/impl/web"
)

// A proxy may not know yet that a container is versioned.
func TestLinkIsGuardedDespiteStaleSettings(t *testing.T) {
	clock, stale := filtertest.NewClock(1_000_000_000), false
	w := &fixture{Store: archivetest.New(clock, "c"), t: t}
	w.build(clock, web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
		resp := w.Store.Serve(ctx, req)
		if stale {
			maps.DeleteFunc(resp.Header, func(name string, _ []string) bool { return strings.HasPrefix(name, "X-Container-Sysmeta-Versions-") })
		}
		return resp
	}))
	w.do(201, "POST", "c", "", "X-Versions-Enabled", "true")
	id := w.write("PUT", "c/o", "secret")
	stale = true
	w.do(400, "HEAD", "c/o?version-id="+id, "") // the filter takes the container for an unversioned one
	for _, query := range []string{"symlink=get", "symlink=get&version-id=null"} {
		req := request("HEAD", "c/o?"+query, "")
		req.Authorize = web.Allow
		req.Meta.Permit.Guard(req.Target(), func(http.Header) bool { return false })
		if got := filtertest.Do(w.h, req); got.Status != http.StatusForbidden {
			t.Errorf("%s: got %d, want 403", query, got.Status)
		}
	}
}

// A replica that has missed the deletion of a key's last version still has its link.
func TestStaleLinkWithoutVersioningSettings(t *testing.T) {
	for containerStatus, want := range map[int]int{
		http.StatusNoContent: http.StatusServiceUnavailable, // the settings may be stale, and there may be older versions
		http.StatusNotFound:  http.StatusNotFound,
	} {
		clock, stale := filtertest.NewClock(1_000_000_000), false
		w := &fixture{Store: archivetest.New(clock, "c"), t: t}
		w.build(clock, web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
			switch {
			case stale && strings.HasSuffix(req.Path, "/c"):
				return web.NewResponse(containerStatus)
			case stale && strings.Contains(req.Path, "versions"):
				return web.NewResponse(http.StatusNotFound)
			}
			return w.Store.Serve(ctx, req)
		}))
		w.do(201, "POST", "c", "", "X-Versions-Enabled", "true")
		w.write("PUT", "c/o", "content")
		stale = true
		req := request("GET", "c/o", "")
		req.Meta.S3Versioning = true
		if got := filtertest.Do(w.h, req); got.Status != want {
			t.Errorf("with a container that responds with %d: got %d, want %d", containerStatus, got.Status, want)
		}
	}
}
