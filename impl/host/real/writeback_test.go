//go:build linux && !portable

package real_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"apus/impl/host"
	"apus/impl/host/hosttest"
)

// TestWritebackErrors uses ext4 on a loop device whose backing file has no space for new
// blocks.
func TestWritebackErrors(t *testing.T) {
	if hosttest.OwnMounts(t) {
		hosttest.WritebackErrors(t, fullLoop)
	}
}

// fullLoop mounts a 32 MiB file system whose backing store holds only 8 MiB. Without a
// journal, all its blocks except file content are allocated from the start.
func fullLoop(t *testing.T) hosttest.FailingFS {
	back, dir := t.TempDir(), t.TempDir()
	if err := unix.Mount("tmpfs", back, "tmpfs", 0, "size=8m"); err != nil {
		t.Skip("this process may not mount: ", err)
	}
	t.Cleanup(func() { unmount(t, back) })
	image, filler := filepath.Join(back, "image"), filepath.Join(back, "filler")
	run(t, "truncate", "-s", "32M", image)
	run(t, "mkfs.ext4", "-q", "-F", "-b", "4096", "-O", "^has_journal,^resize_inode", "-N", "128",
		"-E", "lazy_itable_init=0,nodiscard", image)
	run(t, "mount", "-o", "loop", image, dir)
	t.Cleanup(func() { unmount(t, dir) })
	fsys := newHost().FS
	if err := fsys.SyncAll(dir); err != nil {
		t.Fatal(err)
	}
	return hosttest.FailingFS{FS: fsys, Dir: dir, Err: host.ErrNoSpace, Refuse: func(on bool) {
		if !on {
			if err := os.Remove(filler); err != nil {
				t.Fatal(err)
			}
			return
		}
		f, err := os.Create(filler)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close() // the backing store is now full
		for err == nil {
			_, err = f.Write(make([]byte, 1<<20))
		}
	}}
}

func run(t *testing.T, name string, args ...string) {
	t.Helper()
	if out, err := exec.CommandContext(t.Context(), name, args...).CombinedOutput(); err != nil {
		t.Fatalf("%s %q: %v\n%s", name, args, err, out)
	}
}

func unmount(t *testing.T, dir string) {
	if err := unix.Unmount(dir, unix.MNT_DETACH); err != nil {
		t.Errorf("unmount %s: %v", dir, err)
	}
}
