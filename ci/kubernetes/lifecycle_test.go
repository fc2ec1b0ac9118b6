package kubernetes

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha1"
	"encoding/base64"
	"fmt"
	"io"
	mathrand "math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
)

// patience limits each wait for the background daemons.
const patience = 3 * time.Minute

// client uses one account through the proxy's Service.
type client struct {
	*cluster
	account, token string
	uploaded       map[string]string
}

// send sends a request to a random proxy. header holds alternating names and values. Any goroutine may call it.
func (c *client) send(method, path, body string, header ...string) (*http.Response, string, error) {
	proxies := *c.proxies.Load()
	req, err := http.NewRequest(method, "http://"+proxies[mathrand.IntN(len(proxies))]+path, strings.NewReader(body))
	if err != nil {
		return nil, "", err
	}
	if c.token != "" {
		req.Header.Set("X-Auth-Token", c.token)
	}
	for i := 0; i < len(header); i += 2 {
		req.Header.Set(header[i], header[i+1])
	}
	resp, err := httpClient(time.Minute).Do(req)
	if err != nil {
		return nil, "", err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	return resp, string(text), err
}

// do sends a request that must get a response.
func (c *client) do(method, path, body string, header ...string) (*http.Response, string) {
	resp, text, err := c.send(method, path, body, header...)
	require.NoError(c.t, err)
	return resp, text
}

// putS3 sends a PUT with a signature of version 2, which must succeed.
func (c *cluster) putS3(accessKey, secretKey, path, body string) {
	date, mac := time.Now().UTC().Format(http.TimeFormat), hmac.New(sha1.New, []byte(secretKey))
	fmt.Fprintf(mac, "PUT\n\n\n%s\n%s", date, path)
	authorization := "AWS " + accessKey + ":" + base64.StdEncoding.EncodeToString(mac.Sum(nil))
	resp, text := (&client{cluster: c}).do("PUT", path, body, "Date", date, "Authorization", authorization)
	require.Equal(c.t, 2, resp.StatusCode/100, "PUT %s: %s %s", path, resp.Status, text)
}

func (c *client) must(method, path, body string, header ...string) string {
	c.t.Helper()
	resp, text := c.do(method, "/v1/"+c.account+path, body, header...)
	require.Equal(c.t, 2, resp.StatusCode/100, "%s %s: %s %s", method, path, resp.Status, text)
	return text
}

func (c *client) upload(name string, repeats int) {
	c.uploaded[name] = strings.Repeat(rand.Text(), repeats)
	c.must("PUT", "/c/"+name, c.uploaded[name])
}

// fill creates the container c with objects of many sizes.
func (c *client) fill() {
	c.must("PUT", "/c", "")
	for i := range 20 {
		c.upload(fmt.Sprint("object", i), 1<<(i%17))
	}
}

func (c *client) checkDownloads() {
	for name, body := range c.uploaded {
		require.True(c.t, body == c.must("GET", "/c/"+name, ""), name)
	}
}

func (c *cluster) volume(ordinal int) string {
	return fmt.Sprintf("%s/data-%sstorage-%d", c.volumes, prefix, ordinal)
}

// files returns the object files ("data") or databases ("db") on a storage pod's volume.
func (c *cluster) files(ordinal int, extension string) []string {
	files, err := filepath.Glob(c.volume(ordinal) + "/*/*/*/*/*." + extension)
	require.NoError(c.t, err)
	return files
}

// hasUploads reports whether a storage pod's volume has every uploaded object.
func (c *client) hasUploads(ordinal int) bool {
	stored := map[string]bool{}
	for _, file := range c.files(ordinal, "data") {
		body, err := os.ReadFile(file)
		if !os.IsNotExist(err) { // a client may have overwritten it
			require.NoError(c.t, err)
		}
		stored[string(body)] = true
	}
	for _, body := range c.uploaded {
		if !stored[body] {
			return false
		}
	}
	return true
}

func (c *cluster) awaitHealth() {
	report := docker(c.t, "exec", c.pod("storage-0").id, "apus", "health", "--wait", patience.String())
	require.Contains(c.t, report, "WHOLE. All copies")
}

// readFromOnePod deletes two of three storage pods, and returns the status of a download. Only an
// eventual policy can serve it.
func (c *client) readFromOnePod() int {
	c.deletePod(c.pod("storage-1"))
	c.deletePod(c.pod("storage-2"))
	resp, _ := c.do("GET", "/v1/"+c.account+"/c/object0", "")
	return resp.StatusCode
}

// shareBuckets creates three buckets with the object key: a private one, one whose policy lets everybody
// read, and a web site whose ACL does so.
func (c *client) shareBuckets(key string) {
	c.must("PUT", "/private", "")
	c.must("PUT", "/policy", "")
	c.must("PUT", "/site", "", "X-Container-Read", ".r:*", "X-Container-Meta-Web-Index", "key")
	for _, bucket := range []string{"/private", "/policy", "/site"} {
		c.must("PUT", bucket+"/key", "body")
	}
	c.must("PUT", "/site/dir/key", "body")
	c.putS3("admin:admin", key, "/policy?policy", `{"Version": "2012-10-17", "Statement": [`+
		`{"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::policy/*"}]}`)
}

// checkAnonymousAccess checks what a client without credentials can read from the buckets of shareBuckets.
func (c *cluster) checkAnonymousAccess(isNewStore bool) {
	for path, isOpen := range map[string]bool{
		"/private/key":               false,
		"/policy/key":                isNewStore,
		"/site/key":                  isNewStore,
		"/v1/AUTH_admin/private/key": false,
		"/v1/AUTH_admin/policy/key":  isNewStore,
		"/v1/AUTH_admin/site/key":    true,
		"/v1/AUTH_admin/site/dir/":   isNewStore,
	} {
		resp, text := (&client{cluster: c}).do("GET", path, "")
		want := map[bool]int{true: 2, false: 4}[isOpen]
		assert.Equal(c.t, want, resp.StatusCode/100, "GET %s: %s %s", path, resp.Status, text)
	}
}

// checkLogs checks that no pod has warned about its configuration, has been refused access to a
// file, or has logged a secret.
func (c *cluster) checkLogs(secrets ...string) {
	bad := `\.conf line \d+|unknown section|permission denied|read-only file system`
	for _, s := range secrets {
		bad += "|" + regexp.QuoteMeta(s)
	}
	for _, p := range c.pods {
		require.Empty(c.t, regexp.MustCompile(`(?m)^.*(`+bad+`).*$`).FindString(p.logs()), p.name)
	}
}

// login authenticates as the default user, and returns its key too.
func (c *cluster) login() (_ *client, key string) {
	admin := &client{cluster: c, account: "AUTH_admin", uploaded: map[string]string{}}
	key = string(c.objects["Secret/"+prefix+"auth"].(*corev1.Secret).Data["user_admin_admin"])
	resp, _ := admin.do("GET", "/auth/v1.0", "", "X-Auth-User", "admin:admin", "X-Auth-Key", key)
	require.Equal(c.t, http.StatusOK, resp.StatusCode)
	admin.token = resp.Header.Get("X-Auth-Token")
	return admin, key
}

// testLifecycle takes a release through installation, failures, growth and shrinking, under load.
func testLifecycle(t *testing.T, k *cluster) {
	require.NoError(t, k.apply())
	waiting := &pod{spec: &podTemplates(k.release)["storage"].Spec, dir: t.TempDir()}
	require.ErrorContains(t, k.updateVolumes(waiting), "rings not found", "pods must wait for the rings")
	require.Contains(t, k.runJob("job"), "now need 3 pods")
	k.reconcile()

	c, key := k.login()
	c.fill()
	c.checkDownloads()
	k.checkLogs(key)

	l := c.startLoad(true)
	defer l.stop()
	for _, step := range []struct {
		name string
		run  func(*testing.T, *client)
	}{
		{"a change of address", changeAddress}, {"the replacement of a volume", replaceVolume},
		{"growth", scaleUp}, {"shrinking", scaleDown},
	} {
		l.during(step.name, func() { step.run(t, c) })
		c.checkDownloads()
	}
	l.finish()
	c.checkDownloads()
	for ordinal := range 3 {
		await(t, "one replica of each object", patience, func() bool {
			return c.hasUploads(ordinal) && len(c.files(ordinal, "data")) == len(c.uploaded)
		})
	}

	expire(t, c)
	c.shareBuckets(key)
	c.checkAnonymousAccess(true)
	k.checkLogs(key)
	require.Equal(t, http.StatusServiceUnavailable, c.readFromOnePod(), "the policy must be strong")
	for _, p := range k.pods {
		k.deletePod(p)
	}
}

// changeAddress restarts a storage pod, whose old address goes to another pod.
func changeAddress(t *testing.T, c *client) {
	old := c.pod("storage-0")
	c.deletePod(old)
	c.upload("missed", 10)
	c.values = append(c.values, "proxy: {replicas: 2}")
	require.NoError(t, c.apply())
	c.reconcile()
	require.NotEqual(t, old.ip, c.pod("storage-0").ip)
	require.Equal(t, old.ip, c.pod("proxy-1").ip)
	await(t, "the missed object", patience, func() bool { return c.hasUploads(0) })
	c.upload("direct", 10)
	fromProxy := regexp.MustCompile(`"PUT /d1/\d+/AUTH_admin/c/direct" 201 .*"proxy-server`)
	await(t, "the proxy's request at the new address", 10*time.Second, func() bool { return fromProxy.MatchString(c.pod("storage-0").logs()) })
}

// replaceVolume deletes a storage pod and its claim.
func replaceVolume(t *testing.T, c *client) {
	c.deletePod(c.pod("storage-1"))
	c.workloads.delete(claims, filepath.Base(c.volume(1)))
	require.NoError(t, os.RemoveAll(c.volume(1)))
	c.reconcile()
	await(t, "the new volume", patience, func() bool { return c.hasUploads(1) && len(c.files(1, "db")) == 2 })
	c.awaitHealth()
}

func scaleUp(t *testing.T, c *client) {
	require.NoError(t, c.apply(fourPods))
	c.reconcile()
	require.Contains(t, c.runJob("job"), "object ring: added 1 devices")
	await(t, "data on the new pod", patience, func() bool { return len(c.files(3, "data")) > 0 })
}

func scaleDown(t *testing.T, c *client) {
	require.ErrorContains(t, c.apply(), "4 storage pods hold data")
	require.NoError(t, c.apply(fourPods, "rings: {nodes: 3}"))
	require.Contains(t, c.runJob("job"), "now need 4 pods")
	require.ErrorContains(t, c.apply(), "4 storage pods hold data")
	await(t, "the drained pod's removal", patience, func() bool {
		time.Sleep(10 * time.Second)
		return strings.Contains(c.runJob("cronjob"), "now need 3 pods")
	})
	require.NoError(t, c.apply())
	c.reconcile()
	require.Nil(t, c.pod("storage-3"))
	require.Empty(t, c.files(3, "data"))
	for ordinal := range 3 {
		require.True(t, c.hasUploads(ordinal), ordinal)
	}
	require.Contains(t, c.runJob("job"), "up to date")
}

func expire(t *testing.T, c *client) {
	c.must("PUT", "/c/expiring", "body", "X-Delete-After", "3")
	require.Contains(t, c.must("GET", "/c", ""), "expiring")
	await(t, "the expirer", patience, func() bool { return !strings.Contains(c.must("GET", "/c", ""), "expiring") })
}
