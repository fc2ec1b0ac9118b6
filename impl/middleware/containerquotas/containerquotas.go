// Package containerquotas is the container_quotas filter. It enforces the limits on bytes and
// objects that an owner sets on a container, which is useful when others may write to it.
//
// X-Container-Meta-Quota-Bytes and X-Container-Meta-Quota-Count must consist of digits, or the
// PUT or POST that sets them fails with 400. An object PUT that would exceed them fails with
// 413. Usage comes from cached container info, which may be a minute old. A body of unknown
// length counts as zero bytes. Object versions count toward the byte quota.
package containerquotas

import (
	"context"
	"math"
	"net/http"
	"strconv"
	"strings"

	"apus/impl/client/info"
	"apus/impl/config"
	"apus/impl/middleware"
	"apus/impl/swift"
	"apus/impl/web"
)

const (
	bytesHeader = "X-Container-Meta-Quota-Bytes"
	countHeader = "X-Container-Meta-Quota-Count"
)

type filter struct{ next web.Handler }

var _ middleware.Constructor = New

// New builds the filter, which has no options.
func New(env *middleware.Env, _ *config.Section) (web.Filter, error) {
	env.Info.Register("container_quotas", map[string]any{})
	return func(next web.Handler) web.Handler { return &filter{next} }, nil
}

// Serve validates new quotas and enforces existing ones.
func (f *filter) Serve(ctx context.Context, req *web.Request) *web.Response {
	_, path, ok := req.Swift()
	switch {
	case !ok || path.IsAccount():
	case path.IsContainer() && (req.Method == http.MethodPut || req.Method == http.MethodPost):
		if v := req.Header.Get(bytesHeader); v != "" && !isDigits(v) {
			return web.HTML(http.StatusBadRequest, "Invalid bytes quota.")
		}
		if v := req.Header.Get(countHeader); v != "" && !isDigits(v) {
			return web.HTML(http.StatusBadRequest, "Invalid count quota.")
		}
	case path.IsObject() && req.Method == http.MethodPut:
		c := info.Container(ctx, f.next, req, path.Account, path.Container)
		versions := f.versions(ctx, req, path, c)
		if max(c.Status, versions.Status) >= http.StatusInternalServerError { // the proxy app's own lookup could succeed
			return web.NewResponse(http.StatusServiceUnavailable)
		}
		if c.OK() && exceeded(c, versions.Bytes+max(0, req.ContentLength)) {
			return reject(ctx, req, c)
		}
	}
	return f.next.Serve(ctx, req)
}

// versions returns the info of the separate container that stores a container's object versions. It is empty unless they count.
func (f *filter) versions(ctx context.Context, req *web.Request, path swift.Path, c *info.ContainerInfo) *info.ContainerInfo {
	versions := c.VersionsContainer()
	if versions == "" || c.Meta["quota-bytes"] == "" {
		return &info.ContainerInfo{}
	}
	return info.Container(ctx, f.next, req, path.Account, versions)
}

// exceeded reports whether another object of the given size would exceed a quota.
func exceeded(c *info.ContainerInfo, size int64) bool {
	if limit, ok := parseQuota(c.Meta["quota-bytes"]); ok && size > limit-c.Bytes {
		return true
	}
	limit, ok := parseQuota(c.Meta["quota-count"])
	return ok && c.ObjectCount >= limit
}

// reject returns 413 only to clients that may write the object. Others get the authorization
// error, which does not reveal the quota.
func reject(ctx context.Context, req *web.Request, c *info.ContainerInfo) *web.Response {
	if req.Authorize != nil {
		authReq := *req
		authReq.ACL = c.WriteACL
		if denial := authReq.Authorize(ctx, &authReq); denial != nil {
			return denial
		}
	}
	return web.HTML(http.StatusRequestEntityTooLarge, "Upload exceeds quota.")
}

func isDigits(v string) bool { return v != "" && strings.Trim(v, "0123456789") == "" }

// parseQuota parses a stored quota. ok is false if it is missing or not a number.
func parseQuota(v string) (n int64, ok bool) {
	if !isDigits(v) {
		return 0, false
	}
	n, err := strconv.ParseInt(v, 10, 64)
	if err != nil {
		return math.MaxInt64, true // overflows int64: effectively unlimited
	}
	return n, true
}
