//go:build linux && !portable

package real

import (
	"errors"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"apus/impl/host"
)

func TestAtLeastLinux58(t *testing.T) {
	for release, want := range map[string]bool{
		"4.18.0-553.el8_10.x86_64": false, "5.4.0-200-generic": false, "5.8.0": true, "5.15.0-91-generic": true, "6.1": true, "": false,
	} {
		if atLeastLinux58(release) != want {
			t.Errorf("%q: %v", release, !want)
		}
	}
}

// On file systems backed by another process or machine, each file must be synced individually.
func TestSyncfsSuffices(t *testing.T) {
	if !syncfsReportsErrors() {
		t.Skip("needs Linux 5.8")
	}
	for kind, want := range map[int64]bool{
		unix.XFS_SUPER_MAGIC: true, unix.EXT4_SUPER_MAGIC: true, unix.BTRFS_SUPER_MAGIC: true,
		unix.FUSE_SUPER_MAGIC: false, unix.OVERLAYFS_SUPER_MAGIC: false, unix.V9FS_MAGIC: false, unix.CIFS_SUPER_MAGIC: false,
	} {
		if syncfsSuffices(&unix.Statfs_t{Type: kind}) != want {
			t.Errorf("%#x: %v", kind, !want)
		}
	}
}

// A file system that became read-only, as after a journal write error, has lost its unsynced
// data. Linux's syncfs does nothing there and reports success.
func TestSyncOfReadOnlyFileSystem(t *testing.T) {
	const inChild = "APUS_TEST_READ_ONLY"
	if os.Getenv(inChild) == "" {
		child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$", "-test.v")
		child.Env = append(os.Environ(), inChild+"=1")
		child.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL}
		out, err := child.CombinedOutput()
		if errors.Is(err, unix.EPERM) {
			t.Skip("this process may not create a mount namespace: ", err)
		}
		if err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		return
	}
	dir := t.TempDir()
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, ""); err != nil {
		t.Skip("this process may not mount: ", err)
	}
	defer unix.Unmount(dir, unix.MNT_DETACH)
	if err := (FS{}).SyncAll(dir); err != nil {
		t.Error(err)
	}
	if err := unix.Mount("", dir, "", unix.MS_REMOUNT|unix.MS_RDONLY, ""); err != nil {
		t.Fatal(err)
	}
	if err := (FS{}).SyncAll(dir); !errors.Is(err, host.ErrReadOnly) {
		t.Errorf("SyncAll returned %v", err)
	}
}
