// Package staticweb is the filter that serves containers as web sites. It applies to requests
// that have no token, use a TempURL, or send X-Web-Mode: true.
//
// Container metadata configures the site:
//
//	X-Container-Meta-Web-Index           object to serve for a directory
//	X-Container-Meta-Web-Listings        true: a directory without an index is listed
//	X-Container-Meta-Web-Listings-CSS    style sheet of listings, a path in the container or a URL
//	X-Container-Meta-Web-Listings-Label  shown in place of the path down to the container
//	X-Container-Meta-Web-Error           suffix: 404<suffix> is the page for status 404
//	X-Container-Meta-Web-Directory-Type  empty objects of this type are directories
//	                                     (default application/directory)
//
// A directory is requested with a trailing slash. Without one the client is redirected, so
// that relative links work. Every sub-request has the client's permissions, so the filter
// shows nothing that the client could not read directly. Container metadata and object names
// are escaped wherever they appear in HTML.
//
// A listing is a table with the id "listing", a heading and one row for each directory and
// object. Style sheets can select rows by the classes "item", "subdir" and "type-…" (one for
// each half of the content type), and cells by "colname", "colsize" and "coldate".
package staticweb

import (
	"context"
	"net/http"
	"net/url"

	"apus/impl/config"
	"apus/impl/middleware"
	"apus/impl/web"
)

const (
	source = "SW" // identifies sub-requests in logs
	// s3Source identifies the sub-requests of the s3api filter.
	s3Source = "S3"
	// tempURLUser is the user of a request that a TempURL authorized.
	tempURLUser = ".wsgi.tempurl"
)

type filter struct {
	next         web.Handler
	scheme, host string // for redirects; if empty, the client's are used
}

var (
	_ middleware.Constructor = New
	_ web.Handler            = (*filter)(nil)
)

// New reads url_base, of which the scheme, the host or both are used.
func New(env *middleware.Env, opts *config.Section) (web.Filter, error) {
	base, err := url.Parse(opts.String("url_base", ""))
	if err != nil {
		opts.Fail("url_base", "must be a URL such as https://www.example.com")
		base = &url.URL{}
	}
	env.Info.Register("staticweb", map[string]any{})
	return func(next web.Handler) web.Handler { return &filter{next, base.Scheme, base.Host} }, nil
}

// Serve handles browser reads of containers and objects and passes all other requests on.
func (f *filter) Serve(ctx context.Context, req *web.Request) *web.Response {
	if req.Method != http.MethodGet && req.Method != http.MethodHead {
		return f.next.Serve(ctx, req)
	}
	if req.Authorize == nil {
		if !req.AuthorizeOverride { // pre-authorized info requests of other filters are expected
			req.Meta.Log.Warn("not serving request as a static web site: no auth filter precedes staticweb", "path", req.Path)
		}
		return f.next.Serve(ctx, req)
	}
	_, path, ok := req.Swift()
	if !ok || path.IsAccount() {
		return f.next.Serve(ctx, req)
	}
	if u := req.Meta.User; u != "" && u != tempURLUser && !webMode(req) {
		return f.next.Serve(ctx, req)
	}
	v := &siteRequest{filter: f, req: req, path: path}
	if req.Source == s3Source && !v.isDir() { // S3 has no redirect to a directory
		return f.next.Serve(ctx, req)
	}
	if path.IsContainer() {
		return v.serveContainer(ctx)
	}
	return v.serveObject(ctx)
}

func webMode(req *web.Request) bool { return config.Truth(req.Header.Get("X-Web-Mode")) }
