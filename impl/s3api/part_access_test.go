package s3api

import (
	"crypto/md5"
	"encoding/base64"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/middleware/filtertest"
	"apus/impl/swift"
	"apus/impl/swift/objectlock"
	"apus/impl/web"
)

// partOf returns the name of a stored part of a key, with its container.
func (w *world) partOf(key string) string {
	w.t.Helper()
	for _, name := range w.Names("bucket+segments") {
		if of, id := objectlock.SplitPartName(name); of == key && name != key+"/"+id {
			return "bucket+segments/" + name
		}
	}
	w.t.Fatalf("%s has no part", key)
	return ""
}

// nativePut stores an object through the Swift API and returns the status.
func (w *world) nativePut(user, path, body string, header ...string) int {
	req := filtertest.Request("PUT", "/v1/a/"+path, append(header, "Content-Length", "0")...)
	req.Body, req.ContentLength = strings.NewReader(body), int64(len(body))
	req.Proof = &web.Proof{AccessKey: "test:" + user}
	return filtertest.Do(w.h, req).Status
}

func (w *world) expectNative(want int, user, method, path string, header ...string) {
	w.t.Helper()
	if got := w.native(user, method, "/v1/a/"+path, header...); got != want {
		w.t.Errorf("%q: %s %s %v: %d, want %d", user, method, path, header, got, want)
	}
}

func TestPartsFollowTheACLsOfTheirBucket(t *testing.T) {
	w := newSwiftACLWorld(t)
	w.ok("PUT", "/inbox", "")
	w.Set("inbox", "X-Container-Read", "test:guest", "X-Container-Write", "test:guest")
	w.uploadOnePart("tester", "/bucket/large")
	part := w.partOf("large")
	if got := w.nativePut("tester", "inbox/link", "", "X-Symlink-Target", part); got != 201 {
		t.Fatal(got)
	}
	if got := w.nativePut("tester", "inbox/manifest?multipart-manifest=put", `[{"path":"/`+part+`"}]`); got != 201 {
		t.Fatal(got)
	}

	w.Set("bucket", "X-Container-Read", ".r:*") // the parts container has no ACL
	w.wantStatus(200, "", "GET", "/bucket/large", "")
	for _, path := range []string{"bucket/large", part, "inbox/link", "inbox/manifest"} {
		w.expectNative(200, "guest", "GET", path)
	}

	w.Set("bucket", "X-Container-Read", "")
	w.Set("bucket+segments", "X-Container-Read", ".r:*,.rlistings", "X-Container-Write", "test:guest")
	w.expectNative(401, "", "GET", part)
	for _, method := range []string{"GET", "HEAD", "PUT", "DELETE"} {
		w.expectNative(403, "guest", method, part)
	}
	w.expectNative(403, "guest", "GET", "inbox/link")
	w.expectNative(409, "guest", "GET", "inbox/manifest")
	w.expectNative(403, "guest", "PUT", "inbox/copy", "X-Copy-From", part)
	w.wantStatus(403, "guest", "GET", "/inbox/link", "")
	w.expectNative(200, "tester", "GET", part)

	w.uploadOnePart("tester", "/bucket/second")
	if h := w.Container("bucket+segments"); h.Get("X-Container-Read")+h.Get("X-Container-Write") != "" {
		t.Errorf("Python Swift proxies still see %v", h)
	}
}

func TestPartsOfOldVersionsAndOpenUploadsArePrivate(t *testing.T) {
	w := newSwiftACLWorld(t)
	w.ok("PUT", "/bucket?versioning", enabled)
	w.ok("PUT", "/bucket?acl", "", "X-Amz-Acl", "public-read")
	w.ok("PUT", "/inbox", "")
	w.Set("inbox", "X-Container-Write", "test:guest")
	w.uploadOnePart("tester", "/bucket/large")
	w.expectNative(200, "", "GET", w.partOf("large"))
	w.ok("PUT", "/bucket/large", "newer")
	_, id, _ := strings.Cut(w.ok("POST", "/bucket/open?uploads", "").Body, "<UploadId>")
	id, _, _ = strings.Cut(id, "<")
	w.ok("PUT", "/bucket/open?partNumber=1&uploadId="+id, "part")
	for _, key := range []string{"large", "open"} {
		w.expectNative(403, "", "GET", w.partOf(key))
		if got := w.nativePut("guest", "inbox/m?multipart-manifest=put", `[{"path":"/`+w.partOf(key)+`"}]`); got != 400 {
			t.Errorf("a manifest of the part of %s: %d", key, got)
		}
	}
}

func TestBucketWriterCanUseMultipartUpload(t *testing.T) {
	w := newSwiftACLWorld(t)
	w.Set("bucket", "X-Container-Write", "test:guest")
	w.uploadOnePart("guest", "/bucket/large")
	w.wantStatus(403, "guest", "GET", "/bucket/large", "")
	w.expectNative(403, "guest", "GET", w.partOf("large"))
	w.wantStatus(403, "guest", "PUT", "/bucket/large", "", copySource, "/bucket/large", metaDirective, "REPLACE")
	w.Set("bucket", "X-Container-Write", "")
	w.wantStatus(403, "guest", "POST", "/bucket/large?uploads", "")
}

func TestSwiftSegmentsKeepTheirOwnACL(t *testing.T) {
	w := newSwiftACLWorld(t)
	for _, name := range []string{"bucket+segments", "alone+segments"} {
		w.native("tester", "PUT", "/v1/a/"+name)
		w.native("tester", "PUT", "/v1/a/"+name+"/o/slo/1")
	}
	w.Set("bucket", "X-Container-Read", ".r:*")
	w.expectNative(401, "", "GET", "bucket+segments/o/slo/1")
	for _, name := range []string{"bucket+segments", "alone+segments"} {
		w.Set(name, "X-Container-Read", ".r:*")
		w.expectNative(200, "", "GET", name+"/o/slo/1")
	}
}

func TestSegmentNamedByDigestIsNoPart(t *testing.T) {
	require.False(t, isPart(swift.Path{Account: "a", Container: "b+segments", Object: "video/0123456789abcdef0123456789abcdef/0001"}))
}

func TestPolicyCoversTheParts(t *testing.T) {
	withBothACLModes(t, func(t *testing.T, w *world) {
		w.uploadOnePart("tester", "/bucket/secret/m")
		part := w.partOf("secret/m")
		if got := w.nativePut("tester", "bucket/secret", "", "X-Symlink-Target", part); got != 201 {
			t.Fatal(got)
		}
		w.putPolicy(rule("Allow", "*"), `{"Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::bucket/secret/*"}`)
		w.wantStatus(403, "guest", "GET", "/bucket/secret", "")
		for _, user := range []string{"tester", "guest"} {
			for _, from := range []string{url.QueryEscape(part), strings.Replace(part, "+", "%2B", 1)} {
				w.wantStatus(403, user, "PUT", "/bucket/secret", "", copySource, from)
			}
		}
	})
}

func TestSplitPartName(t *testing.T) {
	for name, want := range map[string][2]string{
		"k/ID": {"k", "ID"}, "k/ID/1": {"k", "ID"}, "k/ID/1/234": {"k", "ID"}, "a/5/ID/1": {"a/5", "ID"}, "a//ID/1": {"a/", "ID"}, "k": {}, "k/1": {},
	} {
		if key, id := objectlock.SplitPartName(name); key != want[0] || id != want[1] {
			t.Errorf("%s: %q %q", name, key, id)
		}
	}
}

func TestWriterOfABucketCannotReachOldVersionsThroughParts(t *testing.T) {
	w := newSwiftACLWorld(t)
	w.ok("PUT", "/bucket?versioning", enabled)
	w.Set("bucket", "X-Container-Read", "test:guest", "X-Container-Write", "test:guest")
	w.uploadOnePart("guest", "/bucket/large")
	part := w.partOf("large")
	if got := w.nativePut("guest", "bucket/large", "", "X-Symlink-Target", part); got != 201 {
		t.Fatal(got)
	}
	w.wantStatus(403, "guest", "GET", "/bucket/large", "")
	w.wantStatus(200, "tester", "GET", "/bucket/large", "")
	for _, method := range []string{"PUT", "POST", "DELETE"} {
		w.expectNative(403, "guest", method, part)
	}
}

func TestGrantsDoNotCoverLinksBySwiftWriters(t *testing.T) {
	filtertest.TrackBodies(t)
	w := newWorldWithAuth(t, users+"s3_acl = yes", anySignature)
	w.ok("PUT", "/private", "")
	w.ok("PUT", "/private/o", "secret", "X-Amz-Acl", "public-read")
	w.ok("PUT", "/bucket", "", "X-Amz-Acl", "public-read-write")
	w.nativePut("tester", "bucket/link", "", "X-Symlink-Target", "private/o")
	w.nativePut("tester", "bucket/large?multipart-manifest=put", `[{"path":"/private/o"}]`)
	w.wantStatus(200, "guest", "GET", "/bucket/link", "")
	w.wantStatus(204, "guest", "DELETE", "/bucket/large", "")
	if _, exists := w.Object("private/o"); !exists {
		t.Error("the right to delete a manifest has deleted a segment in another bucket")
	}
	w.Set("bucket", "X-Container-Write", "test:guest")
	w.wantStatus(403, "guest", "GET", "/bucket/link", "")
	if got := w.native("tester", "POST", "/v1/a/bucket", "X-Remove-Container-Write", "x"); got/100 != 2 {
		t.Fatal(got)
	}
	w.Set("bucket", "X-Container-Write", "")
	w.wantStatus(403, "guest", "GET", "/bucket/link", "") // a former writer may have made it
}

func TestWriterOfABucketCannotQueuePartsOfVersionsForDeletion(t *testing.T) {
	w := newSwiftACLWorld(t)
	w.ok("PUT", "/bucket?versioning", enabled)
	w.Set("bucket", "X-Container-Read", "test:guest", "X-Container-Write", "test:guest")
	w.uploadOnePart("tester", "/bucket/large")
	queued := 0
	w.before = func(req *web.Request) {
		if req.Method == "UPDATE" {
			queued++
		}
	}
	const path = "bucket/large?multipart-manifest=delete&async=true"
	version := "&version-id=" + w.ok("HEAD", "/bucket/large", "").Header.Get("X-Amz-Version-Id")
	w.expectNative(403, "guest", "DELETE", path+version)
	if w.expectNative(204, "guest", "DELETE", path); queued != 0 { // it adds a delete marker
		t.Fatal("the parts were queued for the expirer")
	}
	if w.native("tester", "DELETE", "/v1/a/"+path+version); queued != 1 {
		t.Errorf("the owner's request made %d queue updates", queued)
	}
}

func TestWriterOfABucketCannotDeletePartsOfVersionsThroughNestedManifest(t *testing.T) {
	const list = "<Delete><Object><Key>large</Key></Object></Delete>"
	sum := md5.Sum([]byte(list))
	operations := map[string]func(w *world){
		"DeleteObject": func(w *world) { w.wantStatus(204, "guest", "DELETE", "/bucket/large", "") },
		"DeleteObjects": func(w *world) {
			w.wantStatus(200, "guest", "POST", "/bucket?delete", list, "Content-Md5", base64.StdEncoding.EncodeToString(sum[:]))
		},
	}
	for operation, remove := range operations {
		for _, mode := range []string{"suspended", "history", "policy"} {
			t.Run(operation+"/"+mode, func(t *testing.T) {
				w := newSwiftACLWorld(t)
				w.Set("bucket", "X-Container-Read", "test:guest", "X-Container-Write", "test:guest")
				if mode == "history" {
					w.ok("PUT", "/archive", "")
					w.Set("bucket", "X-Container-Sysmeta-Versions-Location", "archive", "X-Container-Sysmeta-Versions-Mode", "history")
					w.uploadOnePart("tester", "/bucket/large")
				} else {
					w.ok("PUT", "/bucket?versioning", enabled)
					w.uploadOnePart("tester", "/bucket/large")
					w.ok("PUT", "/bucket?versioning", suspended)
				}
				if mode == "policy" {
					w.putPolicy(rule("Allow", "DeleteObject"))
				}
				part := w.partOf("large")
				require.Equal(t, 201, w.nativePut("guest", "bucket/inner?multipart-manifest=put", `[{"path":"/`+part+`"}]`))
				require.Equal(t, 201, w.nativePut("guest", "bucket/large?multipart-manifest=put", `[{"path":"/bucket/inner"}]`))
				w.before = func(req *web.Request) {
					if req.Method == "HEAD" && req.Path == "/v1/a/bucket" {
						req.Authorize = nil // the test store applies the read ACL only to objects
					}
				}
				remove(w)
				if mode != "history" { // an archived manifest keeps its segments
					w.expectNative(404, "tester", "HEAD", "bucket/inner")
				}
				w.expectNative(200, "tester", "HEAD", part)
			})
		}
	}
}

func TestWriterOfABucketCanDeleteUnusedParts(t *testing.T) {
	for name, remove := range map[string]func(w *world){
		"abort": func(w *world) {
			_, id := w.uploadParts("/bucket/large", nil, "part")
			w.wantStatus(204, "guest", "DELETE", "/bucket/large?uploadId="+id, "")
		},
		"overwrite": func(w *world) {
			w.uploadOnePart("guest", "/bucket/large")
			w.wantStatus(200, "guest", "PUT", "/bucket/large", "plain")
		},
		"delete": func(w *world) {
			w.uploadOnePart("guest", "/bucket/large")
			w.wantStatus(204, "guest", "DELETE", "/bucket/large", "")
		},
		"delete a manifest without an upload id or record": func(w *world) {
			part := "bucket+segments/large/" + strings.Repeat("A", 48) + "/1"
			w.native("tester", "PUT", "/v1/a/bucket+segments")
			require.Equal(w.t, 201, w.nativePut("tester", part, "part"))
			require.Equal(w.t, 201, w.nativePut("tester", "bucket/large?multipart-manifest=put", `[{"path":"/`+part+`"}]`))
			w.wantStatus(204, "guest", "DELETE", "/bucket/large", "")
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newSwiftACLWorld(t)
			w.ok("PUT", "/bucket?versioning", enabled)
			w.ok("PUT", "/bucket?versioning", suspended)
			w.Set("bucket", "X-Container-Read", "test:guest", "X-Container-Write", "test:guest")
			remove(w)
			w.collect()
			w.wantParts()
		})
	}
}

func TestDeletionOfNestedManifestSparesWhatOthersUse(t *testing.T) {
	w := newSwiftACLWorld(t)
	w.uploadOnePart("tester", "/bucket/large")
	part := w.partOf("large")
	putManifest := func(name string, segments ...string) {
		list := `[{"path":"/` + strings.Join(segments, `"},{"path":"/`) + `"}]`
		require.Equal(t, 201, w.nativePut("tester", "bucket/"+name+"?multipart-manifest=put", list))
	}
	for _, name := range []string{"own", "old", "new"} {
		require.Equal(t, 201, w.nativePut("tester", "bucket/"+name, name))
	}
	putManifest("inner", part, "bucket/own")
	putManifest("replaced", "bucket/old")
	putManifest("outer", "bucket/inner", "bucket/replaced")
	putManifest("replaced", "bucket/new")
	w.wantStatus(204, "tester", "DELETE", "/bucket/outer", "")
	for path, status := range map[string]int{part: 200, "bucket/replaced": 200, "bucket/new": 200, "bucket/inner": 404, "bucket/own": 404} {
		w.expectNative(status, "tester", "HEAD", path)
	}
}
