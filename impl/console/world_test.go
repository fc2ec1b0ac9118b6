package console_test

import (
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"apus/cmd/aio"
	"apus/cmd/aio/aiotest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// browser sends requests to a console, and keeps its cookies.
type browser struct {
	t       testing.TB
	cluster *aio.Cluster
	client  *http.Client
}

// start returns the owner of a new cluster with the bucket "data".
func start(t testing.TB, cfg aio.Config) browser {
	cfg.Console = "127.0.0.1:0"
	b := browser{t: t, cluster: aiotest.Start(t, cfg)}.anonymous()
	b.want(200, "POST /login", "access_key", b.cluster.AccessKey, "secret_key", b.cluster.SecretKey)
	b.want(200, "POST /bucket/create", "bucket", "data")
	return b
}

func (b browser) anonymous() browser {
	jar, _ := cookiejar.New(nil)
	b.client = &http.Client{Jar: jar, Transport: &http.Transport{MaxIdleConnsPerHost: 8}}
	b.t.Cleanup(b.client.CloseIdleConnections)
	return b
}

type response struct {
	*http.Response
	text string
}

// send sends a request as the console's script does.
func (b browser) send(request, body string, headers ...string) response {
	return b.at(b.cluster.ConsoleURL, request, body, headers...)
}

func (b browser) at(server, request, body string, headers ...string) response {
	method, path, _ := strings.Cut(request, " ")
	req, err := http.NewRequestWithContext(b.t.Context(), method, server+path, strings.NewReader(body))
	require.NoError(b.t, err)
	for pair := range slices.Chunk(append([]string{"X-Console", "1"}, headers...), 2) {
		req.Header.Set(pair[0], pair[1])
	}
	resp, err := b.client.Do(req)
	require.NoError(b.t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	require.NoError(b.t, err)
	return response{resp, string(text)}
}

func query(params ...string) string {
	values := url.Values{}
	for pair := range slices.Chunk(params, 2) {
		values.Add(pair[0], pair[1])
	}
	return "?" + values.Encode()
}

// want sends a request with parameters, and returns the text of its response.
func (b browser) want(status int, request string, params ...string) string {
	b.t.Helper()
	r := b.send(request+query(params...), "")
	require.Equal(b.t, status, r.StatusCode, "%s %q: %s", request, params, r.text)
	return r.text
}

// api sends a request to the Swift API as an owner, with a path below the account.
func (b browser) api(request string, headers ...string) http.Header {
	b.t.Helper()
	method, path, _ := strings.Cut(request, " ")
	token := b.at(b.cluster.Endpoint, "GET /auth/v1.0", "", "X-Auth-User", "test:tester", "X-Auth-Key", "testing").Header.Get("X-Auth-Token")
	r := b.at(b.cluster.Endpoint, method+" /v1/AUTH_test"+path, "", append(headers, "X-Auth-Token", token)...)
	require.Less(b.t, r.StatusCode, 300, r.text)
	return r.Header
}

func (b browser) upload(bucket, key, contentType, content string) {
	b.t.Helper()
	r := b.send("PUT /upload"+query("bucket", bucket, "key", key), content, "X-Object-Type", contentType)
	require.Equal(b.t, 200, r.StatusCode, r.text)
}

// s3 signs a request as the owner, changes it, sends it and returns its status.
func (b browser) s3(request string, h http.Header, change func(*http.Request)) int {
	method, path, _ := strings.Cut(request, " ")
	req, err := http.NewRequestWithContext(b.t.Context(), method, b.cluster.Endpoint+path, nil)
	require.NoError(b.t, err)
	req.Header, h["X-Amz-Content-Sha256"] = h, []string{"UNSIGNED-PAYLOAD"}
	keys := aws.Credentials{AccessKeyID: b.cluster.AccessKey, SecretAccessKey: b.cluster.SecretKey}
	require.NoError(b.t, v4.NewSigner().SignHTTP(req.Context(), keys, req, "UNSIGNED-PAYLOAD", "s3", "us-east-1", time.Now()))
	change(req)
	resp, err := b.client.Do(req)
	require.NoError(b.t, err)
	require.NoError(b.t, resp.Body.Close())
	return resp.StatusCode
}
