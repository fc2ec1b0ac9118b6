//go:build linux && !portable

package real

import (
	"io/fs"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"apus/impl/host"
)

// ctimeMargin is the age from which a ctime differs from that of any later change. Linux takes ctimes
// from its coarse clock, which may stand still for some ticks.
const ctimeMargin = 100 * time.Millisecond

// Stat implements host.FS. It reports versions on ext4 and XFS, which set the ctime of a directory
// before a change of its entries becomes visible.
func (f SharedFS) Stat(name string) (fs.FileInfo, error) {
	i, begun := &info{name: filepath.Base(name)}, time.Now()
	if err := retry(func() error { return unix.Stat(name, &i.st) }); err != nil {
		return nil, wrap("stat", name, err)
	}
	i.versioned = isSettled(i.st.Ctim, begun) && f.volumes.isNative(name, i.st.Dev)
	return i, nil
}

// isSettled reports whether every change after now gets another ctime. Small ext4 inodes store only seconds.
func isSettled(ctime unix.Timespec, now time.Time) bool {
	return ctime.Nsec != 0 && now.Sub(time.Unix(ctime.Unix())) > ctimeMargin
}

// Version is for host.VersionOf.
func (i *info) Version() host.Version {
	if !i.versioned {
		return host.Version{}
	}
	return versionOf(&i.st)
}

// OpenedAs implements host.OpenedVersion.
func (f *File) OpenedAs(v host.Version) bool { return f.opened == v }

func versionOf(st *unix.Stat_t) host.Version {
	return host.Version{Device: st.Dev, Inode: st.Ino, Change: st.Ctim.Nano(), Size: st.Size}
}

// isNative reports whether name, which is on device dev, is on ext4 or XFS.
func (v *volumes) isNative(name string, dev uint64) bool {
	if unix.Major(dev) == 0 { // no block device; unrelated mounts reuse these numbers
		return false
	}
	type result struct {
		native bool
		at     time.Time
	}
	const lifetime = 100 * time.Millisecond // less than it takes to format and mount the device again
	if last, ok := v.native.Load(dev); ok && time.Since(last.(result).at) < lifetime {
		return last.(result).native
	}
	var st unix.Statfs_t
	if unix.Statfs(name, &st) != nil {
		return false
	}
	native := st.Type == unix.EXT4_SUPER_MAGIC || st.Type == unix.XFS_SUPER_MAGIC
	v.native.Store(dev, result{native, time.Now()})
	return native
}
