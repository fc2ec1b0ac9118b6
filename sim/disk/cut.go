package disk

import (
	"math/rand/v2"
	"slices"
	"strings"
)

// PowerCut returns the disk in its state after a power cut, with the same name, fault rules
// and configuration. Calls on the old disk fail with ErrDead. Calling PowerCut on it again
// returns another of the possible outcomes of RandomSubset.
func (d *Disk) PowerCut(mode CutMode) *Disk {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.powerOff()
	return d.afterCut(mode, d.faults)
}

// Snapshot returns the disk as it would be after a power cut now, without fault rules. The
// original disk keeps running.
func (d *Disk) Snapshot(mode CutMode) *Disk {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.afterCut(mode, newFaultSet(d.seed))
}

// KeepsName reports whether a path within the disk would exist after a power cut now that drops everything unsynced.
func (d *Disk) KeepsName(name string) bool {
	_, exists := d.DurableSize(name)
	return exists
}

// DurableSize is like KeepsName, and also returns the size that the file would have.
func (d *Disk) DurableSize(name string) (size int64, exists bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.dead {
		d.commitAged()
	}
	at := d.root
	for part := range strings.SplitSeq(strings.Trim(name, "/"), "/") {
		if at.dir == nil {
			return 0, false
		}
		if at = at.dir.durable.get(part); at == nil {
			return 0, false
		}
	}
	return at.dur.size, true
}

// afterCut builds the disk that a power cut leaves.
func (d *Disk) afterCut(mode CutMode, faults *faultSet) *Disk {
	if !d.dead {
		d.writeBack()
		d.commitAged()
	}
	d.cuts++
	after := newDisk(d.name, [2]uint64{mix(d.seed[0]), mix(d.seed[1] + d.cuts)}, d.cfg, faults)
	after.born = d.born
	after.lastID = d.lastID
	c := &cut{
		old: d, after: after, mode: mode,
		rng:     stream(after.seed, "cut"),
		entries: map[*inode]names{},
		copied:  map[*inode]*inode{},
	}
	c.choose()
	c.copyDir(d.root, after.root)
	return after
}

// cut is the state of a power cut in progress.
type cut struct {
	old, after *Disk
	mode       CutMode
	rng        *rand.Rand
	entries    map[*inode]names  // of directories that chosen changes touch
	copied     map[*inode]*inode // old to new
}

// choose decides which pending name transactions survive, and applies them to
// copies of the durable entries.
func (c *cut) choose() {
	if c.mode == DropUnsynced {
		return
	}
	keepProb, prefix := 1.0, len(c.old.log)
	if c.mode == RandomSubset {
		switch c.rng.IntN(4) {
		case 0: // a prefix of the log, as with most journaling file systems
			prefix = c.rng.IntN(len(c.old.log) + 1)
		case 1:
			keepProb = 0.15
		case 2:
			keepProb = 0.5
		case 3:
			keepProb = 0.85
		}
	}
	for i, ch := range c.old.log {
		if ch.done {
			continue
		}
		ch.keep = i < prefix && (keepProb == 1 || c.rng.Float64() < keepProb)
		for _, dep := range ch.deps {
			ch.keep = ch.keep && (dep.done || dep.keep)
		}
		if ch.keep {
			c.apply(ch)
		}
	}
}

func (c *cut) apply(ch *change) {
	if p := ch.from; p != nil {
		now := c.entriesOf(p.dir)
		ch.vacate(&now)
		c.entries[p.dir] = now
	}
	if p := ch.to; p != nil {
		now := c.entriesOf(p.dir)
		now.set(p.name, ch.ino)
		c.entries[p.dir] = now
	}
}

// entriesOf returns a modifiable list of a directory's entries, with the changes applied so
// far.
func (c *cut) entriesOf(dir *inode) names {
	if changed, ok := c.entries[dir]; ok {
		return changed
	}
	return slices.Clone(dir.dir.durable)
}

// copyDir fills a directory of the new disk, in the order of names.
func (c *cut) copyDir(from, to *inode) {
	to.id, to.mode, to.mtime = from.id, from.mode, from.mtime
	entries := from.dir.durable
	if changed, ok := c.entries[from]; ok {
		entries = changed
	}
	to.dir.entries = make(names, 0, len(entries))
	for _, e := range entries {
		ino := c.copy(e.ino, to)
		ino.nlink++
		to.dir.entries = append(to.dir.entries, nameEntry{e.name, ino})
	}
	to.dir.durable = slices.Clone(to.dir.entries)
}

// copy returns the new inode for an old one.
func (c *cut) copy(from, parent *inode) *inode {
	if ino := c.copied[from]; ino != nil {
		if ino.dir != nil {
			panic("disk: directory with two names after a power cut")
		}
		return ino
	}
	c.after.files++
	ino := &inode{id: from.id, rel: from.rel, mode: from.mode, mtime: from.mtime}
	c.copied[from] = ino
	if from.dir != nil {
		ino.dir = newDirectory(parent)
		c.copyDir(from, ino)
		return ino
	}
	c.fill(from, ino)
	return ino
}

// fill gives a file its content after the cut.
func (c *cut) fill(from, ino *inode) {
	ino.xdur = from.xdur
	switch {
	case !from.isDirty() && !hasLost(from) || c.mode == DropUnsynced:
		ino.dur = from.dur.share()
	case c.mode == KeepAll:
		ino.dur = c.intact(from)
		ino.xdur = from.xvol
	case c.mode == KeepMetadata:
		ino.dur, ino.xdur = from.dur.share(), from.xvol
		ino.dur.truncate(from.vol.size)
		ino.dur = ino.dur.share()
	default:
		c.fillRandomly(from, ino)
	}
	ino.vol = ino.dur.share()
	ino.xvol = ino.xdur
	// A file system records the blocks of a file before the size that covers them, so lost content leaves no hole.
	size := pagesOf(ino.vol.size)
	for ino.reserved = min(from.reserved, size); ino.reserved < size && from.vol.page(ino.reserved) != nil; {
		ino.reserved++
	}
	ino.charged = ino.reserved
	for i, pg := range ino.vol.pages {
		if pg != nil && int64(i) >= ino.reserved {
			ino.charged++
		}
	}
	c.after.used += ino.charged * pageSize
}

func hasLost(ino *inode) bool {
	return slices.ContainsFunc(ino.vol.pages, func(pg *page) bool { return pg != nil && pg.lost })
}

// intact returns the volatile content, except for pages lost in a failed sync.
func (c *cut) intact(from *inode) content {
	out := from.vol.share()
	for i, pg := range out.pages {
		if pg != nil && pg.lost {
			out.pages[i] = from.dur.page(int64(i))
		}
	}
	return out
}

// fillRandomly keeps all, none or a mixture of the unsynced content.
func (c *cut) fillRandomly(from, ino *inode) {
	if n := len(from.xpast); n > 0 {
		if i := c.rng.IntN(n + 1); i < n {
			ino.xdur = from.xpast[i]
		}
	}
	switch c.rng.IntN(4) {
	case 0:
		ino.dur = from.dur.share()
	case 1:
		ino.dur = c.intact(from)
	default:
		ino.dur = c.tear(from)
	}
}

// tear mixes old, new and garbage sectors, and old, new or partial size.
func (c *cut) tear(from *inode) content {
	out := from.dur.share()
	size := c.tornSize(from.dur.size, from.vol.size)
	pages := max(len(from.dur.pages), len(from.vol.pages))
	for i := range int64(pages) {
		if older, newer := from.dur.page(i), from.vol.page(i); older != newer {
			pg := c.tearPage(older, newer)
			if i < int64(len(out.pages)) {
				out.pages[i] = pg
			} else if pg != nil {
				b := out.writable(i, 0, len(pg.b))
				copy(b.b, pg.b)
			}
		}
	}
	out.size = max(size, int64(len(out.pages))*pageSize)
	out.truncate(size)
	return out.share()
}

// tornSize picks a random size: the old one, the new one or, if the file grew, a sector
// boundary in between.
func (c *cut) tornSize(older, newer int64) int64 {
	switch c.rng.IntN(3) {
	case 0:
		return older
	case 1:
		return newer
	}
	sector := int64(c.old.cfg.Sector)
	if first, last := older/sector+1, (newer-1)/sector; newer > older && first <= last {
		return (first + c.rng.Int64N(last-first+1)) * sector
	}
	return newer
}

// tearPage picks each sector of a page at random. Garbage is limited to the range written
// since the last sync.
func (c *cut) tearPage(older, newer *page) *page {
	b := make([]byte, pageSize)
	if older != nil {
		copy(b, older.b)
	}
	sector := c.old.cfg.Sector
	for at := 0; at < pageSize; at += sector {
		part := b[at : at+sector]
		switch draw := c.rng.IntN(20); {
		case draw < 9: // old
		case draw < 18:
			clear(part)
			if newer != nil && at < len(newer.b) {
				copy(part, newer.b[at:])
			}
		case newer != nil:
			lo, hi := max(newer.lo, at), min(newer.hi, at+sector)
			for i := lo; i < hi; i++ {
				b[i] = byte(c.rng.Uint32())
			}
		}
	}
	return &page{b: b}
}
