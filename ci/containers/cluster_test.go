package containers

import (
	"bytes"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/ory/dockertest/v3"
	"github.com/ory/dockertest/v3/docker"

	"apus/faults/plan"
	"apus/impl/host/real"
	"apus/impl/tools/layout"
)

// TestContainers groups all tests that need a container engine, so that a missing engine is
// reported as a single skip.
func TestContainers(t *testing.T) {
	pool := requireDocker(t)
	image := buildImage(t, pool, "", t.TempDir(), "FROM scratch\nCOPY apus /apus\nENTRYPOINT [\"/apus\"]\n")
	t.Run("Store", func(t *testing.T) { testStore(t, pool) })
	t.Run("Conformance", func(t *testing.T) {
		skipIfShort(t)
		testConformance(t, deploy(t, pool, image, waitForAllReplicas))
	})
	t.Run("Faults", func(t *testing.T) {
		skipIfShort(t)
		testFaults(t, deploy(t, pool, image, fastUpdates))
	})
	t.Run("Consistency", func(t *testing.T) { testConsistency(t, deploy(t, pool, image, twoConsistencies)) })
}

func skipIfShort(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("takes more than a minute; run by make docker-test")
	}
}

// waitForAllReplicas makes a write complete on all replicas and in all listings before it is acknowledged,
// even on a busy machine. It suits only clusters without faults.
func waitForAllReplicas(c *layout.Cluster) {
	c.Container = []string{"conn_timeout = 30", "node_timeout = 30"}
	c.Proxy = slices.Concat(c.Container, []string{"post_quorum_timeout = 30"})
	c.Object = slices.Concat(c.Container, []string{"container_update_timeout = 30"})
}

// fastUpdates makes the updaters deliver updates delayed by a fault while the test waits. It
// suits only clusters with few Swift containers, because every pass reads all of them.
func fastUpdates(c *layout.Cluster) { c.Updater = []string{"interval = 5"} }

const (
	proxyPort    = 8080
	lifetime     = 15 * time.Minute // the engine removes containers left by a killed test
	startTimeout = time.Minute
	nodes        = 3
)

// deployment is the set of containers of one test.
type deployment struct {
	pool     *dockertest.Pool
	image    string // image name
	network  *dockertest.Network
	machines map[string]*dockertest.Resource
	addrs    []string // of the proxies, on loopback
	dir      string   // dir/<name> is the root of machine <name>
	layout   *layout.Cluster
	counter  plan.Counter
}

// prefix returns the name prefix of this process's containers and network. The engine's DNS
// server resolves container names on the network.
func prefix() string { return fmt.Sprintf("apus-test-%d", os.Getpid()) }

// requireDocker skips the test if no engine is available, or fails it in CI, where containers
// must be tested.
func requireDocker(t *testing.T) *dockertest.Pool {
	t.Helper()
	pool, err := dockertest.NewPool("")
	if err == nil {
		err = pool.Client.Ping()
	}
	if err != nil {
		if os.Getenv("CI") != "" {
			t.Fatalf("no Docker engine is reachable, and CI must test containers: %v", err)
		}
		t.Skipf("container tests need a Docker engine, and none is reachable: %v", err)
	}
	pool.MaxWait = startTimeout
	return pool
}

// deploy starts a cluster and removes it when the test ends. tune, if not nil, changes its layout.
func deploy(t *testing.T, pool *dockertest.Pool, image string, tune func(*layout.Cluster)) *deployment {
	t.Helper()
	dir := t.TempDir() // created before the containers so that it is removed after them: they write until they stop
	network, err := pool.CreateNetwork(prefix())
	if err != nil {
		t.Fatalf("creating a network: %v", err)
	}
	d := &deployment{pool: pool, image: image, network: network, machines: map[string]*dockertest.Resource{}, dir: dir}
	t.Cleanup(func() { d.remove(t) })
	d.layout = configure(t, dir, tune)
	for _, n := range d.layout.Nodes {
		d.machines[n.Name] = d.run(t, n.Name)
	}
	port := docker.Port(fmt.Sprintf("%d/tcp", proxyPort))
	for _, p := range d.layout.Proxies {
		r := d.run(t, p.Name, port)
		addr := net.JoinHostPort("127.0.0.1", r.GetPort(string(port)))
		d.machines[p.Name], d.addrs = r, append(d.addrs, addr)
		d.waitReady(t, r, addr)
	}
	return d
}

// buildImage builds the static binary in contextDir, and an image from dockerfile. It returns the name
// of the image, which is removed when the test ends.
func buildImage(t *testing.T, pool *dockertest.Pool, suffix, contextDir, dockerfile string) string {
	t.Helper()
	name := prefix() + suffix
	bin := filepath.Join(contextDir, "apus")
	cmd := exec.Command("go", "build", "-o", bin, "./cmd/apus")
	cmd.Dir = "../.."
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("building the binary: %v\n%s", err, out)
	}
	if err := os.WriteFile(filepath.Join(contextDir, "Dockerfile"), []byte(dockerfile), 0o644); err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	err := pool.Client.BuildImage(docker.BuildImageOptions{Name: name, ContextDir: contextDir, OutputStream: &out, RmTmpContainer: true})
	if err != nil {
		t.Fatalf("building the image: %v\n%s", err, out.String())
	}
	t.Cleanup(func() {
		if err := pool.Client.RemoveImage(name); err != nil {
			t.Errorf("removing the image: %v", err)
		}
	})
	return name
}

// configure writes the configuration of every machine under dir. Machines address each other
// by container name.
func configure(t *testing.T, dir string, tune func(*layout.Cluster)) *layout.Cluster {
	t.Helper()
	c := &layout.Cluster{
		Replicas: 3, PartPower: 6, RingSeed: 1, Users: layout.TestUsers(), HashSuffix: "containers",
		FernetKey: "MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIzNDU2Nzg5MDE=",
		Proxy:     []string{"error_suppression_interval = 5", "node_timeout = 5", "recoverable_node_timeout = 3"},
		Proxies:   []layout.Proxy{{Name: "proxy1", IP: "0.0.0.0", Port: proxyPort, ConfDir: "/etc/swift", SwiftDir: "/etc/swift"}},
	}
	for i := range nodes {
		name := fmt.Sprintf("node%d", i+1)
		c.Nodes = append(c.Nodes, layout.Node{
			Name: name, IP: prefix() + "-" + name, Bind: "0.0.0.0", Region: 1, Zone: i + 1, Devices: []string{"d1"}, Ports: layout.DefaultPorts(),
			ConfDir: "/etc/swift", SwiftDir: "/etc/swift", DeviceDir: "/srv/node",
		})
	}
	if tune != nil {
		tune(c)
	}
	rings, err := c.Rings()
	if err != nil {
		t.Fatal(err)
	}
	// dir/<name> is the root of each container.
	hfs := real.New("setup", slog.New(slog.DiscardHandler)).FS
	for _, n := range c.Nodes {
		at := filepath.Join(dir, n.Name)
		if err := c.WriteNode(rootedFS{hfs, at}, n, rings); err != nil {
			t.Fatal(err)
		}
	}
	for _, p := range c.Proxies {
		if err := c.WriteProxy(rootedFS{hfs, filepath.Join(dir, p.Name)}, p, rings); err != nil {
			t.Fatal(err)
		}
	}
	return c
}

// run starts one machine.
func (d *deployment) run(t *testing.T, name string, published ...docker.Port) *dockertest.Resource {
	t.Helper()
	mounts := []string{filepath.Join(d.dir, name, "etc/swift") + ":/etc/swift"}
	if len(published) == 0 {
		mounts = append(mounts, filepath.Join(d.dir, name, "srv/node")+":/srv/node")
	}
	o := &dockertest.RunOptions{
		Name: prefix() + "-" + name, Hostname: name, Repository: d.image, Tag: "latest",
		User: fmt.Sprintf("%d:%d", os.Getuid(), os.Getgid()), // lets the test read and remove the container's files
		Cmd:  []string{"node", "/etc/swift"}, Networks: []*dockertest.Network{d.network}, Mounts: mounts,
		PortBindings: map[docker.Port][]docker.PortBinding{},
	}
	for _, p := range published {
		o.ExposedPorts = append(o.ExposedPorts, string(p))
		o.PortBindings[p] = []docker.PortBinding{{HostIP: "127.0.0.1", HostPort: "0"}}
	}
	r, err := d.pool.RunWithOptions(o, func(c *docker.HostConfig) { c.RestartPolicy = docker.NeverRestart() })
	if err != nil {
		t.Fatalf("starting %s: %v", name, err)
	}
	if err := r.Expire(uint(lifetime.Seconds())); err != nil {
		t.Fatalf("setting the expiry of %s: %v", name, err)
	}
	return r
}

// waitReady waits until a proxy's healthcheck succeeds.
func (d *deployment) waitReady(t *testing.T, proxy *dockertest.Resource, addr string) {
	t.Helper()
	err := d.pool.Retry(func() error {
		resp, err := http.Get("http://" + addr + "/healthcheck")
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			return fmt.Errorf("healthcheck returned %s", resp.Status)
		}
		return nil
	})
	if err != nil {
		t.Fatalf("the cluster does not respond: %v\n%s", err, d.logs(proxy))
	}
}

func (d *deployment) logs(r *dockertest.Resource) string {
	var out bytes.Buffer
	_ = d.pool.Client.Logs(docker.LogsOptions{
		Container: r.Container.ID, OutputStream: &out, ErrorStream: &out, Stdout: true, Stderr: true, Tail: "200",
	})
	return out.String()
}

// state describes the state of a container.
func (d *deployment) state(r *dockertest.Resource) string {
	c, err := d.pool.Client.InspectContainer(r.Container.ID)
	if err != nil {
		return err.Error()
	}
	return c.State.String()
}

// remove deletes containers and network by id.
func (d *deployment) remove(t *testing.T) {
	for _, name := range d.names() {
		r := d.machines[name]
		if t.Failed() {
			t.Logf("%s: %s; log:\n%s", name, d.state(r), d.logs(r))
		}
		if err := d.pool.Purge(r); err != nil {
			t.Errorf("removing %s: %v", name, err)
		}
	}
	if err := d.pool.RemoveNetwork(d.network); err != nil {
		t.Errorf("removing the network: %v", err)
	}
}

// stop sends SIGTERM to every machine. All must drain and exit cleanly.
func (d *deployment) stop(t *testing.T) {
	t.Helper()
	for _, name := range slices.Backward(d.names()) {
		if err := d.terminate(d.machines[name]); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// names returns the names of the machines, storage nodes first.
func (d *deployment) names() []string { return slices.Sorted(maps.Keys(d.machines)) }
