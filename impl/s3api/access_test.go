package s3api

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"hash/crc32"
	"net/http"
	"strings"
	"testing"

	"apus/impl/config"
	"apus/impl/middleware"
	"apus/impl/middleware/filtertest"
	"apus/impl/middleware/tempauth"
	"apus/impl/s3/accesspolicy"
	"apus/impl/web"
)

// users configures the account owner and a user without any rights.
const users = `
[filter:auth]
reseller_prefix = '', AUTH
user_test_tester = testing .admin http://localhost/v1/a
user_test_guest = testing http://localhost/v1/a
[filter:s3api]
anonymous_account = a
`

// anySignature is tempauth, accepting every signature.
func anySignature(env *middleware.Env, opts *config.Section) (web.Filter, error) {
	f, err := tempauth.New(env, opts)
	return func(next web.Handler) web.Handler {
		inner := f(next)
		return web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
			if req.Proof != nil {
				req.Proof.Check = func(string) bool { return true }
			}
			return inner.Serve(ctx, req)
		})
	}, err
}

// withBothACLModes runs test with the owner's bucket and one object, once with Swift's ACLs
// and once with S3 grants.
func withBothACLModes(t *testing.T, test func(*testing.T, *world)) {
	for _, options := range []string{"s3_acl = no", "s3_acl = yes"} {
		t.Run(options, func(t *testing.T) {
			filtertest.TrackBodies(t)
			w := newWorldWithAuth(t, users+options, anySignature)
			w.ok("PUT", "/bucket", "")
			w.ok("PUT", "/bucket/o", "data")
			test(t, w)
		})
	}
}

// as sends a request as another user; "" is anonymous.
func (w *world) as(user, method, path, body string, header ...string) filtertest.Result {
	w.t.Helper()
	me := w.signer
	defer func() { w.signer = me }()
	if user != "" {
		w.signer.Key = "test:" + user
		return w.s3(method, path, body, header...)
	}
	req := filtertest.Request(method, path, append(header, "Content-Length", "1")...)
	req.Body, req.ContentLength = strings.NewReader(body), int64(len(body))
	return filtertest.Do(w.h, req)
}

// wantStatus sends a request as user and checks its status.
func (w *world) wantStatus(want int, user, method, path, body string, header ...string) {
	w.t.Helper()
	if got := w.as(user, method, path, body, header...); got.Status != want {
		w.t.Errorf("%q: %s %s %v: %d %s, want %d", user, method, path, header, got.Status, got.Body, want)
	}
}

// rule returns a statement for every principal and every resource in the bucket.
func rule(effect, action string, more ...string) string {
	return `{"Effect":"` + effect + `","Principal":"*","Action":"s3:` + action + `","Resource":["arn:aws:s3:::bucket","arn:aws:s3:::bucket/*"]` + strings.Join(more, "") + `}`
}

func condition(text string) string { return `,"Condition":{` + text + `}` }

func (w *world) putPolicy(statements ...string) {
	w.t.Helper()
	w.ok("PUT", "/bucket?policy", `{"Version":"2012-10-17","Statement":[`+strings.Join(statements, ",")+`]}`)
}

func TestPolicyDocument(t *testing.T) {
	withBothACLModes(t, func(t *testing.T, w *world) {
		const path = "/bucket?policy"
		w.fails("NoSuchBucketPolicy", "GET", path, "")
		w.fails("NoSuchBucket", "PUT", "/other?policy", `{"Statement":{"Effect":"Deny","Principal":"*","Action":"*","Resource":"*"}}`)
		long := `{"Statement": ` + rule("Allow", "GetObject") + strings.Repeat(" ", accesspolicy.MaxSize-300) + "}"
		w.ok("PUT", path, long)
		if got := w.ok("GET", path, "").Body; got != long {
			t.Errorf("%q is not what was stored", got)
		}
		w.fails("MalformedPolicy", "PUT", path, long+strings.Repeat(" ", 300))
		w.fails("MalformedPolicy", "PUT", path, "")
		w.fails("NotImplemented", "PUT", path, `{"Statement":`+rule("Allow", "GetObject", condition(`"BinaryEquals":{"aws:Referer":"eA=="}`))+`}`)
		for _, method := range []string{"GET", "PUT", "DELETE"} {
			w.wantStatus(403, "guest", method, path, long)
			w.wantStatus(403, "", method, path, long)
		}
		if got := w.ok("DELETE", path, ""); got.Status != 204 {
			t.Error(got.Status)
		}
		w.fails("NoSuchBucketPolicy", "GET", path, "")
	})
}

func TestAllow(t *testing.T) {
	withBothACLModes(t, func(t *testing.T, w *world) {
		w.wantStatus(403, "guest", "GET", "/bucket/o", "")
		w.putPolicy(rule("Allow", "GetObject"))
		for _, user := range []string{"guest", ""} {
			w.wantStatus(200, user, "GET", "/bucket/o", "")
			w.wantStatus(200, user, "HEAD", "/bucket/o", "")
			w.wantStatus(403, user, "GET", "/bucket/o?tagging", "")
			w.wantStatus(403, user, "GET", "/bucket", "")
			w.wantStatus(403, user, "PUT", "/bucket/o", "x")
			w.wantStatus(403, user, "DELETE", "/bucket/o", "")
			w.wantStatus(403, user, "GET", "/bucket/absent", "") // without ListBucket, missing keys are not revealed
		}
		w.putPolicy(rule("Allow", "*"))
		w.wantStatus(404, "guest", "GET", "/bucket/absent", "")
		w.wantStatus(200, "guest", "PUT", "/bucket/new", "x", "X-Amz-Tagging", "a=b")
		w.wantStatus(200, "guest", "GET", "/bucket/new?tagging", "")
		w.wantStatus(204, "guest", "DELETE", "/bucket/new", "")
		w.wantStatus(200, "guest", "GET", "/bucket?policy", "")
	})
}

// A Deny applies to every user, except to the owner's operations on the policy itself.
func TestDeny(t *testing.T) {
	withBothACLModes(t, func(t *testing.T, w *world) {
		w.ok("PUT", "/bucket?acl", "", "X-Amz-Acl", "public-read")
		w.putPolicy(rule("Allow", "*"), rule("Deny", "*"))
		for _, user := range []string{"tester", "guest", ""} {
			w.wantStatus(403, user, "GET", "/bucket/o", "")
			w.wantStatus(403, user, "GET", "/bucket", "")
			w.wantStatus(403, user, "PUT", "/bucket/o", "x")
			w.wantStatus(403, user, "PUT", "/bucket/o?tagging", "x")
			w.wantStatus(403, user, "DELETE", "/bucket", "")
		}
		w.wantStatus(403, "guest", "DELETE", "/bucket?policy", "")
		w.wantStatus(403, "guest", "PUT", "/bucket", "", "X-Amz-Acl", "public-read-write")
		w.ok("GET", "/bucket?policy", "")
		w.putPolicy(rule("Deny", "GetObject"))
		w.wantStatus(200, "tester", "GET", "/bucket", "")
		w.ok("DELETE", "/bucket?policy", "")
		w.wantStatus(200, "tester", "GET", "/bucket/o", "")
	})
}

// Some headers of a write require their own permissions.
func TestHeaderPermissions(t *testing.T) {
	withBothACLModes(t, func(t *testing.T, w *world) {
		w.putPolicy(rule("Allow", "PutObject"))
		w.wantStatus(200, "guest", "PUT", "/bucket/n", "x")
		w.wantStatus(403, "guest", "PUT", "/bucket/n", "x", "X-Amz-Tagging", "a=b")
		w.putPolicy(rule("Allow", "PutObject*"))
		w.wantStatus(200, "guest", "PUT", "/bucket/n", "x", "X-Amz-Tagging", "a=b")
		w.putPolicy(rule("Allow", "PutObject"), rule("Deny", "PutObjectAcl"))
		w.wantStatus(403, "guest", "PUT", "/bucket/n", "x", "X-Amz-Acl", "public-read")
		w.wantStatus(200, "guest", "PUT", "/bucket/n", "x")
	})
}

// A copy needs permission to read the source and to write the destination, from a policy or an
// ACL.
func TestRightsToCopy(t *testing.T) {
	withBothACLModes(t, func(t *testing.T, w *world) {
		w.ok("PUT", "/other", "")
		copies := func(want int, from, to string) {
			t.Helper()
			w.wantStatus(want, "guest", "PUT", to, "", copySource, from)
		}
		w.putPolicy(rule("Allow", "GetObject"))
		copies(403, "/bucket/o", "/other/o")
		w.putPolicy(rule("Allow", "PutObject"))
		copies(403, "/bucket/o", "/bucket/n")
		w.putPolicy(rule("Allow", "PutObject"), rule("Allow", "GetObject"))
		copies(200, "/bucket/o", "/bucket/n")
		w.putPolicy(rule("Allow", "PutObject"), rule("Allow", "GetObject"), rule("Deny", "GetObject", condition(`"StringLike":{"s3:x-amz-copy-source":"bucket/o*"}`)))
		copies(403, "/bucket/o", "/bucket/n")
		copies(200, "/bucket/n", "/bucket/m")
		w.putPolicy(rule("Deny", "GetObject"))
		w.wantStatus(403, "tester", "PUT", "/other/o", "", copySource, "/bucket/o")
		if w.Container("bucket").Get(containerGrants) != "" {
			return
		}
		// One of the permissions comes from a Swift ACL.
		w.Set("other", "X-Container-Write", "test:guest")
		w.putPolicy(rule("Allow", "GetObject"))
		copies(200, "/bucket/o", "/other/o")
		copies(403, "/other/o", "/other/n")
		w.Set("other", "X-Container-Write", "", "X-Container-Read", "test:guest")
		w.putPolicy(rule("Allow", "PutObject"))
		copies(200, "/other/o", "/bucket/n")
		copies(403, "/bucket/n", "/bucket/m")
	})
}

func TestRightsToDelete(t *testing.T) {
	withBothACLModes(t, func(t *testing.T, w *world) {
		w.ok("PUT", "/bucket/kept", "x")
		w.ok("PUT", "/bucket/third", "x")
		const list = "<Delete><Object><Key>o</Key></Object><Object><Key>kept</Key></Object><Object><Key>third</Key></Object></Delete>"
		w.putPolicy(
			`{"Effect":"Allow","Principal":"*","Action":"s3:DeleteObject","Resource":["arn:aws:s3:::bucket/o","arn:aws:s3:::bucket/kept"]}`,
			`{"Effect":"Deny","Principal":"*","Action":"s3:DeleteObject","Resource":"arn:aws:s3:::bucket/kept"}`,
		)
		sum := base64.StdEncoding.EncodeToString(binary.BigEndian.AppendUint32(nil, crc32.ChecksumIEEE([]byte(list))))
		got := w.as("guest", "POST", "/bucket?delete", list, "X-Amz-Checksum-Crc32", sum)
		if strings.Count(got.Body, "AccessDenied") != 2 || !strings.Contains(got.Body, "<Deleted><Key>o</Key>") {
			t.Errorf("%d %s", got.Status, got.Body)
		}
		got = w.as("tester", "POST", "/bucket?delete", list, "X-Amz-Checksum-Crc32", sum)
		if names := w.Names("bucket"); len(names) != 1 || names[0] != "kept" {
			t.Errorf("remaining objects %q after %s", names, got.Body)
		}
	})
}

func TestConditionsOfTags(t *testing.T) {
	withBothACLModes(t, func(t *testing.T, w *world) {
		document := func(value string) string {
			return "<Tagging><TagSet><Tag><Key>kind</Key><Value>" + value + "</Value></Tag></TagSet></Tagging>"
		}
		w.putPolicy(rule("Allow", "GetObject", condition(`"StringEquals":{"s3:ExistingObjectTag/kind":"open"}`)),
			rule("Allow", "PutObjectTagging", condition(`"StringEquals":{"s3:RequestObjectTag/kind":"shut"},"ForAllValues:StringEquals":{"s3:RequestObjectTagKeys":"kind"}`)))
		w.wantStatus(403, "guest", "GET", "/bucket/o", "")
		w.ok("PUT", "/bucket/o?tagging", document("open"))
		w.wantStatus(200, "guest", "GET", "/bucket/o", "")
		w.wantStatus(403, "guest", "PUT", "/bucket/o?tagging", document("open"))
		w.wantStatus(200, "guest", "PUT", "/bucket/o?tagging", document("shut"))
		w.wantStatus(403, "guest", "GET", "/bucket/o", "")
	})
}

func TestConditionsOfRequests(t *testing.T) {
	withBothACLModes(t, func(t *testing.T, w *world) {
		for text, header := range map[string][]string{
			`"StringLike":{"aws:Referer":"http://x/*"}`:                                             {"Referer", "http://x/y"},
			`"StringEquals":{"aws:UserAgent":"me"}`:                                                 {"User-Agent", "me"},
			`"StringEquals":{"aws:username":"guest"}`:                                               {},
			`"StringEquals":{"aws:userid":"test:guest"}`:                                            {},
			`"StringEquals":{"aws:PrincipalAccount":"test"}`:                                        {},
			`"ArnLike":{"aws:PrincipalArn":"arn:aws:iam::test:user/g*"}`:                            {},
			`"DateGreaterThan":{"aws:CurrentTime":"2017-07-01"}`:                                    {},
			`"Bool":{"aws:SecureTransport":"false"}`:                                                {},
			`"StringEquals":{"s3:signatureversion":"AWS4-HMAC-SHA256","s3:authType":"REST-HEADER"}`: {},
			`"NumericLessThan":{"s3:signatureAge":"1000"}`:                                          {},
			`"Null":{"s3:VersionId":"true","s3:prefix":"true"}`:                                     {},
		} {
			w.putPolicy(rule("Allow", "GetObject", condition(text)))
			if got := w.as("guest", "GET", "/bucket/o", "", header...); got.Status != 200 {
				t.Errorf("%s: %d", text, got.Status)
			}
			w.putPolicy(rule("Allow", "GetObject"), rule("Deny", "GetObject", condition(text)))
			if got := w.as("guest", "GET", "/bucket/o", "", header...); got.Status != 403 {
				t.Errorf("denied if %s: %d", text, got.Status)
			}
		}
		w.putPolicy(rule("Allow", "ListBucket", condition(`"StringLike":{"s3:prefix":"open/*"},"NumericLessThanEquals":{"s3:max-keys":"10"}`)))
		w.wantStatus(200, "guest", "GET", "/bucket?prefix=open/&max-keys=10", "")
		w.wantStatus(403, "guest", "GET", "/bucket?prefix=open/&max-keys=11", "")
		w.wantStatus(403, "guest", "GET", "/bucket?prefix=open/", "")
		w.wantStatus(403, "guest", "GET", "/bucket?max-keys=1", "")
		w.putPolicy(rule("Allow", "GetObject", condition(`"IpAddress":{"aws:SourceIp":"10.0.0.0/8"}`)))
		for address, want := range map[string]int{"10.1.1.1:99": 200, "[::ffff:10.1.1.1]:99": 200, "11.1.1.1:99": 403, "": 403} {
			req := filtertest.Request("GET", "/bucket/o")
			req.RemoteAddr = address
			if got := filtertest.Do(w.h, req); got.Status != want {
				t.Errorf("from %q: %d", address, got.Status)
			}
		}
	})
}

func TestPublicPolicy(t *testing.T) {
	withBothACLModes(t, func(t *testing.T, w *world) {
		public := func(want string) {
			t.Helper()
			if got := w.ok("GET", "/bucket?policyStatus", "").Body; !strings.Contains(got, "<IsPublic>"+want+"</IsPublic>") {
				t.Error(got)
			}
		}
		public("false")
		w.putPolicy(rule("Allow", "GetObject"))
		public("true")
		w.wantStatus(200, "", "GET", "/bucket/o", "")
		w.ok("PUT", "/bucket?publicAccessBlock", blockDocument(restrictPolicy))
		w.wantStatus(403, "", "GET", "/bucket/o", "")
		w.wantStatus(200, "guest", "GET", "/bucket/o", "") // a user of the same account
		w.ok("PUT", "/bucket?publicAccessBlock", blockDocument(blockPolicy))
		w.wantStatus(200, "", "GET", "/bucket/o", "")
		w.fails("AccessDenied", "PUT", "/bucket?policy", `{"Statement":`+rule("Allow", "GetObject")+`}`)
		w.putPolicy(strings.Replace(rule("Allow", "GetObject"), `"*"`, `{"AWS":"test:guest"}`, 1))
		public("false")
		w.ok("DELETE", "/bucket?policy", "")
		w.ok("PUT", "/bucket?acl", "", "X-Amz-Acl", "public-read")
		public("true")
	})
}

// An unreadable policy is not treated as an absent one.
func TestUnreadablePolicy(t *testing.T) {
	withBothACLModes(t, func(t *testing.T, w *world) {
		w.putPolicy(rule("Allow", "GetObject"))
		w.Fail = func(req *web.Request) int {
			if _, p, _ := req.Swift(); p.IsContainer() {
				return http.StatusInternalServerError
			}
			return 0
		}
		w.wantStatus(503, "guest", "GET", "/bucket/o", "")
		w.wantStatus(503, "tester", "PUT", "/bucket/o", "data")
		w.Fail = nil
		w.Set("bucket", policySysmeta, "nonsense")
		w.wantStatus(403, "tester", "GET", "/bucket/o", "")
		w.wantStatus(403, "guest", "GET", "/bucket/o", "")
		w.ok("DELETE", "/bucket?policy", "")
		w.wantStatus(200, "tester", "GET", "/bucket/o", "")
	})
}

// native sends a Swift API request.
func (w *world) native(user, method, path string, header ...string) int {
	req := filtertest.Request(method, path, header...)
	if req.Header.Get("X-Copy-From") == "" {
		req.Body, req.ContentLength = strings.NewReader("x"), 1
	}
	if user != "" {
		req.Proof = &web.Proof{AccessKey: "test:" + user}
	}
	return filtertest.Do(w.h, req).Status
}

func TestPolicyInSwiftAPI(t *testing.T) {
	filtertest.TrackBodies(t)
	w := newWorldWithAuth(t, users, anySignature)
	w.ok("PUT", "/bucket", "")
	w.ok("PUT", "/other", "")
	w.native("tester", "PUT", "/v1/a/bucket+segments")
	for _, name := range []string{"bucket", "bucket+segments", "other"} {
		w.Set(name, "X-Container-Read", "test:guest,.r:*", "X-Container-Write", "test:guest")
	}
	w.ok("PUT", "/bucket/o", "data")
	w.native("tester", "PUT", "/v1/a/bucket+segments/o")
	w.native("tester", "PUT", "/v1/a/other/o")
	signed := func() int { // as a TempURL
		req := filtertest.Request("GET", "/v1/a/bucket/o")
		req.AuthorizeOverride = true
		req.Authorize = func(context.Context, *web.Request) *web.Response { return nil }
		return filtertest.Do(w.h, req).Status
	}
	requests := []struct {
		method, path string
		header       []string
	}{
		{"GET", "bucket/o", nil}, {"HEAD", "bucket/o", nil}, {"PUT", "bucket/n", nil}, {"POST", "bucket/o", nil},
		{"GET", "bucket+segments/o", nil},
		{"PUT", "other/n", []string{"X-Copy-From", "bucket/o"}},
		{"COPY", "bucket/o", []string{"Destination", "other/n"}},
		{"COPY", "other/o", []string{"Destination", "bucket/n"}},
	}
	try := func(user string, denied bool) {
		t.Helper()
		for _, r := range requests {
			if got := w.native(user, r.method, "/v1/a/"+r.path, r.header...); (got == 403) != denied || !denied && got/100 != 2 {
				t.Errorf("%s: %s %s %v: %d", user, r.method, r.path, r.header, got)
			}
		}
	}
	try("guest", false)
	w.putPolicy(rule("Allow", "GetObject"))
	try("guest", false)
	if got := signed(); got != 200 {
		t.Errorf("TempURL: %d", got)
	}
	w.putPolicy(rule("Deny", "GetObject"))
	try("guest", true)
	if got := w.native("tester", "GET", "/v1/a/bucket/o"); got != 403 {
		t.Errorf("the owner reads: %d", got)
	}
	w.putPolicy(rule("Deny", "DeleteObject"))
	try("guest", true)
	try("tester", false)
	if got := signed(); got != 403 {
		t.Errorf("TempURL: %d", got)
	}
	if got := w.native("", "GET", "/v1/a/bucket/o"); got != 403 {
		t.Errorf("anonymous: %d", got)
	}
	if got := w.native("guest", "GET", "/v1/a/other/o"); got != 200 {
		t.Errorf("another container: %d", got)
	}
}

// Every operation has a valid policy action.
func TestActions(t *testing.T) {
	for _, r := range append([]resource{bucketResource, objectResource}, subresources...) {
		for method, op := range r.methods {
			for _, key := range []string{"", "key"} {
				if key == "" && op.scope == objectScope || key != "" && op.scope == bucketScope {
					continue
				}
				c := &call{client: filtertest.Request(method, "/"), key: key, query: map[string][]string{"versionId": {"1"}}}
				name := c.action(r)
				if name == eachKey && r.param == "delete" {
					continue
				}
				text := `{"Statement":{"Effect":"Deny","Principal":"*","Action":"s3:` + name + `","Resource":"*"}}`
				if _, err := accesspolicy.Parse([]byte(text), "b"); err != nil || name == "" || name == eachKey {
					t.Errorf("%s of %s, with key %q: %q %v", method, r.name, key, name, err)
				}
			}
		}
	}
}

// A symlink to another bucket grants no access there and bypasses no Deny.
func TestPolicyAndLinks(t *testing.T) {
	filtertest.TrackBodies(t)
	w := newWorldWithAuth(t, users, anySignature)
	for _, name := range []string{"/bucket", "/other"} {
		w.ok("PUT", name, "")
		w.ok("PUT", name+"/o", "data")
	}
	link := func(from, to string) {
		t.Helper()
		req := filtertest.Request("PUT", "/v1/a/"+from, "X-Symlink-Target", to, "Content-Length", "0")
		req.Proof = &web.Proof{AccessKey: "test:tester"}
		if got := filtertest.Do(w.h, req); got.Status != 201 {
			t.Fatal(got)
		}
	}
	link("bucket/link", "other/o")
	link("other/link", "bucket/o")
	w.putPolicy(rule("Allow", "GetObject"))
	w.wantStatus(200, "guest", "GET", "/bucket/o", "")
	w.wantStatus(403, "guest", "GET", "/bucket/link", "")
	w.wantStatus(200, "tester", "GET", "/bucket/link", "")
	w.Set("other", "X-Container-Read", "test:guest")
	w.wantStatus(200, "guest", "GET", "/bucket/link", "")
	w.Set("bucket", "X-Container-Read", "test:guest")
	w.wantStatus(200, "guest", "GET", "/other/link", "")
	link("bucket/inner", "bucket/secret")
	w.ok("PUT", "/bucket/secret", "data")
	w.putPolicy(`{"Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::bucket/secret"}`)
	w.wantStatus(200, "guest", "GET", "/bucket/o", "")
	w.wantStatus(403, "guest", "GET", "/bucket/inner", "")
	w.wantStatus(403, "guest", "GET", "/other/link", "")
	w.wantStatus(200, "guest", "GET", "/other/o", "")
}

// For a repeated header, both the policy and the operation use the first value.
func TestDoubledHeader(t *testing.T) {
	withBothACLModes(t, func(t *testing.T, w *world) {
		w.putPolicy(rule("Allow", "PutObject", condition(`"StringEquals":{"s3:x-amz-acl":"private"}`)))
		w.wantStatus(200, "guest", "PUT", "/bucket/n", "x", "X-Amz-Acl", "private")
		w.wantStatus(403, "guest", "PUT", "/bucket/n", "x", "X-Amz-Acl", "public-read", "X-Amz-Acl", "private")
	})
}

func TestPolicyOfUploads(t *testing.T) {
	withBothACLModes(t, func(t *testing.T, w *world) {
		w.wantStatus(403, "guest", "POST", "/bucket/up?uploads", "")
		w.putPolicy(rule("Allow", "PutObject"))
		begin := func() string {
			_, id, _ := strings.Cut(w.as("guest", "POST", "/bucket/up?uploads", "").Body, "<UploadId>")
			id, _, _ = strings.Cut(id, "<")
			w.wantStatus(200, "guest", "PUT", "/bucket/up?partNumber=1&uploadId="+id, "part")
			return "/bucket/up?uploadId=" + id
		}
		upload := begin()
		w.wantStatus(403, "guest", "GET", upload, "")
		w.wantStatus(403, "guest", "DELETE", upload, "")
		w.wantStatus(200, "guest", "POST", upload, "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>"+
			partMD5+"</ETag></Part></CompleteMultipartUpload>")
		if _, ok := w.Object("bucket/up"); !ok { // with S3 grants, only its writer could read it
			t.Error("there is no object")
		}
		w.putPolicy(rule("Allow", "PutObject"), rule("Allow", "AbortMultipartUpload"))
		w.wantStatus(204, "guest", "DELETE", begin(), "")
	})
}

const partMD5 = "f4c9385f1902f7334b00b9b4ecd164de" // of "part"

// A POST upload needs the same permissions as a PUT.
func TestPolicyOfForms(t *testing.T) {
	withBothACLModes(t, func(t *testing.T, w *world) {
		send := func(tags bool) int {
			text := "--x\r\nContent-Disposition: form-data; name=\"key\"\r\n\r\nform\r\n"
			if tags {
				text += "--x\r\nContent-Disposition: form-data; name=\"tagging\"\r\n\r\n" +
					"<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>\r\n"
			}
			text += "--x\r\nContent-Disposition: form-data; name=\"file\"; filename=\"f\"\r\n\r\ndata\r\n--x--\r\n"
			return w.as("", "POST", "/bucket", text, "Content-Type", "multipart/form-data; boundary=x", "Referer", "http://x/").Status
		}
		if got := send(false); got != 403 {
			t.Errorf("without a policy: %d", got)
		}
		w.putPolicy(rule("Allow", "PutObject", condition(`"StringEquals":{"aws:Referer":"http://x/"}`)))
		if got := send(false); got != 204 {
			t.Errorf("allowed: %d", got)
		}
		if got := send(true); got != 403 {
			t.Errorf("with tags: %d", got)
		}
		w.putPolicy(rule("Allow", "PutObject"), rule("Allow", "PutObjectTagging", condition(`"StringEquals":{"s3:RequestObjectTag/a":"b"}`)))
		if got := send(true); got != 204 {
			t.Errorf("with tags that are allowed: %d", got)
		}
	})
}

// An auth filter that allows no overrides decides anew about the sub-requests of an operation that a policy has allowed.
func TestDenyAppliesBehindLinkWithoutOverrides(t *testing.T) {
	w := newWorldWithAuth(t, strings.Replace(users, "[filter:auth]", "[filter:auth]\nallow_overrides = false", 1), anySignature)
	w.ok("PUT", "/bucket", "")
	w.ok("PUT", "/bucket/o", "data")
	w.ok("PUT", "/bucket/secret", "data")
	w.nativePut("tester", "bucket/link", "", "X-Symlink-Target", "bucket/secret")
	w.Set("bucket", "X-Container-Read", "test:guest")
	w.putPolicy(rule("Allow", "GetObject") + "," + keyRule("Deny", "GetObject", "secret"))
	w.wantStatus(http.StatusOK, "guest", "GET", "/bucket/o", "")
	w.wantStatus(http.StatusForbidden, "guest", "GET", "/bucket/link", "")
}
