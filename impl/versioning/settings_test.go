package versioning_test

import (
	"context"
	"strings"
	"testing"

	"apus/impl/client/info"
	"apus/impl/swift/objectlock"
	"apus/impl/web"
)

func TestReadWhileContainerIsStale(t *testing.T) {
	w := newFixture(t)
	id := w.write("PUT", "c/o", "one")
	w.do(201, "PUT", "other/o", "plain")
	w.Fail = func(req *web.Request) int {
		if _, p, _ := req.Swift(); p.IsContainer() {
			return 204 // without the settings
		}
		return 0
	}
	for path, want := range map[string]string{"c/o": id, "c/o?symlink=get": id, "other/o": ""} {
		h := w.do(200, "GET", path, "").Header
		names := h.Get("Content-Location") + h.Get("X-Symlink-Target")
		if got := h.Get("X-Object-Version-Id"); got != want || strings.Contains(names, "%00") {
			t.Errorf("GET %s: version id %q at %q, want %q", path, got, names, want)
		}
	}
}

func TestRequestsFailIfOnlyTheLookupOfTheContainerDoes(t *testing.T) {
	w := newFixture(t)
	w.write("PUT", "c/o", "one")
	w.Fail = func(req *web.Request) int {
		if _, p, _ := req.Swift(); p.IsContainer() && info.IsLookup(req) {
			return 503
		}
		return 0
	}
	for _, path := range []string{"c/o", "c/o?symlink=get", "c/o?version-id=null"} {
		w.do(503, "GET", path, "")
		w.do(503, "HEAD", path, "")
	}
	w.do(503, "POST", "c/o", "", "X-Object-Meta-Color", "red")
	w.do(503, "POST", "other", "", "X-Versions-Enabled", "true")
}

// Only one replica responds. It shows no versioning, which is certainly outdated if it shows Object Lock.
func TestNewObjectInLockedBucketIsNeverUnversioned(t *testing.T) {
	for lock, want := range map[string]int{"": 201, "{}": 503} {
		w := newS3Fixture(t)
		w.build(w.clock, web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
			if _, p, _ := req.Swift(); !p.IsContainer() {
				return w.serve(ctx, req)
			} else if info.RequiresMajority(req) {
				return web.NewResponse(503)
			}
			stale := web.NewResponse(204)
			stale.Header.Set(info.Unconfirmed, "true")
			stale.Header.Set("X-Container-Sysmeta-"+objectlock.BucketKey, lock)
			return stale
		}))
		w.do(want, "PUT", "c/o", "body")
	}
}
