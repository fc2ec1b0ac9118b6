// Package cluster runs an entire Swift cluster in one simulation: machines with disks, clocks
// and addresses that run the production daemons, booted by impl/daemon from configuration
// files on the simulated disks.
//
// A machine is a storage node (account, container and object servers and their updaters), a
// proxy, or a client, which runs no daemons. A process can be killed and restarted. A machine
// can lose power, pause, or have a wrong clock. A kill first fences the process, so that no
// further call of that incarnation has an effect. Then its context is canceled and its
// goroutines must exit, and the next incarnation boots from the contents of the disks.
package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"apus/impl/config"
	"apus/impl/daemon"
	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/policy"
	"apus/impl/ring"
	"apus/impl/swift"
	"apus/impl/tools/layout"
	"apus/sim/disk"
	"apus/sim/engine"
	simnet "apus/sim/net"
)

// Config describes the cluster. Zero fields take the defaults of New.
type Config struct {
	Nodes   int // storage nodes, each in its own zone; default 4
	Devices int // per node; default 1
	Proxies int // default 1
	Clients int // client machines; default 4
	// Memcacheds is the number of machines that run the memcached shared by all proxies. With
	// the default 0, caching is left to Tune.
	Memcacheds int
	// Objects runs only the object daemons on the storage nodes, and no daemons on the
	// proxies. See Fan.
	Objects   bool
	Replicas  int // default 3
	PartPower int // default 4
	// UpdaterInterval is the pause between passes of the updaters; default
	// 30 s.
	UpdaterInterval time.Duration
	// Repair makes the storage nodes run all background daemons.
	Repair Repair
	Disk   disk.Config
	Net    simnet.Config
	// Services are the outside services that run beside the cluster.
	Services []ServiceConfig
	// Managed, if not nil, replaces the layout. Devices, Proxies, Repair and Tune then have no effect, and Nets must be nil.
	Managed *Managed
	// Tune changes the layout before it is written.
	Tune func(*layout.Cluster)
	// Beside is a cluster at another site whose network this one shares. The machines of this
	// one are then named far-node1, far-proxy1 and so on, and faults between the two are
	// applied to this one.
	Beside *Cluster
	// Files are extra files for the Swift directory of every machine, by name.
	Files map[string]string
	// Disks wraps or replaces the file system of a process; may be nil.
	Disks func(process string, disks host.FS) host.FS
	// Nets wraps or replaces the network of a process; may be nil.
	Nets func(process string, n host.Net) host.Net
	// Clocks wraps or replaces the wall clock that the processes of a machine read; may be nil.
	Clocks func(machine string, c host.Clock) host.Clock
	// Group changes the group of each process before its daemon is built; may be nil.
	Group func(*daemon.Group)
	// Events returns the sink for the events of a machine's daemons; may be nil.
	Events func(machine string) *event.Sink
	// Logged is called for each line that a daemon logs; may be nil.
	Logged func(machine string, kind daemon.Kind, level slog.Level, message string)
	// LoggedText is shown the complete text of each line of a machine's log, and must not keep it; may be nil.
	LoggedText func(line []byte)

	encryption *Encryption // see WithEncryption
}

func (c *Config) setDefaults() {
	for _, f := range []struct {
		field *int
		value int
	}{{&c.Nodes, 4}, {&c.Devices, 1}, {&c.Proxies, 1}, {&c.Clients, 4}, {&c.Replicas, 3}, {&c.PartPower, 4}} {
		if *f.field == 0 {
			*f.field = f.value
		}
	}
	if c.UpdaterInterval == 0 {
		c.UpdaterInterval = 30 * time.Second
	}
}

// Node describes a storage node for the checkers.
type Node struct {
	Name, IP string
	Zone     int
	Devices  []string
}

// Cluster is a running cluster. Only its read-only methods may be called concurrently.
type Cluster struct {
	// Spares is shared by all processes, and closed by Stop.
	Spares *host.Spares

	world    *engine.World
	cfg      Config
	net      *simnet.Network
	layout   layout.Cluster
	rings    map[string]*ring.Ring
	hasher   swift.Hasher
	policies *policy.Set

	nodes, proxies, clients []*machine
	caches                  []*machine // with memcached
	services                []*outsideService
	clientNets              []*simnet.Process
	faults                  faultState
	drains                  sync.WaitGroup // incarnations that were killed
	setHasher               sync.Once      // of a managed cluster
	commands                atomic.Int64   // numbers the processes of ClusterCommand
	mu                      struct {
		sync.Mutex
		undrained       []error
		rings           ringState
		complaints      []Complaint
		complaintCounts map[string]int // counts by message
	}
}

// maxSpares exceeds the SQLite connections that the daemons of a small cluster use at once.
const maxSpares = 256

// Addresses and paths of the simulated machines.
const (
	devicesDir = "/srv/node"
	swiftDir   = "/etc/swift"
	proxyPort  = 8080
	// memcachedKind stands for memcached, which is not a Swift daemon.
	memcachedKind = daemon.Kind("memcached")
	memcachedPort = ":11211"
	// AuthUser and AuthKey are the credentials of Account.
	AuthUser = "test:tester"
	AuthKey  = "testing"
	Account  = "AUTH_test"
)

// New sets up the cluster on fresh disks. Nothing runs before Start.
func New(w *engine.World, cfg Config) (*Cluster, error) {
	cfg.setDefaults()
	cfg.Net.Trace, cfg.Disk.Trace = w.Trace, w.Trace
	c := &Cluster{Spares: &host.Spares{Limit: maxSpares}, world: w, cfg: cfg}
	if cfg.Beside != nil {
		c.net, c.faults.next = cfg.Beside.net, farRules
	} else {
		c.net = simnet.New(w.Stream("network"), cfg.Net)
	}
	c.layout = layout.Cluster{
		Replicas: cfg.Replicas, PartPower: cfg.PartPower, RingSeed: w.Seed, Users: layout.TestUsers(),
		HashSuffix: "simulated", FernetKey: "MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIzNDU2Nzg5MDE=",
	}
	if !cfg.Repair.FromLayout {
		c.layout.Updater = []string{fmt.Sprintf("interval = %g", cfg.UpdaterInterval.Seconds())}
	}
	if cfg.Managed != nil {
		c.addBareNodes()
		c.addClients()
		return c, c.addServices()
	}
	c.addNodes()
	c.addProxies()
	c.addCaches()
	c.addClients()
	if err := c.addServices(); err != nil {
		return nil, err
	}
	if cfg.Tune != nil {
		cfg.Tune(&c.layout)
	}
	if cfg.Nodes > 1 && slices.ContainsFunc(c.layout.Policies, func(p layout.Policy) bool { return p.Strong }) {
		c.layout.SetBallast(8) // the default would cost a thousand files on each device
	}
	return c, c.write()
}

func (c *Cluster) addNodes() {
	for i := range c.cfg.Nodes {
		m := c.newMachine(c.cfg.machineName(nodeName(i)), c.cfg.address(0, i))
		n := c.nodeLayout(i, m)
		for j := range c.cfg.Devices {
			d := deviceName(j)
			n.Devices = append(n.Devices, d)
			m.mount(devicesDir+"/"+d, c.newDisk(m.name+"/"+d))
		}
		c.layout.Nodes = append(c.layout.Nodes, n)
		m.devices = n.Devices
		for _, k := range append(c.cfg.servers(), c.cfg.background(i)...) {
			if k.IsServer() || !c.cfg.Repair.OnDemand {
				m.add(k)
			}
		}
		c.nodes = append(c.nodes, m)
	}
}

func (c *Cluster) nodeLayout(i int, m *machine) layout.Node {
	return layout.Node{
		Name: m.name, IP: m.ip, Region: 1, Zone: i + 1, Ports: layout.DefaultPorts(), Mounts: true,
		ConfDir: swiftDir, SwiftDir: swiftDir, DeviceDir: devicesDir, Singletons: i == 0 && c.cfg.Repair.FromLayout,
	}
}

func (c *Cluster) addClients() {
	for i := range c.cfg.Clients {
		m := c.newMachine(c.cfg.machineName(clientName(i)), c.cfg.address(2, i))
		c.clients = append(c.clients, m)
		c.clientNets = append(c.clientNets, c.net.Process(m.name, m.ip))
	}
}

func (c *Cluster) addProxies() {
	for i := range c.cfg.Proxies {
		m := c.newMachine(c.cfg.machineName(proxyName(i)), c.cfg.address(1, i))
		c.layout.Proxies = append(c.layout.Proxies, layout.Proxy{
			Name: m.name, IP: m.ip, Port: proxyPort, ConfDir: swiftDir, SwiftDir: swiftDir,
		})
		if !c.cfg.Objects {
			m.add(daemon.ProxyServer)
		}
		c.proxies = append(c.proxies, m)
	}
}

func (c *Cluster) addCaches() {
	for i := range c.cfg.Memcacheds {
		m := c.newMachine(c.cfg.machineName(cacheName(i)), c.cfg.address(3, i))
		m.add(memcachedKind)
		c.layout.Cache, c.layout.Memcached = true, append(c.layout.Memcached, m.ip+memcachedPort)
		c.caches = append(c.caches, m)
	}
}

func (c *Cluster) newDisk(name string) *disk.Disk {
	return disk.New(name, c.world.Stream("disk "+name), c.cfg.Disk)
}

// write durably writes the configuration and the rings to the disks.
func (c *Cluster) write() error {
	rings, err := c.layout.Rings()
	if err != nil {
		return err
	}
	c.rings = rings
	conf, err := config.Parse(c.layout.SwiftConf(), "swift.conf")
	if err != nil {
		return err
	}
	common, err := config.ReadSwift(conf)
	if err != nil {
		return err
	}
	c.hasher, c.policies = common.Hasher, common.Policies
	c.world.Note(NoteSuffix, c.layout.HashSuffix)
	for i, n := range c.layout.Nodes {
		if err := c.nodes[i].setUp(func(fs host.FS) error {
			return errors.Join(c.layout.WriteNode(fs, n, rings), c.writeRepair(fs, i, n), c.writeFiles(fs))
		}); err != nil {
			return err
		}
	}
	for i, p := range c.layout.Proxies {
		if err := c.proxies[i].setUp(func(fs host.FS) error {
			return errors.Join(c.layout.WriteProxy(fs, p, rings), c.writeFiles(fs))
		}); err != nil {
			return err
		}
	}
	return nil
}

func (c *Cluster) writeFiles(hfs host.FS) error {
	for _, name := range slices.Sorted(maps.Keys(c.cfg.Files)) {
		f, err := hfs.OpenFile(swiftDir+"/"+name, host.ReadWrite|host.Create|host.Truncate, 0o600)
		if err != nil {
			return err
		}
		_, err = f.Write([]byte(c.cfg.Files[name]))
		if err = errors.Join(err, f.Close()); err != nil {
			return err
		}
	}
	return nil
}

// bootLimit is how long a fresh cluster may take to become ready, in virtual time.
const bootLimit = time.Minute

// Start boots every daemon and waits until all are ready.
func (c *Cluster) Start(ctx context.Context) error {
	if err := c.startServices(); err != nil {
		return err
	}
	for _, m := range c.daemons() {
		m.start()
	}
	return c.AwaitReady(ctx, bootLimit)
}

// AwaitReady waits until every daemon that should be running is ready.
func (c *Cluster) AwaitReady(ctx context.Context, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for _, m := range c.daemons() {
		for _, p := range m.processes {
			if err := p.awaitReady(ctx); err != nil {
				return fmt.Errorf("%s on %s failed to start: %w\n%s", p.kind, m.name, err, m.log.tail())
			}
		}
	}
	return nil
}

// Stop shuts down every daemon gracefully, as SIGTERM does, and waits for all of them. The
// clients' connections must be closed first.
func (c *Cluster) Stop() error {
	var errs []error
	for _, m := range slices.Backward(c.daemons()) {
		errs = append(errs, m.stop())
	}
	c.drains.Wait()
	c.stopServices()
	c.Spares.Close()
	fired := c.Fired()
	for _, e := range slices.Sorted(maps.Keys(fired)) {
		c.world.Note(NoteFired, e, fired[e])
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return errors.Join(append(errs, c.mu.undrained...)...)
}

// drain waits in the background for a killed incarnation to exit. Stop reports one that does
// not.
func (c *Cluster) drain(inc *incarnation) {
	c.drains.Go(func() {
		if err := inc.await(); err != nil {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.mu.undrained = append(c.mu.undrained, err)
		}
	})
}

func (c *Cluster) daemons() []*machine {
	return slices.Concat(c.nodes, c.caches, c.proxies)
}

// Client returns the network of the i-th client machine, counted from 0 and modulo their
// number.
func (c *Cluster) Client(i int) host.Net { return c.clientNets[i%len(c.clientNets)] }

// ClientName returns the name of the machine of Client(i).
func (c *Cluster) ClientName(i int) string { return c.clients[i%len(c.clients)].name }

// ProxyAddrs returns the addresses of the proxies as "ip:port".
func (c *Cluster) ProxyAddrs() []string {
	var out []string
	for _, m := range c.proxies {
		out = append(out, fmt.Sprintf("%s:%d", m.ip, proxyPort))
	}
	return out
}

// Nodes lists the storage nodes.
func (c *Cluster) Nodes() []Node {
	var out []Node
	for i, m := range c.nodes {
		out = append(out, Node{Name: m.name, IP: m.ip, Zone: c.layout.Nodes[i].Zone, Devices: m.devices})
	}
	return out
}

// Ring returns the ring named "account", "container" or "object".
func (c *Cluster) Ring(name string) *ring.Ring { return c.rings[name] }

// Hasher returns the hasher that maps paths onto the rings.
func (c *Cluster) Hasher() swift.Hasher { return c.hasher }

// Policies returns the storage policies.
func (c *Cluster) Policies() *policy.Set { return c.policies }

// Inspect returns the file system of the i-th node for a checker. It is exempt from faults and
// its operations are not counted. Devices are at /srv/node/<device>.
func (c *Cluster) Inspect(node int) host.FS { return c.nodes[node].disks.Inspector("judge") }

// Conns lists the open connections of the network, clients' included.
func (c *Cluster) Conns() []simnet.ConnInfo { return c.net.Conns() }

// Since converts the past time t to virtual time, as returned by engine.World.Now.
func (c *Cluster) Since(t time.Time) time.Duration { return c.world.Now() - time.Since(t) }

// OpenFile is a file that a daemon holds open.
type OpenFile struct {
	Machine, Process, Path, Stack string
}

// serversLock is open for as long as the servers of a managed node run.
const serversLock = swiftDir + "/cluster/servers"

// OpenFiles lists the files that daemons hold open.
func (c *Cluster) OpenFiles() []OpenFile {
	var out []OpenFile
	for _, m := range c.daemons() {
		for _, p := range m.processes {
			for _, f := range p.openFiles() {
				if Unit(p.kind) != NodeUnit || f.Path != serversLock {
					out = append(out, OpenFile{m.name, string(p.kind), f.Path, f.Stack})
				}
			}
		}
	}
	return out
}

// Host returns a host on the i-th client machine, for checkers that need one. It uses that
// machine's file system.
func (c *Cluster) Host(i int) *host.Host {
	m := c.clients[i%len(c.clients)]
	return &host.Host{
		Name: m.name, FS: m.disks.Process("judge"), Net: c.Client(i), Clock: m.clock,
		Log: slog.New(slog.DiscardHandler),
	}
}
