package console_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/cmd/aio"
	"apus/cmd/aio/aiotest"
	"apus/impl/host/real"
	"apus/impl/s3/iamapi"
)

var pages = []string{
	"/", "/browse?bucket=data", "/browse?bucket=data&deleted=1", "/object?bucket=data&key=k", "/content?bucket=data&key=k", "/settings?bucket=data",
	"/zip?bucket=data", "/groups", "/roles", "/users", "/user?name=u", "/policies", "/policy?arn=" + iamapi.PolicyARN("admin"), "/cluster", "/requests",
}

// createUser creates the user u, who may use some buckets, and logs it in.
func (b browser) createUser(buckets string) browser {
	next := b.want(200, "POST /user/create", "name", "u", "access", "buckets", "buckets", buckets)
	fields := regexp.MustCompile(`<input readonly value="([^"]+)"`).FindAllStringSubmatch(b.send("GET "+next, "", "X-Console", "").text, -1)
	require.Len(b.t, fields, 2)
	assert.NotContains(b.t, b.send("GET "+next, "", "X-Console", "").text, fields[1][1], "a secret is shown once")
	u := b.anonymous()
	u.want(200, "POST /login", "access_key", fields[0][1], "secret_key", fields[1][1])
	return u
}

func TestEveryPageNeedsItsRight(t *testing.T) {
	owner := start(t, aio.Config{})
	owner.upload("data", "k", "text/plain", "content")
	limited, stranger := owner.createUser("other"), owner.anonymous()
	for _, page := range pages {
		r := owner.send("GET "+page, "")
		assert.Equal(t, 200, r.StatusCode, "%s: %s", page, r.text)
		assert.Contains(t, r.Header.Get("Content-Security-Policy"), "default-src 'none'", page)
		assert.Equal(t, "no-store", r.Header.Get("Cache-Control"), page)
		assert.Equal(t, 401, stranger.send("GET "+page, "").StatusCode, page)
		if r = limited.send("GET "+page, ""); page == "/" {
			assert.NotContains(t, r.text, "bucket=data")
		} else if r.StatusCode != 403 {
			assert.Contains(t, r.text, "is not authorized", page)
		}
	}
	limited.want(403, "POST /action", "do", "AttachUserPolicy", "UserName", "u", "PolicyArn", iamapi.PolicyARN("admin"))
	limited.want(403, "POST /settings/quota", "bucket", "data", "size", "1", "unit", "GiB")
}

func TestSessionEnds(t *testing.T) {
	owner := start(t, aio.Config{Nodes: 1})
	u := owner.createUser("data")
	owner.want(200, "POST /action", "do", "UpdateUser", "UserName", "u", "Status", "Inactive")
	owner.want(200, "POST /action", "do", "UpdateUser", "UserName", "u", "Status", "Active")
	u.want(401, "GET /")

	cookie := owner.send("GET /", "").Request.Header.Get("Cookie")
	assert.Equal(t, 200, owner.anonymous().send("GET /", "", "Cookie", cookie).StatusCode)
	owner.want(200, "POST /logout")
	assert.Equal(t, 401, owner.anonymous().send("GET /", "", "Cookie", cookie).StatusCode)
}

func TestLoginAttemptsAreLimited(t *testing.T) {
	b := start(t, aio.Config{Nodes: 1}).anonymous()
	for i := range 40 { // any page can send these
		b.want(400, "GET /oidc/callback", "state", strconv.Itoa(i))
	}
	for range 5 {
		b.want(403, "POST /login", "access_key", b.cluster.AccessKey, "secret_key", "wrong")
	}
	b.want(429, "POST /login", "access_key", b.cluster.AccessKey, "secret_key", b.cluster.SecretKey)
	for _, next := range []string{"//example.com", "https://example.com", `/\example.com`, "/\t/example.com"} {
		assert.Equal(t, "/", b.want(200, "POST /login", "access_key", "test:tester", "secret_key", "testing", "next", next))
	}
}

func TestOtherOriginsChangeNothing(t *testing.T) {
	b := start(t, aio.Config{Nodes: 1})
	for _, header := range [][]string{{"Sec-Fetch-Site", "same-site"}, {"Sec-Fetch-Site", "cross-site"}, {"Origin", b.cluster.Endpoint}, {"Origin", "null"}} {
		assert.Equal(t, 403, b.send("POST /bucket/delete?bucket=data", "", header...).StatusCode, header)
	}
	b.want(404, "GET /bucket/delete", "bucket", "data")
	b.want(200, "GET /browse", "bucket", "data")
}

func TestStoredContentStaysData(t *testing.T) {
	b := start(t, aio.Config{Nodes: 1})
	const markup = `"><script>alert(1)</script>`
	for _, contentType := range []string{"text/html", "image/svg+xml", "text/javascript", "image/png, text/html"} {
		b.upload("data", markup, contentType, markup)
		assert.NotContains(t, b.want(200, "GET /browse", "bucket", "data"), "<script>alert")
		assert.NotContains(t, b.want(200, "GET /object", "bucket", "data", "key", markup), "<script>alert")
		r := b.send("GET /content"+query("bucket", "data", "key", markup, "inline", "1"), "")
		assert.Equal(t, markup, r.text)
		assert.Equal(t, "application/octet-stream", r.Header.Get("Content-Type"), contentType)
		assert.Contains(t, r.Header.Get("Content-Security-Policy"), "sandbox;")
	}
}

func TestMultipartUpload(t *testing.T) {
	b := start(t, aio.Config{Nodes: 1})
	subject := []string{"bucket", "data", "key", "k"}
	subject = append(subject, "upload", b.want(200, "POST /upload/start", subject...))
	etag := b.send("PUT /upload"+query(append(subject, "part", "1")...), "content").text
	b.want(200, "POST /upload/complete", append(subject, "etag", etag)...)
	assert.Equal(t, "content", b.want(200, "GET /content", subject...))
}

// A stored page can make the browser send the cookie to the S3 endpoint, and can read the response.
func TestS3DoesNotEchoTheSession(t *testing.T) {
	b, now := start(t, aio.Config{Nodes: 1}), time.Now().UTC().Format("20060102T150405Z")
	r := b.at(b.cluster.Endpoint, "GET /data"+query("X-Amz-Algorithm", "AWS4-HMAC-SHA256", "X-Amz-Date", now, "X-Amz-Expires", "60", "X-Amz-SignedHeaders", "cookie;host",
		"X-Amz-Credential", b.cluster.AccessKey+"/"+now[:8]+"/us-east-1/s3/aws4_request", "X-Amz-Signature", strings.Repeat("0", 64)), "")
	require.Len(t, r.Request.Cookies(), 1)
	assert.Contains(t, r.text, "SignatureDoesNotMatch")
	assert.NotContains(t, r.text, r.Request.Cookies()[0].Value)
}

func TestRestoreDestroysNoVersion(t *testing.T) {
	b := start(t, aio.Config{Nodes: 1})
	b.want(200, "POST /settings/versioning", "bucket", "data", "status", "Enabled")
	b.upload("data", "k", "text/plain", "first")
	subject := []string{"bucket", "data", "key", "k", "version", b.api("HEAD /data/k").Get("X-Object-Version-Id")}
	b.want(200, "POST /settings/versioning", "bucket", "data", "status", "Suspended")
	b.upload("data", "k", "text/plain", "second")
	b.want(409, "POST /version/restore", subject...)
	b.want(200, "POST /settings/versioning", "bucket", "data", "status", "Enabled")
	b.want(200, "POST /version/restore", subject...)
	assert.Equal(t, "first", b.want(200, "GET /content", subject[:4]...))
}

func TestWhoCanRead(t *testing.T) {
	b := start(t, aio.Config{Nodes: 1})
	check := func(badge, sentence string) {
		t.Helper()
		page := b.want(200, "GET /settings", "bucket", "data")
		assert.Contains(t, page, badge+"</span>", sentence)
		assert.Contains(t, page, sentence)
	}
	for _, c := range [][3]string{
		{"GetObject", "data/*", "Anyone can read every object,"}, {"GetObjectVersion", "data/a*", "Anyone can read the versions of the keys a*,"},
		{"*", "data", "Anyone can list data, by"}, {"PutObject", "data/*", "Anyone can change every object,"}, {"PutBucketTagging", "data", "Anyone can make some requests"},
	} {
		b.want(200, "POST /settings/policy", "bucket", "data", "policy", `{"Statement":{"Effect":"Allow","Principal":"*","Action":"s3:`+c[0]+`","Resource":"arn:aws:s3:::`+c[1]+`"}}`)
		check("Public", c[2])
	}
	b.want(200, "POST /settings/policy", "bucket", "data")
	b.api("POST ", "X-Account-Access-Control", `{"read-only":["test:tester3"]}`)
	check("Private", "test:tester3")
	b.api("POST /data", "X-Container-Write", "*:*")
	check("Public", "write ACL in the Swift API is *:*")
}

// Whichever way a bucket has become public, it is not shown as private until the form has shut strangers out of both APIs.
func TestMakePrivate(t *testing.T) {
	configs := []aio.Config{{Nodes: 1}}
	if !real.Portable { // it has no directories
		cfg := aio.Config{Nodes: 1, Dir: t.TempDir(), Reconfigure: true}
		require.NoError(t, aiotest.Start(t, cfg).Close())
		conf := filepath.Join(cfg.Dir, "etc/proxy-server.conf")
		text, err := os.ReadFile(conf)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(conf, []byte(strings.Replace(string(text), "#s3api\n", "#s3api\ns3_acl = true\n", 1)), 0o600))
		configs = append(configs, cfg)
	}
	for _, cfg := range configs {
		owner := start(t, cfg)
		u := owner.createUser("none")
		owner.want(200, "POST /action", "do", "AttachUserPolicy", "UserName", "u", "PolicyArn", iamapi.PolicyARN("read-write"))
		for i, viewer := range []browser{owner, u} {
			bucket := "bucket" + strconv.Itoa(i)
			owner.want(200, "POST /bucket/create", "bucket", bucket)
			owner.upload(bucket, "k", "text/plain", "content")
			require.Equal(t, 200, owner.s3("PUT /"+bucket+"?acl", http.Header{"X-Amz-Acl": {"public-read"}}, func(*http.Request) {}))
			owner.api("POST /"+bucket, "X-Container-Read", ".r:*,.rlistings,test2:tester2", "X-Container-Write", "test:tester3")
			stranger := func(path string) int { return owner.at(owner.cluster.Endpoint, "GET "+path+bucket+"/k", "").StatusCode }
			require.Equal(t, 200, stranger("/v1/AUTH_test/"))
			assert.NotContains(t, viewer.want(200, "GET /settings", "bucket", bucket), "Private</span>")

			viewer.want(200, "POST /settings/public", "bucket", bucket)
			assert.Contains(t, viewer.want(200, "GET /settings", "bucket", bucket), "Private</span>")
			assert.Equal(t, 401, stranger("/v1/AUTH_test/"))
			assert.GreaterOrEqual(t, stranger("/"), 400)
			h := owner.api("HEAD /" + bucket)
			assert.Contains(t, h.Get("X-Container-Read"), "test2:tester2")
			assert.Equal(t, "test:tester3", h.Get("X-Container-Write"))
		}
	}
}

func TestHeadlineFollowsTheSwitches(t *testing.T) {
	b := start(t, aio.Config{})
	for i, headline := range []string{"Degraded", "Outage"} {
		b.want(200, "POST /action", "do", "SetNode", "Target", strconv.Itoa(i+1), "Change", "stop")
		assert.Contains(t, b.want(200, "GET /cluster"), "<strong>"+headline+"<")
	}
}

func TestClusterPageShowsTheErrorOfATarget(t *testing.T) {
	hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) }))
	defer hook.Close()
	b := start(t, aio.Config{Nodes: 1, Targets: []aio.Target{{Name: "hook", URL: hook.URL}}})
	require.Equal(t, 200, b.s3("PUT /data?notification", http.Header{}, func(r *http.Request) {
		r.Body = io.NopCloser(strings.NewReader("<NotificationConfiguration><QueueConfiguration><Queue>arn:aws:sqs:::hook</Queue>" +
			"<Event>s3:ObjectCreated:*</Event></QueueConfiguration></NotificationConfiguration>"))
	}))
	b.upload("data", "key", "text/plain", "text")
	row := regexp.MustCompile(`(?s)<td>hook</td><td class="number">1<.*\ds ago</td><td>the webhook has responded with 502`)
	require.Eventually(t, func() bool { return row.MatchString(b.want(200, "GET /cluster")) }, time.Minute, 500*time.Millisecond)
}

func TestRequestsSayWhyASignatureIsWrong(t *testing.T) {
	b := start(t, aio.Config{Nodes: 1})
	for reason, change := range map[string]func(*http.Request){
		"The method differs":      func(r *http.Request) { r.Method = "DELETE" },
		"The path differs":        func(r *http.Request) { r.URL.Path += "/" },
		"The query differs":       func(r *http.Request) { r.URL.RawQuery = "added=1" },
		"The header host differs": func(r *http.Request) { r.Host = "localhost:" + r.URL.Port() },
		"signed another text than": func(r *http.Request) {
			r.Header = http.Header{"Authorization": {"AWS " + b.cluster.AccessKey + ":d3Jvbmc="}, "Date": {time.Now().UTC().Format(http.TimeFormat)}}
		},
	} {
		require.Equal(t, 403, b.s3("GET /data/k", http.Header{}, change))
		assert.Contains(t, b.want(200, "GET /requests"), reason)
	}
}
