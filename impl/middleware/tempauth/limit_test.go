package tempauth_test

import (
	"crypto/hmac"
	"crypto/sha1"
	"encoding/base64"
	"fmt"
	"mime/multipart"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/daemon"
	"apus/impl/middleware/filtertest"
	"apus/impl/s3/signature/signtest"
	"apus/impl/tools/layout"
	"apus/sim/trial"
)

// client is a user of the account AUTH_test. Its methods check the status of the response.
type client struct {
	t       *testing.T
	cluster *trial.Cluster
	name    string
}

// withLimitedUser runs test on a cluster with every filter. The owner has created mine/o and
// mine2/o, and app is limited to the buckets mine and new.
func withLimitedUser(t *testing.T, s3ACL bool, test func(t *testing.T, owner, app client)) {
	trial.Run(t, 1, nil, func(t *testing.T, c *trial.Cluster) {
		c.Layout.Users = []layout.User{
			{Account: "test", Name: "owner", Key: "secret", Groups: []string{".admin"}},
			{Account: "test", Name: "app", Key: "secret", Groups: []string{".bucket=new", ".bucket=mine"}},
		}
		c.Layout.Cache, c.Layout.Filters = true, map[string][]string{"s3api": {fmt.Sprint("s3_acl = ", s3ACL)}}
		c.Layout.Proxy = []string{"allow_account_management = true"}
		c.Proxy.Stop(daemon.ProxyServer)
		proxy := layout.Proxy{IP: c.Proxy.IP, Port: 8080, ConfDir: "/etc/swift", SwiftDir: "/etc/swift"}
		require.NoError(t, c.Layout.WriteProxy(c.Proxy.FS(), proxy, c.Rings))
		c.Proxy.Start(daemon.ProxyServer)
		owner := client{t, c, "test:owner"}
		for _, bucket := range []string{"/mine", "/mine2"} {
			owner.s3(200, "PUT", bucket, "")
			owner.s3(200, "PUT", bucket+"/o", "data")
		}
		test(t, owner, client{t, c, "test:app"})
	})
}

func (c client) do(want int, method, target, body string, header ...string) trial.Response {
	c.t.Helper()
	got := c.cluster.Do(method, target, body, header...)
	if got.Status != want {
		c.t.Errorf("%s: %s %s %q: got %d, want %d: %s", c.name, method, target, header, got.Status, want, got.Body)
	}
	return got
}

func (c client) swift(want int, method, path, body string, header ...string) trial.Response {
	c.t.Helper()
	token := c.do(200, "GET", "/auth/v1.0", "", "X-Auth-User", c.name, "X-Auth-Key", "secret").Header.Get("X-Auth-Token")
	return c.do(want, method, "/v1/AUTH_test"+path, body, append(header, "X-Auth-Token", token)...)
}

func (c client) s3(want int, method, target, body string, header ...string) trial.Response {
	c.t.Helper()
	req := filtertest.Request(method, target, header...)
	req.Host = c.cluster.Proxy.IP + ":8080"
	signtest.Client{Key: c.name, Secret: "secret", Region: "us-east-1", Now: c.cluster.Proxy.Clock.Now()}.Sign(req)
	var signed []string
	for name := range req.Header {
		signed = append(signed, name, req.Header.Get(name))
	}
	return c.do(want, method, target, body, signed...)
}

func (c client) postForm(want int, bucket string) {
	c.t.Helper()
	encode := base64.StdEncoding.EncodeToString
	policy := encode([]byte(`{"expiration":"2100-01-01T00:00:00Z","conditions":[{"bucket":"` + bucket + `"},{"key":"form"}]}`))
	mac := hmac.New(sha1.New, []byte("secret"))
	mac.Write([]byte(policy))
	var body strings.Builder
	form := multipart.NewWriter(&body)
	for _, f := range [][2]string{{"key", "form"}, {"AWSAccessKeyId", c.name}, {"policy", policy}, {"signature", encode(mac.Sum(nil))}, {"file", "data"}} {
		require.NoError(c.t, form.WriteField(f[0], f[1]))
	}
	require.NoError(c.t, form.Close())
	c.do(want, "POST", "/"+bucket, body.String(), "Content-Type", form.FormDataContentType())
}

func elements(r trial.Response, name string) (values []string) {
	for _, m := range regexp.MustCompile("<"+name+">([^<]*)").FindAllStringSubmatch(r.Body, -1) {
		values = append(values, m[1])
	}
	return values
}

func allowAll(bucket string) string {
	return fmt.Sprintf(`{"Statement":{"Effect":"Allow","Principal":"*","Action":"s3:*","Resource":["arn:aws:s3:::%s","arn:aws:s3:::%[1]s/*"]}}`, bucket)
}

const (
	versioningEnabled = `<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>`
	copySource        = "X-Amz-Copy-Source"
)

func TestLimitedUserUsesItsBuckets(t *testing.T) {
	withLimitedUser(t, false, func(t *testing.T, _, app client) {
		app.s3(200, "PUT", "/new", "", "X-Amz-Acl", "private")
		app.s3(200, "PUT", "/new?versioning", versioningEnabled)
		first := app.s3(200, "PUT", "/new/o", "", copySource, "/mine/o").Header.Get("X-Amz-Version-Id")
		upload := "/new/o?uploadId=" + elements(app.s3(200, "POST", "/new/o?uploads", ""), "UploadId")[0]
		etag := app.s3(200, "PUT", upload+"&partNumber=1", "part").Header.Get("Etag")
		app.s3(200, "GET", "/new?uploads", "")
		app.s3(200, "POST", upload, "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>"+etag+"</ETag></Part></CompleteMultipartUpload>")
		require.Equal(t, "part", app.s3(200, "GET", "/new/o", "").Body)
		require.Equal(t, "data", app.s3(200, "GET", "/new/o?versionId="+first, "").Body)
		require.Equal(t, []string{"mine", "new"}, elements(app.s3(200, "GET", "/", ""), "Name"))
		for _, id := range elements(app.s3(200, "GET", "/new?versions", ""), "VersionId") {
			app.s3(204, "DELETE", "/new/o?versionId="+id, "")
		}
		app.s3(204, "DELETE", "/new", "")

		app.swift(201, "PUT", "/mine/link", "", "X-Symlink-Target", "mine/o")
		app.swift(201, "PUT", "/mine/dlo", "", "X-Object-Manifest", "mine/o")
		app.swift(201, "PUT", "/mine/slo?multipart-manifest=put", `[{"path":"mine/o"}]`)
		app.postForm(204, "mine")
		for _, name := range []string{"link", "dlo", "slo", "form"} {
			require.Equal(t, "data", app.swift(200, "GET", "/mine/"+name, "").Body)
		}
	})
}

func TestLimitOverridesPoliciesAndGrants(t *testing.T) {
	for _, s3ACL := range []bool{false, true} {
		withLimitedUser(t, s3ACL, func(t *testing.T, owner, app client) {
			app.s3(403, "PUT", "/mine?policy", allowAll("mine"))
			app.s3(403, "PUT", "/mine?acl", "", "X-Amz-Acl", "public-read")
			owner.s3(200, "PUT", "/mine2/o", "data", "X-Amz-Acl", "public-read")
			for _, bucket := range []string{"mine", "mine2"} {
				owner.s3(200, "PUT", "/"+bucket+"?acl", "", "X-Amz-Acl", "public-read")
				owner.s3(204, "PUT", "/"+bucket+"?policy", allowAll(bucket))
			}
			owner.swift(201, "PUT", "/mine/link", "", "X-Symlink-Target", "mine2/o")
			for _, request := range []string{
				"GET /mine2", "GET /mine2/o", "PUT /mine2/o", "DELETE /mine2/o", "POST /mine2/o?uploads", "GET /mine2?versions",
				"DELETE /mine2?policy", "DELETE /mine2", "GET /absent", "PUT /absent", "GET /mine/link",
			} {
				method, target, _ := strings.Cut(request, " ")
				app.s3(403, method, target, "")
			}
			app.postForm(403, "mine2")
			id := elements(app.s3(200, "POST", "/mine/copy?uploads", ""), "UploadId")[0]
			for _, target := range []string{"/mine/copy", "/mine/copy?partNumber=1&uploadId=" + id} {
				app.s3(200, "PUT", target, "", copySource, "/mine/o")
				app.s3(403, "PUT", target, "", copySource, "/mine2/o")
				app.s3(403, "PUT", target, "", copySource, "/mine/link")
			}
			require.Equal(t, []string{"mine"}, elements(app.s3(200, "GET", "/", ""), "Name"))
		})
	}
}

func TestLimitInSwiftAPI(t *testing.T) {
	withLimitedUser(t, false, func(t *testing.T, owner, app client) {
		owner.swift(204, "POST", "", "", "X-Account-Access-Control", `{"admin":["test:app"]}`)
		owner.swift(204, "POST", "/mine2", "", "X-Container-Read", ".r:*,test:app", "X-Container-Write", "test:app")
		owner.swift(201, "PUT", "/new", "", "X-Versions-Enabled", "true")
		owner.swift(201, "PUT", "/mine/link", "", "X-Symlink-Target", "mine2/o")
		owner.swift(201, "PUT", "/mine/dlo", "", "X-Object-Manifest", "mine2/o")
		owner.swift(201, "PUT", "/mine/slo?multipart-manifest=put", `[{"path":"mine2/o"}]`)
		for _, request := range []string{
			"GET /mine2", "GET /mine2/o", "PUT /mine2/o", "PUT /mine2+segments", "PUT /mine+segments2", "DELETE /",
			"GET 2", "PUT 2/mine", // the account AUTH_test2
			"GET /mine/link", "GET /mine/dlo", "DELETE /mine/slo?multipart-manifest=delete&async=true",
			"PUT /mine/copy X-Copy-From mine2/o",
			"COPY /mine/o Destination mine2/copy",
			"PUT /mine/n X-Symlink-Target mine2/o",
			"PUT /new/n X-Symlink-Target mine%32/o",
			"PUT /mine/n X-Symlink-Target mine/o X-Symlink-Target-Account AUTH_test2",
			"PUT /new/n X-Symlink-Target mine/o X-Symlink-Target-Account AUTH_test2",
			"PUT /new/n X-Object-Manifest mine2/o",
			"POST /mine/o X-Object-Manifest mine2/o",
			"POST /mine X-Versions-Location mine2",
			"PUT /mine X-History-Location mine2",
			"POST /mine X-Container-Sync-Key key",
			"POST /mine X-Container-Meta-Temp-Url-Key key",
			"POST /mine X-Remove-Container-Read x",
			"POST / X-Account-Meta-Temp-Url-Key key",
		} {
			words := strings.Fields(request)
			app.swift(403, words[0], words[1], "", words[2:]...)
		}
		app.swift(409, "GET", "/mine/slo", "")
		require.Contains(t, app.swift(400, "PUT", "/mine/n?multipart-manifest=put", `[{"path":"mine2/o"}]`).Body, "403")
		app.swift(403, "DELETE", "/mine/slo?multipart-manifest=delete", "")
		owner.swift(200, "GET", "/mine/slo", "")
		require.Contains(t, app.swift(200, "POST", "?bulk-delete", "mine/o\nmine2/o", "Content-Type", "text/plain").Body, "Number Deleted: 1")
		owner.swift(200, "GET", "/mine2/o", "")

		for _, name := range []string{"X-Container-Sync-Key", "X-Container-Meta-Temp-Url-Key", "X-Container-Read"} {
			owner.swift(204, "POST", "/mine", "", name, "owners")
			app.swift(403, "PUT", "/mine", "", name, "apps")
			app.swift(403, "PUT", "/mine", "", "X-Remove-"+name[len("X-"):], "x")
			app.swift(202, "PUT", "/mine", "", "X-Container-Read", ".")
			require.Equal(t, "owners", owner.swift(204, "HEAD", "/mine", "").Header.Get(name))
			require.Empty(t, app.swift(204, "HEAD", "/mine", "").Header.Get(name))
		}
	})
}

func TestAccountOfLimitedUser(t *testing.T) {
	withLimitedUser(t, false, func(t *testing.T, owner, app client) {
		owner.swift(204, "POST", "", "", "X-Account-Meta-Color", "blue")
		owner.swift(201, "PUT", "/newer", "")
		head := app.swift(204, "HEAD", "", "").Header
		require.Equal(t, "1", head.Get("X-Account-Container-Count"))
		require.Empty(t, head.Get("X-Account-Meta-Color"))
		app.swift(201, "PUT", "/new", "")
		for query, want := range map[string]string{
			"": "mine\nnew\n", "limit=1": "mine\n", "marker=mine": "new\n", "end_marker=new": "mine\n", "prefix=n": "new\n",
			"reverse=true": "new\nmine\n", "reverse=true&marker=new": "mine\n",
		} {
			require.Equal(t, want, app.swift(200, "GET", "?"+query, "").Body, query)
		}
		app.swift(204, "GET", "?marker=new", "")
		app.cluster.Nodes[0].Stop(daemon.AccountServer)
		app.swift(503, "GET", "", "")
	})
}

// A DELETE would move a version of the other bucket's object out of an archive that both share.
func TestLimitCoversVersionsLocation(t *testing.T) {
	withLimitedUser(t, false, func(t *testing.T, owner, app client) {
		owner.swift(201, "PUT", "/archive", "")
		owner.swift(204, "POST", "/mine", "", "X-Versions-Location", "archive")
		owner.swift(204, "POST", "/mine2", "", "X-Versions-Location", "archive")
		owner.swift(201, "PUT", "/mine2/o", "newer")
		archived := owner.swift(200, "GET", "/archive", "").Body
		app.swift(403, "DELETE", "/mine/o", "")
		app.swift(403, "PUT", "/mine/o", "")
		owner.s3(204, "PUT", "/mine?policy", allowAll("mine"))
		app.s3(403, "DELETE", "/mine/o", "")
		require.Equal(t, archived, owner.swift(200, "GET", "/archive", "").Body)

		app.swift(201, "PUT", "/new", "")
		app.swift(204, "POST", "/mine", "", "X-Versions-Location", "new")
		app.swift(201, "PUT", "/mine/o", "newer")
		app.swift(204, "DELETE", "/mine/o", "")
		require.Equal(t, "data", app.swift(200, "GET", "/mine/o", "").Body)
	})
}

func TestLimitedUserCopiesTags(t *testing.T) {
	withLimitedUser(t, false, func(t *testing.T, _, app client) {
		app.s3(200, "PUT", "/mine/tagged", "data", "X-Amz-Tagging", "a=b")
		app.s3(200, "PUT", "/mine/copy", "", copySource, "/mine/tagged")
		app.swift(201, "COPY", "/mine/tagged", "", "Destination", "mine/copy")
	})
}
