package label_test

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"path"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/host"
	"apus/impl/storage/devices"
	"apus/impl/storage/diskfile"
	"apus/impl/storage/label"
	"apus/impl/swift"
	"apus/impl/web"
	"apus/sim/disk"
	simnet "apus/sim/net"
)

const (
	dir        = "/srv/node/d1"
	reclaimAge = time.Minute
)

// node is a machine with one device, and the labelling part of its object server.
type node struct {
	t       *testing.T
	ip      string
	net     *simnet.Network
	machine *disk.Machine
	fs      host.FS
	skew    atomic.Int64
	cfg     label.Config
	objects []string // files

	guard   *label.Guard
	handler web.Handler
	stop    func()
}

func (n *node) Now() time.Time { return time.Now().Add(time.Duration(n.skew.Load())) }

func hasher(suffix string) swift.Hasher {
	h, _ := swift.NewHasher("", suffix)
	return h
}

// cluster runs a test with nodes that are stopped, and have three objects and no label each.
func cluster(t *testing.T, name string, size int, test func(t *testing.T, nodes []*node)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			rng := rand.New(rand.NewPCG(1, 2))
			net, nodes := simnet.New(rng, simnet.Config{}), make([]*node, size)
			for i := range nodes {
				n := &node{t: t, ip: fmt.Sprint("10.0.0.", i+1), net: net, stop: func() {}}
				n.machine = disk.NewMachine(n)
				n.machine.Mount("/", disk.New("root", rand.New(rand.NewPCG(1, 3)), disk.Config{}))
				n.machine.Mount(dir, disk.New("d1", rand.New(rand.NewPCG(1, 4)), disk.Config{}))
				n.fs = n.machine.Process("server")
				n.cfg = label.Config{Devices: devices.DefaultConfig(), Hasher: hasher("right"), SwiftDir: "/etc/swift", ReclaimAge: reclaimAge}
				n.cfg.Peers = func() (peers []label.Peer) {
					for _, other := range nodes {
						peers = append(peers, label.Peer{Addr: other.ip + ":6200", Devices: 1, Local: other == n})
					}
					return peers
				}
				for range 3 {
					n.put()
				}
				nodes[i] = n
				defer func() { n.stop() }()
			}
			test(t, nodes)
		})
	})
}

func (n *node) put() {
	name := swift.Path{Account: "a", Container: "c", Object: fmt.Sprint(len(n.objects))}
	hash := hasher("right").Hash(name)
	file := path.Join(dir, "objects-1/7", hash.Suffix(), hash.String(), "1700000000.00000.data")
	require.NoError(n.t, n.fs.MkdirAll(path.Dir(file), 0o755))
	f, err := n.fs.OpenFile(file, host.ReadWrite|host.Create, 0o600)
	require.NoError(n.t, err)
	raw, err := diskfile.EncodeMetadata(diskfile.Metadata{"name": name.String()})
	require.NoError(n.t, err)
	require.NoError(n.t, f.SetXattr("user.swift.metadata", raw))
	require.NoError(n.t, f.Close())
	n.objects = append(n.objects, file)
}

func (n *node) removeAttributes(files ...string) {
	for _, file := range files {
		f, err := n.fs.OpenFile(file, host.ReadWrite, 0)
		require.NoError(n.t, err)
		names, _ := f.ListXattr()
		for _, name := range names {
			require.NoError(n.t, f.RemoveXattr(name))
		}
		require.NoError(n.t, f.Close())
	}
}

func (n *node) device() label.Device {
	return label.Device{FS: n.fs, Dir: dir, Data: diskfile.LabelData(n.fs, n.cfg.Hasher, false), Hasher: n.cfg.Hasher}
}

// newGuard returns the guard of another process.
func (n *node) newGuard() *label.Guard {
	cfg := n.cfg
	if cfg.Data.Server == "" {
		cfg.Data = n.device().Data
	}
	return label.NewGuard(&host.Host{FS: n.fs, Net: n.net.Process("daemon", n.ip), Clock: n, Log: slog.New(slog.DiscardHandler)}, cfg)
}

func start(nodes ...*node) {
	for _, n := range nodes {
		n.stop()
		n.guard = n.newGuard()
		n.handler = n.guard.Wrap(web.HandlerFunc(func(context.Context, *web.Request) *web.Response { return web.Empty(http.StatusNoContent) }))
		ln, err := n.net.Process("server", n.ip).Listen(n.ip + ":6200")
		require.NoError(n.t, err)
		ctx, cancel := context.WithCancel(context.Background())
		var wg sync.WaitGroup
		wg.Go(func() { n.guard.Keep(ctx) })
		wg.Go(func() {
			_ = web.NewServer(n.handler, web.ServerConfig{Clock: n, Log: slog.New(slog.DiscardHandler)}).Serve(ctx, ln)
		})
		n.stop = func() { cancel(); wg.Wait() }
	}
	time.Sleep(3 * time.Second)
}

// work lets nodes accept deletions for some time.
func work(d time.Duration, nodes ...*node) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(2 * time.Second) {
		for _, n := range nodes {
			n.handler.Serve(context.Background(), &web.Request{Method: http.MethodDelete}).Discard()
		}
	}
}

// want checks the cause for which both the server and a new daemon refuse the device, or that they admit it.
func (n *node) want(cause string) {
	n.t.Helper()
	for _, g := range []*label.Guard{n.guard, n.newGuard()} {
		if err := g.Admit(dir); cause == "" {
			require.NoError(n.t, err)
		} else {
			require.ErrorContains(n.t, err, "apus label --accept --swift-dir /etc/swift "+dir)
			require.Equal(n.t, cause, devices.RefusalOf(err).Cause)
		}
	}
}

func TestIdentity(t *testing.T) {
	for _, labelled := range []bool{false, true} {
		prepare := func(n *node) {
			if labelled {
				start(n)
				n.stop()
			}
		}
		cluster(t, fmt.Sprint("another suffix ", labelled), 1, func(_ *testing.T, nodes []*node) {
			n := nodes[0]
			prepare(n)
			n.cfg.Hasher = hasher(`"right"`)
			start(n)
			n.want(label.CauseWrongHash)
			n.cfg.Hasher = hasher("right")
			start(n)
			n.want("")
		})
		cluster(t, fmt.Sprint("lost attributes ", labelled), 1, func(t *testing.T, nodes []*node) {
			n := nodes[0]
			prepare(n)
			if n.removeAttributes(n.objects...); labelled {
				n.removeAttributes(dir + "/labels/object.json")
			}
			start(n)
			n.want(label.CauseLostAttributes)
			require.NoError(t, n.device().Accept(n.Now()))
			time.Sleep(6 * time.Second)
			n.want("")
		})
		cluster(t, fmt.Sprint("one bad object ", labelled), 1, func(_ *testing.T, nodes []*node) {
			prepare(nodes[0])
			nodes[0].removeAttributes(nodes[0].objects[0])
			start(nodes...)
			nodes[0].want("")
		})
		cluster(t, fmt.Sprint("emptied ", labelled), 1, func(t *testing.T, nodes []*node) {
			n := nodes[0]
			prepare(n)
			require.NoError(t, n.fs.RemoveAll(dir+"/objects-1"))
			n.cfg.Hasher = hasher("another cluster")
			start(n)
			n.want("")
		})
	}
}

func TestStale(t *testing.T) {
	// away stops the first node while the others work.
	away := func(nodes []*node, d time.Duration) *node {
		start(nodes...)
		nodes[0].stop()
		work(d, nodes[1:]...)
		return nodes[0]
	}
	cluster(t, "back in time", 3, func(_ *testing.T, nodes []*node) {
		start(away(nodes, reclaimAge*3/4))
		nodes[0].want("")
	})
	cluster(t, "until the operator decides", 3, func(t *testing.T, nodes []*node) {
		n := away(nodes, 2*reclaimAge)
		start(n)
		n.want(label.CauseStale)
		n.put() // as rsync might
		nodes[1].stop()
		nodes[2].stop()
		start(n)
		n.want(label.CauseStale)
		require.NoError(t, n.device().Accept(n.Now()))
		start(nodes[1:]...)
		time.Sleep(6 * time.Second)
		n.want("")
	})
	cluster(t, "until it is emptied", 3, func(t *testing.T, nodes []*node) {
		n := away(nodes, 2*reclaimAge)
		start(n)
		require.NoError(t, n.fs.RemoveAll(dir+"/objects-1"))
		time.Sleep(7 * time.Second)
		n.put()
		start(n)
		n.want("")
	})
	cluster(t, "without a ring", 3, func(t *testing.T, nodes []*node) {
		n := nodes[0]
		peers := n.cfg.Peers
		n.cfg.Peers = func() []label.Peer { return nil }
		start(nodes...)
		work(2*reclaimAge, nodes...)
		n.want("")
		start(away(nodes, 2*reclaimAge))
		n.want(label.CauseWaiting)
		require.ErrorContains(t, n.guard.Admit(dir), "Copy object.ring.gz to /etc/swift")
		n.cfg.Peers = peers
		start(n)
		n.want(label.CauseStale)
	})
	cluster(t, "without a label", 3, func(_ *testing.T, nodes []*node) {
		start(nodes[1:]...)
		work(2*reclaimAge, nodes[1:]...)
		start(nodes[0])
		nodes[0].want(label.CauseStale)
	})
	cluster(t, "dormant databases without a label", 3, func(t *testing.T, nodes []*node) {
		n := nodes[0]
		require.NoError(t, n.fs.MkdirAll(dir+"/containers/1/abc/hash", 0o755))
		require.NoError(t, host.ReplaceFile(n.fs, dir+"/containers/1/abc/hash/hash.db", nil))
		intact := func(string) (func(string) label.Condition, func()) {
			return func(string) label.Condition { return label.Intact }, func() {}
		}
		for _, n := range nodes {
			n.cfg.Data = label.Data{Server: "container", Extensions: []string{".db"}, Inspector: intact}
		}
		start(nodes[1:]...)
		work(2*reclaimAge, nodes[1:]...)
		require.Error(t, n.newGuard().Admit(dir))
		n.put()
		require.NoError(t, n.newGuard().Admit(dir))
		require.NoError(t, n.fs.RemoveAll(dir+"/objects-1"))
		require.NoError(t, n.newGuard().Admit(dir))
	})
	cluster(t, "Python Swift has served it", 3, func(t *testing.T, nodes []*node) {
		n := away(nodes, 2*reclaimAge)
		n.put()
		time.Sleep(time.Second)
		for i := range 100 { // its daemons have changed other directories since
			require.NoError(t, n.fs.Mkdir(fmt.Sprint(dir, "/objects-1/10", i), 0o755))
		}
		work(reclaimAge/2, nodes[1:]...)
		start(n)
		n.want("")
	})
	cluster(t, "read-only", 3, func(_ *testing.T, nodes []*node) {
		start(nodes...)
		nodes[0].machine.Disk(dir).SetRule("ro", disk.Rule{Ops: disk.OpMkdir, Err: host.ErrReadOnly})
		work(reclaimAge*3/4, nodes...)
		nodes[0].want("")
		work(reclaimAge, nodes...)
		nodes[0].want(label.CauseStale)
	})
	cluster(t, "cut off", 3, func(_ *testing.T, nodes []*node) {
		start(nodes...)
		for _, other := range nodes[1:] {
			other.net.Partition(nodes[0].ip, other.ip, simnet.BothWays)
		}
		work(2*reclaimAge, nodes...)
		nodes[0].put()
		nodes[0].want("")
		for _, other := range nodes[1:] {
			other.net.Heal(nodes[0].ip, other.ip)
			other.net.Heal(other.ip, nodes[0].ip)
		}
		time.Sleep(5 * time.Second)
		nodes[0].want(label.CauseStale)
		nodes[1].want("")
	})
}

func TestNothingMissed(t *testing.T) {
	for _, size := range []int{1, 3} {
		cluster(t, fmt.Sprint("all down ", size), size, func(_ *testing.T, nodes []*node) {
			start(nodes...)
			work(10*time.Second, nodes...)
			for _, n := range nodes {
				n.stop()
			}
			time.Sleep(30 * reclaimAge)
			if start(nodes[0]); size > 1 {
				nodes[0].want(label.CauseWaiting)
			}
			start(nodes[1:]...)
			for _, n := range nodes {
				n.want("")
			}
		})
	}
	cluster(t, "idle", 3, func(_ *testing.T, nodes []*node) {
		start(nodes...)
		work(10*time.Second, nodes...)
		nodes[0].stop()
		time.Sleep(2 * reclaimAge)
		start(nodes[0])
		nodes[0].want("")
	})
	for _, jump := range []time.Duration{1000 * time.Hour, -1000 * time.Hour} {
		for _, count := range []int{1, 3} {
			cluster(t, fmt.Sprint(count, " clocks jump by ", jump), 3, func(_ *testing.T, nodes []*node) {
				start(nodes...)
				for _, skew := range []time.Duration{0, jump, 0} {
					for _, n := range nodes[:count] {
						n.skew.Store(int64(skew))
						n.want("")
						work(4*time.Second, nodes...)
					}
					work(10*time.Second, nodes...)
					for _, n := range nodes {
						n.want("")
					}
				}
			})
		}
	}
}

// Whichever operation fails or is the last before a power cut, the label is the old or the new one.
func TestWriteEachOperationFails(t *testing.T) {
	for i, done := int64(1), false; !done; i++ {
		cluster(t, fmt.Sprint(i), 1, func(t *testing.T, nodes []*node) {
			n, first := nodes[0], time.Now()
			require.NoError(t, n.device().Accept(first))
			d := n.machine.Disk(dir)
			last := d.Ops() + i
			d.FailAt(last, host.ErrIO)
			err := n.device().Accept(first.Add(time.Second))
			done = d.Ops() < last
			for range 8 {
				after := disk.NewMachine(n)
				after.Mount("/", disk.New("root", rand.New(rand.NewPCG(1, 3)), disk.Config{}))
				after.Mount(dir, d.Snapshot(disk.RandomSubset))
				device := n.device()
				device.FS = after.Process("server")
				state, rerr := device.Examine()
				require.NoError(t, rerr)
				require.True(t, state.Label.Accepted.Equal(first.Add(time.Second)) || err != nil && state.Label.Accepted.Equal(first), "%v: %+v", err, state)
			}
		})
		require.Less(t, i, int64(50))
	}
}

func TestAdmitIsCheap(t *testing.T) {
	cluster(t, "", 1, func(t *testing.T, nodes []*node) {
		n := nodes[0]
		start(n)
		n.stop()
		g := n.newGuard()
		require.NoError(t, g.Admit(dir))
		before := n.machine.Disk(dir).Ops()
		require.Zero(t, testing.AllocsPerRun(100, func() { _ = g.Admit(dir) }))
		require.Equal(t, before, n.machine.Disk(dir).Ops())
	})
}
