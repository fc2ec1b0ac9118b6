// Package containerquotas is the container_quotas filter. It enforces the limits on bytes and
// objects that an owner sets on a container, which is useful when others may write to it.
//
// X-Container-Meta-Quota-Bytes and X-Container-Meta-Quota-Count must consist of digits, or the
// PUT or POST that sets them fails with 400. An object PUT that would exceed them fails with
// 413. Versions and the parts of S3 multipart uploads count toward the byte quota. Package quota
// describes how it is enforced.
package containerquotas

import (
	"cmp"
	"context"
	"net/http"
	"strconv"
	"time"

	"apus/impl/client/info"
	"apus/impl/config"
	"apus/impl/middleware"
	"apus/impl/middleware/quota"
	"apus/impl/swift"
	"apus/impl/web"
)

const (
	bytesHeader = "X-Container-Meta-Quota-Bytes"
	countHeader = "X-Container-Meta-Quota-Count"
)

// A container's GET or HEAD with WantTotalHeader set to true returns in TotalHeader the bytes that count toward its quota.
const (
	WantTotalHeader = "X-Container-Want-Total-Bytes"
	TotalHeader     = "X-Container-Total-Bytes-Used"
)

// maxAge is how long a container's usage may be used to allow uploads.
const maxAge = time.Second

type filter struct {
	next, proxy web.Handler
	ledger      quota.Ledger
}

var (
	_ middleware.Constructor = New
	_ quota.Archiver         = (*filter)(nil)
)

// New builds the filter, which has no options.
func New(env *middleware.Env, _ *config.Section) (web.Filter, error) {
	env.Info.Register("container_quotas", map[string]any{})
	return func(next web.Handler) web.Handler {
		return &filter{next: next, proxy: cmp.Or(env.Proxy, next)}
	}, nil
}

// Serve validates new quotas and enforces existing ones.
func (f *filter) Serve(ctx context.Context, req *web.Request) *web.Response {
	_, path, ok := req.Swift()
	isRead := req.Method == http.MethodGet || req.Method == http.MethodHead
	switch {
	case !ok || path.IsAccount():
	case path.IsContainer() && (req.Method == http.MethodPut || req.Method == http.MethodPost):
		if !quota.Valid(req.Header.Get(bytesHeader)) {
			return web.HTML(http.StatusBadRequest, "Invalid bytes quota.")
		}
		if !quota.Valid(req.Header.Get(countHeader)) {
			return web.HTML(http.StatusBadRequest, "Invalid count quota.")
		}
	case path.IsContainer() && isRead && config.Truth(req.Header.Get(WantTotalHeader)):
		return f.withTotal(ctx, req, path)
	case path.IsObject() && req.Method == http.MethodPut:
		bucket := quota.BucketOf(path.Container)
		if bucket == path.Container {
			return f.upload(ctx, f.next, req, bucket)
		}
		// The container of the parts may have quotas of its own.
		toParts := func(ctx context.Context, req *web.Request) *web.Response {
			return f.upload(ctx, f.next, req, path.Container)
		}
		return f.upload(ctx, web.HandlerFunc(toParts), req, bucket)
	}
	return f.next.Serve(ctx, req)
}

// Archive implements [quota.Archiver].
func (f *filter) Archive(ctx context.Context, next web.Handler, req *web.Request, _ string) *web.Response {
	_, path, _ := req.Swift()
	return f.upload(ctx, next, req, path.Container)
}

// withTotal serves the read of a container, and adds TotalHeader.
func (f *filter) withTotal(ctx context.Context, req *web.Request, path swift.Path) *web.Response {
	resp := f.next.Serve(ctx, req)
	if !resp.OK() {
		return resp
	}
	total, err := quota.Meter{Proxy: f.proxy, Client: req, Account: path.Account}.Bucket(ctx, path.Container)
	if err != nil {
		resp.Abandon()
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	resp.Header.Set(TotalHeader, strconv.FormatInt(total.Bytes, 10))
	return resp
}

// upload passes the PUT of a container's object or part on to next, within that container's quotas.
func (f *filter) upload(ctx context.Context, next web.Handler, req *web.Request, container string) *web.Response {
	_, path, _ := req.Swift()
	c := info.Container(ctx, f.next, req, path.Account, container)
	if c.Status >= http.StatusInternalServerError { // the proxy app's own lookup could succeed
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	most := quota.Usage{Bytes: quota.Parse(c.Meta["quota-bytes"]), Objects: quota.Parse(c.Meta["quota-count"])}
	if !c.OK() || !most.Limits() {
		return next.Serve(ctx, req)
	}
	meter := quota.Meter{Proxy: f.proxy, Client: req, Account: path.Account}
	limit := quota.Limit{
		Key: path.Account + "/" + container, Max: most, Bucket: container, Objects: 1, MaxAge: maxAge, Refusal: "Upload exceeds quota.",
		Measure: func(ctx context.Context, _ []string) (quota.Usage, error) { return meter.Bucket(ctx, container) },
	}
	if isPart := container != path.Container; isPart {
		limit.Objects = 0
	}
	return f.ledger.Upload(ctx, next, req, limit)
}
