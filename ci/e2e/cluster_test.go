package e2e

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/ci/harness"
	"apus/ci/tenants"
	"apus/impl/host/real"
	"apus/impl/ring"
	"apus/impl/swift"
)

// cluster is a proxy and storage nodes with two devices each, all in separate processes, with
// rings built by ring-builder. Each configuration directory represents one machine.
type cluster struct {
	t            *testing.T
	dir          string
	log          *harness.Buffer
	nodes        map[int]*storageNode
	proxy        string // its address
	proxyProcess *harness.Process
}

// storageNode is a storage node process.
type storageNode struct {
	process *harness.Process
	ports   map[string]int // by server kind
}

var kinds = []string{"account", "container", "object"}

const proxyConf = `[DEFAULT]
bind_ip = 127.0.0.1
bind_port = %d
swift_dir = %s
[pipeline:main]
pipeline = cache tempauth proxy-server
[filter:cache]
use = egg:swift#memcache
memcache_backend = local
[filter:tempauth]
use = egg:swift#tempauth
user_test_tester = testing .admin
[app:proxy-server]
use = egg:swift#proxy
account_autocreate = true
# A busy machine must not leave a replica behind. Stopped nodes refuse connections at once.
conn_timeout = 60
post_quorum_timeout = 60
`

const storageConf = `[DEFAULT]
bind_ip = 127.0.0.1
bind_port = %d
swift_dir = %s
devices = %s
mount_check = false
recon_cache_path = %[2]s
[pipeline:main]
pipeline = recon %[4]s-server
[filter:recon]
use = egg:swift#recon
[app:%[4]s-server]
use = egg:swift#%[4]s
[%[4]s-replicator]
interval = 1
ring_check_interval = 1
[%[4]s-auditor]
interval = 1
`

// startCluster starts a cluster with the given number of nodes, each in its own zone.
func startCluster(t *testing.T, nodes int) *cluster {
	t.Helper()
	c := &cluster{t: t, dir: t.TempDir(), log: &harness.Buffer{}, nodes: map[int]*storageNode{}}
	for _, kind := range kinds {
		c.ring(kind, "create", "4", "3", "1")
	}
	port := harness.Port(t)
	c.proxy = fmt.Sprintf("127.0.0.1:%d", port)
	c.configure("proxy", "proxy-server.conf", fmt.Sprintf(proxyConf, port, c.path("proxy")))
	for n := 1; n <= nodes; n++ {
		c.add(n, n)
	}
	c.rebalance()
	for n := range c.nodes {
		c.startNode(n, bin(t, "apus"))
	}
	for _, m := range c.nodes {
		m.await(t)
	}
	c.proxyProcess = c.start(bin(t, "apus"), "proxy-server", c.path("proxy", "proxy-server.conf"))
	awaitListener(t, c.proxyProcess, c.proxy)
	return c
}

func (c *cluster) path(names ...string) string {
	return filepath.Join(append([]string{c.dir}, names...)...)
}

func (c *cluster) configure(machine, file, text string) {
	c.t.Helper()
	if err := os.MkdirAll(c.path(machine), 0o755); err != nil {
		c.t.Fatal(err)
	}
	for name, text := range map[string]string{file: text, "swift.conf": "[swift-hash]\nswift_hash_path_suffix = x\n"} {
		if err := os.WriteFile(c.path(machine, name), []byte(text), 0o600); err != nil {
			c.t.Fatal(err)
		}
	}
}

// start starts a program that writes to the cluster's log, and stops it when the test ends.
func (c *cluster) start(program string, args ...string) *harness.Process {
	c.t.Helper()
	cmd := exec.Command(program, args...)
	cmd.Stderr = c.log
	p, err := harness.Start(cmd)
	require.NoError(c.t, err)
	c.t.Cleanup(func() {
		_ = p.Signal(syscall.SIGTERM) // the test may have stopped it
		_ = p.Wait()
	})
	return p
}

// startNode starts node n with the given apus binary, without waiting for it.
func (c *cluster) startNode(n int, program string) {
	c.t.Helper()
	c.nodes[n].process = c.start(program, "node", c.path(fmt.Sprint("node", n)))
}

// ring runs ring-builder, which must not fail. Exit status 1 is a warning.
func (c *cluster) ring(kind string, args ...string) {
	c.t.Helper()
	args = append([]string{"ring-builder", c.path(kind + ".builder")}, args...)
	out, err := exec.Command(bin(c.t, "apus"), args...).CombinedOutput()
	var exit *exec.ExitError
	if err != nil && (!errors.As(err, &exit) || exit.ExitCode() != 1) {
		c.t.Fatalf("%q: %v\n%s", args, err, out)
	}
}

// add configures an empty node and adds it to the ring builders.
func (c *cluster) add(n, zone int) {
	c.t.Helper()
	machine := fmt.Sprint("node", n)
	m := &storageNode{ports: map[string]int{}}
	for _, device := range []string{"sda", "sdb"} {
		if err := os.MkdirAll(c.path(machine, "srv", device), 0o755); err != nil {
			c.t.Fatal(err)
		}
	}
	for _, kind := range kinds {
		port := harness.Port(c.t)
		m.ports[kind] = port
		c.configure(machine, kind+"-server.conf", fmt.Sprintf(storageConf, port, c.path(machine), c.path(machine, "srv"), kind))
		for _, device := range []string{"sda", "sdb"} {
			c.ring(kind, "add", fmt.Sprintf("r1z%d-127.0.0.1:%d/%s", zone, port, device), "100")
		}
	}
	c.nodes[n] = m
}

// rebalance builds new rings and copies them to every machine.
func (c *cluster) rebalance() {
	c.t.Helper()
	machines, err := filepath.Glob(c.path("*", "swift.conf"))
	if err != nil {
		c.t.Fatal(err)
	}
	for _, kind := range kinds {
		c.ring(kind, "rebalance", "--seed", "7")
		file := kind + ".ring.gz"
		text, err := os.ReadFile(c.path(file))
		for _, conf := range machines {
			to := filepath.Join(filepath.Dir(conf), file)
			err = errors.Join(err, os.WriteFile(to+".new", text, 0o600), os.Rename(to+".new", to))
		}
		if err != nil {
			c.t.Fatal(err)
		}
	}
}

func (m *storageNode) await(t *testing.T) {
	t.Helper()
	for _, port := range m.ports {
		awaitListener(t, m.process, fmt.Sprint("127.0.0.1:", port))
	}
}

// replace replaces node old, whose disks are lost, with the empty node replacement.
func (c *cluster) replace(old, replacement int) {
	c.t.Helper()
	m := c.nodes[old]
	for kind, port := range m.ports {
		c.ring(kind, "remove", "--yes", fmt.Sprint("127.0.0.1:", port))
	}
	c.add(replacement, old)
	m.process.Kill()
	delete(c.nodes, old)
	if err := os.RemoveAll(c.path(fmt.Sprint("node", old))); err != nil {
		c.t.Fatal(err)
	}
	c.rebalance()
	c.startNode(replacement, bin(c.t, "apus"))
	c.nodes[replacement].await(c.t)
}

// health runs "apus health" and returns whether the cluster is healthy,
// and the output.
func (c *cluster) health() (bool, string) {
	c.t.Helper()
	out, err := exec.Command(bin(c.t, "apus"), "health", c.path("proxy")).CombinedOutput()
	var exit *exec.ExitError
	if err != nil && (!errors.As(err, &exit) || exit.ExitCode() != 1) {
		c.t.Fatalf("apus health: %v\n%s", err, out)
	}
	return err == nil, string(out)
}

// replicaURLs returns the backend URLs of all replicas of a container or an object.
func (c *cluster) replicaURLs(r *ring.Ring, s *session, name string) []string {
	c.t.Helper()
	return tenants.ReplicaURLs(r, c.hasher(), &tenants.Session{Storage: s.storage}, name)
}

func (c *cluster) hasher() swift.Hasher {
	c.t.Helper()
	h, err := swift.NewHasher("", "x")
	if err != nil {
		c.t.Fatal(err)
	}
	return h
}

// mismatchedReplicas lists the replicas of an object for which the object server does not
// respond with status.
func (c *cluster) mismatchedReplicas(r *ring.Ring, s *session, name string, status int) []string {
	c.t.Helper()
	var out []string
	for _, url := range c.replicaURLs(r, s, name) {
		resp, err := http.Head(url)
		if err != nil {
			c.t.Fatal(err)
		}
		resp.Body.Close()
		if resp.StatusCode != status {
			out = append(out, fmt.Sprintf("%s returned %d", url, resp.StatusCode))
		}
	}
	return out
}

// loadRing loads the current ring of a server kind.
func (c *cluster) loadRing(kind string) *ring.Ring {
	c.t.Helper()
	r, err := ring.Load(real.FS{}, c.path(kind+".ring.gz"))
	if err != nil {
		c.t.Fatal(err)
	}
	return r
}
