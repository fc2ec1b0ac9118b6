package versioning

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"

	"apus/impl/client/metaupdate"
	"apus/impl/lib/quorum"
	"apus/impl/swift"
	"apus/impl/swift/objectlock"
	"apus/impl/swift/versioned"
	"apus/impl/web"
)

// archiveCurrent runs before a write replaces the current object. If that is a plain object (one that was written while
// versioning was off), archiveCurrent copies it to the versions container. It returns the state of the key that it
// found, or an error response if the client's request must not proceed.
func (o *eventualRequest) archiveCurrent(ctx context.Context) (versioned.Current, *web.Response) {
	for range maxRepairs {
		cur, errResp := o.archiveOnce(ctx)
		if errResp != nil || !cur.Plain {
			return cur, errResp
		}
		// The copy can take minutes. Meanwhile a write with versioning suspended may have replaced the
		// object, or a rewrite that has not found the copy may have changed it.
		now, errResp := o.loadCurrent(ctx)
		if errResp != nil && !o.s3() { // the Swift API needs no majority
			errResp.Discard()
			return cur, nil
		}
		if errResp != nil {
			return cur, errResp
		}
		changed := now.Plain && now.Written != cur.Written
		if !o.s3() { // a replica that is behind may have responded
			changed = changed && now.ID.After(cur.ID)
		}
		if !changed {
			return cur, nil
		}
	}
	return versioned.Current{}, web.NewResponse(http.StatusServiceUnavailable)
}

// archiveOnce is one round of archiveCurrent. For S3, the copy becomes the null version and must not be lost. So
// archiveOnce copies again if an earlier copy or a tombstone under the same ID supersedes it, and then waits for the
// copy's row.
func (o *eventualRequest) archiveOnce(ctx context.Context) (versioned.Current, *web.Response) {
	cur, superseded, errResp := o.archive(ctx, copyPlan{order: asOriginal})
	archived := errResp == nil && !superseded && cur.Plain
	if archived && o.s3() && cur.Modified != cur.Written {
		// The metadata of an earlier copy, such as the mark that Object Lock sets on replacing it, outlasts older data.
		head := o.head(ctx, cur.ID)
		head.Discard()
		superseded = !head.OK() || o.parseCurrent(head).Modified.Ticks() > cur.Written.Ticks()
	}
	for n := 0; superseded; n++ { // by an earlier copy or a tombstone, and the object may still be current
		if n == maxRepairs {
			return versioned.Current{}, web.NewResponse(http.StatusServiceUnavailable)
		}
		cur, superseded, errResp = o.archiveAgain(ctx, cur.ID)
	}
	if errResp == nil && cur.Plain && o.s3() {
		errResp = o.confirmNullRow(ctx, cur.ID)
	}
	return cur, errResp
}

// copyOrder says how the S3 API chooses the timestamp for the archived copy of a plain object. That timestamp decides
// whether the copy wins against other writes to the same version ID. A rival is a copy that is already stored there.
type copyOrder int

const (
	// asOriginal is the first attempt. It has the object's own timestamp, which preserves Last-Modified.
	asOriginal copyOrder = iota
	// afterRival follows another copy by the smallest step. That copy may become a version meanwhile, and changes of it must win.
	afterRival
	// afterAll has the current time or a later one. Losing to a tombstone would lose the null version, and with
	// Object Lock the copy must supersede the mark that replacing its rival sets.
	afterAll
)

// copyPlan is the order of a copy, and its timestamp unless that is asOriginal.
type copyPlan struct {
	order copyOrder
	at    swift.Timestamp
}

// planSecondCopy chooses the timestamp for another copy of a plain object, after the first copy was superseded. head is
// the response to a HEAD of the version ID, and shows what the new copy must replace: a rival copy, a tombstone or
// nothing.
func (o *eventualRequest) planSecondCopy(head *web.Response) copyPlan {
	now, stored := o.mover.Now(), o.parseCurrent(head).Modified
	switch rival := head.OK() && !o.lockedBucket; {
	case rival && stored.IsRewrite():
		return copyPlan{afterRival, stored.WithOffset(stored.Offset() + swift.OffsetStep)}
	case rival:
		return copyPlan{afterRival, swift.NewTimestamp(stored.Ticks()+1, 0)}
	case head.OK(), isTombstone(head):
		now, _ = quorum.After(stored, now) // zero if the clock is too far behind
	}
	if now.IsZero() {
		return copyPlan{order: asOriginal}
	}
	return copyPlan{afterAll, now}
}

// archiveAgain copies the plain object once more, to replace the copy or tombstone that is stored under id. Its results
// are those of archive. It chooses the timestamp before it reads the object. If the null version is deleted after that
// read, the deletion therefore has the later timestamp and wins, however slow the copy is.
func (o *eventualRequest) archiveAgain(
	ctx context.Context, id swift.Timestamp,
) (cur versioned.Current, superseded bool, errResp *web.Response) {
	head := o.head(ctx, id)
	if head.Discard(); !head.OK() && head.Status != http.StatusNotFound {
		return cur, false, web.NewResponse(http.StatusServiceUnavailable)
	}
	plan := o.planSecondCopy(head)
	if cur, superseded, errResp = o.archive(ctx, plan); superseded { // a rival's copy will do
		head = o.head(ctx, id)
		head.Discard()
		superseded = !head.OK() || plan.at.After(o.parseCurrent(head).Written)
	}
	return cur, superseded, errResp
}

// archive reads the current object, and copies it to the versions container if it is a plain object. It returns the
// state that it has read. It also refuses a PUT with If-None-Match: * if the key exists.
//
// plan and superseded apply only to S3, where the copy becomes the null version. superseded reports that the copy was
// not stored, because its version ID already has a write with the same or a later timestamp.
func (o *eventualRequest) archive(
	ctx context.Context, plan copyPlan,
) (cur versioned.Current, superseded bool, errResp *web.Response) {
	opened := o.mover.Now()
	current := o.mover.Open(ctx, o.req, o.version, o.path)
	if current.Status == http.StatusNotFound {
		current.Discard()
		return o.parseCurrent(current), false, nil
	}
	if errResp := translateError(current); errResp != nil {
		return cur, false, errResp
	}
	if o.req.Method == http.MethodPut && web.MatchesAny(o.req.Header.Get("If-None-Match"), []string{"*"}) {
		// The link would be rejected, so do not write the version either.
		current.Abandon()
		return cur, false, web.NewResponse(http.StatusPreconditionFailed)
	}
	cur = o.parseCurrent(current)
	if current.Header.Get(versionsSymlinkHeader) == "true" {
		current.Discard()
		return cur, false, nil
	}
	if cur.Modified.IsZero() {
		current.Abandon()
		return cur, false, web.NewResponse(http.StatusServiceUnavailable)
	}
	stamp := plan.at
	switch {
	case !o.s3(), plan.order == afterAll:
	case plan.order == asOriginal:
		stamp = o.copyTimestamp(cur, opened)
	case plan.order == afterRival: // another request may choose that timestamp too, and store its copy on a single node
		stamp = secondCopyTimestamp(plan.at, o.copyTimestamp(cur, opened), cur.Written)
		current.Header.Set(swift.BackendRequireQuorum, "true")
	}
	if o.s3() {
		if _, _, errResp := o.dropHiddenNulls(ctx, cur, false); errResp != nil {
			current.Abandon()
			return cur, false, errResp
		}
		markNull(current.Header, cur.ID)
	}
	objectlock.SetArchivedAs(o.req.Header, o.versionPath(cur.ID))
	stored := o.storeCopy(ctx, o.versionPath(cur.ID), current, stamp)
	if o.s3() && errors.Is(objectlock.Refusal(stored.Header), objectlock.ErrLocked) {
		stored.Discard()
		return cur, false, o.updateLockedCopy(ctx, cur.ID, current.Header)
	}
	if o.lockedBucket && stored.Status == http.StatusForbidden { // the guard of a rival's copy; a retry reads the lock
		stored.Discard()
		return cur, false, web.NewResponse(http.StatusServiceUnavailable)
	}
	return cur, o.s3() && stored.Status == http.StatusAccepted, o.checkVersionWrite(stored)
}

// copyTimestamp returns the timestamp for the archived copy of a plain object, which was opened for reading at opened.
// It is the object's own timestamp plus an offset that grows with the time of the last POST. If two copies with
// different metadata had the same timestamp, the replicas could disagree for good.
//
// The copy of an erasure-coded object gets no offset unless the object has one, because Python Swift before 2.37.1 can
// rebuild a corrupt fragment of an object with an offset.
func (o *eventualRequest) copyTimestamp(cur versioned.Current, opened swift.Timestamp) swift.Timestamp {
	if o.coded && cur.Written.Offset() == 0 {
		return cur.Written
	}
	return cur.Written.Copied(cur.Modified, opened)
}

// secondCopyTimestamp returns the timestamp for a copy that replaces a rival copy. stamp is the planned timestamp,
// written is the object's own, and first is the result of copyTimestamp. The offset that copyTimestamp has added to
// written is carried over to stamp, so that second copies with different metadata also get different timestamps.
func secondCopyTimestamp(stamp, first, written swift.Timestamp) swift.Timestamp {
	switch {
	case !stamp.IsRewrite():
		return stamp.WithOffset(first.Offset() - written.Offset())
	case first.IsRewrite() && first.After(stamp): // a sum would hold a time in the future
		return first
	}
	return stamp
}

// updateLockedCopy serves a plain object, with header h, whose earlier copy under id cannot be replaced because Object
// Lock protects it. Instead of copying again, it POSTs the object's tags, ACL and lifecycle marks to that copy. It
// returns 503 unless the object and the copy have the same ETag. The lock is not transferred here: the proxy adds the
// object's lock to the copy before it replaces the object.
func (o *eventualRequest) updateLockedCopy(ctx context.Context, id swift.Timestamp, h http.Header) *web.Response {
	head := o.head(ctx, id)
	if head.Discard(); !head.OK() || web.BareETag(head.Header.Get("Etag")) != web.BareETag(h.Get("Etag")) {
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	changed := changeableMetadata(h)
	if maps.EqualFunc(changed, changeableMetadata(head.Header), slices.Equal) {
		return nil
	}
	post := o.mover.Request(o.req, http.MethodPost, o.version, o.versionPath(id))
	maps.Copy(post.Header, changed)
	metaupdate.Replace(post.Header, changeablePrefixes()...)
	resp := o.next.Serve(ctx, post)
	if resp.Discard(); !resp.OK() {
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	return nil
}

// changeablePrefixes returns the prefixes of the metadata that a request can change in a locked version, apart from the lock.
func changeablePrefixes() []string {
	return []string{objectlock.TagsPrefix, objectlock.ACLPrefix, metaupdate.LifecyclePrefix}
}

// changeableMetadata returns the part of a header that has one of changeablePrefixes.
func changeableMetadata(h http.Header) http.Header {
	h = maps.Clone(h)
	maps.DeleteFunc(h, func(name string, _ []string) bool {
		return !slices.ContainsFunc(changeablePrefixes(), func(prefix string) bool { return strings.HasPrefix(name, prefix) })
	})
	return h
}
