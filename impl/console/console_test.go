package console_test

import (
	"regexp"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/cmd/aio"
	"apus/impl/client/iamapi"
)

var pages = []string{
	"/", "/browse?bucket=data", "/browse?bucket=data&deleted=1", "/object?bucket=data&key=k", "/content?bucket=data&key=k", "/settings?bucket=data",
	"/users", "/user?name=u", "/policies", "/policy?arn=" + iamapi.PolicyARN("admin"), "/cluster", "/requests",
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
	u.want(401, "GET /")

	cookie := owner.send("GET /", "").Request.Header.Get("Cookie")
	assert.Equal(t, 200, owner.anonymous().send("GET /", "", "Cookie", cookie).StatusCode)
	owner.want(200, "POST /logout")
	assert.Equal(t, 401, owner.anonymous().send("GET /", "", "Cookie", cookie).StatusCode)
}

func TestLoginAttemptsAreLimited(t *testing.T) {
	b := start(t, aio.Config{Nodes: 1}).anonymous()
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
