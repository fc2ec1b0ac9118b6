package s3api

import (
	"maps"
	"net/http"
	"reflect"
	"strings"
	"testing"
	"time"

	"apus/impl/web"
)

// If an upload completes during DeleteBucket, either the bucket is deleted or the object keeps
// its parts.
func TestDeleteBucketWhileCompleted(t *testing.T) {
	w := newWorld(t, "", "bucket")
	text := w.ok("POST", "/bucket/key?uploads", "").Body
	_, id, _ := strings.Cut(text, "<UploadId>")
	id, _, _ = strings.Cut(id, "<")
	path := "/bucket/key?uploadId=" + id
	etag := w.ok("PUT", path+"&partNumber=1", "part").Header.Get("Etag")
	completed := 0
	w.before = func(r *web.Request) {
		if r.Method == http.MethodDelete {
			w.before = nil
			completed = w.s3("POST", path, "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>"+etag+"</ETag></Part></CompleteMultipartUpload>").Status
		}
	}
	w.fails("BucketNotEmpty", "DELETE", "/bucket", "")
	if _, ok := w.Object("bucket+segments/key/" + id + "/1"); completed != http.StatusOK || !ok {
		t.Errorf("completed with %d, its part: %v", completed, ok)
	}
}

func TestDeleteBucketRemovesParts(t *testing.T) {
	w := newWorld(t, "", "bucket")
	text := w.ok("POST", "/bucket/key?uploads", "").Body
	_, id, _ := strings.Cut(text, "<UploadId>")
	id, _, _ = strings.Cut(id, "<")
	w.ok("PUT", "/bucket/key?partNumber=1&uploadId="+id, "part")
	w.clock.Advance(time.Second)
	w.ok("DELETE", "/bucket", "")
	for _, name := range []string{id, id + "/1"} {
		if _, ok := w.Object("bucket+segments/key/" + name); ok {
			t.Errorf("%s is left", name)
		}
	}
}

// A CreateBucket that fails because the bucket exists leaves it unchanged.
func TestCreateExisting(t *testing.T) {
	for _, options := range []string{"", "s3_acl = yes"} {
		w := newWorldUntracked(t, options)
		w.ok("PUT", "/bucket", "")
		before := maps.Clone(w.Container("bucket"))
		for _, header := range [][]string{
			nil, {"X-Amz-Acl", "public-read"}, {"X-Amz-Bucket-Object-Lock-Enabled", "true"}, {"X-Amz-Object-Ownership", "BucketOwnerEnforced"},
		} {
			w.fails("BucketAlreadyOwnedByYou", "PUT", "/bucket", "", header...)
			if after := w.Container("bucket"); !reflect.DeepEqual(before, after) {
				t.Errorf("%s %v: %v became %v", options, header, before, after)
			}
		}
	}
}

// With recreate_own_bucket, CreateBucket succeeds on an existing bucket only if the settings
// match.
func TestRecreate(t *testing.T) {
	for _, acl := range []string{"", "s3_acl = yes\n"} {
		w := newWorldUntracked(t, acl+"recreate_own_bucket = yes")
		w.ok("PUT", "/private", "")
		w.ok("PUT", "/public", "", "X-Amz-Acl", "public-read")
		w.ok("PUT", "/private", "")
		w.ok("PUT", "/private", "", "X-Amz-Acl", "private")
		w.ok("PUT", "/public", "", "X-Amz-Acl", "public-read")
		for path, header := range map[string][]string{
			"/public": nil, "/private": {"X-Amz-Acl", "public-read"}, "/private?": {"X-Amz-Bucket-Object-Lock-Enabled", "true"},
		} {
			w.fails("BucketAlreadyOwnedByYou", "PUT", path, "", header...)
		}
	}
}

func TestAnyRegion(t *testing.T) {
	strict := newWorld(t, "")
	lenient := newWorldUntracked(t, "any_region = true")
	for _, region := range []string{"minio", "auto", ""} {
		doc := "<CreateBucketConfiguration><LocationConstraint>" + region + "</LocationConstraint></CreateBucketConfiguration>"
		strict.signer.Region, lenient.signer.Region = region, region
		strict.fails("AuthorizationHeaderMalformed", "PUT", "/bucket"+region, doc)
		lenient.ok("PUT", "/bucket"+region, doc)
	}
}

func TestVersioningConflictIsInvalidBucketState(t *testing.T) {
	w := newWorld(t, "", "bucket")
	w.Fail = func(r *web.Request) int {
		if r.Method == http.MethodPost {
			return http.StatusConflict
		}
		return 0
	}
	w.fails("InvalidBucketState", "PUT", "/bucket?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
}
