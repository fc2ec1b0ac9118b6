package diskfile

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"apus/impl/host"
	"apus/impl/policy"
	"apus/impl/swift"
)

// This file packs the tombstones of a device that is not alone in its ring.

const (
	// noTablesLease is how long a process relies on having found no directory of tables.
	noTablesLease = time.Second
	// A device is short of inodes while less than 1/shortShare are free, and for shortPeriod afterwards.
	shortShare  = 10
	shortPeriod = time.Hour
)

// mayHaveTables is false if no process can have packed a tombstone before the call.
func (d *Device) mayHaveTables() bool {
	if !d.noTables.Load() {
		return true
	}
	if since := d.noTablesSince.Load(); since != nil && since.Elapsed() < noTablesLease {
		return false
	}
	now := host.StartStopwatch()
	_, err := d.fs.Stat(d.packedDir())
	if notExist(err) {
		d.noTablesSince.Store(&now)
	} else if err == nil {
		d.noTables.Store(false)
	}
	return !notExist(err)
}

// announceTable returns once all processes look for the table.
func (d *Device) announceTable(ctx context.Context, p *policy.Policy) error {
	if _, err := d.fs.Stat(d.namesFile(p)); !notExist(err) {
		return err
	}
	if _, err := d.makeDir(d.packedDir()); err != nil {
		return err
	}
	if err := d.fs.SyncDir(d.Path); err != nil {
		return err
	}
	return host.Sleep(ctx, noTablesLease)
}

// ShortOfInodes reports whether the device should pack its tombstones.
func (d *Device) ShortOfInodes() bool {
	if st, err := d.fs.StatFS(d.Path); err == nil && st.FilesFree < st.Files/shortShare {
		now := host.StartStopwatch()
		d.lastShort.Store(&now)
	}
	last := d.lastShort.Load()
	return last != nil && last.Elapsed() < shortPeriod
}

// LooseTombstones returns the tombstones of a partition that are files. After a search that
// has found none, it searches again only when the partition has changed.
func (d *Device) LooseTombstones(ctx context.Context, p *policy.Policy, partition uint32) ([]Tombstone, error) {
	part := d.partitionDir(p, partition)
	sum, err := d.HashSum(ctx, p, partition)
	if last, _ := d.allPacked.Load(part); err != nil || last == sum.Sum {
		return nil, err
	}
	suffixes, err := d.Suffixes(p, partition)
	if err != nil {
		return nil, err
	}
	var found []Tombstone
	for _, suffix := range suffixes {
		for o, err := range d.inSuffix(p, partition, suffix) {
			if err = errors.Join(err, ctx.Err()); err != nil {
				return nil, err
			}
			if have, err := o.State(); err == nil && have.Tombstone != nil {
				found = append(found, Tombstone{o.hash, have.Tombstone.Timestamp})
			}
		}
	}
	if len(found) == 0 && sum.Sum != "" {
		d.allPacked.Store(part, sum.Sum)
	}
	return found, nil
}

// PackReplicated is PackTombstones for any device of a strong replicated policy whose ring has the
// given power. It keeps the names too, so that replication sees no difference.
func (d *Device) PackReplicated(ctx context.Context, p *policy.Policy, power int, found []Tombstone) error {
	const op = "diskfile.PackReplicated"
	if err := d.announceTable(ctx, p); err != nil {
		return wrapError(op, d.packedDir(), err)
	}
	named, changed := map[Tombstone]swift.Path{}, suffixSet{}
	for _, t := range found {
		o := d.ObjectByHash(p, partitionAt(t.Hash, power), t.Hash)
		md, err := o.MetadataOf(FormatName(t.Timestamp, ExtTombstone, swift.Timestamp{}))
		if err == nil && o.verifyName(md[KeyName]) == nil { // otherwise it is superseded, or left to the auditor
			named[t] = o.Path
			changed.add(t.Hash, power)
		}
	}
	err := d.editNamed(ctx, p, power, func(table packedTable, names map[swift.Hash]swift.Path) {
		size := 0
		for _, name := range names {
			size += len(name.String())
		}
		for _, t := range found {
			if name, ok := named[t]; ok && size < maxNamesSize && d.addTo(table, t) {
				names[t.Hash] = name
				size += len(name.String())
			}
		}
	})
	if err != nil {
		return wrapError(op, d.packedFile(p), err)
	}
	return changed.each(func(partition uint32, suffixes []string) error {
		_, err := d.Hashes(ctx, p, partition, suffixes) // it removes their files
		return err
	})
}

var errOutdatedPower = errors.New("the tombstones were packed under a higher partition power than that of the ring")

// AlignPacked assigns the packed tombstones to the partitions of a ring with the given power.
func (d *Device) AlignPacked(ctx context.Context, p *policy.Policy, power int) error {
	due := false
	err := d.readNames(p, func(r *namesReader) error {
		due = r.size > namesHeaderSize && r.header.power() != power
		return nil
	})
	if due {
		err = d.editNamed(ctx, p, power, func(packedTable, map[swift.Hash]swift.Path) {})
	}
	return wrapError("diskfile.AlignPacked", d.namesFile(p), err)
}

// TidyPacked frees the space of expired packed tombstones, and drops those with damaged names. It reads all names.
func (d *Device) TidyPacked(ctx context.Context, p *policy.Policy, power int) error {
	due := false
	err := d.readNames(p, func(r *namesReader) (err error) {
		if due = r.size > namesHeaderSize && d.expired(r.modified); !due {
			due, err = r.damaged()
		}
		return err
	})
	if due {
		err = d.editNamed(ctx, p, power, func(packedTable, map[swift.Hash]swift.Path) {})
	}
	return wrapError("diskfile.TidyPacked", d.namesFile(p), err)
}

// dropUnnamed drops the records without a name if the names are damaged, so that peers send them again.
// It must finish before the names are rewritten, which hides the damage.
func (d *Device) dropUnnamed(ctx context.Context, p *policy.Policy, power int) error {
	damaged := false
	err := d.readNames(p, func(r *namesReader) (err error) { damaged, err = r.damaged(); return err })
	if !damaged {
		return err
	}
	return d.editPacked(ctx, d.packedFile(p), func(table packedTable) error {
		return d.readNames(p, func(r *namesReader) error {
			unnamed, left := maps.Clone(table), suffixSet{}
			if err := r.scan(namesHeaderSize, func(hash swift.Hash, _ swift.Path) bool { delete(unnamed, hash); return true }); err != nil {
				return err
			}
			for _, hash := range slices.SortedFunc(maps.Keys(unnamed), compareHashes) {
				delete(table, hash)
				left.add(hash, power)
			}
			d.m.host.Log.Error("tombstones are lost, because their names are damaged", "path", d.namesFile(p), "count", len(unnamed))
			return d.invalidateMoved(p, left, nil)
		})
	})
}

// editNamed changes a table and its names. The names are written first, because one without a record means nothing.
func (d *Device) editNamed(ctx context.Context, p *policy.Policy, power int, edit func(packedTable, map[swift.Hash]swift.Path)) error {
	if err := d.dropUnnamed(ctx, p, power); err != nil {
		return err
	}
	return d.editPacked(ctx, d.packedFile(p), func(table packedTable) error {
		names, left, entered, before := map[swift.Hash]swift.Path{}, suffixSet{}, suffixSet{}, power
		err := d.readNames(p, func(r *namesReader) error {
			before = r.header.power()
			return r.scan(namesHeaderSize, func(hash swift.Hash, name swift.Path) bool {
				if table[hash].IsZero() {
					left.add(hash, before)
				} else if names[hash] = name; before != power {
					left.add(hash, before)
					entered.add(hash, power)
				}
				return true
			})
		})
		if err != nil {
			return err
		}
		if before > power && len(names) > 0 {
			return errOutdatedPower
		}
		edit(table, names)
		if err := d.invalidateMoved(p, left, entered); err != nil {
			return err
		}
		if err := host.ReplaceFile(d.fs, d.namesFile(p), encodeNames(power, names)); err != nil {
			return err
		}
		return d.invalidateMoved(p, left, entered) // a rehash may have intervened
	})
}

// invalidateMoved invalidates the suffixes that tombstones leave or enter. A partition is replicated only if it has a directory.
func (d *Device) invalidateMoved(p *policy.Policy, left, entered suffixSet) error {
	invalidate := func(partition uint32, suffixes []string) error { return d.InvalidateSuffixes(p, partition, suffixes) }
	return errors.Join(left.each(invalidate), entered.each(func(partition uint32, suffixes []string) error {
		part := d.partitionDir(p, partition)
		_, err := d.makeDir(part)
		return errors.Join(err, d.syncDirs(part), invalidate(partition, suffixes))
	}))
}

// purgePacked drops the packed tombstones that the remote states cover, and returns their number.
func (d *Device) purgePacked(ctx context.Context, p *policy.Policy, partition uint32, objects []RemoteState) (int64, error) {
	view := d.packedView(p, partition)
	if err := view.refresh(); err != nil {
		return 0, err
	}
	if !slices.ContainsFunc(objects, func(e RemoteState) bool { return slices.Contains(view.bySuffix[e.Hash.Suffix()], e.Hash) }) {
		return 0, nil
	}
	var purged int64
	err := d.editPacked(ctx, d.packedFile(p), func(table packedTable) error {
		for _, e := range objects {
			if at, ok := table[e.Hash]; ok && !at.After(e.Data) {
				delete(table, e.Hash)
				purged++
			}
		}
		return nil
	})
	if err != nil {
		return 0, err
	}
	return purged, nil
}

// suffixSet holds suffixes by partition.
type suffixSet map[uint32][]string

func (s suffixSet) add(hash swift.Hash, power int) {
	partition := partitionAt(hash, power)
	s[partition] = append(s[partition], hash.Suffix())
}

// each continues after an error, and returns the first.
func (s suffixSet) each(do func(partition uint32, suffixes []string) error) (err error) {
	for _, partition := range slices.Sorted(maps.Keys(s)) {
		err = cmp.Or(err, do(partition, sortedUnion(nil, s[partition])))
	}
	return err
}
