package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/ci/harness"
)

// managed is a managed cluster whose machines are directories and loopback addresses.
type managed struct {
	*cluster
	network, token, key string
	port                int
	agents, servers     map[int]*harness.Process
	// program returns the apus of a machine.
	program func(n int) string
}

func newManaged(t *testing.T) *managed {
	m := &managed{
		cluster: &cluster{t: t, dir: t.TempDir(), log: &harness.Buffer{}}, port: harness.Port(t),
		network: fmt.Sprintf("127.%d.%d.", 100+rand.IntN(100), rand.IntN(250)), agents: map[int]*harness.Process{}, servers: map[int]*harness.Process{},
	}
	m.program = func(int) string { return bin(t, "apus") }
	for _, dir := range []string{m.dir, filepath.Dir(m.dir)} { // if there is a user swift, root's processes switch to it
		require.NoError(t, os.Chmod(dir, 0o755))
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("%s", harness.Tail(m.log.String(), 6000))
		}
	})
	return m
}

func (m *managed) etc(n int) string { return m.path(fmt.Sprint("s", n), "etc") }

func (m *managed) disk(n int, name string) string {
	dir := m.path(fmt.Sprint("s", n), "srv", name)
	require.NoError(m.t, os.MkdirAll(dir, 0o755))
	return dir
}

// place returns the options that tell machine n from the others.
func (m *managed) place(n int) []string {
	return []string{"--name", fmt.Sprint("s", n), "--address", fmt.Sprint(m.network, n), "--directories"}
}

func (m *managed) try(n int, args ...string) (string, error) {
	out, err := exec.Command(m.program(n), append(append([]string{"cluster"}, args...), "--dir", m.etc(n))...).CombinedOutput()
	return string(out), err
}

func (m *managed) run(n int, args ...string) string {
	m.t.Helper()
	out, err := m.try(n, args...)
	require.NoError(m.t, err, "%q: %s", args, out)
	if token := regexp.MustCompile(`apus1-\S+`).FindString(out); token != "" {
		m.token = token
	}
	return out
}

// refused runs a command that must fail with a message, and must not change the cluster.
func (m *managed) refused(message string, n int, args ...string) {
	m.t.Helper()
	before := m.run(1, "history")
	out, err := m.try(n, args...)
	assert.Error(m.t, err, "%q", args)
	assert.Contains(m.t, out, message, "%q", args)
	assert.Equal(m.t, before, m.run(1, "history"), "%q", args)
}

func (m *managed) startAgent(n int) {
	m.agents[n] = m.start(m.program(n), "cluster", "agent", "--dir", m.etc(n))
	awaitListener(m.t, m.agents[n], fmt.Sprint(m.network, n, ":6204"))
}

func (m *managed) boot(n int) {
	m.startAgent(n)
	m.servers[n] = m.start(m.program(n), "node", "--follow", m.etc(n))
}

func (m *managed) stop(p *harness.Process) {
	require.NoError(m.t, p.Signal(syscall.SIGTERM))
	require.NoError(m.t, p.Wait())
}

// await waits until the status on machine n has a text.
func (m *managed) await(n int, text string) {
	m.t.Helper()
	require.EventuallyWithT(m.t, func(t *assert.CollectT) {
		out, _ := m.try(n, "status", "--verbose")
		assert.Regexp(t, text, out)
	}, 3*time.Minute, 300*time.Millisecond)
}

func (m *managed) client(n int) *aio {
	url := fmt.Sprint("http://", m.network, n, ":", m.port)
	return &aio{Auth: url + "/auth/v1.0", User: "admin:admin", Key: m.key, Environment: map[string]string{
		"AWS_ENDPOINT_URL_S3": url, "AWS_ACCESS_KEY_ID": "admin", "AWS_SECRET_ACCESS_KEY": m.key, "AWS_REGION": "us-east-1",
	}}
}

// get returns the status and the body of a response from a port of machine n.
func (m *managed) get(n, port int, path string) (int, string) {
	resp, err := http.Get(fmt.Sprint("http://", m.network, n, ":", port, path))
	if err != nil {
		return 0, err.Error()
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(resp.Body) // the caller checks it
	return resp.StatusCode, string(body)
}

func (m *managed) awaitHealthcheck(n, want int) {
	m.t.Helper()
	require.EventuallyWithT(m.t, func(t *assert.CollectT) {
		status, body := m.get(n, m.port, "/healthcheck")
		assert.Equal(t, want, status, body)
	}, time.Minute, 100*time.Millisecond)
}

func startManaged(t *testing.T) *managed {
	m := newManaged(t)
	m.found()
	return m
}

// found sets up three machines, and stores an object.
func (m *managed) found() {
	t := m.t
	out := m.run(1, append([]string{"init", m.disk(1, "a"), m.disk(1, "b"), "--part-power", "3", "--port", fmt.Sprint(m.port)}, m.place(1)...)...)
	m.key = regexp.MustCompile(`secret key (\S+)`).FindStringSubmatch(out)[1]
	m.boot(1)
	for n := 2; n <= 3; n++ {
		m.run(n, append([]string{"join", m.token, m.disk(n, "a"), m.disk(n, "b")}, m.place(n)...)...)
		if m.boot(n); n == 2 {
			m.refused("0 of the 1 voting agents", 2, "lock-out", "s1", "--yes")
		}
	}
	m.await(1, `^Healthy: (.*\n)*.*voter\n(.*\n)*.*voter\n`)
	m.client(1).mustS3(t, "PUT", "/bucket", "", "")
	m.client(2).mustS3(t, "PUT", "/bucket/key", "", "data")
}

func (m *managed) checkData(machines ...int) {
	m.t.Helper()
	for _, n := range machines {
		require.Equal(m.t, "data", m.client(n).mustS3(m.t, "GET", "/bucket/key", "", ""))
	}
}

// "make cluster-test" and the simulator's scenario "managed" move data; this test takes no step that must wait.
func TestManagedCluster(t *testing.T) {
	if testing.Short() {
		t.Skip("runs three machines for two minutes; run by make e2e")
	}
	m := startManaged(t)
	s := login(t, m.client(1))
	s.storage = strings.Replace(s.storage, m.network+"1", m.network+"3", 1)
	require.Equal(t, "data", s.want(t, 200, "GET", "/bucket/key", ""), "a token is valid on every proxy")
	for _, port := range []int{6200, 6201, 6202, 6203} {
		_, err := http.Get(fmt.Sprintf("http://%s1:%d/healthcheck", m.network, port))
		require.Error(t, err, "port %d responds to a stranger", port)
	}
	_, metrics := m.get(2, 9620, "/metrics")
	for _, text := range []string{`server="proxy-server"`, `server="object-server"`, `server="container-replicator"`, "swift_cluster_agent_up 1"} {
		require.Contains(t, metrics, text)
	}
	m.checkMistakes()

	m.run(2, "add-policy", "archive", "--erasure-coding", "2+1", "--yes")
	m.run(3, "set", "proxy-server", "filter:tempauth", "user_acme_ann=secret .admin")
	m.await(1, `^Healthy: (.*\n)*archive`)
	http.DefaultClient.CloseIdleConnections() // the process before a reload serves one more request on each
	ann := login(t, &aio{Auth: m.client(1).Auth, User: "acme:ann", Key: "secret"})
	status, _, body := ann.do(t, "PUT", "/coded", "X-Storage-Policy: archive", "")
	require.Equal(t, http.StatusCreated, status, body)
	ann.want(t, http.StatusCreated, "PUT", "/coded/o", "fragments")
	require.NotContains(t, m.run(1, "history"), "secret")

	m.stop(m.agents[1])
	m.await(2, `s1 .*DOWN(.*\n)*.*leader`)
	m.run(2, "pause")
	m.stop(m.agents[2])
	out, err := m.try(3, "resume")
	require.Error(t, err, out)
	m.checkData(1, 2, 3)
	m.startAgent(1)
	m.startAgent(2)
	m.await(1, `^Healthy: `)
	m.checkLockOut()
	m.checkHandover()
}

// checkLockOut locks the leader out while it runs, and lets it join again.
func (m *managed) checkLockOut() {
	m.await(1, `s\d .*leader`)
	leader := int(regexp.MustCompile(`s(\d) .*leader`).FindStringSubmatch(m.run(1, "status"))[1][0] - '0')
	other := leader%3 + 1
	m.run(other, "lock-out", fmt.Sprint("s", leader), "--yes")
	m.await(other, fmt.Sprintf(`s[^%d] .*leader`, leader))
	m.awaitHealthcheck(leader, http.StatusServiceUnavailable)
	m.awaitHealthcheck(other, http.StatusOK)
	m.stop(m.agents[leader])
	m.stop(m.servers[leader])
	m.run(leader, "reset", "--force")
	m.run(other, "token")
	m.run(leader, append([]string{"join", m.token, m.disk(leader, "a"), m.disk(leader, "b")}, m.place(leader)...)...)
	m.boot(leader)
	m.await(other, `^Healthy: (.*\n)*.*voter\n(.*\n)*.*voter\n`)
}

func (m *managed) checkMistakes() {
	join := func(token string, more ...string) []string {
		return append(append([]string{"join", token}, m.place(4)...), more...)
	}
	used := m.disk(4, "used")
	m.disk(4, "used/objects/7")
	other := newManaged(m.t)
	other.network = m.network
	other.run(9, append([]string{"init", other.disk(9, "a"), "--port", fmt.Sprint(harness.Port(m.t))}, other.place(9)...)...)

	m.refused("mistyped", 4, join(m.token[:len(m.token)-2])...)
	m.refused("cannot reach", 4, join(other.token)...)
	m.refused("does not exist", 4, join(m.token, m.path("absent"))...)
	m.refused("is not mounted", 4, join(m.token, m.disk(4, "a"), "--directories=false")...)
	m.refused("holds data", 4, join(m.token, used)...)
	m.refused("not an IP address", 4, join(m.token, "--address", "store4")...)
	m.refused("is in use", 4, join(m.token, "--address", m.network+"2")...)
	m.refused("already has a machine called s2", 4, join(m.token, "--name", "s2")...)
	m.refused("not confirmed", 4, join(m.token, m.disk(4, "a"))...)
	require.NoDirExists(m.t, m.etc(4))

	m.refused("already in a cluster", 2, "join", m.token)
	m.refused("fewer machines", 2, "drain", "s1", "--yes")
	m.refused("is running", 2, "remove", "--failed", "s1", "--yes")
	m.refused(`no disk "c"`, 2, "drain", "s1:c")
	m.refused("does not exist", 2, "add-disk", "s1:c", "--yes")
	m.refused("needs 10 disks", 2, "add-policy", "wide", "--erasure-coding", "8+2", "--yes")
	m.refused("did you mean interval", 2, "set", "object-server", "object-replicator", "intervall=5")
	m.refused("no section [filter:tempaut]", 2, "set", "proxy-server", "filter:tempaut", "user_a_b=key")
	m.refused("not another machine", 2, "lock-out", "s2", "--yes")
	m.refused("cert_file", 2, "set", "proxy-server", "DEFAULT", "cert_file=/absent.pem")
	m.refused("still in the cluster", 2, "reset")

	m.run(1, "token", "--revoke")
	m.refused("does not know the token", 4, join(m.token)...)
}

// checkHandover releases the cluster and adopts it again, while it serves with TLS between its nodes.
func (m *managed) checkHandover() {
	rings := func() (all []string) {
		for _, name := range []string{"account", "container", "object", "object-1"} {
			text, err := os.ReadFile(filepath.Join(m.etc(2), name+".ring.gz"))
			require.NoError(m.t, err)
			all = append(all, string(text))
		}
		return all
	}
	before := rings()
	m.run(3, "release", "--yes")
	out, err := exec.Command(bin(m.t, "apus"), "ring-builder", filepath.Join(m.etc(3), "object-1.builder"), "validate").CombinedOutput()
	require.NoError(m.t, err, "%s", out)
	for n := 1; n <= 3; n++ {
		require.Eventually(m.t, func() bool { _, err := os.Stat(filepath.Join(m.etc(n), "cluster/released")); return err == nil }, time.Minute, 100*time.Millisecond)
	}
	for n := 1; n <= 3; n++ {
		m.stop(m.agents[n])
		m.run(n, "reset")
	}
	m.checkData(1, 2, 3)

	m.run(3, append([]string{"adopt", "--replace-config"}, m.place(3)...)...)
	m.startAgent(3)
	m.await(3, m.network+"1 has not joined")
	m.checkData(1, 2, 3)
	m.stop(m.servers[1]) // it loses its system disk
	require.NoError(m.t, os.RemoveAll(m.etc(1)))
	m.run(1, append([]string{"join", m.token, "--replace-config", m.disk(1, "a"), m.disk(1, "b")}, m.place(1)...)...)
	require.Contains(m.t, m.run(2, append([]string{"join", m.token}, m.place(2)...)...), "keeps its own configuration")
	m.boot(1)
	m.startAgent(2)
	require.EventuallyWithT(m.t, func(t *assert.CollectT) {
		var status struct {
			Settled  bool
			Problems []string
		}
		require.NoError(t, json.Unmarshal([]byte(m.run(1, "status", "--json")), &status))
		assert.True(t, status.Settled)
		assert.NotRegexp(t, `\bs\d: |joined|leader`, status.Problems)
	}, time.Minute, 300*time.Millisecond)
	m.checkData(1, 2, 3)
	require.Equal(m.t, before, rings())
	m.refused("s2 has its own swift.conf", 1, "add-policy", "more", "--yes")
}
