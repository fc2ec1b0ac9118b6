package slo

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"apus/impl/middleware/filtertest"
	"apus/impl/web"
)

// longManifest stores /c/long, a manifest that repeats the segment name with the given
// content.
func longManifest(t *testing.T, s *store, h web.Handler, name, content string) {
	t.Helper()
	s.put(name, content)
	row := fmt.Sprintf(`{"path": %q}`, name)
	putLarge(t, h, "/c/long", "["+strings.Repeat(row+",", minCachedSegments-1)+row+"]")
	s.log()
}

// authorized sends a request that has passed an auth filter.
func authorized(h web.Handler, method, target string, header ...string) filtertest.Result {
	req := filtertest.Request(method, target, header...)
	req.Authorize = func(context.Context, *web.Request) *web.Response { return nil }
	return filtertest.Do(h, req)
}

func TestRangedReadsFetchTheManifestOnce(t *testing.T) {
	s := newStore()
	h := s.filter(t, "")
	longManifest(t, s, h, "/c/seg", "0123456789")
	for part := 1; part <= minCachedSegments; part++ {
		byNumber := fmt.Sprint("/v1/a/c/long?part-number=", part)
		want := fmt.Sprintf("bytes %d-%d/%d", part*10-10, part*10-1, minCachedSegments*10)
		for _, method := range []string{"GET", "HEAD"} {
			if got := authorized(h, method, byNumber); got.Status != 206 || got.Header.Get("Content-Range") != want {
				t.Fatalf("%s of part %d: %+v", method, part, got)
			}
		}
		if got := authorized(h, "GET", "/v1/a/c/long", "Range", fmt.Sprintf("bytes=%d-%d", part*10-8, part*10-6)); got.Body != "234" {
			t.Fatalf("range in part %d: %+v", part, got)
		}
	}
	gets := slices.DeleteFunc(s.log(), func(line string) bool { return !strings.HasPrefix(line, "GET /v1/a/c/long") })
	if len(gets) != 1 {
		t.Errorf("the manifest was fetched %d times", len(gets))
	}
}

func TestCachedManifestIsRevalidated(t *testing.T) {
	s := newStore()
	h := s.filter(t, "")
	expect := func(what string, status int, body string, header ...string) {
		t.Helper()
		got := authorized(h, "GET", "/v1/a/c/long", append(header, "Range", "bytes=0-2")...)
		if got.Status != status || body != "" && got.Body != body {
			t.Errorf("%s: %d %q", what, got.Status, got.Body)
		}
	}
	longManifest(t, s, h, "/c/seg", "0123456789")
	expect("first read", 206, "012")
	expect("failed condition", 412, "", "If-Match", "other")
	for _, status := range []int{http.StatusForbidden, http.StatusNotFound, http.StatusServiceUnavailable} {
		s.rules["/v1/a/c/long"] = rule{status: status}
		expect("refused", status, "")
	}
	delete(s.rules, "/v1/a/c/long")

	s.log()
	if get(h, "/v1/a/c/long", "Range", "bytes=0-2"); !strings.HasPrefix(s.log()[0], "GET ") {
		t.Error("an auth filter behind slo would have authorized a HEAD in place of the GET")
	}

	longManifest(t, s, h, "/c/new", "abcdefghij")
	expect("overwritten by a manifest", 206, "abc")
	s.put("/c/long", "plain")
	expect("overwritten by a plain object", 206, "pla")
}

func TestManifestCacheEvictsLeastRecentlyUsed(t *testing.T) {
	var c manifestCache
	resp := &web.Response{Status: http.StatusOK, Header: http.Header{markerHeader: {"true"}}}
	add := func(path string, bytes int) {
		c.add(cacheKey{path: path}, resp, &index{}, bytes)
	}
	add("used", cacheBytes/2)
	add("idle", cacheBytes/2)
	add("idle", cacheBytes/2)
	c.get(cacheKey{path: "used"}, resp)
	add("new", 1)
	add("huge", cacheBytes+1)
	for path, want := range map[string]bool{"used": true, "idle": false, "new": true, "huge": false} {
		if c.has(cacheKey{path: path}) != want {
			t.Errorf("%s is cached: %v", path, !want)
		}
	}
}
