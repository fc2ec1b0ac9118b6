package s3api

import (
	"strings"
	"testing"
	"time"

	"apus/impl/s3/lock"
)

// A copy is not a multipart object, even if its content looks like a manifest.
func TestLifecycleOfCopies(t *testing.T) {
	w := newWorld(t, "lifecycle = yes", "bucket")
	w.ok("PUT", "/bucket?lifecycle", lifecycleDocument("<Prefix>tmp/</Prefix>"+afterADay))
	w.ok("PUT", "/bucket/other", "data")
	w.upload("/bucket/list", nil, `[{"name":"/bucket/other"}]`)
	w.ok("PUT", "/bucket/tmp/copy", "", copySource, "/bucket/list")
	w.clock.Advance(3 * day)
	if got := w.lifecyclePass(); got.Objects != 1 || got.Errors != 0 {
		t.Errorf("%+v", got)
	}
	w.ok("GET", "/bucket/other", "")
	w.ok("GET", "/bucket/list", "")
}

func TestPartsFollowTheACL(t *testing.T) {
	w := newSwiftACLWorld(t)
	w.ok("PUT", "/bucket?acl", "", "X-Amz-Acl", "public-read")
	w.uploadOnePart("tester", "/bucket/large")
	reads := func(want bool) {
		t.Helper()
		if got := w.Container("bucket+segments").Get("X-Container-Read"); strings.Contains(got, ".r:*") != want {
			t.Errorf("the readers of the parts are %q", got)
		}
	}
	reads(true)
	if got := w.ok("GET", "/bucket/o?acl", "").Body; !strings.Contains(got, "AllUsers") {
		t.Errorf("the object is public, but its ACL is %s", got)
	}
	w.ok("PUT", "/bucket?acl", "", "X-Amz-Acl", "private")
	reads(false)
	w.ok("PUT", "/bucket?acl", "", "X-Amz-Acl", "public-read")
	reads(true)
	w.ok("PUT", "/bucket?publicAccessBlock", "<PublicAccessBlockConfiguration><IgnorePublicAcls>true</IgnorePublicAcls></PublicAccessBlockConfiguration>")
	reads(false)
	if got := w.native("tester", "POST", "/v1/a/bucket+segments", "X-Container-Read", ".r:*"); got != 403 {
		t.Errorf("Swift's API makes them public: %d", got)
	}
}

// A copy of the manifest in a bucket without object lock cannot be used to delete locked
// parts.
func TestLockedPartsNamedElsewhere(t *testing.T) {
	withBothACLModes(t, func(t *testing.T, w *world) {
		w.ok("PUT", "/locked", "", "X-Amz-Bucket-Object-Lock-Enabled", "true")
		w.uploadOnePart("tester", "/locked/key")
		w.ok("PUT", "/locked/key?retention", w.retention(lock.Compliance, time.Hour))
		queued := w.captureExpirerQueue()
		for _, remove := range []func(){
			func() { w.native("tester", "DELETE", "/v1/a/bucket/copy?multipart-manifest=delete") },
			func() { w.native("tester", "DELETE", "/v1/a/bucket/copy?multipart-manifest=delete&async=on") },
			func() { w.s3("DELETE", "/bucket/copy", "") },
		} {
			if got := w.native("tester", "COPY", "/v1/a/locked/key?multipart-manifest=get", "Destination", "bucket/copy"); got != 201 {
				t.Fatal(got)
			}
			remove()
			if got := w.s3("GET", "/locked/key", ""); got.Body != "part" || queued.Len() > 0 {
				t.Fatalf("the object is %q; to be deleted: %s", got.Body, queued)
			}
		}
	})
}

// A copy inherits neither the expiry date nor the lock of its source.
func TestCopiesInheritNoExpiryOrLock(t *testing.T) {
	w := lockedBucket(t)
	w.ok("PUT", "/plain", "")
	w.ok("PUT", "/plain/brief", "part", "X-Delete-At", "2000000000")
	_, id := w.uploadParts("/plain/key", nil)
	w.ok("PUT", "/plain/key?partNumber=1&uploadId="+id, "", copySource, "/plain/brief")
	for _, name := range w.Names("plain+segments") {
		if o, _ := w.Object("plain+segments/" + name); o.Header.Get("X-Delete-At") != "" {
			t.Errorf("%s expires", name)
		}
	}
	w.ok("PUT", "/bucket/o", "data", lockHoldHeader, "ON")
	w.ok("PUT", "/plain/copy", "", copySource, "/bucket/o")
	if got := w.ok("HEAD", "/plain/copy", "").Header.Get(lockHoldHeader); got != "" {
		t.Errorf("the copy has the hold %s", got)
	}
	w.ok("PUT", "/plain?versioning", enabled)
	w.ok("PUT", "/plain?object-lock", "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>")
	w.fails("NotImplemented", "PUT", "/plain/brief?retention", w.retention(lock.Compliance, time.Hour))
}
