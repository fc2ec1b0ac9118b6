package versioning_test

import (
	"context"
	"crypto/md5"
	"fmt"
	"strings"
	"testing"

	"apus/impl/middleware/filtertest"
	"apus/impl/web"
)

// A writer learns nothing about an object that it may not read by way of a static symlink.
func TestStaticSymlinkHidesUnreadableTarget(t *testing.T) {
	w := newFixture(t)
	etag := func(body string) string { return fmt.Sprintf("%x", md5.Sum([]byte(body))) }
	put := func(name string, header ...string) filtertest.Result {
		req := request("PUT", "c/"+name, "", header...)
		req.Authorize = func(_ context.Context, r *web.Request) *web.Response {
			if strings.HasPrefix(r.Path, "/v1/a/other/private") || strings.Contains(r.Path, "\x00") { // only owners may read versions directly
				return web.NewResponse(403)
			}
			return nil
		}
		return filtertest.Do(w.h, req)
	}
	w.do(201, "PUT", "other/private", "first")
	w.do(201, "PUT", "other/public", "public")
	w.do(201, "POST", "c", "", "X-Versions-Enabled", "false")
	w.do(201, "PUT", "c/old", "", "X-Symlink-Target", "other/private", "X-Symlink-Target-Etag", etag("first"))
	w.do(201, "PUT", "other/private", "secret")
	w.do(201, "POST", "c", "", "X-Versions-Enabled", "true")
	for _, tt := range []struct {
		name   string
		got    filtertest.Result
		status int
	}{
		{"wrong ETag", put("new", "X-Symlink-Target", "other/private", "X-Symlink-Target-Etag", "e"), 403},
		{"right ETag", put("new", "X-Symlink-Target", "other/private", "X-Symlink-Target-Etag", etag("secret")), 403},
		{"readable target", put("new", "X-Symlink-Target", "other/public", "X-Symlink-Target-Etag", etag("public")), 201},
		{"archiving an outdated link", put("old"), 201},
	} {
		if tt.got.Status != tt.status || strings.Contains(tt.got.Body, etag("secret")) {
			t.Errorf("%s: %d %q, want %d", tt.name, tt.got.Status, tt.got.Body, tt.status)
		}
	}
}

func TestOutdatedStaticSymlinkIsArchivedUnchanged(t *testing.T) {
	for _, method := range []string{"PUT", "DELETE"} {
		t.Run(method, func(t *testing.T) {
			w := newFixture(t)
			w.do(201, "PUT", "other/target", "content")
			w.do(201, "POST", "c", "", "X-Versions-Enabled", "false")
			w.do(201, "PUT", "c/o", "", "X-Symlink-Target", "other/target", "X-Symlink-Target-Etag", fmt.Sprintf("%x", md5.Sum([]byte("content"))))
			id := w.do(200, "HEAD", "c/o?symlink=get", "").Header.Get("X-Timestamp")
			w.do(201, "PUT", "other/target", "changed")
			w.do(201, "POST", "c", "", "X-Versions-Enabled", "true")
			w.write(method, "c/o", "")
			w.do(409, "GET", "c/o?version-id="+id, "")
			w.do(201, "PUT", "other/target", "content")
			if got := w.do(200, "GET", "c/o?version-id="+id, ""); got.Body != "content" {
				t.Errorf("got %q", got.Body)
			}
		})
	}
}

func TestRestoredStaticSymlinkIsReadable(t *testing.T) {
	w := newFixture(t)
	w.do(201, "PUT", "other/target", "content")
	link := w.do(201, "PUT", "c/o", "", "X-Symlink-Target", "other/target", "X-Symlink-Target-Etag", fmt.Sprintf("%x", md5.Sum([]byte("content"))))
	w.write("PUT", "c/o", "newer")
	w.do(201, "PUT", "c/o?version-id="+link.Header.Get("X-Object-Version-Id"), "")
	if got := w.do(200, "GET", "c/o", ""); got.Body != "content" {
		t.Errorf("got %q", got.Body)
	}
}

func TestRestoredStaticSymlinkKeepsItsListedSize(t *testing.T) {
	w := newFixture(t)
	w.do(201, "PUT", "other/target", "content", "Content-Type", "text/plain")
	link := w.do(201, "PUT", "c/o", "", "X-Symlink-Target", "other/target", "X-Symlink-Target-Etag", fmt.Sprintf("%x", md5.Sum([]byte("content"))))
	before := w.list("")
	w.write("PUT", "c/o", "newer")
	w.do(201, "PUT", "c/o?version-id="+link.Header.Get("X-Object-Version-Id"), "")
	w.wantList("", before...)
}

// The writer loses read access to the target after the version has been stored.
func TestForbiddenStaticSymlinkLeavesNoVersion(t *testing.T) {
	w := newFixture(t)
	w.do(201, "PUT", "other/target", "content")
	req := request("PUT", "c/o", "", "X-Symlink-Target", "other/target", "X-Symlink-Target-Etag", fmt.Sprintf("%x", md5.Sum([]byte("content"))))
	reads := 0
	req.Authorize = func(_ context.Context, r *web.Request) *web.Response {
		if r.Path == "/v1/a/other/target" {
			if reads++; reads > 1 {
				return web.NewResponse(403)
			}
		}
		return nil
	}
	if got := filtertest.Do(w.h, req); got.Status != 403 {
		t.Errorf("status %d", got.Status)
	}
	w.want(hidden)
}

// Container sync repeats a write with its timestamp, so a tombstone would hide the retry.
func TestRefusedStaticSymlinkWithATimestampKeepsItsVersion(t *testing.T) {
	w := newFixture(t)
	w.do(201, "PUT", "other/target", "content")
	header := []string{"X-Symlink-Target", "other/target", "X-Symlink-Target-Etag", fmt.Sprintf("%x", md5.Sum([]byte("content"))), "X-Timestamp", "1500000000.00000"}
	req := request("PUT", "c/o", "", header...)
	req.Authorize = func(_ context.Context, r *web.Request) *web.Response {
		if r.Method == "PUT" && strings.Contains(r.Header.Get("X-Object-Sysmeta-Symlink-Target"), "versions") {
			return web.NewResponse(403)
		}
		return nil
	}
	if got := filtertest.Do(w.h, req); got.Status != 403 {
		t.Fatalf("the link got %d, want 403", got.Status)
	}
	if got := w.do(200, "GET", "c/o?version-id=1500000000.00000", ""); got.Body != "content" {
		t.Errorf("got %q", got.Body)
	}
}
