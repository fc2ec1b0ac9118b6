package s3api

import (
	"context"
	"crypto/md5"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"apus/impl/config"
	"apus/impl/middleware"
	"apus/impl/middleware/filtertest"
	"apus/impl/web"
)

// conditionalReads evaluates preconditions and ranges, as an object server does.
func conditionalReads(*middleware.Env, *config.Section) (web.Filter, error) {
	return func(next web.Handler) web.Handler {
		return web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
			resp := next.Serve(ctx, req)
			if swiftPath(req).IsObject() && isRead(req.Method) && resp.Header.Get("X-Object-Sysmeta-Symlink-Target") == "" {
				return web.Conditional(req, resp, web.ConditionalOptions{})
			}
			return resp
		})
	}, nil
}

// overwriteCase is a request of the guest, who has all rights to /bucket/o until the owner overwrites it.
type overwriteCase struct {
	name, method, path, body string
	header                   []string
	want                     int    // without an overwrite
	bucket                   string // "locked", "suspended" or unversioned
}

func TestOverwriteAfterAuthorizationGivesNoAccess(t *testing.T) {
	from := []string{copySource, "/bucket/o"}
	for _, c := range []overwriteCase{
		{"GetObject", "GET", "/bucket/o", "", nil, 200, ""},
		{"HeadObject", "HEAD", "/bucket/o", "", nil, 200, ""},
		{"not modified", "GET", "/bucket/o", "", []string{"If-None-Match", "*"}, 304, ""},
		{"precondition", "GET", "/bucket/o", "", []string{"If-Match", md5Hex("public data")}, 200, ""},
		{"range", "GET", "/bucket/o", "", []string{"Range", "bytes=8-"}, 200, ""},
		{"CopyObject", "PUT", "/bucket/copy", "", from, 200, ""},
		{"CopyObject of a version", "PUT", "/bucket/copy", "", []string{copySource, "/bucket/o?versionId=null"}, 200, "suspended"},
		{"UploadPartCopy", "PUT", "/bucket/copy?partNumber=1&uploadId=", "", from, 200, ""},
		{"GetObjectAttributes", "GET", "/bucket/o?attributes", "", []string{"X-Amz-Object-Attributes", "ETag"}, 200, ""},
		{"GetObjectTagging", "GET", "/bucket/o?tagging", "", nil, 200, ""},
		{"GetObjectAcl", "GET", "/bucket/o?acl", "", nil, 200, ""},
		{"GetObjectRetention", "GET", "/bucket/o?retention", "", nil, 404, "locked"},
		{"GetObjectLegalHold", "GET", "/bucket/o?legal-hold", "", nil, 404, "locked"},
		{"PutObjectTagging", "PUT", "/bucket/o?tagging", tagDocument("open", "yes"), nil, 200, ""},
		{"DeleteObjectTagging", "DELETE", "/bucket/o?tagging", "", nil, 204, ""},
		{"PutObjectLegalHold", "PUT", "/bucket/o?legal-hold", "<LegalHold><Status>OFF</Status></LegalHold>", nil, 200, "locked"},
		{"PutObjectAcl", "PUT", "/bucket/o?acl", "", []string{"X-Amz-Acl", "public-read"}, 200, ""},
		{"PutObjectAcl of a null version", "PUT", "/bucket/o?acl", "", []string{"X-Amz-Acl", "public-read"}, 200, "suspended"},
	} {
		for _, right := range []string{"grants", "tags"} {
			t.Run(c.name+"/"+right, func(t *testing.T) {
				filtertest.TrackBodies(t)
				for n := 1; c.run(t, right, n); n++ {
				}
			})
		}
	}
}

// setUp returns a world in which right, "grants" or "tags", gives the guest access to /bucket/o.
func (c overwriteCase) setUp(t *testing.T, right string) *world {
	w := newWorldWithAuth(t, users, anySignature)
	w.start(users+"s3_acl = yes", anySignature, namedFilter{"conditions", conditionalReads})
	w.ok("PUT", "/bucket", "", "X-Amz-Grant-Write", "id=test:guest", "X-Amz-Grant-Full-Control", "id=test:tester",
		"X-Amz-Bucket-Object-Lock-Enabled", fmt.Sprint(c.bucket == "locked"))
	if c.bucket == "suspended" {
		w.ok("PUT", "/bucket?versioning", enabled)
		w.ok("PUT", "/bucket?versioning", strings.Replace(enabled, "Enabled", "Suspended", 1))
	}
	owner := "guest"
	if right == "tags" {
		owner = "tester"
		w.putPolicy(rule("Allow", "*", condition(`"StringEquals":{"s3:ExistingObjectTag/open":"yes"}`)))
	}
	w.wantStatus(200, owner, "PUT", "/bucket/o", "public data", tagHeader, "open=yes")
	return w
}

// run overwrites the object before the nth object sub-request, and reports whether there was one.
func (c overwriteCase) run(t *testing.T, right string, n int) (overwritten bool) {
	w, path := c.setUp(t, right), c.path
	if strings.HasSuffix(path, "uploadId=") {
		path += uploadIDElement.FindStringSubmatch(w.as("guest", "POST", "/bucket/copy?uploads", "").Body)[1]
	}
	secret := []string{tagHeader, "secret=yes", "X-Amz-Meta-A", "secret", "X-Amz-Grant-Full-Control", "id=test:tester,id=test:secret"}
	if c.bucket == "locked" {
		secret = append(secret, lockHoldHeader, "ON", lockModeHeader, "GOVERNANCE", lockUntilHeader, w.dateIn(time.Hour))
	}
	seen := 0
	w.before = func(r *web.Request) {
		if swiftPath(r).IsObject() {
			if seen++; seen == n {
				w.before, overwritten = nil, true
				w.clock.Advance(time.Second)
				w.wantStatus(200, "tester", "PUT", "/bucket/o", "secret", secret...)
			}
		}
	}
	got := w.as("guest", c.method, path, c.body, c.header...)
	w.before = nil
	refused := overwritten && (got.Status == http.StatusForbidden || got.Status == http.StatusServiceUnavailable)
	shown := fmt.Sprint(got.Header, got.Body, w.as("guest", "GET", "/bucket/copy", "").Body, w.as("guest", "GET", "/bucket/o", "").Body)
	if got.Status != c.want && !refused || strings.Contains(shown, "secret") || strings.Contains(shown, md5Hex("secret")) {
		t.Errorf("overwrite before sub-request %d: %d %s", n, got.Status, shown)
	}
	if h := w.s3("HEAD", "/bucket/o", "").Header; h.Get("X-Amz-Meta-A") == "secret" {
		w.wantTags("/bucket/o", "secret=yes")
		if h.Get(lockHoldHeader) == "OFF" {
			t.Errorf("overwrite before sub-request %d: the legal hold was removed", n)
		}
	}
	return overwritten
}

// overwriteBeforeGet calls overwrite before the first GET of an object.
func (w *world) overwriteBeforeGet(overwrite func()) {
	w.before = func(r *web.Request) {
		if swiftPath(r).IsObject() && r.Method == http.MethodGet {
			w.before = nil
			overwrite()
		}
	}
}

func TestOverwriteWithSameGrantsIsServed(t *testing.T) {
	w := newS3ACLWorld(t)
	w.ok("PUT", "/bucket", "")
	w.ok("PUT", "/bucket/o", "old", "X-Amz-Acl", "public-read")
	w.overwriteBeforeGet(func() {
		w.wantStatus(200, "tester", "PUT", "/bucket/o", "new", "X-Amz-Acl", "public-read", tagHeader, "a=b")
	})
	w.wantStatus(200, "guest", "GET", "/bucket/o", "")
}

func TestSwift3GrantsAreCompared(t *testing.T) {
	w := newS3ACLWorld(t)
	w.ok("PUT", "/bucket", "")
	put := func(acl string) {
		w.wantStatus(200, "tester", "PUT", "/bucket/o", acl, "X-Amz-Acl", acl)
		o, _ := w.Object("bucket/o")
		o.Header.Set(oldSysmeta+"Acl", o.Header.Get(objectGrants))
		o.Header.Del(objectGrants)
	}
	put("public-read")
	w.overwriteBeforeGet(func() { put("private") })
	w.wantStatus(503, "guest", "GET", "/bucket/o", "")
}

// The policy allows the link but not its target, so the grants are checked while the link is followed.
func TestGrantsOfAnotherLinkTargetGiveNoAccess(t *testing.T) {
	w := newS3ACLWorld(t)
	w.ok("PUT", "/bucket", "")
	w.ok("PUT", "/bucket/public", "public", "X-Amz-Acl", "public-read")
	w.ok("PUT", "/bucket/secret", "secret")
	w.putPolicy(`{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::bucket/link"}`)
	link := func(to string) {
		w.Serve(t.Context(), filtertest.Request("PUT", "/v1/a/bucket/link", "X-Object-Sysmeta-Symlink-Target", to)).Discard()
	}
	link("bucket/secret")
	w.before = func(r *web.Request) {
		if swiftPath(r).Object == "secret" {
			link("bucket/public")
		}
	}
	w.wantStatus(503, "guest", "GET", "/bucket/link", "")
	w.wantStatus(200, "guest", "GET", "/bucket/link", "")
}

func md5Hex(data string) string { return fmt.Sprintf("%x", md5.Sum([]byte(data))) }
