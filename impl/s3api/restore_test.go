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

func TestRestoreDuringLifecycleDeletionIsRefused(t *testing.T) {
	w := newWorld(t, "lifecycle = yes", "bucket")
	w.ok("PUT", "/bucket?versioning", keepVersions)
	id := w.ok("PUT", "/bucket/key", "first").Header.Get("X-Amz-Version-Id")
	w.clock.Advance(time.Second)
	w.ok("PUT", "/bucket/key", "second")
	w.ok("PUT", "/bucket?lifecycle", lifecycleDocument(
		"<Filter/><NoncurrentVersionExpiration><NoncurrentDays>5</NoncurrentDays></NoncurrentVersionExpiration>"))
	w.clock.Advance(10 * day)
	status := 0
	w.before = func(r *web.Request) {
		if r.Method == http.MethodDelete && strings.HasPrefix(r.Path, "/v1/a/\x00versions\x00bucket/") {
			w.before = nil
			status = filtertest.Do(w.h, filtertest.Request("PUT", "/v1/a/bucket/key?version-id="+id, "Content-Length", "0")).Status
		}
	}
	w.lifecyclePass()
	if status != http.StatusConflict {
		t.Errorf("restore: %d, want 409", status)
	}
	w.wantObject("/bucket/key", "second")
}

// A client deletes the current version at each step of the pass, up to the pass's last read of the link.
func TestLifecycleKeepsVersionThatBecameCurrent(t *testing.T) {
	for i, deleting := 0, false; !deleting; i++ {
		w := newWorldUntracked(t, "lifecycle = yes", "bucket")
		w.ok("PUT", "/bucket?versioning", keepVersions)
		w.ok("PUT", "/bucket/key", "first")
		w.clock.Advance(time.Second)
		id := w.ok("PUT", "/bucket/key", "second").Header.Get("X-Amz-Version-Id")
		w.ok("PUT", "/bucket?lifecycle", lifecycleDocument(
			"<Filter/><NoncurrentVersionExpiration><NoncurrentDays>5</NoncurrentDays></NoncurrentVersionExpiration>"))
		w.clock.Advance(10 * day)
		n := 0
		w.before = func(r *web.Request) {
			if deleting = r.Method == http.MethodDelete; deleting {
				w.before = nil
			} else if n++; n > i {
				w.before = nil
				w.ok("DELETE", "/bucket/key?versionId="+id, "")
			}
		}
		if w.lifecyclePass(); !deleting {
			w.wantObject("/bucket/key", "first")
		}
	}
}

func TestRetriedCompleteOutranksMovedLink(t *testing.T) {
	w := newWorld(t, "", "bucket")
	w.ok("PUT", "/bucket?versioning", keepVersions)
	w.ok("PUT", "/bucket/key", "old")
	w.ok("PUT", "/bucket?versioning", strings.Replace(keepVersions, "Enabled", "Suspended", 1))
	list, id := w.uploadParts("/bucket/key", nil, "part")
	link, _ := w.Object("bucket/key")
	w.clock.Advance(time.Second)
	w.before = func(r *web.Request) {
		if r.Method == http.MethodPut && r.Path == "/v1/a/bucket/key" {
			w.before = nil
			w.clock.Advance(time.Second)
			move := filtertest.Request("PUT", r.Path)
			move.Header = link.Header.Clone()
			move.Header.Set("X-Timestamp", swift.NewTimestamp(swift.TimestampOf(w.clock.Now()).Ticks(), 7).Internal())
			filtertest.Do(web.HandlerFunc(w.cluster), move)
		}
	}
	w.fails("ServiceUnavailable", "POST", "/bucket/key?uploadId="+id, list)
	w.clock.Advance(time.Second)
	w.ok("POST", "/bucket/key?uploadId="+id, list)
	w.wantObject("/bucket/key", "part")
}
