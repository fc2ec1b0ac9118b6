package s3api

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/middleware/filtertest"
	"apus/impl/web"
)

func TestEveryRouteIsDeclared(t *testing.T) {
	routes := 0
	for _, r := range append([]resource{serviceResource, bucketResource, objectResource}, subresources...) {
		for method := range r.methods {
			routes++
			declared := apiOperations[route{r.name, method}]
			require.NotEmpty(t, declared, "%s of %s", method, r.name)
			require.Nil(t, declared[len(declared)-1].when, "%s of %s", method, r.name)
		}
	}
	require.Len(t, apiOperations, routes)
}

func TestInputsThatWouldBeDroppedAreRefused(t *testing.T) {
	w := lockedBucket(t)
	w.ok("PUT", "/bucket/o", "kept")
	list, id := w.uploadParts("/bucket/o", nil, "part")
	const past = "Mon, 01 Jan 1990 00:00:00 GMT"
	tagged, upload := tagDocument("k", "v"), "/bucket/o?uploadId="+id
	for _, c := range []struct {
		code, method, path, body string
		header                   []string
	}{
		{"NotImplemented", "GET", upload + "&partNumber=1", "", nil},
		{"NotImplemented", "GET", upload + "&partNumber=1&part", "", nil},
		{"NotImplemented", "GET", "/?nextYear", "", nil},
		{"NotImplemented", "GET", "/bucket?acl&tagging", "", nil},
		{"NotImplemented", "PUT", "/bucket/o?acl&tagging", tagged, nil},
		{"NotImplemented", "PUT", "/bucket/o?nextYear=1", "new", nil},
		{"NotImplemented", "PUT", "/bucket/o?x-amz-acl=public-read", "new", nil},
		{"InvalidArgument", "PUT", "/bucket/o?versionId=null", "new", nil},
		{"InvalidArgument", "DELETE", upload + "&partNumber=1", "", nil},
		{"InvalidArgument", "GET", "/bucket?list-type=2&marker=o", "", nil},
		{"InvalidArgument", "GET", "/bucket?start-after=o", "", nil},

		{"NotImplemented", "GET", "/bucket/o", "", []string{"X-Amz-Next-Year", "1"}},
		{"NotImplemented", "PUT", "/bucket/o", "new", []string{"If-Unmodified-Since", past}},
		{"NotImplemented", "PUT", "/bucket/o", "new", []string{"X-Amz-Object-If-Match", "other"}},
		{"NotImplemented", "PUT", "/bucket/o", "new", []string{copySource + "-If-Match", "other"}},
		{"NotImplemented", "PUT", "/bucket/copy", "", []string{copySource, "bucket/o", "X-Amz-Checksum-Crc32", "AAAAAA=="}},
		{"NotImplemented", "PUT", "/bucket/o?tagging", tagged, []string{"If-Match", "other"}},
		{"NotImplemented", "GET", "/bucket/o?tagging", "", []string{"If-Match", "other"}},
		{"NotImplemented", "DELETE", "/bucket?policy", "", []string{"If-Match", "other"}},
		{"NotImplemented", "DELETE", "/bucket/o", "", []string{"X-Amz-Version-Id", "null"}},
		{"NotImplemented", "POST", "/bucket?delete", "<Delete><Object><Key>o</Key></Object></Delete>", []string{"If-Match", "other"}},
		{"NotImplemented", "PUT", "/new", "", []string{tagHeader, "k=v"}},
		{"NotImplemented", "PUT", "/new", "", []string{"X-Amz-Bucket-Namespace", "account-regional"}},
		{"NotImplemented", "PUT", "/new", "", []string{"X-Amz-Bucket-Object-Lock-Enabled", "yes"}},
		{"NotImplemented", "GET", "/bucket", "", []string{"X-Amz-Optional-Object-Attributes", "RestoreStatus,NextYear"}},

		{"InvalidRequest", "PUT", upload + "&partNumber=2", "x", []string{"If-None-Match", "*"}},
		{"InvalidRequest", "PUT", upload + "&partNumber=2", "x", []string{tagHeader, "k=v"}},
		{"InvalidRequest", "POST", upload, list, []string{"X-Amz-Meta-Colour", "red"}},
		{"InvalidRequest", "POST", upload, list, []string{lockHoldHeader, "ON"}},
		{"InvalidRequest", "POST", upload, list, []string{storageClassHeader, reducedClass}},
		{"InvalidRequest", "POST", upload, list, []string{"X-Amz-Checksum-Crc32", "AAAAAA==", "X-Amz-Checksum-Crc32c", "AAAAAA=="}},
		{"InvalidRequest", "DELETE", upload, "", []string{"If-Match", "other"}},

		{"NotImplemented", "PUT", "/bucket/o?retention", "<Retention><EventHold>ON</EventHold></Retention>", nil},
		{"MalformedXML", "POST", upload, strings.Replace(list, "</Part>", "<NextYear/></Part>", 1), nil},
		{"MalformedXML", "PUT", "/bucket/o?tagging", strings.Replace(tagged, "</Value>", "<b>x</b></Value>", 1), nil},
		{"MalformedXML", "PUT", "/new", "<CreateBucketConfiguration><LocationConstraint/><NextYear/></CreateBucketConfiguration>", nil},
	} {
		w.fails(c.code, c.method, c.path, c.body, c.header...)
	}
	w.wantObject("/bucket/o", "kept")
	w.fails("NoSuchBucket", "GET", "/new", "")
	w.ok("POST", upload, list)
}

func TestHarmlessInputsAreAccepted(t *testing.T) {
	w := lockedBucket(t)
	everywhere := []string{"X-Amz-Request-Payer", "requester", "X-Amz-Api-Version", "2006-03-01", "X-Amz-Te", "append-md5", "X-Amzn-Trace-Id", "1"}
	w.ok("PUT", "/new", "", append(everywhere, "X-Amz-Bucket-Namespace", "global")...)
	w.ok("PUT", "/bucket/o?x-id=PutObject&x-job=7", "data", everywhere...)
	w.ok("PUT", "/bucket/copy", "", copySource, "bucket/o", annotationDirective, "EXCLUDE", metaDirective, "REPLACE", "X-Amz-Tagging-Count", "1")
	w.ok("GET", "/bucket/o?download&prefix=a&part=2", "", "X-Amz-Acl", "private", "X-Amz-Cf-Id", "1")
	w.ok("GET", "/bucket?list-type=2&marker=&metadata=true", "", "X-Amz-Optional-Object-Attributes", "RestoreStatus", "If-None-Match", "other")

	described := []string{
		"X-Amz-Meta-Colour", "red", tagHeader, "k=v", tagDirective, "REPLACE", storageClassHeader, reducedClass, "X-Amz-Acl", "private",
		lockHoldHeader, "ON", lockModeHeader, "GOVERNANCE", lockUntilHeader, w.dateIn(time.Hour), "If-None-Match", "*",
	}
	list, id := w.uploadParts("/bucket/large", described, "part")
	w.ok("PUT", "/bucket/large?partNumber=2&uploadId="+id, "unused", described...)
	w.ok("POST", "/bucket/large?uploadId="+id, list, described...)
}

func TestConditionOfCreateMultipartUploadBindsTheCompletion(t *testing.T) {
	w := newWorld(t, "", "bucket")
	list, id := w.uploadParts("/bucket/o", []string{"If-None-Match", "*"}, "part")
	w.ok("PUT", "/bucket/o", "kept")
	w.fails("PreconditionFailed", "POST", "/bucket/o?uploadId="+id, list)
	w.fails("InvalidRequest", "POST", "/bucket/o?uploadId="+id, list, "If-None-Match", `"other"`)
	w.wantObject("/bucket/o", "kept")

	w.setEncryption(true)
	w.fails("NotImplemented", "POST", "/bucket/o?uploads", "", "If-Match", `"secret"`)
}

func TestCompletionCannotMakeAnUploadPrivate(t *testing.T) {
	w := newWorld(t, "", "bucket")
	list, id := w.uploadParts("/bucket/o", nil, "part")
	w.fails("InvalidRequest", "POST", "/bucket/o?uploadId="+id, list, "X-Amz-Acl", "private")
	list, id = w.uploadParts("/bucket/o", []string{"X-Amz-Acl", "private"}, "part")
	w.ok("POST", "/bucket/o?uploadId="+id, list, "X-Amz-Acl", "private")
}

func TestConditionOfAbortMultipartUpload(t *testing.T) {
	filtertest.TrackBodies(t)
	for _, options := range []string{"round_up_last_modified = yes", "round_up_last_modified = no"} {
		w := newWorldUntracked(t, options, "bucket")
		_, id := w.uploadParts("/bucket/o", nil)
		_, rest, _ := strings.Cut(w.ok("GET", "/bucket?uploads", "").Body, "<Initiated>")
		initiated, err := time.Parse(xmlTimeLayout, rest[:len(xmlTimeLayout)])
		require.NoError(t, err)
		w.fails("PreconditionFailed", "DELETE", "/bucket/o?uploadId="+id, "", ifInitiated, web.FormatDate(initiated.Add(time.Second)))
		w.ok("DELETE", "/bucket/o?uploadId="+id, "", ifInitiated, web.FormatDate(initiated))
	}
}

func TestConditionsOfGetObjectAttributes(t *testing.T) {
	w := newWorld(t, "", "bucket")
	etag := w.ok("PUT", "/bucket/o", "data").Header.Get("Etag")
	for condition, want := range map[[2]string]int{
		{"If-Match", etag}: http.StatusOK, {"If-Match", `"other"`}: http.StatusPreconditionFailed, {"If-None-Match", etag}: http.StatusNotModified,
	} {
		got := w.s3("GET", "/bucket/o?attributes", "", "X-Amz-Object-Attributes", "ETag", condition[0], condition[1])
		require.Equal(t, want, got.Status, condition)
	}
}

// The CRC32 of "data".
const crcOfData = "rfPzYw=="

func TestChecksumsInThePartListAreVerified(t *testing.T) {
	w := newWorld(t, "", "bucket")
	_, id := w.uploadParts("/bucket/o", nil)
	etag := w.ok("PUT", "/bucket/o?partNumber=1&uploadId="+id, "data", "X-Amz-Checksum-Crc32", crcOfData).Header.Get("Etag")
	list := func(element, value string) string {
		return fmt.Sprintf("<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>%s</ETag><%s>%s</%[2]s></Part></CompleteMultipartUpload>", etag, element, value)
	}
	w.fails("InvalidPart", "POST", "/bucket/o?uploadId="+id, list("ChecksumCRC32", "AAAAAA=="))
	w.fails("InvalidPart", "POST", "/bucket/o?uploadId="+id, list("ChecksumCRC32C", crcOfData))
	w.ok("POST", "/bucket/o?uploadId="+id, list("ChecksumCRC32", crcOfData))
}

func TestChecksumAlgorithmOfPutObject(t *testing.T) {
	w := newWorld(t, "", "bucket")
	require.Equal(t, crcOfData, w.ok("PUT", "/bucket/o", "data", checksumAlgorithmHeader, "CRC32").Header.Get("X-Amz-Checksum-Crc32"))
}

func TestConditionInAForm(t *testing.T) {
	w := newSwiftACLWorld(t)
	w.putPolicy(rule("Allow", "PutObject"))
	w.wantStatus(412, "", "POST", "/bucket", formBody("key", "o", "If-None-Match", "*"), "Content-Type", formType)
	w.wantStatus(501, "", "POST", "/bucket", formBody("key", "o"), "Content-Type", formType, "If-None-Match", "*")
}

func TestCopyThatKeepsMetadataCanExpire(t *testing.T) {
	w := newWorld(t, "", "bucket")
	w.ok("PUT", "/bucket/o", "data")
	w.ok("PUT", "/bucket/copy", "", copySource, "bucket/o", "X-Delete-At", "2000000000")
	stored, _ := w.Object("bucket/copy")
	require.Equal(t, "2000000000", stored.Header.Get("X-Delete-At"))
}
