package legacy

import (
	"cmp"
	"context"
	"net/http"

	"apus/impl/client/info"
	"apus/impl/lib/quorum"
	"apus/impl/multipart"
	"apus/impl/swift"
	"apus/impl/swift/versioned"
	"apus/impl/versioning/archive"
	"apus/impl/web"
)

// write is a client's PUT or DELETE of a versioned object.
type write struct {
	*filter
	req     *web.Request
	version string // of the API
	path    swift.Path
	archive string
	history bool // a DELETE archives too
	strong  bool // the container is strongly consistent
	// newest is the last write of the object in a strongly consistent policy, once archiveCurrent has read it.
	newest swift.Timestamp
}

// archivePath returns the path of the named version in the archive.
func (w *write) archivePath(name string) swift.Path {
	return swift.Path{Account: w.path.Account, Container: w.archive, Object: name}
}

// authorize returns a denial unless the client may make its write, which archives the current version or else restores one.
func (w *write) authorize(ctx context.Context, restores bool) *web.Response {
	req := *w.req
	req.Declared = append(req.Effects(), archive.Effects(w.archive, w.path, restores)...)
	return w.mover.AuthorizeWrite(ctx, &req)
}

// archiveCurrent copies the current version, if any, to the archive. It returns an error
// response if the client's request must not proceed.
func (w *write) archiveCurrent(ctx context.Context) *web.Response {
	if denial := w.authorize(ctx, false); denial != nil {
		return denial
	}
	current := w.mover.Open(ctx, w.req, w.version, w.path)
	w.newest, _ = swift.ParseTimestamp(current.Header.Get(quorum.NewestHeader)) // missing in other policies
	if current.Status == http.StatusNotFound {
		current.Discard()
		return w.checkRoomForDeletion(ctx)
	}
	if errResp := translateError(current); errResp != nil {
		return errResp
	}
	if w.strong && w.failsCondition(current.Header) { // a later DELETE would restore the copy, and so delete nothing
		current.Abandon()
		return web.NewResponse(http.StatusPreconditionFailed)
	}
	at, ok := versioned.WriteTime(current.Header, "X-Timestamp")
	if !ok || w.keepParts(ctx, current.Header) != nil {
		current.Abandon()
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	defer current.Abandon()
	put := w.mover.CopyRequest(
		w.req, w.version, w.archivePath(archive.Prefix(w.path.Object)+at.Internal()), current,
	)
	if errResp := w.archiveError(w.withinQuotas(w.next).Serve(ctx, put)); errResp != nil {
		return errResp
	}
	w.dropQuery()
	return nil
}

// withinQuotas returns next behind the quotas of the archive, unless the write is a DELETE.
func (w *write) withinQuotas(next web.Handler) web.Handler {
	if w.req.Method == http.MethodDelete {
		return next
	}
	for _, q := range w.quotas {
		inner := next
		next = web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
			return q.Archive(ctx, inner, req, w.path.Container)
		})
	}
	return next
}

// checkRoomForDeletion refuses a new object in history mode while the archive is over a quota. Otherwise a client could
// fill it without bound, by uploading and deleting in turn.
func (w *write) checkRoomForDeletion(ctx context.Context) *web.Response {
	if !w.history {
		return nil
	}
	const admitted = http.StatusNotModified // a success would count toward the usage
	storeNothing := func(context.Context, *web.Request) *web.Response { return web.NewResponse(admitted) }
	empty := w.mover.Request(w.req, http.MethodPut, w.version, w.archivePath(archive.Prefix(w.path.Object)))
	resp := w.withinQuotas(web.HandlerFunc(storeNothing)).Serve(ctx, empty)
	if resp.Status != admitted {
		return w.archiveError(resp)
	}
	resp.Discard()
	return nil
}

// archiveError finishes the response to a PUT into the archive. It returns the error response for the client, or nil.
func (w *write) archiveError(resp *web.Response) *web.Response {
	switch resp.Status {
	case http.StatusNotFound:
		resp.Discard()
		missing := web.Plain(http.StatusPreconditionFailed, "The archive %q of this container does not exist. "+
			"Create it, or end versioning with the header %s.", w.archive, removeStack)
		missing.Header.Set(archive.MissingHeader, "true")
		return missing
	case http.StatusRequestEntityTooLarge:
		resp.Discard()
		return web.Plain(resp.Status, "The archive %q of this container has reached a quota. "+
			"Delete old versions from it, or raise the quota.", w.archive)
	}
	if errResp := translateError(resp); errResp != nil {
		return errResp
	}
	resp.Discard()
	return nil
}

// failsCondition reports whether the write's condition is certainly false for the object with the header h. The proxy app
// evaluates it again when the write commits.
func (w *write) failsCondition(h http.Header) bool {
	asked := w.req.Header
	if w.req.Method == http.MethodPut && web.MatchesAny(cmp.Or(asked.Get(swift.BackendIfNoneMatch), asked.Get("If-None-Match")), []string{"*"}) {
		return true
	}
	resolved, _ := web.ResolveEtagIsAt(w.req, h)
	etags := []string{web.BareETag(h.Get("Etag")), web.BareETag(resolved), h.Get("X-Symlink-Target-Etag")}
	list := asked.Get(swift.BackendIfMatch)
	return list != "" && !web.MatchesAny(list, etags)
}

// keepParts marks the S3 multipart upload of an object that is being archived, so that the
// part collector keeps its parts. The collector would not find the copy once the container
// names another archive, or none.
func (w *write) keepParts(ctx context.Context, h http.Header) error {
	id := h.Get(multipart.IDSysmeta)
	if id == "" {
		return nil
	}
	return multipart.NewStore(w.filter.next, w.req, source, w.mover.Clock, w.policies).MarkShared(ctx, multipart.UploadOf(w.path, id))
}

// dropQuery removes the query parameters from the write. As in OpenStack Swift, a version-id
// (which belongs to the newer kind of versioning) is thus rejected if nothing was archived,
// and ignored otherwise.
func (w *write) dropQuery() {
	req := *w.req
	req.SetQuery(nil)
	w.req = &req
}

// deleteToHistory archives the current version and a delete marker, then deletes. A conditional
// DELETE comes before the marker, because it may be refused.
func (w *write) deleteToHistory(ctx context.Context) *web.Response {
	if errResp := w.archiveCurrent(ctx); errResp != nil {
		return errResp
	}
	if !archive.Conditional(w.req.Header) {
		if errResp := w.putMarker(ctx); errResp != nil {
			return errResp
		}
		return w.next.Serve(ctx, w.req)
	}
	resp := w.next.Serve(ctx, w.req)
	if resp.OK() || resp.Status == http.StatusNotFound { // it may be a retry
		if errResp := w.putMarker(ctx); errResp != nil {
			errResp.Discard()
			resp.Discard()
			return web.NewResponse(http.StatusServiceUnavailable) // 412 would say that nothing was deleted
		}
	}
	return resp
}

func (w *write) putMarker(ctx context.Context) *web.Response {
	at := w.mover.Now()
	if !at.After(w.newest) { // the marker must follow a version that a faster clock has dated
		at = swift.NewTimestamp(w.newest.Ticks()+1, 0)
	}
	name := archive.Prefix(w.path.Object) + at.Internal()
	return w.archiveError(w.mover.PutMarker(ctx, w.req, w.version, w.archivePath(name), swift.Timestamp{}, nil))
}

// deleteFromStack restores the newest archived version. If there is none, it is a plain
// DELETE.
func (w *write) deleteFromStack(ctx context.Context) *web.Response {
	if errResp := w.checkArchivePolicy(ctx); errResp != nil {
		return errResp
	}
	versions := &versionIterator{write: w}
	for {
		v, errResp := versions.next(ctx)
		if errResp != nil {
			return errResp
		}
		if v == nil {
			return w.filter.next.Serve(ctx, w.req)
		}
		if denial := versions.authorizeOnce(ctx); denial != nil {
			return denial
		}
		if v.ContentType == archive.DeleteMarker {
			return w.undelete(ctx, versions, v.Name)
		}
		restored, errResp := w.restore(ctx, v.Name)
		switch {
		case errResp != nil:
			return errResp
		case restored:
			return w.deleteArchived(ctx, v.Name)
		}
		// The listing may still show a deleted version.
	}
}

// checkArchivePolicy refuses to restore a version of a strongly consistent object from an archive whose listing may lag.
func (w *write) checkArchivePolicy(ctx context.Context) *web.Response {
	if !w.strong {
		return nil
	}
	have := info.Container(ctx, w.next, w.req, w.path.Account, w.archive)
	if have.Status == http.StatusNotFound || have.OK() && w.policies.IsStrong(have.PolicyIndex) {
		return nil
	}
	if denial := w.authorize(ctx, true); denial != nil {
		return denial
	}
	if !have.OK() {
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	resp := web.Plain(http.StatusConflict, "The container is strongly consistent, but its archive %q is not. "+
		"Set X-Versions-Location to a container in a strongly consistent policy.", w.archive)
	resp.Header.Set(quorum.RefusedHeader, "true")
	return resp
}

// undelete handles a DELETE when the newest archived version is a delete marker. If the object
// exists, it is newer than the marker and is simply deleted. Otherwise the marker is removed
// and the version before it is restored, unless that is another delete marker.
func (w *write) undelete(ctx context.Context, versions *versionIterator, marker string) *web.Response {
	head := w.mover.Request(w.req, http.MethodHead, w.version, w.path)
	info.RequireMajority(head)
	current := w.filter.next.Serve(ctx, head)
	if current.Status != http.StatusNotFound {
		if errResp := translateError(current); errResp != nil {
			return errResp
		}
		current.Discard()
		return w.filter.next.Serve(ctx, w.req)
	}
	if current.Discard(); archive.Conditional(w.req.Header) { // no condition holds
		return web.NewResponse(http.StatusNotFound)
	}
	for {
		v, errResp := versions.next(ctx)
		if errResp != nil {
			return errResp
		}
		if v == nil || v.ContentType == archive.DeleteMarker {
			break
		}
		restored, errResp := w.restore(ctx, v.Name)
		if errResp != nil {
			return errResp
		}
		if !restored {
			continue
		}
		return w.deleteRestored(ctx, marker, v.Name)
	}
	return w.deleteArchived(ctx, marker)
}

// deleteRestored removes a delete marker and then the version before it. While the marker exists, a retry deletes the restored
// object without archiving it.
func (w *write) deleteRestored(ctx context.Context, marker, version string) *web.Response {
	resp := w.deleteArchived(ctx, marker)
	if !resp.OK() && resp.Status != http.StatusNotFound {
		return resp
	}
	last := w.deleteArchived(ctx, version)
	if last.Status != http.StatusNotFound {
		if errResp := translateError(last); errResp != nil {
			resp.Discard()
			return errResp
		}
	}
	last.Discard()
	return resp
}

// restore copies an archived version back. It returns false if the version no longer exists. The conditions
// of the client's DELETE apply to that write.
func (w *write) restore(ctx context.Context, name string) (bool, *web.Response) {
	old := w.mover.Open(ctx, w.req, w.version, w.archivePath(name))
	if old.Status == http.StatusNotFound {
		old.Discard()
		return false, nil
	}
	if errResp := translateError(old); errResp != nil {
		return false, errResp
	}
	conditional := archive.Conditional(w.req.Header)
	for _, name := range append(archive.Conditions(), swift.BackendEtagIsAt) {
		if values := w.req.Header[name]; conditional && values != nil {
			old.Header[name] = values
		}
	}
	if token := w.req.Header[swift.EventToken]; token != nil {
		old.Header[swift.EventToken] = token
	}
	w.req.Meta.ForeignLink.Store(true) // the writers of any container can have filled the archive, also through Python Swift
	put := w.mover.Store(ctx, w.req, w.version, w.path, old, swift.Timestamp{})
	if conditional && !put.OK() {
		return false, put
	}
	if errResp := translateError(put); errResp != nil {
		return false, errResp
	}
	if put.Discard(); put.Status == http.StatusAccepted { // a newer write has superseded it, so the archive has the only copy
		return false, web.NewResponse(http.StatusConflict)
	}
	return true, nil
}

func (w *write) deleteArchived(ctx context.Context, name string) *web.Response {
	return w.filter.next.Serve(ctx, w.mover.Request(w.req, http.MethodDelete, w.version, w.archivePath(name)))
}
