package hosttest

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// inMounts is set in the environment of the child process that may mount.
const inMounts = "APUS_TEST_MOUNTS"

// OwnMounts reruns the calling test in a child process with its own mount namespace, where it
// may mount ext4 on a loop device. The mounts and the device disappear with the child.
// OwnMounts returns true in the child, and false in the parent once the child has exited.
func OwnMounts(t *testing.T) bool {
	t.Helper()
	if os.Getenv(inMounts) != "" {
		return true
	}
	if os.Geteuid() != 0 {
		t.Skip("mounting a loop device needs root")
	}
	if _, err := os.Stat("/dev/loop-control"); err != nil {
		t.Skip("no loop devices here: ", err)
	}
	if _, err := exec.LookPath("mkfs.ext4"); err != nil {
		t.Skip("making a file system needs e2fsprogs: ", err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute) // only ends a hang
	defer cancel()
	child := exec.CommandContext(ctx, os.Args[0], "-test.run=^"+t.Name()+"$", "-test.v")
	child.Env = append(os.Environ(), inMounts+"=1")
	child.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL}
	out, err := child.CombinedOutput()
	switch {
	case errors.Is(err, unix.EPERM):
		t.Skip("this process may not create a mount namespace: ", err)
	case err != nil:
		t.Fatalf("%v\n%s", err, out)
	case strings.Contains(string(out), "--- SKIP: "+t.Name()+" "):
		t.Skipf("skipped in the child process: %s", out)
	}
	t.Logf("%s", out)
	return false
}
