package ballast

import (
	"fmt"
	"io/fs"
	"path"
	"strings"
	"sync"

	"apus/impl/host"
	"apus/impl/storage/devices"
)

// FS is a file system whose calls draw on the ballast of their device when they lack space.
// For the optional interfaces of the underlying one, use [Without].
type FS struct {
	host.FS
	root    string // of the devices, with a final slash
	cfg     devices.Config
	limit   int64
	devices sync.Map // *device by name
}

// Wrap returns a file system in which each device has a ballast of up to limit bytes. It does no I/O.
func Wrap(fsys host.FS, cfg devices.Config, limit int64) host.FS {
	if limit == 0 {
		return fsys
	}
	return &FS{FS: fsys, root: strings.TrimSuffix(path.Clean(cfg.Root), "/") + "/", cfg: cfg, limit: limit}
}

// Without undoes Wrap, for writes that are optional.
func Without(fsys host.FS) host.FS {
	if b, ok := fsys.(*FS); ok {
		return b.FS
	}
	return fsys
}

// FileWithout is like Without for an open file.
func FileWithout(f host.File) host.File {
	if b, ok := f.(*file); ok {
		return b.File
	}
	return f
}

// Enabled reports whether the devices of a file system have a ballast.
func Enabled(fsys host.FS) bool {
	_, ok := fsys.(*FS)
	return ok
}

// deviceOf returns the ballast of the device that holds name, or nil.
func deviceOf(fsys host.FS, name string) *device {
	b, ok := fsys.(*FS)
	if !ok || !strings.HasPrefix(name, b.root) {
		return nil
	}
	name, _, _ = strings.Cut(name[len(b.root):], "/")
	d, known := b.devices.Load(name)
	if !known {
		d, _ = b.devices.LoadOrStore(name, &device{fs: b.FS, cfg: b.cfg, dir: path.Join(b.root, name, Dir), limit: b.limit, turn: make(chan struct{}, 1)})
	}
	return d.(*device)
}

// Take creates or completes the ballast of the mounted device in dir, as far as there is space.
func Take(fsys host.FS, dir string) {
	if d := deviceOf(fsys, dir); d != nil {
		d.create()
		d.refill()
	}
}

// ErrFull is the refusal of Admit. It matches host.ErrNoSpace.
var ErrFull = fmt.Errorf("fallocate_reserve is reached, or too few inodes are free: %w", host.ErrNoSpace)

// Admit returns nil if a write of size bytes may begin on the mounted device in dir.
func Admit(fsys host.FS, dir string, reserve devices.Reserve, p Priority, size int64) error {
	d := deviceOf(fsys, dir)
	if d != nil && !d.isSettled() {
		Take(fsys, dir)
	}
	if d != nil && p == Upload && d.overQuota.Load() {
		return ErrFull
	}
	st, err := fsys.StatFS(dir)
	if err != nil {
		return err
	}
	s := state{StatFS: st, reserve: reserve}
	if d != nil {
		if s.want = target(st, d.limit); !s.admits(p, size) { // otherwise the free space suffices even with an empty ballast
			s.held = d.measure(s.want)
		}
	}
	if !s.admits(p, size) {
		return ErrFull
	}
	return nil
}

// allocate makes a call that may need space. d may be nil.
func (d *device) allocate(need demand, call func() error) error {
	err := call()
	if d == nil || !need.unmet(err, 0) {
		return err
	}
	return d.draw(need, err, call)
}

// demandOf returns the demand of a call that adds a name. d may be nil.
func (d *device) demandOf(name string) demand {
	return demand{name: true, packs: d != nil && strings.HasPrefix(name[min(len(name), len(d.dir)-len(Dir)):], TombstonesDir)}
}

// freed follows a call that may have freed space, and passes on its result. d may be nil.
func (d *device) freed(err error) error {
	if d != nil && err == nil && !d.isSettled() {
		d.refill()
	}
	return err
}

func (d *device) open(name string, call func() (host.File, error)) (f host.File, err error) {
	err = d.allocate(d.demandOf(name), func() error { f, err = call(); return err })
	if err != nil || d == nil {
		return f, err
	}
	return &file{f, d}, nil
}

// OpenFile implements host.FS.
func (b *FS) OpenFile(name string, flag int, perm fs.FileMode) (host.File, error) {
	if flag == host.ReadOnly {
		return b.FS.OpenFile(name, flag, perm)
	}
	return deviceOf(b, name).open(name, func() (host.File, error) { return b.FS.OpenFile(name, flag, perm) })
}

// CreateUnnamed implements host.FS.
func (b *FS) CreateUnnamed(dir string, perm fs.FileMode) (host.File, error) {
	return deviceOf(b, dir).open(dir, func() (host.File, error) { return b.FS.CreateUnnamed(dir, perm) })
}

// Mkdir implements host.FS.
func (b *FS) Mkdir(name string, perm fs.FileMode) error {
	d := deviceOf(b, name)
	return d.allocate(d.demandOf(name), func() error { return b.FS.Mkdir(name, perm) })
}

// MkdirAll implements host.FS.
func (b *FS) MkdirAll(name string, perm fs.FileMode) error {
	d := deviceOf(b, name)
	return d.allocate(d.demandOf(name), func() error { return b.FS.MkdirAll(name, perm) })
}

// Link implements host.FS.
func (b *FS) Link(oldName, newName string) error {
	return deviceOf(b, newName).allocate(demand{name: true}, func() error { return b.FS.Link(oldName, newName) })
}

// Rename implements host.FS.
func (b *FS) Rename(oldName, newName string) error {
	d := deviceOf(b, newName)
	return d.freed(d.allocate(demand{}, func() error { return b.FS.Rename(oldName, newName) }))
}

// Remove implements host.FS.
func (b *FS) Remove(name string) error {
	d, err := deviceOf(b, name), b.FS.Remove(name)
	if d != nil && err == nil && d.settled.Load() == nil {
		d.awaitInode()
	}
	return d.freed(err)
}

// RemoveAll implements host.FS.
func (b *FS) RemoveAll(name string) error { return deviceOf(b, name).freed(b.FS.RemoveAll(name)) }

// file is a writable file on a device. It is no host.Cloner.
type file struct {
	host.File
	d *device
}

func (f *file) Write(p []byte) (done int, err error) {
	err = f.d.allocate(demand{bytes: int64(len(p))}, func() error {
		n, err := f.File.Write(p[done:])
		done += n
		return err
	})
	return done, err
}

func (f *file) WriteAt(p []byte, off int64) (n int, err error) {
	err = f.d.allocate(demand{bytes: int64(len(p))}, func() error { n, err = f.File.WriteAt(p, off); return err })
	return n, err
}

func (f *file) Preallocate(size int64) error {
	return f.d.allocate(demand{bytes: size}, func() error { return f.File.Preallocate(size) })
}

func (f *file) SetXattr(name string, value []byte) error {
	return f.d.allocate(demand{bytes: int64(len(value)), xattr: true}, func() error { return f.File.SetXattr(name, value) })
}

func (f *file) LinkTo(name string) error {
	return f.d.allocate(f.d.demandOf(name), func() error { return f.File.LinkTo(name) })
}

func (f *file) Truncate(size int64) error { return f.d.freed(f.File.Truncate(size)) }

// StartWriteback implements host.Writeback.
func (f *file) StartWriteback(offset, length int64) {
	if w, ok := f.File.(host.Writeback); ok {
		w.StartWriteback(offset, length)
	}
}

// SameMount implements host.Mounted.
func (f *file) SameMount(name string) (bool, error) {
	if m, ok := f.File.(host.Mounted); ok {
		return m.SameMount(name)
	}
	return true, nil
}

// CopyOwner implements host.Owned.
func (f *file) CopyOwner(from host.File) error {
	if o, ok := f.File.(host.Owned); ok {
		return o.CopyOwner(from)
	}
	return nil
}
