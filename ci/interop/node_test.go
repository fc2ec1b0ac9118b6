package interop

import (
	"encoding/json"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"apus/ci/harness"
	"apus/ci/interop/peer"
	"apus/conformance/servers"
	"apus/impl/tools/layout"
)

// node is a storage node with one device. Its servers are of either implementation, or
// stopped.
type node struct {
	t              *testing.T
	bin            *peer.Binaries
	dir            string
	lay            layout.Cluster // this node is Nodes[0]
	running        map[string]*harness.Process
	hangupListener net.Listener // see hangupAddr
}

// newNode returns a node whose rings contain no other node.
func newNode(t *testing.T) *node { return newNodes(t, 1)[0] }

// newNodes returns count nodes with count replicas, so that each holds everything. If no
// policies are named, there is one.
func newNodes(t *testing.T, count int, policies ...string) (nodes []*node) {
	b, dir := requireInterop(t)
	lay := layout.Cluster{
		Replicas: count, PartPower: servers.PartPower, RingSeed: 1, HashSuffix: servers.HashSuffix, Default: peer.Common(),
	}
	for _, name := range policies {
		lay.Policies = append(lay.Policies, layout.Policy{Name: name, Replicas: count})
	}
	for i := range count {
		ln, err := peer.NewNode(dir, i+1)
		if err != nil {
			t.Fatal(err)
		}
		lay.Nodes = append(lay.Nodes, ln)
	}
	rings, err := lay.Rings()
	if err != nil {
		t.Fatal(err)
	}
	for _, ln := range lay.Nodes {
		if err := lay.WriteNode(peer.FS(), ln, rings); err != nil {
			t.Fatal(err)
		}
		n := &node{t: t, bin: b, dir: dir, lay: lay, running: map[string]*harness.Process{}}
		n.lay.Nodes = []layout.Node{ln}
		for _, k := range layout.ServerKinds() { // the auditors require these sections
			n.configure(k, "\n["+k+"-auditor]\n")
		}
		t.Cleanup(n.stop)
		nodes = append(nodes, n)
	}
	return nodes
}

// configure appends to the configuration of a server.
func (n *node) configure(kind, more string) {
	n.t.Helper()
	text, err := os.ReadFile(n.conf(kind))
	if err == nil {
		err = os.WriteFile(n.conf(kind), append(text, more...), 0o600)
	}
	if err != nil {
		n.t.Fatal(err)
	}
}

// keepTombstones makes object servers keep tombstones, however old the test's timestamps are.
func (n *node) keepTombstones() {
	n.t.Helper()
	const first = "[DEFAULT]\n"
	text, err := os.ReadFile(n.conf("object"))
	if err == nil && !strings.HasPrefix(string(text), first) {
		err = fmt.Errorf("begins with %.20q, not %q", text, first)
	}
	if err == nil {
		err = os.WriteFile(n.conf("object"), []byte(first+longReclaimAge+string(text[len(first):])), 0o600)
	}
	if err != nil {
		n.t.Fatal(err)
	}
}

func (n *node) node() layout.Node    { return n.lay.Nodes[0] }
func (n *node) device() string       { return filepath.Join(n.node().DeviceDir, n.node().Devices[0]) }
func (n *node) conf(k string) string { return filepath.Join(n.node().ConfDir, k+"-server.conf") }

func (n *node) addr(kind string) string {
	p := n.node().Ports
	port := map[string]int{"object": p.Object, "container": p.Container, "account": p.Account}[kind]
	return net.JoinHostPort(n.node().IP, strconv.Itoa(port))
}

// serve starts the given kinds of server, by default all three, of implementation m.
func (n *node) serve(m peer.Implementation, kinds ...string) {
	n.t.Helper()
	if len(kinds) == 0 {
		kinds = layout.ServerKinds()
	}
	for _, k := range kinds {
		log := filepath.Join(n.dir, "log", k+"-"+n.node().Name+"-"+string(m)+".log")
		d, err := n.bin.Serve(n.t.Context(), m, k+"-server", n.node().SwiftDir, n.conf(k), log, n.addr(k))
		if err != nil {
			n.t.Fatal(err)
		}
		n.running[k] = d
	}
}

// stop stops all servers.
func (n *node) stop() {
	for _, k := range layout.ServerKinds() {
		if d := n.running[k]; d != nil {
			d.Stop()
			delete(n.running, k)
		}
		if n.t.Failed() {
			logs, _ := filepath.Glob(filepath.Join(n.dir, "log", k+"-*.log"))
			for _, l := range logs {
				text, _ := os.ReadFile(l)
				if i := strings.Index(string(text), "Traceback"); i >= 0 {
					n.t.Logf("%s:\n%.2000s", l, text[i:])
				}
			}
		}
	}
}

// runOnce runs one pass of a daemon and returns its output.
func (n *node) runOnce(m peer.Implementation, daemon, kind string) string {
	n.t.Helper()
	args := append(n.bin.Command(m, n.node().SwiftDir, daemon), n.conf(kind), "once")
	if m == peer.PythonSwift {
		args = append(args, "-v")
	}
	return command(n.t, args...)
}

// snapshot copies the device, with extended attributes, for a later restore.
func (n *node) snapshot() (saved string) {
	n.t.Helper()
	saved, err := os.MkdirTemp(n.dir, "kept-")
	if err != nil {
		n.t.Fatal(err)
	}
	command(n.t, "cp", "-a", n.device()+"/.", saved)
	return saved
}

// restore replaces the device's contents with a snapshot.
func (n *node) restore(saved string) {
	n.t.Helper()
	if err := os.RemoveAll(n.device()); err != nil {
		n.t.Fatal(err)
	}
	command(n.t, "cp", "-a", saved, n.device())
}

// partition returns the partition of a path ("/AUTH_a/c/o"), which is the same in every ring
// of the node.
func partition(path string) uint32 { return servers.Partition(path) }

// response is the part of a response that a client can observe.
type response = servers.Response

// stamp returns the i-th timestamp of a test.
func stamp(i int) string { return servers.Stamp(i) }

// call is one request to a storage server of a node.
type call struct {
	kind, method string
	path         string // "/AUTH_a/c/o"; query after "?"
	header       string // one "Name: value" per line
	body         string
}

func (c call) String() string {
	return fmt.Sprintf("%s %s %s [%s]", c.kind, c.method, c.path, strings.Join(strings.Fields(c.header), " "))
}

const callTimeout = 30 * time.Second

// request converts the call to a servers.Request.
func (c call) request() servers.Request {
	return servers.Request{Server: c.kind, Method: c.method, Path: c.path, Header: c.header, Body: c.body}
}

// do sends a call.
func (n *node) do(c call) response {
	n.t.Helper()
	return n.send(c.request())
}

// doRawPath sends a call to path, without adding the device and partition.
func (n *node) doRawPath(c call, path string) response {
	n.t.Helper()
	r := c.request()
	r.URI = (&url.URL{Path: path}).RequestURI()
	return n.send(r)
}

// send sends a request.
func (n *node) send(r servers.Request) response {
	n.t.Helper()
	where := servers.Node{
		Account: n.addr("account"), Container: n.addr("container"), Object: n.addr("object"), Nobody: n.hangupAddr(), Device: n.node().Devices[0],
	}
	conn, err := net.DialTimeout("tcp", where.Addr(r.Server), callTimeout)
	if err != nil {
		n.t.Fatalf("%v: %v", r, err)
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(callTimeout))
	a, err := where.Exchange(conn, r)
	if err != nil {
		n.t.Fatal(err)
	}
	return a
}

// hangupAddr returns the address of a test server that closes every connection immediately.
func (n *node) hangupAddr() string {
	if n.hangupListener != nil {
		return n.hangupListener.Addr().String()
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		n.t.Fatal(err)
	}
	n.hangupListener = l
	n.t.Cleanup(func() { l.Close() })
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			conn.Close()
		}
	}()
	return l.Addr().String()
}

// sendAll sends requests in order.
func (n *node) sendAll(requests []servers.Request) (out []response) {
	n.t.Helper()
	for _, r := range requests {
		out = append(out, n.send(r))
	}
	return out
}

// doAll sends calls in order.
func (n *node) doAll(calls []call) (out []response) {
	n.t.Helper()
	for _, c := range calls {
		out = append(out, n.do(c))
	}
	return out
}

// dump returns the contents of a device, by path.
func (n *node) dump(device string) map[string]any {
	n.t.Helper()
	var out map[string]any
	text := command(n.t, "/usr/bin/python3", "dump.py", device)
	if err := json.Unmarshal([]byte(text), &out); err != nil {
		n.t.Fatal(err)
	}
	return out
}

// compare reports each call for which the responses in a and b differ.
func compare[C fmt.Stringer](t *testing.T, what string, calls []C, a, b []response, nameA, nameB string) {
	t.Helper()
	different := 0
	for i, c := range calls {
		if servers.Difference(a[i].Normalized(), b[i].Normalized()) == "" {
			continue
		}
		different++
		t.Errorf("%s: %v (-%s +%s):\n%s", what, c, nameA, nameB, clip(cmp.Diff(lines(a[i]), lines(b[i]))))
	}
	t.Logf("%s: %d of %d responses equal", what, len(calls)-different, len(calls))
}

func lines(a response) []string {
	return strings.Split(strings.ReplaceAll(a.Normalized().String(), "><", ">\n<"), "\n")
}

func clip(s string) string {
	if len(s) > 1500 {
		return s[:1500] + "…"
	}
	return s
}
