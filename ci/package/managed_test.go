package main

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/ring"
)

var (
	partPower = flag.Int("part-power", 5, "partition power of the managed cluster; 0 is the default of apus cluster init")
	maxSteps  = flag.Int("steps", 100, "end TestManagedCluster after this many steps")
	hold      = flag.Duration("hold", 0, "keep the machines of TestManagedCluster for this long after its end, or until Ctrl-C")
)

const (
	bucket = "first"
	// maxCommands limits what a new user types from the package to the first upload.
	maxCommands = 8
	// changeTimeout limits a change of the cluster, which takes several steps of 20 seconds or more.
	changeTimeout = 5 * time.Minute
)

// managed is a managed cluster, and what its operator knows of it.
type managed struct {
	*site
	join      string // the command that init has printed
	user, key string
	commands  int
	load      *load
}

// TestManagedCluster sets up a cluster from the package in the directory CLUSTER_PACKAGES as a new
// user would, and then changes it and breaks it under load.
func TestManagedCluster(t *testing.T) {
	dir := os.Getenv("CLUSTER_PACKAGES")
	if dir == "" {
		t.Skip("run by make cluster-test")
	}
	c := &managed{site: newSite(t, dir, 5)}
	defer c.hold()
	steps := []struct {
		name string
		run  func()
	}{
		{"from the package to an upload", c.firstUpload},
		{"refuse clients without a certificate", c.refuseStrangers},
		{"keep the agent's secrets from the servers", c.separateUsers},
		{"shorten the intervals, and start the load", c.speedUp},
		{"upgrade the package", c.upgrade},
		{"grow to five machines", c.grow},
		{"replace a disk", c.replaceDisk},
		{"kill the first machine during a rebalance", c.killFirst},
		{"drain it", c.drainFirst},
		{"remove it", c.removeFirst},
		{"lose a machine", c.loseMachine},
		{"restart everything", c.restartAll},
		{"check the data", func() { c.load.verify() }},
		{"remove the package", c.removePackage},
		{"lose a machine just after a ring step", c.loseDuringStep},
	}
	for i, step := range steps[:min(*maxSteps, len(steps))] {
		t.Logf("=== step %d at %s: %s", i+1, time.Now().Format(time.TimeOnly), step.name)
		step.run()
	}
}

func (c *managed) hold() {
	if *hold == 0 {
		return
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	for _, m := range c.stores {
		c.t.Logf("%s (%s): nsenter %s", m.name, m.ip, strings.Join(m.enter(), " "))
	}
	c.t.Logf("a client: nsenter --target %s --net", c.net)
	c.t.Logf("the machines run for %s, or until Ctrl-C or kill %d", *hold, os.Getpid())
	select {
	case <-ctx.Done():
	case <-time.After(*hold):
	}
}

func (m *store) endpoint() string { return "http://" + m.ip + ":8080" }

// sh runs a command line as the operator types it, and logs it with its output.
func (m *store) sh(line string) string {
	m.t.Helper()
	ctx, stop := context.WithTimeout(m.t.Context(), changeTimeout+machineTimeout)
	defer stop()
	cmd := exec.CommandContext(ctx, "nsenter", m.enter("sh", "-c", line)...)
	cmd.Env = []string{"PATH=/usr/sbin:/usr/bin:/sbin:/bin"} // the test's environment describes another system
	out, err := cmd.CombinedOutput()
	m.t.Logf("%s# %s\n%s", m.name, line, out)
	require.NoError(m.t, err)
	return string(out)
}

// settle waits until the cluster is healthy and no change is in progress.
func (m *store) settle() string {
	m.t.Helper()
	return m.sh(fmt.Sprint("apus cluster status --wait ", changeTimeout))
}

// await waits until the output of apus cluster status matches a pattern.
func (m *store) await(pattern string) {
	m.t.Helper()
	var out string
	eventually(m.t, "the status matches "+pattern, func() (err error) {
		if out, err = m.try("apus", "cluster", "status", "--verbose"); err == nil && !regexp.MustCompile(pattern).MatchString(out) {
			err = fmt.Errorf("it is\n%s", out)
		}
		return err
	})
	m.t.Logf("%s# apus cluster status --verbose\n%s", m.name, out)
}

// requireMachines checks which machines a settled cluster has.
func (m *store) requireMachines(want ...*store) {
	m.t.Helper()
	var status struct{ Machines []struct{ Name string } }
	require.NoError(m.t, json.Unmarshal([]byte(m.run("apus", "cluster", "status", "--json")), &status))
	require.Len(m.t, status.Machines, len(want))
	for i, w := range want {
		require.Equal(m.t, w.name, status.Machines[i].Name)
	}
}

// objects counts the data files below a directory of /srv/node.
func (m *store) objects(dir string) int {
	files, err := filepath.Glob(m.path("srv/node/" + dir + "/objects/*/*/*/*.data"))
	require.NoError(m.t, err)
	return len(files)
}

func (m *store) mainPID(unit string) string {
	return strings.TrimSpace(m.run("systemctl", "show", "-P", "MainPID", unit))
}

func (c *managed) find(pattern, text string) []string {
	c.t.Helper()
	match := regexp.MustCompile(pattern).FindStringSubmatch(text)
	require.NotNil(c.t, match, "no %q in\n%s", pattern, text)
	return match
}

func (c *managed) curl(args ...string) string {
	c.t.Helper()
	args = append([]string{
		"curl", "-sS", "--fail-with-body", "-m", "30", "--aws-sigv4", "aws:amz:us-east-1:s3", "--user", c.user + ":" + c.key,
		"-H", "X-Amz-Content-Sha256: UNSIGNED-PAYLOAD",
	}, args...)
	out, err := c.client(args...).CombinedOutput()
	require.NoError(c.t, err, "%s\n%s", strings.Join(args, " "), out)
	return string(out)
}

func (c *managed) firstUpload() {
	typed := func(m *store, line string) string { c.commands++; return m.sh(line) }
	for _, m := range c.stores[:3] {
		typed(m, "dpkg -i /apus.deb")
	}
	line := "apus cluster init /srv/node/*"
	if *partPower != 0 {
		line += fmt.Sprint(" --part-power ", *partPower)
	}
	out := typed(c.stores[0], line)
	printed := c.find(`endpoint (\S+) +access key (\S+) +secret key (\S+)`, out)
	c.join, c.user, c.key = c.find(`apus cluster join .*`, out)[0], printed[2], printed[3]
	c.stores[0].run("systemctl", "reload", "apus-node") // must not wait for the missing machines
	typed(c.stores[1], c.join)
	typed(c.stores[2], c.join)
	joined := time.Now()

	for _, args := range [][]string{{"-X", "PUT", printed[1] + "/" + bucket}, {"-T", "boot", printed[1] + "/" + bucket + "/boot"}} {
		c.commands++
		c.curl(args...)
	}
	uploaded := time.Since(joined)
	require.LessOrEqual(c.t, c.commands, maxCommands)
	c.stores[0].settle()
	c.t.Logf("%d commands; after the last join, %.1f s to the upload and %.1f s to a healthy status", c.commands, uploaded.Seconds(), time.Since(joined).Seconds())
	for _, m := range c.stores[:3] {
		require.Equal(c.t, command(c.t, "cat", "boot"), c.curl(m.endpoint()+"/"+bucket+"/boot"))
	}
}

// probe sends a request to a port, with TLS unless config is nil, and returns the response.
func (c *managed) probe(m *store, port int, config *tls.Config) string {
	c.t.Helper()
	conn, err := c.dial(c.t.Context(), "tcp", net.JoinHostPort(m.ip, fmt.Sprint(port)))
	require.NoError(c.t, err)
	defer conn.Close()
	require.NoError(c.t, conn.SetDeadline(time.Now().Add(10*time.Second)))
	if config != nil {
		conn = tls.Client(conn, config)
	}
	_, _ = io.WriteString(conn, "GET /healthcheck HTTP/1.1\r\nHost: test\r\nConnection: close\r\n\r\n") // a refusal may end either call
	response, _ := io.ReadAll(conn)
	return string(response)
}

// certificate returns the TLS configuration of a client that has a machine's certificate.
func (m *store) certificate() *tls.Config {
	pair, err := tls.LoadX509KeyPair(m.path("etc/swift/tls/node.pem"), m.path("etc/swift/tls/node.pem"))
	require.NoError(m.t, err)
	return &tls.Config{InsecureSkipVerify: true, Certificates: []tls.Certificate{pair}}
}

// requireRefusal checks that the storage servers of some machines respond to a member's servers, but not to a client. The agents respond to neither.
func (c *managed) requireRefusal(client *tls.Config, machines []*store) {
	c.t.Helper()
	for _, m := range machines {
		require.Empty(c.t, c.probe(m, 6203, machines[0].certificate()), "the agent of %s", m.name)
		require.Empty(c.t, c.probe(m, 6203, client), "the agent of %s", m.name)
		for port := 6200; port <= 6202; port++ {
			require.Contains(c.t, c.probe(m, port, machines[0].certificate()), "HTTP/1.1 200", "port %d of %s", port, m.name)
			require.Empty(c.t, c.probe(m, port, client), "port %d of %s", port, m.name)
		}
	}
}

func (c *managed) refuseStrangers() {
	c.requireRefusal(nil, c.stores[:3])
	c.requireRefusal(&tls.Config{InsecureSkipVerify: true}, c.stores[:3])
}

func (c *managed) separateUsers() {
	m := c.stores[1]
	status := m.run("cat", "/proc/"+m.mainPID("apus-agent")+"/status")
	require.Regexp(c.t, `Uid:\s+`+strings.TrimSpace(m.run("id", "-u", "apus-agent"))+`\s`, status)
	require.Regexp(c.t, `CapPrm:\s+0+\n`, status)
	asServers := func(line string) string {
		return m.sh("setpriv --reuid swift --regid swift --init-groups " + line + " 2>/dev/null; true")
	}
	require.Equal(c.t, "/etc/swift/tls/node.pem\n", asServers("grep -rl 'PRIVATE KEY' /etc/swift"))
	require.ElementsMatch(c.t, []string{"console", "loaded", "node.json", "servers", "wanted"}, strings.Fields(asServers("find /etc/swift/cluster -type f -readable -printf '%f '")))
	require.ElementsMatch(c.t, []string{"loaded", "servers"}, strings.Fields(asServers("find /etc/swift -writable -printf '%f '")))

	m.plugIn("d9")
	m.sh("chown swift: /srv/node/d9 && chmod 700 /srv/node/d9")
	c.stores[0].sh("apus cluster add-disk store2:d9 --dry-run") // the agent probes it with the servers' rights
	m.sh("umount /srv/node/d9 && rmdir /srv/node/d9")
	require.NoError(c.t, os.Remove(filepath.Join(m.disks, "d9")))
}

func (c *managed) shortenSteps() { c.stores[0].sh("apus cluster resume --step-interval 20s") }

func (c *managed) shortenIntervals() {
	m := c.stores[1]
	c.shortenSteps()
	for _, server := range []string{"account", "container", "object"} {
		m.sh(fmt.Sprintf("apus cluster set %s-server %s-replicator interval=5", server, server))
		m.sh(fmt.Sprintf("apus cluster set %s-server %s-auditor interval=20", server, server))
	}
	m.settle()
}

func (c *managed) speedUp() {
	c.shortenIntervals()
	c.load = c.startLoad(c.stores[1], c.stores[2]) // these two stay in the cluster
	c.load.awaitWrites(5)
}

func (c *managed) upgrade() {
	m := c.stores[1]
	node, agent, failed := m.mainPID("apus-node"), m.mainPID("apus-agent"), c.load.failed.Load()
	workers := func() []string { return strings.Fields(m.run("sh", "-c", "cat /proc/"+node+"/task/*/children")) }
	old := workers()
	m.sh("dpkg -i /apus.deb")
	eventually(c.t, "a new worker takes over", func() error {
		if now := workers(); len(now) != 1 || slices.Contains(old, now[0]) {
			return fmt.Errorf("the workers were %v and are %v", old, now)
		}
		return nil
	})
	require.NotContains(c.t, []string{agent, "0"}, m.mainPID("apus-agent"), "the agent was not restarted")

	m.sh("systemctl start swift-object.target swift-proxy.service")
	require.Empty(c.t, m.run("systemctl", "list-units", "--no-legend", "--state=active,activating,failed", "swift-*.service"))
	m.sh("systemctl stop apus-agent")
	c.load.awaitWrites(5)
	m.sh("systemctl start apus-agent")
	require.Equal(c.t, node, m.mainPID("apus-node"), "the servers were stopped")
	require.Equal(c.t, failed, c.load.failed.Load(), "requests have failed")
}

func (c *managed) grow() {
	for _, m := range c.stores[3:] {
		m.sh("dpkg -i /apus.deb")
	}
	for _, m := range c.stores[3:] {
		m.sh(c.join + " --yes")
	}
	c.stores[0].settle()
	c.stores[0].requireMachines(c.stores...)
	for _, m := range c.stores[3:] {
		require.NotZero(c.t, m.objects("*"), m.name)
	}
}

func (c *managed) replaceDisk() {
	m := c.stores[2]
	before := m.objects("d1")
	require.NotZero(c.t, before)
	shutDown(c.t, m.openDisk("d1"))
	m.sh("umount --lazy /srv/node/d1")
	c.stores[0].await("apus cluster replace store3:d1")
	m.plugIn("d1")
	m.sh("apus cluster replace store3:d1 --yes")
	m.settle()
	c.t.Logf("the disk had %d objects, and its replacement has %d", before, m.objects("d1"))
	require.Greater(c.t, m.objects("d1"), before/2) // the load deletes some
}

func (c *managed) killFirst() {
	first, m := c.stores[0], c.stores[4]
	m.plugIn("d3")
	m.sh("apus cluster add-disk /srv/node/d3 --yes")
	m.await("Rebalancing")
	first.powerOff()
	m.await(`(?s)Waiting: store1 does not respond.*leader`)
	c.load.awaitWrites(10)
	first.powerOn()
}

func (c *managed) drainFirst() {
	c.stores[1].sh("apus cluster drain store1 --yes")
	require.Regexp(c.t, `store1 .* drained`, c.stores[1].settle())
	require.Zero(c.t, c.stores[0].objects("*"))
}

func (c *managed) removeFirst() {
	first, m := c.stores[0], c.stores[1]
	m.sh("apus cluster remove store1 --yes")
	m.settle()
	m.requireMachines(c.stores[1:]...)
	first.await("has been removed")
	c.requireRefusal(first.certificate(), c.stores[1:])
	first.sh("apus cluster reset")
}

func (c *managed) loseMachine() {
	m := c.stores[1]
	c.stores[3].powerOff()
	m.await(`(?s)store4 [^\n]*DOWN.*leader|leader.*store4 [^\n]*DOWN`)
	m.sh("apus cluster remove --failed store4 --yes")
	m.settle()
	m.requireMachines(c.survivors()...)
}

func (c *managed) survivors() []*store { return []*store{c.stores[1], c.stores[2], c.stores[4]} }

func (c *managed) restartAll() {
	for _, m := range c.survivors() {
		m.powerOff()
	}
	for _, m := range c.survivors() {
		m.powerOn()
	}
	c.stores[1].settle()
	c.load.awaitWrites(10)
	c.stores[1].sh("apus cluster history")
}

func (c *managed) removePackage() {
	m := c.stores[4]
	m.sh("dpkg --purge apus")
	require.Equal(c.t, []string{"0", "0"}, []string{m.mainPID("apus-agent"), m.mainPID("apus-node")})
	require.FileExists(c.t, m.path("etc/swift/cluster/node.json"))
	m.sh("dpkg -i /apus.deb")
	m.settle()
}

// loseDuringStep adds a fourth machine, and cuts the power of another as soon as the rings have changed. That one stays down.
func (c *managed) loseDuringStep() {
	m, lost, fresh := c.stores[1], c.stores[4], c.stores[0] // the first machine has been drained and reset
	fresh.sh("rm -rf /srv/node/d*/*")
	digest := func(on *store) string { return on.run("sha256sum", "/etc/swift/object.ring.gz") }
	before := digest(m)
	fresh.sh(c.find(`apus cluster join .*`, m.sh("apus cluster token"))[0] + " --yes")
	for _, on := range c.load.through {
		require.Eventually(c.t, func() bool { return digest(on) != before }, changeTimeout, 200*time.Millisecond)
	}
	lost.powerOff()
	c.load.requireService(2 * ring.ReloadInterval)

	m.sh("apus cluster remove --failed store5 --yes")
	m.settle()
	m.requireMachines(c.stores[1], c.stores[2], fresh)
	c.load.requireService(0)
}
