package s3api

import (
	"net/http"
	"strings"
	"testing"

	"apus/impl/middleware/filtertest"
	"apus/impl/web"
)

// The object is overwritten between the read of its header and that of its manifest.
func TestAttributesDescribeOneObject(t *testing.T) {
	filtertest.TrackBodies(t)
	for _, parts := range [][]string{nil, {"a", "b", "c"}} {
		w := newWorldUntracked(t, "min_segment_size = 1", "bucket")
		w.upload("/bucket/o", nil, "hello ", "world")
		w.before = func(req *web.Request) {
			if req.Method != http.MethodGet || req.Path != "/v1/a/bucket/o" {
				return
			}
			if w.before = nil; parts == nil {
				w.ok("PUT", "/bucket/o", "abc")
			} else {
				w.upload("/bucket/o", nil, parts...)
			}
		}
		got := w.s3("GET", "/bucket/o?attributes", "", "X-Amz-Object-Attributes", "ObjectParts,ObjectSize")
		if !strings.Contains(got.Body, "<ObjectSize>3<") || strings.Count(got.Body, "<Part>") != len(parts) {
			t.Errorf("parts %q: %d %s", parts, got.Status, got.Body)
		}
	}
}
