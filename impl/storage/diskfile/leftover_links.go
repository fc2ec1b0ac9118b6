package diskfile

import (
	"context"
	"log/slog"
	"path"
	"slices"

	"apus/impl/policy"
	"apus/impl/swift"
)

// A request or a ring without a next partition power is no proof that an object has one location.
// The sender's ring may be outdated, and the device may have missed a step of the relinker.

// otherWrite is the last PUT or DELETE of an object under another partition power.
type otherWrite struct {
	at   *Object
	last *Name // nil if there is none
}

// lastWriteElsewhere returns the object's last write under the powers next to that of a request. A
// device that has missed the relinker has it only under the previous power. A request that began
// before an increase finds later writes only under the next. A directory that cannot be listed is an
// error, because it may hold that write.
func (o *Object) lastWriteElsewhere(power int) (w otherWrite, err error) {
	if o.NextPartPower != 0 { // reading the object merges its other location
		_, _, err = o.counterpart()
		return w, err
	}
	if partitionAt(o.hash, power) != o.partition() {
		return w, nil
	}
	for _, partition := range []uint32{partitionAt(o.hash, power-1), partitionAt(o.hash, power+1)} {
		if partition == o.partition() {
			continue
		}
		other := o.inPartition(partition)
		files, err := other.list()
		if err != nil {
			return w, err
		}
		if files = other.withPendingReplay(files); len(files) == 0 {
			continue
		}
		have := other.classify(other.visible(files))
		if last := have.newest(); last != nil && (w.last == nil || last.Timestamp.After(w.last.Timestamp)) {
			w = otherWrite{other, last}
		}
	}
	return w, nil
}

// supersedes reports whether merging w would change an object whose last write has timestamp t. An
// expired tombstone would be reclaimed at once.
func (w otherWrite) supersedes(t swift.Timestamp) bool {
	if w.last == nil || t.IsZero() && path.Ext(w.last.File) == ExtTombstone && w.at.dev.expired(w.last.Timestamp) {
		return false
	}
	return w.last.Timestamp.After(t)
}

// listLinks is list for a location that the request does not name. A corrupt directory holds no usable
// links, and must not affect objects in other partitions.
func (o *Object) listLinks() ([]string, error) {
	files, err := o.list()
	if unlistable(err) {
		return nil, nil
	}
	return o.withPendingReplay(files), err
}

// clearOtherPowers durably removes the files that a tombstone supersedes under the adjacent
// partition powers, and reports whether none is left. Without the tombstone they would be linked
// back. The caller holds the object's lock.
func (o *Object) clearOtherPowers(tombstone *Name) bool {
	for _, partition := range neighbors(o.hash, o.partition()) {
		other := o.inPartition(partition)
		files, err := other.listLinks()
		files = slices.DeleteFunc(files, func(f string) bool {
			n, ok := ParseName(f)
			return !ok || f == tombstone.File || n.Timestamp.After(tombstone.Timestamp)
		})
		if err == nil && len(files) > 0 {
			if other.guardsLog(tombstone) {
				return false
			}
			err = other.removeDurably(files)
		}
		if err != nil {
			o.dev.m.host.Log.LogAttrs(context.Background(), slog.LevelWarn, "cannot clean up an object's other partition",
				slog.String("path", other.Dir), slog.Any("error", err))
			return false
		}
	}
	return true
}

// removeRedundant removes the files that are hard links to those of home, that home supersedes, or
// that are expired tombstones. The caller holds the object's lock.
func (o *Object) removeRedundant(home *Object) error {
	files, err := o.durableFiles()
	if err != nil {
		return err
	}
	kept, err := home.durableFiles()
	if err != nil {
		return err
	}
	var redundant, rest []string
	for _, f := range files {
		if both := slices.Contains(kept, f); both && o.sharesInodes(home, []string{f}) || !both && o.obsolete(append(slices.Clip(kept), f), f) {
			redundant = append(redundant, f)
		} else {
			rest = append(rest, f)
		}
	}
	if len(rest) > 0 && o.classify(rest).Tombstone == nil { // a .data file keeps its .meta files, and the reverse
		return nil
	}
	if len(redundant) > 0 {
		if err := o.dev.syncDirs(home.Dir); err != nil && !notExist(err) {
			return err
		}
		if err := o.removeDurably(redundant); err != nil {
			return err
		}
	}
	if o.cleanup(rest).Tombstone == nil && len(rest) > 0 {
		return o.invalidate()
	}
	return nil
}

// HasOtherLinks reports whether any of the suffixes may hold a link of another partition power.
func (d *Device) HasOtherLinks(p *policy.Policy, partition uint32, power int, suffixes []string) bool {
	for _, suffix := range suffixes {
		for o, err := range d.inSuffix(p, partition, suffix) {
			if err != nil || IsOtherLink(o.hash, partition, power) {
				return true
			}
		}
	}
	return false
}
