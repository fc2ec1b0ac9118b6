// Package gatekeeper is the gatekeeper filter. It strips the internal headers of servers and
// filters from client requests and from responses. It also keeps a client's X-Timestamp from
// becoming the timestamp of the write, and makes Location headers absolute.
package gatekeeper

import (
	"context"
	"net/http"
	"net/url"
	"strings"

	"apus/impl/config"
	"apus/impl/middleware"
	"apus/impl/swift"
	"apus/impl/web"
)

type filter struct {
	next                          web.Handler
	shuntTimestamp, allowReserved bool
}

var _ middleware.Constructor = New

// New reads shunt_inbound_x_timestamp and allow_reserved_names_header.
func New(_ *middleware.Env, opts *config.Section) (web.Filter, error) {
	shunt := opts.Bool("shunt_inbound_x_timestamp", true)
	reserved := opts.Bool("allow_reserved_names_header", false)
	return func(next web.Handler) web.Handler { return &filter{next, shunt, reserved} }, nil
}

func (f *filter) Serve(ctx context.Context, req *web.Request) *web.Response {
	Strip(req.Header)
	if f.shuntTimestamp {
		move(req.Header, "X-Timestamp", swift.BackendInboundXTimestamp)
	}
	if f.allowReserved {
		move(req.Header, "X-Allow-Reserved-Names", swift.BackendAllowReservedNames)
	}
	resp := f.next.Serve(ctx, req)
	Strip(resp.Header)
	if loc := resp.Header.Get("Location"); loc != "" {
		resp.Header.Set("Location", location(loc, req))
	}
	return resp
}

func move(h http.Header, from, to string) {
	if v := h.Get(from); v != "" {
		h.Set(to, v)
	}
	h.Del(from)
}

// location makes loc absolute, or relative if a filter requested that.
func location(loc string, req *web.Request) string {
	if !req.Meta.RelativeLocation {
		if strings.HasPrefix(loc, "/") {
			return req.HostURL() + loc
		}
		return loc
	}
	u, err := url.Parse(loc)
	if err != nil {
		return loc
	}
	rel := url.URL{Path: u.Path, RawPath: u.RawPath, RawQuery: u.RawQuery, Fragment: u.Fragment, RawFragment: u.RawFragment}
	return rel.String()
}

// Strip removes the internal headers.
func Strip(h http.Header) {
	for name := range h {
		if Internal(name) {
			delete(h, name)
		}
	}
}

// privatePrefixes are the prefixes of internal headers, in lower case.
var privatePrefixes = [...]string{
	"x-account-sysmeta-", "x-container-sysmeta-", "x-object-sysmeta-", "x-object-transient-sysmeta-",
	"x-backend",
}

// Internal reports whether a header is internal. That includes the headers that direct
// container and expirer updates: they predate the X-Backend prefix, and a client that could
// set them could choose the hosts to which the object server connects.
func Internal(name string) bool {
	isExtension := strings.HasPrefix(name, "X") || strings.HasPrefix(name, "x")
	isAmazons := strings.HasPrefix(name, "X-Amz-") || strings.HasPrefix(name, "x-amz-")
	if !isExtension || isAmazons {
		return false // without allocating
	}
	name = strings.ToLower(name)
	for _, p := range privatePrefixes {
		if strings.HasPrefix(name, p) {
			return true
		}
	}
	switch name {
	case "x-account-host", "x-account-device", "x-account-partition",
		"x-container-host", "x-container-device", "x-container-partition", "x-container-root-db-state",
		"x-delete-at-host", "x-delete-at-device", "x-delete-at-partition", "x-delete-at-container":
		return true
	}
	return false
}
