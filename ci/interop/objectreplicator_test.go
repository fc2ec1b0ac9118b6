package interop

import (
	"encoding/json"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"apus/ci/harness"
	"apus/ci/interop/peer"
	"apus/conformance/servers"
)

// TestObjectReplicators uses the object-replicator of each implementation, with each sync
// method, to update a node that missed every second write and runs an object server of either
// implementation. Python Swift to Python Swift by rsync is the control: the node must end up
// with the same files and metadata. A further pass must find nothing to do.
func TestObjectReplicators(t *testing.T) {
	skipIfShort(t)
	type combination struct {
		sender   peer.Implementation
		method   string
		receiver peer.Implementation
	}
	combinations := []combination{
		{peer.PythonSwift, "rsync", peer.PythonSwift}, {peer.PythonSwift, "rsync", peer.Apus},
		{peer.Apus, "rsync", peer.PythonSwift}, {peer.Apus, "rsync", peer.Apus},
		{peer.Apus, "ssync", peer.PythonSwift}, {peer.Apus, "ssync", peer.Apus},
	}
	var control map[string]any
	for _, w := range combinations {
		t.Run(fmt.Sprintf("%s by %s to %s", w.sender, w.method, w.receiver), func(t *testing.T) {
			got := replicateObjects(t, w.sender, w.method, w.receiver)
			if control == nil {
				control = got
				return
			}
			compareDisks(t, got, control)
		})
	}
}

// replicateObjects runs one combination and returns the final object files of the receiving
// node.
func replicateObjects(t *testing.T, sender peer.Implementation, method string, receiver peer.Implementation) map[string]any {
	n := newNodes(t, 2)
	from, to := n[0], n[1]
	port := harness.Port(t)
	d, err := peer.Rsyncd(t.Context(), filepath.Join(to.dir, "log", "rsyncd"), net.JoinHostPort(to.node().IP, strconv.Itoa(port)),
		map[string]string{"object": to.node().DeviceDir})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(d.Stop)
	for _, x := range n {
		text, err := os.ReadFile(x.conf("object"))
		if err == nil {
			err = os.WriteFile(x.conf("object"), []byte(strings.Replace(string(text), "[DEFAULT]\n", "[DEFAULT]\n"+longReclaimAge, 1)), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		x.configure("object", fmt.Sprintf("\n[object-replicator]\nsync_method = %s\nrsync_module = rsync://{replication_ip}:%d/object\n", method, port))
	}
	from.serve(peer.PythonSwift, "object")
	to.serve(receiver, "object")
	for i, c := range supportedRequests(servers.ObjectWrites(false), supportsLargeXattrs(from.dir)) {
		from.send(c)
		if i%2 == 0 {
			to.send(c)
		}
	}
	// The rsync daemon fails without this directory, which replicators normally create.
	if err := os.MkdirAll(filepath.Join(to.device(), "objects"), 0o755); err != nil {
		t.Fatal(err)
	}
	for pass := range 3 {
		out := from.runOnce(sender, "object-replicator", "object")
		s := replicationStats(t, from)
		if s.Attempted == 0 || s.Failure != 0 || pass == 0 && s.Rsync == 0 || pass == 2 && s.Rsync != 0 {
			t.Errorf("pass %d: %+v\n%s", pass, s, clip(out))
		}
	}
	to.stop()
	return objectFiles(to)
}

type replicatorStats struct{ Attempted, Success, Failure, Rsync, Hashmatch int }

// replicationStats returns the stats that a node's object-replicator reported for its last
// pass.
func replicationStats(t *testing.T, n *node) replicatorStats {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(n.node().ConfDir, "recon", "object.recon"))
	var recon struct {
		Stats replicatorStats `json:"replication_stats"`
	}
	if err == nil {
		err = json.Unmarshal(text, &recon)
	}
	if err != nil {
		t.Fatal(err)
	}
	return recon.Stats
}
