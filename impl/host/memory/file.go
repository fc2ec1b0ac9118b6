package memory

import (
	"errors"
	"io"
	"io/fs"
	"path"
	"slices"
	"sync"

	"apus/impl/host"
)

// File is an open file.
type File struct {
	node *node
	name string // "" if it was created without one
	flag int

	mu     sync.Mutex // guards the rest
	pos    int64
	closed bool
}

var _ host.File = (*File)(nil)

var errInvalid = errors.New("invalid argument")

// do runs call unless the file is closed.
func (f *File) do(op string, call func() error) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed {
		return wrap(op, f.name, fs.ErrClosed)
	}
	err := call()
	if err == io.EOF {
		return err
	}
	return wrap(op, f.name, err)
}

// checkOpen returns an error if the file is closed. It is for operations that do not use the
// file position and may run concurrently.
func (f *File) checkOpen(op string) error { return f.do(op, func() error { return nil }) }

// Name implements host.File.
func (f *File) Name() string { return f.name }

func (f *File) Read(p []byte) (n int, err error) {
	err = f.do("read", func() error {
		if n = f.read(p, f.pos); n == 0 && len(p) > 0 {
			return io.EOF
		}
		f.pos += int64(n)
		return nil
	})
	return n, err
}

func (f *File) read(p []byte, off int64) int {
	f.node.mu.RLock()
	defer f.node.mu.RUnlock()
	return f.node.content.readAt(p, off)
}

// ReadAt implements io.ReaderAt.
func (f *File) ReadAt(p []byte, off int64) (int, error) {
	if err := f.checkOpen("read"); err != nil {
		return 0, err
	}
	if off < 0 {
		return 0, wrap("read", f.name, errInvalid)
	}
	n := f.read(p, off)
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

func (f *File) Write(p []byte) (n int, err error) {
	err = f.do("write", func() (err error) {
		f.node.mu.Lock()
		defer f.node.mu.Unlock()
		if f.flag&host.Append != 0 {
			f.pos = f.node.content.size
		}
		n, err = f.write(p, f.pos)
		f.pos += int64(n)
		return err
	})
	return n, err
}

// WriteAt implements io.WriterAt. It fails for a file opened with Append.
func (f *File) WriteAt(p []byte, off int64) (n int, err error) {
	if err := f.checkOpen("write"); err != nil {
		return 0, err
	}
	if off < 0 || f.flag&host.Append != 0 {
		return 0, wrap("write", f.name, errInvalid)
	}
	f.node.mu.Lock()
	defer f.node.mu.Unlock()
	n, err = f.write(p, off)
	return n, wrap("write", f.name, err)
}

// write writes p at off. The caller holds the node's lock.
func (f *File) write(p []byte, off int64) (int, error) {
	if f.flag&host.ReadWrite == 0 {
		return 0, fs.ErrPermission
	}
	f.node.modified = f.node.fs.clock.Now()
	return f.node.content.writeAt(&f.node.fs.space, p, off)
}

// Seek implements io.Seeker.
func (f *File) Seek(offset int64, whence int) (at int64, err error) {
	err = f.do("seek", func() error {
		switch whence {
		case io.SeekCurrent:
			offset += f.pos
		case io.SeekEnd:
			offset += f.size()
		}
		if offset < 0 {
			return errInvalid
		}
		f.pos, at = offset, offset
		return nil
	})
	return at, err
}

func (f *File) size() int64 {
	f.node.mu.RLock()
	defer f.node.mu.RUnlock()
	return f.node.content.size
}

// Close implements io.Closer.
func (f *File) Close() error {
	err := f.do("close", func() error {
		f.closed = true
		return nil
	})
	if err != nil {
		return err
	}
	f.node.mu.Lock()
	f.node.locks.drop(f)
	f.node.mu.Unlock()
	f.node.release()
	return nil
}

// Stat implements host.File.
func (f *File) Stat() (fs.FileInfo, error) {
	if err := f.checkOpen("stat"); err != nil {
		return nil, err
	}
	return f.node.info(path.Base(f.name)), nil
}

// Truncate implements host.File.
func (f *File) Truncate(size int64) error {
	return f.do("truncate", func() error {
		if f.flag&host.ReadWrite == 0 || size < 0 {
			return errInvalid
		}
		f.node.mu.Lock()
		defer f.node.mu.Unlock()
		f.node.modified = f.node.fs.clock.Now()
		f.node.content.truncate(&f.node.fs.space, size)
		return nil
	})
}

// Sync implements host.File.
func (f *File) Sync() error { return f.checkOpen("sync") }

// SyncAll implements host.File.
func (f *File) SyncAll() error { return f.checkOpen("syncall") }

// Settled implements host.File.
func (f *File) Settled() error { return f.checkOpen("settled") }

// Is implements host.File.
func (f *File) Is(name string) (bool, error) {
	if err := f.checkOpen("stat"); err != nil {
		return false, err
	}
	f.node.fs.mu.RLock()
	defer f.node.fs.mu.RUnlock()
	n, err := f.node.fs.find(name)
	return n == f.node, wrap("stat", name, err)
}

// Preallocate implements host.File.
func (f *File) Preallocate(size int64) error {
	return f.do("preallocate", func() error {
		f.node.mu.Lock()
		defer f.node.mu.Unlock()
		return f.node.content.preallocate(&f.node.fs.space, size)
	})
}

// DropCache implements host.File.
func (f *File) DropCache(int64, int64) {}

// LinkTo implements host.File.
func (f *File) LinkTo(name string) error {
	return f.do("link", func() error {
		f.node.fs.mu.Lock()
		defer f.node.fs.mu.Unlock()
		return f.node.fs.addEntry(name, f.node)
	})
}

// maxAttr is the maximum size of an attribute value, as on Linux.
const maxAttr = 64 << 10

func attrSize(name string, value []byte) int64 { return int64(len(name) + len(value)) }

// GetXattr implements host.File.
func (f *File) GetXattr(name string) (value []byte, err error) {
	err = f.do("getxattr", func() error {
		f.node.mu.RLock()
		defer f.node.mu.RUnlock()
		stored, ok := f.node.attrs[name]
		if !ok {
			return host.ErrNoXattr
		}
		value = slices.Clone(stored)
		return nil
	})
	return value, err
}

// SetXattr implements host.File.
func (f *File) SetXattr(name string, value []byte) error {
	return f.do("setxattr", func() error {
		if len(value) > maxAttr {
			return host.ErrXattrSize
		}
		f.node.mu.Lock()
		defer f.node.mu.Unlock()
		if err := f.node.fs.space.alloc(attrSize(name, value)); err != nil {
			return err
		}
		if old, ok := f.node.attrs[name]; ok {
			f.node.fs.space.release(attrSize(name, old))
		}
		if f.node.attrs == nil {
			f.node.attrs = map[string][]byte{}
		}
		f.node.attrs[name] = append([]byte{}, value...)
		return nil
	})
}

// RemoveXattr implements host.File.
func (f *File) RemoveXattr(name string) error {
	return f.do("removexattr", func() error {
		f.node.mu.Lock()
		defer f.node.mu.Unlock()
		old, ok := f.node.attrs[name]
		if !ok {
			return host.ErrNoXattr
		}
		f.node.fs.space.release(attrSize(name, old))
		delete(f.node.attrs, name)
		return nil
	})
}

// ListXattr implements host.File.
func (f *File) ListXattr() (names []string, err error) {
	err = f.do("listxattr", func() error {
		f.node.mu.RLock()
		defer f.node.mu.RUnlock()
		for name := range f.node.attrs {
			names = append(names, name)
		}
		slices.Sort(names)
		return nil
	})
	return names, err
}
