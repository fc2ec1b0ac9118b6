package disk

import (
	"io/fs"
	"math"
	"sync/atomic"
	"time"

	"apus/impl/host"
)

// xattrs is an immutable set of extended attributes; changes return a new set.
type xattrs []xattr

type xattr struct{ name, value string }

func (x xattrs) get(name string) (value string, ok bool) {
	for _, a := range x {
		if a.name == name {
			return a.value, true
		}
	}
	return "", false
}

func (x xattrs) with(name, value string) xattrs {
	return append(x.without(name), xattr{name, value})
}

// without returns x without the named attribute, with capacity for one more.
func (x xattrs) without(name string) xattrs {
	out := make(xattrs, 0, len(x)+1)
	for _, a := range x {
		if a.name != name {
			out = append(out, a)
		}
	}
	return out
}

func (x xattrs) size() int {
	n := 0
	for _, a := range x {
		n += len(a.name) + len(a.value)
	}
	return n
}

// inode is a file or a directory, in both images.
type inode struct {
	id     uint64
	rel    string     // the last name of a file, for matching rules
	dir    *directory // nil for a file
	mode   fs.FileMode
	mtime  time.Time
	change int64 // for host.Version; 0 until it is requested
	nlink  int   // names in the volatile image
	opens  int

	vol, dur   content
	dirtyLo    int64 // pages that may differ between the images
	dirtyHi    int64
	xvol, xdur xattrs
	xpast      []xattrs // the versions between xdur and xvol, any of which a crash may leave
	touched    time.Duration
	wbErr      errseq // writeback errors of the content
	reserved   int64  // pages charged from the start by Preallocate
	charged    int64  // pages
	locks      lockTable
}

// lastChange numbers the states of the inodes of all disks, which may replace each other. The numbers are only compared.
var lastChange atomic.Int64

func (ino *inode) modified(now time.Time) { ino.mtime, ino.change = now, 0 }

func (ino *inode) version() host.Version {
	if ino.change == 0 {
		ino.change = lastChange.Add(1)
	}
	return host.Version{Inode: ino.id, Change: ino.change, Size: ino.vol.size}
}

// directory holds the entries of a directory, in both images.
type directory struct {
	parent  *inode // volatile; the root's parent is itself
	entries names
	durable names
	pending []*change          // transactions that touch this directory, oldest first
	last    map[string]*change // the latest pending one of each name; nil if there is none
	named   *change            // the transaction that gave it its current name, if pending
}

func newDirectory(parent *inode) *directory { return &directory{parent: parent} }

// setLast records the latest pending transaction of a name, or nil for none.
func (dir *directory) setLast(name string, c *change) {
	switch {
	case c != nil && dir.last == nil:
		dir.last = map[string]*change{name: c}
	case c != nil:
		dir.last[name] = c
	default:
		if delete(dir.last, name); len(dir.last) == 0 {
			dir.last = nil
		}
	}
}

// markDirty notes that pages lo up to hi may differ from the durable image.
func (ino *inode) markDirty(lo, hi int64) {
	if ino.dirtyLo == ino.dirtyHi {
		ino.dirtyLo, ino.dirtyHi = lo, hi
		return
	}
	ino.dirtyLo, ino.dirtyHi = min(ino.dirtyLo, lo), max(ino.dirtyHi, hi)
}

// flush makes content and attributes durable.
func (ino *inode) flush() {
	ino.vol.syncTo(&ino.dur, ino.dirtyLo, ino.dirtyHi)
	ino.dirtyLo, ino.dirtyHi = 0, 0
	ino.xdur, ino.xpast = ino.xvol, nil
}

// maxPage is beyond every page.
const maxPage = math.MaxInt64 / pageSize

// atRisk reports whether page i needs writeback.
func (ino *inode) atRisk(i int64) bool {
	pg := ino.vol.pages[i]
	return pg != nil && !pg.lost && pg != ino.dur.page(i)
}

// unwritten reports whether any page needs writeback.
func (ino *inode) unwritten() bool {
	for i := ino.dirtyLo; i < min(ino.dirtyHi, int64(len(ino.vol.pages))); i++ {
		if ino.atRisk(i) {
			return true
		}
	}
	return false
}

// lose applies a failed writeback to the dirty pages from lo up to hi: they stay readable and
// are marked clean, but never reach the medium. It reports whether there were any.
func (ino *inode) lose(lo, hi int64) bool {
	lost := false
	for i := max(lo, ino.dirtyLo); i < min(hi, ino.dirtyHi, int64(len(ino.vol.pages))); i++ {
		if !ino.atRisk(i) {
			continue
		}
		pg := ino.vol.pages[i]
		if pg.frozen { // it belongs to another image too
			shared := *pg
			pg = &shared
			ino.vol.pages[i] = pg
		}
		pg.lost, lost = true, true
	}
	return lost
}

// evict drops clean pages from the cache, which exposes the durable data under lost pages.
func (ino *inode) evict(lo, hi int64) {
	for i := lo; i < min(hi, int64(len(ino.vol.pages))); i++ {
		if pg := ino.vol.pages[i]; pg != nil && pg.lost {
			ino.vol.pages[i] = ino.dur.page(i)
		}
	}
}

// isDirty reports whether a power cut may change the file.
func (ino *inode) isDirty() bool {
	return ino.dirtyLo != ino.dirtyHi || ino.vol.size != ino.dur.size || len(ino.xpast) > 0
}
