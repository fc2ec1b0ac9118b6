// Package readonly is the read_only filter. It rejects writes to all accounts if read_only is
// set, and to accounts whose X-Account-Sysmeta-Read-Only is true. Setting that header to false
// makes an account writable in a read-only cluster. allow_deletes permits DELETE.
// The writes of other filters to internal accounts are exempt.
package readonly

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

type filter struct {
	next                          web.Handler
	clusterReadOnly, allowDeletes bool
}

var _ middleware.Constructor = New

// New reads read_only and allow_deletes.
func New(env *middleware.Env, opts *config.Section) (web.Filter, error) {
	all, mayDelete := opts.Bool("read_only", false), opts.Bool("allow_deletes", false)
	if all {
		env.Info.Register("read_only", map[string]any{})
	}
	return func(next web.Handler) web.Handler { return &filter{next, all, mayDelete} }, nil
}

// Serve rejects writes to read-only accounts and passes all other requests on.
func (f *filter) Serve(ctx context.Context, req *web.Request) *web.Response {
	path, ok := req.API()
	method := req.Method
	if method == "TEST" {
		method = req.Header.Get(info.ProbeMethodHeader)
	}
	if !ok || !f.isWrite(method) || info.IsInternal(req) {
		return f.next.Serve(ctx, req)
	}
	account := path.Account
	if to, ok := req.Header["Destination-Account"]; ok && req.Method == "COPY" {
		switch account = swift.Unquote(strings.Join(to, ",")); { // as the copy filter reads it
		case account == "":
			return web.HTML(http.StatusPreconditionFailed, "Account name cannot be empty")
		case strings.Contains(account, "/"):
			return web.HTML(http.StatusPreconditionFailed, "Account name cannot contain slashes")
		}
	}
	a := info.Account(ctx, f.next, req, account)
	if a.Status >= 500 { // the proxy needs no account server to write an object
		return refusal(web.NewResponse(http.StatusServiceUnavailable))
	}
	if f.readOnly(a) {
		return refusal(web.HTML(http.StatusMethodNotAllowed, "Writes are disabled for this account."))
	}
	return f.next.Serve(ctx, req)
}

func refusal(resp *web.Response) *web.Response {
	resp.Header.Set(info.ReadOnlyHeader, "true")
	return resp
}

func (f *filter) isWrite(method string) bool {
	switch method {
	case http.MethodPut, http.MethodPost, "COPY", web.MethodRewrite:
		return true
	case http.MethodDelete:
		return !f.allowDeletes
	}
	return false
}

func (f *filter) readOnly(a *info.AccountInfo) bool {
	if v := a.Sysmeta["read-only"]; v != "" {
		return config.Truth(v)
	}
	return f.clusterReadOnly
}
