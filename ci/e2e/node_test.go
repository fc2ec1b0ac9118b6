package e2e

import (
	"io"
	"net"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/ci/harness"
)

// TestNodes runs a cluster created by aio as "apus node", with one directory per node. It must
// serve the data stored earlier and stop on SIGTERM.
func TestNodes(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "aio")
	a := startAIO(t, dir)
	s := login(t, a)
	s.want(t, 201, "PUT", "/c", "")
	s.want(t, 201, "PUT", "/c/before", "kept")
	a.stop(t)

	etc := filepath.Join(dir, "etc")
	dirs, err := filepath.Glob(filepath.Join(etc, "node*"))
	if err != nil || len(dirs) != 4 {
		t.Fatalf("%d nodes in %s: %v", len(dirs), etc, err)
	}
	var log harness.Buffer
	cmd := exec.Command(bin(t, "apus"), append([]string{"node", etc}, dirs...)...)
	cmd.Stdout, cmd.Stderr = io.Discard, &log
	a.Process, err = harness.Start(cmd)
	require.NoError(t, err)
	a.Process.KillAfter(t)
	awaitListener(t, a.Process, strings.TrimPrefix(a.base(t), "http://"))
	for port := range storagePorts(t, dir) {
		awaitListener(t, a.Process, net.JoinHostPort("127.0.0.1", strconv.Itoa(port)))
	}
	s = login(t, a)
	if got := s.want(t, 200, "GET", "/c/before", ""); got != "kept" {
		t.Errorf("the stored object reads back as %q", got)
	}
	s.want(t, 201, "PUT", "/c/after", "new")
	reloadNodes(t, a, s, &log)
	a.stop(t)
}

// reloadNodes triggers a seamless reload under load. No request may fail, either between
// client and proxy or between proxy and storage nodes.
func reloadNodes(t *testing.T, a *aio, s *session, log *harness.Buffer) {
	t.Helper()
	if err := a.Process.Signal(syscall.SIGUSR1); err != nil {
		t.Fatal(err)
	}
	left := 20 // requests after the new process has taken over
	for i := 0; left > 0; i++ {
		name := "/c/reload" + strconv.Itoa(i)
		s.want(t, 201, "PUT", name, name)
		if got := s.want(t, 200, "GET", name, ""); got != name {
			t.Errorf("%s is %q", name, got)
		}
		if strings.Contains(log.String(), "a new process has taken over") {
			left--
		}
		if i > 5000 {
			t.Fatal("no new process took over")
		}
	}
	if text := log.String(); strings.Contains(text, " ERROR ") {
		t.Errorf("the log has errors:\n%s", text)
	}
}

// awaitListener waits until p accepts connections on addr.
func awaitListener(t *testing.T, p *harness.Process, addr string) {
	t.Helper()
	require.NoError(t, p.AwaitListener(t.Context(), startTimeout, addr))
}
