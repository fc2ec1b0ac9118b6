package disk

import (
	"io/fs"
	"strings"
	"time"

	"apus/impl/host"
)

// maxName is the longest name of a directory entry.
const maxName = 255

// newInode creates a file that has no name yet.
func (d *Disk) newInode(mode fs.FileMode, now time.Time) *inode {
	d.lastID++
	d.files++
	return &inode{id: d.lastID, mode: mode, mtime: now}
}

// walk returns the inode at rel.
func (d *Disk) walk(rel string) (*inode, error) {
	at := d.root
	for rest := rel[1:]; rest != ""; {
		var name string
		name, rest, _ = strings.Cut(rest, "/")
		if at.dir == nil {
			return nil, host.ErrNotDir
		}
		if len(name) > maxName {
			return nil, errTooLong
		}
		if at = at.dir.entries.get(name); at == nil {
			return nil, fs.ErrNotExist
		}
	}
	return at, nil
}

// walkDir returns the directory at rel.
func (d *Disk) walkDir(rel string) (*inode, error) {
	ino, err := d.walk(rel)
	if err == nil && ino.dir == nil {
		err = host.ErrNotDir
	}
	return ino, err
}

// walkParent returns the place of the last element of rel, and the inode there, which may be
// nil.
func (d *Disk) walkParent(rel string) (at *place, ino *inode, err error) {
	i := strings.LastIndexByte(rel, '/')
	name := rel[i+1:]
	if name == "" {
		return nil, d.root, errBusy // the root has no parent
	}
	if len(name) > maxName {
		return nil, nil, errTooLong
	}
	dir, err := d.walkDir(rel[:max(i, 1)])
	if err != nil {
		return nil, nil, err
	}
	if dir.nlink == 0 {
		return nil, nil, fs.ErrNotExist
	}
	return &place{dir, name}, dir.dir.entries.get(name), nil
}

// link gives ino a name.
func (d *Disk) link(at *place, ino *inode, now time.Time) {
	at.dir.dir.entries.set(at.name, ino)
	at.dir.modified(now)
	ino.nlink++
	d.record(&change{to: at, ino: ino}, nil)
}

// inlineXattrSize is the size of the attributes that fit in the inode, without a separate
// block.
const inlineXattrSize = 256

// full reports whether no free block is left. An empty file needs none, because inodes are
// allocated with the file system.
func (d *Disk) full() bool { return d.cfg.Size > 0 && d.used+pageSize > d.cfg.Size }

// create creates a file or directory at an unused place.
func (d *Disk) create(at *place, mode fs.FileMode, now time.Time) (*inode, error) {
	if d.cfg.Inodes > 0 && d.files >= d.cfg.Inodes || mode.IsDir() && d.full() {
		return nil, host.ErrNoSpace
	}
	ino := d.newInode(mode, now)
	if mode.IsDir() {
		ino.dir = newDirectory(at.dir)
	}
	if at != nil {
		d.link(at, ino, now)
	}
	return ino, nil
}

// remove unlinks a name.
func (d *Disk) remove(at *place, ino *inode, now time.Time) error {
	var removedDir *inode
	if ino.dir != nil {
		if len(ino.dir.entries) > 0 {
			return host.ErrNotEmpty
		}
		removedDir = ino
	}
	at.dir.dir.entries.drop(at.name)
	at.dir.modified(now)
	d.record(&change{from: at}, removedDir)
	ino.nlink--
	d.release(ino)
	return nil
}

// rename moves ino from one place to another, replacing old.
func (d *Disk) rename(from, to *place, ino, old *inode, now time.Time) error {
	if ino == old {
		return nil // two names of one file: a no-op in POSIX
	}
	if ino.dir != nil {
		for up := to.dir; ; up = up.dir.parent {
			if up == ino {
				return fs.ErrInvalid
			}
			if up == up.dir.parent {
				break
			}
		}
	}
	var removedDir *inode
	if old != nil {
		switch {
		case ino.dir != nil && old.dir == nil:
			return host.ErrNotDir
		case ino.dir == nil && old.dir != nil:
			return host.ErrIsDir
		case old.dir != nil && len(old.dir.entries) > 0:
			return host.ErrNotEmpty
		}
		if old.dir != nil {
			removedDir = old
		}
	}
	from.dir.dir.entries.drop(from.name)
	to.dir.dir.entries.set(to.name, ino)
	from.dir.modified(now)
	to.dir.modified(now)
	if ino.dir != nil {
		ino.dir.parent = to.dir
	}
	d.record(&change{from: from, to: to, ino: ino}, removedDir)
	if old != nil {
		old.nlink--
		d.release(old)
	}
	return nil
}

// release frees the space of a file that has no names and is not open. Its content is kept as
// long as a power cut could restore a name.
func (d *Disk) release(ino *inode) {
	if ino.nlink > 0 || ino.opens > 0 {
		return
	}
	d.used -= ino.charged * pageSize
	ino.charged = 0
	d.files--
	delete(d.dirty, ino)
	delete(d.lossy, ino)
}

// charge accounts for n bytes at off and returns how many of them fit.
func (d *Disk) charge(ino *inode, off, n int64) int64 {
	if n <= 0 {
		return 0
	}
	for i := off / pageSize; i <= (off+n-1)/pageSize; i++ {
		if i < ino.reserved || ino.vol.page(i) != nil {
			continue
		}
		if d.cfg.Size > 0 && d.used+pageSize > d.cfg.Size {
			return max(0, i*pageSize-off)
		}
		d.used += pageSize
		ino.charged++
	}
	return n
}

// reserve accounts for the first size bytes, all or nothing.
func (d *Disk) reserve(ino *inode, size int64) error {
	want := pagesOf(size)
	var more int64
	for i := ino.reserved; i < want; i++ {
		if ino.vol.page(i) == nil {
			more++
		}
	}
	if d.cfg.Size > 0 && d.used+more*pageSize > d.cfg.Size {
		return host.ErrNoSpace
	}
	d.used += more * pageSize
	ino.charged += more
	ino.reserved = max(ino.reserved, want)
	return nil
}

// resize truncates or extends a file.
func (d *Disk) resize(ino *inode, size int64) {
	keep := pagesOf(size)
	for i := keep; i < max(int64(len(ino.vol.pages)), ino.reserved); i++ {
		if i < ino.reserved || ino.vol.page(i) != nil {
			d.used -= pageSize
			ino.charged--
		}
	}
	ino.reserved = min(ino.reserved, keep)
	d.markDirty(ino, size/pageSize, max(keep, int64(len(ino.vol.pages))))
	ino.vol.truncate(size)
}

// markDirty records that pages lo up to hi of a file are being changed.
func (d *Disk) markDirty(ino *inode, lo, hi int64) {
	ino.markDirty(lo, hi)
	ino.touched = d.age()
	if len(d.dirty) == 0 {
		d.due = ino.touched + d.cfg.Writeback
	}
	d.dirty[ino] = struct{}{}
}

// statFS describes the file system.
func (d *Disk) statFS() host.StatFS {
	total, inodes := uint64(d.cfg.Size), uint64(d.cfg.Inodes)
	if total == 0 {
		total = 1 << 40
	}
	if inodes == 0 {
		inodes = 1 << 32
	}
	free := total - min(total, uint64(d.used))
	return host.StatFS{
		Total: total + uint64(d.cfg.occupied.Bytes), Free: free, Avail: free,
		Files: inodes + uint64(d.cfg.occupied.Inodes), FilesFree: inodes - min(inodes, uint64(d.files)),
	}
}
