package s3api

import (
	"net/http"
	"strings"
	"testing"

	"apus/impl/middleware/filtertest"
)

// If-Range refers to the ETag that S3 clients see, which for a multipart object differs from
// Swift's.
func TestIfRange(t *testing.T) {
	w := newWorld(t, "min_segment_size = 1", "bucket")
	w.upload("/bucket/parts", nil, "first,", "second")
	w.ok("PUT", "/bucket/plain", "first,second")
	stored, _ := w.Object("bucket/parts")
	swiftEtag := stored.Header.Get("X-Object-Sysmeta-Slo-Etag")
	tag := w.ok("HEAD", "/bucket/parts", "").Header.Get("ETag")
	if !strings.HasSuffix(tag, `-2"`) || swiftEtag == "" {
		t.Fatalf("the upload has the ETags %q and %q", tag, swiftEtag)
	}
	plain := w.ok("HEAD", "/bucket/plain", "").Header.Get("ETag")
	for _, tt := range []struct {
		method, path, validator string
		status                  int
		body                    string
	}{
		{"GET", "/bucket/parts", tag, 206, "first,"},
		{"GET", "/bucket/parts", `"other-2"`, 200, "first,second"},
		{"GET", "/bucket/parts", `"` + swiftEtag + `"`, 200, "first,second"},
		{"HEAD", "/bucket/parts", tag, 206, ""},
		{"HEAD", "/bucket/parts", `"other-2"`, 200, ""},
		{"HEAD", "/bucket/plain", plain, 206, ""},
		{"HEAD", "/bucket/plain", `"other"`, 200, ""},
	} {
		got := w.s3(tt.method, tt.path, "", "Range", "bytes=0-5", "If-Range", tt.validator)
		if got.Status != tt.status || got.Body != tt.body {
			t.Errorf("%s %s with If-Range: %s is %d %q, want %d %q", tt.method, tt.path, tt.validator, got.Status, got.Body, tt.status, tt.body)
		}
	}
}

// The sub-request carries the ETag in Swift's form.
func TestIfRangeForSwift(t *testing.T) {
	for sent, want := range map[string]string{
		`"abc"`: `"abc"`, `"abc-2"`: `"abc-2"`, `"abc-N"`: "abc", `W/"abc-N"`: `W/"abc-N"`, "Mon, 01 Jan 2001 00:00:00 GMT": "Mon, 01 Jan 2001 00:00:00 GMT",
	} {
		r := filtertest.Request(http.MethodGet, "/v1/a/bucket/key", "If-Range", sent)
		useS3Etag(r)
		if got := r.Header.Get("If-Range"); got != want || r.Header.Get("X-Backend-Etag-Is-At") != etagSysmeta+","+oldEtagSysmeta {
			t.Errorf("%s became %s: %v", sent, got, r.Header)
		}
	}
}
