package harness

import (
	"path/filepath"
	"testing"
)

// Port is [ReservePort] for a test.
func Port(t testing.TB) int {
	t.Helper()
	port, err := ReservePort()
	if err != nil {
		t.Fatal(err)
	}
	return port
}

// Serve is [StartServer] for a test. It logs to a temporary directory, and calls [Process.KillAfter].
func Serve(t testing.TB, addr string, args ...string) *Process {
	t.Helper()
	p, err := StartServer(t.Context(), filepath.Join(t.TempDir(), "log"), addr, args...)
	if err != nil {
		t.Fatal(err)
	}
	p.KillAfter(t)
	return p
}

// KillAfter kills the process when the test ends. If the test has failed, it logs the errors in the
// output of the process, and the end of that output.
func (p *Process) KillAfter(t testing.TB) {
	t.Cleanup(func() {
		p.Kill()
		if t.Failed() {
			t.Logf("--- %s, errors:\n%s\n--- end of output:\n%s", p.Name, p.Errors(), p.Tail())
		}
	})
}
