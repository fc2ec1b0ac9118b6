// Package trial provides a small cluster for testing one daemon: storage nodes with the
// production servers, a proxy without authentication, and a host on which the test runs the
// daemon under test. Everything is simulated and runs in a synctest bubble.
//
// It injects no faults by itself and is not deterministic; use sim/cluster for that.
package trial

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"path"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"apus/impl/client/backend"
	"apus/impl/config"
	"apus/impl/daemon"
	"apus/impl/host"
	"apus/impl/ring"
	"apus/impl/swift"
	"apus/impl/tools/layout"
	"apus/sim/disk"
	"apus/sim/engine"
	simnet "apus/sim/net"
)

const (
	swiftDir = "/etc/swift"
	proxyIP  = "10.0.1.1"
	// proxyConf lets the test set the timestamp of a write.
	proxyConf = `[DEFAULT]
bind_ip = ` + proxyIP + `
bind_port = 8080
[pipeline:main]
pipeline = gatekeeper proxy-server
[filter:gatekeeper]
use = egg:swift#gatekeeper
shunt_inbound_x_timestamp = false
allow_reserved_names_header = true
[app:proxy-server]
use = egg:swift#proxy
account_autocreate = true
allow_account_management = true
allow_open_expired = true
`
)

// Cluster is the cluster that Run creates. Each node has the device d1 and is its own zone.
type Cluster struct {
	Layout layout.Cluster
	Rings  map[string]*ring.Ring
	Swift  *config.Swift
	Nodes  []*Machine
	Proxy  *Machine

	t      testing.TB
	world  *engine.World
	net    *simnet.Network
	client *backend.Client
}

// Machine is one computer of the cluster.
type Machine struct {
	Name, IP string
	Clock    *engine.Clock
	// Tamper, if set, modifies the host of the daemons that Once runs.
	Tamper func(*host.Host)

	cluster  *Cluster
	disks    *disk.Machine
	running  map[daemon.Kind]*runningDaemon
	replaced int
}

type runningDaemon struct {
	stop  context.CancelFunc
	ended chan error
	net   *simnet.Process
	fs    *disk.Process
}

// Run calls test, in a bubble, with a cluster of the given number of nodes and up to three
// replicas. tune, if not nil, modifies the layout first. All daemons must stop cleanly at the
// end.
func Run(t *testing.T, nodes int, tune func(*layout.Cluster), test func(*testing.T, *Cluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, nodes, tune)
		defer c.close()
		test(t, c)
	})
}

func newCluster(t testing.TB, nodes int, tune func(*layout.Cluster)) *Cluster {
	w := engine.NewWorld(1)
	c := &Cluster{t: t, world: w, net: simnet.New(w.Stream("network"), simnet.Config{})}
	c.Layout = layout.Cluster{Replicas: min(nodes, 3), PartPower: 4, RingSeed: 1, HashSuffix: "trial"}
	for i := range nodes {
		m := c.machine(fmt.Sprintf("node%d", i+1), fmt.Sprintf("10.0.0.%d", i+1))
		m.disks.Mount("/srv/node/d1", disk.New(m.Name+"/d1", w.Stream(m.Name), disk.Config{}))
		c.Layout.Nodes = append(c.Layout.Nodes, layout.Node{
			Name: m.Name, IP: m.IP, Region: 1, Zone: i + 1, Ports: layout.DefaultPorts(), Mounts: true,
			Devices: []string{"d1"}, ConfDir: swiftDir, SwiftDir: swiftDir, DeviceDir: "/srv/node",
		})
		c.Nodes = append(c.Nodes, m)
	}
	if tune != nil {
		tune(&c.Layout)
	}
	c.Proxy = c.machine("proxy", proxyIP)
	c.writeConfigs()
	for _, m := range c.Nodes {
		m.Start(daemon.AccountServer, daemon.ContainerServer, daemon.ObjectServer)
	}
	c.Proxy.Start(daemon.ProxyServer)
	c.client = backend.New(c.net.Process("user", "10.0.2.1"), backend.Config{NodeTimeout: time.Minute})
	return c
}

func (c *Cluster) machine(name, ip string) *Machine {
	clock := c.world.Clock(0)
	m := &Machine{Name: name, IP: ip, Clock: clock, cluster: c, disks: disk.NewMachine(clock), running: map[daemon.Kind]*runningDaemon{}}
	c.net.Name(name, ip)
	m.disks.Mount("/", disk.New(name+"/root", c.world.Stream(name+"/root"), disk.Config{}))
	return m
}

func (c *Cluster) writeConfigs() {
	rings, err := c.Layout.Rings()
	c.must(err)
	c.Rings = rings
	conf, err := config.Parse(c.Layout.SwiftConf(), "swift.conf")
	c.must(err)
	c.Swift, err = config.ReadSwift(conf)
	c.must(err)
	for i, m := range c.Nodes {
		c.must(c.Layout.WriteNode(m.FS(), c.Layout.Nodes[i], rings))
	}
	c.must(c.Layout.WriteSwiftDir(c.Proxy.FS(), swiftDir, rings))
	c.Proxy.Write(swiftDir+"/proxy-server.conf", proxyConf+strings.Join(c.Layout.Proxy, "\n")+"\n")
}

func (c *Cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *Cluster) close() {
	c.client.Close()
	for _, m := range append([]*Machine{c.Proxy}, c.Nodes...) {
		for _, kind := range daemon.Kinds() {
			m.Stop(kind)
		}
	}
}

// Resolve makes a host name resolve to an address. If ip is empty, the name no longer exists.
func (c *Cluster) Resolve(name, ip string) { c.net.Name(name, ip) }

// FS returns the machine's disks, through a process that is never killed.
func (m *Machine) FS() host.FS { return m.disks.Inspector("test") }

// Write creates a file with the given content.
func (m *Machine) Write(name, text string) {
	m.cluster.t.Helper()
	fs := m.FS()
	m.cluster.must(fs.MkdirAll(path.Dir(name), 0o755))
	f, err := fs.OpenFile(name, host.ReadWrite|host.Create|host.Truncate, 0o600)
	m.cluster.must(err)
	_, err = f.Write([]byte(text))
	m.cluster.must(errors.Join(err, f.Close()))
}

// Read returns the content of a file.
func (m *Machine) Read(name string) string {
	m.cluster.t.Helper()
	f, err := m.FS().OpenFile(name, host.ReadOnly, 0)
	m.cluster.must(err)
	defer f.Close()
	text, err := io.ReadAll(f)
	m.cluster.must(err)
	return string(text)
}

// Host returns the host of a new process on the machine. It logs to the test's log.
func (m *Machine) Host(process string) *host.Host {
	return &host.Host{
		Name: m.Name, FS: m.disks.Process(process), Net: m.cluster.net.Process(process, m.IP), Clock: m.Clock,
		Log: slog.New(slog.NewTextHandler(testLogWriter{m.cluster.t}, &slog.HandlerOptions{Level: slog.LevelWarn})).With("on", m.Name+"/"+process),
	}
}

type testLogWriter struct{ t testing.TB }

func (l testLogWriter) Write(b []byte) (int, error) {
	l.t.Log(strings.TrimSpace(string(b)))
	return len(b), nil
}

// Start starts daemons with their usual configuration files, and waits until they are ready.
func (m *Machine) Start(kinds ...daemon.Kind) {
	m.cluster.t.Helper()
	for _, kind := range kinds {
		h := m.Host(string(kind))
		d, err := daemon.New(h, kind, swiftDir+"/"+string(kind.Home())+".conf", nil)
		m.cluster.must(err)
		ctx, stop := context.WithCancel(context.Background())
		r := &runningDaemon{stop: stop, ended: make(chan error, 1), net: h.Net.(*simnet.Process), fs: h.FS.(*disk.Process)}
		go func() { r.ended <- d.Run(ctx) }()
		<-d.Ready()
		m.running[kind] = r
	}
}

// Once runs a single pass of a background daemon, with conf as its configuration file. options
// override the file.
func (m *Machine) Once(ctx context.Context, kind daemon.Kind, conf string, options map[string]string) {
	m.cluster.t.Helper()
	name := swiftDir + "/" + string(kind) + ".conf"
	m.Write(name, conf)
	h := m.Host(string(kind))
	defer h.Net.(*simnet.Process).Fence(simnet.Killed)
	defer h.FS.(*disk.Process).Fence()
	own := *h
	if m.Tamper != nil {
		m.Tamper(&own)
	}
	g := &daemon.Group{Options: options}
	d, err := g.New(&own, kind, name, nil)
	m.cluster.must(err)
	if err := d.Once(ctx); err != nil {
		m.cluster.t.Errorf("%s on %s: %v", kind, m.Name, err)
	}
}

// Stop stops daemons as SIGTERM does.
func (m *Machine) Stop(kinds ...daemon.Kind) {
	m.cluster.t.Helper()
	for _, kind := range kinds {
		r := m.running[kind]
		if r == nil {
			continue
		}
		delete(m.running, kind)
		r.stop()
		if err := <-r.ended; err != nil {
			m.cluster.t.Errorf("%s on %s: %v", kind, m.Name, err)
		}
		r.net.Fence(simnet.Killed)
		r.fs.Fence()
	}
}

// Response is an HTTP response with its body read.
type Response struct {
	Status int
	Header http.Header
	Body   string
}

// Do sends a request for a target such as "/v1/a/c/o?query" to the proxy. header holds
// alternating names and values.
func (c *Cluster) Do(method, target, body string, header ...string) Response {
	c.t.Helper()
	return c.send(proxyIP+":8080", method, target, body, header)
}

// Must is like Do, but fails the test unless the status is 2xx.
func (c *Cluster) Must(method, target, body string, header ...string) Response {
	c.t.Helper()
	a := c.Do(method, target, body, header...)
	if a.Status/100 != 2 {
		c.t.Fatalf("%s %s: %d %s", method, target, a.Status, a.Body)
	}
	return a
}

// Direct sends a request for p to one storage server. The server is named by its ring:
// "account", "container", "object" or "object-1".
func (c *Cluster) Direct(m *Machine, server, method string, p swift.Path, header ...string) Response {
	c.t.Helper()
	hashed := p
	switch server {
	case "account":
		hashed = swift.Path{Account: p.Account}
	case "container":
		hashed = swift.Path{Account: p.Account, Container: p.Container}
	}
	part := c.Rings[server].Partition(c.Swift.Hasher.Hash(hashed))
	return c.send(fmt.Sprintf("%s:%d", m.IP, layout.DefaultPorts().Of(server)), method, fmt.Sprintf("/d1/%d%s?format=json", part, p), "", header)
}

func (c *Cluster) send(addr, method, target, body string, header []string) Response {
	c.t.Helper()
	h := http.Header{"User-Agent": {"trial"}}
	for i := 0; i+1 < len(header); i += 2 {
		h.Set(header[i], header[i+1])
	}
	target, query, _ := strings.Cut(target, "?")
	req := &backend.Request{Method: method, Addr: addr, Path: target, RawQuery: query, Header: h}
	if method == "PUT" || body != "" {
		req.Body, req.ContentLength = strings.NewReader(body), int64(len(body))
	}
	resp, err := c.client.Do(context.Background(), req)
	c.must(err)
	text, err := resp.ReadAll(1 << 30)
	c.must(err)
	return Response{resp.Status, resp.Header, string(text)}
}

// Net returns the cluster's network.
func (c *Cluster) Net() *simnet.Network { return c.net }
