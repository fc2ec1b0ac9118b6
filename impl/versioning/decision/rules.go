package decision

import (
	"net/http"
	"time"

	"apus/impl/client/metaupdate"
	"apus/impl/s3/replication"
	"apus/impl/swift"
	"apus/impl/swift/objectlock"
)

// put makes the staged version current. It keeps the ID under which it was staged if it can. It is copied instead if
// another write has overtaken it, if the caller has chosen its ID, or if versioning is suspended.
func (p *plan) put() Verdict {
	if p.Imported {
		return p.insert()
	} else if !p.Timestamp.IsZero() {
		return p.putAt(p.Timestamp)
	}
	if v := p.check(p.cur); v != Done {
		return v
	}
	if !p.Suspended && p.Staged.ID.After(p.cur.Modified) {
		p.install(p.Staged.ID)
	} else {
		p.install(justAfter(p.Staged.ID, p.cur.Floor))
	}
	return Done
}

// putAt is put for a caller that has chosen the timestamp at, and with it the version ID. The request may be a retry,
// so putAt looks at what is stored under that ID to learn whether an earlier attempt has committed.
func (p *plan) putAt(at swift.Timestamp) Verdict {
	id := at.VersionID()
	earlier, isPlain := p.key.Version(id), p.cur.plain() && p.cur.ID == id
	if isPlain {
		earlier = p.cur
	}
	// overtaken means that this write's link would lose to the key's last write. repeated means that the version ID has
	// been written before.
	overtaken, repeated := !at.Link().After(p.cur.Modified), !earlier.Written.IsZero()
	foreign := repeated && (p.FirstAttempt || earlier.Exists && earlier.Digest != p.Staged.Digest) // the ID is another write's
	replaced := repeated && (overtaken || !earlier.Exists)                                         // the earlier attempt is no longer current
	switch {
	case p.Ordered && foreign:
		return Superseded
	case p.check(p.cur) != Done:
		return p.check(p.cur)
	case p.Ordered && overtaken && !repeated:
		return Superseded
	case replaced && p.If != Condition{}: // the condition holds on a later state
		return Superseded
	case replaced, isPlain:
		p.out.ID, p.out.Null = id, earlier.Null || isPlain
		return Outdated
	case !overtaken:
		p.install(at)
		return Done
	case !p.Suspended: // container sync has delivered an older version
		p.out.ID = id
		p.add(Effect{Action: Copy, Target: id, Source: p.Staged.ID, At: at})
		p.add(Discarding(p.Staged.ID, p.now))
	}
	return Outdated
}

// install adds the effects that make the staged version the current object, with the timestamp at. If at has the staged
// ID, the version only needs its row and the link. Otherwise it is copied, to the new ID or with versioning suspended
// to the key itself, and then discarded.
func (p *plan) install(at swift.Timestamp) {
	v := p.Staged
	v.ID = at.VersionID()
	p.out.ID, p.out.Null = v.ID, p.Suspended
	p.vacate(at)
	switch {
	case p.Suspended: // the null version is a plain object
		expires := http.Header{}
		if deleteAt, ok := p.Header["X-Delete-At"]; ok {
			expires["X-Delete-At"] = deleteAt
		}
		p.add(Effect{Action: Copy, Source: p.Staged.ID, At: at, Header: expiringAfter(expires, at)})
	case v.ID == p.Staged.ID:
		p.add(Effect{Action: List, Target: v.ID, At: at})
		p.link(v, at)
	default:
		p.add(Effect{Action: Copy, Target: v.ID, Source: p.Staged.ID, At: at})
		p.link(v, at)
	}
	if p.keepOneNull(); p.Suspended || v.ID != p.Staged.ID {
		p.add(Discarding(p.Staged.ID, p.now))
	}
}

// insert serves an Imported Put or Delete. It adds a version or delete marker with the caller's ID, and makes it
// current only if it is the newest. The key's link or tombstone can be dated later than all its versions, and so later
// than the new ID. The write that replaces it is then dated just after that link or tombstone.
func (p *plan) insert() Verdict {
	v := p.Staged
	v.ID, v.Marker = p.Timestamp.VersionID(), p.Kind == Delete
	earlier, at := p.key.Version(v.ID), v.ID
	switch isUsed := !earlier.Written.IsZero(); {
	case p.Suspended, p.cur.plain() && p.cur.ID == v.ID:
		return Taken
	case isUsed && (earlier.Exists || !p.Replica):
		return Taken
	case isUsed:
		at = justAfter(v.ID, earlier.Floor)
	}
	newest := p.cur
	if !newest.Exists {
		newest = p.key.Newest(v.ID)
	}
	isCurrent, isLate := !newest.Exists || v.ID.After(newest.ID), v.ID.Ticks() <= p.cur.Floor.Ticks()
	link, tombstone := v.ID.Link(), v.ID.BackdatedAt(p.now)
	if isLate {
		link, tombstone = p.cur.Floor.MovedLink(0), swift.TombstoneAfter(p.cur.Floor, p.now)
	}
	if p.out.ID, p.out.Marker = v.ID, v.Marker; isCurrent {
		p.vacate(link)
	}
	if v.Marker {
		if p.add(Effect{Action: Mark, Target: v.ID, At: at, Header: Header(p.Header)}); isCurrent {
			p.add(Effect{Action: Erase, At: tombstone})
		}
		return Done
	}
	if p.add(Effect{Action: Copy, Target: v.ID, Source: p.Staged.ID, At: at}); isCurrent {
		p.add(Effect{Action: Link, Source: v.ID, At: link, Header: Header(merged(p.Header, v.Link))})
	}
	p.add(Discarding(p.Staged.ID, p.now))
	return Done
}

// Discarding returns the effect that deletes a staged version.
func Discarding(id swift.Timestamp, now time.Time) Effect {
	return Effect{Action: Discard, Target: id, At: swift.TombstoneAfter(id, now)}
}

// delete hides the current object behind a delete marker. With versioning suspended, the Swift API writes no marker.
func (p *plan) delete() Verdict {
	if p.Imported {
		return p.insert()
	} else if v := p.check(p.cur); v != Done {
		return v
	}
	at, withMarker := p.Timestamp, p.S3 || !p.Suspended
	if at.IsZero() {
		at = p.after(p.cur.Floor)
	} else if !at.After(p.cur.Modified) {
		if withMarker && !p.S3 && p.key.Version(at.VersionID()).Written.IsZero() { // container sync has delivered an older deletion
			p.add(Effect{Action: Mark, Target: at.VersionID(), At: at})
		}
		return Outdated
	}
	p.vacate(at)
	if withMarker {
		p.out.ID, p.out.Null, p.out.Marker = at.VersionID(), p.Suspended, true
		p.add(Effect{Action: Mark, Target: p.out.ID, At: at, Null: p.Suspended, Header: Header(p.Header)})
	}
	p.add(Effect{Action: Erase, At: at})
	if withMarker {
		p.keepOneNull()
	}
	return existed(p.cur)
}

// existed returns the verdict for the deletion of o: Done if it existed, and otherwise Absent.
func existed(o Object) Verdict {
	if o.Exists {
		return Done
	}
	return Absent
}

// selected returns the version or plain object that the operation is for, and its Effect.Target: the ID of the version,
// or zero for a plain object. Without a version ID, the operation is for the current object or, with Op.Null, the null
// version.
func (p *plan) selected() (Object, swift.Timestamp) {
	id := p.Version
	switch {
	case !id.IsZero():
	case p.cur.plain():
		return p.cur, id
	case !p.Null && p.cur.Exists:
		id = p.cur.ID
	case p.Null && len(p.key.Nulls()) > 0:
		id = p.key.Nulls()[0]
	default:
		return Object{}, id
	}
	return p.key.Version(id), id
}

// remove deletes a version. If that was the current one, S3 makes the next one current, and Swift none.
func (p *plan) remove() Verdict {
	v, id := p.selected()
	isPlain := id.IsZero() && v.Exists
	next, current := p.successor(v, isPlain || p.cur.linksTo(id))
	allowed := !p.OnlyPlain || isPlain
	switch verdict := p.check(v); {
	case !allowed && v.Exists:
		return Forbidden
	case !allowed:
		return NotFound
	case verdict != Done:
		return verdict
	case current && p.If.Noncurrent:
		return ConditionFailed
	case current:
		p.moveLink(next)
	case p.cur.Linked:
		p.out.Current = p.cur.ID
	}
	p.out.ID, p.out.Marker = v.ID, v.Marker
	if p.Null {
		p.eraseNulls(id)
	}
	if id.IsZero() {
		p.destroy(v, id)
	} else {
		p.erase(v)
	}
	return existed(v)
}

// successor serves the deletion of v. current reports whether v is the key's current version or current delete marker.
// If so, next is the version that takes its place; with the Swift API, none does. linked tells whether v is the plain
// object or the target of the key's link.
func (p *plan) successor(v Object, linked bool) (next Object, current bool) {
	hidesKey := v.Marker || p.Null && !v.Exists // a tombstone without a marker counts as a null marker
	switch {
	case !p.S3:
		return next, linked
	case linked:
		return p.key.Newest(v.ID), true
	case p.cur.Exists || !hidesKey:
		return next, false
	}
	next = p.key.Newest(v.ID)
	// The key has no object. The marker is current if it is the newest version, or if its DELETE wrote the key's
	// tombstone.
	return next, !v.Exists || !next.ID.After(v.ID) || p.cur.ID == v.ID
}

// restore makes a version current without changing the order of the versions.
func (p *plan) restore() Verdict {
	v := p.key.Version(p.Version)
	p.out.ID = p.Version
	switch {
	case !v.Exists:
		return NotFound
	case v.Marker:
		return IsMarker
	case v.Unreadable:
		return Unreadable
	case p.check(p.cur) != Done:
		return p.check(p.cur)
	case !p.Timestamp.IsZero() && !p.Timestamp.Link().After(p.cur.Modified):
		return Outdated
	}
	at := p.Timestamp
	if at.IsZero() {
		at = p.after(p.cur.Floor)
	}
	p.vacate(at)
	p.link(v, at)
	return Done
}

// guardLifetime is how long object servers refuse the writes that have not been checked against a new lock. Only a request that began
// before the bucket had versioning, or one of an earlier release, makes such a write.
const guardLifetime = 2 * time.Minute

// update changes metadata, in one of two ways. A POST of the Swift API replaces all metadata except tags, locks and the
// marks of lifecycle rules. It is applied to the link too, which has the expiry time. Any other update (see
// metaupdate.Replace) replaces only a part of the metadata, and is dated just after the version's last change, so that
// Last-Modified stays as it is.
func (p *plan) update() Verdict {
	v, id := p.selected()
	switch {
	case !v.Exists:
		return NotFound
	case v.Unreadable:
		return Unreadable
	case p.check(v) != Done:
		return p.check(v)
	}
	at, request := swift.NewTimestamp(max(v.Modified.Ticks(), v.Written.Ticks())+2, 0), p.Header.Clone() // the next tick is a rewrite's
	if !metaupdate.Replaces(request) {
		if at = p.Timestamp; at.IsZero() {
			at = p.after(justAfter(v.Floor, p.cur.Floor))
		} else if at.Ticks() <= max(v.Modified.Ticks(), p.cur.Modified.Ticks()) {
			return Outdated
		}
		if !id.IsZero() {
			p.post(swift.Timestamp{}, metaupdate.Metadata(request), at)
			request.Del("X-Delete-At")
		}
		metaupdate.Keep(request, objectlock.MetadataPrefix)
	}
	next := metaupdate.Merge(request, v.Metadata)
	replication.MergeHistories(v.Metadata, next)
	objectlock.UpdateGuard(request, v.Metadata, next, p.now, guardLifetime)
	if p.out.Err = objectlock.CheckChange(v.Metadata, next, p.Bypass, p.now); p.out.Err != nil {
		return Locked
	}
	p.post(id, next, at)
	return Done
}

// post adds the effect that replaces the metadata of target. It adds the request's Content-Type to metadata, if there
// is one.
func (p *plan) post(target swift.Timestamp, metadata http.Header, at swift.Timestamp) {
	if contentType := p.Header.Get("Content-Type"); contentType != "" {
		metadata.Set("Content-Type", contentType)
	}
	p.add(Effect{Action: Post, Target: target, At: at, Header: expiringAfter(metadata, at)})
}

// rewrite stores the data of a version again, which is the only way to change its sysmeta.
func (p *plan) rewrite() Verdict {
	v, id := p.selected()
	if !v.Exists {
		return NotFound
	} else if verdict := p.check(v); verdict != Done {
		return verdict
	}
	p.destroy(v, id)
	p.requireCopyable(v)
	p.add(Effect{Action: Resave, Target: id, Source: v.Written, At: v.Written.Rewritten(p.now, 0), Header: Header(p.Header)})
	return Done
}

// maxHandoffTime is how long a version that was written in an eventually consistent policy may be only on handoff nodes.
const maxHandoffTime = 24 * time.Hour

// repair moves a link whose version has been lost, or was deleted without a record. It leaves the link alone if the
// version is recent and has no tombstone, because it may then be only on handoff nodes.
func (p *plan) repair() Verdict {
	if !p.cur.Linked {
		return Done
	}
	v := p.key.Version(p.cur.ID)
	if mayAppear := v.Written.IsZero() && p.now.Sub(v.ID.Time()) < maxHandoffTime; !v.Exists && !mayAppear {
		p.moveLink(p.key.Newest(v.ID))
	}
	return Done
}

// abandon deletes a staged version that the caller has found in no listing. Its upload then cannot commit. The
// tombstone is written even if the read has found no trace of the version, which may be on a minority of the nodes or
// on a handoff.
func (p *plan) abandon() Verdict {
	v := p.key.Version(p.Version)
	if deleted := !v.Exists && !v.Written.IsZero(); !deleted && !p.cur.linksTo(p.Version) {
		p.add(Discarding(p.Version, p.now))
	}
	return Done
}
