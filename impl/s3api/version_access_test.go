package s3api

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

// The response to a client without access must not depend on the version ID, or on whether the bucket is versioned.
func TestVersionIDIsCheckedAfterAuthorization(t *testing.T) {
	withBothACLModes(t, func(t *testing.T, w *world) {
		w.ok("PUT", "/versioned", "")
		w.ok("PUT", "/versioned?versioning", enabled)
		stored := w.ok("PUT", "/versioned/o", "data").Header.Get("X-Amz-Version-Id")
		for _, user := range []string{"", "guest"} {
			for _, bucket := range []string{"/bucket", "/versioned", "/missing"} {
				for _, op := range [][2]string{
					{"GET", ""}, {"HEAD", ""}, {"DELETE", ""}, {"GET", "acl&"}, {"GET", "tagging&"}, {"DELETE", "tagging&"},
					{"GET", "attributes&"}, {"GET", "retention&"}, {"GET", "legal-hold&"},
				} {
					status := func(version string) int {
						headers := map[string][]string{"attributes&": {"X-Amz-Object-Attributes", "ETag"}}
						return w.as(user, op[0], bucket+"/o?"+op[1]+version, "", headers[op[1]]...).Status
					}
					want := 403
					if bucket == "/missing" {
						want = status("")
					}
					for _, id := range []string{stored, "1234567890.00000", "null", "malformed"} {
						assert.Equal(t, want, status("versionId="+id), "user %q, %s %v, version %s", user, bucket, op, id)
					}
				}
			}
		}
		w.fails("NoSuchVersion", "GET", "/bucket/o?versionId="+stored, "")
		w.fails("InvalidArgument", "GET", "/versioned/o?versionId=malformed", "")
	})
}

func TestVersionIDWithSwiftACLs(t *testing.T) {
	w := newSwiftACLWorld(t)
	w.ok("PUT", "/mine", "")
	w.Set("mine", "X-Container-Write", "test:guest")
	check := func(missing, malformed int) {
		for id, want := range map[string]int{"1234567890.00000": missing, "malformed": malformed} {
			w.wantStatus(want, "guest", "GET", "/bucket/o?versionId="+id, "")
			w.wantStatus(want, "guest", "PUT", "/mine/copy", "", copySource, "/bucket/o?versionId="+id)
		}
	}
	check(403, 403)
	w.Set("bucket", "X-Container-Read", "test:guest")
	check(404, 400)
}
