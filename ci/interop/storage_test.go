package interop

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"apus/ci/interop/peer"
	"apus/conformance/servers"
	"apus/impl/lib/pickle"
)

// files lists the files under dir whose names match pattern.
func files(t *testing.T, dir, pattern string) (out []string) {
	t.Helper()
	err := filepath.WalkDir(dir, func(name string, d fs.DirEntry, err error) error {
		if os.IsNotExist(err) {
			return nil
		}
		if ok, _ := filepath.Match(pattern, filepath.Base(name)); ok && err == nil && !d.IsDir() {
			out = append(out, name)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// TestAudits checks the data written by each implementation with the auditors of both, and
// with Python Swift's info tools.
func TestAudits(t *testing.T) {
	skipIfShort(t)
	for _, m := range implementations {
		t.Run("written by "+string(m), func(t *testing.T) {
			n := newNode(t)
			n.serve(m)
			n.sendAll(n.writes(supportsLargeXattrs(n.dir)))
			n.sendAll(servers.DatabaseReads())
			n.stop()
			if len(files(t, n.device(), "*.data")) < 30 || len(files(t, n.device(), "*.db")) < 8 {
				t.Fatal("the device is nearly empty")
			}
			for _, auditor := range implementations {
				for _, kind := range []string{"object", "container", "account"} {
					checkAuditorOutput(t, kind, auditor, n.runOnce(auditor, kind+"-auditor", kind))
				}
			}
			if q := files(t, filepath.Join(n.device(), "quarantined"), "*"); len(q) > 0 {
				t.Errorf("quarantined: %v", q)
			}
			n.inspect()
		})
	}
}

// checkAuditorOutput fails the test if an auditor's output reports a problem.
func checkAuditorOutput(t *testing.T, kind string, auditor peer.Implementation, out string) {
	t.Helper()
	if bad := regexp.MustCompile(`(?i)traceback|quarantined: [1-9]|errors: [1-9]|failed audit|could not get`).FindString(out); bad != "" {
		t.Errorf("%s-auditor of %s logged %q:\n%s", kind, auditor, bad, out)
	}
}

// inspect runs Python Swift's info tools on every object and database.
func (n *node) inspect() {
	n.t.Helper()
	swiftDir := n.node().SwiftDir
	for kind, pattern := range map[string]string{"object": "*.data", "container": "*.db", "account": "*.db"} {
		found := files(n.t, filepath.Join(n.device(), kind+"s"), pattern)
		out := command(n.t, append(append(n.bin.Python(swiftDir), "info.py", kind, swiftDir), found...)...)
		for i, text := range strings.Split(out, "\f\n")[:len(found)] {
			if !strings.Contains(text, "Account: ") || kind == "object" && !strings.Contains(text, "(valid)") {
				n.t.Errorf("swift-%s-info %s prints\n%s", kind, found[i], text)
			}
		}
	}
}

// TestPendingUpdates checks that the object-updater of each implementation delivers the
// async_pending container updates that the other left on disk.
func TestPendingUpdates(t *testing.T) {
	skipIfShort(t)
	var all []response
	reads := []call{
		{"container", "GET", "/AUTH_a/c?format=json", "", ""}, {"container", "HEAD", "/AUTH_a/c", "", ""},
	}
	for i, m := range implementations {
		n := newNode(t)
		n.serve(m)
		n.sendAll(n.writes(false))
		n.stop()
		pending := len(files(t, filepath.Join(n.device(), "async_pending"), "*"))
		if pending < 10 {
			t.Fatalf("%s left %d updates", m, pending)
		}
		other := implementations[1-i]
		n.serve(m, "container", "account")
		out := n.runOnce(other, "object-updater", "object")
		if left := files(t, filepath.Join(n.device(), "async_pending"), "*"); len(left) > 0 {
			t.Errorf("the updater of %s leaves %d of %d updates of %s: %v\n%s", other, len(left), pending, m, left, out)
		}
		all = append(all, n.doAll(reads)...)
		n.stop()
	}
	for i := range all {
		all[i].Header = slices.DeleteFunc(all[i].Header, func(h string) bool {
			return strings.Contains(h, "X-Timestamp:") || strings.Contains(h, "X-Backend-Timestamp:")
		})
	}
	compare(t, "listings after updates", reads, all[:2], all[2:], "left by apus, delivered by swift", "left by swift, delivered by apus")
}

// TestHashes requests the suffix hashes of every partition of the same device from object
// servers of both implementations, first on the original device and then on the one that the
// other server left.
func TestHashes(t *testing.T) {
	skipIfShort(t)
	n := newNode(t)
	n.serve(peer.PythonSwift)
	n.sendAll(n.writes(false))
	n.stop()
	fresh := n.snapshot()
	var got []map[string]string
	for i, m := range append(implementations, implementations...) {
		if i < 2 {
			n.restore(fresh) // each first computes the hashes from scratch, then starts from the other's files
		}
		n.serve(m, "object")
		got = append(got, n.hashes())
		n.stop()
	}
	for i := 1; i < len(got); i++ {
		for part, want := range got[0] {
			if got[i][part] != want {
				t.Errorf("run %d: hashes of partition %s are %s, not %s", i, part, got[i][part], want)
			}
		}
	}
	known := 0
	for _, hashes := range got[0] {
		known += strings.Count(hashes, ":")
	}
	if known < 30 {
		t.Errorf("only %d hashes", known)
	}
	t.Logf("%d hashes of %d partitions, %d times", known, len(got[0]), len(got))
}

// hashes returns the REPLICATE response of every partition, as text.
func (n *node) hashes() map[string]string {
	n.t.Helper()
	parts, err := os.ReadDir(filepath.Join(n.device(), "objects"))
	if err != nil {
		n.t.Fatal(err)
	}
	out := map[string]string{}
	for _, p := range parts {
		if !p.IsDir() {
			continue
		}
		a := n.doRawPath(call{"object", "REPLICATE", "", "X-Backend-Storage-Policy-Index: 0", ""}, "/"+n.node().Devices[0]+"/"+p.Name())
		if a.Status != 200 {
			n.t.Fatalf("REPLICATE of partition %s: %v", p.Name(), a)
		}
		v, err := pickle.Decode([]byte(a.Body))
		if err != nil {
			n.t.Fatalf("REPLICATE of partition %s: %v", p.Name(), err)
		}
		d, ok := v.(pickle.Dict)
		if !ok {
			n.t.Errorf("REPLICATE of partition %s returned %v", p.Name(), v)
		}
		hashes := map[any]any{}
		for _, item := range d {
			hashes[item.Key] = item.Value
		}
		out[p.Name()] = fmt.Sprint(hashes) // sorted, "map[suffix:hash …]"
	}
	return out
}
