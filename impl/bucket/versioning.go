package bucket

import (
	"context"
	"net/http"

	"apus/impl/client/info"
	"apus/impl/config"
	"apus/impl/db/merge"
	"apus/impl/swift"
	"apus/impl/swift/versioned"
	"apus/impl/web"
)

// setEnabled serves a container PUT or POST that enables or suspends versioning. It creates the versions container
// before it changes the setting, so that the bucket does not refer to a missing one. If the change is then refused for
// certain, it deletes the versions container that it has created.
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

// cancelPendingDeletion keeps an earlier DELETE of a container, which failed but reached some replicas, from taking
// effect later. It returns nil on success, and acts only on S3 buckets and strongly consistent containers.
//
// It must precede the creation of a versions container for an existing bucket. The DELETE would otherwise take effect
// as soon as the bucket has no current objects, and hide its versions.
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

// createVersionsContainer creates the versions container hidden unless it exists, and reports whether it did.
// containerInfo is that of the bucket.
//
// An earlier bucket of the same name may have left a versions container behind. A strongly consistent bucket must not
// use one that is eventually consistent, so that one is deleted and created again. If it is not empty, the response is
// 409.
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
		// adopts means that the versions container existed already, and that the bucket is about to begin using it.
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

// applySetting is writeSettings for a pipeline with versioning: it also shows in the response whether versioning is
// enabled.
func (f *filter) applySetting(ctx context.Context, req *web.Request, path swift.Path) *web.Response {
	resp := f.writeSettings(ctx, req, path)
	versioned.ShowEnabled(resp.Header)
	return resp
}

// choosePolicy sets X-Storage-Policy in h, the header of a versions container's PUT, to the policy of the client's
// container. If that container does not exist yet, it takes the policy that the client's PUT asks for. It returns an
// error response if the policy is unknown or deprecated.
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

// createRequest returns the PUT of a versions container.
func (f *filter) createRequest(req *web.Request, version string, hidden swift.Path) *web.Request {
	create := f.mover.Request(req, http.MethodPut, version, hidden)
	if req.Meta.StrictContainers {
		create.Header.Set(merge.CreateOnly, "true")
	}
	return create
}

// halfMayLack reports whether half of the primaries may lack a versions container that has
// just been created. Swift accepts writes with half of an even number of replicas. Versioning
// must not be enabled then, because versioning.Filter.Settings could later get responses from
// only the other half, and conclude that the bucket has never been versioned.
func (f *filter) halfMayLack(ctx context.Context, req *web.Request, hidden swift.Path) bool {
	resp := f.next.Serve(ctx, f.mover.Request(req, http.MethodHead, "v1", hidden))
	resp.Discard()
	return resp.Status >= http.StatusInternalServerError || resp.Header.Get(info.HalfMayLack) != ""
}

// announceVersioning is the first step of enabling versioning in a strong policy. It sets versioned.PendingSysmeta,
// which takes until every proxy's lease on the old settings has expired. The client's request, the second step,
// clears the mark.
func (f *filter) announceVersioning(ctx context.Context, req *web.Request, bucket *info.ContainerInfo, path swift.Path) *web.Response {
	if !info.Strong(req, bucket) || bucket.VersionsContainer() != "" {
		return nil
	}
	post := f.mover.Request(req, http.MethodPost, "v1", path)
	post.Header.Set(versioned.PendingSysmeta, "true")
	req.Header.Set(versioned.PendingSysmeta, "")
	resp := f.next.Serve(ctx, post)
	if resp.Discard(); resp.OK() || resp.Status == http.StatusNotFound { // the client's request deals with a missing container
		return nil
	} else if resp.Status == http.StatusInsufficientStorage {
		return web.NewResponse(resp.Status)
	}
	return web.NewResponse(http.StatusServiceUnavailable)
}
