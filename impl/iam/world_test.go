package iam_test

import (
	"crypto/md5"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"apus/cmd/aio"
	"apus/cmd/aio/aiotest"
	"apus/impl/client/iamclient"
	"apus/impl/host/real"
	"apus/impl/s3/iamapi"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// client is one set of credentials, in all APIs of a cluster.
type client struct {
	t       testing.TB
	cluster *aio.Cluster
	keys    iamapi.Credentials
	token   string // of the Swift API
	log     *logBuffer
}

type logBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (b *logBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *logBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

// start returns the owner of the account "test" in a new cluster with the buckets data and other. They have the keys
// in/a and out/b, whose content is their name.
func start(t testing.TB, cfg aio.Config) client {
	log := &logBuffer{}
	cfg.Log = log
	cluster := aiotest.Start(t, cfg)
	c := client{t: t, cluster: cluster, log: log}.with(cluster.AccessKey, cluster.SecretKey)
	c.want(200, "PUT /data", "")
	c.want(200, "PUT /other", "")
	for _, path := range []string{"/data/in/a", "/data/out/b", "/other/in/a"} {
		c.want(200, "PUT "+path, path)
	}
	return c
}

func oneNode() aio.Config { return aio.Config{Nodes: 1} }

func (c client) with(key, secret string) client {
	c.keys, c.token = iamapi.Credentials{AccessKeyID: key, SecretAccessKey: secret}, ""
	return c
}

func (c client) api() *iamclient.Client {
	return &iamclient.Client{Endpoint: c.cluster.Endpoint, HTTP: c.cluster.Client(), Clock: real.Clock{}, Credentials: c.keys}
}

func (c client) call(action string, params ...string) *iamapi.Result {
	c.t.Helper()
	r, err := c.api().Call(c.t.Context(), action, params...)
	require.NoError(c.t, err, action)
	return r
}

func (c client) refused(code, action string, params ...string) {
	c.t.Helper()
	_, err := c.api().Call(c.t.Context(), action, params...)
	assert.True(c.t, iamapi.HasCode(err, code), "%s: got %v, want %s", action, err, code)
}

// user creates a user with a key, and with ready-made policies or the documents of inline ones.
func (c client) user(name string, policies ...string) client {
	c.t.Helper()
	c.call("CreateUser", "UserName", name)
	for i, p := range policies {
		if strings.HasPrefix(p, "{") {
			c.call("PutUserPolicy", "UserName", name, "PolicyName", fmt.Sprint("p", i), "PolicyDocument", p)
		} else {
			c.call("AttachUserPolicy", "UserName", name, "PolicyArn", iamapi.PolicyARN(p))
		}
	}
	key := c.call("CreateAccessKey", "UserName", name).AccessKey
	return c.with(key.AccessKeyID, key.SecretAccessKey)
}

func (c client) session(action string, params ...string) client {
	c.t.Helper()
	c.keys, c.token = *c.call(action, params...).Credentials, ""
	return c
}

// document returns a policy with the given statements.
func document(statements ...string) string {
	return `{"Version":"2012-10-17","Statement":[` + strings.Join(statements, ",") + `]}`
}

func statement(effect, action, resource string) string {
	if resource != "*" && !strings.HasPrefix(resource, "arn:") {
		resource = "arn:aws:s3:::" + resource
	}
	return fmt.Sprintf(`{"Effect":%q,"Action":%q,"Resource":%q}`, effect, action, resource)
}

func trusting(principal string) string {
	return document(`{"Effect":"Allow","Action":"sts:AssumeRole","Principal":{"AWS":"` + principal + `"}}`)
}

type response struct {
	status int
	header http.Header
	body   string
}

func (c client) signing() aws.Credentials {
	return aws.Credentials{AccessKeyID: c.keys.AccessKeyID, SecretAccessKey: c.keys.SecretAccessKey, SessionToken: c.keys.SessionToken}
}

func (c client) request(request, body string, headers ...string) *http.Request {
	method, path, _ := strings.Cut(request, " ")
	req, err := http.NewRequestWithContext(c.t.Context(), method, c.cluster.Endpoint+path, strings.NewReader(body))
	require.NoError(c.t, err)
	for pair := range slices.Chunk(headers, 2) {
		req.Header.Set(pair[0], pair[1])
	}
	if c.token != "" {
		req.Header.Set("X-Auth-Token", c.token)
	} else if c.keys.AccessKeyID != "" {
		req.Header.Set("X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD")
		require.NoError(c.t, v4.NewSigner().SignHTTP(req.Context(), c.signing(), req, "UNSIGNED-PAYLOAD", "s3", "us-east-1", time.Now()))
	}
	return req
}

// do sends a request such as "GET /bucket/key". With a token, it is for the Swift API.
func (c client) do(request, body string, headers ...string) response {
	if c.token != "" && !strings.Contains(request, " /v1/") {
		request = strings.Replace(request, " /", " /v1/AUTH_test/", 1)
	}
	resp, err := c.cluster.Client().Do(c.request(request, body, headers...))
	require.NoError(c.t, err)
	defer resp.Body.Close()
	text, _ := io.ReadAll(resp.Body) // a denied segment ends the response early
	return response{resp.StatusCode, resp.Header, string(text)}
}

func (c client) want(status int, request, body string, headers ...string) response {
	c.t.Helper()
	r := c.do(request, body, headers...)
	assert.Equal(c.t, status, r.status, "%s %q: %s", request, headers, r.body)
	return r
}

func (c client) login() response {
	return c.with("", "").do("GET /auth/v1.0", "", "X-Auth-User", c.keys.AccessKeyID, "X-Auth-Key", c.keys.SecretAccessKey, "X-Amz-Security-Token", c.keys.SessionToken)
}

// swift returns the client with a token of the Swift API.
func (c client) swift() client {
	c.t.Helper()
	r := c.login()
	require.Equal(c.t, 200, r.status)
	c.token = r.header.Get("X-Auth-Token")
	return c
}

// presign returns a request that needs no credentials.
func (c client) presign(request string) string {
	req := c.with("", "").request(request+"?X-Amz-Expires=60", "")
	url, _, err := v4.NewSigner().PresignHTTP(req.Context(), c.signing(), req, "UNSIGNED-PAYLOAD", "s3", "us-east-1", time.Now())
	require.NoError(c.t, err)
	return req.Method + " " + strings.TrimPrefix(url, c.cluster.Endpoint)
}

func element(body, name string) string {
	_, text, _ := strings.Cut(body, "<"+name+">")
	text, _, _ = strings.Cut(text, "<")
	return text
}

// multipart uploads an object in one part, and returns the upload's ID.
func (c client) multipart(path string) string {
	c.t.Helper()
	id := element(c.want(200, "POST "+path+"?uploads", "").body, "UploadId")
	etag := c.want(200, "PUT "+path+"?partNumber=1&uploadId="+id, path).header.Get("ETag")
	parts := "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>" + etag + "</ETag></Part></CompleteMultipartUpload>"
	assert.NotContains(c.t, c.want(200, "POST "+path+"?uploadId="+id, parts).body, "<Error>")
	return id
}

func (c client) deleteObjects(bucket string, keys ...string) response {
	body := "<Delete><Object><Key>" + strings.Join(keys, "</Key></Object><Object><Key>") + "</Key></Object></Delete>"
	sum := md5.Sum([]byte(body))
	return c.do("POST /"+bucket+"?delete", body, "Content-MD5", base64.StdEncoding.EncodeToString(sum[:]))
}
