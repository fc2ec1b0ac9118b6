package interop

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"apus/ci/interop/peer"
)

// TestRingComposer composes a ring from the same builders with both implementations. The rings
// and composite files must be identical. Each then continues from the other's composite file.
func TestRingComposer(t *testing.T) {
	skipIfShort(t)
	b, dir := requireInterop(t)
	r := &ringFixture{t: t, bin: b, dir: filepath.Join(dir, "etc"), sum: new(ringTotals)}
	r.writeSwiftConf()
	const pass = "pretend_min_part_hours_passed"
	r.run(peer.Apus, "one", []string{"create 6 2 1", "add r1z1-127.0.0.1:6200/a 100 r1z2-127.0.0.2:6200/a 100 r1z3-127.0.0.3:6200/a 50", "rebalance --seed 1",
		"remove r1z2-127.0.0.2:6200/a", pass, "rebalance --seed 2"}) // leaves a gap in the device list
	r.run(peer.PythonSwift, "two", []string{"create 6 1 1", "add r2z1-127.0.1.1:6200/é 100 r2z2-127.0.1.2:6200/a 100", "rebalance --seed 3"})
	r.run(peer.Apus, "fraction", []string{"create 6 1.5 1", "add r3z1-127.0.2.1:6200/a 100 r3z2-127.0.2.2:6200/a 100", "rebalance --seed 3"})

	call := func(m peer.Implementation, want int, args ...string) string {
		t.Helper()
		code, out, errOut := runTool(t, b, m, dir, append([]string{"ring-composer"}, args...)...)
		if code != want {
			t.Fatalf("%s %q: exit code %d, want %d\n%s", m, args, code, want, errOut)
		}
		return out
	}
	file := func(m peer.Implementation) string { return filepath.Join(dir, string(m)+".composite") }
	ringFile := func(name string) string {
		if err := os.MkdirAll(filepath.Dir(r.file(name, "")), 0o755); err != nil {
			t.Fatal(err)
		}
		return r.file(name, ".ring.gz")
	}
	for _, m := range implementations {
		call(m, 0, file(m), "compose", r.file("one", ".builder"), r.file("two", ".builder"), "--output", ringFile(string(m)))
	}
	r.check(string(implementations[0]), string(implementations[1]))
	var texts [2]string
	for i, m := range implementations {
		text, err := os.ReadFile(file(m))
		if err != nil {
			t.Fatal(err)
		}
		texts[i] = strings.ReplaceAll(string(text), file(m), "FILE")
		if ours, theirs := call(peer.Apus, 0, file(m), "show"), call(peer.PythonSwift, 0, file(m), "show"); ours != theirs {
			t.Errorf("for the file written by %s, apus shows\n%s\nand Python Swift shows\n%s", m, ours, theirs)
		}
	}
	if texts[0] != texts[1] {
		t.Errorf("composite files:\n%s\n%s", texts[0], texts[1])
	}

	for _, m := range implementations {
		call(m, 2, file(m), "compose", "--output", ringFile("refused")) // nothing has changed
		call(m, 2, file(m), "compose", r.file("two", ".builder"), r.file("one", ".builder"), "--output", ringFile("refused"))
		call(m, 2, filepath.Join(dir, "new"), "compose", r.file("one", ".builder"), r.file("one", ".builder"), "--output", ringFile("refused"))
		call(m, 2, filepath.Join(dir, "new"), "compose", r.file("one", ".builder"), r.file("fraction", ".builder"), "--output", ringFile("refused"))
		call(m, 2, filepath.Join(dir, "new"), "show")
	}
	r.run(peer.PythonSwift, "one", []string{"add r1z4-127.0.0.4:6200/a 100", pass, "rebalance --seed 4"})
	for i, m := range implementations {
		call(m, 0, file(implementations[1-i]), "compose", "--output", ringFile(string(m)+"-continued"))
	}
	r.check(string(implementations[0])+"-continued", string(implementations[1])+"-continued")
}
