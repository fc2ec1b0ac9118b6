package defaults

import (
	"crypto/sha256"
	"encoding/hex"
	"io"
	"net/http"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/ci/package/samples"
	"apus/cmd/aio"
	"apus/cmd/aio/aiotest"
	"apus/impl/cluster"
	"apus/impl/config/defaults"
	"apus/impl/host/real"
)

var serverFiles = []string{"account-server.conf", "container-server.conf", "object-server.conf"}

// Each deployment has the defaults, and the manual explains exactly the differences that it has.
func TestDifferencesAreExplained(t *testing.T) {
	for name, build := range map[string]func(*testing.T) Deployment{
		"aio":     func(t *testing.T) Deployment { return allInOne(t, aio.Config{}) },
		"image":   func(t *testing.T) Deployment { return allInOne(t, aio.Config{Reconfigure: true, Nodes: 1}) },
		"managed": managed, "by hand": byHand, "samples": sampleFiles,
	} {
		t.Run(name, func(t *testing.T) {
			differences, err := build(t).Differences()
			require.NoError(t, err)
			require.Equal(t, Explained(readFile(t, defaultsPage), name), differences)
		})
	}
}

func allInOne(t *testing.T, cfg aio.Config) Deployment {
	if real.Portable {
		t.Skip("a cluster in a directory needs Linux")
	}
	cfg.Dir, cfg.Users = t.TempDir(), []aio.User{{AccessKey: "me", SecretKey: "secret"}}
	require.NoError(t, aiotest.Start(t, cfg).Close())
	d := Deployment{Account: "test", Files: map[string]string{}}
	for _, name := range []string{"swift.conf", "proxy-server.conf"} {
		d.Files[name] = readFile(t, filepath.Join(cfg.Dir, "etc", name))
	}
	for _, name := range serverFiles {
		d.Files[name] = readFile(t, filepath.Join(cfg.Dir, "etc", "node1", name))
	}
	return d
}

func managed(t *testing.T) Deployment {
	spec, err := cluster.NewSpec(cluster.DefaultPartPower, cluster.DefaultReplicas, "key", time.Now())
	require.NoError(t, err)
	spec.Nodes = []cluster.Node{{Name: "store1", ID: 1, IP: "10.0.0.11", Root: "/srv/node", Disks: []cluster.Disk{{State: cluster.Active}}}}
	files := spec.Render(&spec.Nodes[0], cluster.DefaultDir)
	delete(files, "internal-client.conf")
	delete(files, "container-reconciler.conf")
	return Deployment{cluster.AdminAccount, files}
}

// byHand runs the blocks of the manual that write the configuration of the first machine.
func byHand(t *testing.T) Deployment {
	dir := t.TempDir()
	script := "set -e; openssl() { echo secret; }\n"
	for _, m := range regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(readFile(t, setupPage), -1) {
		if strings.Contains(m[1], "-server.conf <<EOF") {
			script += strings.NewReplacer("/root/cluster", dir+"/etc", "/etc/swift", dir+"/etc").Replace(m[1])
		}
	}
	out, err := exec.Command("bash", "-c", script).CombinedOutput()
	require.NoError(t, err, "%s", out)
	d := Deployment{Account: setupAccount, Files: map[string]string{}}
	for _, name := range append([]string{"swift.conf", "proxy-server.conf"}, serverFiles...) {
		d.Files[name] = readFile(t, filepath.Join(dir, "etc", name))
	}
	return d
}

func sampleFiles(t *testing.T) Deployment {
	d := Deployment{Account: "admin", Files: map[string]string{}}
	for _, name := range append([]string{"swift.conf", "proxy-server.conf"}, serverFiles...) {
		text, err := samples.Render(name)
		require.NoError(t, err)
		d.Files[name] = text
	}
	return d
}

// The options give clients what the manual says, also in a cluster in memory, whose files nobody can read.
func TestWhatClientsGet(t *testing.T) {
	configs := map[string]aio.Config{"memory": {}}
	if !real.Portable {
		configs["directory"], configs["image"] = aio.Config{Dir: t.TempDir()}, aio.Config{Dir: t.TempDir(), Reconfigure: true, Nodes: 1}
	}
	for name, cfg := range configs {
		t.Run(name, func(t *testing.T) {
			c := client{t, aiotest.Start(t, cfg)}
			require.Equal(t, defaults.For("").In(defaults.PolicySection)[0].Value, string(c.Config().Consistency))
			c.signed("PUT", "/bucket", "")
			c.signed("PUT", "/bucket?lifecycle", "<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter/>"+
				"<Expiration><Days>9</Days></Expiration></Rule></LifecycleConfiguration>")
			c.signed("PUT", "/bucket?policy", `{"Version": "2012-10-17", "Statement": [`+
				`{"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::bucket/*"}]}`)
			c.signed("PUT", "/bucket/key", "data", "X-Amz-Meta-Long", strings.Repeat("v", 2000))

			header := c.send(c.request("GET", "/bucket/key", ""))
			modified, err := http.ParseTime(header.Get("Last-Modified"))
			require.NoError(t, err)
			assert.False(t, modified.After(time.Now()), "the object is dated in the future")
			c.send(c.request("GET", "/v1/AUTH_test/bucket/key", ""))

			token := c.send(c.request("GET", "/auth/v1.0", "", "X-Auth-User", c.SwiftUser, "X-Auth-Key", c.SwiftKey)).Get("X-Auth-Token")
			swift := func(method, path string, headers ...string) http.Header {
				return c.send(c.request(method, "/v1/AUTH_test"+path, "", append(headers, "X-Auth-Token", token)...))
			}
			swift("PUT", "/old")
			swift("PUT", "/new", "X-Versions-Location", "old")
			swift("PUT", "/new/key", "X-Object-Meta-Version", "1")
			swift("PUT", "/new/key", "X-Object-Meta-Version", "2")
			swift("DELETE", "/new/key")
			assert.Equal(t, "1", swift("HEAD", "/new/key").Get("X-Object-Meta-Version"))
		})
	}
}

// client sends requests that must succeed.
type client struct {
	t *testing.T
	*aio.Cluster
}

// request returns a request without credentials. headers alternates names and values.
func (c client) request(method, path, body string, headers ...string) *http.Request {
	req, err := http.NewRequestWithContext(c.t.Context(), method, c.Endpoint+path, strings.NewReader(body))
	require.NoError(c.t, err)
	for i := 0; i < len(headers); i += 2 {
		req.Header.Set(headers[i], headers[i+1])
	}
	return req
}

// signed sends an S3 request that is signed for another region than the cluster's.
func (c client) signed(method, path, body string, headers ...string) {
	c.t.Helper()
	sum := sha256.Sum256([]byte(body))
	payload := hex.EncodeToString(sum[:])
	req := c.request(method, path, body, append(headers, "X-Amz-Content-Sha256", payload)...)
	keys := aws.Credentials{AccessKeyID: c.AccessKey, SecretAccessKey: c.SecretKey}
	require.NoError(c.t, v4.NewSigner().SignHTTP(req.Context(), keys, req, payload, "s3", "eu-central-1", time.Now()))
	c.send(req)
}

func (c client) send(req *http.Request) http.Header {
	c.t.Helper()
	resp, err := c.Client().Do(req)
	require.NoError(c.t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	require.NoError(c.t, err)
	require.Equal(c.t, 2, resp.StatusCode/100, "%s %s: %s %s", req.Method, req.URL, resp.Status, text)
	return resp.Header
}
