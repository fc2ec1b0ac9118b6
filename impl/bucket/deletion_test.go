package bucket_test

import (
	"context"
	"net/http"
	"testing"

	"apus/impl/client/info"
	"apus/impl/db/merge"
	"apus/impl/middleware/filtertest"
	"apus/impl/web"
)

// A container DELETE that fails because of unversioned objects leaves versioning working.
func TestRejectedContainerDelete(t *testing.T) {
	w := newFixture(t)
	w.do(201, "PUT", "other/old", "before")
	w.do(201, "POST", "other", "", "X-Versions-Enabled", "true")
	w.do(409, "DELETE", "other", "")
	w.do(201, "PUT", "other/old", "after")
	w.do(204, "DELETE", "c", "")
	if w.Container(hidden) != nil {
		t.Error("the versions container was not deleted")
	}
}

// A stale container server may report an object count of zero although versions exist.
func TestContainerDeleteWithStaleCounts(t *testing.T) {
	w := newFixture(t)
	w.do(201, "PUT", "c/o", "one", "Content-Type", "text/plain")
	w.do(204, "DELETE", "c/o", "")
	w.build(filtertest.NewClock(1_000_001_000), web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
		resp := w.Store.Serve(ctx, req)
		if _, p, _ := req.Swift(); req.Method == "HEAD" && p.IsContainer() && p.Container == hidden {
			resp.Header.Set("X-Container-Object-Count", "0")
		}
		return resp
	}))
	got := filtertest.Do(w.h, request("DELETE", "c", ""))
	if got.Status == 204 || w.Container("c") == nil {
		t.Errorf("status %d, and %d versions are orphaned", got.Status, len(w.Names(hidden)))
	}
}

func TestDeleteBucketAfterFailureToEnableVersioning(t *testing.T) {
	w := newFixture(t)
	const unused = "\x00versions\x00other"
	w.Fail = func(req *web.Request) int { return map[string]int{"POST": 503}[req.Method] }
	if w.do(503, "POST", "other", "", "X-Versions-Enabled", "true"); w.Container(unused) == nil {
		t.Fatal("no versions container was created")
	}
	if got := filtertest.Do(w.h, s3Request("DELETE", "other", "")); got.Status != 204 || w.Container(unused) != nil {
		t.Errorf("status %d, versions container %v", got.Status, w.Container(unused))
	}
}

// withCachedSettings makes req find the given header of container c in its cache.
func withCachedSettings(req *web.Request, h http.Header) *web.Request {
	info.SetContainer(context.Background(), req, "a", "c", http.StatusNoContent, h)
	return req
}

// The deletion would take effect with the last current object, and hide the versions.
func TestBucketGetsNoVersionsWhileItsDeletionIsPending(t *testing.T) {
	w := newFixture(t)
	cancellation, pending := http.StatusServiceUnavailable, "true"
	w.build(filtertest.NewClock(1_000_001_000), web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
		switch {
		case req.Method == "DELETE" && req.Path == "/v1/a/c":
			resp := web.NewResponse(http.StatusServiceUnavailable)
			resp.Header.Set(merge.DeletionPending, pending)
			pending = "" // a retry fails before it reaches a replica
			return resp
		case req.Header.Get(merge.CancelDeletion) == merge.AskAllPrimaries:
			return web.NewResponse(cancellation)
		}
		return w.Store.Serve(ctx, req)
	}))
	enable := func() *web.Request {
		req := s3Request("POST", "c", "")
		req.Header.Set("X-Versions-Enabled", "true")
		return req
	}
	for _, req := range []*web.Request{s3Request("DELETE", "c", ""), s3Request("DELETE", "c", ""), enable(), s3Request("PUT", "c/o", "a")} {
		if got := filtertest.Do(w.h, req); got.Status != 503 || w.Container(hidden) != nil {
			t.Fatalf("%s got %d, and the versions container is %v; want 503 and none", req.Method, got.Status, w.Container(hidden))
		}
	}
	cancellation = http.StatusNoContent
	for _, req := range []*web.Request{enable(), s3Request("PUT", "c/o", "a")} {
		if got := filtertest.Do(w.h, req); got.Status/100 != 2 {
			t.Errorf("%s got %d after the cancellation", req.Method, got.Status)
		}
	}
}

// A proxy that has cached the old settings must not write versions for a new bucket of the same name.
func TestDeleteBucketThatFailsButTakesEffect(t *testing.T) {
	w := newFixture(t)
	old := w.Container("c").Clone()
	w.build(filtertest.NewClock(1_000_001_000), web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
		resp := w.Store.Serve(ctx, req)
		if req.Method == "DELETE" && req.Path == "/v1/a/c" {
			resp.Status = http.StatusServiceUnavailable
		}
		return resp
	}))
	if got := filtertest.Do(w.h, s3Request("DELETE", "c", "")); got.Status != 503 {
		t.Fatalf("status %d, want 503", got.Status)
	}
	w.do(201, "PUT", "c", "")
	if got := filtertest.Do(w.h, withCachedSettings(s3Request("PUT", "c/o", "a"), old)); w.Container(hidden) != nil {
		t.Errorf("the versions container remains; a PUT got %d and left the versions %q", got.Status, w.Data(hidden))
	}
}
