package s3api

import (
	"strings"
	"testing"

	"apus/impl/middleware/filtertest"
)

func TestSegmentsOfSwiftLargeObjectAreDeleted(t *testing.T) {
	w := newWorld(t, "", "bucket", "pieces")
	w.ok("PUT", "/pieces/1", "one")
	w.putSwiftManifest("/v1/a/bucket/key", "/pieces/1")
	w.wantObject("/bucket/key", "one")
	w.ok("DELETE", "/bucket/key", "")
	w.fails("NoSuchKey", "GET", "/pieces/1", "")
}

func TestSegmentOfOtherVersionIsNoMarker(t *testing.T) {
	w := newWorld(t, "", "bucket", "bucket+segments")
	w.ok("PUT", "/bucket?versioning", keepVersions)
	segment := filtertest.Request("PUT", "/v1/a/bucket+segments/key/first")
	segment.Body, segment.ContentLength = strings.NewReader("one"), 3
	filtertest.Do(w.Store, segment)
	w.putSwiftManifest("/v1/a/bucket/key", "/bucket+segments/key/first")
	older := w.ok("HEAD", "/bucket/key", "").Header.Get("X-Amz-Version-Id")
	w.putSwiftManifest("/v1/a/bucket/key", "/bucket+segments/key/first")
	w.ok("DELETE", "/bucket/key?versionId="+older, "")
	w.collect()
	w.wantObject("/bucket/key", "one")
}

func TestDeletingSwiftLargeObjectSparesOtherSegments(t *testing.T) {
	w := newWorld(t, "", "bucket", "bucket+segments")
	for _, name := range []string{"1", "2"} {
		segment := filtertest.Request("PUT", "/v1/a/bucket+segments/key/seg/"+name)
		segment.Body, segment.ContentLength = strings.NewReader(name), 1
		filtertest.Do(w.Store, segment)
	}
	w.putSwiftManifest("/v1/a/bucket/key", "/bucket+segments/key/seg/1")
	w.ok("DELETE", "/bucket/key", "")
	w.collect()
	w.wantParts("2")
}

func TestArchivedSwiftLargeObjectKeepsSegments(t *testing.T) {
	w := newWorld(t, "", "bucket", "bucket+segments", "archive")
	segment := filtertest.Request("PUT", "/v1/a/bucket+segments/key/seg/1")
	segment.Body, segment.ContentLength = strings.NewReader("1"), 1
	filtertest.Do(w.Store, segment)
	w.putSwiftManifest("/v1/a/bucket/key", "/bucket+segments/key/seg/1")
	w.Set("bucket", "X-Container-Sysmeta-Versions-Location", "archive")
	w.Set("bucket", "X-Container-Sysmeta-Versions-Mode", "history")
	w.ok("DELETE", "/bucket/key", "")
	w.wantParts("1")
}

func TestDeletingSymlinkKeepsSegmentsOfTarget(t *testing.T) {
	w := newWorld(t, "", "bucket", "pieces")
	w.ok("PUT", "/pieces/1", "one")
	w.putSwiftManifest("/v1/a/bucket/target", "/pieces/1")
	for _, query := range []string{"", "?versionId=null"} {
		filtertest.Do(w.h, filtertest.Request("PUT", "/v1/a/bucket/link", "X-Symlink-Target", "bucket/target", "Content-Length", "0"))
		w.wantObject("/bucket/link", "one")
		w.ok("DELETE", "/bucket/link"+query, "")
		w.wantObject("/bucket/target", "one")
	}
}

func (w *world) putSwiftManifest(path, segment string) {
	put, manifest := filtertest.Request("PUT", path+"?multipart-manifest=put"), `[{"path": "`+segment+`"}]`
	put.Body, put.ContentLength = strings.NewReader(manifest), int64(len(manifest))
	filtertest.Do(w.h, put)
}
