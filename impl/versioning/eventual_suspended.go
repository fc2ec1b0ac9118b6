package versioning

import (
	"context"
	"net/http"
	"slices"

	"apus/impl/swift"
	"apus/impl/swift/versioned"
	"apus/impl/web"
)

// rival is a kind of concurrent write that can make the PUT of a plain object get lost. Its timestamp is later than the
// PUT's, although it was not meant to replace that object.
type rival int

const (
	noRival       rival = iota
	movedLink           // leads to an older version; the PUT has taken longer than restoredLinkAge
	olderDeletion       // of an older version, dated after a POST to its link
	laterPost           // after which such a deletion may still arrive
	laterVersion        // versioning has been enabled, and its write may not have archived the object
)

// overtaking returns the rival, if any, of the PUT of a plain object with the timestamp at. c is the state of the key,
// read after that PUT.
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

// refusal returns the 503 that makes the client repeat a PUT which has met this rival, or nil if the PUT counts as
// successful. repeatable means that the caller has chosen the timestamp, so that a retry would have the same one.
func (r rival) refusal(repeatable bool) *web.Response {
	switch {
	case r == noRival, repeatable && r != movedLink:
		return nil
	case r == laterVersion:
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	return superseded()
}

// putSuspended serves an S3 PUT while versioning is suspended. It stores a plain object, which is the new null version.
// Then it checks that no concurrent write has overtaken the PUT, and deletes the archived null versions.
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

// dropNullsBefore runs after a write has stored a new null version or null delete marker with the given id. It deletes
// the older null versions in the versions container, and returns resp, the response to that write. If it fails, the
// client gets an error instead, and the client's retry deletes them. replaced is the state of the key before the write.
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

// deleteUnlessRestored deletes the null versions that a write has replaced. It returns 503 if a concurrent restore
// through the Swift API (PUT ?version-id=) has made one of them current, and so has superseded the write. A restore
// reads the version after it has written the link, and this function reads the link after it has deleted the version,
// so they cannot both succeed.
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

// addCopy serves a write that has replaced the plain object id. An earlier write may have archived that object and then
// failed, and the row of the copy may still be in async_pending. So addCopy looks for the copy with a HEAD, and appends
// id to the listed null versions if it exists.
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
