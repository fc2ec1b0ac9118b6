package peer

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"apus/ci/harness"
	"apus/impl/host"
	"apus/impl/host/real"
	"apus/impl/tools/layout"
)

// Plan describes a cluster: the implementation that each storage node and each proxy runs. All
// proxies share memcached, the rings and the users.
type Plan struct {
	Dir      string
	Storage  []Implementation
	Proxies  []Implementation
	Replicas int
	// OneProcess runs the servers of all apus nodes in one process ("apus node"), together
	// with the apus proxies unless SeparateProxy is set.
	OneProcess    bool
	SeparateProxy bool
	// Default holds the [DEFAULT] options of every server; nil means Common.
	Default []string
	// Tune may change the layout before anything is written.
	Tune func(*layout.Cluster)
	// PythonDaemons are the background daemons, such as "object-updater", that run on Python
	// Swift nodes.
	PythonDaemons []string
}

// Cluster is a running cluster.
type Cluster struct {
	Dir           string
	Layout        layout.Cluster
	Auth          []string           // URL of each proxy, as in Plan.Proxies
	Proxies       []*harness.Process // as in Plan.Proxies
	bin           *Binaries
	pythonDaemons []string
	daemons       []*harness.Process
	stopped       []*harness.Process            // daemons of nodes that were stopped
	nodes         map[string][]*harness.Process // daemons of the storage nodes that have their own processes
	listeners     []listener
}

// FS returns the real file system, for code that writes through host.FS.
func FS() host.FS { return real.New("interop", slog.New(slog.DiscardHandler)).FS }

const hashSuffix = "interop"

// Up creates a cluster under p.Dir and starts it. On success, the caller must call Down.
func Up(ctx context.Context, b *Binaries, p Plan) (*Cluster, error) {
	c := &Cluster{Dir: p.Dir, bin: b, pythonDaemons: p.PythonDaemons, nodes: map[string][]*harness.Process{}}
	if err := c.createLayout(p); err != nil {
		return nil, err
	}
	if err := c.start(ctx, p); err != nil {
		c.Down()
		return nil, err
	}
	return c, nil
}

func (c *Cluster) createLayout(p Plan) error {
	etc := filepath.Join(c.Dir, "etc")
	c.Layout = layout.Cluster{
		Replicas: p.Replicas, PartPower: 6, RingSeed: 1, Users: layout.TestUsers(), HashSuffix: hashSuffix,
		FernetKey: base64.URLEncoding.EncodeToString([]byte(strings.Repeat("k", 32))),
		Default:   p.Default,
	}
	if p.Default == nil {
		c.Layout.Default = Common()
	}
	for i := range p.Storage {
		n, err := NewNode(c.Dir, i+1)
		if err != nil {
			return err
		}
		c.Layout.Nodes = append(c.Layout.Nodes, n)
	}
	if p.Tune != nil {
		p.Tune(&c.Layout)
	}
	rings, err := c.Layout.Rings()
	if err != nil {
		return err
	}
	for _, n := range c.Layout.Nodes {
		if err := c.Layout.WriteNode(FS(), n, rings); err != nil {
			return err
		}
	}
	for i := range p.Proxies {
		port, err := harness.ReservePort()
		if err != nil {
			return err
		}
		c.Layout.Proxies = append(c.Layout.Proxies, layout.Proxy{
			Name: fmt.Sprintf("proxy%d", i+1), IP: "127.0.0.1", Port: port,
			ConfDir: filepath.Join(etc, fmt.Sprintf("proxy%d", i+1)), SwiftDir: etc,
		})
	}
	return nil
}

// NewNode returns the n-th storage node (counting from 1) of a cluster under dir, with its own
// loopback address. All nodes share dir/etc; their .conf files are in dir/etc/nodeN, and their
// device is dir/srv/nodeN/dN.
func NewNode(dir string, n int) (layout.Node, error) {
	name := fmt.Sprintf("node%d", n)
	var p [3]int
	for i := range p {
		var err error
		if p[i], err = harness.ReservePort(); err != nil {
			return layout.Node{}, err
		}
	}
	etc := filepath.Join(dir, "etc")
	return layout.Node{
		Name: name, IP: fmt.Sprintf("127.0.0.%d", n), Region: 1, Zone: n, Devices: []string{fmt.Sprintf("d%d", n)},
		Ports:   layout.Ports{Object: p[0], Container: p[1], Account: p[2]},
		ConfDir: filepath.Join(etc, name), SwiftDir: etc, DeviceDir: filepath.Join(dir, "srv", name),
	}, nil
}

// Common returns the [DEFAULT] options for both implementations: one process per server, so
// that its PID is the one that was started, and no change of user.
func Common() []string {
	user := os.Getenv("USER")
	if os.Getuid() == 0 || user == "" {
		user = "root"
	}
	return []string{
		"workers = 0", "user = " + user, "log_level = INFO", "disable_fallocate = true",
	}
}

func (c *Cluster) start(ctx context.Context, p Plan) error {
	port, err := harness.ReservePort()
	if err != nil {
		return err
	}
	cache := net.JoinHostPort("127.0.0.1", strconv.Itoa(port))
	d, err := Memcached(ctx, c.log("memcached"), cache)
	if err != nil {
		return err
	}
	c.daemons = append(c.daemons, d)
	var together []layout.Node
	for i, m := range p.Storage {
		if m == Apus && p.OneProcess {
			together = append(together, c.Layout.Nodes[i])
		} else if err := c.startNode(c.Layout.Nodes[i], m); err != nil {
			return err
		}
	}
	var proxies []layout.Proxy // those that run in the nodes' process
	for i, m := range p.Proxies {
		proxy := c.Layout.Proxies[i]
		if err := c.writeProxy(proxy, cache); err != nil {
			return err
		}
		if m == Apus && p.OneProcess && !p.SeparateProxy {
			proxies = append(proxies, proxy)
		} else if err := c.startProxy(m, proxy); err != nil {
			return err
		}
	}
	if err := c.startTogether(together, proxies); err != nil {
		return err
	}
	return c.await(ctx)
}

// await waits until all daemons started since the last call are listening.
func (c *Cluster) await(ctx context.Context) error {
	for _, l := range c.listeners {
		if err := l.daemon.AwaitListener(ctx, harness.StartTimeout, l.addr); err != nil {
			return err
		}
	}
	c.listeners = nil
	return nil
}

// End stops all daemons of a storage node in Layout.Nodes that has its own processes:
// with SIGKILL if kill is set, like a power cut, and otherwise gracefully.
func (c *Cluster) End(node int, kill bool) {
	name := c.Layout.Nodes[node].Name
	for _, d := range c.nodes[name] {
		if !kill {
			_ = d.Signal(syscall.SIGTERM) // signal all first; Stop waits for each
		}
	}
	for _, d := range c.nodes[name] {
		if kill {
			d.Kill()
		} else {
			d.Stop()
		}
		c.daemons = slices.DeleteFunc(c.daemons, func(other *harness.Process) bool { return other == d })
		c.stopped = append(c.stopped, d)
	}
	c.nodes[name] = nil
}

// Begin restarts a stopped node with implementation m, on its existing files and
// configuration. apus runs all daemons in one process.
func (c *Cluster) Begin(ctx context.Context, node int, m Implementation) error {
	n := c.Layout.Nodes[node]
	if m == PythonSwift {
		if err := c.startNode(n, m); err != nil {
			return err
		}
		return c.await(ctx)
	}
	d, err := c.bin.StartNodes([]string{n.ConfDir}, c.log(n.Name))
	if err != nil {
		return err
	}
	c.nodes[n.Name] = []*harness.Process{d}
	c.started(d, n.IP, n.Ports.Account, n.Ports.Container, n.Ports.Object)
	return c.await(ctx)
}

// listener is an address that a daemon has to listen on.
type listener struct {
	daemon *harness.Process
	addr   string
}

func (c *Cluster) started(d *harness.Process, ip string, ports ...int) {
	c.daemons = append(c.daemons, d)
	for _, port := range ports {
		c.listeners = append(c.listeners, listener{d, net.JoinHostPort(ip, strconv.Itoa(port))})
	}
}

// startTogether runs apus nodes and proxies in one process.
func (c *Cluster) startTogether(nodes []layout.Node, proxies []layout.Proxy) error {
	var dirs []string
	for _, n := range nodes {
		dirs = append(dirs, n.ConfDir)
	}
	for _, p := range proxies {
		dirs = append(dirs, p.ConfDir)
	}
	if len(dirs) == 0 {
		return nil
	}
	d, err := c.bin.StartNodes(dirs, c.log("nodes"))
	if err != nil {
		return err
	}
	for _, n := range nodes {
		c.started(d, n.IP, n.Ports.Account, n.Ports.Container, n.Ports.Object)
	}
	for _, p := range proxies {
		c.registerProxy(d, p)
	}
	return nil
}

func (c *Cluster) startNode(n layout.Node, m Implementation) error {
	for _, kind := range layout.ServerKinds() {
		d, err := c.startDaemon(n, m, kind+"-server")
		if err != nil {
			return err
		}
		c.started(d, n.IP, n.Ports.Of(kind))
	}
	for _, name := range c.pythonDaemons {
		if m == PythonSwift {
			d, err := c.startDaemon(n, m, name)
			if err != nil {
				return err
			}
			c.started(d, "")
		}
	}
	return nil
}

func (c *Cluster) startDaemon(n layout.Node, m Implementation, name string) (*harness.Process, error) {
	kind, _, _ := strings.Cut(name, "-")
	d, err := c.bin.Start(m, name, n.SwiftDir, filepath.Join(n.ConfDir, kind+"-server.conf"), c.log(n.Name+"-"+name))
	if err == nil {
		c.nodes[n.Name] = append(c.nodes[n.Name], d)
	}
	return d, err
}

func (c *Cluster) log(name string) string { return filepath.Join(c.Dir, "log", name+".log") }

func proxyFile(p layout.Proxy) string { return filepath.Join(p.ConfDir, "proxy-server.conf") }

func (c *Cluster) writeProxy(p layout.Proxy, cache string) error {
	if err := os.MkdirAll(p.ConfDir, 0o755); err != nil {
		return err
	}
	return os.WriteFile(proxyFile(p), []byte(c.proxyConf(p, cache)), 0o600)
}

func (c *Cluster) startProxy(m Implementation, p layout.Proxy) error {
	d, err := c.bin.Start(m, "proxy-server", p.SwiftDir, proxyFile(p), c.log(p.Name))
	if err == nil {
		c.registerProxy(d, p)
	}
	return err
}

// registerProxy records that d runs the proxy p.
func (c *Cluster) registerProxy(d *harness.Process, p layout.Proxy) {
	c.started(d, p.IP, p.Port)
	c.Proxies = append(c.Proxies, d)
	c.Auth = append(c.Auth, fmt.Sprintf("http://%s:%d/auth/v1.0", p.IP, p.Port))
}

// proxyConf returns the layout's proxy-server.conf with a cache that both implementations
// support, and without allow_open_expired, for which Debian's storage servers are too old.
func (c *Cluster) proxyConf(p layout.Proxy, cache string) string {
	l := c.Layout
	l.Cache = true
	return strings.NewReplacer(
		"memcache_backend = local", "memcache_servers = "+cache+"\nmemcache_max_connections = 32",
		"allow_open_expired = true", "allow_open_expired = false",
	).Replace(l.ProxyConf(p))
}

// Down stops every daemon, in reverse start order.
func (c *Cluster) Down() {
	for _, v := range slices.Backward(c.daemons) {
		_ = v.Signal(syscall.SIGINT)
	}
	for _, v := range slices.Backward(c.daemons) {
		v.Kill()
	}
}

// Stop stops all daemons as an operator would. Unlike Down, it lets apus apply its write-ahead logs,
// which Python Swift does not read.
func (c *Cluster) Stop() error {
	const timeout = 90 * time.Second // apus may wait a minute for its connections
	var errs []error
	for _, d := range slices.Backward(c.daemons) {
		if err := d.StopWithin(timeout); err != nil {
			errs = append(errs, fmt.Errorf("%s has not exited cleanly after SIGTERM: %w", d.Name, err))
		}
	}
	c.stopped, c.daemons = append(c.stopped, c.daemons...), nil
	return errors.Join(errs...)
}

// WaitForAllReplicas makes a write complete on all replicas and in all listings before it is
// acknowledged, even on a busy machine. It is for tests that read at once from any replica.
func WaitForAllReplicas(l *layout.Cluster) {
	timeouts := []string{"conn_timeout = 30", "node_timeout = 30"}
	l.Proxy = slices.Concat(l.Proxy, timeouts, []string{"post_quorum_timeout = 30"})
	l.Object = slices.Concat(l.Object, timeouts, []string{"container_update_timeout = 30"})
	l.Container = slices.Concat(l.Container, timeouts)
}

// Pause suspends all daemons until Resume.
func (c *Cluster) Pause() error { return signalAll(c.daemons, syscall.SIGSTOP) }

// PauseNode is like Pause for a storage node in Layout.Nodes that has its own processes.
func (c *Cluster) PauseNode(node int) error {
	return signalAll(c.nodes[c.Layout.Nodes[node].Name], syscall.SIGSTOP)
}

// Resume continues the daemons if they are paused.
func (c *Cluster) Resume() error { return signalAll(c.daemons, syscall.SIGCONT) }

func signalAll(daemons []*harness.Process, sig syscall.Signal) error {
	var errs []error
	for _, d := range daemons {
		errs = append(errs, d.SignalGroup(sig))
	}
	return errors.Join(errs...)
}

// Logs returns the errors and the end of every log, for a failed test.
func (c *Cluster) Logs() string {
	var b strings.Builder
	for _, d := range c.daemons {
		fmt.Fprintf(&b, "--- %s (%s), errors:\n%s\n--- end of log:\n%s\n", d.Name, filepath.Base(d.Log), d.Errors(), d.Tail())
	}
	for _, d := range c.stopped {
		fmt.Fprintf(&b, "--- %s (%s), stopped, errors:\n%s\n", d.Name, filepath.Base(d.Log), d.Errors())
	}
	return b.String()
}
