package containers

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/client"
	"github.com/ory/dockertest/v4"

	"apus/faults/plan"
	"apus/impl/host/real"
	"apus/impl/tools/layout"
)

// TestMain removes the containers and networks of an interrupted run, and those that a killed run has left.
func TestMain(m *testing.M) { dockertest.TestMain(context.Background(), m) }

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
		testFaults(t, deploy(t, pool, image, withBothPolicies))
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

const (
	proxyPort    = 8080
	startTimeout = time.Minute
	nodes        = 3
)

// deployment is the set of containers of one test.
type deployment struct {
	pool     *engine
	image    string // image name
	network  dockertest.Network
	machines map[string]dockertest.Resource
	addrs    []string // of the proxies, on loopback
	dir      string   // dir/<name> is the root of machine <name>
	layout   *layout.Cluster
	counter  plan.Counter
}

// prefix returns the name prefix of this process's containers and network. The engine's DNS
// server resolves container names on the network.
func prefix() string { return fmt.Sprintf("apus-test-%d", os.Getpid()) }

// engine is a container engine. Its client has the calls for faults, which a pool lacks.
type engine struct {
	dockertest.Pool
	client *client.Client
}

// inspect returns the present state of a container.
func (e *engine) inspect(ctx context.Context, r dockertest.Resource) (container.InspectResponse, error) {
	result, err := e.client.ContainerInspect(ctx, r.ID(), client.ContainerInspectOptions{})
	return result.Container, err
}

// requireDocker skips the test if no engine is available, or fails it in CI, where containers
// must be tested.
func requireDocker(t *testing.T) *engine {
	t.Helper()
	c, err := client.New(client.FromEnv)
	if err == nil {
		_, err = c.Ping(t.Context(), client.PingOptions{})
	}
	if err != nil {
		if os.Getenv("CI") != "" {
			t.Fatalf("no Docker engine is reachable, and CI must test containers: %v", err)
		}
		t.Skipf("container tests need a Docker engine, and none is reachable: %v", err)
	}
	return &engine{dockertest.NewPoolT(t, "", dockertest.WithMobyClient(c)), c}
}

// deploy starts a cluster and removes it when the test ends. tune, if not nil, changes its layout.
func deploy(t *testing.T, pool *engine, image string, tune func(*layout.Cluster)) *deployment {
	t.Helper()
	dir := t.TempDir() // created before the containers so that it is removed after them: they write until they stop
	private, err := pool.CreateNetwork(t.Context(), prefix(), nil)
	if err != nil {
		t.Fatalf("creating a network: %v", err)
	}
	t.Cleanup(func() { private.CloseT(t) })
	d := &deployment{pool: pool, image: image, network: private, machines: map[string]dockertest.Resource{}, dir: dir}
	d.layout = configure(t, dir, tune)
	for _, n := range d.layout.Nodes {
		d.machines[n.Name] = d.run(t, n.Name)
	}
	port := network.MustParsePort(fmt.Sprintf("%d/tcp", proxyPort))
	for _, p := range d.layout.Proxies {
		r := d.run(t, p.Name, port)
		addr := r.GetHostPort(port.String())
		d.machines[p.Name], d.addrs = r, append(d.addrs, addr)
		d.waitReady(t, addr)
	}
	return d
}

// buildImage builds the static binary in contextDir, and an image from dockerfile. It returns the name
// of the image, which is removed when the test ends.
func buildImage(t *testing.T, pool *engine, suffix, contextDir, dockerfile string) string {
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
	if out, err := exec.Command("docker", "build", "--force-rm", "--tag", name, contextDir).CombinedOutput(); err != nil {
		t.Fatalf("building the image: %v\n%s", err, out)
	}
	t.Cleanup(func() {
		if _, err := pool.client.ImageRemove(context.Background(), name, client.ImageRemoveOptions{PruneChildren: true}); err != nil {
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

// run starts one machine, and removes it when the test ends.
func (d *deployment) run(t *testing.T, name string, published ...network.Port) dockertest.Resource {
	t.Helper()
	mounts := []string{filepath.Join(d.dir, name, "etc/swift") + ":/etc/swift"}
	if len(published) == 0 {
		mounts = append(mounts, filepath.Join(d.dir, name, "srv/node")+":/srv/node")
	}
	exposed, bindings := network.PortSet{}, network.PortMap{}
	for _, p := range published {
		exposed[p], bindings[p] = struct{}{}, []network.PortBinding{{HostIP: netip.MustParseAddr("127.0.0.1")}}
	}
	r := d.pool.RunT(t, d.image, dockertest.WithoutReuse(), dockertest.WithName(prefix()+"-"+name), dockertest.WithHostname(name),
		dockertest.WithUser(fmt.Sprintf("%d:%d", os.Getuid(), os.Getgid())), // lets the test read and remove the container's files
		dockertest.WithCmd([]string{"node", "/etc/swift"}), dockertest.WithMounts(mounts), dockertest.WithPortBindings(bindings),
		dockertest.WithContainerConfig(func(c *container.Config) { c.ExposedPorts = exposed }),
		dockertest.WithHostConfig(func(h *container.HostConfig) {
			h.NetworkMode, h.PublishAllPorts = container.NetworkMode(d.network.Inspect().Name), false
		}))
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("%s: %s", name, d.describe(r))
		}
	})
	return r
}

// waitReady waits until a proxy's healthcheck succeeds.
func (d *deployment) waitReady(t *testing.T, addr string) {
	t.Helper()
	err := d.pool.Retry(t.Context(), startTimeout, func() error {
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
		t.Fatalf("the cluster does not respond: %v", err)
	}
}

// describe returns the state of a container and the end of its log.
func (d *deployment) describe(r dockertest.Resource) string {
	c, err := d.pool.inspect(context.Background(), r)
	if err != nil {
		return err.Error()
	}
	stdout, stderr, err := r.Logs(context.Background())
	if err != nil {
		return err.Error()
	}
	const maxLines = 200
	lines := strings.Split(stdout+stderr, "\n")
	return fmt.Sprintf("%s, exit code %d; log:\n%s", c.State.Status, c.State.ExitCode, strings.Join(lines[max(0, len(lines)-maxLines):], "\n"))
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
