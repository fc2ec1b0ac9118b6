package judge

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"apus/sim/mutate/argument"
)

// TestMain also serves as the program that [confined] starts.
func TestMain(m *testing.M) {
	if len(os.Args) > 2 && os.Args[1] == "confined" {
		fmt.Fprintln(os.Stderr, Confine(os.Args[2], os.Args[3:]))
		os.Exit(1)
	}
	os.Exit(m.Run())
}

// A mutated program can modify files in its own directory only.
func TestConfined(t *testing.T) {
	inside, outside := t.TempDir(), t.TempDir()
	precious := filepath.Join(outside, "precious")
	if err := os.WriteFile(precious, []byte("kept"), 0o644); err != nil {
		t.Fatal(err)
	}
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	script := `cat "$1" && echo written > own && rm -f "$1"; echo spoilt > "$1"; exit 0`
	reached := filepath.Join(inside, "reached")
	if err := os.WriteFile(reached, make([]byte, 10), 0o644); err != nil {
		t.Fatal(err)
	}
	cmd := confined(self, inside, "/bin/sh", "-c", script, "sh", precious, argument.Reached+reached)
	cmd.Dir = inside
	output, err := cmd.CombinedOutput()
	if errors.Is(err, syscall.EPERM) || errors.Is(err, syscall.ENOSYS) {
		t.Skipf("namespaces are not available: %v", err)
	}
	if err != nil {
		t.Fatalf("%v\n%s", err, output)
	}
	for name, want := range map[string]string{precious: "kept", filepath.Join(inside, "own"): "written\n"} {
		if text, err := os.ReadFile(name); err != nil || string(text) != want {
			t.Errorf("%s: %q, %v; want %q; output:\n%s", name, text, err, want, output)
		}
	}
}
