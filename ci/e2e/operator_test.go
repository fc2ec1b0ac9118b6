package e2e

import (
	"encoding/base64"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"apus/ci/harness"
	"apus/impl/host/real"
	"apus/impl/tools/layout"
)

// machine runs the four servers of a three-device cluster under swift-init. Its commands are
// installed under Swift's names.
type machine struct {
	t     *testing.T
	dir   string
	proxy string // address
	log   *harness.Buffer
}

func newMachine(t *testing.T) *machine {
	t.Helper()
	dir, err := os.MkdirTemp("", "apus-e2e")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	m := &machine{t: t, dir: dir, log: &harness.Buffer{}}
	m.startSyslog()
	m.configure()
	m.install()
	for _, name := range []string{"init", "reload", "account-server", "container-server", "object-server", "proxy-server", "object-updater"} {
		if err := os.Symlink("apus", m.path("bin", "swift-"+name)); err != nil {
			t.Fatal(err)
		}
	}
	t.Cleanup(func() {
		_, _ = m.init("all", "kill", "--kill-after-timeout", "-k", "60")
		if t.Failed() {
			t.Logf("log: %s", harness.Tail(m.log.String(), 16<<10))
		}
	})
	return m
}

func (m *machine) path(names ...string) string {
	return filepath.Join(append([]string{m.dir}, names...)...)
}

// startSyslog collects the daemons' log messages.
func (m *machine) startSyslog() {
	m.t.Helper()
	l, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: m.path("log"), Net: "unixgram"})
	if err != nil {
		m.t.Fatal(err)
	}
	m.t.Cleanup(func() { l.Close() })
	go func() {
		line := make([]byte, 64<<10)
		for {
			n, err := l.Read(line)
			if err != nil {
				return
			}
			_, _ = m.log.Write([]byte(strings.TrimSuffix(string(line[:n]), "\x00") + "\n"))
		}
	}()
}

func (m *machine) configure() {
	m.t.Helper()
	etc := m.path("etc")
	c := layout.Cluster{
		Replicas: 3, PartPower: 4, HashSuffix: "x", Users: layout.TestUsers(), Cache: true,
		FernetKey: base64.URLEncoding.EncodeToString([]byte(strings.Repeat("k", 32))),
		Default:   []string{"log_address = " + m.path("log"), "log_level = NOTICE"},
		Proxy:     []string{"conn_timeout = 60", awaitAllNodes},
	}
	n := layout.Node{
		Name: "node", IP: "127.0.0.1", Region: 1, Zone: 1, Devices: []string{"d1", "d2", "d3"},
		Ports:   layout.Ports{Object: harness.Port(m.t), Container: harness.Port(m.t), Account: harness.Port(m.t)},
		ConfDir: etc, SwiftDir: etc, DeviceDir: m.path("srv"),
	}
	c.Nodes = []layout.Node{n}
	p := layout.Proxy{Name: "proxy", IP: "127.0.0.1", Port: harness.Port(m.t), ConfDir: etc, SwiftDir: etc}
	m.proxy = net.JoinHostPort(p.IP, strconv.Itoa(p.Port))
	hfs := real.New("e2e", slog.New(slog.DiscardHandler)).FS
	rings, err := c.Rings()
	if err == nil {
		err = c.WriteNode(hfs, n, rings)
	}
	if err == nil {
		err = c.WriteProxy(hfs, p, rings)
	}
	if err != nil {
		m.t.Fatal(err)
	}
}

// install replaces the binary with a new copy, as a package upgrade does.
func (m *machine) install() {
	m.t.Helper()
	program, err := os.ReadFile(bin(m.t, "apus"))
	if err == nil {
		err = os.MkdirAll(m.path("bin"), 0o755)
	}
	if err == nil {
		err = os.WriteFile(m.path("bin", "apus.new"), program, 0o755)
	}
	if err == nil {
		err = os.Rename(m.path("bin", "apus.new"), m.path("bin", "apus"))
	}
	if err != nil {
		m.t.Fatal(err)
	}
}

// init runs swift-init.
func (m *machine) init(args ...string) (string, error) {
	args = append([]string{"--swift-dir", m.path("etc"), "--run-dir", m.path("run")}, args...)
	out, err := exec.Command(m.path("bin", "swift-init"), args...).CombinedOutput()
	return string(out), err
}

// mustInit is like init, but fails the test on error.
func (m *machine) mustInit(args ...string) string {
	m.t.Helper()
	out, err := m.init(args...)
	if err != nil {
		m.t.Fatalf("swift-init %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return out
}

// pid returns the PID that swift-init recorded for a server.
func (m *machine) pid(server string) int {
	m.t.Helper()
	text, err := os.ReadFile(m.path("run", server+".pid"))
	if err != nil {
		m.t.Fatal(err)
	}
	pid, err := strconv.Atoi(string(text))
	if err != nil {
		m.t.Fatal(err)
	}
	return pid
}

// runsInstalledBinary reports whether a worker of the server runs the binary that is currently
// installed.
func (m *machine) runsInstalledBinary(server string) bool {
	m.t.Helper()
	installed, err := os.Stat(m.path("bin", "apus"))
	if err != nil {
		m.t.Fatal(err)
	}
	for _, worker := range children(m.t, m.pid(server)) {
		if program, err := os.Stat(fmt.Sprintf("/proc/%d/exe", worker)); err == nil && os.SameFile(program, installed) {
			return true
		}
	}
	return false
}

// swift-init starts servers, returns once they accept requests, and stops them.
func TestInit(t *testing.T) {
	m := newMachine(t)
	out := m.mustInit("main", "object-updater", "start")
	for _, server := range []string{"account-server", "container-server", "object-server", "proxy-server", "object-updater"} {
		conf := m.path("etc", strings.Replace(server, "updater", "server", 1)+".conf")
		if want := fmt.Sprintf("Starting %s...(%s)\n", server, conf); !strings.Contains(out, want) {
			t.Errorf("output %q does not contain %q", out, want)
		}
		if want, status := fmt.Sprintf("%s running (%d - %s)\n", server, m.pid(server), conf), m.mustInit(server, "status"); status != want {
			t.Errorf("status is %q, want %q", status, want)
		}
	}
	c, err := net.Dial("tcp", m.proxy)
	if err != nil {
		t.Fatalf("swift-init returned before the proxy accepted connections: %v", err)
	}
	defer c.Close()
	if _, err := io.WriteString(c, "GET /healthcheck HTTP/1.0\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	if resp, err := io.ReadAll(c); err != nil || !strings.HasSuffix(string(resp), "OK") {
		t.Errorf("the proxy responded with %q, %v", resp, err)
	}
	before := m.pid("object-updater")
	m.mustInit("object-updater", "reload-seamless")
	if m.pid("object-updater") == before {
		t.Error("the old updater is still running")
	}
	if err := os.WriteFile(m.path("etc", "proxy-server.conf"), []byte("[DEFAULT]\nswift_dir = "+m.path("etc")+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	reload, err := exec.Command(m.path("bin", "swift-reload"), strconv.Itoa(m.pid("proxy-server"))).CombinedOutput()
	if err == nil || !strings.Contains(string(reload), "has no pipeline") || !strings.Contains(string(reload), "Failed to validate config") {
		t.Errorf("invalid configuration: %v, %s", err, reload)
	}
	m.mustInit("all", "stop")
	if out, err := m.init("proxy", "start"); err == nil || !strings.Contains(out, "has no pipeline") {
		t.Errorf("a proxy with an invalid configuration: %v, %s", err, out)
	}
	if out, err := m.init("main", "status"); err == nil || strings.Contains(out, " running (") {
		t.Errorf("after stop: %v, %s", err, out)
	}
}

// A server uses the socket that systemd opened, and serves clients that connected before it
// started.
func TestSocketActivation(t *testing.T) {
	s := newServer(t, harness.Port(t))
	l, err := net.Listen("tcp", s.addr)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	socket, err := l.(*net.TCPListener).File()
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	early, err := net.Dial("tcp", s.addr)
	if err != nil {
		t.Fatal(err)
	}
	defer early.Close()
	cmd := exec.Command("sh", "-c", `LISTEN_PID=$$ LISTEN_FDS=1 exec "$0" "$@"`, bin(t, "apus"), "object-server", filepath.Join(s.dir, "object-server.conf"))
	cmd.ExtraFiles = []*os.File{socket} // file descriptor 3
	s.run(cmd)
	if _, err := io.WriteString(early, "GET /healthcheck HTTP/1.0\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	if resp, err := io.ReadAll(early); err != nil || !strings.HasSuffix(string(resp), "OK") {
		t.Errorf("the server responded with %q, %v", resp, err)
	}
	s.signal(15)
	s.awaitExit()
}
