package staticweb

import (
	"cmp"
	"context"
	"net/http"
	"strconv"
	"strings"

	"apus/impl/client/info"
	"apus/impl/config"
	"apus/impl/swift"
	"apus/impl/web"
)

// site holds a container's web site settings. The zero value means no site.
type site struct {
	index, errorPage, listings, label, css, dirType string
}

func siteOf(c *info.ContainerInfo) site {
	if !c.OK() {
		return site{dirType: defaultDirType}
	}
	meta := func(name string) string { return strings.TrimSpace(c.Meta["web-"+name]) }
	s := site{
		index: meta("index"), errorPage: meta("error"), listings: meta("listings"),
		label: meta("listings-label"), css: meta("listings-css"), dirType: meta("directory-type"),
	}
	if s.dirType == "" {
		s.dirType = defaultDirType
	}
	return s
}

const defaultDirType = "application/directory"

// exists reports whether an index or listings are configured.
func (s site) exists() bool { return s.listings != "" || s.index != "" }

// siteRequest is one request to a site.
type siteRequest struct {
	*filter
	req  *web.Request
	path swift.Path
	site site
}

// loadSite loads the site settings and returns the container's info.
func (v *siteRequest) loadSite(ctx context.Context) *info.ContainerInfo {
	c := info.Container(ctx, v.next, v.req, v.path.Account, v.path.Container)
	v.site = siteOf(c)
	return c
}

func (v *siteRequest) isDir() bool { return strings.HasSuffix(v.req.Path, "/") }

// serveContainer serves the root of a site.
func (v *siteRequest) serveContainer(ctx context.Context) *web.Response {
	containerInfo := v.loadSite(ctx)
	if denial := v.authorize(ctx, containerInfo.ReadACL); denial != nil {
		if containerInfo.Status >= http.StatusInternalServerError { // the ACL is unknown
			denial.Discard()
			return web.NewResponse(http.StatusServiceUnavailable)
		}
		return v.errorResponse(ctx, denial)
	}
	switch {
	case containerInfo.Status >= http.StatusInternalServerError: // it may have a site
		return web.NewResponse(http.StatusServiceUnavailable)
	case !v.site.exists() && webMode(v.req):
		return web.NewResponse(http.StatusNotFound)
	case !v.site.exists():
		return v.next.Serve(ctx, v.req)
	case !v.isDir():
		return v.redirectToDir()
	case v.site.index == "":
		return v.listing(ctx, "")
	}
	resp := v.fetch(ctx, v.req.Path+v.site.index)
	switch {
	case resp.Status == http.StatusNotFound:
		resp.Discard()
		return v.listing(ctx, "")
	case !found(resp):
		return v.errorResponse(ctx, resp)
	}
	return resp
}

// authorize returns a denial unless the client may read, given the container's ACL.
func (v *siteRequest) authorize(ctx context.Context, acl string) *web.Response {
	probe := *v.req
	probe.Header = v.req.Header.Clone()
	probe.ACL = acl
	return probe.Denial(ctx)
}

// serveObject serves an object, or the index or listing of a directory.
func (v *siteRequest) serveObject(ctx context.Context) *web.Response {
	resp := v.fetch(ctx, v.req.Path)
	containerInfo := v.loadSite(ctx)
	if resp.Status == http.StatusNotFound && containerInfo.Status >= http.StatusInternalServerError { // the path may have an index
		resp.Discard()
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	missing := resp.Status == http.StatusNotFound || found(resp) && v.site.isDirMarker(resp)
	if !missing || !v.site.exists() {
		return resp
	}
	resp.Discard()
	if v.site.index != "" {
		resp := v.fetch(ctx, strings.TrimSuffix(v.req.Path, "/")+"/"+v.site.index)
		switch {
		case found(resp) && v.isDir():
			return resp
		case found(resp):
			resp.Abandon() // the body may be large
			return v.redirectToDir()
		case resp.Status != http.StatusNotFound:
			return resp
		}
		resp.Discard()
	}
	if v.isDir() {
		return v.listing(ctx, v.path.Object)
	}
	if v.hasChildren(ctx) {
		return v.redirectToDir()
	}
	return v.errorResponse(ctx, web.NewResponse(http.StatusNotFound))
}

// found reports whether resp is a 2xx, or a 3xx such as 304 Not Modified.
func found(resp *web.Response) bool { return resp.Status/100 == 2 || resp.Status/100 == 3 }

// isDirMarker reports whether resp describes a directory marker object.
func (s site) isDirMarker(resp *web.Response) bool {
	return resp.Header.Get("Content-Type") == s.dirType && resp.ContentLength >= 0 && resp.ContentLength <= 1
}

// fetch forwards the client's request, with all its headers, to the object at path.
func (v *siteRequest) fetch(ctx context.Context, path string) *web.Response {
	req := *v.req
	req.Header = v.req.Header.Clone()
	req.Header.Set("User-Agent", v.agent())
	req.Source = source
	if path != req.Path {
		req.Path, req.RawPath = path, ""
	}
	return v.next.Serve(ctx, &req)
}

// subrequest returns a sub-request with the client's permissions.
func (v *siteRequest) subrequest(method string, p swift.Path) *web.Request {
	req := v.req.Sub(method, "", source)
	version, _, _ := v.req.Swift()
	req.SetSwift(version, p)
	req.Header.Set("User-Agent", v.agent())
	return req
}

func (v *siteRequest) agent() string {
	return strings.TrimSpace(v.req.Header.Get("User-Agent") + " StaticWeb")
}

// redirectToDir redirects the client to the requested path with a trailing slash.
func (v *siteRequest) redirectToDir() *web.Response {
	resp := web.NewResponse(http.StatusMovedPermanently)
	location := swift.QuotePath(v.req.Path + "/")
	if v.scheme != "" || v.host != "" {
		location = cmp.Or(v.scheme, "http") + "://" + cmp.Or(v.host, v.req.Host) + location
	}
	resp.Header.Set("Location", location)
	return resp
}

// errorResponse returns the site's error page for the status of resp, or resp if there is
// none.
func (v *siteRequest) errorResponse(ctx context.Context, resp *web.Response) *web.Response {
	if v.site.errorPage == "" {
		return resp
	}
	page := v.path.Parent()
	if v.path.IsContainer() {
		page = v.path
	}
	page.Object = strconv.Itoa(resp.Status) + v.site.errorPage
	body := v.next.Serve(ctx, v.subrequest(v.req.Method, page))
	if !body.OK() {
		body.Discard()
		return resp
	}
	resp.Discard()
	body.Status = resp.Status
	return body
}

// listingsEnabled reports whether the site has listings enabled.
func (s site) listingsEnabled() bool { return config.Truth(s.listings) }
