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

// archiveCurrent archives the current object if it is a plain one, and returns the state that
// it found. It returns an error response if the client's request must not proceed.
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

// copyOrder says where the S3 API places the copy of a plain object among the writes to its ID.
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

// planSecondCopy returns the plan for replacing what head describes: a copy, a tombstone or nothing.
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

// archiveAgain replaces the copy or tombstone that is stored under id. It chooses the timestamp before it reads
// the object: a deletion of the null version that the read misses is then later, however slow the copy is.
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

// archive copies a plain current object to the versions container. The plan applies to S3, for which
// superseded reports that the copy has lost to another write.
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

// copyTimestamp returns the timestamp for the archived copy of a plain object. Two copies with different metadata
// get different offsets, or the replicas could disagree for good. An erasure-coded object without an offset gets
// none, because Python Swift before 2.37.1 can rebuild a corrupt fragment of one that has.
func (o *eventualRequest) copyTimestamp(cur versioned.Current, opened swift.Timestamp) swift.Timestamp {
	if o.coded && cur.Written.Offset() == 0 {
		return cur.Written
	}
	return cur.Written.Copied(cur.Modified, opened)
}

// secondCopyTimestamp adds to stamp what copyTimestamp has added to written, the object's timestamp, to get first.
func secondCopyTimestamp(stamp, first, written swift.Timestamp) swift.Timestamp {
	switch {
	case !stamp.IsRewrite():
		return stamp.WithOffset(first.Offset() - written.Offset())
	case first.IsRewrite() && first.After(stamp): // a sum would hold a time in the future
		return first
	}
	return stamp
}

// updateLockedCopy gives the locked version id, which cannot be replaced, the tags, ACL and lifecycle marks of the object with
// header h. It returns 503 unless both have the same data. The proxy adds the object's lock to that version before it
// replaces the object.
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
