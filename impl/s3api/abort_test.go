package s3api

import (
	"net/http"
	"strings"
	"testing"

	"apus/impl/web"
)

func TestAbortMultipartUploadRetry(t *testing.T) {
	w := newWorld(t, "", "bucket")
	_, id := w.uploadParts("/bucket/key", nil, "one", "two")
	path := "/bucket/key?uploadId=" + id
	w.Fail = func(r *web.Request) int {
		if r.Method == http.MethodDelete && strings.HasSuffix(r.Path, "/2") {
			return http.StatusServiceUnavailable
		}
		return 0
	}
	w.fails("ServiceUnavailable", "DELETE", path, "")
	w.Fail = nil
	w.ok("DELETE", path, "")
	if got := w.Names("bucket+segments"); len(got) != 0 {
		t.Errorf("%q are left", got)
	}
	w.fails("NoSuchUpload", "DELETE", path, "")
}

// An object that was moved through the Swift API still needs its parts, although nothing under
// their key refers to them.
func TestAbortCompletedUploadKeepsParts(t *testing.T) {
	w := newWorld(t, "", "bucket")
	list, id := w.uploadParts("/bucket/key", nil, "part")
	w.ok("POST", "/bucket/key?uploadId="+id, list)
	w.ok("PUT", "/bucket/key", "other")
	w.fails("NoSuchUpload", "DELETE", "/bucket/key?uploadId="+id, "")
	if got := w.Names("bucket+segments"); len(got) != 1 {
		t.Errorf("remaining parts: %q", got)
	}
}

// The queue's container is created with the first hint of the cluster.
func TestPartsAreCollectedIfFirstHintWasNotQueued(t *testing.T) {
	w := newWorld(t, "", "bucket")
	_, id := w.uploadParts("/bucket/key", nil, "part")
	w.Fail = func(r *web.Request) int {
		if r.Method == http.MethodPut && strings.Contains(r.Path, "/hints") {
			return http.StatusServiceUnavailable
		}
		return 0
	}
	w.fails("ServiceUnavailable", "DELETE", "/bucket/key?uploadId="+id, "")
	w.Fail = nil
	w.wantParts("part")
	w.collect()
	w.wantParts()
}
