package s3api

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/middleware/filtertest"
	"apus/impl/s3/lock"
	"apus/impl/web"
)

// A multipart upload as format version 8 stored it, in a bucket with a default retention of one day.
const (
	v8Suffix     = "-0f4ca8ae-a0f2-4e4f-b04b-fe282d3f82e6"
	v8UploadID   = "MWFmMWZkNWUtM2JjMi00NzM1LTk3ZDEtZmUxMmNkMjk5YWJh"
	v8Parts      = "/v1/a/bucket+segments" + v8Suffix
	v8Marker     = v8Parts + "/key/" + v8UploadID
	v8Retention  = "COMPLIANCE 2017-07-15T02:40:00Z"
	v8Records    = "/v1/.s3_multipart/uploads-4"
	v8RecordPath = v8Records + "/4389217f91271af1ee84ae7b8e19227d/29ca493129733ccb1163d5667485e7f8"
	v8Upload     = `{"account":"a","bucket":"bucket","key":"key","id":"` + v8UploadID + `","container":"bucket+segments` + v8Suffix + `",`
	v8Result     = `"result":{"request":"ed72976d1a96e43bcafef14329af0e1fb13ac5c43a53bec96624a558ba4e9a63",` +
		`"timestamp":"1500000003.00000","etag":"1819d1a8700e59901a48215b8577ac07-1"},`
	v8Open       = v8Upload + `"state":"open","created":"2017-07-14T02:40:00Z","nonce":"1485249900850452999"}`
	v8Completing = v8Upload + `"state":"completing","created":"2017-07-14T02:40:00Z","deadline":"2017-07-14T02:41:03.1Z",` +
		v8Result + `"nonce":"268252158249673847"}`
	v8InDoubt = v8Upload + `"state":"open","created":"2017-07-14T02:40:00Z","in_doubt":true,"released":true,` +
		v8Result + `"nonce":"6898934302244919324"}`
)

// putRaw stores a container or an object without passing through the filters.
func (w *world) putRaw(path, body string, header ...string) {
	w.t.Helper()
	req := filtertest.Request("PUT", path, header...)
	req.Body, req.ContentLength = strings.NewReader(body), int64(len(body))
	require.Equal(w.t, 201, filtertest.Do(web.HandlerFunc(w.cluster), req).Status, path)
}

func TestUploadOfVersion8(t *testing.T) {
	const list = "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>f4c9385f1902f7334b00b9b4ecd164de</ETag></Part></CompleteMultipartUpload>"
	for _, c := range []struct {
		name, record, retention string
		version                 string        // of the earlier attempt
		until                   time.Duration // from the upload's creation; the completion follows after an hour
	}{
		{"open", v8Open, v8Retention, "", day},
		{"created before the rule", v8Open, "", "", day + time.Hour},
		{"proxy crashed", v8Completing, v8Retention, "1500000003.00000", day},
		{"manifest write failed", v8InDoubt, v8Retention, "1500000003.00000", day},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := lockedBucket(t)
			created := time.Unix(1_500_000_000, 0)
			w.Set("bucket", "X-Container-Sysmeta-S3api-Object-Lock", `{"Mode":"COMPLIANCE","Days":1}`, "X-Container-Sysmeta-S3api-Parts", v8Suffix)
			w.putRaw(v8Parts, "")
			w.putRaw(v8Records, "")
			w.putRaw(v8RecordPath, c.record, "X-Timestamp", "1500000000.00000", "Content-Type", "application/json")
			w.putRaw(v8Marker, "", "X-Timestamp", "1500000000.00000", "Content-Type", "application/directory",
				"X-Object-Sysmeta-S3api-Has-Content-Type", "no", "X-Object-Transient-Sysmeta-S3api-Retention", c.retention)
			w.putRaw(v8Marker+"/1/325874164336", "part", "X-Timestamp", "1500000001.00000")
			w.clock.Advance(created.Add(time.Hour).Sub(w.clock.Now()))

			version := w.ok("POST", "/bucket/key?uploadId="+v8UploadID, list).Header.Get("x-amz-version-id")
			if c.version != "" {
				require.Equal(t, c.version, version)
			}
			got := w.ok("GET", "/bucket/key", "")
			require.Equal(t, "part", got.Body)
			require.Equal(t, lock.Compliance, got.Header.Get(lockModeHeader))
			until, err := time.Parse(time.RFC3339, got.Header.Get(lockUntilHeader))
			require.NoError(t, err)
			require.WithinDuration(t, created.Add(c.until), until, 10*time.Second) // each write advances the clock
			w.fails("AccessDenied", "DELETE", "/bucket/key?versionId="+version, "")
		})
	}
}

// Version 8 stored a Swift write ACL without X-Container-Sysmeta-S3api-Swift-Writers.
func TestSwiftWritersOfVersion8(t *testing.T) {
	native := func(method string, header ...string) func(*world) {
		return func(w *world) { require.Equal(w.t, 2, w.native("tester", method, "/v1/a/bucket", header...)/100) }
	}
	for name, change := range map[string]func(*world){
		"emptied by POST": native("POST", "X-Container-Write", ""),
		"emptied by PUT":  native("PUT", "X-Container-Write", ""),
		"made private":    native("POST", "X-Container-Write", privateACL),
		"PutBucketAcl":    func(w *world) { w.ok("PUT", "/bucket?acl", "", "X-Amz-Acl", "public-read") },
	} {
		t.Run(name, func(t *testing.T) {
			filtertest.TrackBodies(t)
			w := newWorldWithAuth(t, users+"s3_acl = yes", anySignature)
			w.ok("PUT", "/private", "")
			w.ok("PUT", "/private/o", "secret", "X-Amz-Acl", "public-read")
			w.ok("PUT", "/bucket", "", "X-Amz-Acl", "public-read")
			w.nativePut("tester", "bucket/link", "", "X-Symlink-Target", "private/o")
			w.wantStatus(200, "guest", "GET", "/bucket/link", "")
			w.Set("bucket", "X-Container-Write", "test:guest")
			require.Empty(t, w.Container("bucket").Get("X-Container-Sysmeta-S3api-Swift-Writers"))
			w.wantStatus(403, "guest", "GET", "/bucket/link", "")
			change(w)
			w.wantStatus(403, "guest", "GET", "/bucket/link", "")
			w.wantStatus(200, "tester", "GET", "/bucket/link", "")
		})
	}
}

// Version 9 marked the bucket of a limited user's link, and not the link.
func TestForeignLinkOfVersion9(t *testing.T) {
	w := newLinkWorld(t, false)
	w.makeManifest("bucket/link", "bucket/target")
	w.wantStatus(200, "guest", "GET", "/bucket/link", "")
	w.Set("bucket", "X-Container-Sysmeta-S3api-Swift-Writers", "true")
	w.wantStatus(403, "guest", "GET", "/bucket/link", "")
}
