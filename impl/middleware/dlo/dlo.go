// Package dlo is the filter for dynamic large objects. The X-Object-Manifest header of such an
// object is a percent-encoded "container/prefix". A GET returns the concatenation of all
// objects in that container with that prefix, in listing order. The manifest's own body is
// ignored, unless multipart-manifest=get requests it.
//
// Listings are paginated. If the listing fits in one page, the ETag is the MD5 of the
// concatenated segment ETags, and the length is known. Otherwise the length is unknown, the
// ETag is that of the manifest itself, and a range is served only if it ends within the first
// page. A request for multiple ranges gets the entire object. So does a request whose If-Range
// is anything but the combined ETag, because no date changes when a segment is deleted.
//
// The listing gives the segments' lengths but does not pin their content: a segment that was
// replaced after the listing is read in its current state. If there are more or fewer bytes
// than announced, the body ends with an error. Package segments describes how segments are
// read; responses without a body open none.
package dlo

import (
	"context"
	"maps"
	"net/http"
	"strings"

	"apus/impl/config"
	"apus/impl/middleware"
	"apus/impl/middleware/segments"
	"apus/impl/swift"
	"apus/impl/web"
)

const (
	source         = "DLO" // identifies sub-requests in logs
	manifestHeader = "X-Object-Manifest"
	// smallBody is the size below which a manifest's own body is drained, so that the
	// connection can be reused.
	smallBody = 1024
)

type filter struct {
	next     web.Handler
	limits   segments.Limits
	pageSize int // of listings
}

var (
	_ middleware.Constructor = New
	_ web.Handler            = (*filter)(nil)
)

// New reads max_get_time, rate_limit_after_segment and rate_limit_segments_per_sec. If the
// filter's section sets none of them, they are read from the proxy's section, their location
// before this filter existed.
func New(env *middleware.Env, opts *config.Section) (web.Filter, error) {
	limits := segments.ReadLimits(optionsSection(env, opts))
	return func(next web.Handler) web.Handler {
		return &filter{next, limits, env.Swift.Limits.ContainerListingLimit}
	}, nil
}

// optionsSection returns the section from which to read the options.
func optionsSection(env *middleware.Env, opts *config.Section) *config.Section {
	for _, name := range []string{"max_get_time", "rate_limit_after_segment", "rate_limit_segments_per_sec"} {
		if _, ok := opts.Lookup(name); ok {
			return opts
		}
	}
	if env.App == nil {
		return opts
	}
	return env.App
}

// Serve handles manifest requests and passes all others on.
func (f *filter) Serve(ctx context.Context, req *web.Request) *web.Response {
	if _, path, ok := req.Swift(); !ok || !path.IsObject() {
		return f.next.Serve(ctx, req)
	}
	switch req.Method {
	case http.MethodGet, http.MethodHead:
		if req.Query().Get("multipart-manifest") != "get" {
			return f.get(ctx, req)
		}
	case http.MethodPut:
		if v, ok := req.Header[manifestHeader]; ok && !validManifest(strings.Join(v, ",")) {
			return web.HTML(http.StatusBadRequest, "X-Object-Manifest must be in the format container/prefix")
		}
	}
	return f.next.Serve(ctx, req)
}

// validManifest reports whether an X-Object-Manifest value may be stored.
func validManifest(manifest string) bool {
	container, prefix, _ := strings.Cut(manifest, "/")
	return container != "" && prefix != "" && prefix[0] != '/' && !strings.ContainsAny(manifest, "?&")
}

// get serves GET and HEAD of an object that may be a manifest.
func (f *filter) get(ctx context.Context, client *web.Request) *web.Response {
	req := client.IgnoringRangeFor(manifestHeader) // ranges apply to the large object, not to the stored manifest
	resp := f.next.Serve(ctx, req)
	manifest, ok := resp.Header[manifestHeader]
	// A POST can add the header to a static large object, whose filter needs the stored manifest.
	if !ok || len(manifest) == 0 || config.Truth(resp.Header.Get("X-Static-Large-Object")) {
		return resp
	}
	if n := resp.ContentLength; n >= 0 && n < smallBody {
		resp.Discard()
	} else {
		resp.Abandon()
	}
	resp.Body = http.NoBody
	container, prefix, ok := strings.Cut(swift.Unquote(manifest[0]), "/")
	if !ok || container == "" {
		return web.NewResponse(http.StatusConflict) // set by a POST, which is not validated
	}
	req.Header = maps.Clone(req.Header) // the response changes it, and reads it while the body is sent
	req.InheritLink(resp.Header)
	d := &object{filter: f, ctx: ctx, req: req, container: container, prefix: prefix}
	return d.respond(resp)
}
