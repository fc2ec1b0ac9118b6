package s3api

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"apus/impl/middleware/filtertest"
	"apus/impl/swift"
	"apus/impl/web"
)

// wantMatchingDelete checks that the object servers would find the ETag that S3 shows for bucket/key.
func (w *world) wantMatchingDelete() {
	w.t.Helper()
	etag, stored := w.ok("HEAD", "/bucket/key", "").Header.Get("Etag"), ""
	matches := false
	w.before = func(r *web.Request) {
		if r.Method == http.MethodDelete && r.Path == "/v1/a/bucket/key" {
			o, _ := w.Object("bucket/key")
			stored, _ = web.ResolveEtagIsAt(r, o.Header)
			matches = web.MatchesAny(r.Header.Get(swift.BackendIfMatch), []string{web.BareETag(stored)})
		}
	}
	w.clock.Advance(time.Second)
	if w.ok("DELETE", "/bucket/key", "", "If-Match", etag); !matches {
		w.t.Errorf("%s is compared with %q", etag, stored)
	}
}

func TestWriteConditionOnStaticLargeObject(t *testing.T) {
	w := newWorld(t, "", "bucket")
	w.ok("PUT", "/bucket/segment", "data")
	put, manifest := filtertest.Request("PUT", "/v1/a/bucket/key?multipart-manifest=put"), `[{"path": "/bucket/segment"}]`
	put.Body, put.ContentLength = strings.NewReader(manifest), int64(len(manifest))
	if got := filtertest.Do(w.h, put); got.Status != http.StatusCreated {
		t.Fatal(got.Status, got.Body)
	}
	w.wantMatchingDelete()
}

func TestWriteConditionOnRestoredMultipartVersion(t *testing.T) {
	w := newWorld(t, "", "bucket")
	w.ok("PUT", "/bucket?versioning", keepVersions)
	list, upload := w.uploadParts("/bucket/key", nil, "part")
	id := w.ok("POST", "/bucket/key?uploadId="+upload, list).Header.Get("X-Amz-Version-Id")
	w.clock.Advance(time.Second)
	w.ok("PUT", "/bucket/key", "newer")
	w.clock.Advance(time.Second)
	if got := filtertest.Do(w.h, filtertest.Request("PUT", "/v1/a/bucket/key?version-id="+id, "Content-Length", "0")); got.Status != http.StatusCreated {
		t.Fatal(got.Status, got.Body)
	}
	w.wantMatchingDelete()
}
