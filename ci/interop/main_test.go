package interop

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"apus/ci/interop/peer"
)

// enableEnv is the environment variable that enables these tests. Its value is a working
// directory on a file system that supports user extended attributes; ci/interop/run finds one.
const enableEnv = "APUS_INTEROP"

// binaries builds the apus commands once.
var binaries = sync.OnceValues(func() (*peer.Binaries, error) {
	dir := filepath.Join(os.Getenv(enableEnv), "bin")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	return peer.Build("../..", dir)
})

var checkPythonSwift = sync.OnceValue(peer.CheckPythonSwift)

// requireInterop skips the test unless these tests are enabled. It returns the apus commands
// and an empty directory that is removed when the test ends.
func requireInterop(t *testing.T) (*peer.Binaries, string) {
	t.Helper()
	parent := os.Getenv(enableEnv)
	if parent == "" {
		t.Skip("needs Debian's Swift; run by make interop")
	}
	if err := checkPythonSwift(); err != nil {
		t.Fatal(err)
	}
	b, err := binaries()
	if err != nil {
		t.Fatal(err)
	}
	dir, err := os.MkdirTemp(parent, strings.ReplaceAll(t.Name(), "/", "_")+"-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	return b, dir
}

// skipIfShort leaves a test out of a run with -short, because every Python process costs about a second.
func skipIfShort(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("starts many Python processes; run by make interop")
	}
}

// command runs a program and returns its output. If the program fails, so does the test.
func command(t *testing.T, args ...string) string {
	t.Helper()
	out, err := exec.Command(args[0], args[1:]...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return string(out)
}

// supportsLargeXattrs reports whether a file in dir can hold as much metadata as Swift's
// limits allow, which ext4 cannot.
func supportsLargeXattrs(dir string) bool {
	name := filepath.Join(dir, "room")
	defer os.Remove(name)
	if err := os.WriteFile(name, nil, 0o600); err != nil {
		return false
	}
	value := strings.Repeat("x", 1<<10)
	for i := range 16 {
		if setxattr(name, fmt.Sprintf("user.room%d", i), value) != nil {
			return false
		}
	}
	return true
}
