package s3api

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/client/info"
	"apus/impl/middleware/filtertest"
	"apus/impl/web"
)

// withShortKeys returns a world in which "guest" is another access key of "test:guest".
func withShortKeys(t *testing.T, options string) *world {
	t.Helper()
	filtertest.TrackBodies(t)
	w := newWorldWithAuth(t, strings.Replace(users, "[filter:auth]", "[filter:auth]\naccess_key_account = test", 1)+options, anySignature)
	w.ok("PUT", "/bucket", "")
	w.ok("PUT", "/bucket/o", "data")
	return w
}

// withKey expects the status of a request that is signed with the given access key.
func (w *world) withKey(want int, key, method, path string, header ...string) {
	w.t.Helper()
	defer func(before string) { w.signer.Key = before }(w.signer.Key)
	w.signer.Key = key
	if got := w.s3(method, path, "", header...); got.Status != want {
		w.t.Errorf("key %q: %s %s %v: %d %s, want %d", key, method, path, header, got.Status, got.Body, want)
	}
}

func TestPolicyUsesAuthenticatedUser(t *testing.T) {
	w := withShortKeys(t, "")
	var denials []string
	for _, name := range []string{"test:guest", "guest", "test", "a", "arn:aws:iam::test:user/guest", "arn:aws:iam::a:user/guest", "arn:aws:iam::test:root"} {
		denials = append(denials, strings.Replace(rule("Deny", "GetObject"), `"*"`, `{"AWS":"`+name+`"}`, 1))
	}
	for _, text := range []string{
		`"StringEquals":{"aws:userid":"test:guest"}`, `"StringEquals":{"aws:userid":"guest"}`, `"StringEquals":{"aws:username":"guest"}`,
		`"StringEquals":{"aws:PrincipalAccount":"test"}`, `"StringEquals":{"aws:PrincipalAccount":"a"}`,
		`"ArnEquals":{"aws:PrincipalArn":"arn:aws:iam::test:user/guest"}`, `"ArnEquals":{"aws:PrincipalArn":"arn:aws:iam::a:user/guest"}`,
		`"ForAllValues:StringEquals":{"aws:userid":"test:guest"}`, `"StringNotEquals":{"aws:userid":"test:tester"}`,
		`"StringEquals":{"aws:UserAgent":"${aws:userid} ${aws:PrincipalAccount}"}`,
	} {
		denials = append(denials, rule("Deny", "GetObject", condition(text)))
	}
	for _, denial := range denials {
		w.putPolicy(rule("Allow", "GetObject"), denial)
		for _, key := range []string{"test:guest", "guest"} {
			w.withKey(403, key, "GET", "/bucket/o", "User-Agent", "test:guest test", "X-Case", denial)
		}
	}
	w.putPolicy(rule("Allow", "GetObject"), strings.Replace(rule("Deny", "GetObject"), `"Principal":"*"`, `"NotPrincipal":{"AWS":"test:guest"}`, 1))
	w.withKey(200, "guest", "GET", "/bucket/o")
	w.withKey(403, "tester", "GET", "/bucket/o")
}

func TestGrantsUseAuthenticatedUser(t *testing.T) {
	w := withShortKeys(t, "s3_acl = yes")
	w.withKey(200, "tester", "GET", "/bucket/o")
	w.withKey(200, "tester", "PUT", "/short")
	if got := w.Container("short").Get(containerGrants); !strings.Contains(got, `"Owner":"test:tester"`) {
		t.Errorf("the stored ACL is %s", got)
	}
	w.withKey(409, "tester", "PUT", "/bucket")
	// Earlier releases stored the access key as it was written.
	w.Set("short", containerGrants, `{"Owner":"tester","Grant":[{"Permission":"READ","Grantee":"guest"}]}`)
	for _, prefix := range []string{"", "test:"} {
		w.withKey(200, prefix+"tester", "GET", "/short?acl")
		w.withKey(200, prefix+"guest", "GET", "/short")
		w.withKey(403, prefix+"guest", "GET", "/short?acl")
		w.withKey(200, "tester", "GET", "/bucket", "X-Amz-Expected-Bucket-Owner", prefix+"tester")
	}
	w.ok("PUT", "/bucket?acl", "", "X-Amz-Acl", "public-read")
	w.withKey(200, "guest", "GET", "/bucket", "X-Amz-Expected-Bucket-Owner", "test:tester")
	w.withKey(403, "guest", "GET", "/bucket", "X-Amz-Expected-Bucket-Owner", "test:guest")
}

func TestOwnerIsUnknownIfTheLookupOfTheBucketFails(t *testing.T) {
	w := withShortKeys(t, "s3_acl = yes")
	w.Fail = func(req *web.Request) int {
		if swiftPath(req).IsContainer() && info.IsLookup(req) {
			return 503
		}
		return 0
	}
	w.withKey(503, "tester", "PUT", "/bucket")
	w.withKey(503, "tester", "GET", "/bucket", "X-Amz-Expected-Bucket-Owner", "test:guest")
}

// A failed lookup is not cached, so a later one of the same request can succeed.
func TestDenyBindsOwnerWhileLookupsFail(t *testing.T) {
	w := newSwiftACLWorld(t)
	w.putPolicy(rule("Deny", "GetObject"), rule("Deny", "ListBucket"))
	for failures := 1; failures <= 4; failures++ {
		for api, read := range map[string]func() int{
			"Swift":         func() int { return w.native("tester", "GET", "/v1/a/bucket/o") },
			"Swift listing": func() int { return w.native("tester", "GET", "/v1/a/bucket") },
			"S3":            func() int { return w.as("tester", "GET", "/bucket/o", "").Status },
		} {
			left := failures
			w.Fail = func(req *web.Request) int {
				if !swiftPath(req).IsContainer() || !info.IsLookup(req) || left == 0 {
					return 0
				}
				left--
				return 503
			}
			if got := read(); got != 403 && got != 503 {
				t.Errorf("%s, after %d failed lookups: %d", api, failures, got)
			}
		}
	}
}

func TestConditionsUseNormalisedValues(t *testing.T) {
	w := newSwiftACLWorld(t)
	w.ok("PUT", "/bucket?versioning", enabled)
	id := w.ok("PUT", "/bucket/o", "old").Header.Get("X-Amz-Version-Id")
	w.putPolicy(rule("Deny", "GetObjectVersion", condition(`"StringEquals":{"s3:VersionId":"`+id+`"}`)),
		rule("Deny", "ListBucket", condition(`"StringEquals":{"s3:max-keys":"7"}`)),
		rule("Allow", "*", condition(`"StringEquals":{"s3:prefix":"open/"}`)))
	for _, spelling := range []string{id, "0" + id, id + "0"} {
		w.wantStatus(403, "tester", "GET", "/bucket/o?versionId="+spelling, "")
		w.wantStatus(403, "tester", "PUT", "/bucket/copy", "", copySource, "/bucket/o?versionId="+spelling)
	}
	for _, spelling := range []string{"7", "07", "%2B7"} {
		w.wantStatus(403, "tester", "GET", "/bucket?max-keys="+spelling, "")
	}
	w.wantStatus(200, "guest", "GET", "/bucket?prefix=open/", "")
	w.wantStatus(400, "guest", "GET", "/bucket?policy&prefix=open/", "")
}

func TestConditionCoversBothIDsOfANullVersion(t *testing.T) {
	for _, marker := range []bool{false, true} {
		t.Run(fmt.Sprint("marker=", marker), func(t *testing.T) {
			w := newSwiftACLWorld(t)
			if w.ok("PUT", "/bucket/o", "null"); marker {
				w.ok("PUT", "/bucket?versioning", enabled)
				w.ok("PUT", "/bucket?versioning", suspended)
				w.ok("DELETE", "/bucket/o", "")
			}
			w.ok("PUT", "/bucket?versioning", enabled)
			newer := w.ok("PUT", "/bucket/o", "new").Header.Get("X-Amz-Version-Id")
			list := filtertest.Request("GET", "/v1/a/bucket?versions&format=json")
			list.Proof = &web.Proof{AccessKey: "test:tester"}
			ids := regexp.MustCompile(`"version_id": ?"([0-9.]+)"`).FindAllStringSubmatch(filtertest.Do(w.h, list).Body, -1)
			if len(ids) != 2 {
				t.Fatalf("the Swift API lists the versions %v", ids)
			}
			stored := ids[1][1]
			for _, denied := range []string{"null", stored} {
				w.putPolicy(rule("Deny", "*", condition(`"ForAllValues:StringEquals":{"s3:VersionId":"`+denied+`"},"Null":{"s3:VersionId":"false"}`)))
				for _, id := range []string{"null", stored} {
					w.wantStatus(403, "tester", "GET", "/bucket/o?versionId="+id, "")
					w.wantStatus(403, "tester", "DELETE", "/bucket/o?versionId="+id, "")
				}
				w.wantStatus(200, "tester", "GET", "/bucket/o?versionId="+newer, "")
			}
		})
	}
}

func TestConditionCoversTheFutureIDOfANullVersion(t *testing.T) {
	w := newSwiftACLWorld(t)
	w.ok("PUT", "/bucket/o", "null")
	w.ok("PUT", "/bucket?versioning", enabled)
	head := filtertest.Request("HEAD", "/v1/a/bucket/o")
	head.Proof = &web.Proof{AccessKey: "test:tester"}
	future := filtertest.Do(w.h, head).Header.Get("X-Timestamp")
	w.putPolicy(rule("Deny", "*", condition(`"StringEquals":{"s3:VersionId":"`+future+`"}`)))
	w.wantStatus(403, "tester", "DELETE", "/bucket/o?versionId=null", "")
	w.putPolicy(rule("Deny", "*", condition(`"StringEquals":{"s3:VersionId":"null"}`)))
	w.wantStatus(403, "tester", "DELETE", "/bucket/o?versionId="+future, "")
	w.wantStatus(204, "tester", "DELETE", "/bucket/o?versionId=1000000000.00000", "")

	w.before = func(r *web.Request) { // it is archived between the two reads
		if r.Method == "HEAD" && strings.HasSuffix(r.Path, "/bucket/o") {
			w.before = nil
			w.ok("PUT", "/bucket/o", "new")
		}
	}
	w.wantStatus(403, "tester", "DELETE", "/bucket/o?versionId="+future, "")
	if w.before != nil {
		t.Error("the upload has not overlapped the deletion")
	}
}

func TestIgnoredVersionIDGrantsNothing(t *testing.T) {
	w := newSwiftACLWorld(t)
	w.ok("PUT", "/bucket?versioning", enabled)
	id := w.ok("PUT", "/bucket/o", "new").Header.Get("X-Amz-Version-Id")
	w.putPolicy(rule("Allow", "*", condition(`"StringEquals":{"s3:VersionId":"`+id+`"}`)))
	w.wantStatus(200, "guest", "GET", "/bucket/o?versionId="+id, "")
	w.wantStatus(403, "guest", "HEAD", "/bucket?versionId="+id, "")
	w.wantStatus(400, "guest", "PUT", "/bucket/other?versionId="+id, "data")
	w.wantStatus(400, "guest", "POST", "/bucket/other?uploads&versionId="+id, "")
	w.wantStatus(400, "guest", "GET", "/bucket?versionId="+id, "")
	w.wantStatus(400, "guest", "DELETE", "/bucket?policy&versionId="+id, "")
}

func TestPublicAccessBlockCoversEverySpelling(t *testing.T) {
	w := newSwiftACLWorld(t)
	w.ok("PUT", "/bucket?publicAccessBlock", blockDocument(blockACLs))
	for _, list := range []string{".r:*", ".ref:*", ".referer:*", ".referrer:*", " .r : *", "a:b, .r:*", ".r:*.example.com", "*:*", "%2A:*"} {
		for _, container := range []string{"bucket", "bucket+segments"} {
			if got := w.native("tester", "PUT", "/v1/a/"+container, "X-Container-Read", list); got != 403 {
				t.Errorf("%q on %s: %d", list, container, got)
			}
		}
	}
	if got := w.native("", "POST", "/v1/a/bucket", "X-Container-Read", ".r:*"); got != 401 {
		t.Errorf("the block is revealed to a request without credentials: %d", got)
	}
	if got := w.native("tester", "POST", "/v1/a/bucket", "X-Container-Read", "test:guest,.reseller_reader"); got/100 != 2 {
		t.Errorf("named readers: %d", got)
	}
}

// A Python Swift proxy stores a public ACL regardless of the block.
func TestIgnoredACLIsIgnoredOnAccess(t *testing.T) {
	withBothACLModes(t, func(t *testing.T, w *world) {
		w.ok("PUT", "/bucket?publicAccessBlock", blockDocument(ignoreACLs))
		w.Set("bucket", "X-Container-Read", ".r:*,test:guest")
		w.wantStatus(403, "", "GET", "/bucket/o", "")
		if anonymous, named := w.native("", "GET", "/v1/a/bucket/o"), w.native("guest", "GET", "/v1/a/bucket/o"); anonymous != 401 || named != 200 {
			t.Errorf("anonymous: %d, named reader: %d", anonymous, named)
		}
	})
}

func TestPrivateObjectInPublicBucket(t *testing.T) {
	w := newSwiftACLWorld(t)
	writes := func(want int, canned string) {
		t.Helper()
		w.wantStatus(want, "tester", "PUT", "/bucket/n", "x", "X-Amz-Acl", canned)
		w.wantStatus(want, "tester", "PUT", "/bucket/n", "", "X-Amz-Acl", canned, copySource, "/bucket/o")
		w.wantStatus(want, "tester", "POST", "/bucket/n?uploads", "", "X-Amz-Acl", canned)
	}
	writes(200, "private")
	w.Set("bucket", "X-Container-Read", "test:guest")
	writes(200, "private")
	w.ok("PUT", "/bucket?acl", "", "X-Amz-Acl", "public-read")
	isPrivate := func() bool { return w.ok("GET", "/bucket/n?acl", "").Header.Get(objectACLHeader) == "private" }
	for canned, private := range map[string]bool{"private": true, "bucket-owner-read": true, "bucket-owner-full-control": true, "public-read": false} {
		writes(200, canned)
		require.Equal(t, private, isPrivate(), canned)
	}
	writes(501, "authenticated-read")
	w.ok("PUT", "/bucket/n", "x")
	require.False(t, isPrivate())
	w.putPolicy(rule("Allow", "PutObject"))
	w.wantStatus(204, "", "POST", "/bucket", formBody("key", "n", "acl", "private"), "Content-Type", formType)
	require.True(t, isPrivate())
}

const formType = "multipart/form-data; boundary=x"

// formBody returns a browser form with the given pairs of names and values, and a file.
func formBody(fields ...string) (text string) {
	fields = append(fields, "file", "data")
	for i := 0; i < len(fields); i += 2 {
		text += "--x\r\nContent-Disposition: form-data; name=\"" + fields[i] + "\"\r\n\r\n" + fields[i+1] + "\r\n"
	}
	return text + "--x--\r\n"
}

func TestFormFieldsThatAreNotStoredSatisfyNoPolicy(t *testing.T) {
	w := newSwiftACLWorld(t)
	w.putPolicy(rule("Allow", "PutObject*", condition(`"StringEquals":{"s3:RequestObjectTag/a":"b"}`)))
	w.wantStatus(501, "", "POST", "/bucket", formBody("key", "n", "x-amz-tagging", "a=b"), "Content-Type", formType)
	for sent, status := range map[string]int{"x-amz-copy-source=approved/x": 501, "x-amz-metadata-directive=COPY": 501, "x-amz-content-sha256=UNSIGNED-PAYLOAD": 403} {
		field, value, _ := strings.Cut(sent, "=")
		w.putPolicy(rule("Allow", "PutObject*", condition(`"StringEquals":{"s3:`+field+`":"`+value+`"}`)))
		w.wantStatus(status, "", "POST", "/bucket", formBody("key", "n", field, value), "Content-Type", formType)
	}
}

func TestFormIsStoredLikePutObject(t *testing.T) {
	w := newWorldWithAuth(t, users+"lifecycle = yes", anySignature)
	w.ok("PUT", "/bucket", "")
	w.putPolicy(rule("Allow", "PutObject*"))
	w.ok("PUT", "/bucket?lifecycle", "<LifecycleConfiguration><Rule><Filter/><Status>Enabled</Status><Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>")
	var put *web.Request
	w.before = func(r *web.Request) {
		if r.Method == "PUT" {
			put = r
		}
	}
	got := w.as("", "POST", "/bucket", formBody("key", "n"), "Content-Type", formType, "Origin", "http://page")
	if got.Status != 204 || !strings.Contains(fmt.Sprint(got.Header), "x-amz-expiration:") {
		t.Fatalf("%d %v", got.Status, got.Header)
	}
	if !put.Meta.StrictContainers || !put.Meta.S3Versioning || put.Header.Get("Origin") != "http://page" {
		t.Errorf("the PUT has %+v and %v", put.Meta, put.Header)
	}
}

func TestResponseOverridesNeedASignature(t *testing.T) {
	w := newSwiftACLWorld(t)
	w.putPolicy(rule("Allow", "GetObject"))
	for _, name := range []string{"Cache-Control", "Content-Disposition", "Content-Encoding", "Content-Language", "Content-Type", "Expires"} {
		path := "/bucket/o?response-" + strings.ToLower(name) + "=x"
		w.wantStatus(400, "", "GET", path, "")
		w.wantStatus(400, "", "HEAD", path, "")
		w.wantStatus(400, "guest", "GET", path+"%0D%0Ay", "")
		if got := w.as("guest", "GET", path, ""); got.Header.Get(name) != "x" {
			t.Errorf("%s: %d %v", name, got.Status, got.Header)
		}
	}
	if got := w.as("guest", "GET", "/bucket/o?response-x-robots-tag=x", ""); got.Header.Get("X-Robots-Tag") != "" {
		t.Error("a parameter that signature version 2 does not cover was obeyed")
	}
}

func TestMissingKeysAreHiddenFromClientsThatMayNotList(t *testing.T) {
	filtertest.TrackBodies(t)
	w := newWorldWithAuth(t, users+"s3_acl = yes", anySignature)
	w.ok("PUT", "/bucket", "")
	w.ok("PUT", "/inbox", "", "X-Amz-Acl", "public-read-write")
	w.ok("PUT", "/bucket?versioning", enabled)
	w.ok("PUT", "/bucket/o", "data")
	w.ok("PUT", "/bucket/deleted", "data")
	marker := w.ok("DELETE", "/bucket/deleted", "").Header.Get("X-Amz-Version-Id")
	for _, user := range []string{"guest", ""} {
		for _, key := range []string{"o?", "absent?", "deleted?", "deleted?versionId=" + marker + "&", "o?versionId=1&"} {
			for _, r := range [][2]string{{"GET", ""}, {"HEAD", ""}, {"GET", "acl"}, {"PUT", "acl"}, {"GET", "tagging"}, {"DELETE", "tagging"}, {"GET", "attributes"}} {
				w.wantStatus(403, user, r[0], strings.TrimRight("/bucket/"+key+r[1], "?&"), "")
			}
			w.wantStatus(403, user, "PUT", "/inbox/copy", "", copySource, strings.TrimRight("/bucket/"+key, "?&"))
		}
	}
	w.wantStatus(404, "tester", "GET", "/bucket/absent", "")
	w.ok("PUT", "/bucket?acl", "", "X-Amz-Acl", "public-read")
	w.wantStatus(404, "guest", "GET", "/bucket/absent", "")
}
