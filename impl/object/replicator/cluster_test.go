package replicator_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"path"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"apus/impl/client/backend"
	"apus/impl/config"
	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/middleware/filtertest"
	"apus/impl/object"
	"apus/impl/object/replicator"
	"apus/impl/policy"
	"apus/impl/ring"
	"apus/impl/storage/health"
	"apus/impl/swift"
	"apus/impl/web"
	"apus/sim/disk"
	simnet "apus/sim/net"
)

const (
	power = 2 // of the rings
	epoch = 1_790_000_000
)

func stamp(second int64) swift.Timestamp {
	return swift.NewTimestamp((epoch+second)*swift.TicksPerSecond, 0)
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// cluster is a set of nodes, each with one device, an object server and a replicator.
type cluster struct {
	t      testing.TB
	net    *simnet.Network
	clock  *filtertest.Clock
	sw     *config.Swift
	ring   *ring.Ring // used by nodes without a ring of their own
	nodes  []*node
	client *backend.Client
}

type node struct {
	wrapFS func(host.FS) host.FS // of the replicator; may be nil

	c          *cluster
	i          int
	ip         string
	machine    *disk.Machine
	ring       *ring.Ring // this node's ring; nil means the cluster's
	stop       func()     // stops the server
	replicator *replicator.Replicator
	proc       *disk.Process
	last       replicator.Report
	found      map[uint32]health.Comparison
	events     []string
	logged     []string // warnings and errors
	mu         sync.Mutex
	rsync      host.Rsync
}

func (n *node) Compared(c health.Comparison) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.found[c.Partition] = c
}

func (n *node) Audited(health.AuditResult) {}

// Ring implements repair.Rings.
func (n *node) Ring(string) (*ring.Ring, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.ring != nil {
		return n.ring, nil
	}
	return n.c.ring, nil
}

// ringOf returns a ring with the given number of nodes that assigns all partitions to
// primaries.
func ringOf(nodes int, primaries ...int) *ring.Ring {
	var devs []*ring.Device
	for i := range nodes {
		ip := fmt.Sprint("10.0.0.", i+1)
		devs = append(devs, &ring.Device{ID: i, Region: 1, Zone: i, IP: ip, Port: 6200, ReplicationIP: ip, ReplicationPort: 6200, Device: "d1", Weight: 1})
	}
	rows := make([][]uint16, len(primaries))
	for r := range rows {
		for part := range 1 << power {
			_ = part
			rows[r] = append(rows[r], uint16(primaries[r]))
		}
	}
	return ring.New(devs, power, rows)
}

// withSpares returns r with its last partition moved to the spare nodes, which makes them the
// handoffs of all other partitions.
func withSpares(r *ring.Ring, spare ...int) *ring.Ring {
	rows := make([][]uint16, r.Replicas())
	for i := range rows {
		for part := range uint32(1 << power) {
			rows[i] = append(rows[i], uint16(r.Assigned(i, part).ID))
		}
		rows[i][1<<power-1] = uint16(spare[i%len(spare)])
	}
	return ring.New(r.Devices(), power, rows)
}

func newCluster(t testing.TB, nodes int, r *ring.Ring) *cluster {
	hasher, err := swift.NewHasher("", "changeme")
	must(t, err)
	c := &cluster{
		t: t, net: simnet.New(rand.New(rand.NewPCG(1, 2)), simnet.Config{}), clock: filtertest.NewClock(epoch + 1000),
		sw:   &config.Swift{Hasher: hasher, Policies: policy.Default(), Limits: swift.DefaultLimits()},
		ring: r,
	}
	for i := range nodes {
		n := &node{c: c, i: i, ip: fmt.Sprint("10.0.0.", i+1), machine: disk.NewMachine(c.clock)}
		n.machine.Mount("/", disk.New("root", rand.New(rand.NewPCG(uint64(i), 1)), disk.Config{}))
		n.emptyDisk(1)
		c.nodes = append(c.nodes, n)
		n.serve()
	}
	c.client = backend.New(c.net.Process("client", "10.0.9.1"), backend.Config{})
	return c
}

// emptyDisk replaces the node's disk with an empty one.
func (n *node) emptyDisk(seed uint64) {
	n.machine.Mount("/srv/node/d1", disk.New("d1", rand.New(rand.NewPCG(seed, uint64(n.i))), disk.Config{}))
}

func (n *node) section(kind, options string) *config.Section {
	f, err := config.Parse("[x]\nbind_ip = "+n.ip+"\n"+options, kind+".conf")
	must(n.c.t, err)
	return f.Section("x")
}

func (n *node) host(kind string) *host.Host {
	n.proc = n.machine.Process(kind)
	return &host.Host{
		Name: n.ip, FS: n.proc, Net: n.c.net.Process(kind, n.ip), Clock: n.c.clock,
		Log: slog.New(slog.NewTextHandler(logWriter{n}, &slog.HandlerOptions{Level: slog.LevelInfo, ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
			if a.Key == slog.TimeKey {
				return slog.Attr{}
			}
			return a
		}})),
	}
}

type logWriter struct{ n *node }

func (w logWriter) Write(p []byte) (int, error) {
	if testing.Verbose() {
		w.n.c.t.Logf("%s %s", w.n.ip, strings.TrimSpace(string(p)))
	}
	w.n.mu.Lock()
	defer w.n.mu.Unlock()
	if !strings.HasPrefix(string(p), "level=INFO") {
		w.n.logged = append(w.n.logged, strings.TrimSpace(string(p)))
	}
	return len(p), nil
}

// takeWarnings returns the warnings and errors that the replicator has logged since the last
// call.
func (n *node) takeWarnings() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	lines := n.logged
	n.logged = nil
	return lines
}

// serve starts the node's object server.
func (n *node) serve() {
	h := n.host("object-server")
	h.Log = slog.New(slog.DiscardHandler)
	s, err := object.New(h, n.c.sw, n.section("object-server", ""), nil)
	must(n.c.t, err)
	s.Recover(context.Background())
	ln, err := h.Net.Listen(n.ip + ":6200")
	must(n.c.t, err)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = web.NewServer(s, web.ServerConfig{Clock: h.Clock, Log: h.Log}).Serve(ctx, ln)
	}()
	n.stop = func() {
		cancel()
		<-done
		_ = s.Close(context.Background())
	}
}

// pass makes a pass of the node's replicator.
func (n *node) pass(options ...string) replicator.Report {
	must(n.c.t, n.tryPass(context.Background(), options...))
	return n.last
}

func (n *node) tryPass(ctx context.Context, options ...string) error {
	if n.replicator == nil || len(options) > 0 {
		h := n.host("object-replicator")
		h.Rsync = n.rsync
		if n.wrapFS != nil {
			h.FS = n.wrapFS(h.FS)
		}
		opts := n.section("object-replicator", strings.Join(options, "\n"))
		r, err := replicator.New(h, n.c.sw, opts, n, &event.Sink{
			Count: func(e event.Count) { n.recordEvent(fmt.Sprint(e.Name, " ", e.Value)) }, Timing: func(e event.Timing) { n.recordEvent(e.Name) },
		})
		must(n.c.t, err)
		must(n.c.t, opts.Err())
		r.Report = func(rep replicator.Report) { n.last = rep }
		r.Observer = n
		n.replicator = r
	}
	n.mu.Lock()
	n.found, n.events = map[uint32]health.Comparison{}, nil
	n.mu.Unlock()
	return n.replicator.Once(ctx)
}

func (n *node) recordEvent(s string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.events = append(n.events, s)
}

func (c *cluster) close() {
	c.client.Close()
	for _, n := range c.nodes {
		n.stop()
	}
}

func (c *cluster) path(name string) (swift.Path, uint32) {
	p := swift.Path{Account: "a", Container: "c", Object: name}
	return p, c.ring.Partition(c.sw.Hasher.Hash(p))
}

// do sends a request to the node's object server.
func (n *node) do(method, name string, at int64, body string, headers ...string) int {
	p, part := n.c.path(name)
	req := &backend.Request{
		Method: method, Addr: n.ip + ":6200", Path: fmt.Sprintf("/d1/%d%s", part, p),
		Header: http.Header{"X-Timestamp": {stamp(at).Internal()}, "Content-Type": {"text/plain"}},
	}
	for i := 0; i < len(headers); i += 2 {
		req.Header.Set(headers[i], headers[i+1])
	}
	if method == http.MethodPut {
		req.Body, req.ContentLength = strings.NewReader(body), int64(len(body))
	}
	resp, err := n.c.client.Do(context.Background(), req)
	must(n.c.t, err)
	defer resp.Discard()
	_, _ = io.Copy(io.Discard, resp.Body)
	return resp.Status
}

func (n *node) put(name string, at int64, body string) {
	n.c.t.Helper()
	if status := n.do("PUT", name, at, body); status != 201 {
		n.c.t.Fatalf("PUT %s: %d", name, status)
	}
}

// files lists the files of objects on the node's device, as "<hash>/<file>".
func (n *node) files() map[string]bool {
	out := map[string]bool{}
	fsys := n.machine.Inspector("judge")
	var walk func(dir string, depth int)
	walk = func(dir string, depth int) {
		entries, err := fsys.ReadDir(dir)
		if err != nil {
			return
		}
		for _, e := range entries {
			name := path.Join(dir, e.Name())
			switch {
			case e.IsDir():
				walk(name, depth+1)
			case depth == 3:
				out[path.Join(path.Base(dir), e.Name())] = true
			}
		}
	}
	walk("/srv/node/d1/objects", 0)
	return out
}

// partitions counts the partition directories on the node's device.
func (n *node) partitions() int {
	entries, _ := n.machine.Inspector("judge").ReadDir("/srv/node/d1/objects")
	return len(entries)
}

func bubble(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		filtertest.TrackBodies(t)
		test(t)
	})
}
