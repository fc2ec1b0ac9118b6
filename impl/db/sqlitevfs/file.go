package sqlitevfs

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"path"

	"github.com/ncruces/go-sqlite3"
	"github.com/ncruces/go-sqlite3/vfs"

	"apus/impl/host"
	"apus/impl/rare"
)

// Lock byte offsets, which are the same in every SQLite implementation.
const (
	pendingByte  = 0x40000000
	reservedByte = pendingByte + 1
	sharedFirst  = pendingByte + 2
	sharedSize   = 510
)

// sectorSize is the unit that a torn write can damage.
const sectorSize = 4096

// file is one open file of a connection. SQLite calls it from one goroutine
// at a time.
type file struct {
	f       host.File
	fs      host.FS
	name    string
	level   vfs.LockLevel
	pending writeBuffer
	// syncDir is set while the directory entry is new and not yet durable.
	syncDir, deleteOnClose, readOnly bool
	// dryRun means that nothing will be written, although SQLite requests a RESERVED lock.
	dryRun bool
}

var (
	_ vfs.File          = (*file)(nil)
	_ vfs.FileLockState = (*mainFile)(nil)
	_ vfs.FileHasMoved  = (*mainFile)(nil)
)

func (f *file) Close() error {
	err := cmp.Or(f.flush(), f.f.Close())
	if f.deleteOnClose {
		err = errors.Join(err, f.fs.Remove(f.name))
	}
	return err
}

// flush writes the buffered data. It reports a failure as a write error, whichever operation
// triggered it.
func (f *file) flush() error { return writeError(f.pending.flush()) }

func writeError(err error) error {
	if mapped := mapError(err); mapped != err {
		return mapped
	}
	return vfs.SystemError(err, sqlite3.IOERR_WRITE)
}

func (f *file) ReadAt(p []byte, off int64) (int, error) {
	if err := f.flush(); err != nil {
		return 0, err
	}
	n, err := f.f.ReadAt(p, off)
	return n, mapError(err)
}

func (f *file) WriteAt(p []byte, off int64) (int, error) {
	n, err := f.pending.writeAt(p, off)
	return n, writeError(err)
}

func (f *file) Truncate(size int64) error {
	if err := f.flush(); err != nil {
		return err
	}
	return mapError(f.f.Truncate(size))
}

func (f *file) Sync(vfs.SyncFlag) error {
	if err := f.flush(); err != nil {
		return err
	}
	if err := f.f.Sync(); err != nil {
		return vfs.SystemError(err, sqlite3.IOERR_FSYNC) // never FULL: the written data is lost
	}
	if f.syncDir {
		if err := f.fs.SyncDir(path.Dir(f.name)); err != nil {
			return vfs.SystemError(err, sqlite3.IOERR_DIR_FSYNC)
		}
		f.syncDir = false
	}
	return nil
}

func (f *file) Size() (int64, error) {
	if err := f.flush(); err != nil {
		return 0, err
	}
	info, err := f.f.Stat()
	if err != nil {
		return 0, vfs.SystemError(err, sqlite3.IOERR_FSTAT)
	}
	return info.Size(), nil
}

func (f *file) SectorSize() int { return sectorSize }

// DeviceCharacteristics promises nothing about writes: a power cut may tear
// a sector that held synced bytes too.
func (f *file) DeviceCharacteristics() vfs.DeviceCharacteristic { return vfs.IOCAP_SUBPAGE_READ }

// Lock upgrades the lock: none to shared, shared to reserved, or shared or reserved to
// exclusive. While other readers hold the shared range, an upgrade to exclusive stops at
// pending, which keeps new readers out.
//
// A file that has lost its name gets no write lock: the changes would be lost, and the journal
// would be confused with that of its successor. A writer may rename its own file and still commit.
func (f *file) Lock(want vfs.LockLevel) error {
	if f.level >= want {
		return nil
	}
	if f.dryRun && want == vfs.LOCK_RESERVED {
		f.level = want
		return nil
	}
	if (f.readOnly || f.dryRun) && want > vfs.LOCK_SHARED {
		return vfs.SystemError(host.ErrReadOnly, sqlite3.READONLY)
	}
	committing := f.level >= vfs.LOCK_RESERVED
	switch want {
	case vfs.LOCK_SHARED:
		return f.lockShared()
	case vfs.LOCK_RESERVED:
		if err := f.tryLock(host.Exclusively, reservedByte, 1); err != nil {
			return err
		}
	case vfs.LOCK_EXCLUSIVE:
		rare.JournalRolledBack.HitIf(f.level == vfs.LOCK_SHARED) // a normal writer takes RESERVED first
		if f.level == vfs.LOCK_RESERVED {
			if err := f.tryLock(host.Exclusively, pendingByte, 1); err != nil {
				return err
			}
			f.level = vfs.LOCK_PENDING
		}
		if err := f.tryLock(host.Exclusively, sharedFirst, sharedSize); err != nil {
			return err
		}
	}
	f.level = want
	if committing {
		return nil
	}
	moved, err := f.HasMoved()
	if err == nil && moved {
		return sqlite3.READONLY_DBMOVED
	}
	return vfs.SystemError(err, sqlite3.IOERR_FSTAT)
}

// HasMoved reports whether the file has been renamed, removed or replaced.
func (f *file) HasMoved() (bool, error) { return host.Moved(f.f, f.name) }

func (f *file) lockShared() error {
	if err := f.tryLock(host.Shared, pendingByte, 1); err != nil {
		return err
	}
	err := f.tryLock(host.Shared, sharedFirst, sharedSize)
	if uerr := f.tryLock(host.Unlocked, pendingByte, 1); uerr != nil && err == nil {
		err = uerr
	}
	if err == nil {
		f.level = vfs.LOCK_SHARED
	}
	return err
}

// isLocked reports whether another connection has locked out readers. f must not hold a lock.
func (f *file) isLocked() bool {
	err := f.lockShared()
	if err == nil {
		err = f.unlock(vfs.LOCK_NONE)
	}
	return errors.Is(err, sqlite3.BUSY)
}

// Unlock downgrades the lock to shared or none.
func (f *file) Unlock(want vfs.LockLevel) error {
	if f.level <= want {
		return nil
	}
	return cmp.Or(f.flush(), f.unlock(want)) // the buffer is empty unless synchronous is OFF
}

func (f *file) unlock(want vfs.LockLevel) error {
	was := f.level
	f.level = want
	if want == vfs.LOCK_NONE {
		return f.release(pendingByte, 2+sharedSize)
	}
	if was == vfs.LOCK_EXCLUSIVE {
		if err := f.f.TryLockRange(host.Shared, sharedFirst, sharedSize); err != nil {
			return vfs.SystemError(err, sqlite3.IOERR_RDLOCK)
		}
	}
	return f.release(pendingByte, 2)
}

func (f *file) release(offset, length int64) error {
	if err := f.f.TryLockRange(host.Unlocked, offset, length); err != nil {
		return vfs.SystemError(err, sqlite3.IOERR_UNLOCK)
	}
	return nil
}

// CheckReservedLock reports whether any connection is about to write. It must not take a lock
// to find out: another SQLite checking at the same time would mistake a dead writer's journal
// for a live one, and read uncommitted data.
func (f *file) CheckReservedLock() (bool, error) {
	if f.level >= vfs.LOCK_RESERVED {
		return true, nil
	}
	locked, err := f.f.Locked(reservedByte, 1)
	return locked, vfs.SystemError(err, sqlite3.IOERR_CHECKRESERVEDLOCK)
}

func (f *file) tryLock(mode host.LockMode, offset, length int64) error {
	err := f.f.TryLockRange(mode, offset, length)
	if errors.Is(err, host.ErrWouldBlock) {
		return vfs.SystemError(err, sqlite3.BUSY)
	}
	if err != nil {
		return vfs.SystemError(err, sqlite3.IOERR_LOCK)
	}
	return nil
}

// mainFile is the main database file of a connection, as SQLite sees it. It wraps the attached
// file, or an empty placeholder if there is none.
type mainFile struct {
	vfs.File
	// cookie is the schema cookie from the header, as of when SQLite read the schema. changed
	// is set if a different one has been seen since.
	cookie  []byte
	changed bool
	// nonStandard is set once a file with a non-standard header has been attached.
	nonStandard bool
}

// Offsets of the schema cookie in the header.
const cookieFrom, cookieTo = 40, 44

// standardHeader lists the header fields that a connection caches across files, with their
// values in Swift's databases. A file with other values gets a connection that is not reused.
var standardHeader = [...]struct {
	at   int
	want []byte
}{
	{16, []byte{16, 0}},      // page size, 4096
	{18, []byte{1, 1}},       // write and read versions; a connection that turns read-only stays so
	{20, []byte{0}},          // reserved bytes per page
	{44, []byte{0, 0, 0, 4}}, // schema format
	{52, make([]byte, 4)},    // auto_vacuum
	{56, []byte{0, 0, 0, 1}}, // the encoding, UTF-8
	{64, make([]byte, 4)},    // incremental vacuum
}

// isStandardHeader reports whether a connection that had a file with this header can be
// reused.
func isStandardHeader(header []byte) bool {
	for _, r := range standardHeader {
		if !bytes.Equal(header[r.at:r.at+len(r.want)], r.want) {
			return false
		}
	}
	return true
}

// ReadAt implements vfs.File.
func (m *mainFile) ReadAt(p []byte, off int64) (int, error) {
	n, err := m.File.ReadAt(p, off)
	m.observeHeader(p[:n], off)
	return n, err
}

// WriteAt implements vfs.File.
func (m *mainFile) WriteAt(p []byte, off int64) (int, error) {
	m.observeHeader(p, off)
	return m.File.WriteAt(p, off)
}

func (m *mainFile) observeHeader(p []byte, off int64) {
	if off != 0 || len(p) < HeaderSize {
		return
	}
	m.nonStandard = m.nonStandard || !isStandardHeader(p)
	cookie := p[cookieFrom:cookieTo]
	m.changed = m.changed || m.cookie != nil && !bytes.Equal(cookie, m.cookie)
	m.cookie = append(m.cookie[:0], cookie...)
}

func (m *mainFile) unlocked() bool { return m.LockState() == vfs.LOCK_NONE }

// LockState implements vfs.FileLockState.
func (m *mainFile) LockState() vfs.LockLevel {
	switch f := m.File.(type) {
	case *file:
		return f.level
	case *committedFile:
		return f.level
	}
	return vfs.LOCK_NONE
}

// HasMoved implements vfs.FileHasMoved. SQLite calls it before it creates a journal.
func (m *mainFile) HasMoved() (bool, error) {
	if f, ok := m.File.(interface{ HasMoved() (bool, error) }); ok {
		return f.HasMoved()
	}
	return false, nil
}

// DeviceCharacteristics implements vfs.File. SQLite calls it before a file is attached.
func (m *mainFile) DeviceCharacteristics() vfs.DeviceCharacteristic {
	return (*file)(nil).DeviceCharacteristics()
}

// detached stands in for the database file of a discarded connection, and refuses changes.
type detached struct{ scratch }

func (*detached) WriteAt([]byte, int64) (int, error) { return 0, sqlite3.IOERR_WRITE }
func (*detached) Sync(vfs.SyncFlag) error            { return sqlite3.IOERR_FSYNC }

// scratch is an unnamed in-memory file.
type scratch struct{ b []byte }

var _ vfs.File = (*scratch)(nil)

func (s *scratch) Close() error { return nil }

func (s *scratch) ReadAt(p []byte, off int64) (int, error) {
	if off >= int64(len(s.b)) {
		return 0, io.EOF
	}
	n := copy(p, s.b[off:])
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

func (s *scratch) WriteAt(p []byte, off int64) (int, error) {
	if need := int(off) + len(p); need > len(s.b) {
		s.b = append(s.b, make([]byte, need-len(s.b))...)
	}
	return copy(s.b[off:], p), nil
}

func (s *scratch) Truncate(size int64) error {
	if size < int64(len(s.b)) {
		s.b = s.b[:size]
	}
	return nil
}

func (s *scratch) Sync(vfs.SyncFlag) error          { return nil }
func (s *scratch) Size() (int64, error)             { return int64(len(s.b)), nil }
func (s *scratch) Lock(vfs.LockLevel) error         { return nil }
func (s *scratch) Unlock(vfs.LockLevel) error       { return nil }
func (s *scratch) CheckReservedLock() (bool, error) { return false, nil }
func (s *scratch) SectorSize() int                  { return sectorSize }
func (s *scratch) DeviceCharacteristics() vfs.DeviceCharacteristic {
	return vfs.IOCAP_ATOMIC | vfs.IOCAP_SAFE_APPEND
}
