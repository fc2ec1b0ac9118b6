package e2e

import (
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/ci/harness"
	"apus/conformance/api"
)

// aio is a running all-in-one cluster.
type aio struct {
	harness.AIO
	workDir string // the working directory of the process
}

// base returns the endpoint URL without a path.
func (a *aio) base(t *testing.T) string {
	u, err := url.Parse(a.Auth)
	if err != nil {
		t.Fatal(err)
	}
	return u.Scheme + "://" + u.Host
}

// buildBinaries builds the commands once per test process and returns their directory.
var buildBinaries = sync.OnceValues(func() (string, error) {
	dir, err := os.MkdirTemp("", "apus-e2e")
	if err != nil {
		return "", err
	}
	return dir, harness.Build("../..", dir)
})

func TestMain(m *testing.M) {
	code := m.Run()
	if dir, _ := buildBinaries(); dir != "" {
		os.RemoveAll(dir)
	}
	os.Exit(code)
}

func bin(t *testing.T, name string) string {
	t.Helper()
	dir, err := buildBinaries()
	if err != nil {
		t.Fatal(err)
	}
	return filepath.Join(dir, name)
}

const startTimeout = 30 * time.Second

// startAIO runs apus aio on a directory that is empty or holds a cluster.
func startAIO(t *testing.T, dir string) *aio {
	t.Helper()
	return launch(t, exec.Command(bin(t, "apus"), "aio", dir, "--port", "0", "--json"), dir)
}

// launch starts cmd, which must run apus aio on dir.
func launch(t *testing.T, cmd *exec.Cmd, dir string) *aio {
	t.Helper()
	t.Cleanup(func() {
		if t.Failed() {
			log, _ := os.ReadFile(filepath.Join(dir, "apus.log"))
			t.Logf("log: %s", harness.Tail(string(log), 8<<10))
		}
	})
	started, err := harness.StartAIO(cmd, startTimeout)
	require.NoError(t, err)
	started.Process.KillAfter(t)
	return &aio{AIO: *started, workDir: cmd.Dir}
}

// stop sends SIGTERM and expects a clean exit.
func (a *aio) stop(t *testing.T) {
	t.Helper()
	require.NoError(t, a.Process.Signal(syscall.SIGTERM))
	if err := a.Process.WaitWithin(startTimeout); err != nil {
		t.Errorf("after SIGTERM: %v", err)
	}
}

// TestConformance runs every conformance case against apus aio with apus-conform, then
// restarts the cluster on its directory and checks that stored data is still there.
// With -short it runs every eighth case.
func TestConformance(t *testing.T) {
	match := ""
	if testing.Short() {
		var ids []string
		for cases := range slices.Chunk(api.Cases(), 8) {
			ids = append(ids, cases[0].ID)
		}
		match = strings.Join(ids, ",")
	}
	dir := filepath.Join(t.TempDir(), "aio")
	a := startAIO(t, dir)
	out, err := exec.Command(bin(t, "apus-conform"), "--quiet", "--match", match, "--auth", a.Auth, "--user", a.User, "--key", a.Key,
		"--user2", "test2:tester2", "--key2", "testing2", "--user3", "test:tester3", "--key3", "testing3",
		"--admin-user", "admin:admin", "--admin-key", "admin", "--storage-domain", "example.net").CombinedOutput()
	t.Logf("%s", out)
	if err != nil {
		t.Errorf("apus-conform: %v", err)
	}
	k := login(t, a)
	k.want(t, 201, "PUT", "/kept", "")
	k.want(t, 201, "PUT", "/kept/object", "content")
	a.stop(t)
	k = login(t, startAIO(t, dir))
	if got := k.want(t, 200, "GET", "/kept/object", ""); got != "content" {
		t.Errorf("after a restart the object is %q", got)
	}
}
