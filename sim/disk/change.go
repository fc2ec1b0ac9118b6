package disk

import "time"

// change is a transaction on names that is not durable yet. With both from and
// to it is a rename.
type change struct {
	from, to *place
	ino      *inode // the inode that is linked or moved; nil for a removal
	swapped  *inode // of an exchange: the inode that moves to from
	deps     []*change
	depth    int       // pending transactions of the same name before this one
	waiters  []*change // synced moves that wait for this transaction to name their destination directory
	done     bool      // committed, or canceled by its opposite
	keep     bool      // scratch space for PowerCut
	at       time.Duration
}

// place is a name in a directory.
type place struct {
	dir  *inode
	name string
}

// cancelDepth is how many pending transactions of one name are tracked individually. Deeper
// ones that undo each other are dropped, so that repeatedly creating and removing a file uses
// bounded memory.
const cancelDepth = 4

func (c *change) places() []*place {
	out := make([]*place, 0, 2)
	if c.from != nil {
		out = append(out, c.from)
	}
	if c.to != nil {
		out = append(out, c.to)
	}
	return out
}

// vacate applies the transaction to the entries of the directory of c.from.
func (c *change) vacate(entries *names) {
	if c.swapped != nil {
		entries.set(c.from.name, c.swapped)
	} else {
		entries.drop(c.from.name)
	}
}

// record appends a transaction to the log. removedDir is a directory that the transaction
// makes unreachable. Every transaction that emptied it must commit first, or entries moved out
// of it would be lost with it.
func (d *Disk) record(c *change, removedDir *inode) {
	if c.to == nil && removedDir == nil && d.cancel(c.from) {
		return
	}
	c.at = d.age()
	places := c.places()
	for _, p := range places {
		if prev := p.dir.dir.last[p.name]; prev != nil {
			c.deps = append(c.deps, prev)
			c.depth = max(c.depth, prev.depth+1)
		}
	}
	if removedDir != nil {
		removedDir.dir.pending = stillPending(removedDir.dir.pending)
		c.deps = append(c.deps, removedDir.dir.pending...)
	}
	if c.from != nil && c.to != nil {
		d.orderMove(c)
	}
	if c.to != nil && c.ino.dir != nil {
		c.ino.dir.named = c
	}
	for _, p := range places {
		dir := p.dir.dir
		dir.setLast(p.name, c)
		if n := len(dir.pending); n > 0 && dir.pending[n-1] == c {
			continue // both places are in one directory
		}
		if len(dir.pending) == cap(dir.pending) {
			dir.pending = stillPending(dir.pending)
		}
		dir.pending = append(dir.pending, c)
	}
	d.log = append(d.log, c)
	d.numPending++
	if limit := d.cfg.MaxPending; d.numPending > limit {
		d.commitOldest(d.numPending - limit/2)
	}
	d.trim()
}

// orderMove adds the dependencies of a rename. The destination directory must be durable
// first, or the moved entry could be lost from both directories. Directory moves keep their
// order, because reordering them could create a cycle.
func (d *Disk) orderMove(c *change) {
	for up := c.to.dir; up != d.root; up = up.dir.parent {
		if named := up.dir.named; named != nil && !named.done {
			c.deps = append(c.deps, named)
		}
	}
	if c.ino.dir == nil {
		return
	}
	if d.lastDirMove != nil && !d.lastDirMove.done {
		c.deps = append(c.deps, d.lastDirMove)
	}
	d.lastDirMove = c
}

// cancel drops the pending creation of the name at p if it is at least cancelDepth deep, and
// reports whether it did.
func (d *Disk) cancel(p *place) bool {
	prev := p.dir.dir.last[p.name]
	if prev == nil || prev.from != nil || prev.depth < cancelDepth {
		return false
	}
	prev.done = true
	d.numPending--
	if before := prev.deps[0]; before.done {
		p.dir.dir.setLast(p.name, nil)
	} else {
		p.dir.dir.setLast(p.name, before)
	}
	prev.deps = nil
	return true
}

// commit makes a transaction durable, after those that it depends on.
func (d *Disk) commit(c *change) {
	if c.done {
		return
	}
	c.done = true
	d.numPending--
	for _, dep := range c.deps {
		d.commit(dep)
	}
	c.deps = nil
	if p := c.from; p != nil {
		c.vacate(&p.dir.dir.durable)
	}
	if p := c.to; p != nil {
		p.dir.dir.durable.set(p.name, c.ino)
		if dir := c.ino.dir; dir != nil && dir.named == c {
			dir.named = nil
		}
	}
	for _, p := range c.places() {
		if p.dir.dir.last[p.name] == c {
			p.dir.dir.setLast(p.name, nil)
		}
	}
	then := c.waiters
	c.waiters = nil
	for _, moved := range then {
		d.commitSynced(moved)
	}
}

// commitSynced commits a transaction for SyncDir. If the synced directory has no durable name
// yet, an entry moved into it would be lost from both directories, so the move is deferred
// until that name is durable.
func (d *Disk) commitSynced(c *change) {
	if c.from != nil && c.to != nil && !c.done {
		for up := c.to.dir; up != d.root; up = up.dir.parent {
			if named := up.dir.named; named != nil && !named.done {
				named.waiters = append(named.waiters, c)
				return
			}
		}
	}
	d.commit(c)
}

// commitDir commits every transaction whose result is in dir, as SyncDir guarantees.
func (d *Disk) commitDir(dir *inode) {
	for _, c := range dir.dir.pending {
		if c.to == nil || c.to.dir == dir {
			d.commitSynced(c)
		}
	}
	dir.dir.pending = stillPending(dir.dir.pending)
	d.trim()
}

// commitAll commits everything.
func (d *Disk) commitAll() {
	for _, c := range d.log {
		d.commit(c)
		for _, p := range c.places() {
			p.dir.dir.pending = nil
		}
	}
	d.log = nil
}

// commitOldest commits the n oldest transactions.
func (d *Disk) commitOldest(n int) {
	for _, c := range d.log {
		if n <= 0 {
			break
		}
		if !c.done {
			d.commit(c)
			n--
		}
	}
}

// commitAged commits the transactions that are old enough for the kernel's periodic writeback.
func (d *Disk) commitAged() {
	if d.cfg.Writeback == 0 {
		return
	}
	limit := d.age() - d.cfg.Writeback
	for _, c := range d.log {
		if c.at <= limit {
			d.commit(c)
		}
	}
}

// trim drops transactions that are done once they are most of the log.
func (d *Disk) trim() {
	if len(d.log) > 64 && d.numPending < len(d.log)/2 {
		d.log = stillPending(d.log)
	}
}

// stillPending removes the finished transactions from list, in place.
func stillPending(list []*change) []*change {
	kept := list[:0]
	for _, c := range list {
		if !c.done {
			kept = append(kept, c)
		}
	}
	clear(list[len(kept):])
	return kept
}
