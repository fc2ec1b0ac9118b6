package diskfile

import (
	"context"
	"encoding/binary"
	"errors"
	"io/fs"
	"path"
	"slices"
	"strconv"

	"apus/impl/assert"
	"apus/impl/host"
	"apus/impl/policy"
	"apus/impl/rare"
	"apus/impl/swift"
)

// partitionAt returns the partition of a hash in a ring with 1<<power partitions.
func partitionAt(hash swift.Hash, power int) uint32 {
	return uint32(uint64(binary.BigEndian.Uint32(hash[:4])) >> (32 - min(max(power, 0), 32)))
}

// IsOtherLink reports whether an object found in a partition of a ring with the given power
// belongs there under the previous or the next power, and not under that one.
func IsOtherLink(hash swift.Hash, partition uint32, power int) bool {
	return partitionAt(hash, power) != partition && (partitionAt(hash, power-1) == partition || partitionAt(hash, power+1) == partition)
}

// neighbors returns the partitions that hold a hash under the powers just below and above those
// that put it into the given partition.
func neighbors(hash swift.Hash, partition uint32) (out []uint32) {
	for power := range 32 {
		switch low, high := partitionAt(hash, power), partitionAt(hash, power+1); {
		case low != partition && high == partition:
			out = append(out, low)
		case low == partition && high != partition:
			out = append(out, high)
		}
	}
	return out
}

// partition returns the number of the object's partition directory.
func (o *Object) partition() uint32 {
	n, _ := strconv.ParseUint(path.Base(o.partitionDir()), 10, 32) // any other name holds no replicated object
	return uint32(n)
}

// inPartition returns a handle for the same object in another partition.
func (o *Object) inPartition(partition uint32) *Object {
	other := o.dev.ObjectByHash(o.Policy, partition, o.hash)
	other.Path = o.Path
	return other
}

// counterpart returns the location at which a node with the adjacent ring of a partition power
// increase looks for the object, and the files there. It returns no files if there is no increase.
func (o *Object) counterpart() (other *Object, files []string, err error) {
	if o.NextPartPower == 0 {
		return nil, nil, nil
	}
	for _, power := range []int{o.NextPartPower, o.NextPartPower - 1} {
		if partition := partitionAt(o.hash, power); partition != o.partition() {
			other = o.inPartition(partition)
			files, err = other.durableFiles()
			break
		}
	}
	return other, files, err
}

// durableFiles lists the hash directory without the writes that are still in progress.
func (o *Object) durableFiles() ([]string, error) {
	if len(o.dev.log.PendingFiles(o.Dir)) > 0 {
		return nil, swift.E("diskfile.Open", o.Dir, swift.NoDevice, errReplayPending)
	}
	if err := o.syncFailedWrites(); err != nil {
		return nil, err
	}
	files, err := o.list()
	return o.visible(files), err
}

// lacking returns those of theirs, the files of another location, that would be current if they
// were added to own. They are sorted, so that a .data file precedes its .meta files.
func (o *Object) lacking(own, theirs []string) (out []string) {
	all := slices.Compact(slices.Sorted(slices.Values(slices.Concat(own, theirs))))
	for _, file := range all {
		n, ok := ParseName(file)
		if !ok || slices.Contains(own, file) || o.obsolete(all, file) {
			continue
		}
		sameTime := func(f string) bool { m, _ := ParseName(f); return m.EC && m.Timestamp == n.Timestamp }
		if n.EC && !n.Durable && slices.ContainsFunc(own, sameTime) { // it may be of a body that a later write replaced
			continue
		}
		out = append(out, file)
	}
	return out
}

// readLocation returns the handle through which to read the object. During a partition power
// increase it first links the files that only the other location has. If the device cannot be
// written to, it returns the location with the last write.
func (o *Object) readLocation() (*Object, error) {
	other, theirs, err := o.counterpart()
	if unlistable(err) { // the auditor quarantines it
		return o, nil
	}
	if err != nil || len(theirs) == 0 {
		return o, err
	}
	own, err := o.list()
	if err != nil || len(o.lacking(o.withPendingReplay(own), theirs)) == 0 {
		return o, nil // opening the object deals with the error
	}
	defer o.lock()()
	for range openAttempts {
		if err = o.mergeFrom(other); !notExist(err) { // the relinker may be moving the files
			break
		}
	}
	if err != nil && o.lastWrite(theirs).After(o.lastWrite(own)) {
		return other, nil
	}
	return o, nil
}

// mergeFrom durably links the current files of another location that this one lacks. The caller
// holds the object's lock.
func (o *Object) mergeFrom(other *Object) error {
	o.assertLocked()
	theirs, err := other.durableFiles()
	if err != nil {
		return err
	}
	own, err := o.list()
	if err != nil {
		return err
	}
	missing := o.lacking(o.withPendingReplay(slices.Clip(own)), theirs)
	for _, file := range missing {
		if err := other.syncFile(file); err != nil { // the write-ahead log would restore only the first link
			return err
		}
		if err := other.linkInto(o, file); err != nil {
			return err
		}
		rare.LinkedOnDemand.Hit()
	}
	if len(missing) > 0 {
		o.cleanup(append(own, missing...))
	}
	return nil
}

func (o *Object) syncFile(name string) error {
	f, err := o.dev.fs.OpenFile(path.Join(o.Dir, name), host.ReadOnly, 0)
	if err != nil {
		return err
	}
	defer f.Close() // only read from
	return f.Sync()
}

// lastWriteAnywhere is lastWrite for files together with those of the object's other location.
func (o *Object) lastWriteAnywhere(files []string) (swift.Timestamp, error) {
	_, theirs, err := o.counterpart()
	return o.lastWrite(append(slices.Clip(files), o.lacking(files, theirs)...)), err
}

// unlinkElsewhere removes the other links that a partition power increase has made to files that
// are about to be quarantined. They would otherwise be linked back.
func (o *Object) unlinkElsewhere(corrupt []string) error {
	if len(corrupt) == 0 {
		return nil
	}
	for _, partition := range neighbors(o.hash, o.partition()) {
		other := o.inPartition(partition)
		theirs, err := other.list()
		if err != nil && !unlistable(err) {
			return err
		}
		theirs = slices.DeleteFunc(theirs, func(f string) bool { return !slices.Contains(corrupt, f) })
		if len(theirs) > 0 && o.sharesInodes(other, theirs) {
			if err := other.removeDurably(theirs); err != nil {
				return err
			}
		}
	}
	return nil
}

// sharesInodes reports whether files are hard links between two locations. A file with the same name
// may be an intact copy, such as one that the write-ahead log has restored.
func (o *Object) sharesInodes(other *Object, files []string) bool {
	for _, name := range files {
		f, err := o.dev.fs.OpenFile(path.Join(o.Dir, name), host.ReadOnly, 0)
		if err != nil {
			return false
		}
		same, err := f.Is(path.Join(other.Dir, name))
		if _ = f.Close(); err != nil || !same { // only read from
			return false
		}
	}
	return true
}

// removeDurably removes files of the object, newest first, and then its directory if that is empty.
func (o *Object) removeDurably(files []string) error {
	if err := o.invalidate(); err != nil {
		return err
	}
	for _, file := range slices.Backward(slices.Sorted(slices.Values(files))) {
		if err := o.dev.fs.Remove(path.Join(o.Dir, file)); err != nil && !notExist(err) {
			return err
		}
	}
	if err := o.dev.syncDirs(o.Dir); err != nil && !notExist(err) {
		return err
	}
	if o.dev.removeDir(o.Dir) {
		o.dev.removeDir(o.suffixDir())
	}
	return o.invalidate() // the suffix may have been hashed meanwhile
}

// OtherLinks groups those of a partition's objects that also exist under an adjacent partition
// power by their partition there.
func (d *Device) OtherLinks(p *policy.Policy, partition uint32, objects []RemoteState) map[uint32][]RemoteState {
	out := map[uint32][]RemoteState{}
	for _, e := range objects {
		for _, other := range neighbors(e.Hash, partition) {
			if _, err := d.fs.Stat(d.ObjectByHash(p, other, e.Hash).Dir); !errors.Is(err, fs.ErrNotExist) && !unlistable(err) {
				out[other] = append(out[other], e)
			}
		}
	}
	return out
}

// MergeInto links into a partition, of a ring with the given power, the current files that its
// objects have only under the previous power or, during an increase, the next.
func (d *Device) MergeInto(ctx context.Context, p *policy.Policy, partition uint32, power int, increasing bool) error {
	sources := []uint32{partition / 2}
	if increasing {
		sources = append(sources, 2*partition, 2*partition+1)
	}
	for _, from := range sources {
		err := d.forEachOtherLink(ctx, p, from, power, func(link, home *Object) error {
			if home.partition() != partition {
				return nil
			}
			return home.mergeFrom(link)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// MoveOtherLinks moves the files that a partition power increase has left in a partition to where
// a ring with the given power puts them. Files of the next power are never moved, because that
// ring may be outdated; only the redundant ones, which a canceled increase leaves, are removed.
func (d *Device) MoveOtherLinks(ctx context.Context, p *policy.Policy, partition uint32, power int) error {
	return d.forEachOtherLink(ctx, p, partition, power, func(link, home *Object) error {
		if link.partition() == partitionAt(link.hash, power+1) {
			// A relinker with a newer ring may be about to remove the other link.
			exclusive, err := d.Relinker(p, RelinkOptions{})
			if errors.Is(err, host.ErrWouldBlock) {
				return nil
			} else if err != nil {
				return err
			}
			defer exclusive.Close()
			return link.removeRedundant(home)
		}
		files, err := link.durableFiles() // before the merge, which may miss a later file
		if err == nil {
			err = home.mergeFrom(link)
		}
		if err == nil && len(files) > 0 {
			err = d.syncDirs(home.Dir) // another process may have made the links
		}
		if err != nil {
			return err
		}
		if err := assert.Check(link.Dir != home.Dir, "a link is removed only outside its object's partition", link.Dir); err != nil {
			return err
		}
		return link.removeDurably(files)
	})
}

// forEachOtherLink calls visit, with the object's lock held, for each hash directory of a
// partition for which IsOtherLink is true. home is its location under the given power.
func (d *Device) forEachOtherLink(ctx context.Context, p *policy.Policy, partition uint32, power int, visit func(link, home *Object) error) error {
	suffixes, err := d.Suffixes(p, partition)
	if err != nil && !unlistable(err) {
		return err
	}
	for _, suffix := range suffixes {
		for o, err := range d.inSuffix(p, partition, suffix) {
			if unlistable(err) { // the auditor quarantines it
				continue
			}
			if err = errors.Join(err, ctx.Err()); err == nil && IsOtherLink(o.hash, partition, power) {
				unlock := o.lock()
				err = visit(o, o.inPartition(partitionAt(o.hash, power)))
				unlock()
			}
			if err != nil {
				return wrapError("diskfile.Relink", d.partitionDir(p, partition), err)
			}
		}
	}
	return nil
}

// OwnSuffixes is Suffixes without those that hold nothing but the links of another partition power.
func (d *Device) OwnSuffixes(p *policy.Policy, partition uint32, power int) ([]string, error) {
	suffixes, err := d.Suffixes(p, partition)
	packed := d.packedView(p, partition)
	return slices.DeleteFunc(suffixes, func(suffix string) (onlyLinks bool) {
		for o, err := range d.inSuffix(p, partition, suffix) {
			if onlyLinks = err == nil && IsOtherLink(o.hash, partition, power); !onlyLinks {
				break
			}
		}
		if !onlyLinks || packed.refresh() != nil {
			return false
		}
		holds, err := packed.holds(suffix)
		return err == nil && !holds
	}), err
}
