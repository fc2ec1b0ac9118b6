package s3api

import (
	"cmp"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"time"

	"apus/impl/client/info"
	"apus/impl/client/metaupdate"
	"apus/impl/s3/lifecycle"
	"apus/impl/s3/s3err"
	"apus/impl/s3/tags"
	"apus/impl/swift"
	"apus/impl/swift/objectlock"
	"apus/impl/swift/versioned"
	"apus/impl/versioning"
	"apus/impl/versioning/archive"
	"apus/impl/web"
)

// A noncurrent version expires because newer ones exist. The listing that shows them may be
// stale: they may have been deleted, making the old version current again. The pass therefore
// checks the newer versions directly before it relies on them.

// pin protects a client's write from a concurrent lifecycle pass. In a strong policy, each versioned key has a record
// that orders its writes, and the record's position changes with every write. pin holds the position from before the pass
// has checked any version of the key. The pass sends it with its own writes, which therefore get 412 if a client has
// written since. The position is nil unless the policy is strong.
type pin struct {
	key      string
	position []string
}

// pin reads the position of a key's record into p.pinned. It does nothing if the key is already pinned, or if the policy
// is not strong.
func (p *lifecyclePass) pin(key string) error {
	if p.pinned.key == key || !p.call.isStrong() {
		return nil
	}
	r := p.call.request(http.MethodHead, p.call.bucket, key)
	r.RawQuery = "symlink=get&multipart-manifest=get"
	info.RequireMajority(r)
	resp := p.call.next.Serve(p.call.ctx, r)
	if !resp.OK() && resp.Status != http.StatusNotFound {
		return p.call.translateError(r, swiftPath(r), resp)
	}
	resp.Discard()
	p.pinned = pin{key, resp.Header[versioning.PositionHeader]}
	return nil
}

// depend adds the pinned position to the write r, so that r gets 412 if a client has written to the key since it was
// pinned.
func (p *pin) depend(key string, r *web.Request) {
	if p.key == key && p.position != nil {
		r.Header[versioning.PositionHeader] = p.position
	}
}

// advance takes the new position from the response to the pass's own write, which would otherwise make its next write
// fail.
func (p *pin) advance(key string, resp *web.Response) {
	if position, ok := resp.Header[versioning.PositionHeader]; ok && p.key == key {
		p.position = position
	}
}

// removeVersion deletes a version, unless it still has to be replicated. It returns PreconditionFailed if a client has
// written to the key since it was pinned or, with onlyNoncurrent, if the version is the current one.
func (p *lifecyclePass) removeVersion(key, id string, onlyNoncurrent bool) error {
	if err := p.call.requireReplicated(key, id); err != nil {
		return err
	}
	resp, err := p.remover.remove(key, url.Values{"version-id": {id}}, func(r *web.Request) error {
		if p.pinned.depend(key, r); onlyNoncurrent {
			r.Header.Set(versioning.NoncurrentHeader, "true")
		}
		return nil
	})
	if err == nil {
		p.pinned.advance(key, resp)
	}
	return err
}

// keyHistory is the state of a scan over one key's versions, which are listed newest first.
type keyHistory struct {
	key        string
	rows       int
	retained   int // rows that the pass has not removed
	newest     listingRow
	last       time.Time // when the next row became noncurrent
	lastID     string    // ID of the retained version that last relies on, until it is checked
	unverified []string  // IDs of retained newer versions not yet checked, as many as the rules need
	stale      bool      // one of them is gone: expire no more versions of the key in this pass
	// plain is the timestamp of the current object if that is outside the versions container, once it is known.
	plain swift.Timestamp
}

// advance records that the scan has passed a version. Versions are listed newest first, so the next one normally became
// noncurrent when this one was created.
//
// removed means that the pass has deleted the version or could not find it. The pass cannot read such a version to confirm
// its listing row, which may be stale. So the version does not count as a retained newer version, and its creation time is
// used only if that delays the next version's expiry.
func (h *keyHistory) advance(id string, created time.Time, removed bool) {
	h.rows++
	if !removed {
		h.last, h.lastID, h.retained = created, id, h.retained+1
	} else if created.After(h.last) {
		h.last = created
	}
}

// expireVersions deletes expired noncurrent versions and expired object delete markers.
func (p *lifecyclePass) expireVersions() error {
	h := keyHistory{}
	err := p.walk(p.call.bucket, map[string]string{"versions": "true"}, func(row listingRow) error {
		if row.Name != h.key {
			if err := p.expireDeleteMarker(&h); err != nil {
				return err
			}
			h = keyHistory{key: row.Name, newest: row}
		}
		removed, err := p.expireVersion(&h, row)
		h.advance(versionID(row.StoredID), rowTime(&row, p.now), removed)
		return err
	})
	if err != nil {
		return err
	}
	return p.expireDeleteMarker(&h)
}

// lastCurrentHeader holds the last time at which a pass has seen that a version is current although a newer one exists. A
// restore through the Swift API causes that, and so does a write that fails before it updates the key's link to its
// current version. A version normally counts as noncurrent since the creation of the next newer one. Without this header,
// such a version could therefore expire as soon as it is overwritten.
const lastCurrentHeader = metaupdate.LifecyclePrefix + "Last-Current"

// expiryTest reports whether a noncurrent version with a header and a size has expired.
type expiryTest func(version http.Header, size int64) (bool, error)

var errUnreadableVersion = errors.New("the version is listed, but cannot be read")

// expireVersion handles one row of the version listing. It deletes the row's version if that is noncurrent and has
// expired, and sets lastCurrentHeader on it if it is current although it is not the newest. removed can also be true for
// a version that is listed but not found.
func (p *lifecyclePass) expireVersion(h *keyHistory, row listingRow) (removed bool, err error) {
	id := versionID(row.StoredID) // "null" could name a newer write by now
	query := url.Values{"version-id": {id}}
	expired := func(version http.Header, size int64) (bool, error) {
		since := h.last
		if current, err := swift.ParseTimestamp(version.Get(lastCurrentHeader)); err == nil && current.Time().After(since) {
			since = current.Time()
		}
		return p.rules.NoncurrentExpired(lifecycle.Object{Key: row.Name, Size: ruleSize(version, size), Tags: func() (tags.List, error) {
			if row.ContentType == archive.DeleteMarker {
				return nil, nil
			}
			return p.tagsOf(row.Name, query)
		}}, since, p.now, h.retained-1)
	}
	if err := p.markPlainObject(h, id); err != nil {
		return false, err
	}
	var gone bool
	switch {
	// The newest version never expires here, and no other does once the listing has proved stale.
	case h.rows == 0 || h.stale && !row.IsLatest:
	case !row.IsLatest:
		gone, err = expired(nil, row.Bytes)     // as far as the listing tells
		if hasErrorCode(err, s3err.NoSuchKey) { // its tags were needed
			err = errUnreadableVersion
		}
	// The version is current although a newer one is listed.
	case row.ContentType != archive.DeleteMarker:
		if err = p.markVersion(row.Name, id, lastCurrentHeader); err != nil {
			p.unmarked = append(p.unmarked, row.Name)
		}
	}
	if gone && err == nil {
		gone, err = p.stillNoncurrent(h, id, expired)
	}
	if errors.Is(err, errUnreadableVersion) { // older versions must not wait for it
		return true, nil
	}
	// The version stays, and older ones may expire because it exists. stillNoncurrent will then check that it does.
	if !gone && h.retained <= p.rules.MaxNewerVersions() {
		h.unverified = append(h.unverified, id)
	}
	if p.ignoreMissing(err) == nil && !gone {
		return false, nil
	}
	if err == nil {
		err = p.removeVersion(row.Name, id, true)
	}
	if hasErrorCode(err, s3err.PreconditionFailed) { // a client has written to the key
		h.stale = true
		return false, nil
	}
	err = p.ignoreMissing(err)
	return err == nil, p.count(&p.result.Versions, err)
}

// markPlainObject serves a key whose current version is a plain object: a null version that is stored in the bucket
// itself, and not in the versions container. The listing shows that object first, even if a failed write has left a newer
// version. Once the object is overwritten, it is listed after that version, and would count as noncurrent since that
// version's creation.
//
// To keep it from expiring early, markPlainObject sets lastCurrentHeader on the object. It does so if next, the ID in the
// row that the scan has reached, is the key's second row and is newer than the object.
func (p *lifecyclePass) markPlainObject(h *keyHistory, next string) error {
	at, err := swift.ParseTimestamp(next)
	if err != nil || h.rows != 1 || h.newest.StoredID != "" || !at.Time().After(rowTime(&h.newest, p.now)) {
		return nil
	}
	if err := p.markVersion(h.key, "null", lastCurrentHeader); err != nil {
		p.unmarked = append(p.unmarked, h.key)
		return p.count(&p.result.Versions, err)
	}
	return nil
}

// stillNoncurrent confirms, by reading the versions themselves, what the listing has suggested: that version id has
// expired. It reports whether the newer versions still exist, the version's own header shows that it has expired, and it
// is not the current one. It sets h.stale if the listing proves out of date, and may mark the version (see markExpiring).
func (p *lifecyclePass) stillNoncurrent(h *keyHistory, id string, expired expiryTest) (bool, error) {
	if err := p.pin(h.key); err != nil {
		return false, err
	}
	if h.lastID != "" && !slices.Contains(h.unverified, h.lastID) {
		h.unverified = append(h.unverified, h.lastID)
	}
	h.lastID = ""
	for ; len(h.unverified) > 0; h.unverified = h.unverified[1:] {
		newer, err := p.call.headVersion(h.key, url.Values{"version-id": {h.unverified[0]}, "symlink": {"get"}})
		if err != nil && !isDeleteMarkerError(err) {
			h.stale = true
			return false, p.ignoreMissing(err)
		}
		// A newest row without a stored ID is a plain object (see markPlainObject), and is the first to be checked.
		if err == nil && h.newest.StoredID == "" && h.plain.IsZero() {
			h.plain = metaupdate.DataTimestamp(newer.Header)
		}
		// A null marker or a newer object may have replaced the listed object, and has the same ID.
		if h.unverified[0] == "null" && (err != nil || h.plain.Time().After(rowTime(&h.newest, p.now))) {
			h.stale = true
			return false, nil
		}
	}
	// Keep a version that is not older than the current plain object. It may be the copy of that object, which an
	// overwrite through the Swift API makes first. The comparison allows for one tick (10 µs), because a rewrite of the
	// object with other sysmeta adds a tick to its timestamp, but keeps its version ID.
	if at, _ := swift.ParseTimestamp(id); !h.plain.IsZero() && at.Ticks() >= h.plain.Ticks()-1 {
		return false, nil
	}
	if marked, err := p.markExpiring(h.key, id, expired); !marked || err != nil {
		return false, err
	}
	current, err := p.call.headVersion(h.key, url.Values{"symlink": {"get"}})
	if hasErrorCode(err, s3err.NoSuchKey) {
		return true, nil
	}
	h.stale = err != nil || versionOf(current.Header) == id
	return !h.stale, err
}

// markExpiring reports whether a version may be deleted, judging by its own header instead of its row. It returns
// AccessDenied if the version is locked. Before it reports true, it sets [versioning.ExpiringHeader] where that is needed
// to keep a restore through the Swift API from making the version current while the pass deletes it.
func (p *lifecyclePass) markExpiring(key, id string, expired expiryTest) (bool, error) {
	head, err := p.call.headVersion(key, url.Values{"version-id": {id}, "symlink": {"get"}})
	switch {
	case isDeleteMarkerError(err): // a delete marker cannot be restored
		return true, nil
	case hasErrorCode(err, s3err.NoSuchKey): // reads may not reach it, so its size is unknown
		if still, err := expired(nil, -1); !still || err != nil {
			return false, cmp.Or(p.ignoreMissing(err), errUnreadableVersion)
		}
		return true, nil
	case err != nil:
		return false, err
	case objectlock.Of(head.Header).Protects(false, p.now):
		return false, s3err.AccessDenied.New()
	}
	// The row of a manifest that container sync has written has the size of the manifest.
	if still, err := expired(head.Header, head.ContentLength); !still || err != nil {
		return false, err
	}
	if p.pinned.position != nil { // a restore moves the position
		return true, nil
	}
	return true, p.markVersion(key, id, versioning.ExpiringHeader)
}

// markVersion sets a header of a version to the current time, and keeps its other metadata. A missing version is no
// error.
func (p *lifecyclePass) markVersion(key, id, header string) error {
	post := p.call.request(http.MethodPost, p.call.bucket, key)
	if at, err := swift.ParseTimestamp(id); err == nil { // otherwise it is not in the versions container
		post.SetSwift("v1", versioned.Path(swiftPath(post), versioned.ContainerOf(p.call.bucket), at))
		post.Header.Set(swift.BackendAllowReservedNames, "true")
	}
	post.Header.Set(header, p.call.now().Internal())
	metaupdate.Replace(post.Header, header)
	p.pinned.depend(key, post)
	resp := p.call.next.Serve(p.call.ctx, post)
	if p.pinned.advance(key, resp); !resp.OK() && resp.Status != http.StatusTemporaryRedirect { // 307: a symlink, which has been marked
		return p.ignoreMissing(p.call.translateError(post, swift.Path{Account: p.call.account(), Container: p.call.bucket, Object: key}, resp))
	}
	resp.Discard()
	return nil
}

// expireDeleteMarker runs after the last row of a key. If that row was the only one and is a delete marker, it deletes
// the marker when the rules say so.
func (p *lifecyclePass) expireDeleteMarker(h *keyHistory) error {
	if h.rows != 1 || h.newest.ContentType != archive.DeleteMarker || !p.rules.MarkerExpired(h.key, rowTime(&h.newest, p.now), p.now) {
		return nil
	}
	if err := p.pin(h.key); err != nil {
		return p.count(&p.result.Versions, err)
	}
	// If the pass's listing has missed a version, removing the marker would make it current.
	r := p.call.request(http.MethodGet, p.call.bucket, "")
	info.RequireMajority(r)
	rows, err := p.call.listWith(r, map[string]string{"prefix": h.key, "versions": "true", "limit": "2"})
	if err == nil && slices.ContainsFunc(rows, func(row listingRow) bool { return row.Name == h.key && row.StoredID != h.newest.StoredID }) {
		return nil
	}
	if err == nil {
		err = p.removeVersion(h.key, h.newest.StoredID, false)
	}
	if hasErrorCode(err, s3err.PreconditionFailed) {
		return nil
	}
	return p.count(&p.result.Versions, p.ignoreMissing(err))
}
