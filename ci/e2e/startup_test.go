package e2e

import (
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"apus/ci/harness"
)

const (
	earlyStopRuns = 50
	earlyStopStep = 2 * time.Millisecond // each run lives this much longer than the previous one
)

// A server exits on a SIGTERM that arrives right after it starts.
func TestSIGTERMDuringStartup(t *testing.T) {
	s := newServer(t, harness.Port(t))
	for i := range earlyStopRuns {
		cmd := exec.Command(bin(t, "apus"), "object-server", filepath.Join(s.dir, "object-server.conf"))
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		ended := make(chan error, 1)
		go func() { ended <- cmd.Wait() }()
		time.Sleep(time.Duration(i) * earlyStopStep)
		if err := cmd.Process.Signal(syscall.SIGTERM); err != nil {
			t.Error(err)
		}
		select {
		case <-ended:
		case <-time.After(startTimeout):
			_ = cmd.Process.Kill()
			t.Fatalf("the server did not exit on a SIGTERM sent %v after its start", time.Duration(i)*earlyStopStep)
		}
	}
}
