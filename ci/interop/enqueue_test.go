package interop

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"

	"apus/ci/interop/peer"
	"apus/impl/host"
	"apus/impl/host/real"
	"apus/impl/ring"
	"apus/impl/swift"
	"apus/impl/tools"
	"apus/impl/tools/reconcilerenqueue"
)

// redirectedFS maps /etc/swift, where tools expect their files, to a test cluster's directory.
type redirectedFS struct {
	host.FS
	etc string
}

func (e redirectedFS) path(name string) string { return strings.Replace(name, "/etc/swift", e.etc, 1) }

func (e redirectedFS) OpenFile(name string, flag int, perm fs.FileMode) (host.File, error) {
	return e.FS.OpenFile(e.path(name), flag, perm)
}

func (e redirectedFS) Stat(name string) (fs.FileInfo, error) { return e.FS.Stat(e.path(name)) }

// TestReconcilerEnqueue adds an object to the reconciler's queue with each implementation. The
// rows must be identical except for the name.
func TestReconcilerEnqueue(t *testing.T) {
	skipIfShort(t)
	b, dir := requireInterop(t)
	commandCluster(t, b, dir)
	etc := filepath.Join(dir, "etc")
	args := func(object string) []string {
		return []string{"0", "/AUTH_test/c/" + object, "1500000000.12345"}
	}
	h := real.New("interop", slog.New(slog.DiscardHandler))
	h.FS = redirectedFS{h.FS, etc}
	var out, errOut bytes.Buffer
	if code := reconcilerenqueue.Run(t.Context(), h, args("ours"), tools.Std{Dir: dir, Out: &out, Err: &errOut}); code != 0 {
		t.Fatalf("exit code %d: %s", code, errOut.String())
	}
	code, theirs, stderr := runTool(t, b, peer.PythonSwift, dir, append([]string{"reconciler-enqueue"}, args("theirs")...)...)
	if code != 0 || theirs != out.String() {
		t.Fatalf("exit code %d, queue %q and not %q\n%s", code, theirs, out.String(), stderr)
	}

	queue := swift.Path{Account: ".misplaced_objects", Container: strings.TrimSpace(theirs)}
	containers, err := ring.Load(peer.FS(), filepath.Join(etc, "container.ring.gz"))
	if err != nil {
		t.Fatal(err)
	}
	hasher, err := swift.NewHasher("", "interop")
	if err != nil {
		t.Fatal(err)
	}
	part := containers.Partition(hasher.Hash(queue))
	for _, d := range containers.Primaries(part) {
		resp := owner{}.do(t, "GET", fmt.Sprintf("http://%s/%s/%d%s?format=json", d.Addr(), d.Device, part, queue), "")
		var rows []map[string]any
		err := json.NewDecoder(resp.Body).Decode(&rows)
		resp.Body.Close()
		if err != nil || len(rows) != 2 {
			t.Fatalf("%d rows on %s: %v", len(rows), d.Device, err)
		}
		for i, name := range []string{"0:/AUTH_test/c/ours", "0:/AUTH_test/c/theirs"} {
			if rows[i]["name"] != name {
				t.Errorf("row %v", rows[i])
			}
			delete(rows[i], "name")
		}
		if a, b := fmt.Sprint(rows[0]), fmt.Sprint(rows[1]); a != b {
			t.Errorf("apus:  %s\nswift: %s", a, b)
		}
	}
}
