package listing

import (
	"time"

	"apus/impl/swift"
	"apus/impl/swift/versioned"
)

// This file decides which version of a key is listed as the latest. latest_read.go makes the reads that this needs.

const (
	// maxUploadTime is the default of the object servers' max_upload_time. A version ID is the time at which its upload began.
	maxUploadTime = 24 * time.Hour
	// usualWriteTime is the age up to which a version is likely to belong to a write in progress.
	usualWriteTime = 10 * time.Second
)

// keyRows summarizes the rows that a listing has read for a key with versions.
type keyRows struct {
	key string
	// listed is the row in the bucket. Its timestamps include POSTs.
	listed versioned.Current
	// top is the ID of the newest row in the versions container.
	top         swift.Timestamp
	topIsMarker bool
	// partial reports that the page begins or ends within the key, which may have newer rows.
	partial bool
	// linkUnread reports that the listing of the bucket may not have covered the key.
	linkUnread bool
}

// agree reports whether the key's row in the bucket and its newest row in the versions container fit together, as they
// do when nobody is writing the key. If so, the listing can trust the rows, and need not read the key itself. strong
// tells whether the policy is strongly consistent.
func (k *keyRows) agree(strong bool, now time.Time) bool {
	age := now.Sub(k.top.Time())
	switch {
	case k.listed.Linked:
		return k.listed.ID == k.top || k.partial && k.listed.ID.After(k.top)
	case k.listed.Plain: // without a record, a POST can date the row after an upload in progress
		return k.listed.ID.After(k.top) && (strong || age > maxUploadTime)
	case k.linkUnread:
		return false
	}
	// The bucket has no row for the key, so the newest row should be a delete marker. In an eventual policy that is not
	// enough: an upload may have followed the read of the bucket, and the marker's DELETE can still be refused. A
	// marker that is not the newest row can then also be current. So the marker must be older than a usual write takes,
	// and the page must have the key's newest rows.
	settled := age > usualWriteTime && !k.partial
	return k.topIsMarker && (strong || settled)
}

// reachedBy reports whether actual, the state that has been read from the key, reflects the write of the newest listed
// row or a later write. If not, that write is unfinished or has failed, or its version has been deleted since.
func (k *keyRows) reachedBy(actual versioned.Current) bool {
	return !actual.ID.Before(k.top) && (!actual.Absent() || k.topIsMarker)
}

// keyView says how the rows of a key are listed.
type keyView struct {
	// shown is the state that the listing shows, and actual the one that has been read from the key, if any.
	shown, actual versioned.Current
	// Versions after pendingAfter are about to be current, unless their writes fail. It is zero if there can be none.
	pendingAfter swift.Timestamp
	// Versions after deletedAfter are not in the shown state, mostly because they have been deleted since. It may be zero.
	deletedAfter swift.Timestamp
}

// view decides how to list a key whose rows do not agree. actual is the state of the key, read after the rows. newest
// is the ID of the key's newest row in the versions container, or zero if there is none. The caller has read it after
// actual, or passes k.top.
func (k *keyRows) view(actual versioned.Current, newest swift.Timestamp, strong bool, now time.Time) keyView {
	if k.listed.Modified.Ticks() > actual.Modified.Ticks() && !strong { // the object may be only on handoff nodes
		actual = k.listed
	}
	v := keyView{shown: actual, actual: actual}
	if !k.partial && k.lacks(actual, newest) { // so all listed versions are noncurrent, and an earlier state is safe to show
		if v.shown = k.listed; !k.listed.ID.After(k.top) {
			v.shown = versioned.Current{Linked: true, ID: k.top}
		}
	} else if newest.Before(k.top) {
		v.deletedAfter = swift.NewTimestamp(newest.Ticks(), newest.Offset()+1)
	}
	if !strong {
		v.pendingAfter = swift.NewTimestamp(max(lastApplied(actual).Ticks(), swift.TimestampOf(now.Add(-maxUploadTime)).Ticks()), 0)
	}
	return v
}

// lacks reports whether the listed rows lack the key's current object or delete marker, as when that was written after
// they were read. The arguments are those of view.
func (k *keyRows) lacks(actual versioned.Current, newest swift.Timestamp) bool {
	switch {
	case actual.Plain:
		return !k.listed.Plain
	case actual.Linked:
		return actual.ID.After(k.top)
	}
	return newest.After(k.top) && actual.ID.After(k.top)
}

// lastApplied returns the ID up to which a key in the state c has no pending writes. A version with a later ID may
// belong to an unfinished write that will still make it current. The result is never zero, which keyView takes to mean
// "none".
func lastApplied(c versioned.Current) swift.Timestamp {
	if c.Linked && c.Written.IsMovedLink() { // a write that loses to it repairs the link
		return c.ID
	}
	return swift.NewTimestamp(max(c.Written.Ticks(), 1), 0)
}

// pending reports whether a version may be about to be current.
func (v *keyView) pending(id swift.Timestamp) bool {
	return !v.pendingAfter.IsZero() && id.After(v.pendingAfter)
}

// deleted reports whether the row of a version is out of date, mostly because the version has been deleted since it was
// listed.
func (v *keyView) deleted(id swift.Timestamp) bool {
	return !v.deletedAfter.IsZero() && id.After(v.deletedAfter) && !v.shown.LinksTo(id)
}

// latest reports whether a version or delete marker is current or about to be. For a key without a current object, each
// API may list another marker as the latest; see page.latestDeleteMarkers and s3Listing.isLatest.
func (v *keyView) latest(id swift.Timestamp, marker bool) bool {
	switch {
	case v.shown.LinksTo(id), v.pending(id):
		return true
	case v.actual.ID != id:
		return false
	case v.actual.Plain: // this is its copy, which stands in for a missing row
		return !v.shown.Plain
	}
	return marker // its DELETE has removed the link, so any newer row is that of a failed write
}

// currentOfRow interprets a row of the bucket, which showLink has not changed yet. hidden is the versions container.
func currentOfRow(row Entry, hidden string) versioned.Current {
	cur := versioned.Current{Plain: true}
	if t, err := time.Parse("2006-01-02T15:04:05", row.Text("last_modified")); err == nil {
		cur.ID, cur.Modified = swift.TimestampOf(t), swift.TimestampOf(t)
	}
	name, _ := linkTarget(row, hidden)
	if _, id, ok := versioned.ParseName(name); ok {
		cur.Plain, cur.Linked, cur.ID = false, true, id
	}
	cur.Written = cur.ID
	return cur
}

// summarize returns a keyRows for each key that has rows in versions, a page of the versions container. names are the
// bucket's rows for at least those keys.
func summarize(names, versions []Entry, hidden string) (keys []keyRows) {
	rows := make(map[string]Entry, len(names))
	for _, row := range names {
		rows[row.Text("name")] = row
	}
	for _, row := range versions {
		key, id, ok := versioned.ParseName(row.Text("name"))
		if !ok {
			continue
		}
		if len(keys) == 0 || keys[len(keys)-1].key != key {
			if keys = append(keys, keyRows{key: key}); rows[key] != nil {
				keys[len(keys)-1].listed = currentOfRow(rows[key], hidden)
			}
		}
		if k := &keys[len(keys)-1]; id.After(k.top) { // the listing may be reversed
			k.top, k.topIsMarker = id, row.IsMarker()
		}
	}
	return keys
}
