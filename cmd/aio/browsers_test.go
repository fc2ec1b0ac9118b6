package aio_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/cmd/aio"
	"apus/cmd/aio/aiotest"
)

const (
	allowOrigin = "Access-Control-Allow-Origin"
	// presigned is enough for a preflight, whose signature is not verified.
	presigned = "?AWSAccessKeyId=minioadmin&Signature=x&Expires=9999999999"
)

// wantAccess checks each way in which a page can use the keys of the first user.
func wantAccess(t *testing.T, c *aio.Cluster, origin string, want bool) {
	t.Helper()
	read := owner(t, c).do("GET /bucket", "", "Origin", origin)
	assert.Equal(t, want, read.header.Get(allowOrigin) != "", "%s reads", origin)
	for path, headers := range map[string]string{"/bucket/key": "Authorization", "/": "authorization", "/bucket/key" + presigned: ""} {
		if headers == "" && c.AccessKey != "minioadmin" {
			continue
		}
		preflight := anonymous(t, c).do("OPTIONS "+path, "", "Origin", origin, "Access-Control-Request-Method", "PUT", "Access-Control-Request-Headers", headers)
		assert.Equal(t, want, preflight.header.Get(allowOrigin) != "", "%s writes %s", origin, path)
	}
	for _, request := range []string{"POST /bucket/key?uploads", "GET /?Action=GetCallerIdentity"} {
		assert.Equal(t, want, owner(t, c).do(request, "", "Origin", origin).status != http.StatusForbidden, "%s: %s", origin, request)
	}
}

func TestBuiltInKeysAreForLocalPages(t *testing.T) {
	minio := []aio.User{{AccessKey: "minioadmin", SecretKey: "minioadmin"}}
	for name, tt := range map[string]struct {
		cfg           aio.Config
		admitsForeign bool
	}{
		"memory":        {},
		"directory":     {cfg: aio.Config{Dir: t.TempDir()}},
		"container":     {cfg: aio.Config{Dir: t.TempDir(), Reconfigure: true, Users: minio}},
		"chosen keys":   {aio.Config{Users: []aio.User{{AccessKey: "me", SecretKey: "secret"}}}, true},
		"chosen origin": {aio.Config{CORSOrigins: []string{"*"}}, true},
	} {
		t.Run(name, func(t *testing.T) {
			tt.cfg.Nodes, tt.cfg.Buckets = 1, oneBucket()
			c := aiotest.Start(t, tt.cfg)
			for _, origin := range []string{"http://localhost:3000", "https://app.localhost:8443", "http://127.0.0.1", "http://[::1]:80"} {
				wantAccess(t, c, origin, true)
			}
			for _, origin := range []string{"https://site.test", "http://localhost.site.test", "http://127.0.0.1.site.test", "null"} {
				wantAccess(t, c, origin, tt.admitsForeign)
			}
		})
	}
}

func TestBucketRulesWithBuiltInKeys(t *testing.T) {
	c := aiotest.Start(t, aio.Config{Dir: t.TempDir(), Nodes: 1, Buckets: oneBucket()})
	setRule := func(origin string) {
		owner(t, c).want(200, "PUT /bucket?cors", "<CORSConfiguration><CORSRule><AllowedOrigin>"+origin+"</AllowedOrigin><AllowedHeader>*</AllowedHeader>"+
			"<AllowedMethod>GET</AllowedMethod><AllowedMethod>PUT</AllowedMethod></CORSRule></CORSConfiguration>")
	}
	setRule("*")
	wantAccess(t, c, "https://site.test", false)
	setRule("https://site.test")
	preflight := anonymous(t, c).want(200, "OPTIONS /bucket/key"+presigned, "", "Origin", "https://site.test", "Access-Control-Request-Method", "PUT")
	assert.Equal(t, "https://site.test", preflight.header.Get(allowOrigin))
}

func TestForeignNamesOfLoopback(t *testing.T) {
	c := aiotest.Start(t, aio.Config{Nodes: 1, Console: "127.0.0.1:0", Domains: []string{"s3.test"}})
	for host, want := range map[string]int{
		"localhost:1": 200, "127.0.0.1:1:1": 200, "minio:9000": 200, "[::1]": 200, "10.0.0.1:1": 200, "S3.test.": 200, "host.docker.internal:1": 200,
		"site.test:1": 403, "localhost.site.test": 403, "mys3.test": 403,
	} {
		anonymous(t, c).want(want, "GET /auth/v1.0", "", "Host", host, "X-Auth-User", c.SwiftUser, "X-Auth-Key", c.SwiftKey)
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, c.ConsoleURL+"/login", nil)
		require.NoError(t, err)
		req.Host = host
		resp, err := c.Client().Do(req)
		require.NoError(t, err)
		require.NoError(t, resp.Body.Close())
		assert.Equal(t, want, resp.StatusCode, host)
	}
	c = aiotest.Start(t, aio.Config{Nodes: 1, Users: []aio.User{{AccessKey: "me", SecretKey: "secret"}}})
	owner(t, c).want(200, "GET /", "", "Host", "site.test")
}

func TestForeignNamesOfAllAddresses(t *testing.T) {
	c := aiotest.Start(t, aio.Config{Nodes: 1, Bind: "0.0.0.0", Console: "0.0.0.0:0", Domains: []string{"s3.test"}})
	const browser = "Mozilla/5.0 (X11; Linux x86_64)"
	for _, tt := range []struct {
		host   string
		header []string
		want   int
	}{
		{"site.test:1", []string{"Origin", "http://site.test:1"}, 403},
		{"site.test:1", []string{"Referer", "https://audit.example.org/hadoop/1/op_open/"}, 200},
		{"site.test:1", []string{"User-Agent", browser}, 403},
		{"site.test:1", []string{"User-Agent", "Boto3/1.40", "Accept-Language", ""}, 403},
		{"minio:9000", []string{"User-Agent", browser}, 200},
		{"s3.test:9000", []string{"User-Agent", browser}, 200},
		{"minio.default.svc:9000", []string{"User-Agent", "Boto3/1.40"}, 200},
		{"minio.default.svc:9000", []string{"User-Agent", "node", "Accept-Language", "*", "Sec-Fetch-Mode", "cors"}, 200},
		{"minio.default.svc:9000", []string{"User-Agent", browser, "Origin", "http://localhost:3000"}, 200},
	} {
		header := append([]string{"Host", tt.host}, tt.header...)
		assert.Equal(t, tt.want, owner(t, c).do("GET /", "", header...).status, header)
		login := anonymous(t, c).do("GET /auth/v1.0", "", append(header, "X-Auth-User", c.SwiftUser, "X-Auth-Key", c.SwiftKey)...)
		assert.Equal(t, tt.want, login.status, header)
	}
	for host, want := range map[string]int{"site.test:1": 403, "minio:9001": 200} {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, c.ConsoleURL+"/login", nil)
		require.NoError(t, err)
		req.Host = host
		req.Header.Set("User-Agent", browser)
		resp, err := c.Client().Do(req)
		require.NoError(t, err)
		require.NoError(t, resp.Body.Close())
		assert.Equal(t, want, resp.StatusCode, host)
	}
}
