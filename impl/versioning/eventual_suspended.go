package versioning

import (
	"context"
	"net/http"
	"slices"

	"apus/impl/swift"
	"apus/impl/swift/versioned"
	"apus/impl/web"
)

// rival is a write that has overtaken the PUT of a plain object although it did not mean to replace it.
type rival int

const (
	noRival       rival = iota
	movedLink           // leads to an older version; the PUT has taken longer than restoredLinkAge
	olderDeletion       // of an older version, dated after a POST to its link
	laterPost           // after which such a deletion may still arrive
	laterVersion        // versioning has been enabled, and its write may not have archived the object
)

// overtaking returns the rival that the state shows for the PUT of a plain object with a timestamp.
func overtaking(c versioned.Current, at swift.Timestamp) rival {
	backdated := c.Modified.DeletedAt() != c.Modified
	switch {
	case c.Linked && c.ID.After(at):
		return laterVersion
	case c.Linked && c.ID.Before(at) && c.Written.IsMovedLink() && c.Written.After(at):
		return movedLink
	case c.Absent() && backdated && c.Modified.After(at):
		return olderDeletion
	case c.Plain && c.Written.Ticks() == at.Ticks() && c.Modified.Ticks() > at.Ticks():
		return laterPost
	}
	return noRival
}

// refusal returns the response that makes the client repeat its PUT, or nil. A repeatable PUT would come again with the same timestamp.
func (r rival) refusal(repeatable bool) *web.Response {
	switch {
	case r == noRival, repeatable && r != movedLink:
		return nil
	case r == laterVersion:
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	return superseded()
}

// putSuspended stores a plain object, which replaces the null version wherever that is stored.
func (o *eventualRequest) putSuspended(ctx context.Context) *web.Response {
	replaced, errResp := o.loadCurrent(ctx)
	if errResp != nil { // an object that cannot be read, such as without its root secret, can still be overwritten
		errResp.Discard()
	}
	repeatable := o.req.Header.Get("X-Timestamp") != ""
	at, errResp := o.ensureTimestamp()
	if errResp != nil {
		return errResp
	}
	resp := o.next.Serve(ctx, o.req)
	if !resp.OK() {
		return resp
	}
	ctx = context.WithoutCancel(ctx)
	cur, errResp := o.loadCurrent(ctx)
	if errResp == nil {
		errResp = overtaking(cur, at).refusal(repeatable)
	}
	if errResp != nil {
		resp.Discard()
		return errResp
	}
	return o.dropNullsBefore(ctx, at.VersionID(), replaced, resp)
}

// dropNullsBefore removes the null versions that the write with the given response has replaced.
// If it cannot, the client gets an error, and its retry removes them. replaced is the state before the write.
func (o *eventualRequest) dropNullsBefore(
	ctx context.Context, id swift.Timestamp, replaced versioned.Current, resp *web.Response,
) *web.Response {
	stored, errResp := o.listNulls(ctx)
	if errResp == nil && replaced.Plain && replaced.ID.Before(id) {
		stored, errResp = o.addCopy(ctx, stored, replaced.ID)
	}
	if errResp == nil {
		errResp = o.deleteUnlessRestored(ctx, slices.DeleteFunc(stored, func(t swift.Timestamp) bool { return !t.Before(id) }), resp.Header)
	}
	if errResp != nil {
		resp.Discard()
		return errResp
	}
	return resp
}

// deleteUnlessRestored deletes replaced null versions. It fails if the Swift API has made one of them current,
// and so has superseded the write. A restore reads the version after it has written the link, and this function
// reads the link after it has deleted the version, so they cannot both succeed.
func (o *eventualRequest) deleteUnlessRestored(ctx context.Context, ids []swift.Timestamp, h http.Header) *web.Response {
	if len(ids) == 0 {
		return nil
	}
	checkNotRestored := func() *web.Response {
		cur, errResp := o.loadCurrent(ctx)
		if errResp == nil && slices.ContainsFunc(ids, cur.LinksTo) {
			return superseded()
		}
		return errResp
	}
	if errResp := checkNotRestored(); errResp != nil {
		return errResp
	}
	if errResp := o.deleteVersions(ctx, ids, h); errResp != nil {
		return errResp
	}
	return checkNotRestored()
}

// addCopy adds the id of a replaced plain object to the listed null versions if a failed write has archived
// it, because the row of that copy may still be queued.
func (o *eventualRequest) addCopy(
	ctx context.Context, listed []swift.Timestamp, id swift.Timestamp,
) ([]swift.Timestamp, *web.Response) {
	if slices.Contains(listed, id) {
		return listed, nil
	}
	head := o.head(ctx, id)
	switch head.Discard(); {
	case !head.OK() && head.Status != http.StatusNotFound:
		return nil, web.NewResponse(http.StatusServiceUnavailable)
	case head.OK() && isNull(head.Header, id.Internal()):
		listed = append(listed, id)
	}
	return listed, nil
}
