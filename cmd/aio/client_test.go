package aio_test

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/stretchr/testify/assert"
	"go.uber.org/goleak"

	"apus/cmd/aio"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// client sends S3 requests, without retries. They are unsigned if key is empty.
type client struct {
	t                   testing.TB
	cluster             *aio.Cluster
	key, secret, region string
}

func owner(t testing.TB, c *aio.Cluster) client {
	return client{t, c, c.AccessKey, c.SecretKey, c.Region}
}
func anonymous(t testing.TB, c *aio.Cluster) client { return client{t: t, cluster: c} }

type response struct {
	status int // 0 if there was no response
	header http.Header
	body   string
}

// do sends a request such as "GET /bucket/key". headers alternates names and values.
func (c client) do(request, body string, headers ...string) response {
	method, path, _ := strings.Cut(request, " ")
	req, err := http.NewRequestWithContext(c.t.Context(), method, c.cluster.Endpoint+path, strings.NewReader(body))
	if err != nil {
		return response{body: err.Error()}
	}
	for pair := range slices.Chunk(headers, 2) {
		req.Header.Set(pair[0], pair[1])
	}
	req.Host = cmp.Or(req.Header.Get("Host"), req.Host)
	req.Header.Del("Host")
	if req.Header.Get("Transfer-Encoding") == "chunked" {
		req.ContentLength = -1
	}
	if c.key != "" {
		service, payload := "s3", "UNSIGNED-PAYLOAD"
		if req.URL.Query().Get("Action") == "PutTarget" {
			service, payload = "iam", fmt.Sprintf("%x", sha256.Sum256([]byte(body)))
		}
		req.Header.Set("X-Amz-Content-Sha256", payload)
		keys := aws.Credentials{AccessKeyID: c.key, SecretAccessKey: c.secret}
		assert.NoError(c.t, v4.NewSigner().SignHTTP(req.Context(), keys, req, payload, service, c.region, time.Now()))
	}
	resp, err := c.cluster.Client().Do(req)
	if err != nil {
		return response{body: err.Error()}
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		return response{body: err.Error()}
	}
	return response{resp.StatusCode, resp.Header, string(text)}
}

// want is like do, and checks the status. It may be called from any goroutine.
func (c client) want(status int, request, body string, headers ...string) response {
	c.t.Helper()
	r := c.do(request, body, headers...)
	if r.status != status {
		c.t.Errorf("%s: status %d, want %d: %q", request, r.status, status, r.body)
	}
	return r
}

// login returns the storage URL and a token of the Swift API.
func login(t testing.TB, c *aio.Cluster) (url, token string) {
	t.Helper()
	r := anonymous(t, c).want(200, "GET "+strings.TrimPrefix(c.AuthURL, c.Endpoint), "", "X-Auth-User", c.SwiftUser, "X-Auth-Key", c.SwiftKey)
	return r.header.Get("X-Storage-Url"), r.header.Get("X-Auth-Token")
}

func oneBucket() []aio.Bucket { return []aio.Bucket{{Name: "bucket"}} }

// multipart uploads an object in one part with the given number.
func (c client) multipart(path string, part int, headers ...string) {
	c.t.Helper()
	_, id, _ := strings.Cut(c.want(200, "POST "+path+"?uploads", "", headers...).body, "<UploadId>")
	id, _, _ = strings.Cut(id, "<")
	etag := c.want(200, fmt.Sprintf("PUT %s?uploadId=%s&partNumber=%d", path, id, part), "data").header.Get("ETag")
	parts := fmt.Sprintf("<CompleteMultipartUpload><Part><PartNumber>%d</PartNumber><ETag>%s</ETag></Part></CompleteMultipartUpload>", part, etag)
	assert.NotContains(c.t, c.want(200, "POST "+path+"?uploadId="+id, parts).body, "<Error>")
}
