//go:build linux && !portable

package real

import (
	"fmt"
	"sync"

	"golang.org/x/sys/unix"
)

// syncfs calls syncfs(2) and detects errors that it does not report. The system call does
// nothing and succeeds if an error has made the file system read-only, as ext4 does. Before
// Linux 5.17 it also succeeds if an error has shut the file system down; XFS then fails fstat.
func syncfs(fd int) error {
	if err := unix.Syncfs(fd); err != nil {
		return err
	}
	var st unix.Stat_t
	if err := unix.Fstat(fd, &st); err != nil {
		return err
	}
	var fs unix.Statfs_t
	if err := unix.Fstatfs(fd, &fs); err != nil {
		return err
	}
	if fs.Flags&unix.ST_RDONLY != 0 {
		return unix.EROFS
	}
	return nil
}

// syncfsReportsErrors reports whether this kernel's syncfs returns writeback errors.
var syncfsReportsErrors = sync.OnceValue(func() bool {
	var u unix.Utsname
	return unix.Uname(&u) == nil && atLeastLinux58(unix.ByteSliceToString(u.Release[:]))
})

func atLeastLinux58(release string) bool {
	var major, minor int
	_, _ = fmt.Sscanf(release, "%d.%d", &major, &minor)
	return major > 5 || major == 5 && minor >= 8
}

// syncfsSuffices reports whether a successful syncfs proves that all writes to the file system
// are durable. File systems backed by another process or machine request durability only for
// fsync, and overlayfs does not pass on the writeback errors of the underlying file system.
func syncfsSuffices(fs *unix.Statfs_t) bool {
	switch int64(fs.Type) {
	case unix.FUSE_SUPER_MAGIC, unix.V9FS_MAGIC, unix.CIFS_SUPER_MAGIC, unix.SMB2_SUPER_MAGIC, unix.SMB_SUPER_MAGIC,
		unix.OVERLAYFS_SUPER_MAGIC:
		return false
	}
	return syncfsReportsErrors()
}
