package scale

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"apus/ci/bench/load"
)

// output runs a command and returns what it has printed.
func output(name string, args ...string) (string, error) {
	out, err := exec.Command(name, args...).CombinedOutput()
	return strings.TrimSpace(string(out)), load.Unless(err == nil, "%s %s: %w: %s", name, args[0], err, out)
}

// enterMountNamespace executes the benchmark again in a mount namespace of its own. Otherwise any namespace that another
// program creates would keep a copy of the mount, and with it the caches that remount is to empty.
func enterMountNamespace() error {
	const variable = "APUS_BENCH_UNSHARED"
	if os.Getenv(variable) != "" {
		return nil
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	return syscall.Exec("/usr/bin/env", append([]string{"env", variable + "=yes", "unshare", "--mount", self}, os.Args[1:]...), os.Environ())
}

// disk is an XFS file system on a loop device, with the inode size and the mount option that the manual recommends.
type disk struct {
	loop, dir      string
	readAtMount    int64
	writtenEarlier int64 // by other users of the loop device
}

func newDisk(r *load.Run, size int64) (d *disk, err error) {
	var fs syscall.Statfs_t
	if err := syscall.Statfs(r.Dir, &fs); err != nil {
		return nil, err
	} else if free := int64(fs.Bavail) * fs.Bsize; free < size {
		return nil, fmt.Errorf("the device needs %d MiB, but %d MiB are free; lower --large or choose another --dir", size>>20, free>>20)
	}
	d, image := &disk{dir: filepath.Join(r.Dir, "srv", "d1")}, filepath.Join(r.Dir, "image")
	if err := errors.Join(os.MkdirAll(d.dir, 0o755), os.WriteFile(image, nil, 0o600), os.Truncate(image, size)); err != nil {
		return nil, err
	}
	// Blocks of 2 KiB instead of 4 save a quarter of the space. By default, inodes may take only 25 % of it,
	// and the log of so small a device makes XFS write them several times.
	if _, err := output("mkfs.xfs", "-q", "-b", "size=2048", "-i", "size=1024,maxpct=90", "-l", "size=1g", image); err != nil {
		return nil, err
	}
	if d.loop, err = output("losetup", "--find", "--show", "--direct-io=on", image); err != nil { // the image must not be cached
		return nil, err
	}
	r.Defer(func() {
		_ = syscall.Unmount(d.dir, syscall.MNT_DETACH) // it may not be mounted
		if _, err := output("losetup", "--detach", d.loop); err != nil {
			r.Logf("%v", err)
		}
	})
	d.writtenEarlier = d.stats().written
	return d, d.mount()
}

func (d *disk) mount() error {
	d.readAtMount = d.stats().read
	return os.NewSyscallError("mount", syscall.Mount(d.loop, d.dir, "xfs", syscall.MS_NOATIME, ""))
}

// remount removes the file system, and no other, from all of the kernel's caches.
func (d *disk) remount() error {
	if err := syscall.Unmount(d.dir, 0); err != nil {
		return os.NewSyscallError("umount", err)
	}
	return d.mount()
}

// diskStats counts the read requests, and the bytes that were read and written.
type diskStats struct{ reads, read, written int64 }

func (d *disk) stats() diskStats {
	text, _ := os.ReadFile("/sys/block/" + filepath.Base(d.loop) + "/stat") // it exists as long as the device
	var f [7]int64
	_, _ = fmt.Sscan(string(text), &f[0], &f[1], &f[2], &f[3], &f[4], &f[5], &f[6])
	return diskStats{reads: f[0], read: f[2] * 512, written: f[6]*512 - d.writtenEarlier}
}

func (d *disk) readSinceMount() int64 { return d.stats().read - d.readAtMount }

func (d *disk) used() int64 {
	var fs syscall.Statfs_t
	_ = syscall.Statfs(d.dir, &fs) // the directory exists
	return int64(fs.Blocks-fs.Bfree) * fs.Bsize
}

// cgroup is a memory cgroup of version 1 or 2.
type cgroup struct {
	dir   string
	v1    bool
	limit int64
}

// newCgroup creates a child of the benchmark's own cgroup. Version 2 allows no limit there, so it uses the root instead.
func newCgroup(r *load.Run, limit int64) (*cgroup, error) {
	own, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return nil, err
	}
	c, parent, file := &cgroup{limit: limit}, "/sys/fs/cgroup", "memory.max"
	if _, rest, v1 := strings.Cut(string(own), ":memory:"); v1 {
		c.v1, parent, file = true, parent+"/memory"+strings.Fields(rest)[0], "memory.limit_in_bytes"
	}
	c.dir = filepath.Join(parent, filepath.Base(r.Dir))
	if err := os.Mkdir(c.dir, 0o755); err != nil {
		return nil, err
	}
	r.Defer(func() {
		if err := errors.Join(c.awaitEmpty(context.Background()), os.Remove(c.dir)); err != nil {
			r.Logf("%v", err)
		}
	})
	return c, os.WriteFile(filepath.Join(c.dir, file), fmt.Append(nil, limit), 0o644)
}

// command returns a command that runs in the cgroup.
func (c *cgroup) command(args ...string) *exec.Cmd {
	return exec.Command("sh", append([]string{"-c", `echo $$ >"$0/cgroup.procs" && exec "$@"`, c.dir}, args...)...)
}

func (c *cgroup) awaitEmpty(ctx context.Context) error {
	return load.Await(ctx, 50*time.Millisecond, startTimeout, func() error {
		pid := c.number("cgroup.procs", "")
		return load.Unless(pid == 0, "process %d is still running", pid)
	})
}

// usage returns the bytes that are charged to the cgroup, and the kernel's share, which is mostly inodes and dentries.
func (c *cgroup) usage() (total, slab int64) {
	if c.v1 {
		return c.number("memory.usage_in_bytes", ""), c.number("memory.kmem.usage_in_bytes", "")
	}
	return c.number("memory.current", ""), c.number("memory.stat", "\nslab ")
}

// number returns the number after a label in a file of the cgroup, or 0 if there is none.
func (c *cgroup) number(file, label string) (n int64) {
	text, _ := os.ReadFile(filepath.Join(c.dir, file))
	_, rest, _ := strings.Cut(string(text), label)
	_, _ = fmt.Sscan(rest, &n)
	return n
}
