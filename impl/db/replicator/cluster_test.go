package replicator

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"path"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"apus/impl/account"
	"apus/impl/config"
	"apus/impl/container"
	"apus/impl/db/broker"
	"apus/impl/db/replicatorrpc"
	"apus/impl/db/store"
	"apus/impl/host"
	"apus/impl/host/real"
	"apus/impl/policy"
	"apus/impl/ring"
	"apus/impl/swift"
	"apus/impl/web"
	"apus/sim/disk"
	simnet "apus/sim/net"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var bg = context.Background()

// cluster runs real servers and replicators on simulated disks and a simulated network. Each
// node has one device: d0, d1 and so on.
type cluster struct {
	t     testing.TB
	kind  kind
	net   *simnet.Network
	swift *config.Swift
	ring  *ring.Ring
	nodes []*node
}

type node struct {
	*cluster
	id        int
	machine   *disk.Machine
	disk      *disk.Disk
	options   string
	ring      *ring.Ring // overrides the cluster's ring if set
	log       *logBuffer
	rsyncOnly bool       // its server accepts files only by rsync, like Python Swift
	rsync     host.Rsync // of its replicator
	onRequest func()     // if set, called for each request to its server
	stop      func()
}

const partPower = 8

// newCluster returns a cluster whose first replicas nodes are the primaries of all partitions.
func newCluster(t testing.TB, k kind, nodes, replicas int) *cluster {
	hasher, err := swift.NewHasher("", "changeme")
	require.NoError(t, err)
	policies, err := policy.NewSet([]policy.Policy{{Index: 0, Name: "zero", Default: true}, {Index: 1, Name: "one"}})
	require.NoError(t, err)
	c := &cluster{
		t: t, kind: k, net: simnet.New(rand.New(rand.NewPCG(1, 2)), simnet.Config{}),
		swift: &config.Swift{Hasher: hasher, Policies: policies, Limits: swift.DefaultLimits()},
	}
	for i := range nodes {
		n := &node{cluster: c, id: i, machine: disk.NewMachine(real.Clock{}), log: &logBuffer{}}
		n.disk = disk.New(n.device(), rand.New(rand.NewPCG(uint64(i), 1)), disk.Config{})
		n.machine.Mount("/", disk.New("root", rand.New(rand.NewPCG(uint64(i), 2)), disk.Config{}))
		n.machine.Mount("/srv/"+n.device(), n.disk)
		c.nodes = append(c.nodes, n)
	}
	var primaries []int
	for i := range replicas {
		primaries = append(primaries, i)
	}
	c.ring = c.ringOf(primaries...)
	for _, n := range c.nodes {
		n.start()
	}
	return c
}

func (c *cluster) close() {
	for _, n := range c.nodes {
		n.stop()
	}
}

// ringOf assigns every partition to the nodes given. The others have one replica of the last
// partition each, so that they count as handoffs.
func (c *cluster) ringOf(primaries ...int) *ring.Ring {
	var devs []*ring.Device
	for i, n := range c.nodes {
		devs = append(devs, &ring.Device{
			ID: i, Region: 1, Zone: i, IP: n.ip(), Port: c.kind.port, Device: n.device(), Weight: 1,
			ReplicationIP: n.ip(), ReplicationPort: c.kind.port,
		})
	}
	rows := make([][]uint16, len(primaries))
	for i, id := range primaries {
		for range 1 << partPower {
			rows[i] = append(rows[i], uint16(id))
		}
	}
	spare := 1<<partPower - 1
	for i := range c.nodes {
		rows[i%len(rows)][spare-i/len(rows)] = uint16(i)
	}
	return ring.New(devs, partPower, rows)
}

func (n *node) device() string { return fmt.Sprintf("d%d", n.id) }
func (n *node) ip() string     { return fmt.Sprintf("10.0.0.%d", n.id+1) }

// Ring implements Rings.
func (n *node) Ring(string) (*ring.Ring, error) {
	if n.ring != nil {
		return n.ring, nil
	}
	return n.cluster.ring, nil
}

func (n *node) host(name string) *host.Host {
	return &host.Host{
		Name: n.device(), FS: n.machine.Process(name), Net: n.net.Process(name, n.ip()), Clock: real.Clock{},
		Log: slog.New(slog.NewTextHandler(n.log, nil)),
	}
}

func (n *node) section(name string) *config.Section {
	text := fmt.Sprintf("[DEFAULT]\ndevices = /srv\nmount_check = no\nbind_ip = %s\n[%s]\n%s\n", n.ip(), name, n.options)
	conf, err := config.Parse(text, "x.conf")
	require.NoError(n.t, err)
	return conf.Section(name)
}

// start runs the server.
func (n *node) start() {
	h := n.host("server")
	var app interface {
		web.Handler
		Close(context.Context) error
	}
	var err error
	if n.kind == containers {
		app, err = container.New(h, n.cluster.swift, n.section("app"), nil)
	} else {
		app, err = account.New(h, n.cluster.swift, n.section("app"), nil)
	}
	require.NoError(n.t, err)
	ln, err := h.Net.Listen(fmt.Sprintf("%s:%d", n.ip(), n.kind.port))
	require.NoError(n.t, err)
	ctx, cancel := context.WithCancel(bg)
	var handler web.Handler = web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
		if n.onRequest != nil {
			n.onRequest()
		}
		return app.Serve(ctx, req)
	})
	if n.rsyncOnly {
		handler = web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
			require.NotContains(n.t, req.Header, replicatorrpc.IDHeader)
			resp := app.Serve(ctx, req)
			resp.Header.Del(replicatorrpc.AcceptHeader)
			return resp
		})
	}
	var wg sync.WaitGroup
	wg.Go(func() { _ = web.NewServer(handler, web.ServerConfig{Clock: h.Clock, Log: h.Log}).Serve(ctx, ln) })
	n.stop = sync.OnceFunc(func() {
		cancel()
		wg.Wait()
		require.NoError(n.t, app.Close(bg))
	})
}

// replicator returns a new replicator for the node.
func (n *node) replicator() *Replicator {
	h := n.host("replicator")
	h.Rsync = n.rsync
	return newReplicator(n.kind, h, n.cluster.swift, n.section("replicator"), n, nil, connTimeout)
}

// pass runs one pass and returns its stats.
func (n *node) pass() (s Stats) {
	n.t.Helper()
	r := n.replicator()
	r.Report = func(got Stats) { s = got }
	require.NoError(n.t, r.runOnce(bg))
	return s
}

// passAll runs a pass on each node.
func (c *cluster) passAll() {
	for _, n := range c.nodes {
		n.pass()
	}
}

// withPool calls fn with a pool for the node's databases.
func (n *node) withPool(fn func(p *store.Pool)) {
	cfg := store.DefaultConfig()
	cfg.Devices = "/srv"
	p := store.NewPool(n.host("test"), n.cluster.swift.Hasher, cfg, nil)
	fn(p)
	require.NoError(n.t, p.Close())
}

func (c *cluster) partition(name string) string {
	return fmt.Sprint(c.ring.Partition(c.swift.Hasher.Hash(swift.Path{Account: "a", Container: name})))
}

func (n *node) container(p *store.Pool, name string) *store.Container {
	return p.Container(n.device(), n.partition(name), "a", name)
}

func at(seconds int64) swift.Timestamp {
	return swift.NewTimestamp((946_684_800+seconds)*swift.TicksPerSecond, 0) // the start time of synctest bubbles
}

// put creates a container if necessary and adds objects to it.
func (n *node) put(name string, when int64, objects ...string) {
	n.t.Helper()
	n.withPool(func(p *store.Pool) { n.putTo(n.container(p, name), when, 0, objects...) })
}

func (n *node) putTo(c *store.Container, when int64, policy int, objects ...string) {
	n.t.Helper()
	err := c.Create(bg, broker.ContainerInit{PutTimestamp: at(when), Policy: policy, Limits: swift.DefaultLimits()})
	if !swift.Is(err, swift.Conflict) {
		require.NoError(n.t, err)
	}
	for _, o := range objects {
		require.NoError(n.t, c.PutObject(bg, broker.Object{
			Name: o, CreatedAt: at(when).Internal(), Size: 1, ContentType: "text/plain", ETag: "e", Policy: policy,
		}))
	}
}

// names lists a container; nil if there is none.
func (n *node) names(name string) (names []string) {
	n.t.Helper()
	n.withPool(func(p *store.Pool) {
		c := n.container(p, name)
		if exists, err := c.Exists(bg); !exists {
			require.NoError(n.t, err)
			return
		}
		names = []string{}
		require.NoError(n.t, c.View(bg, func(x *broker.ContainerTx) error {
			entries, err := x.List(0, broker.ListOptions{Limit: 100000})
			for _, e := range entries {
				names = append(names, e.Name)
			}
			return err
		}))
	})
	return names
}

// files lists all paths under the datadir.
func (n *node) files() (all []string) {
	fsys := n.machine.Inspector("look")
	defer fsys.Fence()
	var walk func(dir string)
	walk = func(dir string) {
		entries, err := fsys.ReadDir(dir)
		if err != nil {
			return
		}
		for _, e := range entries {
			if all = append(all, path.Join(dir, e.Name())); e.IsDir() {
				walk(path.Join(dir, e.Name()))
			}
		}
	}
	walk("/srv/" + n.device() + "/" + n.kind.datadir)
	return all
}

// logBuffer is a log that is safe for concurrent use.
type logBuffer struct {
	sync.Mutex
	strings.Builder
}

func (l *logBuffer) Write(b []byte) (int, error) {
	l.Lock()
	defer l.Unlock()
	return l.Builder.Write(b)
}

func (l *logBuffer) text() string {
	l.Lock()
	defer l.Unlock()
	return l.String()
}

func errOf(_ string, err error) error { return err }
