package e2e

import (
	"bytes"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"apus/ci/harness"
)

// SIGINT at a confirmation prompt ends the command without making changes.
func TestInterruptAtPrompt(t *testing.T) {
	name := filepath.Join(t.TempDir(), "object.builder")
	for _, args := range []string{"create 4 1 1", "add r1z1-127.0.0.1:1/a 1 r1z1-127.0.0.1:1/b 1"} {
		if out, err := exec.Command(bin(t, "apus"), append([]string{"ring-builder", name}, strings.Fields(args)...)...).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v %s", args, err, out)
		}
	}
	before, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	prompts := func(output string) bool { return strings.Contains(output, "(y/N)") }
	interrupt(t, prompts, false, "ring-builder", name, "remove", "--region", "1")
	if after, err := os.ReadFile(name); err != nil || !bytes.Equal(before, after) {
		t.Errorf("the builder file has changed, %v", err)
	}
}

// A command that is blocked reading a file, and so cannot handle the first signal, exits on
// a later one.
func TestInterruptTwice(t *testing.T) {
	dir := t.TempDir()
	name := filepath.Join(dir, "object-server.pid")
	if err := syscall.Mkfifo(name, 0o600); err != nil {
		t.Fatal(err)
	}
	reads := func(string) bool {
		fifo, err := os.OpenFile(name, os.O_WRONLY|syscall.O_NONBLOCK, 0) // fails without a reader
		if err == nil {
			t.Cleanup(func() { _ = fifo.Close() })
		}
		return err == nil
	}
	interrupt(t, reads, true, "init", "object", "status", "--run-dir", dir, "--swift-dir", dir)
}

// interrupt runs a command until it is blocked, sends it SIGINT once or repeatedly, and checks that it exits.
func interrupt(t *testing.T, blocked func(output string) bool, repeatedly bool, args ...string) {
	t.Helper()
	cmd := exec.Command(bin(t, "apus"), args...)
	out := &harness.Buffer{}
	cmd.Stdout, cmd.Stderr = out, out
	in, stdinWriter := io.Pipe()
	defer stdinWriter.Close()
	cmd.Stdin = in
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_, _ = cmd.Process.Wait()
	}()
	defer func() { _ = cmd.Process.Kill() }() // fails if it has already exited
	eventually(t, "the command is waiting", func() bool { return blocked(out.String()) })
	var again <-chan time.Time
	if repeatedly { // a signal is dropped if it arrives before the first has been handled
		again = time.Tick(100 * time.Millisecond)
	}
	for deadline := time.After(startTimeout); ; {
		_ = cmd.Process.Signal(syscall.SIGINT)
		select {
		case <-again:
		case <-ended:
			return
		case <-deadline:
			t.Fatalf("%q is still running after SIGINT", args)
		}
	}
}
