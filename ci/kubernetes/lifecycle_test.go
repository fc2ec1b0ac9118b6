package kubernetes

import (
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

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

// do sends a request. header holds alternating names and values.
func (c *client) do(method, path, body string, header ...string) (*http.Response, string) {
	service := c.objects["Service/"+prefix+"proxy"].(*corev1.Service)
	req, err := http.NewRequest(method, "http://"+c.pod("proxy-0").address(service.Spec.Ports[0].TargetPort)+path, strings.NewReader(body))
	require.NoError(c.t, err)
	if c.token != "" {
		req.Header.Set("X-Auth-Token", c.token)
	}
	for i := 0; i < len(header); i += 2 {
		req.Header.Set(header[i], header[i+1])
	}
	resp, err := httpClient(time.Minute).Do(req)
	require.NoError(c.t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	require.NoError(c.t, err)
	return resp, string(text)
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

// testLifecycle takes a release through installation, failures, growth and shrinking.
func testLifecycle(t *testing.T, k *cluster) {
	require.NoError(t, k.apply())
	waiting := &pod{spec: &podTemplates(k.release)["storage"].Spec, dir: t.TempDir()}
	require.ErrorContains(t, k.updateVolumes(waiting), "rings not found", "pods must wait for the rings")
	require.Contains(t, k.runJob("job"), "now need 3 pods")
	k.reconcile()

	c, key := k.login()
	c.must("PUT", "/c", "")
	for i := range 20 {
		c.upload(fmt.Sprint("object", i), 1<<(i%17))
	}
	c.checkDownloads()
	k.checkLogs(key)

	for _, step := range []func(*testing.T, *client){changeAddress, emptyVolume, scaleUp, scaleDown, expire} {
		step(t, c)
		c.checkDownloads()
	}
	k.checkLogs(key)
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
	await(t, "the missed object", patience, func() bool { return len(c.files(0, "data")) == len(c.uploaded) })
	c.upload("direct", 10)
	fromProxy := regexp.MustCompile(`"PUT /d1/\d+/AUTH_admin/c/direct" 201 .*"proxy-server`)
	await(t, "the proxy's request at the new address", 10*time.Second, func() bool { return fromProxy.MatchString(c.pod("storage-0").logs()) })
}

func emptyVolume(t *testing.T, c *client) {
	c.deletePod(c.pod("storage-1"))
	require.NoError(t, os.RemoveAll(c.volume(1)))
	c.reconcile()
	await(t, "the emptied volume", patience, func() bool { return len(c.files(1, "data")) == len(c.uploaded) && len(c.files(1, "db")) == 2 })
	require.Contains(t, docker(t, "exec", c.pod("storage-0").id, "apus", "health", "--wait", patience.String()), "WHOLE. All copies")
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
		require.Len(t, c.files(ordinal, "data"), len(c.uploaded))
	}
	require.Contains(t, c.runJob("job"), "up to date")
}

func expire(t *testing.T, c *client) {
	c.must("PUT", "/c/expiring", "body", "X-Delete-After", "3")
	require.Contains(t, c.must("GET", "/c", ""), "expiring")
	await(t, "the expirer", patience, func() bool { return !strings.Contains(c.must("GET", "/c", ""), "expiring") })
}
