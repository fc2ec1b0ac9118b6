package s3api

import (
	"io"
	"strings"
	"testing"

	"apus/impl/middleware/filtertest"
	"apus/impl/web"
)

const (
	enabled   = `<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>`
	suspended = `<VersioningConfiguration><Status>Suspended</Status></VersioningConfiguration>`
)

// newSwiftACLWorld returns a world with the bucket "bucket" and the object "o", under Swift's
// ACLs.
func newSwiftACLWorld(t *testing.T) *world {
	t.Helper()
	filtertest.TrackBodies(t)
	w := newWorldWithAuth(t, users, anySignature)
	w.ok("PUT", "/bucket", "")
	w.ok("PUT", "/bucket/o", "data")
	return w
}

// uploadOnePart creates a multipart object with one part.
func (w *world) uploadOnePart(user, path string) {
	w.t.Helper()
	_, id, _ := strings.Cut(w.as(user, "POST", path+"?uploads", "").Body, "<UploadId>")
	id, _, _ = strings.Cut(id, "<")
	w.wantStatus(200, user, "PUT", path+"?partNumber=1&uploadId="+id, "part")
	w.wantStatus(200, user, "POST", path+"?uploadId="+id, "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>"+
		partMD5+"</ETag></Part></CompleteMultipartUpload>")
}

// Permission to read a copy source does not allow changing bucket settings.
func TestCopySourceOnOtherOperations(t *testing.T) {
	w := newSwiftACLWorld(t)
	w.ok("PUT", "/mine", "")
	w.Set("mine", "X-Container-Write", "test:guest")
	w.Set("bucket", "X-Container-Write", "test:guest")
	w.putPolicy(rule("Allow", "GetObject"))
	const all = `{"Statement":{"Effect":"Allow","Principal":"*","Action":"s3:*","Resource":"arn:aws:s3:::mine/*"}}`
	for _, bucket := range []string{"/mine", "/bucket"} {
		w.wantStatus(501, "guest", "PUT", bucket+"?acl", "", "X-Amz-Acl", "public-read-write", copySource, "/bucket/o")
		w.wantStatus(501, "guest", "PUT", bucket+"?policy", strings.ReplaceAll(all, "mine", bucket[1:]), copySource, "/bucket/o")
	}
}

// Only the owner can read noncurrent versions, regardless of the bucket's Swift read ACL.
func TestCopyOfOldVersion(t *testing.T) {
	w := newSwiftACLWorld(t)
	w.ok("PUT", "/other", "")
	w.ok("PUT", "/other?versioning", enabled)
	id := w.ok("PUT", "/other/o", "old").Header.Get("X-Amz-Version-Id")
	w.ok("PUT", "/other/o", "new")
	w.Set("other", "X-Container-Read", "test:guest")
	w.putPolicy(rule("Allow", "PutObject"))
	w.wantStatus(403, "guest", "GET", "/other/o?versionId="+id, "")
	w.wantStatus(403, "guest", "PUT", "/bucket/n", "", copySource, "/other/o?versionId="+id)
	w.wantStatus(200, "guest", "PUT", "/bucket/n", "", copySource, "/other/o")
}

// Swift treats an empty version ID as the current version, but policies would treat it as a
// versioned action.
func TestEmptyVersionID(t *testing.T) {
	withBothACLModes(t, func(t *testing.T, w *world) {
		w.putPolicy(rule("Deny", "GetObject"), rule("Deny", "DeleteObject"))
		w.wantStatus(400, "tester", "GET", "/bucket/o?versionId=", "")
		w.wantStatus(400, "tester", "DELETE", "/bucket/o?versionId=", "")
		if _, there := w.Object("bucket/o"); !there {
			t.Error("the object is gone")
		}
	})
}

// A policy that allows an action on objects allows it on multipart objects too.
func TestPolicyAndParts(t *testing.T) {
	withBothACLModes(t, func(t *testing.T, w *world) {
		w.uploadOnePart("tester", "/bucket/large")
		w.captureExpirerQueue()
		w.putPolicy(rule("Allow", "*"))
		w.wantStatus(200, "guest", "GET", "/bucket/large", "")
		w.wantStatus(204, "guest", "DELETE", "/bucket/large", "")
	})
}

// captureExpirerQueue collects the rows that are sent to the object-expirer's queue.
func (w *world) captureExpirerQueue() (rows *strings.Builder) {
	rows = &strings.Builder{}
	w.Fail = func(r *web.Request) int {
		if r.Method != "UPDATE" {
			return 0
		}
		text, _ := io.ReadAll(r.Body) // from memory
		rows.Write(text)
		return 202
	}
	w.clock.Advance(1e10)
	return rows
}

// A multipart object from before versioning was enabled becomes a version, which needs its
// parts.
func TestDeletedUploadStaysVersion(t *testing.T) {
	w := newWorld(t, "", "bucket")
	w.uploadOnePart("tester", "/bucket/large")
	w.ok("PUT", "/bucket?versioning", enabled)
	queued := w.captureExpirerQueue()
	w.ok("DELETE", "/bucket/large", "")
	if queued.Len() > 0 {
		t.Errorf("the version is kept, and its parts are to be deleted: %s", queued)
	}
}

// An object written while versioning was suspended stays the current version.
func TestOldVersionBehindNull(t *testing.T) {
	w := newWorld(t, "", "bucket")
	w.ok("PUT", "/bucket?versioning", enabled)
	id := w.ok("PUT", "/bucket/o", "old").Header.Get("X-Amz-Version-Id")
	w.ok("PUT", "/bucket?versioning", suspended)
	w.ok("PUT", "/bucket/o", "null")
	w.ok("DELETE", "/bucket/o?versionId="+id, "")
	if got := w.ok("GET", "/bucket/o", "").Body; got != "null" {
		t.Errorf("the object is %q", got)
	}
}

// The owner of a noncurrent version cannot change the ACL of the current one.
func TestACLOfOldVersion(t *testing.T) {
	filtertest.TrackBodies(t)
	w := newWorldWithAuth(t, users+"s3_acl = yes", anySignature)
	w.ok("PUT", "/bucket", "", "X-Amz-Acl", "public-read-write")
	w.ok("PUT", "/bucket?versioning", enabled)
	id := w.as("guest", "PUT", "/bucket/v", "his").Header.Get("X-Amz-Version-Id")
	current := w.ok("PUT", "/bucket/v", "secret").Header.Get("X-Amz-Version-Id")
	w.wantStatus(200, "guest", "PUT", "/bucket/v?acl&versionId="+id, "", "X-Amz-Acl", "public-read")
	w.wantStatus(403, "guest", "GET", "/bucket/v", "")
	w.wantStatus(200, "tester", "PUT", "/bucket/v?acl&versionId="+current, "", "X-Amz-Acl", "public-read")
	w.wantStatus(200, "guest", "GET", "/bucket/v", "")
}
