package legacy

import (
	"context"
	"net/http"
	"strings"

	"apus/impl/client/info"
	"apus/impl/config"
	"apus/impl/swift"
	"apus/impl/web"
)

const (
	stackHeader     = "X-Versions-Location"
	historyHeader   = "X-History-Location"
	removeStack     = "X-Remove-Versions-Location"
	removeHistory   = "X-Remove-History-Location"
	locationSysmeta = "X-Container-Sysmeta-Versions-Location"
	modeSysmeta     = "X-Container-Sysmeta-Versions-Mode"
)

// serveContainer refuses a setting that would have no effect, and translates others between their public headers and sysmeta.
// A setting can be removed in every mode.
func (f *filter) serveContainer(ctx context.Context, client *web.Request, path swift.Path) *web.Response {
	if setsArchive(client, historyHeader) && f.mode != Allowed {
		return unsupported(historyHeader)
	}
	if setsArchive(client, stackHeader) && f.mode == Forbidden {
		return unsupported(stackHeader)
	}
	if f.mode == ByContainer {
		return f.leaveToContainerServers(ctx, client, path)
	}
	req := *client
	req.Header = client.Header.Clone()
	if errResp := translate(req.Header); errResp != nil {
		return errResp
	}
	if setsArchive(&req, locationSysmeta) {
		if errResp := f.checkNewArchive(ctx, &req, path); errResp != nil {
			return errResp
		}
	}
	resp := f.next.Serve(ctx, &req)
	if location := resp.Header.Get(locationSysmeta); location != "" {
		if resp.Header.Get(modeSysmeta) == "history" {
			resp.Header.Set(historyHeader, location)
		} else {
			resp.Header.Set(stackHeader, location)
		}
	}
	return resp
}

// setsArchive reports whether a request gives a container an archive with a header.
func setsArchive(req *web.Request, header string) bool {
	return (req.Method == http.MethodPut || req.Method == http.MethodPost) && req.Header.Get(header) != ""
}

func unsupported(header string) *web.Response {
	return web.Plain(http.StatusPreconditionFailed, "This cluster does not support the header %s. "+
		"Its proxies need allow_versioned_writes = true in the filter versioned_writes.", header)
}

// leaveToContainerServers passes X-Versions-Location on. Only the container servers know whether they will store it.
func (f *filter) leaveToContainerServers(ctx context.Context, client *web.Request, path swift.Path) *web.Response {
	if !setsArchive(client, stackHeader) {
		return f.next.Serve(ctx, client)
	}
	if errResp := f.checkNewArchive(ctx, client, path); errResp != nil {
		return errResp
	}
	req := *client
	req.Header = client.Header.Clone()
	req.Header.Set(swift.BackendRequireVersions, "true")
	return f.next.Serve(ctx, &req)
}

// checkNewArchive returns an error response if a container's other settings keep it from using an archive.
// With object versioning, the archive could not hold the links to its versions, so that no object could be overwritten any more.
func (f *filter) checkNewArchive(ctx context.Context, req *web.Request, path swift.Path) *web.Response {
	if denial := info.AuthorizeWrite(ctx, f.next, req); denial != nil {
		return denial
	}
	have := info.Container(ctx, f.next, req, path.Account, path.Container)
	if have.Status >= http.StatusInternalServerError {
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	if have.VersionsContainer() != "" || config.Truth(req.Header.Get("X-Versions-Enabled")) {
		return web.Plain(http.StatusBadRequest, "A container that has had X-Versions-Enabled cannot have X-Versions-Location or X-History-Location.")
	}
	if f.mode == ByContainer && have.Sysmeta["versions-location"] != "" { // it takes precedence, and is disabled in this mode
		return unsupported(stackHeader)
	}
	return nil
}

// translate converts the client's headers to sysmeta. It returns an error response if they are
// invalid.
func translate(h http.Header) *web.Response {
	_, stack := h[stackHeader]
	_, history := h[historyHeader]
	if stack && history {
		switch {
		case h.Get(historyHeader) == "":
			history = false
		case h.Get(stackHeader) == "":
			stack = false
		default:
			return web.Plain(http.StatusBadRequest, "Only one of x-versions-location or x-history-location may be specified")
		}
	}
	location, mode := h.Get(stackHeader), "stack"
	if !stack {
		location, mode = h.Get(historyHeader), "history"
	}
	remove := h.Get(removeStack) != "" || h.Get(removeHistory) != ""
	switch {
	case (stack || history) && location == "":
		remove = true
	case !stack && !history:
	case strings.Contains(location, "/"):
		return web.HTML(http.StatusPreconditionFailed, "Container name cannot contain slashes")
	default:
		setLocation(h, location, mode)
		return nil // setting takes precedence over removing
	}
	if remove {
		setLocation(h, "", "")
	}
	return nil
}

// setLocation stores the setting in sysmeta and clears the header that predates sysmeta.
func setLocation(h http.Header, location, mode string) {
	for _, name := range [...]string{historyHeader, removeStack, removeHistory} {
		h.Del(name)
	}
	h.Set(stackHeader, "")
	h.Set(locationSysmeta, location)
	h.Set(modeSysmeta, mode)
}
