package s3api

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"apus/impl/middleware/filtertest"
	"apus/impl/s3/signature"
	"apus/impl/web"
)

// A completed upload cannot be aborted even if its marker still exists: the object needs its
// parts.
func TestAbortCompletedUpload(t *testing.T) {
	w := newWorld(t, "", "bucket")
	list, id := w.uploadParts("/bucket/key", nil, "part")
	w.ok("POST", "/bucket/key?uploadId="+id, list)
	w.forgetUploads()
	w.cluster(context.Background(), filtertest.Request("PUT", "/v1/a/bucket+segments/key/"+id)).Discard()

	w.fails("NoSuchUpload", "DELETE", "/bucket/key?uploadId="+id, "")
	if _, ok := w.Object("bucket+segments/key/" + id + "/1"); !ok {
		t.Error("the part is gone")
	}
	if _, ok := w.Object("bucket+segments/key/" + id); ok {
		t.Error("the upload is still listed")
	}
	if got := w.s3(http.MethodHead, "/bucket/key", ""); got.Status != http.StatusOK {
		t.Errorf("the object: %d", got.Status)
	}
}

const keepVersions = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"

// Other objects whose names begin with the key do not matter.
func TestAbortIgnoresKeysWithSamePrefix(t *testing.T) {
	w := newWorld(t, "min_segment_size = 1", "bucket")
	w.ok("PUT", "/bucket?versioning", keepVersions)
	for i := range 100 {
		w.ok("PUT", "/bucket/key"+strconv.Itoa(i), "")
	}
	_, id := w.uploadParts("/bucket/key", nil, "part")
	w.ok("DELETE", "/bucket/key?uploadId="+id, "")
	if got := w.Names("bucket+segments"); len(got) != 0 {
		t.Errorf("%q are left", got)
	}
}

// A noncurrent version may need the parts, however many newer versions there are.
func TestAbortKeepsPartsOfOldVersion(t *testing.T) {
	w := newWorld(t, "min_segment_size = 1", "bucket")
	w.ok("PUT", "/bucket?versioning", keepVersions)
	w.PageSize(2)
	list, id := w.uploadParts("/bucket/key", nil, "part")
	marker, _ := url.PathUnescape("bucket+segments/key/" + id)
	w.Fail = func(req *web.Request) int {
		if req.Method == http.MethodDelete {
			return http.StatusServiceUnavailable
		}
		return 0
	}
	w.clock.Advance(time.Second)
	w.fails("ServiceUnavailable", "POST", "/bucket/key?uploadId="+id, list) // both the object and the upload now exist
	w.Fail = nil
	for range 5 {
		w.clock.Advance(time.Second)
		w.ok("PUT", "/bucket/key", "newer")
	}
	w.fails("NoSuchUpload", "DELETE", "/bucket/key?uploadId="+id, "")
	if _, ok := w.Object(marker + "/1"); !ok {
		t.Error("the version has lost its part")
	}
}

// A part must not be mistaken for an upload, or clients could delete the parts of an object,
// even a locked one.
func TestPartsAreNotUploads(t *testing.T) {
	w := lockedBucket(t)
	text := w.ok("POST", "/bucket/a/key?uploads", "").Body
	_, id, _ := strings.Cut(text, "<UploadId>")
	id, _, _ = strings.Cut(id, "<")
	w.ok("PUT", "/bucket/a/key?partNumber=1&uploadId="+id, "part")
	const list = "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>900150983cd24fb0d6963f7d28e17f72</ETag></Part></CompleteMultipartUpload>"
	for _, path := range []string{"/bucket/a/key?uploadId=" + id + "/1", "/bucket/a?uploadId=key/" + id + "/1", "/bucket/a/key/" + id + "?uploadId=1"} {
		w.fails("NoSuchUpload", "DELETE", path, "")
		w.fails("NoSuchUpload", "POST", path, list)
		w.fails("NoSuchUpload", "GET", path, "")
		w.fails("NoSuchUpload", "PUT", path+"&partNumber=1", "x")
	}
	w.ok("DELETE", "/bucket/a/key?uploadId="+id, "")
}

// Adding a subresource to a presigned URL must invalidate its signature.
func TestPresignedURLSignsSubresources(t *testing.T) {
	read := func(query string) (string, error) {
		req := filtertest.Request("PUT", "/bucket/key?AWSAccessKeyId=a&Signature=x&Expires=2000000000"+query)
		sig, refusal := signature.Read(req, "", signature.Settings{}, time.Unix(1_500_000_000, 0))
		if refusal != nil {
			return "", refusal
		}
		return string(sig.Proof().StringToSign), nil
	}
	plain, err := read("")
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range subresources {
		if text, err := read("&" + r.param); err == nil && text == plain {
			t.Errorf("%s can be added to a presigned URL", r.param)
		}
	}
}

// Part names are longer than the key. CreateMultipartUpload must reject a key that is too
// long, rather than leave that to UploadPart.
func TestLongestKeyOfUpload(t *testing.T) {
	w := newWorld(t, "", "bucket")
	w.ok("POST", "/bucket/"+strings.Repeat("k", 970)+"?uploads", "")
	w.fails("KeyTooLongError", "POST", "/bucket/"+strings.Repeat("k", 971)+"?uploads", "")
}

// ListMultipartUploads and ListParts name the initiator, not the requester.
func TestUploadInitiator(t *testing.T) {
	w := newWorld(t, "", "bucket")
	me, other := w.signer.Key, "test:guest;é"
	w.signer.Key = other
	_, rest, _ := strings.Cut(w.ok("POST", "/bucket/key?uploads", "").Body, "<UploadId>")
	id, _, _ := strings.Cut(rest, "<")
	w.signer.Key = me
	w.ok("POST", "/bucket/mine?uploads", "")
	for path, want := range map[string][]string{"/bucket?uploads": {other, me}, "/bucket/key?uploadId=" + id: {other}} {
		var got []string
		for text := w.ok("GET", path, "").Body; ; {
			_, after, found := strings.Cut(text, "<Initiator><ID>")
			if !found {
				break
			}
			name, _, _ := strings.Cut(after, "<")
			got, text = append(got, name), after
		}
		if !slices.Equal(got, want) {
			t.Errorf("GET %s: initiators %q, want %q", path, got, want)
		}
	}
}

// A user who gives the object to the bucket owner is still the upload's initiator.
func TestUploadOwner(t *testing.T) {
	w := newWorld(t, "s3_acl = yes")
	w.ok("PUT", "/bucket", "", "X-Amz-Acl", "public-read-write", "X-Amz-Object-Ownership", "BucketOwnerPreferred")
	me := w.signer.Key
	w.signer.Key = "test:guest"
	for acl, owner := range map[string]string{"bucket-owner-full-control": me, "private": "test:guest"} {
		_, rest, _ := strings.Cut(w.ok("POST", "/bucket/key?uploads", "", "X-Amz-Acl", acl).Body, "<UploadId>")
		id, _, _ := strings.Cut(rest, "<")
		for _, path := range []string{"/bucket?uploads", "/bucket/key?uploadId=" + id} {
			got := w.ok("GET", path, "").Body
			if !strings.Contains(got, "<Initiator><ID>test:guest<") || !strings.Contains(got, "<Owner><ID>"+owner+"<") {
				t.Errorf("%s: GET %s: %s", acl, path, got)
			}
		}
		w.ok("DELETE", "/bucket/key?uploadId="+id, "")
	}
}
