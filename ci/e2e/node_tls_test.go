package e2e

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/ci/harness"
	"apus/impl/client/nodetls/nodetlstest"
)

// TestNodeTLS turns on TLS between the nodes of a cluster that was set up by hand, one machine at a time and under load.
func TestNodeTLS(t *testing.T) {
	if testing.Short() {
		t.Skip("reloads every machine several times; run by make e2e")
	}
	c := &tlsCluster{cluster: startCluster(t, 3), ca: nodetlstest.NewCA()}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("log: %s", harness.Tail(c.log.String(), 8<<10))
		}
	})
	c.editProxy("[filter:tempauth]", "active_fernet_key_id = k\nfernet_key_k = "+strings.Repeat("A", 43)+"=") // tokens outlive a reload
	s := login(t, &aio{Auth: "http://" + c.proxy + "/auth/v1.0", User: "test:tester", Key: "testing"})
	s.want(t, 201, "PUT", "/load", "")
	http.DefaultClient.CloseIdleConnections() // the old worker would wait for them

	load, logged := &loadClients{proxy: c.proxy, token: s.token, done: make(chan struct{})}, len(c.log.String())
	t.Cleanup(load.stop)
	for i := range 2 {
		load.start(t, i)
	}
	for _, mode := range []string{"accept", "connect", "require"} {
		c.setMode(mode, load)
	}
	load.stop()
	for line := range strings.Lines(c.log.String()[logged:]) { // a quorum would hide a failed replica from the clients
		require.NotRegexp(t, ` ERROR |refusing a connection|swift\.conf`, line)
	}
	for _, n := range c.nodes {
		for _, port := range n.ports {
			_, err := http.Get(fmt.Sprintf("http://127.0.0.1:%d/recon/version", port))
			require.Error(t, err, "a client without TLS got a response")
		}
	}
	c.checkReplication(s)
	c.checkTools()
	c.checkProxyCertificate()
}

type tlsCluster struct {
	*cluster
	ca *nodetlstest.Certificate
}

func (c *tlsCluster) issue() *nodetlstest.Certificate { return c.ca.Issue(time.Now().Add(time.Hour)) }

func (c *tlsCluster) write(machine, name, text string) {
	name = c.path(machine, name)
	require.NoError(c.t, os.MkdirAll(filepath.Dir(name), 0o755))
	require.NoError(c.t, os.WriteFile(name+".new", []byte(text), 0o600))
	require.NoError(c.t, os.Rename(name+".new", name))
}

// reload reloads a machine seamlessly, and returns when the new worker has taken over.
func (c *tlsCluster) reload(p *harness.Process) {
	takeovers := func() int { return strings.Count(c.log.String(), "a new process has taken over") }
	before := takeovers()
	require.NoError(c.t, p.Signal(syscall.SIGUSR1))
	eventually(c.t, "a new worker takes over", func() bool { return takeovers() > before })
}

func (c *tlsCluster) awaitOldWorkers(p *harness.Process) {
	eventually(c.t, "the old workers exit", func() bool { return len(children(c.t, p.PID())) == 1 })
}

// editProxy adds options to a section of the proxy's configuration, and reloads the proxy.
func (c *tlsCluster) editProxy(section, options string) {
	text, err := os.ReadFile(c.path("proxy", "proxy-server.conf"))
	require.NoError(c.t, err)
	c.write("proxy", "proxy-server.conf", strings.Replace(string(text), section, section+"\n"+options, 1))
	http.DefaultClient.CloseIdleConnections()
	c.reload(c.proxyProcess)
	c.awaitOldWorkers(c.proxyProcess)
}

// setMode changes the mode of one machine after the other, and lets some requests pass after each.
func (c *tlsCluster) setMode(mode string, load *loadClients) {
	const hash = "[swift-hash]\nswift_hash_path_suffix = x\n"
	section := "[node-tls]\nmode = " + mode + "\n"
	machines := []string{"node1", "proxy", "node2", "node3"}
	processes := []*harness.Process{c.nodes[1].process, c.proxyProcess, c.nodes[2].process, c.nodes[3].process}
	for i, machine := range machines {
		c.write(machine, "tls/ca.pem", c.ca.CertPEM)
		c.write(machine, "tls/node.pem", c.issue().PEM())
		if machine == "node3" { // a directory, as in the Helm chart
			require.NoError(c.t, os.RemoveAll(c.path(machine, "swift.conf")))
			c.write(machine, "swift.conf/10-hash.conf", hash)
			c.write(machine, "swift.conf/20-node-tls.conf", section)
		} else {
			c.write(machine, "swift.conf", hash+section)
		}
		c.reload(processes[i])
		before := load.requests.Load()
		eventually(c.t, "requests complete", func() bool { return load.requests.Load() >= before+20 || c.t.Failed() })
		require.False(c.t, c.t.Failed(), "after %s has changed to %s", machine, mode)
	}
	for _, p := range processes {
		c.awaitOldWorkers(p)
	}
}

// checkReplication checks that a node receives the container and the object that it has missed.
func (c *tlsCluster) checkReplication(s *session) {
	n := c.nodes[1]
	require.NoError(c.t, n.process.Signal(syscall.SIGTERM))
	require.NoError(c.t, n.process.Wait())
	s.want(c.t, 201, "PUT", "/missed", "")
	s.want(c.t, 201, "PUT", "/missed/o", "body")
	c.startNode(1, bin(c.t, "apus"))
	n.await(c.t)

	transport := &http.Transport{TLSClientConfig: c.clientConfig()}
	defer transport.CloseIdleConnections()
	urls := slices.Concat(c.replicaURLs(c.loadRing("container"), s, "/missed"), c.replicaURLs(c.loadRing("object"), s, "/missed/o"))
	require.Len(c.t, urls, 6)
	for _, url := range urls {
		eventually(c.t, "replication to "+url, func() bool {
			resp, err := (&http.Client{Transport: transport}).Head(strings.Replace(url, "http:", "https:", 1))
			require.NoError(c.t, err)
			resp.Body.Close()
			return resp.StatusCode/100 == 2
		})
	}
}

func (c *tlsCluster) clientConfig() *tls.Config {
	roots := x509.NewCertPool()
	roots.AddCert(c.ca.Leaf)
	return &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{c.issue().Certificate}}
}

// checkTools runs the commands that connect to storage servers.
func (c *tlsCluster) checkTools() {
	c.awaitHealthy(nil, nil)
	dir := c.path("proxy")
	c.write("proxy", "dispersion.conf", fmt.Sprintf(
		"[dispersion]\nauth_url = http://%s/auth/v1.0\nauth_user = test:tester\nauth_key = testing\nswift_dir = %s\ndispersion_coverage = 25\n", c.proxy, dir))
	for _, tool := range []struct {
		args []string
		code int
		want string
	}{
		{[]string{"recon", "--md5", "--swiftdir", dir}, 0, `(?s)ring md5sums\n3/3 hosts matched.*swift.conf md5sum\n3/3 hosts matched`},
		{[]string{"account-audit", "-r", dir, "AUTH_test/missed/o"}, 0, `^(Auditing .*\n)+\s+Accounts checked: 1\s+Containers checked: 1\s+Objects checked: 1\s*$`},
		{[]string{"partition-power", dir}, 0, `(.* ring loaded\n){6}`},
		{[]string{"repair-voters", dir}, 0, `No partition needs a repair`},
		{[]string{"root-secret", "status", "--default-secret", "--switched-at", "2020-01-01T00:00:00Z", dir}, 1, `has not been scanned completely\n(    .*\n)+$`},
		{[]string{"dispersion-populate", dir + "/dispersion.conf"}, 0, `Created 4 objects`},
		{[]string{"dispersion-report", dir + "/dispersion.conf"}, 0, `100.00% of object copies found \(12 of 12\)`},
	} {
		cmd := exec.Command(bin(c.t, "apus"), tool.args...)
		out, err := cmd.CombinedOutput()
		require.Equal(c.t, tool.code, cmd.ProcessState.ExitCode(), "%q: %v\n%s", tool.args, err, out)
		require.Regexp(c.t, tool.want, string(out), tool.args)
	}
}

// checkProxyCertificate checks that the proxy serves a replaced cert_file without a reload.
func (c *tlsCluster) checkProxyCertificate() {
	first, second := c.issue(), c.issue()
	c.write("proxy", "public.pem", first.PEM())
	c.editProxy("[DEFAULT]", "cert_file = "+c.path("proxy", "public.pem"))
	serves := func(cert *nodetlstest.Certificate) bool {
		conn, err := tls.Dial("tcp", c.proxy, c.clientConfig())
		require.NoError(c.t, err)
		defer conn.Close()
		return conn.ConnectionState().PeerCertificates[0].Equal(cert.Leaf)
	}
	require.True(c.t, serves(first))
	workers := children(c.t, c.proxyProcess.PID())
	c.write("proxy", "public.pem", second.PEM())
	eventually(c.t, "the proxy serves the new certificate", func() bool { return serves(second) })
	require.Equal(c.t, workers, children(c.t, c.proxyProcess.PID()))
}
