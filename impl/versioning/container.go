package versioning

import (
	"context"
	"net/http"
	"net/url"
	"strconv"

	"apus/impl/client/info"
	"apus/impl/config"
	"apus/impl/db/merge"
	"apus/impl/queue/rows"
	"apus/impl/swift"
	"apus/impl/swift/versioned"
	"apus/impl/versioning/archive"
	"apus/impl/versioning/listing"
	"apus/impl/web"
)

// serveContainer serves container requests.
func (f *filter) serveContainer(ctx context.Context, client *web.Request, version string, path swift.Path) *web.Response {
	req := *client
	req.Header = client.Header.Clone()
	_, set := req.Header[versioned.EnabledHeader]
	switch {
	case set && (req.Method == http.MethodPut || req.Method == http.MethodPost):
		return f.setEnabled(ctx, &req, version, path)
	case req.Header[SettingsHeader] != nil:
		return f.applySetting(ctx, &req, path)
	case req.Method == http.MethodDelete:
		return f.deleteContainer(ctx, &req, path)
	case req.Method == http.MethodGet && req.Query().Has("versions"):
		listing.DeclareEffects(&req)
	}
	resp := f.next.Serve(ctx, &req)
	versioned.ShowEnabled(resp.Header)
	hidden := archive.ContainerOf(resp.Header.Get(versioned.ContainerSysmeta))
	if hidden != "" {
		f.addBytes(ctx, &req, resp, swift.Path{Account: path.Account, Container: hidden})
	}
	if !resp.OK() || req.Method != http.MethodGet {
		return resp
	}
	if hidden == "" {
		// The settings in the response may be stale, so look for versions anyway.
		hidden, _ = versioned.Container(path.Container)
	}
	reader := keyReader{&objectRequest{filter: f, req: &req, version: "v1", path: path, hidden: hidden}}
	return f.lister.Container(ctx, &req, resp, path, hidden, reader)
}

// addBytes adds the bytes used by the versions to the container's X-Container-Bytes-Used.
func (f *filter) addBytes(ctx context.Context, req *web.Request, resp *web.Response, hidden swift.Path) {
	used, err := strconv.ParseInt(resp.Header.Get(bytesHeader), 10, 64)
	if err != nil {
		return
	}
	head := f.next.Serve(ctx, f.mover.Request(req, http.MethodHead, "v1", hidden))
	head.Discard()
	if n, err := strconv.ParseInt(head.Header.Get(bytesHeader), 10, 64); err == nil && head.OK() {
		resp.Header.Set(bytesHeader, formatLength(used+n))
	}
}

func formatLength(n int64) string { return strconv.FormatInt(n, 10) }

// setEnabled turns versioning on or off.
func (f *filter) setEnabled(ctx context.Context, req *web.Request, version string, path swift.Path) *web.Response {
	if denial := authorizeContainerWrite(ctx, req); denial != nil {
		return denial
	}
	containerInfo := info.Container(ctx, f.next, req, path.Account, path.Container)
	switch {
	case containerInfo.Status >= http.StatusInternalServerError:
		return web.NewResponse(http.StatusServiceUnavailable)
	case containerInfo.Sysmeta["versions-location"] != "" || containerInfo.Versions != "":
		return web.HTML(http.StatusBadRequest, "Cannot enable object versioning on a container "+
			"that is already using the legacy versioned writes feature.")
	case containerInfo.SyncTo != "":
		return web.HTML(http.StatusBadRequest, "Cannot enable object versioning on a container "+
			"configured as source of container syncing.")
	}
	enable := config.Truth(req.Header.Get(versioned.EnabledHeader))
	req.Header.Set(versioned.EnabledSysmeta, map[bool]string{true: "True", false: "False"}[enable])
	if !enable && !req.Meta.S3Versioning { // S3 writes delete markers while versioning is suspended
		return f.applySetting(ctx, req, path)
	}
	hidden, ok := versioned.Container(path.Container)
	if !ok {
		return web.HTML(http.StatusBadRequest, "Invalid swift.Reserved-namespace container")
	}
	if req.Method == http.MethodPost {
		if errResp := f.cancelPendingDeletion(ctx, req, containerInfo, path); errResp != nil {
			return errResp
		}
	}
	created, errResp := f.createVersionsContainer(ctx, req, containerInfo, version, swift.Path{Account: path.Account, Container: hidden})
	if errResp != nil {
		return errResp
	}
	if containerInfo.VersionsContainer() == "" && f.halfMayLack(ctx, req, swift.Path{Account: path.Account, Container: hidden}) {
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	if errResp := f.announceVersioning(ctx, req, containerInfo, path); errResp != nil {
		return errResp
	}
	req.Header.Set(versioned.ContainerSysmeta, swift.QuotePath(hidden))
	resp := f.applySetting(ctx, req, path)
	// After a 5xx, or a 404 for a container that only a minority has, some replica may refer to the new versions container.
	refused := resp.Status/100 == 4 && (resp.Status != http.StatusNotFound || !containerInfo.OK()) &&
		resp.Header[SettingsHeader] == nil // another request may have enabled versioning
	if refused && created && containerInfo.VersionsContainer() == "" {
		undo := f.mover.Request(req, http.MethodDelete, version, swift.Path{Account: path.Account, Container: hidden})
		f.next.Serve(ctx, undo).Discard()
	}
	isNew := !containerInfo.OK()
	mayBeStrong := info.Strong(req, containerInfo) || isNew && f.policies.HasStrong()
	if resp.OK() && mayBeStrong {
		w := f.bucketWriter(req, path)
		if err := w.confirmVersionsContainer(ctx); err != nil {
			resp.Discard()
			return w.unavailable(err)
		}
	}
	return resp
}

// cancelPendingDeletion must precede the creation of a versions container for an existing S3 bucket or strongly consistent
// container. A failed DELETE would otherwise take effect when that has no current objects, and hide its versions.
func (f *filter) cancelPendingDeletion(ctx context.Context, req *web.Request, containerInfo *info.ContainerInfo, path swift.Path) *web.Response {
	if !req.Meta.StrictContainers && !(containerInfo.OK() && f.policies.IsStrong(containerInfo.PolicyIndex)) {
		return nil
	}
	cancel := f.mover.Request(req, http.MethodPost, "v1", path)
	cancel.Header.Set(merge.CancelDeletion, "true")
	if hidden := containerInfo.VersionsContainer(); hidden != "" && !info.CurrentContainer(ctx, f.next, req, path.Account, hidden).OK() {
		cancel.Header.Set(merge.CancelDeletion, merge.AskAllPrimaries) // a DELETE has got that far
	}
	resp := f.next.Serve(ctx, cancel)
	if resp.Discard(); resp.OK() {
		return nil
	}
	return web.NewResponse(resp.Status)
}

// createVersionsContainer creates the versions container unless it exists, and reports whether it did. A strongly
// consistent container does not adopt an eventually consistent one that an earlier container of its name has left behind.
func (f *filter) createVersionsContainer(
	ctx context.Context, req *web.Request, containerInfo *info.ContainerInfo, version string, hidden swift.Path,
) (created bool, errResp *web.Response) {
	for replaced := false; ; replaced = true {
		create := f.createRequest(req, version, hidden)
		if errResp := f.choosePolicy(req, containerInfo, create.Header); errResp != nil {
			return false, errResp
		}
		wanted := f.policies.Default()
		if name := create.Header.Get("X-Storage-Policy"); name != "" {
			wanted = f.policies.ByName(name)
		}
		resp := f.next.Serve(ctx, create)
		resp.Discard()
		if resp.Status == http.StatusInsufficientStorage {
			return false, web.NewResponse(resp.Status)
		} else if !resp.OK() && resp.Status != http.StatusConflict {
			return false, web.HTML(http.StatusInternalServerError, "Error enabling object versioning")
		}
		adopts := resp.Status != http.StatusCreated && containerInfo.VersionsContainer() == "" && (containerInfo.OK() || req.Method == http.MethodPut)
		if !adopts || wanted == nil || !wanted.Strong {
			return resp.Status == http.StatusCreated, nil
		}
		switch have := info.CurrentContainer(ctx, f.next, req, hidden.Account, hidden.Container); {
		case have.OK() && f.policies.IsStrong(have.PolicyIndex):
			return false, nil
		case !have.OK() || replaced:
			return false, web.NewResponse(http.StatusServiceUnavailable)
		}
		const conflict = "Versions of an earlier container of this name remain in another storage policy."
		if errResp := f.requireEmpty(ctx, req, hidden, conflict); errResp != nil {
			return false, errResp
		}
		f.next.Serve(ctx, f.mover.Request(req, http.MethodDelete, version, hidden)).Discard() // the next round detects a failure
	}
}

// authorizeContainerWrite returns a denial unless the client may modify the container. It runs
// before any pre-authorized sub-request, so that an unauthorized client can neither learn nor
// change anything.
func authorizeContainerWrite(ctx context.Context, req *web.Request) *web.Response {
	authReq := *req
	return authReq.CheckAccess(ctx)
}

func (f *filter) applySetting(ctx context.Context, req *web.Request, path swift.Path) *web.Response {
	resp := f.writeSettings(ctx, req, path)
	versioned.ShowEnabled(resp.Header)
	return resp
}

// choosePolicy sets the versions container's storage policy in h to that of the client's
// container.
func (f *filter) choosePolicy(req *web.Request, containerInfo *info.ContainerInfo, h http.Header) *web.Response {
	if !containerInfo.OK() {
		if requested := req.Header.Get("X-Storage-Policy"); requested != "" && req.Method == http.MethodPut {
			h.Set("X-Storage-Policy", requested)
		}
		return nil
	}
	p := f.policies.ByIndex(containerInfo.PolicyIndex)
	switch {
	case p == nil:
		return web.NewResponse(http.StatusServiceUnavailable)
	case p.Deprecated:
		return web.HTML(http.StatusBadRequest, "Cannot enable object versioning on a container "+
			"that uses a deprecated storage policy.")
	}
	h.Set("X-Storage-Policy", p.Name)
	return nil
}

// The reasons for which a container DELETE gets 409.
const (
	hasVersions = "Delete all versions before deleting container."
	hasObjects  = "There was a conflict when trying to complete your request."
)

// deleteContainer deletes an eventually consistent container and its versions container, both of which must be empty.
func (f *filter) deleteContainer(ctx context.Context, req *web.Request, path swift.Path) *web.Response {
	containerInfo := f.settings(ctx, req, path)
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
	gone := resp.OK() || resp.Status == http.StatusNotFound || resp.Status >= 500 && f.bucketDeleted(ctx, req, path)
	if gone || resp.Header.Get(merge.DeletionPending) != "" { // new versions must not follow a deletion that can still take effect
		return resp
	}
	if !deleted.OK() { // nor that of an earlier request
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

// bucketDeleted reports whether the request is for an S3 bucket that a majority shows not to exist.
func (f *filter) bucketDeleted(ctx context.Context, req *web.Request, path swift.Path) bool {
	return req.Meta.StrictContainers && info.CurrentContainer(ctx, f.next, req, path.Account, path.Container).Status == http.StatusNotFound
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

// createRequest returns the PUT of a versions container.
func (f *filter) createRequest(req *web.Request, version string, hidden swift.Path) *web.Request {
	create := f.mover.Request(req, http.MethodPut, version, hidden)
	if req.Meta.StrictContainers {
		create.Header.Set(merge.CreateOnly, "true")
	}
	return create
}

// requireEmpty returns nil if a majority lists no object in the container, and an error
// response otherwise.
func (f *filter) requireEmpty(ctx context.Context, req *web.Request, path swift.Path, conflict string) *web.Response {
	switch entries, err := f.firstRows(ctx, req, path, 1); {
	case err != nil:
		return web.NewResponse(http.StatusServiceUnavailable)
	case len(entries) > 0:
		return web.HTML(http.StatusConflict, conflict)
	}
	return nil
}

// firstRows returns the first objects that a majority lists. A missing container has none.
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
