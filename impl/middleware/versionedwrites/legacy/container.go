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

// serveContainer translates the versioning setting between its public headers and sysmeta.
// Unless the mode is Allowed, package apicheck lets clients only remove it.
func (f *filter) serveContainer(ctx context.Context, client *web.Request, path swift.Path) *web.Response {
	req := *client
	req.Header = client.Header.Clone()
	if errResp := translate(req.Header); errResp != nil {
		return errResp
	}
	if errResp := f.refuseSecondKind(ctx, &req, path); errResp != nil {
		return errResp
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

// refuseSecondKind returns an error response if a request would give an archive to a container with object versioning. The
// archive cannot hold the links to its versions, so that no object could be overwritten any more.
func (f *filter) refuseSecondKind(ctx context.Context, req *web.Request, path swift.Path) *web.Response {
	sets := req.Method == http.MethodPut || req.Method == http.MethodPost
	if !sets || req.Header.Get(locationSysmeta) == "" {
		return nil
	}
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
