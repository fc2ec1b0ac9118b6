package s3api

import (
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/web"
)

func TestDenyOfDeleteObjectCoversExpiryHeaders(t *testing.T) {
	withBothACLModes(t, func(t *testing.T, w *world) {
		_, id := w.uploadParts("/bucket/large", nil)
		for _, name := range []string{"X-Delete-At", "X-Delete-After"} {
			w.putPolicy(rule("Allow", "PutObject"), rule("Allow", "GetObject"))
			w.wantStatus(200, "guest", "PUT", "/bucket/new", "x", name, "2000000000")
			w.putPolicy(rule("Allow", "PutObject"), rule("Allow", "GetObject"), rule("Deny", "DeleteObject"))
			w.wantStatus(200, "guest", "PUT", "/bucket/new", "x")
			w.wantStatus(403, "guest", "PUT", "/bucket/new", "x", name, "2000000000")
			w.wantStatus(403, "guest", "PUT", "/bucket/new", "", name, "2000000000", copySource, "/bucket/o", metaDirective, "REPLACE")
			w.wantStatus(403, "guest", "POST", "/bucket/new?uploads", "", name, "2000000000")
			w.wantStatus(403, "guest", "PUT", "/bucket/large?partNumber=1&uploadId="+id, "x", name, "2000000000")
		}
	})
}

func TestDenyOfDeleteObjectCoversInheritedExpiry(t *testing.T) {
	withBothACLModes(t, func(t *testing.T, w *world) {
		w.ok("PUT", "/bucket/expiring", "x", "X-Delete-At", "2000000000")
		w.putPolicy(rule("Allow", "PutObject"), rule("Allow", "GetObject"), rule("Deny", "DeleteObject"))
		w.wantStatus(403, "guest", "PUT", "/bucket/new", "", copySource, "/bucket/expiring")
		w.wantStatus(200, "guest", "PUT", "/bucket/new", "", copySource, "/bucket/expiring", metaDirective, "REPLACE")
	})
}

func TestPartsExpireOnlyInUnversionedBuckets(t *testing.T) {
	for mode, prepare := range map[string]func(w *world){
		"unversioned":    func(*world) {},
		"enabled":        func(w *world) { w.ok("PUT", "/bucket?versioning", enabled) },
		"allow_versions": func(w *world) { w.Set("bucket", "X-Versions-Location", "archive") },
		"legacy":         func(w *world) { w.Set("bucket", "X-Container-Sysmeta-Versions-Location", "archive") },
	} {
		t.Run(mode, func(t *testing.T) {
			w := newWorld(t, "", "bucket", "archive")
			prepare(w)
			_, id := w.uploadParts("/bucket/large", nil)
			for _, name := range []string{"X-Delete-At", "X-Delete-After"} {
				expires := false
				w.before = func(req *web.Request) { expires = expires || req.Header.Get(name) != "" }
				w.ok("PUT", "/bucket/large?partNumber=1&uploadId="+id, "part", name, "2000000000")
				require.Equal(t, mode == "unversioned", expires, name)
			}
		})
	}
}
