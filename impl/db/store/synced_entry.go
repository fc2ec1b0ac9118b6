package store

import (
	"path"
	"sync/atomic"

	"apus/impl/host"
)

// syncedEntry remembers a file whose directory entry is durable. Another process may put a new
// file in its place and die before it syncs the directory, so the name alone proves nothing. The
// file is kept open, because its successor could otherwise get the same inode number.
//
// It is safe for concurrent use.
type syncedEntry struct{ file atomic.Pointer[host.File] }

// isCurrent reports whether the remembered file still has its name.
func (e *syncedEntry) isCurrent() bool {
	f := e.file.Load()
	if f == nil {
		return false
	}
	moved, err := host.Moved(*f, (*f).Name())
	return err == nil && !moved
}

// sync makes the entry of an existing file durable, and remembers the file.
func (e *syncedEntry) sync(fsys host.FS, name string) error {
	f, err := fsys.OpenFile(name, host.ReadOnly, 0) // first, so that the sync covers this very file
	if err != nil {
		return err
	}
	if err := fsys.SyncDir(path.Dir(name)); err != nil {
		_ = f.Close() // opened read-only
		return err
	}
	e.set(&f)
	return nil
}

// set takes ownership of a file whose entry is durable. nil forgets the file.
func (e *syncedEntry) set(f *host.File) {
	if old := e.file.Swap(f); old != nil {
		_ = (*old).Close() // opened read-only
	}
}

func (e *syncedEntry) isSet() bool { return e.file.Load() != nil }
