package disk

import (
	"io/fs"
	"sync/atomic"

	"apus/impl/host"
)

// Before is a file system that injects an action, such as a remount, between two calls. Do
// runs right before the N-th call that opens, creates, lists, renames or syncs a name, or
// right after it if After is set.
type Before struct {
	host.FS
	N     int
	After bool
	Do    func()

	calls atomic.Int64
}

// Happened reports whether there was an N-th call.
func (b *Before) Happened() bool { return b.calls.Load() >= int64(b.N) }

// use counts the start of a call and returns the function to run at its end.
func (b *Before) use() (after func()) {
	if b.calls.Add(1) != int64(b.N) {
		return func() {}
	}
	if b.After {
		return b.Do
	}
	b.Do()
	return func() {}
}

// OpenFile implements host.FS.
func (b *Before) OpenFile(name string, flag int, perm fs.FileMode) (host.File, error) {
	defer b.use()()
	return b.FS.OpenFile(name, flag, perm)
}

// Mkdir implements host.FS.
func (b *Before) Mkdir(name string, perm fs.FileMode) error {
	defer b.use()()
	return b.FS.Mkdir(name, perm)
}

// ReadDir implements host.FS.
func (b *Before) ReadDir(name string) ([]fs.DirEntry, error) {
	defer b.use()()
	return b.FS.ReadDir(name)
}

// Rename implements host.FS.
func (b *Before) Rename(oldName, newName string) error {
	defer b.use()()
	return b.FS.Rename(oldName, newName)
}

// Exchange implements host.Exchanger.
func (b *Before) Exchange(x, y string) error {
	defer b.use()()
	if e, ok := b.FS.(host.Exchanger); ok {
		return e.Exchange(x, y)
	}
	return host.ErrUnsupported
}

// SyncDir implements host.FS.
func (b *Before) SyncDir(name string) error {
	defer b.use()()
	return b.FS.SyncDir(name)
}

// DropOut remounts the disk at a path as if it had vanished and lost its unwritten data.
func (m *Machine) DropOut(at string, mode CutMode) {
	remounted := m.Disk(at).PowerCut(mode)
	m.Unmount(at)
	m.Mount(at, remounted)
}
