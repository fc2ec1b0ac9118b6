// Package symlink is the filter for symbolic links. A symlink is an empty object that names
// another object, which is read in its place. Package linkmeta defines how a link is stored.
//
// # Reading
//
// The object server is unaware of links and evaluates conditions against the link's own ETag.
// So GET and HEAD inspect every response, whatever its status, and repeat the client's request
// at the target. Every hop is authorized with the client's permissions for that object, except
// the target of a link with Allow-Reserved-Names. Each intermediate response is closed before
// the next request, so at most one body is open.
package symlink

import (
	"context"
	"net/http"

	"apus/impl/config"
	"apus/impl/middleware"
	"apus/impl/swift/linkmeta"
	"apus/impl/web"
)

const (
	source = "SYM" // identifies sub-requests in logs

	defaultLoopMax = 2
)

type filter struct {
	next    web.Handler
	loopMax int
}

var (
	_ middleware.Constructor = New
	_ web.Handler            = (*filter)(nil)
)

// New reads symloop_max. A number below one means the default.
func New(env *middleware.Env, opts *config.Section) (web.Filter, error) {
	loopMax := opts.Int("symloop_max", defaultLoopMax, -1<<31, 1<<20)
	if loopMax < 1 {
		loopMax = defaultLoopMax
	}
	env.Info.Register("symlink", map[string]any{"symloop_max": loopMax, "static_links": true})
	return func(next web.Handler) web.Handler { return &filter{next, int(loopMax)} }, nil
}

// Serve handles symlink requests and passes all others on. DELETE and OPTIONS apply to the
// link itself.
func (f *filter) Serve(ctx context.Context, req *web.Request) *web.Response {
	_, path, ok := req.Swift()
	if !ok || path.IsAccount() {
		return f.next.Serve(ctx, req)
	}
	if path.IsContainer() {
		if req.Method == http.MethodGet {
			return f.listing(ctx, req)
		}
		return f.next.Serve(ctx, req)
	}
	_, linked := req.Header[linkmeta.TargetHeader]
	switch {
	case req.Method == http.MethodGet || req.Method == http.MethodHead:
		if req.Query().Get("symlink") == "get" {
			return f.getLink(ctx, req)
		}
		return f.get(ctx, req)
	case req.Method == http.MethodPut && linked:
		return f.put(ctx, req)
	case req.Method == http.MethodPost && linked:
		return web.Plain(http.StatusBadRequest, "A PUT request is required to set a symlink target")
	case req.Method == http.MethodPost:
		return f.post(ctx, req)
	}
	return f.next.Serve(ctx, req)
}
