package sharder

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/config"
	"apus/impl/container"
	"apus/impl/db/broker"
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

// cluster runs container servers on simulated disks and a simulated network, in a synctest bubble.
// Nodes 0 and 1 are the primaries of the tests' containers, and node 2 is their handoff.
type cluster struct {
	*testing.T
	swift *config.Swift
	ring  *ring.Ring
	nodes []*node
}

type node struct {
	*cluster
	device  *ring.Device
	sharder *Sharder
	pool    *store.Pool
	stop    func() // stops the server
}

func newCluster(t *testing.T) *cluster {
	return newClusterWith(t, policy.Policy{Name: "zero", Default: true})
}

func newClusterWith(t *testing.T, p policy.Policy) *cluster {
	hasher, err := swift.NewHasher("", "changeme")
	require.NoError(t, err)
	policies, err := policy.NewSet([]policy.Policy{p})
	require.NoError(t, err)
	c := &cluster{T: t, swift: &config.Swift{Hasher: hasher, Policies: policies, Limits: swift.DefaultLimits()}}
	var devices []*ring.Device
	for i := range 3 {
		ip := fmt.Sprint("10.0.0.", i+1)
		devices = append(devices, &ring.Device{
			ID: i, Zone: i, Device: fmt.Sprint("d", i), Weight: 1, IP: ip, Port: 6201, ReplicationIP: ip, ReplicationPort: 6201,
		})
	}
	const partPower = 10
	rows := [][]uint16{make([]uint16, 1<<partPower), make([]uint16, 1<<partPower)}
	for i := range rows[1] {
		rows[1][i] = 1
	}
	rows[1][1] = 2 // a device without partitions is not a handoff
	c.ring = ring.New(devices, partPower, rows)
	network := simnet.New(rand.New(rand.NewPCG(1, 2)), simnet.Config{})
	for _, d := range c.ring.Devices() {
		c.nodes = append(c.nodes, c.startNode(network, d))
	}
	return c
}

// Ring implements replicator.Rings.
func (c *cluster) Ring(string) (*ring.Ring, error) { return c.ring, nil }

func (c *cluster) startNode(network *simnet.Network, d *ring.Device) *node {
	machine := disk.NewMachine(real.Clock{})
	machine.Mount("/", disk.New("root", rand.New(rand.NewPCG(1, 1)), disk.Config{}))
	machine.Mount("/srv/"+d.Device, disk.New(d.Device, rand.New(rand.NewPCG(1, 2)), disk.Config{}))
	process := func(name string) *host.Host {
		return &host.Host{
			Name: d.Device, FS: machine.Process(name), Net: network.Process(name, d.IP), Clock: real.Clock{},
			Log: slog.New(slog.NewTextHandler(c.Output(), &slog.HandlerOptions{Level: slog.LevelWarn})),
		}
	}
	conf, err := config.Parse("[DEFAULT]\ndevices = /srv\nmount_check = no\nbind_ip = "+d.IP+"\n[app]\n[container-sharder]\n", "x.conf")
	require.NoError(c, err)
	h := process("server")
	app, err := container.New(h, c.swift, conf.Section("app"), nil)
	require.NoError(c, err)
	ln, err := h.Net.Listen(d.ReplicationAddr())
	require.NoError(c, err)
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { _ = web.NewServer(app, web.ServerConfig{Clock: h.Clock, Log: h.Log}).Serve(ctx, ln) })
	n := &node{cluster: c, device: d, stop: sync.OnceFunc(func() {
		cancel()
		wg.Wait()
		require.NoError(c, app.Close(context.Background()))
	})}
	c.Cleanup(n.stop)
	n.sharder, err = New(process("sharder"), c.swift, conf.Section("container-sharder"), c, nil, nil)
	require.NoError(c, err)
	n.pool = n.sharder.replicator.NewPool()
	c.Cleanup(func() { require.NoError(c, n.pool.Close()) })
	return n
}

func (n *node) db(p swift.Path) *store.Container {
	return n.pool.Container(n.device.Device, fmt.Sprint(n.ring.Partition(n.swift.Hasher.Hash(p))), p.Account, p.Container)
}

// create creates a replica with the shard ranges and objects given.
func (n *node) create(p swift.Path, ranges []broker.ShardRange, objects ...string) {
	db := n.db(p)
	require.NoError(n, db.Create(n.Context(), broker.ContainerInit{PutTimestamp: at(1), Limits: n.swift.Limits}))
	for _, name := range objects {
		require.NoError(n, db.PutObject(n.Context(), broker.Object{Name: name, CreatedAt: at(2).Normal()}))
	}
	require.NoError(n, db.MergeShardRanges(n.Context(), ranges))
}

func (n *node) has(p swift.Path) bool {
	exists, err := n.db(p).Exists(n.Context())
	require.NoError(n, err)
	return exists
}

func (n *node) state(p swift.Path) (s state) {
	require.NoError(n, n.db(p).View(n.Context(), func(x *broker.ContainerTx) (err error) { s, err = readState(x); return err }))
	return s
}

func (n *node) pass() { require.NoError(n, n.sharder.Once(n.Context())) }
