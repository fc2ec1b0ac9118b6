// Package listingformats is the listing_formats filter. Account and container servers return
// listings in JSON, and this filter converts them to the format that the client requested with
// ?format= or the Accept header: text, JSON or XML. It also hides names containing a NUL byte,
// which are reserved for filters.
//
// Swift's proxy adds it to every pipeline that lacks it, after proxy-logging and the cache and
// before every filter that uses listings.
package listingformats

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"slices"
	"strings"
	"unicode/utf8"

	"apus/impl/config"
	"apus/impl/middleware"
	"apus/impl/swift"
	"apus/impl/web"
)

// A body larger than maxListing cannot be a listing and is passed on unchanged.
const maxListing = 2 * 1024 * 10000

type filter struct{ next web.Handler }

var _ middleware.Constructor = New

// New builds the filter, which has no options.
func New(*middleware.Env, *config.Section) (web.Filter, error) {
	return func(next web.Handler) web.Handler { return &filter{next} }, nil
}

func (f *filter) Serve(ctx context.Context, req *web.Request) *web.Response {
	p, ok := req.API()
	isRead := req.Method == http.MethodGet || req.Method == http.MethodHead
	isListing := ok && isRead && !p.IsObject()
	if !isListing || req.ForS3() {
		return f.next.Serve(ctx, req)
	}
	q := req.Query()
	byQuery := q.Has("format")
	if v := q.Get("format"); !utf8.ValidString(v) {
		return web.Plain(http.StatusBadRequest, "\"format\" parameter not valid UTF-8")
	}
	want, errStatus := contentType(q.Get("format"), req.Header.Get("Accept"))
	switch errStatus {
	case 0:
	case http.StatusBadRequest:
		return web.HTML(errStatus, "Invalid Accept header")
	default:
		return web.NewResponse(errStatus)
	}
	if q.Get("format") != "" {
		req.Header.Set("Accept", want) // for filters that produce only one format
	}
	q.Set("format", "json")
	req.SetQuery(q)
	resp := f.next.Serve(ctx, req)
	if resp.Header.Get(swift.BackendKeepListing) != "" {
		resp.Header.Del(swift.BackendKeepListing)
		return resp
	}
	if resp.Status != http.StatusOK && resp.Status != http.StatusNoContent {
		return resp
	}
	if !byQuery {
		addVaryAccept(resp.Header)
	}
	if mime, _, _ := strings.Cut(resp.Header.Get("Content-Type"), ";"); strings.TrimSpace(mime) != "application/json" {
		return resp
	}
	if req.Method == http.MethodHead {
		resp.Header.Set("Content-Type", want+"; charset=utf-8")
		resp.SetLength(0)
		return resp
	}
	if resp.ContentLength > maxListing {
		return resp
	}
	name := p.Account
	if p.Container != "" {
		name = p.Container
	}
	return convert(resp, want, name, p.IsContainer(), allowsReservedNames(req))
}

func allowsReservedNames(req *web.Request) bool {
	return config.Truth(req.Header.Get(swift.BackendAllowReservedNames))
}

func addVaryAccept(h http.Header) {
	v := h.Get("Vary")
	switch {
	case v == "":
		h.Set("Vary", "Accept")
	case !slices.Contains(config.SplitList(strings.ToLower(v)), "accept"):
		h.Set("Vary", v+", Accept")
	}
}

// convert replaces the JSON body. A body that is not a listing is passed on
// as it is.
func convert(resp *web.Response, want, name string, container, showReserved bool) *web.Response {
	body, complete, err := resp.ReadUpTo(maxListing)
	if err != nil {
		resp.Abandon()
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	if !complete {
		resp.Body = web.WrapBody(io.MultiReader(bytes.NewReader(body), resp.Body), resp.Body)
		return resp
	}
	out, ok := render(body, want, name, container, showReserved)
	if !ok {
		resp.Replace(web.Slice(body), int64(len(body)))
		return resp
	}
	if len(out) == 0 {
		resp.Status = http.StatusNoContent
	}
	resp.Header.Set("Content-Type", want+"; charset=utf-8")
	resp.Replace(web.Slice(out), int64(len(out)))
	resp.SetLength(int64(len(out)))
	return resp
}
