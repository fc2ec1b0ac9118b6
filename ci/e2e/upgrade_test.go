package e2e

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"apus/ci/harness"
	"apus/ci/tenants"
	"apus/impl/ring"
)

// upgradeFrom makes TestRollingUpgrade start from another version. "make upgrade FROM=COMMIT"
// builds that version and passes it here.
var upgradeFrom = flag.String("upgrade-from", "", "apus binary that the nodes run initially; defaults to this version")

const (
	outage         = time.Second // between stopping a node and restarting it
	suppression    = "error_suppression_interval = 1\n"
	tenantsPerNode = 2
)

// TestRollingUpgrade stops one node after another and restarts it with this version, on the
// same disks and configuration, under client load. Midway, one node is rolled back to the
// previous version. Clients of the other nodes' proxies see no errors. No acknowledged write
// is lost, no deleted object reappears, and at the end every replica is correct.
func TestRollingUpgrade(t *testing.T) {
	if testing.Short() {
		t.Skip("restarts nodes repeatedly; run by make e2e")
	}
	t.Parallel() // it mostly waits for the health records
	latest, before := bin(t, "apus"), *upgradeFrom
	if before == "" {
		before = latest
	}
	u := startUpgrade(t, before)
	stopClients := u.startClients(2)
	for _, step := range []struct {
		node    int
		program string
		end     syscall.Signal
	}{
		{1, latest, syscall.SIGTERM},
		{2, latest, syscall.SIGKILL},
		{1, before, syscall.SIGTERM},
		{3, latest, syscall.SIGTERM},
		{1, latest, syscall.SIGTERM},
	} {
		time.Sleep(tenants.OutageGap)
		u.restart(step.node, step.program, step.end)
	}
	time.Sleep(tenants.OutageGap)
	stopClients()
	u.verify()
}

// TestRollingRestart restarts an entire cluster under load as docs/operate/daemons.md describes: one
// node at a time, each after "apus health --wait --fresh" succeeds.
func TestRollingRestart(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for many replicator and auditor passes; run by make e2e")
	}
	t.Parallel() // it mostly waits for the health records
	program := bin(t, "apus")
	u := startUpgrade(t, program)
	stopClients := u.startClients(3)
	for n := range len(u.nodes) {
		begun := time.Now()
		u.awaitFreshHealth()
		t.Logf("node %d can be stopped after %v", n+1, time.Since(begun).Round(time.Second))
		u.restart(n+1, program, syscall.SIGTERM)
	}
	time.Sleep(tenants.OutageGap)
	stopClients()
	u.verify()
}

// startClients runs the clients until the returned function is called.
func (u *upgrade) startClients(seed uint64) (stopClients func()) {
	stop := make(chan struct{})
	var running sync.WaitGroup
	for i, w := range u.clients {
		running.Go(func() { w.Run(rand.New(rand.NewPCG(seed, uint64(i))), stop) })
	}
	return func() {
		close(stop)
		running.Wait()
	}
}

// upgrade is a cluster with a proxy on each node, and its clients.
type upgrade struct {
	*cluster
	proxies map[int]*endpoint
	clients []*tenants.Tenant
}

// endpoint is the proxy of a node.
type endpoint struct {
	tenants.Endpoint
	addr string
}

func startUpgrade(t *testing.T, program string) *upgrade {
	t.Helper()
	seen := &tenants.OutageTracker{}
	u := &upgrade{&cluster{t: t, dir: t.TempDir(), log: &harness.Buffer{}, nodes: map[int]*storageNode{}}, map[int]*endpoint{}, nil}
	t.Cleanup(func() {
		if t.Failed() {
			name := "out/" + t.Name() + ".log"
			t.Logf("the nodes' log is in %s: %v", name, errors.Join(os.MkdirAll("../../out", 0o755), os.WriteFile("../../"+name, []byte(u.log.String()), 0o644)))
		}
	})
	for _, kind := range kinds {
		u.ring(kind, "create", "4", "3", "1")
	}
	u.configure("proxy", "proxy-server.conf", fmt.Sprintf(proxyConf, harness.Port(t), u.path("proxy"))) // the configuration that "apus health" uses
	for n := 1; n <= 3; n++ {
		u.add(n, n)
		machine, port := fmt.Sprint("node", n), harness.Port(t)
		u.configure(machine, "proxy-server.conf", withVersioning(fmt.Sprintf(proxyConf, port, u.path(machine))+suppression))
		for _, kind := range kinds[1:] {
			u.appendConfig(machine, kind+"-server.conf", fmt.Sprintf("[%s-updater]\ninterval = 1\n", kind))
		}
		u.proxies[n] = &endpoint{tenants.Endpoint{Outages: seen}, fmt.Sprint("127.0.0.1:", port)}
	}
	u.rebalance()
	for n := range u.nodes {
		u.run(n, program)
	}
	for n, e := range u.proxies {
		u.nodes[n].await(t)
		awaitListener(t, u.nodes[n].process, e.addr)
	}
	s := u.login(1)
	s.want(t, 201, "PUT", "/c", "")
	if status, _, text := s.do(t, "PUT", "/v", "X-Versions-Enabled: true", ""); status != 201 {
		t.Fatalf("creating a versioned container: %d %s", status, text)
	}
	for n, e := range u.proxies {
		for i := range tenantsPerNode {
			u.clients = append(u.clients, tenants.New(t, &e.Endpoint, fmt.Sprintf("%d-%d-", n, i), func() *tenants.Session {
				s := u.login(n)
				return &tenants.Session{Storage: s.storage, Token: s.token}
			}))
		}
	}
	return u
}

// withVersioning adds the filters of object versioning to a proxy's configuration.
func withVersioning(conf string) string {
	return strings.Replace(conf, " tempauth proxy-server\n", " tempauth versioned_writes symlink proxy-server\n", 1) +
		"\n[filter:versioned_writes]\nuse = egg:swift#versioned_writes\nallow_object_versioning = true\n[filter:symlink]\nuse = egg:swift#symlink\n"
}

func (u *upgrade) login(n int) *session {
	return login(u.t, &aio{Auth: "http://" + u.proxies[n].addr + "/auth/v1.0", User: "test:tester", Key: "testing"})
}

func (u *upgrade) appendConfig(machine, file, text string) {
	u.t.Helper()
	f, err := os.OpenFile(u.path(machine, file), os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		u.t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteString(text); err != nil {
		u.t.Fatal(err)
	}
}

// run starts node n with the given apus binary.
func (u *upgrade) run(n int, program string) {
	u.t.Helper()
	u.proxies[n].Older.Store(program != bin(u.t, "apus"))
	u.startNode(n, program)
}

func (u *upgrade) restart(n int, program string, end syscall.Signal) {
	u.t.Helper()
	m, e := u.nodes[n], u.proxies[n]
	e.Toggle()
	if err := m.process.Signal(end); err != nil {
		u.t.Fatal(err)
	}
	if err := m.process.Wait(); err != nil && end == syscall.SIGTERM {
		u.t.Errorf("node %d, after SIGTERM: %v", n, err)
	}
	time.Sleep(outage)
	u.run(n, program)
	m.await(u.t)
	awaitListener(u.t, m.process, e.addr)
	e.Toggle()
	u.t.Logf("node %d is back after %v, with an earlier version: %t", n, end, e.Older.Load())
}

// awaitFreshHealth waits until comparisons that begin after the call find the cluster healthy.
func (u *upgrade) awaitFreshHealth() {
	u.t.Helper()
	if out, err := exec.Command(bin(u.t, "apus"), "health", "--wait", healTimeout.String(), "--fresh", u.path("proxy")).CombinedOutput(); err != nil {
		u.t.Fatalf("apus health --wait --fresh: %v\n%s", err, out)
	}
}

// verify waits until the cluster is healthy, then compares every replica with the state that
// the clients expect.
func (u *upgrade) verify() {
	u.t.Helper()
	u.awaitFreshHealth()
	rings := map[bool]*ring.Ring{false: u.loadRing("container"), true: u.loadRing("object")}
	tenants.Verify(u.t, u.clients, func(s *tenants.Session, name string) []string {
		return tenants.ReplicaURLs(rings[strings.Count(name, "/") > 1], u.hasher(), s, name)
	})
}
