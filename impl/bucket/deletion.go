package bucket

import (
	"context"
	"net/http"
	"net/url"
	"strconv"

	"apus/impl/client/info"
	"apus/impl/db/merge"
	"apus/impl/queue/rows"
	"apus/impl/swift"
	"apus/impl/swift/versioned"
	"apus/impl/versioning/listing"
	"apus/impl/web"
)

// The reasons for which a container DELETE gets 409.
const (
	hasVersions = "Delete all versions before deleting container."
	hasObjects  = "There was a conflict when trying to complete your request."
)

// deleteContainer deletes an eventually consistent container and its versions container, both of which must be empty.
//
// The two DELETEs are not atomic. If the versions container is gone but the client's container remains, deleteContainer
// creates the versions container again, so that versioned writes keep working.
func (f withVersioning) deleteContainer(ctx context.Context, req *web.Request, path swift.Path) *web.Response {
	containerInfo := f.versions.Settings(ctx, req, path)
	name := containerInfo.VersionsContainer()
	if name == "" && containerInfo.OK() && req.Meta.StrictContainers {
		name = f.unusedVersionsContainer(ctx, req, path)
	}
	if name == "" && containerInfo.Status < 500 {
		return f.next.Serve(ctx, req)
	}
	if denial := authorizeContainerWrite(ctx, req); denial != nil {
		return denial
	}
	if name == "" {
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	hidden := swift.Path{Account: path.Account, Container: name}
	if errResp := f.requireEmpty(ctx, req, hidden, hasVersions); errResp != nil {
		return errResp
	}
	if errResp := f.requireEmpty(ctx, req, path, hasObjects); errResp != nil {
		return errResp
	}
	// Delete the versions container first: a version written after this is rejected, and one
	// written before makes this DELETE fail.
	ctx = context.WithoutCancel(ctx)
	deleted := f.next.Serve(ctx, f.mover.Request(req, http.MethodDelete, "v1", hidden))
	deleted.Discard()
	var resp *web.Response
	switch {
	case deleted.Status == http.StatusConflict:
		return web.HTML(http.StatusConflict, hasVersions)
	case deleted.OK() || deleted.Status == http.StatusNotFound:
		resp = f.next.Serve(ctx, req)
	default:
		resp = web.NewResponse(http.StatusServiceUnavailable)
	}
	gone := resp.OK() || resp.Status == http.StatusNotFound || resp.Status >= 500 && f.versions.BucketDeleted(ctx, req, path)
	// While a failed DELETE can still take effect, the versions container must stay deleted. Otherwise clients could
	// write versions, which would then belong to a deleted container.
	if gone || resp.Header.Get(merge.DeletionPending) != "" {
		return resp
	}
	// If this request did not delete the versions container, an earlier one may have. That request's DELETE of the
	// client's container may still be pending, and must be canceled for the same reason.
	if !deleted.OK() {
		if errResp := f.cancelPendingDeletion(ctx, req, containerInfo, path); errResp != nil {
			errResp.Discard()
			resp.Discard()
			return web.NewResponse(http.StatusServiceUnavailable)
		}
	}
	recreate := f.createRequest(req, "v1", hidden)
	if errResp := f.choosePolicy(req, containerInfo, recreate.Header); errResp != nil {
		errResp.Discard()
	}
	f.next.Serve(ctx, recreate).Discard()
	return resp
}

// unusedVersionsContainer returns the name of the container's versions container if that exists and
// is empty. A failed attempt to enable versioning leaves one that the container does not refer to.
func (f *filter) unusedVersionsContainer(ctx context.Context, req *web.Request, path swift.Path) string {
	name, ok := versioned.Container(path.Container)
	if !ok || !info.Container(ctx, f.next, req, path.Account, name).OK() {
		return ""
	}
	if errResp := f.requireEmpty(ctx, req, swift.Path{Account: path.Account, Container: name}, ""); errResp != nil {
		errResp.Discard()
		return ""
	}
	return name
}

// requireEmpty returns nil if a majority of the replicas lists no object in the container. Otherwise it returns a 409
// with the text conflict, or a 503 if the listing has failed.
func (f *filter) requireEmpty(ctx context.Context, req *web.Request, path swift.Path, conflict string) *web.Response {
	switch entries, err := f.firstRows(ctx, req, path, 1); {
	case err != nil:
		return web.NewResponse(http.StatusServiceUnavailable)
	case len(entries) > 0:
		return web.HTML(http.StatusConflict, conflict)
	}
	return nil
}

// firstRows returns the first limit objects of a container, from a listing that a majority of its replicas has
// answered. A missing container has none.
func (f *filter) firstRows(ctx context.Context, req *web.Request, path swift.Path, limit int) ([]listing.Entry, error) {
	list := f.mover.Request(req, http.MethodGet, "v1", path)
	list.SetQuery(url.Values{"format": {"json"}, "limit": {strconv.Itoa(limit)}})
	info.RequireMajority(list)
	resp := f.next.Serve(ctx, list)
	entries, ok := listing.Read(resp)
	switch {
	case resp.Status == http.StatusNotFound:
		return nil, nil
	case !resp.OK() || !ok:
		return nil, rows.Unexpected(list, resp)
	}
	return entries, nil
}
