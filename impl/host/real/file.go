//go:build linux && !portable

package real

import (
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"

	"golang.org/x/sys/unix"

	"apus/impl/host"
)

// File is an open file of the operating system. It avoids os.File, which queries the flags of
// each descriptor and registers a finalizer, because a server opens several files per request.
// As a result, only Close releases it.
type File struct {
	d    descriptor
	name string // "" if it was created without one
	// appends is set if the file was opened with Append.
	appends bool
	opened  host.Version // of a read-only file
	// id caches the device and inode numbers for Is.
	id atomic.Pointer[[2]uint64]

	// std holds an os.File, created on demand for operations that only package os provides.
	// Once created, it owns the descriptor.
	std struct {
		sync.Mutex
		f *os.File
	}
}

var (
	_ host.File          = (*File)(nil)
	_ host.OpenedVersion = (*File)(nil)
	_ host.Mounted       = (*File)(nil)
	_ host.Owned         = (*File)(nil)
	_ host.RangeWriter   = (*File)(nil)
	_ host.Writeback     = (*File)(nil)
	_ io.WriterTo        = (*File)(nil)
	_ io.ReaderFrom      = (*File)(nil)
	_ syscall.Conn       = (*File)(nil)
)

// SyscallConn lets a connection recognise a file behind an io.LimitedReader,
// so that it can use sendfile.
func (f *File) SyscallConn() (syscall.RawConn, error) {
	osf, release, err := f.osFile("control")
	if err != nil {
		return nil, err
	}
	defer release()
	return osf.SyscallConn()
}

// osFile returns the file as an os.File. After release it may be used only for operations that
// os.File itself rejects once closed.
func (f *File) osFile(op string) (osf *os.File, release func(), err error) {
	fd, ok := f.d.acquire()
	if !ok {
		return nil, nil, wrap(op, f.name, fs.ErrClosed)
	}
	f.std.Lock()
	defer f.std.Unlock()
	if f.std.f == nil {
		f.std.f = os.NewFile(uintptr(fd), f.name)
	}
	return f.std.f, f.release, nil
}

// Name implements host.File.
func (f *File) Name() string { return f.name }

// maxIO limits the size of one system call. Linux truncates transfers of 2 GiB or more.
const maxIO = 1 << 30

func (f *File) Read(p []byte) (n int, err error) {
	err = f.do("read", func(fd int) (err error) {
		n, err = unix.Read(fd, p[:min(len(p), maxIO)])
		return err
	})
	return readResult(n, len(p), err)
}

// readResult converts the result of a read system call to io.Reader conventions.
func readResult(n, want int, err error) (int, error) {
	if err == nil && n == 0 && want > 0 {
		err = io.EOF
	}
	return max(n, 0), err
}

// ReadAt implements io.ReaderAt.
func (f *File) ReadAt(p []byte, off int64) (done int, err error) {
	if off < 0 {
		return 0, wrap("read", f.name, unix.EINVAL)
	}
	for done < len(p) && err == nil {
		n, want := 0, min(len(p)-done, maxIO)
		err = f.do("read", func(fd int) (err error) {
			n, err = unix.Pread(fd, p[done:done+want], off+int64(done))
			return err
		})
		n, err = readResult(n, want, err)
		done += n
	}
	return done, err
}

func (f *File) Write(p []byte) (int, error) {
	return f.writeAll(p, unix.Write)
}

// WriteAt implements io.WriterAt. It fails for a file opened with Append, because Linux would
// ignore the offset.
func (f *File) WriteAt(p []byte, off int64) (int, error) {
	if off < 0 || f.appends {
		return 0, wrap("write", f.name, unix.EINVAL)
	}
	return f.writeAll(p, func(fd int, p []byte) (int, error) {
		n, err := unix.Pwrite(fd, p, off)
		off += int64(max(n, 0))
		return n, err
	})
}

func (f *File) writeAll(p []byte, write func(fd int, p []byte) (int, error)) (done int, err error) {
	for {
		n, want := 0, min(len(p)-done, maxIO)
		err = f.do("write", func(fd int) (err error) {
			n, err = write(fd, p[done:done+want])
			return err
		})
		done += max(n, 0)
		switch {
		case err != nil || done == len(p):
			return done, err
		case n == 0:
			return done, wrap("write", f.name, io.ErrUnexpectedEOF)
		}
	}
}

// Seek implements io.Seeker.
func (f *File) Seek(offset int64, whence int) (at int64, err error) {
	err = f.do("seek", func(fd int) (err error) {
		at, err = unix.Seek(fd, offset, whence)
		return err
	})
	return max(at, 0), err
}

// Close implements io.Closer. It does not wait for calls in progress: the last of them closes
// the descriptor, and any error from that is lost.
func (f *File) Close() error {
	last, ok := f.d.close()
	switch {
	case !ok:
		return wrap("close", f.name, fs.ErrClosed)
	case last:
		return wrap("close", f.name, f.closeFD())
	}
	return nil
}

// closeFD closes the descriptor once it has no more users.
func (f *File) closeFD() error {
	f.std.Lock()
	defer f.std.Unlock()
	if f.std.f != nil {
		return f.std.f.Close()
	}
	return unix.Close(f.d.fd) // Linux closes it even on error
}

// Stat implements host.File.
func (f *File) Stat() (fs.FileInfo, error) {
	i := &info{name: filepath.Base(f.name)}
	if err := f.do("stat", func(fd int) error { return unix.Fstat(fd, &i.st) }); err != nil {
		return nil, err
	}
	return i, nil
}

// Truncate implements host.File.
func (f *File) Truncate(size int64) error {
	return f.do("truncate", func(fd int) error { return unix.Ftruncate(fd, size) })
}

// Sync implements host.File.
func (f *File) Sync() error { return f.do("sync", unix.Fsync) }

// SyncAll implements host.File. Since 5.8, Linux samples the file system's errseq_t in each
// open file description, and syncfs compares the two.
func (f *File) SyncAll() error {
	return f.do("syncall", func(fd int) error {
		var st unix.Statfs_t
		if err := unix.Fstatfs(fd, &st); err != nil {
			return err
		}
		if !syncfsSuffices(&st) {
			return unix.EOPNOTSUPP
		}
		return syncfs(fd)
	})
}

// Settled implements host.File. It waits for pages under writeback, of which there are none
// after a sync. That returns any error not yet reported to this file description, without
// flushing the disk's cache as fsync would.
func (f *File) Settled() error {
	return f.do("settled", func(fd int) error {
		return unix.SyncFileRange(fd, 0, 0, unix.SYNC_FILE_RANGE_WAIT_BEFORE)
	})
}

// Is implements host.File. While the file is open, no other file has its device and inode
// numbers.
func (f *File) Is(name string) (bool, error) {
	var st unix.Stat_t
	err := f.do("stat", func(fd int) (err error) {
		if f.id.Load() == nil {
			if err = unix.Fstat(fd, &st); err == nil {
				f.id.Store(&[2]uint64{st.Dev, st.Ino})
			}
		}
		return err
	})
	if err != nil {
		return false, err
	}
	if err := retry(func() error { return unix.Stat(name, &st) }); err != nil {
		return false, wrap("stat", name, err)
	}
	return *f.id.Load() == [2]uint64{st.Dev, st.Ino}, nil
}

// SameMount implements host.Mounted. An open file keeps the ID of its mount from being reused. Linux
// reports that ID since 5.8; before, the result is true.
func (f *File) SameMount(name string) (bool, error) {
	var here, there unix.Statx_t
	err := f.do("statx", func(fd int) error {
		switch err := unix.Statx(fd, "", unix.AT_EMPTY_PATH, unix.STATX_MNT_ID, &here); err {
		case nil:
			return unix.Statx(unix.AT_FDCWD, name, 0, unix.STATX_MNT_ID, &there)
		case unix.ENOSYS, unix.EPERM: // old container runtimes forbid the call
			return nil
		default:
			return err
		}
	})
	return here.Mnt_id == there.Mnt_id, err
}

// StartWriteback implements host.Writeback. An error stays with the file for
// Sync to report.
func (f *File) StartWriteback(offset, length int64) {
	_ = f.do("sync_file_range", func(fd int) error {
		return unix.SyncFileRange(fd, offset, length, unix.SYNC_FILE_RANGE_WRITE)
	})
}

// do runs call on the descriptor, which cannot be closed meanwhile, and retries on EINTR.
func (f *File) do(op string, call func(fd int) error) error {
	fd, ok := f.d.acquire()
	if !ok {
		return wrap(op, f.name, fs.ErrClosed)
	}
	defer f.release()
	return wrap(op, f.name, retry(func() error { return call(fd) }))
}

// release drops a reference to the descriptor.
func (f *File) release() {
	if f.d.release() {
		_ = f.closeFD() // Close has returned
	}
}

// Preallocate implements host.File.
func (f *File) Preallocate(size int64) error {
	if size <= 0 {
		return nil
	}
	return f.do("preallocate", func(fd int) error {
		return unix.Fallocate(fd, unix.FALLOC_FL_KEEP_SIZE, 0, size)
	})
}

// DropCache implements host.File.
func (f *File) DropCache(offset, length int64) {
	_ = f.do("fadvise", func(fd int) error {
		return unix.Fadvise(fd, offset, length, unix.FADV_DONTNEED)
	})
}

// LinkTo implements host.File. AT_EMPTY_PATH needs a privilege before Linux 6.10; the fallback
// needs /proc.
func (f *File) LinkTo(name string) error {
	return f.do("link", func(fd int) error {
		err := unix.Linkat(fd, "", unix.AT_FDCWD, name, unix.AT_EMPTY_PATH)
		if err == unix.ENOENT { // also returned for a missing privilege
			err = unix.Linkat(unix.AT_FDCWD, "/proc/self/fd/"+strconv.Itoa(fd), unix.AT_FDCWD, name, unix.AT_SYMLINK_FOLLOW)
		}
		return err
	})
}

// CopyOwner implements host.Owned.
func (f *File) CopyOwner(from host.File) error {
	stat, err := from.Stat()
	if err != nil {
		return err
	}
	st := &stat.(*info).st
	return f.do("chown", func(fd int) error { return unix.Fchown(fd, int(st.Uid), int(st.Gid)) })
}
