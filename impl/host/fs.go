package host

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
)

// Errors of FS and File beyond fs.ErrNotExist, fs.ErrExist, fs.ErrPermission
// and fs.ErrClosed. Test for them with errors.Is.
var (
	ErrNoSpace     = errors.New("no space left on device")                   // ENOSPC, EDQUOT: write to another device
	ErrIO          = errors.New("input/output error")                        // EIO: the medium is failing; quarantine or use another device
	ErrReadOnly    = errors.New("read-only file system")                     // EROFS
	ErrNotDir      = errors.New("not a directory")                           // ENOTDIR
	ErrIsDir       = errors.New("is a directory")                            // EISDIR
	ErrNotEmpty    = errors.New("directory not empty")                       // ENOTEMPTY
	ErrCorrupt     = errors.New("structure needs cleaning")                  // EUCLEAN: the file system found itself damaged
	ErrNoXattr     = errors.New("no such extended attribute")                // ENODATA
	ErrXattrSize   = errors.New("extended attribute too large for the file") // E2BIG, ERANGE; ENOSPC from setxattr
	ErrWouldBlock  = errors.New("lock is held elsewhere")                    // EWOULDBLOCK of a Try… lock
	ErrUnsupported = errors.New("operation not supported by the file system")
	ErrCrossDevice = errors.New("link or rename across file systems") // EXDEV
)

// ErrQuota is the ErrNoSpace of a quota (EDQUOT), which StatFS need not show.
var ErrQuota = fmt.Errorf("disk quota exceeded: %w", ErrNoSpace)

// Flags of OpenFile; exactly one of ReadOnly, ReadWrite.
const (
	ReadOnly  = 0
	ReadWrite = 1 << iota
	Create    // create if absent, with perm
	Exclusive // with Create: fail with fs.ErrExist if present
	Truncate  // set the size to zero
	Append    // every Write goes to the end
)

// FS is the interface for all disk access. Names are absolute, slash-separated and clean.
//
// Unless a method says otherwise, a power cut has the following effect. File contents and
// sizes are as of the last successful File.Sync; later writes may be present, absent or torn
// at sector granularity, and the size may be the old one, the new one or, for a file that
// grew, in between. Directory entries are as of the last successful SyncDir of their
// directory; each later creation, link, rename or removal may or may not have happened, but a
// rename onto an existing target leaves either the old or the new file. A file whose directory
// entry survived but whose content was never synced may be empty or hold garbage in the
// unsynced range.
type FS interface {
	// OpenFile opens a file. Opening a directory ReadOnly is an error
	// (ErrIsDir); use ReadDir and SyncDir.
	OpenFile(name string, flag int, perm fs.FileMode) (File, error)
	// CreateUnnamed creates a ReadWrite file without a name on the file
	// system that holds dir. It vanishes when closed unless File.LinkTo gave
	// it a name. ErrUnsupported: use OpenFile with Create|Exclusive and Rename.
	CreateUnnamed(dir string, perm fs.FileMode) (File, error)

	// Mkdir creates one directory; MkdirAll also its absent parents, and
	// succeeds when the directory exists. Each new entry needs SyncDir of
	// its parent to survive.
	Mkdir(name string, perm fs.FileMode) error
	MkdirAll(name string, perm fs.FileMode) error
	// Remove removes a file or an empty directory (ErrNotEmpty).
	Remove(name string) error
	// RemoveAll removes name and everything below it. It succeeds if name does not exist.
	RemoveAll(name string) error
	// Rename replaces newName atomically. Both need SyncDir of their parents.
	Rename(oldName, newName string) error
	// Link makes newName another name of oldName; fs.ErrExist if taken.
	Link(oldName, newName string) error
	// ReadDir lists a directory sorted by name.
	ReadDir(name string) ([]fs.DirEntry, error)
	Stat(name string) (fs.FileInfo, error)
	// Chtimes is not offered: no format of Swift depends on setting times.

	// SyncDir makes the entries of a directory durable.
	SyncDir(name string) error
	// SyncAll writes back everything that was written, linked, renamed or removed before the
	// call on the file system that holds name. After an error, none of it can be relied on.
	// Success does not prove durability, because an error that was already reported to another
	// caller is not reported again. Before acknowledging a write, call File.SyncAll or
	// File.Settled on a file that was open before the write.
	SyncAll(name string) error
	// StatFS describes the file system holding name.
	StatFS(name string) (StatFS, error)
	// IsMount reports whether name is the root of a mounted file system.
	IsMount(name string) (bool, error)
}

// Owned is an optional interface for a File that has an owner.
type Owned interface {
	// CopyOwner gives the file the user and group of another file of the same FS.
	CopyOwner(from File) error
}

// Cloner is an optional interface for a File that can share the blocks of another (reflink).
type Cloner interface {
	// Clone gives an empty file the content of another file of the same file system, without
	// copying it. It returns ErrUnsupported if the file system cannot.
	Clone(from File) error
}

// Exchanger is an optional interface for an FS that can swap two files.
type Exchanger interface {
	// Exchange atomically swaps the files that two names refer to. Unlike Rename it never
	// creates a name: it returns fs.ErrNotExist if either is missing. It needs SyncDir of the
	// parent of b, and returns ErrUnsupported if the file system cannot swap files.
	Exchange(a, b string) error
}

// Committer is an optional interface for an FS that lets independent users of one file system,
// such as several devices or several hosts in this process, share syncs (group commit).
type Committer interface {
	// Commit returns once all the caller's earlier changes to the file system that holds name
	// are durable. It either calls alone, which syncs only the caller's changes, or waits for
	// a shared sync of the file system and then calls settled, which calls File.Settled on
	// every file that the caller wrote. Neither function may call Commit.
	Commit(name string, alone, settled func() error) error
	// Shared returns the value that all users of the file system that holds name share. The
	// first caller creates it with make. ErrUnsupported means that the system does not report
	// writeback errors (see File.SyncAll), so that no user can rely on another's sync.
	Shared(name string, make func() any) (any, error)
}

// StatFS describes a file system. Sizes are bytes.
type StatFS struct {
	Total, Free, Avail uint64 // Avail: free to unprivileged users
	Files, FilesFree   uint64 // inodes
}

// XFS is an optional interface for an FS on which directories can be on XFS.
type XFS interface {
	// XFSInodeSize returns the inode size in bytes, or zero if the directory is on another file system.
	XFSInodeSize(dir string) uint32
}

// File is an open file. Positions are shared by Read, Write and Seek as in
// POSIX; ReadAt and WriteAt leave them alone. Methods may be called from
// several goroutines, Close once.
//
// A real file also implements io.WriterTo and io.ReaderFrom, so that io.Copy
// reaches sendfile and copy_file_range, and RangeWriter.
type File interface {
	io.Reader
	io.ReaderAt
	io.Writer
	io.WriterAt
	io.Seeker
	// Close releases the file and every lock taken through it. It does not
	// make anything durable.
	io.Closer

	Name() string // as opened; "" for an unnamed file
	Stat() (fs.FileInfo, error)
	Truncate(size int64) error
	// Sync makes content, size and extended attributes durable, not the
	// name. After an error the unsynced data must be taken as lost, even if
	// a later Sync succeeds.
	Sync() error
	// SyncAll writes back everything that was written, linked, renamed or removed before the
	// call on the file's file system. It also reports any writeback error there since the file
	// was opened or since its last SyncAll, regardless of which file was affected and of who
	// else has seen the error. ErrUnsupported means that the system cannot report such errors
	// (Linux before 5.8; FUSE, 9p and SMB), and the sync must not be relied on.
	SyncAll() error
	// Settled checks for writeback errors without writing anything. Like Sync, it returns an
	// error if some of the content could not be written back since the file was opened, or
	// since Sync or Settled last reported an error. After a successful SyncAll by any caller,
	// nil means that the file is durable.
	Settled() error
	// Is reports whether name refers to this file. It returns false if the file was replaced
	// or another file system was mounted, and fs.ErrNotExist if name does not exist.
	Is(name string) (bool, error)
	// Preallocate reserves size bytes from the start without changing the
	// visible size; ErrNoSpace if there is not enough.
	Preallocate(size int64) error
	// DropCache advises the system that the content will not be read again soon.
	DropCache(offset, length int64)
	// LinkTo gives an unnamed file a name; fs.ErrExist if taken. The entry
	// needs SyncDir.
	LinkTo(name string) error

	// Extended attributes. Names carry their namespace ("user.…").
	// GetXattr of an absent name is ErrNoXattr.
	GetXattr(name string) ([]byte, error)
	SetXattr(name string, value []byte) error
	RemoveXattr(name string) error
	ListXattr() ([]string, error)

	// TryLock takes or converts a whole-file advisory lock (flock) owned by this open file. It
	// returns ErrWouldBlock if another holder conflicts. A failed conversion loses the
	// original lock.
	TryLock(mode LockMode) error
	// TryLockRange takes or converts a byte-range lock (an fcntl open file description lock),
	// as SQLite expects. It is independent of TryLock. Length 0 means to the end of the file.
	// A failed conversion keeps the original lock. Exclusively needs a file opened ReadWrite.
	TryLockRange(mode LockMode, offset, length int64) error
	// Locked reports whether another open file holds a lock in the range that would conflict
	// with an exclusive TryLockRange. It takes no lock itself. Length 0 means to the end of
	// the file.
	Locked(offset, length int64) (bool, error)
}

// RangeWriter is an optional interface for a File that can send a range of itself to a writer,
// using sendfile if both sides support it.
type RangeWriter interface {
	// WriteRangeTo writes n bytes from offset off to w and returns the number written. It does
	// not change the file position and may be called concurrently. It returns
	// io.ErrUnexpectedEOF if the file is too short.
	WriteRangeTo(w io.Writer, off, n int64) (int64, error)
}

// Writeback is an optional interface for a File that can start writeback ahead of a Sync.
type Writeback interface {
	// StartWriteback starts writing length bytes from offset to disk, without waiting. It is
	// only a hint and does not replace Sync.
	StartWriteback(offset, length int64)
}

// LockMode is the mode of an advisory lock.
type LockMode int

// Lock modes.
const (
	Unlocked LockMode = iota
	Shared
	Exclusively
)
