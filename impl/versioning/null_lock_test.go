package versioning_test

import (
	"net/http"
	"strings"
	"testing"

	"apus/impl/swift"
	"apus/impl/swift/objectlock"
	"apus/impl/web"
)

// The proxy that has replaced the null version still had versioning suspended, and could not delete it.
func TestLockedNullVersionThatWasReplacedKeepsItsTimestampID(t *testing.T) {
	const hidden = "\x00versions\x00c"
	w := newS3Fixture(t)
	w.play("off a on b off")
	locked := hidden + "/" + w.Names(hidden)[1] // the newest is first
	version, _ := w.Object(locked)
	version.Header.Set(objectlock.HoldHeader, "ON")
	w.intercept = func(req *web.Request, serve func() *web.Response) *web.Response {
		if req.Method == http.MethodDelete && strings.HasSuffix(req.Path, locked) {
			return lockRefusal()
		}
		return serve()
	}
	if status := w.s3("PUT", "c/o", "c").Status; status != http.StatusServiceUnavailable {
		t.Fatalf("status %d", status)
	}
	w.play("on")
	w.s3("POST", "c", "", objectlock.BucketHeader, "{}")
	w.play("d")
	if got := w.history(); got != "d c b a" {
		t.Errorf("versions %q", got)
	}
}

func TestCopyOfLockedPlainObjectIsNotListed(t *testing.T) {
	w := newS3Fixture(t)
	w.play("off a on")
	w.s3("POST", "c", "", objectlock.BucketHeader, "{}")
	plain, _ := w.Object("c/o")
	plain.Header.Set(objectlock.HoldHeader, "ON")
	w.s3("PUT", "c/o", "failed", "Etag", swift.EmptyMD5)
	if got := w.history(); got != "a" {
		t.Errorf("versions %q", got)
	}
	w.before(func(req *web.Request) bool { return req.Query().Has("prefix") }, func() { w.play("b") })
	if got := w.s3("GET", "c?versions&format=json", "").Body; strings.Count(got, `"version_id"`) != 2 {
		t.Errorf("during an overwrite the versions are %s", got)
	}
}

func TestRefusedDeletionOfNullVersionRestoresTheLinkOfAConcurrentPut(t *testing.T) {
	w := newS3Fixture(t)
	w.play("off a on")
	overwritten := false
	w.intercept = func(req *web.Request, serve func() *web.Response) *web.Response {
		switch {
		case req.Method != http.MethodDelete:
		case !strings.HasSuffix(req.Path, "/c/o"):
			return lockRefusal()
		case !overwritten:
			overwritten = true
			w.play("b")
		}
		return serve()
	}
	if status := w.s3("DELETE", "c/o?version-id=null", "").Status; status < 400 || w.read() != "b" {
		t.Errorf("status %d, the object is %q", status, w.read())
	}
}
