package health

import (
	"encoding/hex"
	"errors"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"apus/impl/host"
	"apus/impl/storage/diskfile"
	"apus/impl/swift"
)

// Quarantine describes the items that a device has quarantined and that have not been
// restored.
type Quarantine struct {
	// Lost holds their hashes in hexadecimal.
	Lost []string `json:"lost"`
	// Written holds, by hash, the timestamp of each object's newest content, where known.
	Written map[string]string `json:"written,omitempty"`
	// Incomplete means that the quarantine holds further items that could not be identified.
	Incomplete bool `json:"unclear"`
}

// maxQuarantine is the maximum number of quarantined items that are reported individually.
const maxQuarantine = 10000

// quarantinedItem is an object or a database in quarantine.
type quarantinedItem struct {
	name string // its directory, relative to the quarantine directory
	hash string
}

// QuarantineEntry is a replicator's record of a quarantined item.
type QuarantineEntry struct {
	// Changed is the directory's modification time, in Unix microseconds, as of when the item
	// was first seen or was restored. It detects reuse of the name.
	Changed  int64 `json:"changed"`
	Restored bool  `json:"back,omitempty"` // the item has been restored at some point
}

// listQuarantine lists the items in a device's quarantine directory, including those inside
// quarantined suffixes and partitions.
func listQuarantine(fsys host.FS, dir string) (all []quarantinedItem, incomplete bool) {
	const above = 2 // a partition has suffixes, which have hashes
	var list func(below string, depth int)
	list = func(below string, depth int) {
		entries, err := fsys.ReadDir(path.Join(dir, below))
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, host.ErrNotDir) {
			return
		}
		incomplete = incomplete || err != nil
		for _, e := range entries {
			name := path.Join(below, e.Name())
			switch hash := hashOf(e.Name()); {
			case len(all) == maxQuarantine:
				incomplete = true
				return
			case hash != "":
				all = append(all, quarantinedItem{name, hash})
			case depth < above:
				list(name, depth+1)
			}
		}
	}
	list("", 0)
	return all, incomplete
}

// hashOf returns the hash that a directory name starts with, or "". A name followed by a
// timestamp is an unreadable async pending, not an object.
func hashOf(name string) string {
	const digits = 2 * len(swift.Hash{})
	if len(name) < digits || len(name) > digits && name[digits] != '-' || strings.Contains(name, ".") {
		return ""
	}
	if _, err := hex.DecodeString(name[:digits]); err != nil {
		return ""
	}
	return name[:digits]
}

// written returns the timestamp of a quarantined object, or zero if unknown.
func (q *Quarantine) written(hash string) swift.Timestamp {
	at, err := swift.ParseTimestamp(q.Written[hash])
	if err != nil {
		return swift.Timestamp{}
	}
	return at
}

// Replaces reports whether another device's replica, with the timestamp found that Locate
// returned, is at least as new as the quarantined one.
func (q *Quarantine) Replaces(hash, found string) bool {
	at, err := swift.ParseTimestamp(found)
	return err != nil || !at.Before(q.written(hash))
}

// modTime returns a directory's modification time in Unix microseconds.
func modTime(fsys host.FS, dir string) (int64, error) {
	info, err := fsys.Stat(dir)
	if err != nil {
		return 0, err
	}
	return info.ModTime().UnixMicro(), nil
}

// IsHash reports whether text is exactly one hexadecimal hash.
func IsHash(text string) bool { return text != "" && hashOf(text) == text }

// readQuarantine returns the quarantined items that, according to the replicator's record,
// have not been restored.
func readQuarantine(fsys host.FS, dir string, recorded map[string]QuarantineEntry) (q Quarantine) {
	all, incomplete := listQuarantine(fsys, dir)
	q.Incomplete = incomplete
	for _, one := range all {
		if a := recorded[one.name]; a.Restored {
			if now, err := modTime(fsys, path.Join(dir, one.name)); err == nil && now == a.Changed {
				continue
			}
		}
		if neverCommitted(fsys, path.Join(dir, one.name)) {
			continue
		}
		q.Lost = append(q.Lost, one.hash)
		if content, _ := newest(fsys, path.Join(dir, one.name)); content.After(q.written(one.hash)) {
			if q.Written == nil {
				q.Written = map[string]string{}
			}
			q.Written[one.hash] = content.Internal()
		}
	}
	slices.Sort(q.Lost)
	q.Lost = slices.Compact(q.Lost)
	return q
}

// neverCommitted reports whether a directory holds only non-durable fragments, as a failed upload leaves them.
// If the upload was committed elsewhere, the devices with durable fragments account for the object.
func neverCommitted(fsys host.FS, dir string) bool {
	entries, err := fsys.ReadDir(dir)
	return err == nil && len(entries) > 0 && !slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
		n, valid := diskfile.ParseName(e.Name())
		return !valid || !n.EC || n.Durable
	})
}

// trackQuarantine updates the entries for the quarantined items. It remembers which have been
// restored, because a restored item may later be deleted and reclaimed. present lists the
// device's partitions, sorted.
func (l *Recorder) trackQuarantine(device string, policy int, present []uint32, before map[string]QuarantineEntry) map[string]QuarantineEntry {
	data := datadir(l.kind, policy)
	dir := path.Join(device, "quarantined", data)
	all, incomplete := listQuarantine(l.host.FS, dir)
	if len(all) == 0 && !incomplete {
		return nil
	}
	now := make(map[string]QuarantineEntry, len(all))
	if incomplete { // keep entries that the listing may have missed
		maps.Copy(now, before)
	}
	for _, one := range all {
		at, err := modTime(l.host.FS, path.Join(dir, one.name))
		a, known := before[one.name]
		if err == nil && (!known || a.Restored && a.Changed != at) {
			a = QuarantineEntry{Changed: at}
		}
		if !a.Restored && slices.ContainsFunc(candidateDirs(one.hash, present), func(place string) bool {
			return l.isRestored(path.Join(dir, one.name), path.Join(device, data, place), time.UnixMicro(a.Changed))
		}) {
			a = QuarantineEntry{Changed: at, Restored: true}
		}
		now[one.name] = a
	}
	return now
}

// candidateDirs returns the directories in which a hash may be stored among the existing
// partitions. It tries every partition power, because the ring is not known here.
func candidateDirs(hash string, present []uint32) (all []string) {
	const bits = 32
	first, err := strconv.ParseUint(hash[:bits/4], 16, bits)
	if err != nil {
		return nil
	}
	last := uint32(0)
	for power := range bits + 1 {
		p := uint32(first >> (bits - power))
		if _, there := slices.BinarySearch(present, p); there && (power == 0 || p != last) {
			all = append(all, path.Join(strconv.FormatUint(uint64(p), 10), hash[len(hash)-3:], hash))
		}
		last = p
	}
	return all
}

// creationSpread is how much later than the first replica of a database one request may create the others.
const creationSpread = time.Second

// isRestored reports whether the directory place holds the quarantined item or a newer
// version. An older version does not count, nor does a database that was created more than
// creationSpread after the quarantined one last changed, which lacks its rows.
func (l *Recorder) isRestored(quarantined, place string, changed time.Time) bool {
	if l.kind != Objects {
		changed = changed.Add(creationSpread)
		if _, err := l.host.FS.Stat(place); err != nil || l.CreatedAt == nil {
			return false
		}
		made, err := l.CreatedAt(path.Join(place, path.Base(place)+".db"))
		return err == nil && !made.After(changed)
	}
	content, last := newest(l.host.FS, place)
	if content.IsZero() {
		return false
	}
	lostContent, lostLast := newest(l.host.FS, quarantined)
	// The tombstone of a version is dated just after its data, and so can be older than its metadata.
	return !content.Before(lostContent) && (!last.Before(lostLast) || l.isDeleted(place, content))
}

// isDeleted reports whether an object's directory has a tombstone with the timestamp at.
func (l *Recorder) isDeleted(dir string, at swift.Timestamp) bool {
	_, err := l.host.FS.Stat(path.Join(dir, at.Internal()+diskfile.ExtTombstone))
	return err == nil
}

// newest returns the timestamp of an object's newest content or tombstone, and that of its
// newest file of any kind. Both are zero if there are no files. A fragment counts only if its
// name or a .durable file marks it as confirmed.
func newest(fsys host.FS, dir string) (content, last swift.Timestamp) {
	entries, err := fsys.ReadDir(dir)
	if err != nil {
		return content, last
	}
	for _, e := range entries {
		n, part := diskfile.ParseName(e.Name())
		if !part || n.EC && !n.Durable {
			continue
		}
		if n.Ext != diskfile.ExtMeta && content.Before(n.Timestamp) {
			content = n.Timestamp
		}
		if last.Before(n.Timestamp) {
			last = n.Timestamp
		}
	}
	return content, last
}
