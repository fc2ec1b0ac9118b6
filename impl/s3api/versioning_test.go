package s3api

import (
	"crypto/md5"
	"encoding/base64"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/middleware/filtertest"
	"apus/impl/web"
)

// GetBucketVersioning requires read access to the bucket: its sub-request uses the client's
// own rights.
func TestGetBucketVersioningChecksAccess(t *testing.T) {
	w := newWorld(t, "", "bucket")
	checked := false
	w.before = func(r *web.Request) {
		_, p, _ := r.Swift()
		checked = checked || p.Container == "bucket" && !r.AuthorizeOverride
	}
	w.ok("GET", "/bucket?versioning", "")
	if !checked {
		t.Error("the client's access was not checked")
	}
}

// twoVersions stores two versions of bucket/o, and deletes the newer one just before the first
// request that has the method and addresses a stored version.
func (w *world) twoVersions(method string) (older string) {
	w.ok("PUT", "/bucket?versioning", keepVersions)
	older = w.ok("PUT", "/bucket/o", "first").Header.Get("X-Amz-Version-Id")
	w.clock.Advance(time.Second)
	newer := w.ok("PUT", "/bucket/o", "second").Header.Get("X-Amz-Version-Id")
	w.clock.Advance(time.Second)
	w.before = func(r *web.Request) {
		if _, p, _ := r.Swift(); r.Method == method && p.IsObject() && p.Container != "bucket" {
			w.before = nil
			w.ok("DELETE", "/bucket/o?versionId="+newer, "")
		}
	}
	return older
}

func TestTaggingWhileCurrentVersionIsDeleted(t *testing.T) {
	w := newWorld(t, "", "bucket")
	older := w.twoVersions("POST")
	got := w.ok("PUT", "/bucket/o?tagging", "<Tagging><TagSet><Tag><Key>k</Key><Value>v</Value></Tag></TagSet></Tagging>")
	if id := got.Header.Get("X-Amz-Version-Id"); id != older || !strings.Contains(w.ok("GET", "/bucket/o?tagging", "").Body, "<Key>k</Key>") {
		t.Errorf("version %s was tagged, want %s", id, older)
	}
}

func TestPutObjectAclWhileCurrentVersionIsDeleted(t *testing.T) {
	w := newS3ACLWorld(t)
	w.ok("PUT", "/bucket", "")
	w.twoVersions("GET")
	w.fails("ServiceUnavailable", "PUT", "/bucket/o?acl", "", "X-Amz-Acl", "public-read")
	w.ok("PUT", "/bucket/o?acl", "", "X-Amz-Acl", "public-read")
}

// Whichever request interleaves with the deletion of a version, the object ends up as the
// newest remaining version, never as a dangling link.
func TestVersionsDeletedConcurrently(t *testing.T) {
	for name, test := range map[string]struct {
		at        string // the request to the cluster that is overtaken
		container string
		by        func(w *world, first, second string)
		want      string // of the object; "" if there is none
	}{
		"a new version, before the version is deleted": {"DELETE", "\x00versions\x00bucket", func(w *world, _, _ string) { w.ok("PUT", "/bucket/o", "new") }, "new"},
		"a new version, before the link moves":         {"PUT", "bucket", func(w *world, _, _ string) { w.ok("PUT", "/bucket/o", "new") }, "new"},
		"the first is deleted, before the link points to it": {"PUT", "bucket", func(w *world, first, _ string) {
			w.ok("DELETE", "/bucket/o?versionId="+first, "")
		}, ""},
		"the second is made current again, before it is deleted": {"DELETE", "\x00versions\x00bucket", func(w *world, _, second string) {
			r := filtertest.Request("PUT", "/v1/a/bucket/o?version-id="+second, "Content-Length", "0")
			if got := filtertest.Do(w.h, r); got.Status != 201 {
				w.t.Errorf("%d %s", got.Status, got.Body)
			}
		}, "first"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, "", "bucket")
			w.ok("PUT", "/bucket?versioning", keepVersions)
			first := w.ok("PUT", "/bucket/o", "first").Header.Get("X-Amz-Version-Id")
			w.clock.Advance(time.Second)
			second := w.ok("PUT", "/bucket/o", "second").Header.Get("X-Amz-Version-Id")
			w.clock.Advance(time.Second)
			overtaken := false
			w.before = func(r *web.Request) {
				_, p, _ := r.Swift()
				if !overtaken && r.Method == test.at && p.Container == test.container && p.IsObject() {
					overtaken = true
					test.by(w, first, second)
				}
			}
			w.ok("DELETE", "/bucket/o?versionId="+second, "")
			if !overtaken {
				t.Fatal("nothing was overtaken")
			}
			if got := w.s3("GET", "/bucket/o", ""); test.want != "" && got.Body != test.want || test.want == "" && got.Status != 404 {
				t.Errorf("the object is now %d %s, want %q", got.Status, got.Body, test.want)
			}
			if listed := strings.Contains(w.ok("GET", "/bucket", "").Body, "<Key>o</Key>"); listed != (test.want != "") {
				t.Errorf("listed: %v", listed)
			}
		})
	}
}

// deleteVersionInBatch deletes a version of bucket/o with DeleteObjects, and returns the result document.
func (w *world) deleteVersionInBatch(id string) string {
	doc := "<Delete><Object><Key>o</Key><VersionId>" + id + "</VersionId></Object></Delete>"
	sum := md5.Sum([]byte(doc))
	return w.ok("POST", "/bucket?delete", doc, "Content-MD5", base64.StdEncoding.EncodeToString(sum[:])).Body
}

func TestDeleteVersionInUnversionedBucket(t *testing.T) {
	w := newWorld(t, "", "bucket")
	w.ok("PUT", "/bucket/o", "plain")
	const id = "1500000000.00000"
	require.Equal(t, id, w.ok("DELETE", "/bucket/o?versionId="+id, "").Header.Get("X-Amz-Version-Id"))
	require.Contains(t, w.deleteVersionInBatch(id), "<Deleted><Key>o</Key><VersionId>"+id+"</VersionId></Deleted>")
	w.fails("InvalidArgument", "DELETE", "/bucket/o?versionId=malformed", "")
	require.Contains(t, w.deleteVersionInBatch("malformed"), "<Code>NoSuchVersion</Code>")
	require.Equal(t, "plain", w.ok("GET", "/bucket/o", "").Body)
	w.fails("NoSuchBucket", "DELETE", "/missing/o?versionId=1500000000.00000", "")
}

// A proxy can miss that versioning is enabled: its cache is stale, or only one replica has the setting.
func TestDeleteVersionWithStaleSettings(t *testing.T) {
	w := newWorld(t, "", "bucket")
	w.ok("PUT", "/bucket?versioning", keepVersions)
	id := w.ok("PUT", "/bucket/o", "first").Header.Get("X-Amz-Version-Id")
	w.Container("bucket").Del("X-Container-Sysmeta-Versions-Enabled")
	w.Container("bucket").Del("X-Container-Sysmeta-Versions-Container")
	w.fails("ServiceUnavailable", "DELETE", "/bucket/o?versionId="+id, "")
	require.Contains(t, w.deleteVersionInBatch(id), "<Code>ServiceUnavailable</Code>")
	w.ok("DELETE", "/bucket/o?versionId=1400000000.00000", "")
}
