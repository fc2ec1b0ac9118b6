package e2e

import (
	"net"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Each flag for an existing directory takes effect or is an error.
func TestAIOFlagsForExistingDirectory(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "aio")
	first := startAIO(t, dir)
	require.NoError(t, exec.Command(bin(t, "apus"), "aio", dir, "--healthy").Run())
	first.stop(t)

	for _, flags := range []string{"--nodes 5", "--bind 127.0.0.2", "--region eu-west-1", "--erasure-coding 2+1", "--encrypt=true", "--port 70000"} {
		out, err := exec.CommandContext(t.Context(), bin(t, "apus"), append([]string{"aio", dir}, strings.Fields(flags)...)...).CombinedOutput()
		require.Error(t, err, flags)
		require.Contains(t, string(out), flags+":")
	}

	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	port := strconv.Itoa(ln.Addr().(*net.TCPAddr).Port)
	require.NoError(t, ln.Close())
	moved := launch(t, exec.Command(bin(t, "apus"), "aio", dir, "--json", "--port", port,
		"--nodes", "4", "--bind", "127.0.0.1", "--region", "us-east-1"), dir)
	require.Contains(t, moved.Auth, ":"+port+"/")
	require.NoError(t, exec.Command(bin(t, "apus"), "aio", "--healthy", "--port", port).Run())
	moved.stop(t)
}
