// Package etagquoter is the etag_quoter filter. It adds the quotes that HTTP requires and
// Swift omits to the Etag of objects. It is enabled by the container's
// X-Container-Rfc-Compliant-Etags, or else the account's X-Account-Rfc-Compliant-Etags, or
// else enable_by_default. Both headers are stored as sysmeta; an X-Remove- prefix or an empty
// value removes them. Hashes in listings stay unquoted.
package etagquoter

import (
	"context"
	"net/http"
	"strings"

	"apus/impl/client/info"
	"apus/impl/config"
	"apus/impl/middleware"
	"apus/impl/swift"
	"apus/impl/web"
)

const flag = "rfc-compliant-etags" // sysmeta key

type filter struct {
	next             web.Handler
	enabledByDefault bool
}

var _ middleware.Constructor = New

// New reads enable_by_default.
func New(env *middleware.Env, opts *config.Section) (web.Filter, error) {
	quotes := opts.Bool("enable_by_default", false)
	env.Info.Register("etag_quoter", map[string]any{"enable_by_default": quotes})
	return func(next web.Handler) web.Handler { return &filter{next, quotes} }, nil
}

// Serve translates the flag headers of accounts and containers, and quotes the Etag of
// objects.
func (f *filter) Serve(ctx context.Context, req *web.Request) *web.Response {
	path, ok := req.API()
	switch {
	case !ok:
	case path.IsAccount():
		return f.translate(ctx, req, "Account")
	case path.IsContainer():
		return f.translate(ctx, req, "Container")
	default:
		return f.serveObject(ctx, req, path)
	}
	return f.next.Serve(ctx, req)
}

func (f *filter) serveObject(ctx context.Context, req *web.Request, path swift.Path) *web.Response {
	quotes, known := f.shouldQuote(ctx, req, path)
	if !known && !info.IsInternal(req) {
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	resp := f.next.Serve(ctx, req)
	if v := resp.Header["Etag"]; quotes && len(v) > 0 {
		resp.Header.Set("Etag", quote(v[0]))
	}
	return resp
}

func quote(etag string) string {
	if strings.HasSuffix(etag, `"`) && (strings.HasPrefix(etag, `"`) || strings.HasPrefix(etag, `W/"`)) {
		return etag
	}
	return `"` + etag + `"`
}

// shouldQuote reports whether quoting is enabled for an object. known is false if a lookup has failed.
func (f *filter) shouldQuote(ctx context.Context, req *web.Request, path swift.Path) (quotes, known bool) {
	c := info.Container(ctx, f.next, req, path.Account, path.Container)
	if !c.OK() {
		return false, c.Status < http.StatusInternalServerError
	}
	if v, ok := c.Sysmeta[flag]; ok {
		return config.Truth(v), true
	}
	a := info.Account(ctx, f.next, req, path.Account)
	if !a.OK() {
		return false, a.Status < http.StatusInternalServerError
	}
	if v, ok := a.Sysmeta[flag]; ok {
		return config.Truth(v), true
	}
	return f.enabledByDefault, true
}

func (f *filter) translate(ctx context.Context, req *web.Request, kind string) *web.Response {
	public, stored := "X-"+kind+"-Rfc-Compliant-Etags", "X-"+kind+"-Sysmeta-Rfc-Compliant-Etags"
	values, present := req.Header[public]
	remove := req.Header.Get("X-Remove-"+public[len("X-"):]) != ""
	if (present || remove) && (req.Method == http.MethodPut || req.Method == http.MethodPost) { // a copy would hide the authorizer from info.ProbeWrite
		out := *req
		out.Header = req.Header.Clone()
		value := ""
		if !remove && values[0] != "" {
			value = map[bool]string{true: "True", false: "False"}[config.Truth(values[0])]
		}
		out.Header.Set(stored, value)
		req = &out
	}
	resp := f.next.Serve(ctx, req)
	if v, ok := resp.Header[http.CanonicalHeaderKey(stored)]; ok {
		resp.Header[public] = v
		delete(resp.Header, stored)
	}
	return resp
}
