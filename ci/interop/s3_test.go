package interop

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"apus/ci/interop/peer"
	"apus/impl/tools/layout"
)

// s3User is an S3 client of one proxy.
type s3User struct {
	t           *testing.T
	url         string
	key, secret string
}

// s3Response is a response whose body has been read.
type s3Response struct {
	status int
	header http.Header
	body   string
}

func (u s3User) do(method, path, body string, header ...string) s3Response {
	u.t.Helper()
	req, err := http.NewRequestWithContext(u.t.Context(), method, u.url+path, strings.NewReader(body))
	if err != nil {
		u.t.Fatal(err)
	}
	for _, line := range header {
		name, value, _ := strings.Cut(line, ": ")
		req.Header.Set(name, value)
	}
	sum := sha256.Sum256([]byte(body))
	hash := hex.EncodeToString(sum[:])
	req.Header.Set("X-Amz-Content-Sha256", hash)
	creds := aws.Credentials{AccessKeyID: u.key, SecretAccessKey: u.secret}
	plain := func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true }
	if err := v4.NewSigner(plain).SignHTTP(u.t.Context(), creds, req, hash, "s3", "us-east-1", time.Now()); err != nil {
		u.t.Fatal(err)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		u.t.Fatal(err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		u.t.Fatal(err)
	}
	return s3Response{resp.StatusCode, resp.Header, string(text)}
}

// must is like do, but the request must succeed.
func (u s3User) must(method, path, body string, header ...string) s3Response {
	u.t.Helper()
	a := u.do(method, path, body, header...)
	if a.status/100 != 2 || strings.Contains(a.body, "<Error>") && !strings.Contains(a.body, "DeleteResult") {
		u.t.Fatalf("%s %s at %s: %d %s", method, path, u.url, a.status, a.body)
	}
	return a
}

// element returns the text of the first XML element with the given name.
func (a s3Response) element(name string) string {
	if m := regexp.MustCompile("<" + name + ">(.*?)</" + name + ">").FindStringSubmatch(a.body); m != nil {
		return strings.ReplaceAll(strings.ReplaceAll(m[1], "&#34;", `"`), "&quot;", `"`)
	}
	return ""
}

// TestS3 starts multipart uploads through a proxy of one implementation and completes them
// through the other, in buckets with versioning and S3 ACLs.
func TestS3(t *testing.T) {
	b, dir := requireInterop(t)
	proxies := implementations[:]
	c, err := peer.Up(t.Context(), b, peer.Plan{
		Dir: dir, Storage: []peer.Implementation{peer.Apus, peer.PythonSwift}, Proxies: proxies, Replicas: 2,
		Tune: func(l *layout.Cluster) {
			l.Filters = map[string][]string{"s3api": {"s3_acl = true", "min_segment_size = 1"}}
			peer.WaitForAllReplicas(l)
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		c.Down()
		if t.Failed() {
			t.Log(c.Logs())
		}
	})
	for i, begins := range proxies {
		t.Run(fmt.Sprintf("started at %s", begins), func(t *testing.T) {
			at := func(i int) s3User {
				return s3User{t, strings.TrimSuffix(c.Auth[i], "/auth/v1.0"), "test:tester", "testing"}
			}
			checkSharedBucket(t, "/of-"+string(begins), at(i), at(1-i), at(slices.Index(proxies, peer.Apus)))
		})
	}
	t.Run("null versions", func(t *testing.T) {
		at := func(kind peer.Implementation) s3User {
			return s3User{t, strings.TrimSuffix(c.Auth[slices.Index(proxies, kind)], "/auth/v1.0"), "test:tester", "testing"}
		}
		nullVersions(t, at(peer.Apus), at(peer.PythonSwift))
	})
}

// nullVersions checks that a Python Swift proxy can read an archived null version, a null
// delete marker and a link that was moved.
func nullVersions(t *testing.T, apus, python s3User) {
	const bucket, path = "/null-versions", "/null-versions/o"
	setStatus := func(status string) {
		apus.must("PUT", bucket+"?versioning",
			`<VersioningConfiguration xmlns="http://s3.amazonaws.com/doc/2006-03-01/"><Status>`+status+`</Status></VersioningConfiguration>`)
	}
	pythonSees := func(content string, versions, markers int) {
		t.Helper()
		got, list := python.do("GET", path, ""), python.must("GET", bucket+"?versions", "")
		if content != "" && (got.body != content || list.element("ETag") != got.header.Get("Etag")) || content == "" && got.status != http.StatusNotFound ||
			strings.Count(list.body, "<Version>") != versions || strings.Count(list.body, "<DeleteMarker>") != markers {
			t.Errorf("want %q with %d versions and %d markers; got %d %q and %s", content, versions, markers, got.status, got.body, list.body)
		}
	}
	apus.must("PUT", bucket, "")
	apus.must("PUT", path, "null version")
	setStatus("Enabled")
	apus.must("DELETE", path+"?versionId="+apus.must("PUT", path, "deleted").header.Get("X-Amz-Version-Id"), "")
	pythonSees("null version", 1, 0)
	// The copy inherits the metadata of the null version, and must not be replaced with it.
	python.must("PUT", path, "", "X-Amz-Copy-Source: "+path, "X-Amz-Metadata-Directive: REPLACE")
	setStatus("Suspended")
	apus.must("DELETE", path, "")
	pythonSees("", 1, 1)
	apus.must("DELETE", path+"?versionId=null", "")
	pythonSees("null version", 1, 0)
}

// checkSharedBucket uploads an object twice and deletes the second version. The deletion goes
// through apus, because after deleting it Python Swift shows no version of a multipart object.
func checkSharedBucket(t *testing.T, bucket string, one, other, apus s3User) {
	one.must("PUT", bucket, "")
	one.must("PUT", bucket+"?versioning", `<VersioningConfiguration xmlns="http://s3.amazonaws.com/doc/2006-03-01/"><Status>Enabled</Status></VersioningConfiguration>`)
	first := multipartUpload(t, bucket+"/a/b", one, other, "X-Amz-Acl: public-read")
	checkObject(t, bucket, first, true, one, other)
	second := multipartUpload(t, bucket+"/a/b", other, one)
	checkObject(t, bucket, second, false, one, other)
	apus.must("DELETE", bucket+"/a/b?versionId="+second.header.Get("X-Amz-Version-Id"), "")
	checkObject(t, bucket, first, true, one, other)
	one.must("PUT", bucket+"/copy", "", "X-Amz-Copy-Source: "+bucket+"/a/b")
	if got := other.must("GET", bucket+"/copy", "").body; got != "hello world" {
		t.Errorf("the copy is %q", got)
	}
}

// multipartUpload starts a multipart upload through one proxy and completes it through the
// other. It returns the response to a subsequent HEAD.
func multipartUpload(t *testing.T, path string, one, other s3User, header ...string) s3Response {
	t.Helper()
	id := one.must("POST", path+"?uploads=", "", append(header, "Content-Type: text/x", "X-Amz-Meta-Color: blue")...).element("UploadId")
	list := ""
	for i, part := range []string{"hello ", "world"} {
		u := []s3User{one, other}[i]
		etag := u.must("PUT", fmt.Sprintf("%s?partNumber=%d&uploadId=%s", path, i+1, id), part).header.Get("Etag")
		list += fmt.Sprintf("<Part><PartNumber>%d</PartNumber><ETag>%s</ETag></Part>", i+1, etag)
	}
	etag := other.must("POST", path+"?uploadId="+id, `<CompleteMultipartUpload xmlns="http://s3.amazonaws.com/doc/2006-03-01/">`+list+"</CompleteMultipartUpload>").element("ETag")
	head := one.must("HEAD", path, "")
	if h := head.header; h.Get("Etag") != etag || !strings.HasSuffix(etag, `-2"`) || h.Get("Content-Type") != "text/x" || h.Get("X-Amz-Meta-Color") != "blue" {
		t.Errorf("an upload completed with ETag %s has headers %v", etag, h)
	}
	return head
}

// checkObject reads an object through all proxies, as its owner and as a user who may read
// only public objects.
func checkObject(t *testing.T, bucket string, want s3Response, public bool, proxies ...s3User) {
	t.Helper()
	for _, u := range proxies {
		got := u.must("GET", bucket+"/a/b", "")
		for _, name := range []string{"Etag", "X-Amz-Version-Id", "Content-Type"} {
			if got.body != "hello world" || got.header.Get(name) != want.header.Get(name) {
				t.Errorf("at %s %q has the %s %q, not %q", u.url, got.body, name, got.header.Get(name), want.header.Get(name))
			}
		}
		if listed := u.must("GET", bucket, "").element("ETag"); listed != want.header.Get("Etag") {
			t.Errorf("at %s %s is listed as %s", u.url, want.header.Get("Etag"), listed)
		}
		if acl := u.must("GET", bucket+"/a/b?acl", ""); acl.element("ID") != "test:tester" || strings.Contains(acl.body, "AllUsers") != public {
			t.Errorf("at %s public is %v, but the ACL %s", u.url, public, acl.body)
		}
		u.key, u.secret = "test:tester3", "testing3"
		if status := u.do("GET", bucket+"/a/b", "").status; (status == http.StatusOK) != public {
			t.Errorf("at %s public is %v, and others get %d", u.url, public, status)
		}
	}
}
