package interop

import (
	"fmt"
	"log/slog"
	"maps"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"apus/ci/interop/peer"
	"apus/conformance/servers"
	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/host/real"
	"apus/impl/object/ssync"
	"apus/impl/policy"
	"apus/impl/ring"
	"apus/impl/storage/diskfile"
)

// TestSsync uses the SSYNC sender of each implementation to update a node that missed every
// second write and runs an object server of either implementation. Python Swift to Python
// Swift is the control: the node must end up with the same files and metadata.
func TestSsync(t *testing.T) {
	skipIfShort(t)
	results := map[string]map[string]any{}
	for _, sender := range implementations {
		for _, receiver := range implementations {
			name := fmt.Sprintf("%s to %s", sender, receiver)
			t.Run(name, func(t *testing.T) { results[name] = runSsync(t, sender, receiver) })
		}
	}
	if t.Failed() {
		return
	}
	control := fmt.Sprintf("%s to %s", peer.PythonSwift, peer.PythonSwift)
	for _, name := range slices.Sorted(maps.Keys(results)) {
		t.Log(name, "compared with", control)
		ours, theirs := results[name], results[control]
		if strings.HasPrefix(name, string(peer.Apus)) {
			ours, theirs = maskNonASCII(ours), maskNonASCII(theirs)
		}
		compareDisks(t, ours, theirs)
	}
	t.Log("apus to apus compared with apus to swift")
	compareDisks(t, results[fmt.Sprintf("%s to %s", peer.Apus, peer.Apus)], results[fmt.Sprintf("%s to %s", peer.Apus, peer.PythonSwift)])
}

// longReclaimAge preserves tombstones, whose timestamps are far in the past in these tests.
const longReclaimAge = "reclaim_age = 1000000000\n"

// runSsync runs one combination and returns the final object files of the receiving node.
func runSsync(t *testing.T, sender, receiver peer.Implementation) map[string]any {
	n := newNodes(t, 2)
	from, to := n[0], n[1]
	for _, x := range n {
		text, err := os.ReadFile(x.conf("object"))
		if err != nil {
			t.Fatal(err)
		}
		text = []byte(strings.Replace(string(text), "[DEFAULT]\n", "[DEFAULT]\n"+longReclaimAge, 1))
		if err := os.WriteFile(x.conf("object"), text, 0o600); err != nil {
			t.Fatal(err)
		}
		x.configure("object", "\n[object-replicator]\nsync_method = ssync\n"+longReclaimAge)
	}
	from.serve(peer.PythonSwift, "object")
	to.serve(receiver, "object")
	for i, c := range supportedRequests(servers.ObjectWrites(false), supportsLargeXattrs(from.dir)) {
		from.send(c)
		if i%2 == 0 {
			to.send(c)
		}
	}
	before := objectFiles(to)
	for pass := range 2 {
		if sender == peer.PythonSwift {
			out := from.runOnce(peer.PythonSwift, "object-replicator", "object")
			if bad := regexp.MustCompile(`(?i)traceback|exception|unexpected|timeout|[1-9]\d* failures`).FindString(out); bad != "" {
				t.Errorf("pass %d logged %q:\n%s", pass, bad, clip(out))
			}
		} else if res := from.ssyncTo(to); pass == 0 == (res.Sent == 0) || res.Lacking() != 0 {
			t.Errorf("pass %d: %+v", pass, res)
		}
	}
	to.stop()
	after := objectFiles(to)
	if len(after) <= len(before) || len(after) < 40 {
		t.Errorf("%d files after the sync, %d before", len(after), len(before))
	}
	return after
}

// objectFiles returns the object files on a node.
func objectFiles(n *node) map[string]any {
	all := n.dump(n.device())
	maps.DeleteFunc(all, func(name string, _ any) bool {
		ext := filepath.Ext(name)
		return ext != diskfile.ExtData && ext != diskfile.ExtMeta && ext != diskfile.ExtTombstone
	})
	return all
}

// maskNonASCII replaces non-ASCII strings, which Python Swift's senders garble before version
// 2.32.
func maskNonASCII(all map[string]any) map[string]any {
	var plain func(v any) any
	plain = func(v any) any {
		switch v := v.(type) {
		case string:
			if strings.ContainsFunc(v, func(r rune) bool { return r > 127 }) {
				return "…"
			}
		case map[string]any:
			out := map[string]any{}
			for k, x := range v {
				out[k] = plain(x)
			}
			return out
		}
		return v
	}
	return plain(all).(map[string]any)
}

// ssyncTo sends every partition of a node to another with the apus sender.
func (n *node) ssyncTo(to *node) (sum ssync.Result) {
	n.t.Helper()
	dev, p, done := n.openDevice()
	defer done()
	h, _, section := loadSettings(n.t, n.conf("object"), n.node().SwiftDir)
	target := ringDevice(n.t, to.addr("object"), to.node().Devices[0])
	sender := ssync.NewSender(h, ssync.ReadConfig(section))
	for part := range uint32(1 << servers.PartPower) {
		entries, err := os.ReadDir(filepath.Join(n.device(), "objects", strconv.Itoa(int(part))))
		if err != nil {
			continue
		}
		var suffixes []string
		for _, e := range entries {
			if e.IsDir() {
				suffixes = append(suffixes, e.Name())
			}
		}
		res, err := sender.Send(n.t.Context(), ssync.Job{Device: dev, Policy: p, Partition: part, Suffixes: suffixes, To: target})
		if err != nil {
			n.t.Error(err)
		}
		sum.Objects += res.Objects
		sum.Tombstones += res.Tombstones
		sum.Missing += res.Missing
		sum.Outdated += res.Outdated
		sum.Sent += res.Sent
		sum.Bytes += res.Bytes
	}
	return sum
}

// loadSettings returns the host and configuration for a daemon of the node.
func loadSettings(t *testing.T, conf, swiftDir string) (*host.Host, *config.Swift, *config.Section) {
	t.Helper()
	h := real.New("interop", slog.New(slog.DiscardHandler))
	swiftConf, err := config.Load(h.FS, filepath.Join(swiftDir, "swift.conf"))
	if err != nil {
		t.Fatal(err)
	}
	sw, err := config.ReadSwift(swiftConf)
	if err != nil {
		t.Fatal(err)
	}
	f, err := config.Load(h.FS, conf)
	if err != nil {
		t.Fatal(err)
	}
	return h, sw, f.Section("object-replicator")
}

// openDevice opens the node's device as an apus daemon does.
func (n *node) openDevice() (*diskfile.Device, *policy.Policy, func()) {
	n.t.Helper()
	h, sw, section := loadSettings(n.t, n.conf("object"), n.node().SwiftDir)
	m := diskfile.New(h, sw.Hasher, diskfile.ReadConfig(section), nil)
	dev, err := m.Device(n.node().Devices[0])
	if err != nil {
		n.t.Fatal(err)
	}
	return dev, sw.Policies.ByIndex(0), func() { _ = m.Close() }
}

func ringDevice(t *testing.T, addr, device string) *ring.Device {
	t.Helper()
	ip, port, err := net.SplitHostPort(addr)
	if err != nil {
		t.Fatal(err)
	}
	n, err := strconv.Atoi(port)
	if err != nil {
		t.Fatal(err)
	}
	return &ring.Device{IP: ip, Port: n, Device: device}
}
