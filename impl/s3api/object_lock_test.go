package s3api

import (
	"strings"
	"testing"
	"time"

	"apus/impl/middleware/filtertest"
	"apus/impl/s3/lock"
	"apus/impl/web"
)

func (w *world) dateIn(d time.Duration) string { return w.clock.Now().Add(d).Format(time.RFC3339) }

func (w *world) retention(mode string, d time.Duration) string {
	return "<Retention><Mode>" + mode + "</Mode><RetainUntilDate>" + w.dateIn(d) + "</RetainUntilDate></Retention>"
}

// lockedBucket returns a world that has a bucket with object lock.
func lockedBucket(t *testing.T) *world {
	w := newWorld(t, "")
	w.ok("PUT", "/bucket", "", "X-Amz-Bucket-Object-Lock-Enabled", "true")
	return w
}

func TestObjectLockBucket(t *testing.T) {
	w := newWorld(t, "", "plain")
	rule := func(text string) string {
		return "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>" + text + "</DefaultRetention></Rule></ObjectLockConfiguration>"
	}
	day := rule("<Mode>COMPLIANCE</Mode><Days>1</Days>")
	w.fails("ObjectLockConfigurationNotFoundError", "GET", "/plain?object-lock", "")
	w.fails("InvalidBucketState", "PUT", "/plain?object-lock", day)
	w.fails("InvalidRequest", "PUT", "/plain/o", "x", lockHoldHeader, "ON")
	w.ok("PUT", "/bucket", "", "X-Amz-Bucket-Object-Lock-Enabled", "true")
	w.ok("PUT", "/bucket?object-lock", day)
	if got := w.ok("GET", "/bucket?object-lock", "").Body; !strings.Contains(got, "<Mode>COMPLIANCE</Mode><Days>1</Days>") {
		t.Error(got)
	}
	w.fails("InvalidBucketState", "PUT", "/bucket?versioning", "<VersioningConfiguration><Status>Suspended</Status></VersioningConfiguration>")
	for text, want := range map[string]string{
		"<Mode>COMPLIANCE</Mode><Days>0</Days>": "InvalidRetentionPeriod", "<Mode>compliance</Mode><Days>1</Days>": "MalformedXML",
		"<Mode>COMPLIANCE</Mode><Days>1</Days><Years>1</Years>": "MalformedXML",
	} {
		w.fails(want, "PUT", "/bucket?object-lock", rule(text))
	}
	id := w.ok("PUT", "/bucket/o", "x").Header.Get("x-amz-version-id")
	w.fails("AccessDenied", "DELETE", "/bucket/o?versionId="+id, "", bypassHeader, "true")
	w.clock.Advance(25 * time.Hour)
	w.ok("DELETE", "/bucket/o?versionId="+id, "")
}

func TestDefaultRetentionBeginsAtCompletion(t *testing.T) {
	const rule = "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>" +
		"<Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>"
	w := lockedBucket(t)
	var completions []func()
	begin := func(key string, deletion int, header ...string) {
		list, id := w.uploadParts("/bucket/"+key, header, "part")
		completions = append(completions, func() {
			version := w.ok("POST", "/bucket/"+key+"?uploadId="+id, list).Header.Get("x-amz-version-id")
			if got := w.s3("DELETE", "/bucket/"+key+"?versionId="+version, ""); got.Status != deletion {
				t.Errorf("deleting %s: %d, want %d", key, got.Status, deletion)
			}
		})
	}
	begin("before-the-rule", 403)
	w.ok("PUT", "/bucket?object-lock", rule)
	begin("slow", 403)
	begin("requested", 204, lockModeHeader, lock.Compliance, lockUntilHeader, w.clock.Now().Add(time.Hour).UTC().Format(time.RFC3339))
	w.clock.Advance(25 * time.Hour)
	for _, complete := range completions {
		complete()
	}
}

func TestObjectLockVersions(t *testing.T) {
	w := lockedBucket(t)
	id := w.ok("PUT", "/bucket/o", "x").Header.Get("x-amz-version-id")
	one := "/bucket/o?versionId=" + id
	w.fails("NoSuchObjectLockConfiguration", "GET", "/bucket/o?retention", "")
	w.ok("PUT", "/bucket/o?retention", w.retention(lock.Governance, time.Hour))
	w.fails("AccessDenied", "PUT", "/bucket/o?retention", w.retention(lock.Governance, time.Minute))
	w.signer.Key = "test:guest"
	w.fails("AccessDenied", "PUT", "/bucket/o?retention", w.retention(lock.Governance, 2*time.Hour))
	w.signer.Key = "test:tester"
	w.fails("AccessDenied", "PUT", "/bucket/o?retention", w.retention(lock.Compliance, 2*time.Hour))
	w.ok("PUT", "/bucket/o?retention", w.retention(lock.Governance, 2*time.Hour))
	w.fails("InvalidArgument", "PUT", "/bucket/o?retention", w.retention(lock.Governance, -time.Hour))
	if h := w.ok("HEAD", "/bucket/o", "").Header; h.Get(lockModeHeader) != lock.Governance || h.Get(lockUntilHeader) == "" {
		t.Errorf("%v", h)
	}
	w.fails("AccessDenied", "DELETE", one, "")
	marker := w.ok("DELETE", "/bucket/o", "").Header.Get("x-amz-version-id")
	w.fails("AccessDenied", "DELETE", one, "")
	w.fails("NoSuchKey", "GET", "/bucket/o", "")
	w.ok("DELETE", "/bucket/o?versionId="+marker, "")
	if got := w.ok("GET", "/bucket/o", "").Body; got != "x" {
		t.Errorf("without the marker there is %q", got)
	}
	w.ok("PUT", "/bucket/o?legal-hold&versionId="+id, "<LegalHold><Status>ON</Status></LegalHold>")
	w.fails("AccessDenied", "DELETE", one, "", bypassHeader, "true")
	w.ok("PUT", "/bucket/o?legal-hold&versionId="+id, "<LegalHold><Status>OFF</Status></LegalHold>")
	w.ok("DELETE", one, "", bypassHeader, "true")
}

// The Swift API can read a bucket with object lock but not change it.
func TestObjectLockGuard(t *testing.T) {
	w := lockedBucket(t)
	w.ok("PUT", "/plain", "")
	id := w.ok("PUT", "/bucket/o", "x", lockHoldHeader, "ON").Header.Get("x-amz-version-id")
	parts := "bucket" + uploadsSuffix + w.Container("bucket").Get(partsSysmeta)
	for _, c := range []struct {
		method, path, body string
		header             []string
		refused            bool
	}{
		{"GET", "bucket/o", "", nil, false},
		{"POST", "bucket", "", []string{"X-Container-Read", "friend"}, false},
		{"PUT", "plain/o", "x", nil, false},
		{"PUT", "plain/o?multipart-manifest=put", `[{"path": "/plain/p"}]`, nil, false},
		{"DELETE", "bucket/o?version-id=" + id, "", nil, true},
		{"DELETE", "bucket/o", "", nil, true},
		{"DELETE", "bucket", "", nil, true},
		{"DELETE", "", "", nil, true},
		{"PUT", "bucket/o", "x", nil, true},
		{"POST", "bucket/o", "", nil, true},
		{"POST", "bucket", "", []string{"X-Versions-Enabled", "false"}, true},
		{"POST", "plain", "", []string{"X-Versions-Location", "bucket%2Bsegments"}, true},
		{"DELETE", parts + "/o/id/1", "", nil, true},
		{"COPY", "plain/o", "", []string{"Destination", "/" + parts + "/o/id/1"}, true},
	} {
		req := filtertest.Request(c.method, strings.TrimSuffix("/v1/a/"+c.path, "/"), c.header...)
		if c.body != "" {
			req.Body, req.ContentLength = strings.NewReader(c.body), int64(len(c.body))
		}
		if got := filtertest.Do(w.h, req); (got.Status == 403) != c.refused {
			t.Errorf("%s %s %v: %d %s", c.method, c.path, c.header, got.Status, got.Body)
		}
	}
	if got := w.ok("GET", "/bucket/o", "").Body; got != "x" {
		t.Errorf("the object is %q", got)
	}
}

// A copy of a locked object is not locked itself.
func TestObjectLockCopy(t *testing.T) {
	w := lockedBucket(t)
	w.ok("PUT", "/bucket/o", "x", lockHoldHeader, "ON", lockModeHeader, lock.Compliance, lockUntilHeader, w.dateIn(time.Hour))
	w.ok("PUT", "/bucket/copy", "", copySource, "bucket/o")
	w.fails("NoSuchObjectLockConfiguration", "GET", "/bucket/copy?retention", "")
	w.fails("NoSuchObjectLockConfiguration", "GET", "/bucket/copy?legal-hold", "")
}

// A client without a valid token learns nothing about locks, and causes no lookups.
func TestObjectLockGuardFollowsAuthorization(t *testing.T) {
	w := lockedBucket(t)
	w.ok("PUT", "/plain", "")
	w.ok("PUT", "/plain/o", "x", "X-Amz-Tagging", "a=1")
	manifest := `[{"path": "/bucket/o"}` + strings.Repeat(`, {"path": "/other/o"}`, 100) + `]`
	for _, c := range []struct{ method, path, body string }{
		{"PUT", "bucket/o", "x"}, {"DELETE", "bucket", ""}, {"DELETE", "", ""}, {"POST", "plain/o", ""},
		{"PUT", "plain/o?multipart-manifest=put", manifest},
	} {
		w.before = func(r *web.Request) {
			if r.Source == source {
				t.Errorf("%s %s made the filter send %s %s", c.method, c.path, r.Method, r.Path)
			}
		}
		req := filtertest.Request(c.method, strings.TrimSuffix("/v1/a/"+c.path, "/"), "X-Auth-Token", "invalid")
		req.Body, req.ContentLength = strings.NewReader(c.body), int64(len(c.body))
		if got := filtertest.Do(w.h, req); got.Status == 403 || got.Status/100 == 2 {
			t.Errorf("%s %s: %d %s", c.method, c.path, got.Status, got.Body)
		}
	}
}

// No auth filter sees a request that the container_sync filter has verified.
func TestObjectLockGuardCoversContainerSync(t *testing.T) {
	w := lockedBucket(t)
	for method, path := range map[string]string{"PUT": "/v1/a/bucket/o", "POST": "/v1/a/bucket"} {
		req := filtertest.Request(method, path, "Content-Length", "0", "X-Versions-Enabled", "false")
		req.AuthorizeOverride, req.Verbatim = true, true
		if got := filtertest.Do(w.h, req); got.Status != 403 {
			t.Errorf("%s %s: %d", method, path, got.Status)
		}
	}
}

func TestRetentionUntilTheEndOfTime(t *testing.T) {
	w := lockedBucket(t)
	id := w.ok("PUT", "/bucket/o", "x", lockModeHeader, lock.Compliance, lockUntilHeader, "9999-12-31T23:59:59.999999Z").Header.Get("x-amz-version-id")
	w.fails("AccessDenied", "PUT", "/bucket/o?retention", w.retention(lock.Compliance, 3*time.Second))
	w.clock.Advance(time.Minute)
	w.fails("AccessDenied", "DELETE", "/bucket/o?versionId="+id, "")
	if got := w.ok("GET", "/bucket/o?retention", "").Body; !strings.Contains(got, "9999-12-31T23:59:59Z") {
		t.Error(got)
	}
}

func TestPartCannotExpireAtProxyWithSettingsFromBeforeObjectLock(t *testing.T) {
	w := lockedBucket(t)
	_, id := w.uploadParts("/bucket/key", nil, "part")
	w.Container("bucket").Del(partsSysmeta)
	w.Container("bucket").Del("X-Container-Sysmeta-" + lockKey)
	for _, name := range []string{"X-Delete-After", "X-Delete-At"} {
		w.fails("NotImplemented", "PUT", "/bucket/key?partNumber=2&uploadId="+id, "part", name, "2000000000")
	}
}

// Object Lock needs a new container for parts, which a deprecated policy would refuse for good.
func TestObjectLockIsRefusedInDeprecatedPolicy(t *testing.T) {
	const enable = "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>"
	w := newWorld(t, "", "bucket")
	w.ok("PUT", "/bucket?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
	w.policies.Default().Deprecated = true
	w.fails("InvalidBucketState", "PUT", "/bucket?object-lock", enable)
	w.policies.Default().Deprecated = false
	w.ok("PUT", "/bucket?object-lock", enable)
}

func TestLockIsNotAcknowledgedInReplacedBucket(t *testing.T) {
	w := newWorld(t, "")
	w.ok("PUT", "/bucket", "", "X-Amz-Bucket-Object-Lock-Enabled", "true")
	w.Fail = func(r *web.Request) int {
		if r.Header.Get(mutableMetaSysmeta) != "" {
			w.Set("bucket", lockSysmeta, "")
		}
		return 0
	}
	w.fails("ServiceUnavailable", "PUT", "/bucket/o", "x", lockHoldHeader, "ON")
}
