package interop

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/hex"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"apus/ci/interop/peer"
	"apus/impl/config"
	"apus/impl/object"
	"apus/impl/policy"
	"apus/impl/ring"
	"apus/impl/swift"
	"apus/impl/web"
)

const ecPolicy = `name = coded
policy_type = erasure_coding
ec_type = isa_l_rs_vand
ec_num_data_fragments = 2
ec_num_parity_fragments = 2
ec_object_segment_size = 100000
`

// TestObjectReconstructors repairs the same damage with the object-reconstructor of each
// implementation, among object servers of each. Every device must end up with the same
// fragments and metadata.
func TestObjectReconstructors(t *testing.T) {
	skipIfShort(t)
	var control []map[string]any
	for _, servers := range []peer.Implementation{peer.PythonSwift, peer.Apus} {
		for _, m := range []peer.Implementation{peer.PythonSwift, peer.Apus} {
			t.Run(fmt.Sprintf("%s among servers of %s", m, servers), func(t *testing.T) {
				got := runReconstructors(t, m, servers)
				if control == nil {
					control = got
					return
				}
				for i := range got {
					compareDisks(t, got[i], control[i])
				}
			})
		}
	}
}

// serveInProcess runs the node's object server in this process.
func (n *node) serveInProcess() {
	h, sw, _ := loadSettings(n.t, n.conf("object"), n.node().SwiftDir)
	conf, err := config.Load(h.FS, n.conf("object"))
	if err != nil {
		n.t.Fatal(err)
	}
	s, err := object.New(h, sw, conf.Section("app:object-server"), nil)
	if err != nil {
		n.t.Fatal(err)
	}
	ln, err := h.Net.Listen(n.addr("object"))
	if err != nil {
		n.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = web.NewServer(s, web.ServerConfig{Clock: h.Clock, Log: h.Log}).Serve(ctx, ln)
	}()
	n.t.Cleanup(func() {
		cancel()
		<-done
		if err := s.Close(context.Background()); err != nil {
			n.t.Error(err)
		}
	})
}

// runReconstructors damages objects, runs the reconstructors, and returns the final contents
// of the devices.
func runReconstructors(t *testing.T, m, servers peer.Implementation) (devices []map[string]any) {
	nodes := newNodes(t, 4, "gold", "coded")
	file := filepath.Join(nodes[0].node().SwiftDir, "swift.conf")
	text, err := os.ReadFile(file)
	if err == nil {
		err = os.WriteFile(file, []byte(strings.Replace(string(text), "name = coded\n", ecPolicy, 1)), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range nodes {
		n.keepTombstones()
		n.configure("object", "\n[object-reconstructor]\n")
		if servers == peer.Apus {
			n.serveInProcess()
		} else {
			n.serve(servers, "object")
		}
	}
	f := newFragmentWriter(t, nodes)
	const objects = 24
	for i := range objects {
		f.writeDamaged(i)
	}
	for range 3 {
		for _, n := range nodes {
			if out := n.runOnce(m, "object-reconstructor", "object"); strings.Contains(out, "Traceback") {
				t.Error(clip(out))
			}
		}
	}
	for i, n := range nodes {
		n.stop()
		all := n.dump(n.device())
		maps.DeleteFunc(all, func(name string, _ any) bool { // lock files depend on which process was active
			return !strings.HasPrefix(name, f.policy.DataDir()+"/") || strings.Contains(name, "/.lock")
		})
		devices = append(devices, all)
		found := files(t, filepath.Join(n.device(), f.policy.DataDir()), "*.data")
		if want := objects - objects/6; len(found) != want { // every sixth object was deleted
			t.Errorf("device %d has %d fragments, want %d", i+1, len(found), want)
		}
	}
	return devices
}

// fragmentWriter writes the fragments of objects to the nodes of one ring.
type fragmentWriter struct {
	t      *testing.T
	nodes  []*node
	policy *policy.Policy
	hasher swift.Hasher
	ring   *ring.Ring
}

func newFragmentWriter(t *testing.T, nodes []*node) *fragmentWriter {
	dir := nodes[0].node().SwiftDir
	_, sw, _ := loadSettings(t, nodes[0].conf("object"), dir)
	f := &fragmentWriter{t: t, nodes: nodes, policy: sw.Policies.ByIndex(1), hasher: sw.Hasher}
	var err error
	if f.ring, err = ring.NewStore(peer.FS(), dir).Ring(f.policy.RingName()); err != nil {
		t.Fatal(err)
	}
	return f
}

// writeDamaged writes object i with a kind of damage that depends on i.
func (f *fragmentWriter) writeDamaged(i int) {
	name := fmt.Sprint("o", i)
	body := bytes.Repeat([]byte(name), []int{1, 100, 40_000, 150_000}[i%4])
	const first, second = "1700000001.00000", "1700000002.00000"
	lost := i / 6 % 4
	for at := range f.nodes {
		own := at
		switch {
		case at != lost || i%6 == 5:
		case i%6 == 0: // the node has no fragment
			continue
		case i%6 == 1: // the node has another node's fragment
			own = (at + 1) % 4
		case i%6 == 2: // the node has a fragment of an older write
			f.put(name, first, []byte("old"), at, at)
			continue
		}
		f.put(name, second, body, at, own)
	}
	if i%6 == 5 {
		for at := range f.nodes {
			if at != lost {
				f.do(http.MethodDelete, name, "1700000003.00000", nil, at, nil)
			}
		}
	}
	if i%6 == 3 {
		for at := range f.nodes {
			if at != lost {
				f.do(http.MethodPost, name, "1700000004.00000", nil, at, map[string]string{"X-Object-Meta-Color": "blue"})
			}
		}
	}
}

// put stores a fragment archive on the primary with index nodeIndex.
func (f *fragmentWriter) put(name, timestamp string, body []byte, nodeIndex, fragIndex int) {
	var archive []byte
	for segment := range slices.Chunk(body, int(f.policy.EC.Segment)) {
		all, err := f.policy.EC.Code().Encode(nil, segment)
		if err != nil {
			f.t.Fatal(err)
		}
		archive = append(archive, all[fragIndex]...)
	}
	sum := md5.Sum(body)
	f.do(http.MethodPut, name, timestamp, archive, nodeIndex, map[string]string{
		"X-Object-Sysmeta-Ec-Frag-Index": strconv.Itoa(fragIndex), "X-Object-Sysmeta-Ec-Etag": hex.EncodeToString(sum[:]),
		"X-Object-Sysmeta-Ec-Content-Length": strconv.Itoa(len(body)), "X-Object-Sysmeta-Ec-Scheme": f.policy.EC.String(),
		"X-Object-Sysmeta-Ec-Segment-Size": strconv.FormatInt(f.policy.EC.Segment, 10),
	})
}

func (f *fragmentWriter) do(method, name, timestamp string, body []byte, nodeIndex int, header map[string]string) {
	f.t.Helper()
	object := swift.Path{Account: "AUTH_a", Container: "c", Object: name}
	part := f.ring.Partition(f.hasher.Hash(object))
	d := f.ring.Primaries(part)[nodeIndex]
	req, err := http.NewRequestWithContext(f.t.Context(), method, fmt.Sprintf("http://%s/%s/%d%s", d.Addr(), d.Device, part, object), bytes.NewReader(body))
	if err != nil {
		f.t.Fatal(err)
	}
	for k, v := range header {
		req.Header.Set(k, v)
	}
	req.Header.Set("X-Timestamp", timestamp)
	req.Header.Set("Content-Type", "text/plain")
	req.Header.Set("X-Backend-Storage-Policy-Index", "1")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		f.t.Fatal(err)
	}
	_ = resp.Body.Close()
	if resp.StatusCode/100 != 2 {
		f.t.Fatalf("%s %s on primary %d: %s", method, name, nodeIndex, resp.Status)
	}
}
