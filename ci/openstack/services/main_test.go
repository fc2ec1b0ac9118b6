package services

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/ci/harness"
	"apus/ci/interop/peer"
	"apus/ci/openstack"
)

// binDir holds the apus commands.
var binDir string

func TestMain(m *testing.M) {
	defer func() { _ = os.RemoveAll(binDir) }()
	m.Run()
}

var binaries = sync.OnceValues(func() (_ *peer.Binaries, err error) {
	if binDir, err = os.MkdirTemp("", "apus-services-"); err != nil {
		return nil, err
	}
	return peer.Build("../../..", binDir)
})

func freePort(t *testing.T) string { return fmt.Sprint(harness.Port(t)) }

// supervise returns a function that takes the result of starting a daemon, and ends the daemon
// with the test.
func supervise(t *testing.T) func(*harness.Process, error) *harness.Process {
	return func(d *harness.Process, err error) *harness.Process {
		t.Helper()
		require.NoError(t, err)
		d.KillAfter(t)
		return d
	}
}

// command runs a program and returns its standard output.
func command(t *testing.T, args ...string) string {
	t.Helper()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	require.NoError(t, err, "%s%s", out, &stderr)
	return strings.TrimSpace(string(out))
}

func writeFile(t *testing.T, dir, name string, content []byte) string {
	name = filepath.Join(dir, name)
	require.NoError(t, os.WriteFile(name, content, 0o600))
	return name
}

// cluster is an apus storage node and a memcached, for which tests start proxies.
type cluster struct {
	*peer.Cluster
	bin       *peer.Binaries
	memcached string
}

func startCluster(t *testing.T) *cluster {
	openstack.Require(t)
	b, err := binaries()
	require.NoError(t, err)
	c := &cluster{bin: b, memcached: "127.0.0.1:" + freePort(t)}
	c.Cluster, err = peer.Up(t.Context(), b, peer.Plan{Dir: t.TempDir(), Storage: []peer.Implementation{peer.Apus}, Replicas: 1, OneProcess: true})
	require.NoError(t, err)
	t.Cleanup(c.Down)
	supervise(t)(peer.Memcached(t.Context(), filepath.Join(t.TempDir(), "log"), c.memcached))
	return c
}

const proxyConf = `[DEFAULT]
bind_ip = 127.0.0.1
bind_port = %s
swift_dir = %s
%s
[pipeline:main]
pipeline = catch_errors gatekeeper proxy_logging %s proxy_logging proxy-server
[app:proxy-server]
use = egg:swift#proxy
account_autocreate = true
[filter:cache]
use = egg:swift#memcache
memcache_servers = %s
%s
`

type proxy struct {
	*harness.Process
	t      *testing.T
	addr   string
	client *http.Client
	token  string
}

// writeProxyConf writes a proxy's configuration. Filters that sections lacks get a default section.
func (c *cluster) writeProxyConf(t *testing.T, port, filters, sections string) string {
	text := fmt.Sprintf(proxyConf, port, c.Layout.Nodes[0].SwiftDir, strings.Join(peer.Common(), "\n"), filters, c.memcached, sections)
	for name := range strings.FieldsSeq("catch_errors gatekeeper proxy_logging " + filters) {
		if !strings.Contains(text, "[filter:"+name+"]") {
			text += "[filter:" + name + "]\nuse = egg:swift#" + name + "\n"
		}
	}
	return writeFile(t, t.TempDir(), "proxy-server.conf", []byte(text))
}

func (c *cluster) startProxy(t *testing.T, m peer.Implementation, filters, sections string) *proxy {
	port := freePort(t)
	p := &proxy{t: t, addr: "127.0.0.1:" + port, client: &http.Client{Transport: &http.Transport{DisableCompression: true}}}
	t.Cleanup(p.client.CloseIdleConnections)
	conf, log := c.writeProxyConf(t, port, filters, sections), filepath.Join(t.TempDir(), "log")
	p.Process = supervise(t)(c.bin.Serve(t.Context(), m, "proxy-server", c.Layout.Nodes[0].SwiftDir, conf, log, p.addr))
	return p
}

// do sends a request, which is a method and a path, and requires a status. header has name,
// value pairs.
func (p *proxy) do(status int, request, body string, header ...string) (http.Header, string) {
	p.t.Helper()
	method, path, _ := strings.Cut(request, " ")
	req, err := http.NewRequestWithContext(p.t.Context(), method, "http://"+p.addr+path, strings.NewReader(body))
	require.NoError(p.t, err)
	req.Close = method == http.MethodHead // behind ceilometermiddleware, Python may send a body
	if p.token != "" {
		req.Header.Set("X-Auth-Token", p.token)
	}
	for i := 0; i < len(header); i += 2 {
		req.Header.Set(header[i], header[i+1])
	}
	resp, err := p.client.Do(req)
	require.NoError(p.t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	require.NoError(p.t, err)
	require.Equal(p.t, status, resp.StatusCode, "%s: %s: %s", p.Name, request, text)
	return resp.Header, string(text)
}

func (p *proxy) log() string {
	text, err := os.ReadFile(p.Log)
	require.NoError(p.t, err)
	return string(text)
}

// python returns the command line that runs a script of this directory.
func python(t *testing.T, script string, args ...string) []string {
	script, err := filepath.Abs(script)
	require.NoError(t, err)
	return append([]string{openstack.Python, script}, args...)
}
