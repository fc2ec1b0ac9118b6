package disk

// Space is an amount of the two things of which a file system can run out.
type Space struct{ Bytes, Inodes int64 }

// Occupy gives the disk a capacity, and lets files that no process sees take all of it but free. Space that is
// freed later stays free.
func (d *Disk) Occupy(capacity, free Space) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.cfg.Size, d.cfg.Inodes = min(max(1, d.used+free.Bytes), capacity.Bytes), min(d.files+free.Inodes, capacity.Inodes)
	d.cfg.occupied = Space{capacity.Bytes - d.cfg.Size, capacity.Inodes - d.cfg.Inodes}
}

// Free returns the space that is left.
func (d *Disk) Free() Space {
	d.mu.Lock()
	defer d.mu.Unlock()
	st := d.statFS()
	return Space{int64(st.Free), int64(st.FilesFree)}
}
