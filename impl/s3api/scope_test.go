package s3api

import (
	"context"
	"crypto/md5"
	"encoding/base64"
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"

	"apus/impl/config"
	"apus/impl/middleware"
	"apus/impl/middleware/dlo"
	"apus/impl/middleware/filtertest"
	"apus/impl/web"
)

// keyRule is like rule for one key.
func keyRule(effect, action, key string) string {
	return fmt.Sprintf(`{"Effect":%q,"Principal":"*","Action":"s3:%s","Resource":"arn:aws:s3:::bucket/%s"}`, effect, action, key)
}

// makeManifest turns a stored object into a dynamic large object.
func (w *world) makeManifest(path, segments string) {
	o, _ := w.Object(path)
	o.Header.Set("X-Object-Manifest", segments)
}

// The guest may read the source and write the destination, but the source is a link to the destination.
func TestCopyDoesNotReadItsDestinationThroughALink(t *testing.T) {
	narrow := keyRule("Allow", "GetObject", "link") + "," + keyRule("Allow", "PutObject", "secret")
	for _, c := range []struct {
		name, options, policy string
		acl                   []string
		want                  int
	}{
		{"policy", "", narrow, nil, 403},
		{"policy with s3_acl", "s3_acl = yes", narrow, nil, 403},
		{"Deny beside Swift's ACLs", "", keyRule("Deny", "GetObject", "secret"), []string{"X-Container-Read", "test:guest", "X-Container-Write", "test:guest"}, 403},
		{"both keys are readable", "s3_acl = yes", narrow + "," + keyRule("Allow", "GetObject", "secret"), nil, 200},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWorldWithAuth(t, users, anySignature)
			w.start(users+c.options, anySignature)
			w.ok("PUT", "/bucket", "")
			w.ok("PUT", "/bucket/secret", "secret")
			w.putPolicy(c.policy)
			w.Serve(t.Context(), filtertest.Request("POST", "/v1/a/bucket", c.acl...)).Discard()
			w.Serve(t.Context(), filtertest.Request("PUT", "/v1/a/bucket/link", "X-Object-Sysmeta-Symlink-Target", "bucket/secret")).Discard()
			id := uploadIDElement.FindStringSubmatch(w.as("guest", "POST", "/bucket/secret?uploads", "").Body)[1]
			w.wantStatus(c.want, "guest", "PUT", "/bucket/secret?partNumber=1&uploadId="+id, "", copySource, "/bucket/link")
			w.wantStatus(c.want, "guest", "PUT", "/bucket/secret", "", copySource, "/bucket/link")
		})
	}
}

func TestUnsignedCopyAfterAuthFilterDoesNotReadItsDestination(t *testing.T) {
	w := newSwiftACLWorld(t)
	for _, key := range []string{"secret", "public"} {
		w.ok("PUT", "/bucket/"+key, key)
		w.Serve(t.Context(), filtertest.Request("PUT", "/v1/a/bucket/to-"+key, "X-Object-Sysmeta-Symlink-Target", "bucket/"+key)).Discard()
	}
	w.putPolicy(keyRule("Deny", "GetObject", "secret"))
	w.start(users, func(*middleware.Env, *config.Section) (web.Filter, error) {
		return func(next web.Handler) web.Handler { return next }, nil
	})
	for source, want := range map[string]int{"/bucket/to-secret": 403, "/bucket/public": 200} {
		req := filtertest.Request("PUT", "/bucket/secret", copySource, source)
		req.Decide(func(context.Context, *web.Request) *web.Response { return nil })
		assert.Equal(t, want, filtertest.Do(w.h, req).Status, source)
	}
}

// The owner's link leads to an object that a Swift writer has turned into a manifest.
func TestGrantsDoNotExtendThroughBucketWithSwiftWriters(t *testing.T) {
	for _, c := range []struct {
		method string
		header []string // of the bucket in between
		policy string   // of the bucket with the segments
		want   int
	}{
		{"GET", nil, "", 200},
		{"GET", []string{"X-Container-Write", "test:guest"}, "", 403},
		{"GET", []string{"X-Container-Write", "test:guest", "X-Container-Read", "test:guest"}, "", 403},
		{"HEAD", nil, rule("Deny", "GetObject"), 403},
	} {
		t.Run(fmt.Sprint(c.method, c.header), func(t *testing.T) {
			w := newWorldWithAuth(t, users+"s3_acl = yes", behindAuth(dlo.New))
			for _, bucket := range []string{"/links", "/between", "/bucket"} {
				w.ok("PUT", bucket, "")
			}
			w.ok("PUT", "/bucket/secret", "secret")
			w.ok("PUT", "/between/o", "", "X-Amz-Acl", "public-read")
			w.makeManifest("between/o", "bucket/secret")
			if c.policy != "" {
				w.putPolicy(c.policy)
			}
			w.Serve(t.Context(), filtertest.Request("POST", "/v1/a/between", c.header...)).Discard()
			w.Serve(t.Context(), filtertest.Request("PUT", "/v1/a/links/link", "X-Object-Sysmeta-Symlink-Target", "between/o")).Discard()
			assert.Equal(t, c.want, w.as("guest", c.method, "/links/link", "").Status)
		})
	}
}

func TestDenyOfReadsAppliesToWritesThatCompareAnETag(t *testing.T) {
	withBothACLModes(t, func(t *testing.T, w *world) {
		w.ok("PUT", "/bucket/o", "secret")
		w.putPolicy(rule("Deny", "GetObject"))
		guess := `"` + md5Hex("guess") + `"`
		for _, method := range []string{"PUT", "DELETE"} {
			w.wantStatus(http.StatusForbidden, "tester", method, "/bucket/o", "", "If-Match", guess)
			w.wantStatus(http.StatusForbidden, "tester", method, "/bucket/o", "", "If-None-Match", guess)
		}
		body := "<Delete><Object><Key>o</Key><ETag>" + guess + "</ETag></Object></Delete>"
		sum := md5.Sum([]byte(body))
		assert.Contains(t, w.as("tester", "POST", "/bucket?delete", body, "Content-Md5", base64.StdEncoding.EncodeToString(sum[:])).Body, "AccessDenied")
		w.wantStatus(http.StatusNoContent, "tester", "DELETE", "/bucket/o", "", "If-Match", "*")
	})
}

// The guest has turned the key docs into a manifest that names the parts of docs/secret.
func TestManifestOfSwiftWriterListsNoPartsOfOtherKeys(t *testing.T) {
	w := newWorldWithAuth(t, users+"s3_acl = yes", behindAuth(dlo.New))
	w.ok("PUT", "/bucket", "")
	w.uploadOnePart("tester", "/bucket/docs/secret")
	w.ok("PUT", "/bucket/docs", "", "X-Amz-Acl", "public-read")
	w.makeManifest("bucket/docs", "bucket+segments/docs/s")
	w.wantStatus(http.StatusOK, "guest", "HEAD", "/bucket/docs", "")
	w.Set("bucket", "X-Container-Write", "test:guest")
	w.wantStatus(http.StatusForbidden, "guest", "HEAD", "/bucket/docs", "")
	w.wantStatus(http.StatusOK, "tester", "HEAD", "/bucket/docs", "")
}

// The error for a range beyond the source would tell the size of the parts that the source names.
func TestCopySourceListsNoPartsByTheWriteACLOfTheDestination(t *testing.T) {
	w := newWorldWithAuth(t, users, behindAuth(dlo.New))
	w.ok("PUT", "/bucket", "")
	w.ok("PUT", "/mine", "")
	w.ok("PUT", "/mine/d", "")
	w.uploadOnePart("tester", "/bucket/docs/secret")
	w.Set("bucket", "X-Container-Write", "test:guest")
	w.Set("mine", "X-Container-Read", "test:guest")
	w.makeManifest("mine/d", "bucket+segments/docs/s")
	id := uploadIDElement.FindStringSubmatch(w.as("guest", "POST", "/bucket/docs?uploads", "").Body)[1]
	w.wantStatus(http.StatusForbidden, "guest", "PUT", "/bucket/docs?partNumber=1&uploadId="+id, "", copySource, "/mine/d", copySource+"-Range", "bytes=99-99")
}

// The writers of another container can have made the link.
func TestGrantsDoNotExtendThroughLinksThatAreCopiedIntoTheBucket(t *testing.T) {
	for _, name := range []string{"X-Container-Sync-Key", "X-Container-Sysmeta-Versions-Location"} {
		w := newWorldWithAuth(t, users+"s3_acl = yes", anySignature)
		w.ok("PUT", "/private", "")
		w.ok("PUT", "/private/o", "secret", "X-Amz-Acl", "public-read")
		w.ok("PUT", "/bucket", "")
		w.nativePut("tester", "bucket/link", "", "X-Symlink-Target", "private/o")
		w.wantStatus(http.StatusOK, "guest", "GET", "/bucket/link", "")
		w.Set("bucket", name, "other")
		w.wantStatus(http.StatusForbidden, "guest", "GET", "/bucket/link", "")
		assert.Less(t, w.native("tester", "POST", "/v1/a/bucket", "X-Container-Sync-Key", "", "X-Remove-Versions-Location", "x"), 300)
		w.wantStatus(http.StatusForbidden, "guest", "GET", "/bucket/link", "")
	}
}

func TestMetadataOfManifestNeedsNoRightToItsSegments(t *testing.T) {
	w := newWorldWithAuth(t, users+"s3_acl = yes", behindAuth(dlo.New))
	w.ok("PUT", "/bucket", "", "X-Amz-Acl", "public-read-write")
	w.ok("PUT", "/bucket/segment", "data")
	w.wantStatus(http.StatusOK, "guest", "PUT", "/bucket/o", "")
	w.makeManifest("bucket/o", "bucket/segment")
	w.putPolicy(rule("Deny", "DeleteObject", condition(`"StringEquals":{"s3:ExistingObjectTag/keep":"true"}`)))
	w.wantStatus(http.StatusForbidden, "guest", "HEAD", "/bucket/o", "")
	w.wantStatus(http.StatusOK, "guest", "GET", "/bucket/o?acl", "")
	w.wantStatus(http.StatusOK, "guest", "GET", "/bucket/o?tagging", "")
	w.wantStatus(http.StatusNoContent, "guest", "DELETE", "/bucket/o", "")
}

// Legacy versioning has copied a Swift writer's manifest, with its grants, to a bucket without writers.
func TestGrantsDoNotExtendThroughArchivedManifest(t *testing.T) {
	w := newWorldWithAuth(t, users+"s3_acl = yes", behindAuth(dlo.New))
	w.ok("PUT", "/private", "")
	w.ok("PUT", "/private/secret", "secret")
	w.ok("PUT", "/archive", "")
	for key, want := range map[string]int{"archive/001o/1700000000.00000": 403, "archive/001o/1700000000.00000_0000000000000001": 403, "archive/001o/1": 200, "archive/2024-logs/1700000000.00000": 200} {
		w.ok("PUT", "/"+key, "", "X-Amz-Acl", "public-read")
		w.makeManifest(key, "private/secret")
		w.wantStatus(want, "guest", "GET", "/"+key, "")
		w.wantStatus(http.StatusOK, "tester", "GET", "/"+key, "")
	}
}

// The owner's link docs leads to a manifest of a Swift writer, which names the parts of docs/secret.
func TestManifestBehindLinkListsNoPartsOfOtherKeys(t *testing.T) {
	w := newWorldWithAuth(t, users+"s3_acl = yes", behindAuth(dlo.New))
	w.ok("PUT", "/bucket", "")
	w.ok("PUT", "/between", "")
	w.uploadOnePart("tester", "/bucket/docs/secret")
	w.ok("PUT", "/between/o", "", "X-Amz-Acl", "public-read")
	w.makeManifest("between/o", "bucket+segments/docs/s")
	w.nativePut("tester", "bucket/docs", "", "X-Symlink-Target", "between/o")
	w.wantStatus(http.StatusOK, "guest", "HEAD", "/bucket/docs", "")
	w.Set("between", "X-Container-Write", "test:guest", "X-Container-Read", "test:guest")
	w.wantStatus(http.StatusForbidden, "guest", "HEAD", "/bucket/docs", "")
}

// The guest's rights come from Swift's ACLs, and the policy denies the object whose parts or segments the link names.
func TestDenyAppliesBehindLinkToBucketWithSwiftWriters(t *testing.T) {
	for _, target := range []string{"between/manifest", "between/link"} {
		w := newWorldWithAuth(t, users, behindAuth(dlo.New))
		w.ok("PUT", "/bucket", "")
		w.ok("PUT", "/between", "")
		w.uploadOnePart("tester", "/bucket/docs/secret")
		w.nativePut("tester", "bucket+segments/docs/secret/00001", "")
		w.nativePut("tester", "between/manifest", "", "X-Object-Manifest", "bucket+segments/docs/s")
		w.nativePut("tester", "between/link", "", "X-Symlink-Target", "bucket+segments/docs/secret/00001")
		w.nativePut("tester", "bucket/docs", "", "X-Symlink-Target", target)
		w.putPolicy(keyRule("Deny", "GetObject", "docs/secret"))
		for _, container := range []string{"bucket", "bucket+segments", "between"} {
			w.Set(container, "X-Container-Read", "test:guest")
		}
		w.wantStatus(http.StatusOK, "guest", "HEAD", "/bucket/docs", "")
		w.Set("between", "X-Container-Write", "test:guest")
		w.wantStatus(http.StatusForbidden, "guest", "HEAD", "/bucket/docs", "")
	}
}

func TestOwnersLinkCanBeCopiedToBucketWithSwiftWriters(t *testing.T) {
	w := newWorldWithAuth(t, users+"s3_acl = yes", anySignature)
	w.ok("PUT", "/source", "")
	w.ok("PUT", "/source/target", "data", "X-Amz-Acl", "public-read")
	w.nativePut("tester", "source/link", "", "X-Symlink-Target", "source/target")
	w.ok("PUT", "/bucket", "", "X-Amz-Acl", "public-read-write")
	w.Set("bucket", "X-Container-Sync-Key", "key")
	w.wantStatus(http.StatusOK, "guest", "PUT", "/bucket/copy", "", copySource, "/source/link")
}
