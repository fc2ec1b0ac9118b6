// Package memory implements host.FS in the memory of the process. Syncs do nothing, and all
// files are lost when the process exits.
//
// Content, names and attributes count against a size limit. At the limit, writes fail with
// host.ErrNoSpace until files are removed.
package memory

import (
	"errors"
	"io/fs"
	"path"
	"slices"
	"strings"
	"sync"

	"apus/impl/host"
)

// FS is a file system in memory.
type FS struct {
	clock host.Clock
	space space
	mu    sync.RWMutex // guards the directory tree
	root  *node
}

var _ host.FS = (*FS)(nil)

// New returns an empty file system that holds at most limit bytes.
func New(limit int64, clock host.Clock) *FS {
	f := &FS{clock: clock, space: space{limit: limit}}
	f.root = &node{fs: f, perm: 0o755, children: map[string]*node{}, modified: clock.Now()}
	return f
}

const maxName = 255

var (
	errNameTooLong  = errors.New("file name too long")
	errMoveIntoSelf = errors.New("a directory cannot be moved below itself")
)

func wrap(op, name string, err error) error {
	if err == nil {
		return nil
	}
	return &fs.PathError{Op: op, Path: name, Err: err}
}

// find returns the node at name. The caller holds mu.
func (f *FS) find(name string) (*node, error) {
	at := f.root
	for part := range strings.SplitSeq(strings.Trim(path.Clean(name), "/"), "/") {
		if part == "" {
			break
		}
		if at.children == nil {
			return nil, host.ErrNotDir
		}
		if at = at.children[part]; at == nil {
			return nil, fs.ErrNotExist
		}
	}
	return at, nil
}

// findParent returns the parent directory of name and the last path element. The caller holds
// mu.
func (f *FS) findParent(name string) (dir *node, last string, err error) {
	up, last := path.Split(path.Clean(name))
	if len(last) > maxName {
		return nil, "", errNameTooLong
	}
	if last == "" {
		return nil, "", fs.ErrExist // the root
	}
	dir, err = f.find(up)
	if err == nil && dir.children == nil {
		err = host.ErrNotDir
	}
	return dir, last, err
}

// addEntry links a node at name, which must not exist. The caller holds mu for writing.
func (f *FS) addEntry(name string, n *node) error {
	dir, last, err := f.findParent(name)
	if err != nil {
		return err
	}
	if dir.children[last] != nil {
		return fs.ErrExist
	}
	n.refs.Add(1)
	dir.children[last], dir.modified = n, f.clock.Now()
	return nil
}

// OpenFile implements host.FS.
func (f *FS) OpenFile(name string, flag int, perm fs.FileMode) (host.File, error) {
	n, err := f.open(name, flag, perm)
	if err != nil {
		return nil, wrap("open", name, err)
	}
	file := &File{node: n, name: name, flag: flag}
	if flag&host.Truncate != 0 {
		if err := file.Truncate(0); err != nil {
			return nil, errors.Join(err, file.Close())
		}
	}
	return file, nil
}

// open finds or creates a file and takes a reference to it.
func (f *FS) open(name string, flag int, perm fs.FileMode) (*node, error) {
	if flag&host.Create == 0 {
		f.mu.RLock()
		defer f.mu.RUnlock()
	} else {
		f.mu.Lock()
		defer f.mu.Unlock()
	}
	n, err := f.find(name)
	switch {
	case errors.Is(err, fs.ErrNotExist) && flag&host.Create != 0:
		if n, err = f.newFile(perm); err != nil {
			return nil, err
		}
		if err := f.addEntry(name, n); err != nil {
			n.release()
			return nil, err
		}
		return n, nil
	case err != nil:
		return nil, err
	case flag&host.Create != 0 && flag&host.Exclusive != 0:
		return nil, fs.ErrExist
	case n.children != nil:
		return nil, host.ErrIsDir
	}
	n.refs.Add(1)
	return n, nil
}

// newFile returns an unnamed file with one reference.
func (f *FS) newFile(perm fs.FileMode) (*node, error) {
	if err := f.space.alloc(nodeSize); err != nil {
		return nil, err
	}
	n := &node{fs: f, perm: perm.Perm(), modified: f.clock.Now()}
	n.refs.Add(1)
	return n, nil
}

// CreateUnnamed implements host.FS.
func (f *FS) CreateUnnamed(dir string, perm fs.FileMode) (host.File, error) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	at, err := f.find(dir)
	if err == nil && at.children == nil {
		err = host.ErrNotDir
	}
	if err != nil {
		return nil, wrap("tmpfile", dir, err)
	}
	n, err := f.newFile(perm)
	if err != nil {
		return nil, wrap("tmpfile", dir, err)
	}
	return &File{node: n, flag: host.ReadWrite}, nil
}

// Mkdir implements host.FS.
func (f *FS) Mkdir(name string, perm fs.FileMode) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return wrap("mkdir", name, f.mkdir(name, perm))
}

func (f *FS) mkdir(name string, perm fs.FileMode) error {
	if err := f.space.alloc(nodeSize); err != nil {
		return err
	}
	err := f.addEntry(name, &node{fs: f, perm: perm.Perm(), children: map[string]*node{}, modified: f.clock.Now()})
	if err != nil {
		f.space.release(nodeSize)
	}
	return err
}

// MkdirAll implements host.FS.
func (f *FS) MkdirAll(name string, perm fs.FileMode) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return wrap("mkdir", name, f.mkdirAll(path.Clean(name), perm))
}

func (f *FS) mkdirAll(name string, perm fs.FileMode) error {
	n, err := f.find(name)
	if err == nil && n.children == nil {
		return host.ErrNotDir
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := f.mkdirAll(path.Dir(name), perm); err != nil {
		return err
	}
	return f.mkdir(name, perm)
}

// Remove implements host.FS.
func (f *FS) Remove(name string) error { return wrap("remove", name, f.remove(name, false)) }

// RemoveAll implements host.FS.
func (f *FS) RemoveAll(name string) error {
	err := f.remove(name, true)
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return wrap("remove", name, err)
}

func (f *FS) remove(name string, all bool) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	dir, last, err := f.findParent(name)
	if err != nil {
		return err
	}
	n := dir.children[last]
	if n == nil {
		return fs.ErrNotExist
	}
	if len(n.children) > 0 && !all {
		return host.ErrNotEmpty
	}
	delete(dir.children, last)
	dir.modified = f.clock.Now()
	n.releaseAll()
	return nil
}

// Rename implements host.FS.
func (f *FS) Rename(oldName, newName string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return wrap("rename", oldName, f.rename(path.Clean(oldName), path.Clean(newName)))
}

func (f *FS) rename(oldName, newName string) error {
	from, was, err := f.findParent(oldName)
	if err != nil {
		return err
	}
	to, becomes, err := f.findParent(newName)
	if err != nil {
		return err
	}
	n, there := from.children[was], to.children[becomes]
	switch {
	case n == nil:
		return fs.ErrNotExist
	case n == there:
		return nil
	case n.children != nil && strings.HasPrefix(newName, oldName+"/"):
		return errMoveIntoSelf
	case there != nil && there.children == nil && n.children != nil:
		return host.ErrNotDir
	case there != nil && there.children != nil && n.children == nil:
		return host.ErrIsDir
	case there != nil && len(there.children) > 0:
		return host.ErrNotEmpty
	}
	if there != nil {
		there.release()
	}
	delete(from.children, was)
	to.children[becomes] = n
	from.modified, to.modified = f.clock.Now(), f.clock.Now()
	return nil
}

// Link implements host.FS.
func (f *FS) Link(oldName, newName string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	n, err := f.find(oldName)
	if err == nil && n.children != nil {
		err = fs.ErrPermission
	}
	if err == nil {
		err = f.addEntry(newName, n)
	}
	return wrap("link", newName, err)
}

// ReadDir implements host.FS.
func (f *FS) ReadDir(name string) ([]fs.DirEntry, error) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	n, err := f.find(name)
	if err == nil && n.children == nil {
		err = host.ErrNotDir
	}
	if err != nil {
		return nil, wrap("readdir", name, err)
	}
	entries := make([]fs.DirEntry, 0, len(n.children))
	for name, one := range n.children {
		entries = append(entries, fs.FileInfoToDirEntry(one.info(name)))
	}
	slices.SortFunc(entries, func(a, b fs.DirEntry) int { return strings.Compare(a.Name(), b.Name()) })
	return entries, nil
}

// Stat implements host.FS.
func (f *FS) Stat(name string) (fs.FileInfo, error) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	n, err := f.find(name)
	if err != nil {
		return nil, wrap("stat", name, err)
	}
	return n.info(path.Base(name)), nil
}

// SyncDir implements host.FS.
func (f *FS) SyncDir(name string) error {
	info, err := f.Stat(name)
	if err == nil && !info.IsDir() {
		err = wrap("syncdir", name, host.ErrNotDir)
	}
	return err
}

// SyncAll implements host.FS.
func (f *FS) SyncAll(name string) error {
	_, err := f.Stat(name)
	return err
}

// StatFS implements host.FS.
func (f *FS) StatFS(name string) (host.StatFS, error) {
	if _, err := f.Stat(name); err != nil {
		return host.StatFS{}, err
	}
	total, free := uint64(f.space.limit), uint64(f.Free())
	return host.StatFS{Total: total, Free: free, Avail: free, Files: total / nodeSize, FilesFree: free / nodeSize}, nil
}

// Free returns the number of free bytes.
func (f *FS) Free() int64 { return f.space.free() }

// Released returns the number of bytes that have been freed since the file system was created.
func (f *FS) Released() int64 { return f.space.released.Load() }

// Limit returns the number of bytes that the file system can hold.
func (f *FS) Limit() int64 { return f.space.limit }

// IsMount implements host.FS. Only the root is a mount point.
func (f *FS) IsMount(name string) (bool, error) {
	_, err := f.Stat(name)
	return err == nil && path.Clean(name) == "/", err
}
