// Package apicheck ensures that what a client asks of the Swift API either takes effect or is refused.
//
// A header or parameter that no filter knows reaches the proxy app, which ignores it: the request would succeed
// and do something else. features.go lists those that depend on an optional filter, and conditions.go the preconditions of writes.
//
// No pipeline names this filter. The daemon puts it into every pipeline that serves clients, after the auth filters
// and before those that implement features. It passes sub-requests on, because filters ask only for what they have.
package apicheck

import (
	"context"

	"apus/impl/middleware"
	"apus/impl/web"
)

type filter struct {
	next         web.Handler
	capabilities *middleware.Capabilities
	features     []feature
}

// New builds the filter. The other filters may register their capabilities later.
func New(capabilities *middleware.Capabilities) web.Filter {
	return func(next web.Handler) web.Handler { return &filter{next, capabilities, features()} }
}

// Serve refuses a client's request, or passes it on with its conditions in the form that the proxy enforces.
func (f *filter) Serve(ctx context.Context, req *web.Request) *web.Response {
	if req.Source != "" {
		return f.next.Serve(ctx, req)
	}
	path, ok := req.API()
	if !ok {
		return f.next.Serve(ctx, req)
	}
	if refusal := f.checkFeatures(req, path); refusal != nil {
		return refusal
	}
	if refusal := checkConditions(req, path); refusal != nil {
		return refusal
	}
	if comparesAndSwaps(req, path) {
		return f.writeIfMatch(ctx, req)
	}
	return f.next.Serve(ctx, req)
}
