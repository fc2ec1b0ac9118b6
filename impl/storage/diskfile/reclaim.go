package diskfile

import (
	"path"
	"slices"
	"strings"

	"apus/impl/rare"
	"apus/impl/swift"
)

// isPastReclaimAge reports whether a timestamp is older than reclaim_age.
func (d *Device) isPastReclaimAge(t swift.Timestamp) bool {
	return d.m.host.ConfirmsAge(t.Time(), d.m.cfg.ReclaimAge)
}

// expired reports whether a tombstone has been kept for reclaim_age. A backdated tombstone's
// age is measured from when it was written; see swift.Timestamp.BackdatedAt.
func (d *Device) expired(tombstone swift.Timestamp) bool {
	return d.isPastReclaimAge(tombstone.DeletedAt())
}

// guardsLog reports whether replaying a write-ahead log could restore a file that the tombstone
// supersedes. The tombstone must then stay, because nothing else voids that record. The logs of all
// processes count. A segment that holds the tombstone too is harmless: replay restores both.
func (o *Object) guardsLog(tombstone *Name) bool {
	d := o.dev
	var restoring, deleting []string // segments
	err := d.logIndex.Find(strings.TrimPrefix(o.Dir, d.Path+"/"), func(segment string, record []byte) {
		r, _ := parseRecord(record) // it has a key
		switch n, _ := ParseName(path.Base(r.file)); {
		case n.File == tombstone.File:
			deleting = append(deleting, segment)
		case n.Ext == ExtData && !n.Timestamp.After(tombstone.Timestamp):
			restoring = append(restoring, segment)
		}
	})
	guards := err != nil || d.log.ReplayPending() ||
		slices.ContainsFunc(restoring, func(s string) bool { return !slices.Contains(deleting, s) })
	rare.ReclaimPutOff.HitIf(guards)
	return guards
}

// hashDirOf returns the hash directory, below the device, that a log record writes to.
func hashDirOf(record []byte) string {
	r, err := parseRecord(record)
	if err != nil {
		return ""
	}
	return path.Dir(r.file)
}

// Reclaimable reports whether a tombstone is so old that other devices may have removed theirs.
func (d *Device) Reclaimable(tombstone swift.Timestamp) bool { return d.expired(tombstone) }
