package s3api

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"apus/impl/middleware/filtertest"
	"apus/impl/s3/payload"
	"apus/impl/web"
)

var uploadIDElement = regexp.MustCompile(`<UploadId>(.*?)</UploadId>`)

// upload performs a complete multipart upload. header is sent with CreateMultipartUpload.
func (w *world) upload(path string, header []string, parts ...string) string {
	w.t.Helper()
	list, id := w.uploadParts(path, header, parts...)
	return w.ok("POST", path+"?uploadId="+id, list).Body
}

// uploadParts uploads parts, and returns the CompleteMultipartUpload document and the upload
// ID.
func (w *world) uploadParts(path string, header []string, parts ...string) (list, id string) {
	w.t.Helper()
	begun := w.ok("POST", path+"?uploads", "", header...).Body
	id = strings.ReplaceAll(uploadIDElement.FindStringSubmatch(begun)[1], "=", "%3D")
	for i, data := range parts {
		etag := w.ok("PUT", fmt.Sprintf("%s?partNumber=%d&uploadId=%s", path, i+1, id), data, "X-Amz-Checksum-Crc32", crc32Of(data)).Header.Get("ETag")
		list += fmt.Sprintf("<Part><PartNumber>%d</PartNumber><ETag>%s</ETag></Part>", i+1, strings.Trim(etag, `"`))
	}
	w.clock.Advance(1e9)
	return "<CompleteMultipartUpload>" + list + "</CompleteMultipartUpload>", id
}

// If CreateMultipartUpload names no algorithm, a checksum in CompleteMultipartUpload is
// verified if it can be one of the object.
func TestChecksumsOfCompletion(t *testing.T) {
	w := newWorld(t, "min_segment_size = 1", "bucket")
	for _, c := range []struct {
		header []string
		bad    bool
	}{
		{header: []string{"X-Amz-Checksum-Crc32", crc32Of("the body, or anything")}},
		{header: []string{"X-Amz-Checksum-Crc32", crc32Of("else") + "-2"}, bad: true},
		{header: []string{"X-Amz-Checksum-Md4", "AAAA"}, bad: true},
		{header: []string{"X-Amz-Checksum-Crc32", crc32Of("else"), checksumTypeHeader, payload.FullObject}, bad: true},
		{header: []string{"X-Amz-Checksum-Crc32", crc32Of("else"), checksumTypeHeader, payload.Composite}, bad: true},
		{header: []string{"X-Amz-Checksum-Crc32", crc32Of("hello world"), checksumTypeHeader, payload.FullObject}},
	} {
		list, id := w.uploadParts("/bucket/o", nil, "hello ", "world")
		if c.bad {
			w.fails("BadDigest", "POST", "/bucket/o?uploadId="+id, list, c.header...)
		} else {
			w.ok("POST", "/bucket/o?uploadId="+id, list, c.header...)
		}
	}
}

func TestUploadChecksums(t *testing.T) {
	w := newWorld(t, "min_segment_size = 1", "bucket")
	for _, c := range []struct{ kind, want string }{
		{payload.FullObject, crc32Of("hello world")},
		{payload.Composite, payload.Combine("crc32", payload.Composite, []payload.Part{{Sum: crc32Of("hello ")}, {Sum: crc32Of("world")}})},
	} {
		got := w.upload("/bucket/o", []string{checksumAlgorithmHeader, "CRC32", checksumTypeHeader, c.kind}, "hello ", "world")
		if !strings.Contains(got, ">"+c.want+"</ChecksumCRC32>") || !strings.Contains(got, ">"+c.kind+"</ChecksumType>") {
			t.Errorf("%s: %s, want %s", c.kind, got, c.want)
		}
		if got := w.checksum("/bucket/o"); got != c.want {
			t.Errorf("%s: readers get %s, want %s", c.kind, got, c.want)
		}
	}
	parts := w.ok("GET", "/bucket/o?attributes", "", "X-Amz-Object-Attributes", "ObjectParts").Body
	if !strings.Contains(parts, "<PartsCount>2</PartsCount>") || !strings.Contains(parts, ">"+crc32Of("world")+"</ChecksumCRC32>") {
		t.Error(parts)
	}
}

// The checksum of an object does not come from a replica that has an earlier attempt at a part.
func TestChecksumOfStalePart(t *testing.T) {
	w := newWorld(t, "", "bucket")
	w.ok("PUT", "/bucket/stale", "old", "X-Amz-Checksum-Crc32", crc32Of("old"))
	for newestIsStale, want := range map[bool]string{false: crc32Of("new"), true: ""} {
		w.before = nil
		list, id := w.uploadParts("/bucket/o", []string{checksumAlgorithmHeader, "CRC32", checksumTypeHeader, payload.FullObject}, "new")
		w.before = func(r *web.Request) {
			if r.Method == "HEAD" && r.Source == source && strings.HasSuffix(r.Path, "/1") && (newestIsStale || r.Header.Get("X-Newest") == "") {
				r.Path = "/v1/a/bucket/stale"
			}
		}
		w.ok("POST", "/bucket/o?uploadId="+id, list)
		if got := w.checksum("/bucket/o"); got != want {
			t.Errorf("the checksum is %q, want %q", got, want)
		}
	}
}

// A version is deleted with its parts, but not while it is locked.
func TestObjectLockParts(t *testing.T) {
	w := newWorld(t, "min_segment_size = 1")
	w.ok("PUT", "/bucket", "", "X-Amz-Bucket-Object-Lock-Enabled", "true")
	w.upload("/bucket/o", []string{lockHoldHeader, "ON"}, "hello ", "world")
	parts := "bucket" + uploadsSuffix + w.Container("bucket").Get(partsSysmeta)
	id := w.ok("HEAD", "/bucket/o", "").Header.Get("x-amz-version-id")
	w.fails("AccessDenied", "DELETE", "/bucket/o?versionId="+id, "")
	if got := len(w.Names(parts)); got != 2 {
		t.Errorf("%d parts of a locked object", got)
	}
	w.ok("PUT", "/bucket/o?legal-hold", "<LegalHold><Status>OFF</Status></LegalHold>")
	w.ok("DELETE", "/bucket/o?versionId="+id, "")
	if got := w.Names(parts); len(got) != 0 {
		t.Errorf("parts are left: %q", got)
	}
}

// Aborting an upload that has just been completed does not delete the object's parts.
func TestAbortRacesWithComplete(t *testing.T) {
	w := newWorld(t, "min_segment_size = 1", "bucket")
	w.upload("/bucket/o", nil, "hello ", "world")
	marker := strings.TrimSuffix(w.Names("bucket" + uploadsSuffix)[0], "/1")
	id := marker[len("o/"):]
	left := filtertest.Request("PUT", "/v1/a/bucket"+uploadsSuffix+"/"+marker) // the marker that completion was about to delete
	filtertest.Do(w.Store, left)
	w.s3("DELETE", "/bucket/o?uploadId="+strings.ReplaceAll(id, "=", "%3D"), "")
	if got := w.ok("GET", "/bucket/o", "").Body; got != "hello world" {
		t.Errorf("the object is %q", got)
	}
}

// PutObjectAcl preserves a multipart object.
func TestACLOfUpload(t *testing.T) {
	const conf = "min_segment_size = 1\ns3_acl = yes"
	for _, versioning := range []string{"unsupported", "off", "enabled"} {
		t.Run(versioning, func(t *testing.T) {
			filtertest.TrackBodies(t)
			w := newWorldWithAuth(t, users+conf, anySignature)
			if versioning == "unsupported" {
				w.withoutVersioning = true
				w.start(users+conf, anySignature)
			}
			w.ok("PUT", "/bucket", "")
			w.upload("/bucket/o", nil, "hello ", "world")
			etag := strings.Trim(w.ok("HEAD", "/bucket/o", "").Header.Get("ETag"), `"`)
			if w.clock.Advance(1e9); versioning == "enabled" {
				w.ok("PUT", "/bucket?versioning", enabled)
			}
			w.ok("PUT", "/bucket/o?acl", "", "X-Amz-Acl", "public-read")
			w.wantStatus(200, "guest", "GET", "/bucket/o", "")
			w.wantObject("/bucket/o", "hello world")
			if list := w.ok("GET", "/bucket", "").Body; !strings.Contains(list, etag) {
				t.Errorf("%s is listed as %s", etag, list)
			}
		})
	}
}

// A version that becomes current again is listed with its ETag.
func TestListedAfterRestore(t *testing.T) {
	w := newWorld(t, "min_segment_size = 1")
	w.ok("PUT", "/bucket", "")
	w.ok("PUT", "/bucket?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
	w.upload("/bucket/o", nil, "hello ", "world")
	etag := strings.Trim(w.ok("HEAD", "/bucket/o", "").Header.Get("ETag"), `"`)
	w.clock.Advance(1e9)
	newer := w.ok("PUT", "/bucket/o", "newer").Header.Get("x-amz-version-id")
	w.clock.Advance(1e9)
	w.ok("DELETE", "/bucket/o?versionId="+newer, "")
	if list := w.ok("GET", "/bucket", "").Body; !strings.Contains(list, etag) {
		t.Errorf("%s is listed as %s", etag, list)
	}
}
