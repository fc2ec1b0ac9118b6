// Package sqlitevfs runs SQLite on a host.FS. It is a virtual file system for
// github.com/ncruces/go-sqlite3.
//
// Locks are taken on the byte offsets that SQLite's own Unix VFS uses, so that any other
// SQLite in another process may have the same file open. The first sync of a new rollback
// journal also syncs its directory, and its removal is synced when SQLite requests that
// (PRAGMA synchronous = EXTRA), so a committed transaction survives a power failure. There is
// no shared memory, hence no WAL mode. Unnamed temporary files are kept in memory.
//
// Contiguous writes are buffered and reach the host.FS as one, at the latest when the file is
// synced, because SQLite writes each journal page in three pieces. A connection must not set
// PRAGMA synchronous = OFF with a journal on disk, since only syncs order the writes to the
// journal and the database.
package sqlitevfs

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"path"
	"strings"
	"sync/atomic"

	"github.com/ncruces/go-sqlite3"
	"github.com/ncruces/go-sqlite3/vfs"

	"apus/impl/host"
)

// FS opens the databases of a host.FS. Close it after the last Conn.
type FS struct {
	// Setup prepares each new connection. It is called before a file is attached.
	Setup func(*sqlite3.Conn) error
	// Busy, if set, is the busy handler of the connections from OpenConn.
	Busy Busy
	// Spares, if set, keeps the closed connections beyond Close. All file systems that share it
	// must have the same Setup, or none.
	Spares *host.Spares

	fs     host.FS
	own    host.Spares
	closed atomic.Bool
}

// Register returns the SQLite file system for fs.
func Register(fs host.FS) *FS { return &FS{fs: fs, own: host.Spares{Limit: maxSpare}} }

// Close frees the closed connections.
func (v *FS) Close() {
	v.closed.Store(true)
	v.own.Close()
}

func (v *FS) spares() *host.Spares { return cmp.Or(v.Spares, &v.own) }

// connVFS is the VFS of one connection, so that the connection can move to another FS.
type connVFS Conn

var _ vfs.VFS = (*connVFS)(nil)

// alias is the name under which SQLite knows the database of every connection.
const alias = "/main"

// resolve returns the real path of a database or journal, or "" if no file is attached.
func (c *connVFS) resolve(name string) string {
	switch suffix, own := strings.CutPrefix(name, alias); {
	case !own || suffix != "" && suffix[0] != '-':
		return name
	case c.name == "":
		return ""
	default:
		return c.name + suffix
	}
}

// filePerm is the mode of databases and journals, as in upstream. They hold users' object
// names, so only the servers' own user may read them.
const filePerm = 0o600

// Open opens the database of a connection, a journal, or an unnamed temporary file.
func (c *connVFS) Open(name string, flags vfs.OpenFlag) (vfs.File, vfs.OpenFlag, error) {
	if name == "" {
		return &scratch{}, flags | vfs.OPEN_READWRITE, nil
	}
	if name == alias {
		return &c.main, flags, nil
	}
	realName := c.resolve(name)
	if realName == "" {
		return nil, flags, sqlite3.CANTOPEN
	}
	f, err := c.fs.open(realName, flags)
	if err != nil {
		return nil, flags, err
	}
	return f, flags, nil
}

func (v *FS) open(name string, flags vfs.OpenFlag) (*file, error) {
	mode := host.ReadOnly
	if flags&vfs.OPEN_READWRITE != 0 {
		mode = host.ReadWrite
	}
	if flags&vfs.OPEN_CREATE != 0 {
		mode |= host.Create
	}
	if flags&vfs.OPEN_EXCLUSIVE != 0 {
		mode |= host.Exclusive
	}
	f, err := v.fs.OpenFile(name, mode, filePerm)
	if err != nil {
		return nil, mapError(err)
	}
	return &file{
		f: f, pending: writeBuffer{f: f}, fs: v.fs, name: name, deleteOnClose: flags&vfs.OPEN_DELETEONCLOSE != 0,
		syncDir: flags&vfs.OPEN_CREATE != 0,
	}, nil
}

// Delete removes a file, durably if syncDir is set.
func (c *connVFS) Delete(name string, syncDir bool) error {
	v, name := c.fs, c.resolve(name)
	if name == "" {
		return sqlite3.IOERR_DELETE
	}
	err := v.fs.Remove(name)
	if errors.Is(err, fs.ErrNotExist) {
		return vfs.SystemError(err, sqlite3.IOERR_DELETE_NOENT)
	}
	if err == nil && syncDir {
		if err := v.fs.SyncDir(path.Dir(name)); err != nil {
			return vfs.SystemError(err, sqlite3.IOERR_DIR_FSYNC)
		}
	}
	return mapError(err)
}

// Access reports whether a file exists. As in SQLite's Unix VFS, an empty file is reported as
// missing: an empty journal has nothing to roll back.
func (c *connVFS) Access(name string, _ vfs.AccessFlag) (bool, error) {
	v, name := c.fs, c.resolve(name)
	if name == "" {
		return false, nil
	}
	info, err := v.fs.Stat(name)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, mapError(err)
	}
	return info.IsDir() || info.Size() > 0, nil
}

// FullPathname is the identity: the names of connections are absolute.
func (*connVFS) FullPathname(name string) (string, error) { return name, nil }

// mapError maps the errors that SQLite must distinguish to its result codes. Other errors get
// the default code of the operation.
func mapError(err error) error {
	switch {
	case err == nil, err == io.EOF:
		return err
	case errors.Is(err, io.EOF):
		return io.EOF
	case errors.Is(err, host.ErrNoSpace):
		return vfs.SystemError(err, sqlite3.FULL)
	case errors.Is(err, host.ErrReadOnly):
		return vfs.SystemError(err, sqlite3.READONLY)
	}
	return err
}
